"""Two servers with the same name, as on copied machines: the second one stops (replication.md M5)."""

import shutil
import signal

import pytest

from coreto.launcher.supervision.spawn import suspend
from tests.support.plain import PlainClient
from tests.support.roles import ProcessCluster
from tests.support.systems import not_on_windows
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

PATIENCE = 60.0


@pytest.fixture(scope="module")
def three_voters(tmp_path_factory):
    with ProcessCluster(tmp_path_factory.mktemp("voters")) as process_cluster:
        yield process_cluster


def test_new_server_with_a_running_voters_name_exits_before_creating_a_database(three_voters):
    wait_until(three_voters.coordinator, "a coordinator", PATIENCE)
    later = three_voters.start_server(three_voters.coordinator(), "--lang", "en", place="refused")
    assert later.process.wait(PATIENCE) == 1
    assert "is already running in this cluster" in later.errors()
    assert "is listening on" not in later.errors()
    assert list((three_voters.folder / "refused").rglob("server.db")) == []


@not_on_windows("Windows cannot suspend a process with a signal")
def test_new_server_with_a_paused_voters_name_exits_once_that_voter_resumes(three_voters, context):
    with PlainClient(context, three_voters.reference, PATIENCE) as reference:
        wait_until(three_voters.coordinator, "a coordinator", PATIENCE)
        coordinator = three_voters.coordinator()
        taken, other, *_rest = (name for name in three_voters.servers if name != coordinator)
        suspend(three_voters.roles[taken].process)
        later = three_voters.start_server(taken, "--lang", "en", place="later")
        later.wait_said("is listening on")
        three_voters.roles[taken].process.send_signal(signal.SIGCONT)
        where = later.errors().split("is listening on ")[1].split(".\n")[0]

        def is_gone():
            # The reference lists whichever of the two sent the last heartbeat, so the test must not ask it.
            reference.ask("heartbeat", user=taken, address=where)
            return later.process.poll() is not None

        wait_until(is_gone, "the newcomer has ended", PATIENCE)
        assert later.process.returncode == 1
        assert f"A server called '{taken}' is already running in this cluster" in later.errors()
        three_voters.roles[other].close()
        with PlainClient(context, three_voters.frontend, PATIENCE) as client:
            client.write("login", user="ana")
        assert three_voters.roles[taken].process.poll() is None
    three_voters.start_server(other).wait_said("is listening on")  # for the other test


@not_on_windows("Windows does not let the files of a running server be copied")
def test_copy_of_a_running_voter_is_refused_and_the_original_restarts_afterwards(tmp_path):
    with ProcessCluster(tmp_path, servers=["a"]) as process_cluster:
        wait_until(process_cluster.coordinator, "a coordinator", PATIENCE)
        original = process_cluster.roles["a"]
        suspend(original.process)
        shutil.copytree(tmp_path / "a", tmp_path / "clone")
        original.process.send_signal(signal.SIGCONT)
        wait_until(process_cluster.coordinator, "the original is listed", PATIENCE)
        clone = process_cluster.start_server("a", "--lang", "en", place="clone")
        assert clone.process.wait(PATIENCE) == 1
        assert "a is already running on the machine 127.0.0.1" in clone.errors()
        assert "is listening on" not in clone.errors()
        original.close()
        process_cluster.start_server("a", "--lang", "en").wait_said("was elected")
