"""A plain REQ client whose request is at a server that is suspended and then killed."""

import contextlib
import os
import signal
import time

import msgpack
import pytest
import zmq

from tests.support.foreign import RecordingRelay
from tests.support.roles import ProcessCluster
from tests.support.sockets import free_address
from tests.support.waiting import wait_until

FOLLOWER_SECONDS = 3.0
COORDINATOR_SECONDS = 5.0
ATTEMPTS = 5


class TappedVillage(ProcessCluster):
    """Each server connects to the broker through its own relay, which shows the traffic."""

    def __init__(self, folder):
        super().__init__(folder)
        self.taps = {name: RecordingRelay(self.backend) for name in self.servers}
        # Fixed ports, because a restarted server would take its usual port, which another run may use.
        self.binds = {name: free_address() for name in self.servers}

    def start_server(self, name, *arguments, place=""):
        """Start a server that connects to the broker through its relay."""
        places = ["--broker", self.taps[name].address, "--bind", self.binds[name]]
        return super().start_server(name, *places, *arguments, place=place)

    def __exit__(self, *error):
        super().__exit__(*error)
        for tap in self.taps.values():
            tap.close()


@pytest.fixture(scope="module")
def tapped(tmp_path_factory):
    with TappedVillage(tmp_path_factory.mktemp("tapped")) as process_cluster:
        yield process_cluster


@pytest.fixture
def process_cluster(tapped, connect):
    """A healthy cluster with a user and a channel."""
    for name in tapped.servers:
        if tapped.roles[name].process.poll() is not None:
            tapped.start_server(name).wait_said("is listening on")
    wait_until(tapped.coordinator, "a coordinator, and everybody on the list", 30.0)
    client = connect(tapped.frontend)
    wait_until(lambda: client.ask("login", user="ana")["status"] == "sucesso", "a login")
    client.ask("channel", channel="geral")
    return tapped


class PlainRequester:
    """A REQ socket that waits for its answer without a limit, as Node clients do."""

    def __init__(self, context, address):
        self.socket = context.socket(zmq.REQ)
        self.socket.linger = 0
        self.socket.connect(address)

    def send(self, service, **data):
        stamped = {"timestamp": time.time(), "clock": 1, **data}
        self.socket.send(msgpack.packb({"service": service, "data": stamped}))

    def answer_within(self, seconds):
        assert self.socket.poll(seconds * 1000), f"no answer within {seconds} s"
        return msgpack.unpackb(self.socket.recv())


@pytest.fixture
def requesters(context, process_cluster):
    """Six plain clients that are connected."""
    made = [PlainRequester(context, process_cluster.frontend) for _ in range(6)]
    for one in made:
        one.send("channels")
        one.answer_within(10)
    yield made
    for one in made:
        one.socket.close()


def stop(process):
    """Suspend a process, and wait until it is suspended."""
    process.send_signal(signal.SIGSTOP)
    _pid, status = os.waitpid(process.pid, os.WUNTRACED)
    assert os.WIFSTOPPED(status)


def readers(requesters):
    """Return which servers answer when each client reads once; none if an answer is older than the channel."""
    for one in requesters:
        one.send("channels")
    answers = [one.answer_within(10)["data"] for one in requesters]
    caught_up = all("geral" in answer["channels"] for answer in answers)
    return {answer["server"] for answer in answers} if caught_up else set()


def seen_held(process_cluster, name, mark):
    """Wait until the suspended server has received the bytes of the request."""
    wait_until(lambda: process_cluster.taps[name].passed(mark.encode()), f"{name} holds the request", 2.0)
    assert process_cluster.roles[name].process.poll() is None


def stop_with_a_read(process_cluster, victim, requesters):
    """Suspend a server while it holds a read, and return a function that returns this read.

    If the broker notices the missing heartbeats first, try again.
    """
    process = process_cluster.roles[victim].process
    for attempt in range(ATTEMPTS):
        wait_until(lambda: victim in readers(requesters), f"{victim} serves reads")
        stop(process)
        marks = [f"leitura-{attempt}-{number}" for number in range(len(requesters))]
        for mark, one in zip(marks, requesters, strict=True):
            one.send("users", id=mark)

        def held(marks=marks):
            return [mark for mark in marks if process_cluster.taps[victim].passed(mark.encode())]

        with contextlib.suppress(AssertionError):
            wait_until(held, f"{victim} holds a read", 2.0)
            return held
        process.send_signal(signal.SIGCONT)
        for one in requesters:
            one.answer_within(10)
    raise AssertionError(f"{victim} held no read, {ATTEMPTS} times")


def test_write_sent_to_a_paused_coordinator_is_answered_in_time_and_stored_once(process_cluster, requesters):
    victim = process_cluster.coordinator()
    process = process_cluster.roles[victim].process
    one = requesters[0]
    stop(process)
    one.send("publish", user="ana", channel="geral", message="mensagem-presa")
    seen_held(process_cluster, victim, "mensagem-presa")
    assert not one.socket.poll(0)
    process.kill()
    answer = one.answer_within(COORDINATOR_SECONDS)
    assert answer["service"] == "publish"
    assert answer["data"]["status"] == "OK", answer
    # A REQ socket would take a second answer for the answer to its next request.
    one.send("history", channel="geral")
    page = one.answer_within(10)
    assert page["service"] == "history"
    found = [row for row in page["data"]["messages"] if row["message"] == "mensagem-presa"]
    assert [row["seq"] for row in found] == [answer["data"]["seq"]]
    assert not one.socket.poll(0)


def test_read_sent_to_a_paused_follower_is_answered_in_time(process_cluster, requesters):
    victim = next(name for name in process_cluster.servers if name != process_cluster.coordinator())
    process = process_cluster.roles[victim].process
    held = stop_with_a_read(process_cluster, victim, requesters)
    process.kill()
    until = time.monotonic() + FOLLOWER_SECONDS
    assert held()
    for one in requesters:
        answer = one.answer_within(max(0.0, until - time.monotonic()))
        assert answer["service"] == "users"
        assert "ana" in answer["data"]["users"], answer
    for one in requesters:
        one.send("channels")
        again = one.answer_within(10)
        assert again["service"] == "channels"
        assert "geral" in again["data"]["channels"], again
