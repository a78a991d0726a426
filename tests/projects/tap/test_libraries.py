"""The bytes that libzmq really sends, recorded by a relay between two sockets."""

import select
import socket

import pytest
import zmq

from tests.projects.tap.drawn_sockets import judge
from tests.support.captures import Wire, tapped
from tests.support.repetitions import repetitions
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


class Relay:
    """Carries one connection to a port, and writes it to a wire."""

    def __init__(self, listener, port):
        self.wire = Wire()
        near, far = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
        ends = self.wire.tcp("10.0.0.1", "10.0.0.2", port)
        self.ways = {near: (far, ends[0]), far: (near, ends[1])}

    def until(self, holds):
        def carried():
            for source in select.select(list(self.ways), [], [], 0.01)[0]:
                target, end = self.ways[source]
                data = source.recv(1 << 16)
                end.write(data)
                target.sendall(data)
            return holds()

        wait_until(carried, "the relay has carried it")

    def has_seen(self, word):
        return any(word in packet.data for packet in self.wire.packets)

    def read(self):
        found = []
        return tapped(self.wire, on_message=found.append).summary(), found


@pytest.fixture
def pair():
    """Connects two sockets through a relay."""
    context, opened = zmq.Context(), []

    def connect(near_type, far_type, prepare=lambda near, far: None):
        near, far = context.socket(near_type), context.socket(far_type)
        opened.extend((near, far))
        prepare(near, far)
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(30)
            near.connect(f"tcp://127.0.0.1:{listener.getsockname()[1]}")
            far.bind("tcp://127.0.0.1:*")
            relay = Relay(listener, int(far.last_endpoint.rpartition(b":")[2]))
        opened.extend(relay.ways)
        return near, far, relay

    context.linger = 0
    yield connect
    for one in opened:
        one.close()
    context.term()


def test_request_ids_long_replies_and_pings_are_decoded(pair):
    def prepare(near, far):
        near.req_correlate, near.heartbeat_ivl, near.heartbeat_timeout, near.identity = 1, 20, 60_000, b"ana"

    near, far, relay = pair(zmq.REQ, zmq.ROUTER, prepare)
    near.send_json({"op": "list"})
    relay.until(lambda: far.poll(0) and relay.has_seen(b"PONG"))
    far.send_multipart([*far.recv_multipart()[:-1], b"x" * 70_000])
    relay.until(lambda: near.poll(0))
    summary, (request, reply) = relay.read()
    assert (request.sender_socket, request.value, len(request.envelope)) == ("REQ", {"op": "list"}, 2)
    assert (reply.sender_socket, reply.request, reply.body, summary.unread) == ("ROUTER", request, b"x" * 70_000, {})


def test_subscription_and_publication_are_decoded(pair):
    near, far, relay = pair(zmq.SUB, zmq.XPUB, lambda near, far: near.subscribe(b"servers"))
    relay.until(lambda: far.poll(0))
    far.send_multipart([b"servers", b'{"coordinator": "s1"}'])
    relay.until(lambda: near.poll(0))
    summary, found = relay.read()
    assert [(one.pattern, one.topic) for one in found] == [("subscription", "servers"), ("publication", "servers")]
    assert summary.coordinator == "s1"


def test_curvezmq_connection_is_counted_as_encrypted(pair):
    def prepare(near, far):
        near.curve_serverkey, far.curve_secretkey = zmq.curve_keypair()
        near.curve_publickey, near.curve_secretkey = zmq.curve_keypair()
        far.curve_server = True

    near, far, relay = pair(zmq.PUSH, zmq.PULL, prepare)
    near.send(b"secret")
    relay.until(lambda: far.poll(0))
    summary, found = relay.read()
    assert (summary.unread, found) == ({"encrypted": 1}, [])


def test_socket_model_predicts_what_real_zeromq_sockets_receive_in_random_runs():
    # 200: a waiting REQ loses its peer. 256: a busy REP loses its peer. 812: a REP connects to two equal routing ids.
    counts, retries, disagreements = judge([*range(repetitions(50)), 200, 256, 812])
    assert disagreements == []
    assert {"accepted", "filtered", "no_delimiter", "unasked_reply", "ignored_peer"} <= counts.keys()
    assert retries["retry on the same socket"] > 0 < retries["retry on a new socket"]
    assert counts["cannot tell"] < counts.total() / 10
