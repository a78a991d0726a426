"""A cluster of three with a fourth server, which is promoted and removed again."""

import json

import pytest

from tests.support.in_process import run_here
from tests.support.program import run
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


@pytest.fixture(scope="module")
def four(tmp_path_factory):
    """A cluster that was created with three servers and runs with four."""
    from tests.support.cluster import Cluster

    folder = tmp_path_factory.mktemp("four")
    with Cluster(folder) as three:
        assert three.end() == 0
    with Cluster(folder, "--data", folder / "data", "--servers", "4") as running:
        yield running
        assert running.end() == 0
    assert "Traceback" not in running.errors()


@pytest.fixture
def run_cli(four):
    """Runs one of the commands against the cluster, in English unless told otherwise."""
    return lambda command, *arguments: run_here(command, "--reference", four.reference, "--lang", "en", *arguments)


@pytest.fixture
def members(run_cli):
    """Return voters and learners."""

    def members():
        finished = run_cli("members", "--json")
        assert finished.returncode == 0, finished.stderr
        return json.loads(finished.stdout)

    return members


def test_a_learner_is_promoted_and_removed(run_cli, members, four):
    wait_until(lambda: members()["learners"] == ["s4"], "the fourth server learns")
    assert members()["voters"] == ["s1", "s2", "s3"]
    rows = {row["name"]: row for row in members()["members"]}
    assert (rows["s4"]["part"], rows["s4"]["rank"]) == ("learner", 4)
    shown = run_cli("members").stdout
    assert "voters 3, learners 1" in shown
    assert "learner" in shown.splitlines()[-1]

    wait_until(lambda: run_cli("promote", "s4").returncode == 0, "it has caught up and is promoted")
    again = run_cli("promote", "4")  # by rank, and again without a change
    assert (again.returncode, again.stdout) == (0, "s4 is a voter now. Voters: s1, s2, s3, s4.\n")
    assert members()["learners"] == []
    told = run_here("exec", "--lang", "en", "--data", four.ready["data"], "--json", "members")
    assert {row["name"] for row in json.loads(told.stdout)["rows"]} == {"s1", "s2", "s3", "s4"}

    wait_until(lambda: run_cli("remove", "s4").returncode == 0, "the change before is over, and it is removed")
    removed = json.loads(run_cli("remove", "s4", "--json").stdout)
    assert (removed["removed"], removed["voters"]) == ("s4", ["s1", "s2", "s3"])
    wait_until(lambda: members()["learners"] == ["s4"], "it goes on as a learner")


@pytest.mark.parametrize("command", ["promote", "remove"])
@pytest.mark.parametrize("name", ["s9", "77", "", "não é"])
def test_unknown_server_name_gives_a_one_sentence_error(run_cli, command, name):
    finished = run_cli(command, name)
    assert (finished.returncode, finished.stdout) == (1, "")
    assert finished.stderr.count("\n") == 1
    assert "s1, s2, s3" in finished.stderr


def test_error_is_json_if_json_was_requested(run_cli):
    finished = run_cli("promote", "s9", "--json")
    assert (finished.returncode, finished.stderr) == (1, "")
    assert set(json.loads(finished.stdout)) == {"error", "status", "code"}


def test_members_can_be_changed_at_the_prompt(four):
    commands = "/members\n/promote s9\n/remove s9\n"
    finished = run("chat", "--lang", "en", "--broker", four.broker, "--reference", four.reference, commands=commands)
    assert "voters 3" in finished.stdout
    assert finished.returncode == 1
    assert finished.stderr.count("No server with the name or rank s9") == 2


def test_missing_cluster_gives_a_clear_error():
    finished = run_here("members", "--reference", "tcp://127.0.0.1:9", "--lang", "en")
    assert finished.returncode == 4
    assert "127.0.0.1:9" in finished.stderr


def test_user_with_access_to_the_data_folder_can_change_members_without_a_join_code(new_cluster, tmp_path):
    with new_cluster("--data", tmp_path / "data", "--servers", "1", "--listen", "0.0.0.0") as running:
        there = ("--data", running.ready["data"], "--lang", "en")
        for finished in (run("exec", *there, "promote s1"), run("up", *there, commands="/promote s1\n")):
            assert "s1 is a voter now." in finished.stdout
            assert finished.returncode == 0
        assert running.end() == 0
