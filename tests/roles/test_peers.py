"""The number of a server's connections to peers is limited."""

import pytest
import zmq

from coreto.net.owner_secret import OwnerSecret
from coreto.net.sockets import has_message, receive_all
from coreto.net.worker import Worker
from coreto.roles.peers import EARLY_MESSAGES_MAX, PEERS_MAX, Peers
from coreto.roles.role import DRAIN_MAX
from tests.support.sockets import free_address

NOWHERE = "inproc://nobody-{}"
WAIT_MS = 10_000
"""Maximum wait for one message on a busy machine, in milliseconds."""
VOTER, LEARNER = "voter", "learner"


class Idle(Worker):
    """A worker that is never started; the test uses its sockets."""


@pytest.fixture
def peers(context):
    """Connections to a voter and to a learner."""
    made = Peers(Idle("s1", context), context, None)
    made.get_voters = lambda: {VOTER}
    made.connect(VOTER, "s2", NOWHERE.format("s2"))
    made.connect(LEARNER, "s9", NOWHERE.format("s9"))
    yield made
    made.close()


def test_connections_to_voters_are_kept_if_many_forged_peers_appear(peers):
    for number in range(2 * PEERS_MAX):
        peers.send(LEARNER, b"append")
        peers.connect(f"forged {number}", f"x{number}", NOWHERE.format(number))
    assert len(peers._peers) == PEERS_MAX
    assert peers.find("s2") == VOTER
    assert peers.find("s9") == LEARNER
    assert peers.find("x0") == ""
    assert peers.find(f"x{2 * PEERS_MAX - 1}")


@pytest.fixture
def far(context):
    """A socket of a peer on TCP, and its address."""
    socket = context.socket(zmq.ROUTER)
    port = socket.bind_to_random_port("tcp://127.0.0.1")
    yield socket, f"tcp://127.0.0.1:{port}"
    socket.close()


def heard(peers, socket, count):
    """Run iterations until this many messages have arrived, and return them."""
    found: list[bytes] = []
    poller = zmq.Poller()
    for each in (socket, *peers._monitors.values()):
        poller.register(each, zmq.POLLIN)
    while len(found) < count:
        ready = {each for each, _ in poller.poll(WAIT_MS)}
        assert ready, f"only {found} arrived"
        assert not list(peers.read_disconnects(ready))
        found += [frames[-1] for frames in receive_all(socket, DRAIN_MAX)]
    return found


def test_first_message_on_a_new_connection_arrives(peers, far):
    socket, address = far
    peers.connect("new", "s3", address)
    peers.send("new", b"join elsewhere")
    assert heard(peers, socket, 1) == [b"join elsewhere"]


def test_first_message_arrives_if_the_peer_accepts_the_connection_late(peers, context):
    address = free_address()
    peers.connect("new", "s3", address)
    peers.send("new", b"join elsewhere")
    with context.socket(zmq.ROUTER) as late:
        late.bind(address)
        assert heard(peers, late, 1) == [b"join elsewhere"]


def test_peer_with_the_same_address_keeps_its_connection(peers, far):
    socket, address = far
    for number in range(3):
        peers.connect("new", "s3", address)
        peers.send("new", b"%d" % number)
    assert heard(peers, socket, 3) == [b"0", b"1", b"2"]


def test_messages_arrive_in_order_if_the_connection_opens_between_them(peers, far):
    socket, address = far
    peers.connect("new", "s3", address)
    peers.send("new", b"0")
    peers._monitors[peers._peers["new"].link.socket].poll(WAIT_MS)
    has_message(peers._peers["new"].link.socket)
    peers.send("new", b"1")
    assert heard(peers, socket, 2) == [b"0", b"1"]


def test_queued_peer_messages_are_flushed_by_the_next_send_without_polling_socket_events(peers, far):
    """While a server repairs its log, it reads no events of its connections."""
    socket, address = far
    peers.connect("new", "s3", address)
    peers.send("new", b"0")
    assert peers._monitors[peers._peers["new"].link.socket].poll(WAIT_MS)
    assert not has_message(peers._peers["new"].link.socket)
    peers.send("new", b"1")
    assert socket.poll(WAIT_MS)
    assert next(frames[-1] for frames in receive_all(socket, DRAIN_MAX)) == b"0"


def test_number_of_messages_waiting_for_an_unresponsive_peer_is_limited(peers):
    peers.connect("new", "s3", "tcp://127.0.0.1:1")
    for number in range(3 * EARLY_MESSAGES_MAX):
        peers.send("new", b"%d" % number)
    assert len(peers._peers["new"].early_messages) == EARLY_MESSAGES_MAX


def test_messages_queued_before_a_peer_restart_still_carry_a_valid_sender_id(context):
    owner, address = OwnerSecret(b"o" * 32), NOWHERE.format("s2")
    peers = Peers(Idle("s1", context), context, None, owner)
    peers.connect(VOTER, "s2", address)
    peers.send(VOTER, b"before")
    with context.socket(zmq.ROUTER) as restarted:
        restarted.router_handover = True
        restarted.bind(address)
        peers._peers[VOTER].link.reconnect()
        peers.send(VOTER, b"after")
        found = receive_all(restarted, DRAIN_MAX)
        peers.close()
    assert [body for _connection, body in found] == [b"before", b"after"]
    assert all(owner.is_valid_peer_id(connection, [address]) for connection, _body in found)


def test_peer_that_has_moved_gets_messages_at_its_new_address(peers, far):
    socket, address = far
    peers.connect(VOTER, "s2", address)
    peers.send(VOTER, b"found you")
    assert heard(peers, socket, 1) == [b"found you"]
