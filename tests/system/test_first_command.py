"""Whichever command is the first to write into a data folder, the chat starts there afterwards."""

import contextlib
from pathlib import Path

import pytest

from coreto import LocalCluster
from coreto.cli.commands import COMMANDS
from coreto.cli.launch.role_options import cluster_folder
from coreto.launcher.data.folder import new_identities
from coreto.launcher.offline.backup import back_up
from coreto.store.server import opened
from tests.support import program
from tests.support.ports import free_base_port
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

SOLUTION = Path(__file__).parents[2] / "docs/exercises/lamport.py"
WRITERS = {
    "up": "--servers 1 --no-page --base-port {port}",
    "restore": "{backup} --new-cluster",
    "key": "",
    "simulate": "{solution}",
    "reference": "--base-port {port} --listen 127.0.0.1 --join {code}",
    "server": "--name lab-02 --base-port {port} --join {code}",
}
OTHERS = {
    "backup": "{backup}-new",
    "reset": "--yes",
    "recover": "--new-cluster --yes",
    "erase": "--user ana --yes",
    "move-log": "--to disk",
    "doctor": "--base-port {port}",
    "learn": "",
    "exec": "status",
    "watch": "status --count 1",
    "wait": "--timeout 0.1",
    "status": "",
    "members": "",
    "promote": "s1",
    "remove": "s1",
}
"""They write at most a lock."""
CLIENTS = {"chat", "bot", "pub", "sub", "admin", "bench"}
"""These only look for a running cluster in the folder; `bench` works in a temporary folder below it."""
RUN_UNTIL_STOPPED = {"up": "control.json", "reference": "reference.db", "server": "server.db"}
"""The file that shows that the command has got far enough."""


def has_data_flag(command):
    flags = [flag for item in command.flags for flag in (item if isinstance(item, list) else [item])]
    return any(flag.name == "--data" for flag in flags)


def test_every_command_with_a_data_flag_is_covered_by_the_first_use_test():
    assert {command.name for command in COMMANDS if has_data_flag(command)} == {*WRITERS, *OTHERS, *CLIENTS}


@pytest.fixture(scope="module")
def backup(tmp_path_factory):
    folder = tmp_path_factory.mktemp("first-command")
    with opened(folder / "data/servers/s1") as store:
        store.store_bootstrap_record(new_identities(1)[0])
    back_up(folder / "data", folder / "backup", lambda fraction: None)
    return folder / "backup"


@pytest.fixture
def data(tmp_path, monkeypatch):
    """The default data folder of an empty home."""
    for variable in ("HOME", "XDG_DATA_HOME", "WIN_PD_OVERRIDE_LOCAL_APPDATA"):
        monkeypatch.setenv(variable, str(tmp_path))
    folder = cluster_folder()
    return folder if folder.is_relative_to(tmp_path) else tmp_path / "data"


def run_until_written(words, file):
    with program.start(*words) as process:
        try:
            wait_until(lambda: file.exists() or process.poll() is not None, f"{file.name} is written")
        finally:
            process.kill()


@pytest.mark.parametrize("name", [*WRITERS, *OTHERS])
def test_cluster_starts_in_a_data_folder_first_used_by_any_other_command(name, data, backup, run_cli, tmp_path):
    code = run_cli("key", "--data", tmp_path / "other").stdout.split()[0]
    values = {"port": free_base_port(), "backup": backup, "solution": SOLUTION, "code": code}
    words = [name, *(word.format(**values) for word in (WRITERS | OTHERS)[name].split()), "--data", data]
    if name in RUN_UNTIL_STOPPED:
        run_until_written(words, data / RUN_UNTIL_STOPPED[name])
    else:
        with contextlib.chdir(tmp_path):
            run_cli(*words)
    has_written = data.exists() and any(data.iterdir())
    assert has_written or name in OTHERS
    if has_written:
        with LocalCluster(1, data=data) as cluster, cluster.client() as client:
            client.login("ana")
            assert client.users() == ["ana"]
