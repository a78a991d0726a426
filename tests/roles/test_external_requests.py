"""Requests to external servers: each answer belongs to its request."""

import time

import pytest
import zmq

from coreto.net.worker import Worker
from coreto.roles.external_peers import CONNECTIONS_MAX, ExternalPeers
from tests.support.waiting import wait_until


@pytest.fixture
def worker(context):
    """A worker without a thread; the test runs its iterations."""
    made = Worker("external_peers", context)
    yield made
    for socket in list(made._owned_sockets):
        made.drop(socket)


@pytest.fixture
def external_peers(worker, context):
    return ExternalPeers(worker, context)


@pytest.fixture
def stub(context):
    """A fake server, which answers on request."""
    with context.socket(zmq.ROUTER) as made:
        made.bind("tcp://127.0.0.1:*")
        yield made


def address(stub):
    return stub.get_string(zmq.LAST_ENDPOINT)


def question(stub):
    assert stub.poll(5000)
    return stub.recv_multipart()


def answers(external_peers, worker, seconds=0.0):
    """Return the answers that arrive within some seconds."""
    found: list[tuple[int, bytes]] = []
    deadline = time.monotonic() + seconds
    while not found:
        found = list(external_peers.receive_replies(worker._selector.wait(0.01)))
        if time.monotonic() >= deadline:
            break
    return found


def test_reply_from_an_external_server_is_matched_to_its_request_number(external_peers, worker, stub):
    for number in (7, 8):
        external_peers.send_request(address(stub), number, b"what time is it")
        who, empty, body = question(stub)
        assert (empty, body) == (b"", b"what time is it")
        stub.send_multipart([who, b"", b"late"])
        assert answers(external_peers, worker, 5.0) == [(number, b"late")]
    assert len(worker._owned_sockets) == 1


def test_late_answer_does_not_count_as_an_answer_to_the_next_request(external_peers, worker, stub):
    external_peers.send_request(address(stub), 1, b"first")
    first = question(stub)[0]
    external_peers.send_request(address(stub), 2, b"second")
    second = question(stub)[0]
    stub.send_multipart([first, b"", b"answer to the first"])
    stub.send_multipart([second, b"", b"answer to the second"])
    assert answers(external_peers, worker, 5.0) == [(2, b"answer to the second")]


def test_second_answer_to_one_request_is_ignored(external_peers, worker, stub):
    external_peers.send_request(address(stub), 1, b"first")
    who = question(stub)[0]
    stub.send_multipart([who, b"", b"one"])
    stub.send_multipart([who, b"", b"two"])
    assert answers(external_peers, worker, 5.0) == [(1, b"one")]
    assert answers(external_peers, worker) == []


@pytest.mark.parametrize("nonsense", ["", "tcp://", "tcp://nowhere", "tcp://256.0.0.1:x", "mars://1:2"])
def test_request_to_an_invalid_address_gets_no_answer(external_peers, worker, nonsense):
    external_peers.send_request(nonsense, 1, b"hello")
    assert answers(external_peers, worker) == []


def test_number_of_connections_is_limited(external_peers, worker):
    for port in range(1, 2 * CONNECTIONS_MAX):
        external_peers.send_request(f"tcp://127.0.0.1:{port}", port, b"hello")
    assert len(worker._owned_sockets) == CONNECTIONS_MAX
    wait_until(lambda: answers(external_peers, worker) == [], "nobody is there")
