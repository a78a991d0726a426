"""Faults on real sockets between two roles."""

import time

import pytest
import zmq

from coreto.faults.links import Delay, Drop, Duplicate, FaultTable, Partition, Reorder
from coreto.net.links import Link, OutgoingLink
from coreto.net.sockets import bound_socket, connected_socket, send
from tests.support.sockets import free_address
from tests.support.waiting import wait_until

ARRIVE_MS = 2000
QUIET_MS = 50
ADDRESS = "inproc://b"


@pytest.fixture
def faults():
    return FaultTable()


@pytest.fixture
def pair(context):
    """A link of s1 to s2, and the socket of s2."""
    with bound_socket(context, zmq.PAIR, [ADDRESS], "--bind") as b, connected_socket(context, zmq.PAIR, ADDRESS) as a:
        yield a, b


@pytest.fixture
def link(pair, faults):
    return Link(pair[0], faults, "s1", "s2")


@pytest.fixture
def far(pair):
    """The socket of s2."""
    return pair[1]


def heard(far, count):
    """Receive this many messages."""
    found: list[bytes] = []
    while len(found) < count:
        assert far.poll(ARRIVE_MS), f"only {found}"
        found.append(far.recv())
    return found


def received(link, count):
    """Receive this many messages at the link's own end."""
    found: list[bytes] = []

    def is_heard():
        found.extend(frames[0] for frames in link.receive(10))
        return len(found) >= count

    wait_until(is_heard, "they arrive")
    return found


def test_cut_link_drops_messages_until_it_is_healed(faults, link, far):
    faults.replace_all((Partition("s1", "s2"),))
    assert link.send(b"lost"), "a fault looks like a loss, not like a peer that is gone"
    faults.replace_all(())
    assert link.send(b"one", b"message")
    assert far.poll(ARRIVE_MS)
    assert far.recv_multipart() == [b"one", b"message"]
    assert not far.poll(0)


def test_one_end_of_a_link_applies_the_faults_in_both_directions(faults, link, far):
    faults.replace_all((Partition("s2", "s1"),))
    link.send(b"out")
    assert heard(far, 1) == [b"out"]
    far.send(b"lost")
    assert far.poll(QUIET_MS) == 0
    assert link.receive(10) == []
    faults.replace_all(())
    far.send(b"in")
    assert received(link, 1) == [b"in"]


def test_no_message_passes_if_100_percent_are_dropped(faults, link, far):
    faults.replace_all((Drop("s1", "s2", share=1.0),))
    for number in range(100):
        link.send(b"%d" % number)
    assert not far.poll(QUIET_MS)


def test_duplicated_message_arrives_twice(faults, link, far):
    faults.replace_all((Duplicate("s1", "s2"), Duplicate("s2", "s1")))
    link.send(b"x")
    assert heard(far, 2) == [b"x", b"x"]
    far.send(b"y")
    assert received(link, 2) == [b"y", b"y"]


def test_reordered_messages_arrive_in_swapped_order(faults, link, far):
    faults.replace_all((Reorder("s1", "s2"),))
    for number in range(4):
        link.send(b"%d" % number)
    assert heard(far, 4) == [b"1", b"0", b"3", b"2"]


def test_delayed_message_is_sent_when_it_is_due(faults, link, far):
    faults.replace_all((Delay("s1", "s2", seconds=30.0),))
    link.send(b"late")
    now = time.monotonic()
    assert 20.0 < link.deadline() - now <= 30.0
    link.send_due(now)
    assert not far.poll(QUIET_MS)
    link.send_due(link.deadline())
    assert heard(far, 1) == [b"late"]
    assert link.deadline() == float("inf")


def test_a_delayed_message_is_received_when_it_is_due(faults, link, far):
    faults.replace_all((Delay("s2", "s1", seconds=0.05),))
    far.send(b"late")
    assert received(link, 1) == [b"late"]


def test_link_reports_that_its_peer_is_gone(context, faults):
    with bound_socket(context, zmq.PAIR, ["inproc://lonely"], "--bind") as alone:
        assert not Link(alone, faults, "s1", "s2").send(b"x")


@pytest.fixture
def outgoing(context, faults):
    """Creates links with a socket of the given type, and closes them."""
    links = []

    def make(kind, address):
        def open_socket(address):
            socket = connected_socket(context, kind, address)
            if kind == zmq.SUB:
                socket.subscribe(b"")
            return socket

        links.append(OutgoingLink(address, open_socket, zmq.Socket.close, faults, "s1", "s2"))
        return links[-1]

    yield make
    for link in links:
        link.socket.close()


def test_inproc_link_reconnects_to_a_restarted_peer(context, outgoing):
    first = bound_socket(context, zmq.ROUTER, ["inproc://router"], "--bind")
    link = outgoing(zmq.DEALER, "inproc://router")
    assert link.send(b"first life")
    assert first.poll(ARRIVE_MS)
    first.close()
    with bound_socket(context, zmq.ROUTER, ["inproc://router"], "--bind") as second:
        wait_until(lambda: not link.send(b"nobody"), "the first connection is gone, and none comes back by itself")
        link.reconnect()
        link.reconnect()
        assert link.send(b"second life")
        assert second.poll(ARRIVE_MS)
        assert second.recv_multipart()[1] == b"second life"
        assert not second.poll(QUIET_MS)


def test_link_reports_each_send(pair):
    used_sockets: list[zmq.Socket[bytes]] = []
    link = Link(pair[0], FaultTable(), "s1", "s2", on_sent=used_sockets.append)
    link.send(b"x")
    link.send(b"y")
    assert used_sockets == [pair[0], pair[0]]


@pytest.mark.parametrize("how", ["reconnect", "move"])
@pytest.mark.parametrize(("kind", "peer"), [(zmq.SUB, zmq.XPUB), (zmq.ROUTER, zmq.DEALER)], ids=["SUB", "ROUTER"])
def test_link_that_changes_its_connection_after_a_poll_receives_only_whole_messages(context, outgoing, kind, peer, how):
    """If this fails, libzmq may abort the test process."""
    address = ADDRESS if how == "reconnect" else free_address()
    with bound_socket(context, peer, [address], "--bind") as far:
        link = outgoing(kind, address)
        arrived = []

        def is_polled():
            for _copy in range(3):
                send(far, [b"topic", b"before"])
            return link.socket.poll(0)

        def is_connected_again():
            send(far, [b"topic", b"after"])
            arrived.extend(tuple(frames[kind == zmq.ROUTER :]) for frames in link.receive(100))
            return (b"topic", b"after") in arrived

        wait_until(is_polled, "a message waits")
        link.reconnect() if how == "reconnect" else link.move("localhost")
        wait_until(is_connected_again, "the new connection delivers")
    assert set(arrived) <= {(b"topic", b"before"), (b"topic", b"after")}
