"""What a joined server is told about the first machine, and what a folder remembers of it."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from coreto.core.take_over import FirstMachine, FirstMachineFollower, TeacherKey
from coreto.launcher.data.lab_state import FORMAT, LAB_FILE, LabFile, read_lab_state, write_lab_state
from coreto.launcher.lab.following import FollowerDriver
from coreto.net.role_commands import encode_command
from coreto.texts import ExplainedError

FILES = Path(__file__).parents[2] / "compatibility/files"
FIRST = FirstMachine("c", "10.0.0.1", 5555, 7.0, "public", (2, "m"))


def following(folder, own_rate=None, say=pytest.fail):
    return FollowerDriver(
        LabFile(folder, say), FirstMachineFollower(FIRST.host, FIRST, 0.0, has_broker=True), own_rate, lambda: None
    )


def test_server_persists_and_follows_the_new_first_machine_after_a_takeover(tmp_path):
    server, caller = following(tmp_path), replace(FIRST, host="10.0.0.2", generation=(3, "a"))
    server.on_call(b"no description")
    assert server.follow_command().host == ""
    server.on_call(encode_command(caller))
    assert (server.follow_command().host, server.follow_command().first) == (caller.host, caller)
    assert read_lab_state(tmp_path, "c").first == caller


def test_server_that_cannot_store_the_new_first_machine_warns_once_and_waits(tmp_path):
    said, folder = [], tmp_path / "unplugged"
    server, call = following(folder, say=said.append), encode_command(replace(FIRST, host="10.0.0.2", revision=1))
    server.on_call(call)
    server.on_call(call)
    assert (server.host, ["cannot be written" in sentence for sentence in said]) == (FIRST.host, [True])
    folder.mkdir()
    server.on_call(call)
    assert server.host == read_lab_state(folder, "c").first.host == "10.0.0.2"


@pytest.mark.parametrize(("own", "rate"), [(None, 7.0), (0.0, 0.0)])
def test_server_uses_the_teachers_rate_limit_unless_it_has_its_own(tmp_path, own, rate):
    assert following(tmp_path, own).follow_command().client_rate == rate


@pytest.mark.parametrize(("name", "revision"), [("lab-1", 0), ("lab-2", 3)])
def test_lab_state_file_of_any_format_is_loaded_only_for_its_own_cluster(name, revision):
    assert read_lab_state(FILES / name, "c").first == replace(FIRST, revision=revision)
    assert read_lab_state(FILES / name, "restored") is None


def test_lab_state_in_format_1_keeps_a_valid_signature_and_is_saved_in_the_latest_format(tmp_path):
    state = read_lab_state(FILES / "lab-1-sealed", "c")
    assert TeacherKey("public", b"s" * 40).has_sealed(state.first)
    write_lab_state(tmp_path, state)
    assert read_lab_state(tmp_path, "c") == replace(state, format=FORMAT)


def test_damaged_state_file_is_reported(tmp_path):
    (tmp_path / LAB_FILE).write_text("{")
    with pytest.raises(ExplainedError, match=r"lab\.json is damaged"):
        read_lab_state(tmp_path, "c")
