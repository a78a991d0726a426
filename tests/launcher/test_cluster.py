"""A whole cluster in this process: start, supervise, stop."""

import re
import time

import msgspec
import pytest

from coreto.client.client import Client
from coreto.client.errors import RefusedError
from coreto.core.settings import DEFAULTS
from coreto.faults.roles import Skew
from coreto.journal.events import ClockCorrected, ClockRound, RoleEnded
from coreto.launcher.admin.control_client import ControlClient, find_running
from coreto.launcher.admin.requests import OpenToNetwork
from coreto.launcher.config import addresses as ports
from coreto.launcher.lab.joined import JoinedServers
from coreto.net.sockets import AddressError
from coreto.net.worker import Worker
from coreto.roles.role import HaltError
from coreto.roles.server import ServerRole
from coreto.texts import Sentence
from tests.support.plain import PlainClient
from tests.support.ports import accepts, free_base_port
from tests.support.program import END_SECONDS
from tests.support.running import cluster_of, held, holdings, plan, running
from tests.support.sockets import role_threads, within
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

ROUNDS = 20


def asker(cluster):
    return Client(cluster.broker, context=cluster.context)


@pytest.mark.parametrize("transport", ["inproc", "tcp", "both"])
def test_first_login_succeeds_as_soon_as_the_cluster_has_started(transport):
    """Try only once, as a plain client does."""
    with running(plan(transport)) as cluster, PlainClient(cluster.context, cluster.broker) as client:
        client.write("login", user="ana")


def test_information_about_a_cluster_includes_its_addresses(tmp_path):
    base = free_base_port()
    with running(plan("both", data=tmp_path / "data", base_port=base)) as cluster:
        info = cluster.info()
        assert info["ready"] is True
        assert info["broker"] == f"tcp://127.0.0.1:{base}"
        assert info["proxy"] == f"tcp://127.0.0.1:{base + 3}"
        assert info["reference"] == f"tcp://127.0.0.1:{base + 5}"
        assert [(row["name"], row["rank"]) for row in info["servers"]] == [("s1", 1), ("s2", 2), ("s3", 3)]
        assert [row["address"] for row in info["servers"]] == [f"tcp://127.0.0.1:{base + 45 + n}" for n in (1, 2, 3)]
        assert info["data"] == str(tmp_path / "data")
        assert find_running(cluster.folder.control) == info


@pytest.mark.parametrize("lateness", [0, 1], ids=["in time", "a second late"])
def test_server_with_the_highest_rank_becomes_coordinator(monkeypatch, lateness):
    open_now = ServerRole.open

    def open_late(server):
        time.sleep(lateness if server.name == "s3" else 0)
        open_now(server)

    monkeypatch.setattr(ServerRole, "open", open_late)
    with running(plan("inproc")) as cluster, asker(cluster) as client:
        assert client.election()["coordinator"] == "s3"


def test_machine_without_a_network_offers_no_addresses_to_choose_from(monkeypatch):
    monkeypatch.setattr("coreto.launcher.lab.own_network.own_addresses", list)
    with running(plan(servers=1)) as cluster, pytest.raises(RefusedError, match="not connected to a network"):
        ControlClient(cluster.folder.control).ask(OpenToNetwork(terminals=False, host="192.0.2.1"))


def test_cluster_with_inproc_transport_does_not_open_ports():
    base = free_base_port()
    with running(plan("inproc", base_port=base)):
        assert not [offset for offset in range(55) if accepts(base + offset)]


def test_stopped_cluster_has_no_open_ports_or_threads():
    base = free_base_port()
    with running(plan("both", base_port=base)) as cluster:
        within(END_SECONDS, cluster.stop, "the stop of the cluster")
        assert role_threads() == set()
        assert not [offset for offset in range(55) if accepts(base + offset)]


def test_twenty_starts_and_stops_leave_nothing_behind():
    counts = []
    for _ in range(ROUNDS):
        with running(plan("both", servers=3)):
            pass
        counts.append(held())
    assert role_threads() == set()
    assert counts[-1] == counts[1]


def test_messages_survive_a_restart_of_the_cluster(tmp_path):
    for expected in ([], ["ana"]):
        with running(plan("inproc", data=tmp_path / "data")) as cluster, asker(cluster) as client:
            assert client.users() == expected
            client.login("ana")


def test_cluster_without_a_data_folder_leaves_no_files():
    with running(plan("inproc")) as cluster:
        folder = cluster.folder.path
        assert folder.is_dir()
    assert not folder.exists()


def test_existing_data_folder_overrides_the_requested_server_count_with_a_notice(tmp_path):
    with running(plan("inproc", data=tmp_path / "data")):
        pass
    said: list[str] = []
    with running(plan("inproc", data=tmp_path / "data", servers=1, say=said.append)) as cluster:
        assert len(cluster.info()["servers"]) == 3
    assert len(said) == 1
    assert "3" in said[0]


def test_folder_in_use_is_refused(tmp_path):
    with running(plan("inproc", data=tmp_path / "data")) as cluster:
        second = cluster_of(plan("inproc", data=tmp_path / "data"))
        assert second.take_folder() is False
        within(END_SECONDS, second.stop, "the stop of what never started")
        assert find_running(cluster.folder.control) is not None


