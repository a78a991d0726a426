"""Every command of the command line: its example succeeds, its data is JSON, and so are its errors."""

import json
import shutil
from pathlib import Path

import pytest

from tests.support.cluster import Cluster
from tests.support.in_process import run_here
from tests.support.shell_commands import EXAMPLES
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

NOBODY = 9
"""A port without a program."""
JOURNAL = Path(__file__).parents[2] / "docs/pictures/kill-3.jsonl"

OF = {where: [path for path, example in EXAMPLES.items() if example.where == where] for where in ("ports", "folder")}
LEARNER = "s4"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three voters and a learner."""
    folder = tmp_path_factory.mktemp("cluster")
    with Cluster(folder, "--data", folder / "data") as born:
        assert born.end() == 0
    with Cluster(folder, "--data", folder / "data", "--servers", "4", base_port=born.base_port) as running:
        yield running
        assert running.end() == 0


@pytest.fixture(scope="module")
def stopped(tmp_path_factory):
    """The data folder of a stopped cluster."""
    folder = tmp_path_factory.mktemp("stopped")
    with Cluster(folder, "--data", folder / "data") as born:
        assert born.end() == 0
    return folder / "data"


def documents(finished):
    """Return the output, which must have one JSON document on each line."""
    return [json.loads(line) for line in finished.stdout.splitlines()]


@pytest.mark.parametrize("as_data", [False, True])
@pytest.mark.parametrize("path", [path for path in OF["ports"] if path not in ("promote", "remove")])
def test_commands_that_connect_to_a_running_cluster_by_port_succeed(path, as_data, cluster, run_cli):
    finished = run_cli(*typed(path, as_data=as_data), "--base-port", cluster.base_port)
    assert finished.returncode == 0, finished
    assert not EXAMPLES[path].data or finished.stdout or finished.stderr
    if as_data and EXAMPLES[path].data:
        assert documents(finished)


def test_chat_opens_the_channel_that_its_flag_names(cluster):
    chat = ("chat", "--base-port", cluster.base_port)
    assert run_here(*chat, "--user", "lia", commands="/channel sala\n/channel outra\n").returncode == 0
    finished = run_here(*chat, "--user", "rui", "--channel", "sala", commands="oi, sala\n")
    assert finished.returncode == 0, finished
    assert (
        "oi, sala" in run_here(*chat, "--user", "lia", commands="/history sala\n").stdout
    )  # the login orders this read


def test_a_learner_is_promoted_and_removed(cluster, run_cli):
    def learner_listed():
        (told,) = documents(run_cli("members", "--json", "--base-port", cluster.base_port))
        return LEARNER in json.dumps(told)

    wait_until(learner_listed, "the learner is known")
    for path in ("promote", "remove"):

        def done(path=path):
            finished = run_cli(*typed(path, as_data=True), "--base-port", cluster.base_port)
            return finished.returncode == 0 and documents(finished)

        wait_until(done, f"{path} is done")


@pytest.mark.parametrize("as_data", [False, True])
@pytest.mark.parametrize("path", OF["folder"])
def test_commands_that_use_the_folder_of_a_running_cluster_succeed(path, as_data, cluster, run_cli):
    finished = run_cli(*typed(path, as_data=as_data), "--data", cluster.ready["data"])
    assert (finished.returncode, bool(finished.stdout)) == (0, True), finished
    if as_data:
        assert documents(finished)


def test_backup_restore_reset_and_recover_succeed_on_a_stopped_cluster(stopped, tmp_path, run_cli, monkeypatch):
    monkeypatch.chdir(tmp_path)
    shutil.copytree(stopped, tmp_path / "data")
    for path, folder in (("backup", "data"), ("restore", "restored"), ("reset", "data"), ("recover", "data")):
        finished = run_cli(*typed(path, as_data=True), "--data", tmp_path / folder)
        assert (finished.returncode, len(documents(finished))) == (0, 1), finished


@pytest.mark.parametrize("as_data", [False, True])
@pytest.mark.parametrize("path", [path for path, example in EXAMPLES.items() if example.where == "journal"])
def test_commands_that_read_a_journal_succeed(path, as_data, run_cli, tmp_path, monkeypatch):
    shutil.copy(JOURNAL, tmp_path / "journal.jsonl")
    monkeypatch.chdir(tmp_path)
    finished = run_cli(*typed(path, as_data=as_data))
    assert (finished.returncode, bool(finished.stdout)) == (0, True), finished
    if as_data and EXAMPLES[path].data:
        assert documents(finished)


@pytest.mark.parametrize("path", ["schema", "completion", "doctor", "simulate", "scenario list"])
def test_commands_that_need_no_cluster_succeed(path, run_cli, tmp_path):
    flags = {"doctor": ["--data", tmp_path], "simulate": ["--seeds", "0", "--servers", "1"]}.get(path, [])
    finished = run_cli(*typed(path, as_data=True), *flags)
    assert finished.stdout
    if EXAMPLES[path].data:
        assert documents(finished)


@pytest.mark.parametrize("path", [path for path in OF["ports"] if EXAMPLES[path].data])
def test_missing_cluster_gives_an_error_in_json(path, run_cli):
    flag = "--broker" if path in ("bot", "bench") else "--reference"
    finished = run_cli(*typed(path, as_data=True), flag, f"tcp://127.0.0.1:{NOBODY}")
    error = documents(finished)[0]
    assert (finished.returncode, error["status"]) == (4, 4)
    assert error["error"]
    assert finished.stderr == ""


@pytest.mark.parametrize("path", [*OF["folder"], "backup", "restore", "reset", "recover"])
def test_missing_folder_gives_an_error_in_json(path, run_cli, tmp_path):
    nowhere = tmp_path / "file"
    nowhere.touch()
    finished = run_cli(
        *typed(path, as_data=True), "--data", nowhere / "data", *(["--timeout", "0.1"] if path == "wait" else [])
    )
    error = documents(finished)[0]
    assert (finished.returncode, finished.stderr) == (error["status"], "")
    assert error["status"] in (1, 4)


def typed(path, *, as_data):
    """Return the words of an example."""
    example = EXAMPLES[path]
    return [*example.typed.split(), *(["--json"] if as_data and example.data else [])]
