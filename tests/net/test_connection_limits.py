"""A limiter closes connections above the limits, without an effect on the others."""

import os
import socket
import sys
import threading
from contextlib import closing, suppress
from itertools import count

import pytest
import zmq

from coreto.core.proxy.connection_limits import UNFINISHED_PER_CONNECTION, ConnectionLimits
from coreto.net.connection_limiter import (
    ATTENTIVE_SECONDS,
    MEASURE_SECONDS,
    RESTING_SECONDS,
    ConnectionLimiter,
    close_connection,
    default_limits,
    has_open_address,
)
from coreto.net.open_file_limit import files_max
from coreto.net.sockets import bind, bound_socket, send
from coreto.net.worker import Worker
from tests.support.sockets import free_address
from tests.support.systems import closes_connections
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

MOST = 3
SECONDS = 10.0


class Echo(Worker):
    """A socket that answers at a port with limits."""

    def __init__(self, context, address):
        super().__init__("echo", context)
        self._address = address

    def open(self):
        self._router = self.listen(
            bound_socket(self._context, zmq.ROUTER, [self._address], "--bind", from_clients=True, guard=self._limit)
        )

    def _limit(self, socket, addresses):
        limiter = self.guard(socket, addresses)
        assert limiter is not None
        self.limiter = limiter
        self.limiter.limits = ConnectionLimits(MOST, MOST)

    def turn(self, ready, now):
        for frames in self.receive(self._router, 10):
            send(self._router, frames)  # the connection may have been closed meanwhile


@pytest.fixture
def address():
    return free_address()


@pytest.fixture
def echo(context, launch, address):
    return launch(Echo(context, address))


@pytest.fixture
def come(echo, address):
    """Open a connection without sending anything."""
    made = []

    def connect():
        host, port = address.removeprefix("tcp://").split(":")
        made.append(socket.create_connection((host, int(port)), SECONDS))
        return made[-1]

    yield connect
    for one in made:
        one.close()


def is_ended(connection):
    """Whether the other end has closed it; its greeting is read first."""
    try:
        while connection.recv(100):
            pass
    except ConnectionError:
        return True
    return True


def is_answered(client):
    client.send(b"hello")
    return bool(client.poll(100))


@closes_connections
def test_connection_above_the_limit_is_closed_and_the_others_stay_open(come, echo):
    stay = [come() for _ in range(MOST)]
    wait_until(lambda: len(echo.limiter.limits) == MOST, "all are noted")
    assert is_ended(come())
    for one in stay:
        one.settimeout(0.1)
        with pytest.raises(TimeoutError):
            is_ended(one)


@closes_connections
def test_closed_connection_makes_room_for_another(context, come, address):
    stay = [come() for _ in range(MOST)]
    assert is_ended(come())
    with context.socket(zmq.DEALER) as client:
        client.connect(address)
        stay.pop().close()
        wait_until(lambda: is_answered(client), "the waiting client is served", SECONDS)


def test_client_is_served_after_too_many_connections(context, come, address):
    with context.socket(zmq.DEALER) as client:
        client.connect(address)
        wait_until(lambda: is_answered(client), "the first answer", SECONDS)
        for _ in range(MOST + 2):
            with suppress(ConnectionError):
                come().send(b"\xff")
        while client.poll(100):
            client.recv()
        wait_until(lambda: is_answered(client), "another answer", SECONDS)


@pytest.fixture
def short_handshake(monkeypatch):
    monkeypatch.setattr("coreto.net.sockets.HANDSHAKE_MS", 1000)


@pytest.mark.usefixtures("short_handshake")
def test_connection_without_a_handshake_is_closed(come):
    assert is_ended(come()), "the handshake has a limit"


def test_file_descriptor_reused_by_a_file_is_not_closed(tmp_path):
    close_connection(-1)
    with (tmp_path / "file").open("w") as file:
        close_connection(file.fileno())
        file.write("still open")


def test_address_counts_as_open_only_if_other_machines_can_reach_it():
    assert not has_open_address(["tcp://127.0.0.1:5555", "inproc://broker"])
    assert has_open_address(["inproc://broker", "tcp://0.0.0.0:5555"])


