"""The key of a cluster: join codes, and sockets that accept only connections with the key."""

import pytest
import zmq

from coreto.net.owner_secret import OWNER_ID_PREFIX, OwnerSecret
from coreto.net.security import (
    PEER_PORT_STEP,
    ClusterKey,
    KeyCodeError,
    inner_address,
    is_network_address,
    read_code,
    trust_network,
)
from coreto.net.sockets import AddressError, connected_socket, inner_socket
from tests.support.intruders import INTRUDERS, intruder, try_to_send

ANY_PORT = "tcp://127.0.0.1:*"
WAIT_MS = 300
"""Milliseconds to wait for messages that must not arrive; the limit for others is far longer."""
ARRIVE_MS = 5000


@pytest.fixture
def router(guarded, key):
    with inner_socket(guarded, zmq.ROUTER, [ANY_PORT, "inproc://inside"], "--bind", key) as made:
        yield made


@pytest.fixture
def address(guarded, key, router):
    with inner_socket(guarded, zmq.ROUTER, [ANY_PORT], "--bind", key) as made:
        yield made, made.get_string(zmq.LAST_ENDPOINT)


def arrives(socket, sender, wait_ms):
    try_to_send(sender, b"hello")
    return bool(socket.poll(wait_ms))


def test_connection_with_the_cluster_key_is_accepted(guarded, key, address):
    router, place = address
    with connected_socket(guarded, zmq.DEALER, place, queue_until_connected=True, key=key) as sender:
        assert arrives(router, sender, ARRIVE_MS)


@pytest.mark.parametrize("kind", INTRUDERS)
def test_connection_without_the_cluster_key_is_refused(guarded, key, address, kind):
    router, place = address
    with intruder(guarded, zmq.DEALER, place, kind, key) as sender:
        assert not arrives(router, sender, WAIT_MS)


def test_connection_inside_one_process_needs_no_key(guarded, router):
    with connected_socket(guarded, zmq.DEALER, "inproc://inside") as sender:
        assert arrives(router, sender, ARRIVE_MS)


def test_socket_with_a_key_refuses_all_connections_if_nothing_checks_their_keys(context, key):
    with inner_socket(context, zmq.ROUTER, [ANY_PORT], "--bind", key) as router:
        place = router.get_string(zmq.LAST_ENDPOINT)
        with connected_socket(context, zmq.DEALER, place, queue_until_connected=True, key=key) as sender:
            assert not arrives(router, sender, WAIT_MS)


@pytest.mark.parametrize("address", ["tcp://0.0.0.0:*", "tcp://192.0.2.1:5561", "tcp://lab-01:5561"])
def test_internal_socket_without_a_key_cannot_accept_connections_from_other_machines(context, address):
    assert is_network_address(address)
    with pytest.raises(AddressError, match="--join"):
        inner_socket(context, zmq.ROUTER, [address], "--backend", None)


def test_internal_socket_without_a_key_listens_on_loopback(context):
    with (
        inner_socket(context, zmq.ROUTER, [ANY_PORT], "--backend", None) as router,
        connected_socket(context, zmq.DEALER, router.get_string(zmq.LAST_ENDPOINT)) as sender,
    ):
        assert sender.poll(ARRIVE_MS, zmq.POLLOUT)
        assert arrives(router, sender, ARRIVE_MS)


def test_join_code_can_be_turned_back_into_the_cluster_key(key):
    code = key.code
    assert read_code(code) == key
    assert read_code(f" {code.upper()}\n") == key
    assert read_code(f"\ufeff“{code[:20]}\r\n  {code[20:]}”") == key
    assert code.isalnum()


def test_join_code_with_a_wrong_letter_is_refused(key):
    for place, letter in enumerate(key.code):
        wrong = "a" if letter != "a" else "b"
        with pytest.raises(KeyCodeError):
            read_code(key.code[:place] + wrong + key.code[place + 1 :])


@pytest.mark.parametrize("text", ["", "x", "lab-01", "é" * 56, "a" * 56, "a" * 10_000, "1" * 56])
def test_text_that_is_not_a_join_code_is_refused(text):
    with pytest.raises(KeyCodeError):
        read_code(text)


def test_printing_a_cluster_key_does_not_reveal_its_secret(key):
    assert key.secret.decode() not in repr(key)
    assert key.secret.decode() not in str(key)
    assert isinstance(key, ClusterKey)


def test_authenticated_peer_port_is_at_a_fixed_offset_from_the_client_port(key):
    assert inner_address("tcp://lab-01:5601", key) == f"tcp://lab-01:{5601 + PEER_PORT_STEP}"
    assert inner_address("tcp://lab-01:5601", None) == "tcp://lab-01:5601"
    assert inner_address("inproc://peer/s1", key) == "inproc://peer/s1"
    with pytest.raises(ValueError, match="65000"):
        inner_address("tcp://lab-01:65000", key)


HERE, THERE = "tcp://127.0.0.1:5601", "tcp://127.0.0.1:5602"


def test_signed_peer_id_is_valid_only_at_the_address_it_was_created_for():
    owner = OwnerSecret(b"s" * 32)
    name = owner.new_peer_id(HERE)
    assert owner.is_valid_peer_id(name, ["inproc://s1", "tcp://localhost:5601"])
    assert not owner.is_valid_peer_id(name, [THERE]), "who listens at one port cannot use at another what comes there"
    assert name != owner.new_peer_id(HERE)


def test_missing_or_forged_proof_of_the_owners_secret_is_rejected():
    forged = OwnerSecret(b"o" * 32).new_peer_id(HERE)
    for name in (b"", b"peer", b"peer" + bytes(32), b"x" * 36, forged):
        assert not OwnerSecret(b"s" * 32).is_valid_peer_id(name, [HERE])


def test_owner_secret_is_hidden_in_repr_and_recognises_only_its_own_routing_ids():
    owner = OwnerSecret(b"s" * 32)
    mine = owner.new_routing_id("pc")
    assert repr(owner) == "OwnerSecret()"
    assert [owner.machine_of(one) for one in (mine, mine.removeprefix(OWNER_ID_PREFIX))] == ["pc", None]


def test_internal_socket_needs_no_key_in_a_trusted_network(context, monkeypatch):
    """Loopback stands for that network."""
    monkeypatch.setattr("coreto.net.sockets.is_network_address", lambda _address: True)
    monkeypatch.setattr("coreto.net.security._is_network_trusted", False)
    with pytest.raises(AddressError, match="--join"):
        inner_socket(context, zmq.ROUTER, [ANY_PORT], "--backend", None)
    trust_network()
    with inner_socket(context, zmq.ROUTER, [ANY_PORT], "--backend", None) as router:
        assert router.last_endpoint.startswith(b"tcp://127.0.0.1:")
