"""`Selector` wakes a thread only for sockets with messages, and checks no others."""

import time

import pytest
import zmq

from coreto.net import selector as selector_module
from coreto.net.selector import Selector
from tests.support.waiting import wait_until

SECONDS = 10.0
SHORT = 0.05
"""Seconds to wait for messages that must not arrive."""


@pytest.fixture
def selector():
    made = Selector()
    yield made
    made.close()


@pytest.fixture(params=[True, False], ids=["reports_sends", "does not"])
def pair(request, context, selector):
    """Two connected sockets; the first one is watched."""
    with context.socket(zmq.PAIR) as near, context.socket(zmq.PAIR) as far:
        near.bind("inproc://watched")
        far.connect("inproc://watched")
        selector.add(near, reports_sends=request.param)
        yield near, far
        selector.remove(near)


def test_socket_with_a_message_is_ready(selector, pair):
    near, far = pair
    far.send(b"oi")
    assert selector.wait(SECONDS) == {near}
    assert selector.receive(near, 9) == [[b"oi"]]


def test_wait_without_messages_times_out(selector, pair):
    began = time.monotonic()
    assert selector.wait(SHORT) == set()
    assert time.monotonic() - began >= SHORT / 2


def test_unread_message_is_found_by_the_next_wait(selector, pair):
    near, far = pair
    for number in range(5):
        far.send(b"%d" % number)
    found: list[list[bytes]] = []
    while len(found) < 5:
        assert selector.wait(SECONDS) == {near}
        found += selector.receive(near, 2)
    assert found == [[b"%d" % number] for number in range(5)]
    assert selector.wait(SHORT) == set()


def test_socket_is_not_read_before_a_wait_reports_a_message(selector, pair):
    near, far = pair
    assert selector.wait(SHORT) == set()
    far.send(b"oi")
    assert selector.receive(near, 9) == []
    assert selector.wait(SECONDS) == {near}


@pytest.mark.parametrize("reports_sends", [True, False])
def test_message_signalled_during_a_send_is_still_found(context, selector, reports_sends):
    """ZeroMQ signals a message only once, and a send may consume that signal."""
    with context.socket(zmq.PAIR) as near, context.socket(zmq.PAIR) as far:
        near.bind("inproc://silent")
        far.connect("inproc://silent")
        selector.add(near, reports_sends=reports_sends)
        assert selector.wait(SHORT) == set()
        far.send(b"oi")
        wait_until(lambda: near.get(zmq.EVENTS) & zmq.POLLIN, "it is told")
        if reports_sends:
            selector.mark_used(near)
        assert selector.wait(SECONDS) == {near}
        selector.remove(near)


def test_removed_socket_is_not_watched(selector, pair):
    near, far = pair
    selector.remove(near)
    far.send(b"oi")
    assert selector.receive(near, 9) == []
    selector.add(near, reports_sends=True)
    assert selector.wait(SECONDS) == {near}


def test_socket_is_not_checked_while_its_file_descriptor_reports_nothing(selector, pair, monkeypatch):
    near, _far = pair
    assert selector.wait(SHORT) == set()
    asked: list[object] = []
    monkeypatch.setattr(selector_module, "has_message", asked.append)
    selector.wait(0)
    assert asked in ([], [near])
    assert (near in asked) == (near in selector._check_always)