def test_one_machine_cannot_use_up_all_connections():
    most = min(4000, files_max() // 8)
    limits = default_limits(["tcp://0.0.0.0:5555"])
    assert not all(limits.add(number, "a") for number in range(most))
    assert limits.add(most, "b")


def test_thousands_of_new_connections_do_not_block_other_sockets(context, address):
    """With a bounded queue of events, ZeroMQ's only I/O thread would block."""
    with bound_socket(context, zmq.ROUTER, (), "--bind") as router:
        limiter = ConnectionLimiter(context, router, ConnectionLimits())
        bind(router, address, "--bind")
        host, port = address.removeprefix("tcp://").split(":")
        done = threading.Event()
        for _ in range(2500):
            socket.create_connection((host, int(port)), SECONDS).close()
        with context.socket(zmq.ROUTER) as other, context.socket(zmq.DEALER) as client:
            client.connect(f"tcp://127.0.0.1:{other.bind_to_random_port('tcp://127.0.0.1')}")
            client.send(b"does anybody carry?")
            assert other.poll(SECONDS * 1000)
            done.set()
        limiter.close()


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports the received bytes")
@pytest.mark.parametrize(
    ("sent", "pause"), [(UNFINISHED_PER_CONNECTION, MEASURE_SECONDS), (UNFINISHED_PER_CONNECTION + 1, 0.01)]
)
def test_connection_limiter_briefly_polls_faster_during_a_flood(context, monkeypatch, sent, pause):
    monkeypatch.setattr("coreto.net.connection_limiter.received_bytes", lambda _descriptor: sent)
    with bound_socket(context, zmq.ROUTER, (), "--bind") as router:
        limiter = ConnectionLimiter(context, router, ConnectionLimits())
        limiter.limits.add(1000, "a")
        for now, expected in ((1.0, pause), (1.05, pause), (2.0, MEASURE_SECONDS)):
            limiter.measure(now, is_empty=True)
            assert not limiter.may_measure(now + expected / 2)
            assert limiter.may_measure(now + expected + 0.001)
        limiter.close()


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports the received bytes")
@pytest.mark.parametrize(("is_open", "quiet_pause"), [(False, RESTING_SECONDS), (True, MEASURE_SECONDS)])
def test_connection_limiter_polls_less_often_only_on_an_idle_loopback_port(context, monkeypatch, is_open, quiet_pause):
    with bound_socket(context, zmq.ROUTER, (), "--bind") as router:
        limiter = ConnectionLimiter(context, router, ConnectionLimits(), is_open=is_open)
        limiter.limits.add(1000, "a")
        steps = [
            (1.0, 100, quiet_pause),
            (2.0, 100_000, MEASURE_SECONDS),
            (3.0 + ATTENTIVE_SECONDS, 100_000, quiet_pause),
        ]
        for now, sent, pause in steps:
            monkeypatch.setattr("coreto.net.connection_limiter.received_bytes", lambda _descriptor, sent=sent: sent)
            limiter.measure(now, is_empty=True)
            assert not limiter.may_measure(now + pause / 2)
            assert limiter.may_measure(now + pause + 0.001)
        limiter.close()


@pytest.mark.skipif(not hasattr(socket, "AF_UNIX"), reason="the system has only TCP sockets")
def test_file_descriptor_reused_by_another_socket_is_not_closed():
    ours, other = socket.socketpair()
    with ours, other:
        close_connection(ours.fileno())
        ours.send(b"open")
        assert other.recv(4) == b"open"


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux reports the received bytes")
def test_closing_a_flooding_connection_spares_a_new_one_that_reuses_its_descriptor(context, monkeypatch):
    """ZeroMQ needs a moment to close it, and may give its number to a new connection during the next measurement."""
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname()) as flooder,
        socket.create_connection(listener.getsockname()) as newcomer,
        bound_socket(context, zmq.ROUTER, (), "--bind") as router,
    ):
        totals = count(2 * UNFINISHED_PER_CONNECTION, 2 * UNFINISHED_PER_CONNECTION)
        monkeypatch.setattr("coreto.net.connection_limiter.received_bytes", lambda _descriptor: next(totals))
        monkeypatch.setattr(
            "coreto.net.connection_limiter.give_memory_back", lambda: os.dup2(newcomer.fileno(), flooder.fileno())
        )
        with closing(ConnectionLimiter(context, router, ConnectionLimits())) as limiter:
            limiter.limits.add(flooder.fileno(), "a")
            limiter.measure(1.0, is_empty=True)
            limiter.measure(2.0, is_empty=True)
            with pytest.raises(BrokenPipeError):
                flooder.send(b"closed")
            limiter.measure(3.0, is_empty=True)
        assert newcomer.send(b"open") == 4
