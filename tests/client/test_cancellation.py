"""One token ends the requests, the waits and the sleeps of an operation."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import zmq

from coreto.client import Client, GivenUpError, reference_list
from coreto.client.chat import ask_reference
from coreto.client.direct_requests import ask_direct
from coreto.client.errors import new_cancel_token
from coreto.client.reference_list import ListedServer, ask_each
from coreto.core.settings import Settings
from coreto.launcher.admin.control_client import exchange
from coreto.launcher.admin.requests import Info
from coreto.launcher.program import stop_request
from coreto.net import cancellation
from tests.support.waiting import STATE_SECONDS

pytestmark = pytest.mark.processes

LONG_MS = int(3000 * STATE_SECONDS)
PATIENT = Settings(client_deadline=3 * STATE_SECONDS)


@pytest.fixture
def mute(context):
    """A socket that takes requests, and answers none."""
    with context.socket(zmq.ROUTER) as socket:
        socket.bind("tcp://127.0.0.1:*")
        yield socket


def address_of(socket):
    return socket.last_endpoint.decode()


def ask_broker(_context, address):
    with Client(address, settings=PATIENT) as client:
        client.users()


REQUESTS = {
    "broker": ask_broker,
    "server": lambda context, address: ask_direct(context, address, "status", timeout_ms=LONG_MS),
    "servers": lambda context, address: ask_each(
        context, [ListedServer("s1", 1, address, coordinator=False)], "status", timeout_ms=LONG_MS
    ),
    "reference": lambda context, address: ask_reference(context, address, "list", timeout_ms=LONG_MS),
    "control": lambda _context, address: exchange(address, {}, Info(), LONG_MS),
}


@pytest.mark.parametrize("receiver", REQUESTS)
def test_cancelled_token_ends_the_wait_for_a_reply(context, mute, receiver):
    token = new_cancel_token()
    address = address_of(mute)
    with ThreadPoolExecutor() as pool:
        request = pool.submit(cancellation.run_cancellable, lambda: REQUESTS[receiver](context, address), token)
        assert mute.poll(LONG_MS)
        token.cancel()
        assert isinstance(request.exception(STATE_SECONDS), GivenUpError)


@pytest.mark.parametrize(
    "wait", [cancellation.sleep, lambda seconds: cancellation.wait_for_event(threading.Event(), seconds)]
)
def test_cancelling_an_outer_token_interrupts_a_nested_operation(wait):
    outer = new_cancel_token()
    has_begun = threading.Event()

    def inner():
        has_begun.set()
        wait(3 * STATE_SECONDS)

    with ThreadPoolExecutor(1) as pool:
        operation = pool.submit(
            cancellation.run_cancellable, lambda: cancellation.run_cancellable(inner, new_cancel_token()), outer
        )
        assert has_begun.wait(STATE_SECONDS)
        outer.cancel()
        assert isinstance(operation.exception(STATE_SECONDS), GivenUpError)
        assert not pool.submit(cancellation.is_cancelled).result(), "the thread's next work is not affected"


def test_queued_and_in_flight_requests_on_a_shared_client_are_cancelled_separately(mute):
    token = new_cancel_token()
    with Client(address_of(mute), settings=PATIENT) as client, ThreadPoolExecutor() as pool:
        current = pool.submit(client.users)
        assert mute.poll(LONG_MS)
        queued = pool.submit(cancellation.run_cancellable, client.channels, token)
        token.cancel()
        assert isinstance(queued.exception(STATE_SECONDS), GivenUpError)
        assert not current.done()
        client.give_up()
        assert isinstance(current.exception(STATE_SECONDS), GivenUpError)


def test_shutdown_request_interrupts_the_main_wait_but_not_library_sleeps(monkeypatch):
    monkeypatch.setattr(stop_request.TOKEN, "is_cancelled", True)
    cancellation.sleep(0)
    with pytest.raises(stop_request.StopRequested):
        stop_request.wait()


def test_exception_in_one_of_several_parallel_requests_propagates_to_the_caller(context, monkeypatch):
    monkeypatch.setattr(reference_list, "ask_direct", lambda *_arguments, **_options: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        reference_list.ask_each(context, [reference_list.ListedServer("s1", 1, "", coordinator=False)], "status")
