"""The key of a cluster on the command line."""

import json
import stat

import pytest

from coreto.launcher.data.key_file import KEY_FILE
from coreto.net.security import make_key, read_code
from tests.support.in_process import run_here
from tests.support.program import run

pytestmark = pytest.mark.processes

ELSEWHERE = "10.11.12.13"
NOWHERE = "tcp://127.0.0.1:1"


def test_join_code_is_the_same_each_time_it_is_printed(tmp_path):
    first, second = (run_here("key", "--data", tmp_path / "new") for _ in range(2))
    assert first.returncode == 0, first.stderr
    assert first.stdout == second.stdout
    assert read_code(first.stdout)
    assert f"This code is new, because {tmp_path / 'new'} had none" in first.stderr
    assert "is new" not in second.stderr
    assert "coreto server --host HOST --name NAME\n" in second.stderr, "no broker runs here, and the code is secret"
    assert json.loads(run_here("key", "--data", tmp_path / "new", "--json").stdout)["join"] == first.stdout.strip()


def test_key_file_readable_by_others_is_refused(tmp_path):
    run_here("key", "--data", tmp_path)
    (tmp_path / KEY_FILE).chmod(0o644)
    finished = run_here("key", "--data", tmp_path)
    assert finished.returncode == 1
    assert "chmod 600" in finished.stderr
    assert finished.stdout == ""


@pytest.mark.parametrize("role", ["broker", "proxy"])
def test_role_that_other_machines_can_reach_needs_a_cluster_key(role):
    finished = run_here(role, "--listen", "0.0.0.0")
    assert finished.returncode == 1
    assert "--join" in finished.stderr


@pytest.mark.parametrize("command", [["broker"], ["proxy"], ["server", "--name", "a"], ["pub", "geral", "oi"]])
def test_wrong_join_code_gives_a_clear_error(command):
    finished = run_here(*command, "--join", "lab-01")
    assert finished.returncode == 2
    assert "coreto key" in finished.stderr
    assert "Traceback" not in finished.stderr


def test_unknown_host_gives_a_clear_error(tmp_path):
    code = make_key().code
    finished = run("server", "--name", "a", "--host", "nowhere.invalid", "--join", code, "--data", tmp_path / "a")
    assert finished.returncode == 2
    assert "nowhere.invalid" in finished.stderr


def test_bind_address_of_another_machine_gives_a_clear_error():
    finished = run("reference", "--listen", ELSEWHERE)
    assert finished.returncode == 1
    assert ELSEWHERE in finished.stderr
    assert "0.0.0.0" in finished.stderr


def test_server_keeps_the_cluster_key_it_joined_with(tmp_path):
    key = make_key()
    places = ["--reference", NOWHERE, "--broker", NOWHERE, "--proxy", NOWHERE, "--bind", "tcp://127.0.0.1:*"]
    finished = run("server", "--name", "a", *places, "--join", key.code, "--data", tmp_path)
    assert finished.returncode == 1, "nobody is there to join"
    kept = tmp_path / KEY_FILE
    assert read_code(kept.read_text()) == key
    assert stat.S_IMODE(kept.stat().st_mode) == 0o600
    assert key.code not in finished.stderr
