"""The roles of a cluster in one process take turns, and a slow server does not hold the others up."""

import threading
import time
from contextlib import contextmanager

import pytest
import zmq

from coreto.client.client import Client
from coreto.core.server import requests
from coreto.core.settings import DEFAULTS
from coreto.faults.roles import Pause, Resume, SlowDisk
from coreto.launcher.admin.control_client import ControlClient
from coreto.store.log import StoredLog
from coreto.wire.envelope import write_request
from tests.support.running import plan, running
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

LONGER_THAN_AN_ELECTION_TIMEOUT = DEFAULTS.suspect_high + 0.5


def roles_of(cluster):
    return cluster._supervisor.runner.roles


@contextmanager
def slow_disk(cluster, _monkeypatch):
    control = ControlClient(cluster.folder.control)
    control.ask(SlowDisk(name="s1", amount=5.0))
    yield


@contextmanager
def paused(cluster, _monkeypatch):
    control = ControlClient(cluster.folder.control)
    control.ask(Pause("s1"))
    yield
    control.ask(Resume("s1"))


@contextmanager
def long_search(cluster, monkeypatch):
    """s1 computes in the middle of its turn, and never leaves Python."""
    is_searching, is_over = threading.Event(), threading.Event()

    def search(*arguments, answer_read=requests.answer_read):
        if threading.current_thread().name == "coreto-s1":
            is_searching.set()
            while not is_over.is_set():
                pass
        return answer_read(*arguments)

    monkeypatch.setattr(requests, "answer_read", search)
    with ask_s1(cluster):
        try:
            wait_until(is_searching.is_set, "the search")
            yield
        finally:
            is_over.set()


@contextmanager
def ask_s1(cluster):
    with cluster.context.socket(zmq.DEALER) as socket:
        socket.connect(cluster.info()["servers"][0]["address"])
        search = {"user": "ana", "channel": "geral", "text": "hello", "level": "local"}
        socket.send_multipart([b"", write_request("search", search, 0, 0.0)])
        yield


@pytest.mark.timing
@pytest.mark.parametrize("fault", [slow_disk, paused, long_search])
def test_other_servers_go_on_without_an_election_while_one_is_slow(monkeypatch, fault):
    with running(plan()) as cluster, Client(cluster.broker, context=cluster.context) as client:
        client.login("ana")
        client.create_channel("geral")
        epoch = client.ask("publish", user="ana", channel="geral", message="hello")["epoch"]
        with fault(cluster, monkeypatch):
            end = time.monotonic() + LONGER_THAN_AN_ELECTION_TIMEOUT
            while time.monotonic() < end:
                time.sleep(0.2)
                reply = client.ask("publish", user="ana", channel="geral", message="hello")
                assert (reply["server"], reply["epoch"]) == ("s3", epoch)


def test_server_releases_the_turn_lock_while_waiting_for_the_disk(monkeypatch):
    held = {}

    def note(place):
        role = roles[threading.current_thread().name.removeprefix("coreto-")]
        held.setdefault(place, set()).add(role.turn_taker._held_lock is not None)

    class SlowWait:
        def wait(self, _seconds):
            note("slow disk")
            return True  # the delay is over

    def write(log, *arguments, write=StoredLog.write):
        log._connection.set_trace_callback(lambda sql: note(sql.split()[0]))
        write(log, *arguments)

    with running(plan("inproc")) as cluster, Client(cluster.broker, context=cluster.context) as client:
        roles = roles_of(cluster)
        roles["s3"].disk._stopping, roles["s3"].disk.slow_seconds = SlowWait(), 1.0
        monkeypatch.setattr(StoredLog, "write", write)
        client.login("ana")
        assert (held["INSERT"], held["COMMIT"], held["slow disk"]) == ({True}, {False}, {False})


def test_each_cluster_has_its_own_turn_lock():
    with running(plan("inproc", servers=1)) as first, running(plan("inproc", servers=1)) as second:
        locks = [{role.turn_taker.shared_lock for role in roles_of(cluster).values()} for cluster in (first, second)]
    assert [len(of_cluster) for of_cluster in locks] == [1, 1]
    assert locks[0] != locks[1]
