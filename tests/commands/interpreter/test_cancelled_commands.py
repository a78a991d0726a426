"""Ctrl-C ends a command at whatever point it is: before its turn, and before, during or between its requests."""

import math
import threading
from concurrent.futures import CancelledError
from contextlib import closing, suppress

import pytest
import zmq

from coreto.client.client import Client
from coreto.client.errors import ClientError, GivenUpError
from coreto.commands.interpreter.execution_lanes import Lanes
from coreto.net.sockets import bound_socket
from tests.support.sockets import free_address
from tests.support.waiting import STATE_SECONDS, wait_until

pytestmark = pytest.mark.processes


@pytest.fixture
def lanes():
    with closing(Lanes(math.inf)) as made:
        yield made


@pytest.fixture
def silent_broker(context):
    with bound_socket(context, zmq.ROUTER, [free_address()], "--bind") as socket:
        socket.rcvtimeo = int(STATE_SECONDS * 1000)
        yield socket


@pytest.fixture
def client(context, silent_broker):
    with Client(silent_broker.last_endpoint.decode(), context=context) as made:
        yield made


def test_command_cancelled_while_waiting_for_another_queue_never_runs(lanes):
    begun, gate, done = threading.Event(), threading.Event(), []
    lanes.submit("oi", lambda: begun.set() or gate.wait(STATE_SECONDS))
    waiting = lanes.submit("/election", lambda: done.append("election"))
    wait_until(lambda: begun.is_set() and waiting.running(), "both lanes have taken their lines")
    counts = [lanes.cancel("cluster"), lanes.cancel("cluster")]
    gate.set()
    with pytest.raises(CancelledError):
        waiting.result(STATE_SECONDS)
    assert (counts, done) == ([1, 0], [])


def test_cancelling_a_running_command_stops_its_request_but_not_later_commands(lanes, client, silent_broker):
    begun, gate = threading.Event(), threading.Event()

    def publish():
        begun.set()
        gate.wait(STATE_SECONDS)
        client.publish("ana", "geral", "cancelled")

    first = lanes.submit("cancelled", publish)
    assert begun.wait(STATE_SECONDS)
    assert lanes.cancel("chat") == 0
    lanes.submit("wanted", lambda: client.publish("ana", "geral", "wanted"))
    gate.set()
    assert b"wanted" in silent_broker.recv_multipart()[-1]
    assert isinstance(first.exception(STATE_SECONDS), GivenUpError)


def test_cancelled_command_aborts_even_if_it_swallows_the_first_error(lanes, client, silent_broker):
    def ask_twice():
        with suppress(ClientError):
            client.users()
        client.channels()

    command = lanes.submit("/login ana", ask_twice)
    silent_broker.recv_multipart()
    lanes.cancel("chat")
    assert isinstance(command.exception(STATE_SECONDS), GivenUpError)
