"""Which first machine a server follows, and what a folder remembers of it."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from coreto.launcher.first_machine import Following, sealed
from coreto.launcher.lab_state import LAB_FILE, read_lab_state
from coreto.net.role_commands import FirstMachine, read_order, write_order
from coreto.net.security import make_key
from coreto.texts import ExplainedError

FIRST = FirstMachine("c", "10.0.0.1", 5555, 7.0, "public", (2, "m"))


@pytest.mark.parametrize(
    ("change", "follows"),
    [
        ({}, True),
        ({"generation": (3, "a")}, True),
        ({"generation": (2, "a")}, False),
        ({"generation": (1, "z")}, False),
        ({"generation": (3, "a"), "cluster": "other"}, False),
    ],
)
def test_server_follows_only_a_caller_that_is_not_outdated(tmp_path, change, follows):
    following = Following(tmp_path, FIRST.host, None, None)
    following.on_greeting(FIRST)
    caller = replace(FIRST, host="10.0.0.2", **change)
    counts = caller if follows else FIRST
    assert read_order(following.on_call(write_order(caller))) == counts
    assert following.order().host == (caller.host if follows else "")
    assert read_lab_state(tmp_path, "c").first == counts


@pytest.mark.parametrize(("own", "rate"), [(None, 7.0), (0.0, 0.0)])
def test_server_takes_the_teachers_rate_unless_it_has_its_own(tmp_path, own, rate):
    assert Following(tmp_path, FIRST.host, FIRST, own).order().client_rate == rate


def test_seal_depends_on_the_generation_and_on_the_key():
    key = make_key()
    genuine = sealed(FIRST, key)
    assert sealed(genuine, key) == genuine
    assert genuine.seal not in (sealed(replace(genuine, generation=(9, "")), key).seal, sealed(FIRST, make_key()).seal)


def test_arrangement_of_format_1_opens_but_only_for_its_cluster():
    folder = Path(__file__).parents[1] / "compatibility/files/lab-1"
    assert read_lab_state(folder, "c").first == FIRST
    assert read_lab_state(folder, "restored") is None


def test_damaged_arrangement_is_named(tmp_path):
    (tmp_path / LAB_FILE).write_text("{")
    with pytest.raises(ExplainedError, match=r"lab\.json is damaged"):
        read_lab_state(tmp_path, "c")