def test_folder_stays_locked_while_a_role_is_still_running(tmp_path, monkeypatch):
    """The role waits for a slow disk; another cluster would write to the same files."""
    wanted = plan("inproc", data=tmp_path / "data")
    cluster, second = cluster_of(wanted), cluster_of(wanted)
    assert cluster.take_folder()
    cluster.start()
    monkeypatch.setattr(ServerRole, "join", lambda role: Worker.join(role) and False)
    cluster.stop()
    assert second.take_folder() is False
    second.stop()
    cluster.folder.release()
    assert second.take_folder()
    second.stop()


def test_start_with_a_busy_port_raises_an_error_and_leaves_nothing_behind():
    before = holdings()
    with running(plan("both")) as cluster:
        base = int(cluster.info()["broker"].rpartition(":")[2])
        second = cluster_of(plan("both", base_port=base))
        assert second.take_folder()
        with pytest.raises(AddressError, match="in use") as caught:
            within(END_SECONDS, second.start, "a start that fails")
        (port,) = re.findall(r"127\.0\.0\.1:(\d+)", str(caught.value))
        assert 0 <= int(port) - base <= 45 + 3
        within(END_SECONDS, second.stop, "the stop of what did not start")
        assert not second.folder.path.exists()
    wait_until(lambda: holdings() <= before, "nothing is left")


def break_once(monkeypatch, name, error):
    """Let the next iteration of a server raise an error."""
    turn = ServerRole.turn
    waiting = [error]

    def broken(self, ready, now):
        if self.name == name and waiting:
            raise waiting.pop()
        turn(self, ready, now)

    monkeypatch.setattr(ServerRole, "turn", broken)


@pytest.mark.parametrize("name", ["s1", "s3"])
@pytest.mark.expects_crash("RuntimeError")
def test_crashed_server_is_restarted_and_reported(monkeypatch, name):
    said: list[str] = []
    with running(plan("inproc", say=said.append)) as cluster, asker(cluster) as client:
        client.login("ana")
        break_once(monkeypatch, name, RuntimeError("oops"))
        wait_until(lambda: said, "the crash is said")
        client.login("bia")
        assert client.users() == ["ana", "bia"]
    assert len(said) == 1
    assert name in said[0]
    assert "is being restarted" in said[0]


@pytest.mark.expects_crash("RuntimeError")
def test_reopening_the_journal_port_is_retried_after_a_failure(monkeypatch):
    base = free_base_port()
    open_port = JoinedServers.open
    attempts = []

    def open_at_second_attempt(journal):
        attempts.append(journal)
        if len(attempts) == 1:
            raise AddressError("The port is in use.", "--base-port")
        open_port(journal)

    def crash_once(_journal, _ready, _now):
        monkeypatch.undo()
        monkeypatch.setattr(JoinedServers, "open", open_at_second_attempt)
        raise RuntimeError

    with running(plan("both", base_port=base)):
        monkeypatch.setattr(JoinedServers, "turn", crash_once)
        wait_until(lambda: len(attempts) == 2 and accepts(base + ports.JOURNAL), "the port is open again")


def test_halted_server_stays_down_and_the_others_continue(monkeypatch):
    said: list[str] = []
    with running(plan("inproc", say=said.append)) as cluster, asker(cluster) as client:
        break_once(monkeypatch, "s1", HaltError(Sentence("invariant")))
        wait_until(lambda: said, "the halt is said")
        assert client.login("ana")["status"] == "sucesso"
        assert "coreto-s1" not in {thread.name for thread in role_threads()}
        assert [event.detail for event in cluster.latest_events() if isinstance(event, RoleEnded)] == [""]
    assert len(said) == 1
    assert "stopped for good" in said[0]
    assert "invariant" in said[0]


def test_clock_jump_is_an_active_fault_until_it_is_corrected():
    often = msgspec.structs.replace(DEFAULTS, sync_idle=0.05)
    with running(msgspec.structs.replace(plan("inproc"), settings=often)) as cluster:
        control = ControlClient(cluster.folder.control)
        control.ask(Skew("s1", 5.0))
        wait_until(lambda: not any(role.faults for role in control.in_force().roles), "the clock is right again")
        wait_until(lambda: any(isinstance(event, ClockCorrected) for event in cluster.latest_events()), "it is told")


def wait_for_round(events, after):
    wait_until(lambda: any(isinstance(event, ClockRound) for event in events[after:]), "the rounds go on")


def test_clock_sync_makes_no_correction_when_all_clocks_jump_together():
    always = msgspec.structs.replace(DEFAULTS, sync_idle=0.001)
    events = []
    with running(msgspec.structs.replace(plan("inproc"), settings=always, sink=events.append)) as cluster:
        control = ControlClient(cluster.folder.control)
        for seconds in (-3600.0, 3600.0) * ROUNDS:
            control.ask(Skew("s1,s2,s3", seconds))
            wait_for_round(events, len(events))
    assert [event for event in events if isinstance(event, ClockCorrected) and abs(event.seconds) > 60] == []


@pytest.mark.expects_crash("RuntimeError")
def test_server_that_crashes_repeatedly_stays_down(monkeypatch):
    said: list[str] = []
    turn = ServerRole.turn

    def broken(self, ready, now):
        if self.name == "s1":
            raise RuntimeError("oops")
        turn(self, ready, now)

    with running(plan("inproc", say=said.append)):
        monkeypatch.setattr(ServerRole, "turn", broken)
        wait_until(lambda: bool(said) and "stays down" in said[-1], "it is given up")
        monkeypatch.undo()
    assert len(said) == 6
