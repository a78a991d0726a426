"""Programs without the key cannot change a cluster with a key, whatever they send."""

import threading
from typing import Any

import msgpack
import pytest
import zmq

from coreto.core.broker.rate_limit import BURST
from coreto.core.settings import Settings
from coreto.net.security import inner_address
from coreto.net.sockets import AddressError, connected_socket
from coreto.roles.broker import BrokerRole
from coreto.roles.proxy import GuardedProxyRole
from coreto.roles.reference import ReferenceRole
from coreto.roles.role import Shared
from coreto.roles.server import ServerAddresses, ServerRole
from coreto.texts import Catalogue
from coreto.texts.flag_advice import offering
from coreto.wire.broker_messages import Ready, write_backend
from coreto.wire.envelope import read_reply
from coreto.wire.log import Epoch, Position
from coreto.wire.peer import Append, Prepare, write_peer
from tests.support.intruders import INTRUDERS, intruder, try_to_send
from tests.support.logs import bootstrap_record
from tests.support.plain import PlainClient
from tests.support.raw import RawClient
from tests.support.sockets import free_address
from tests.support.waiting import wait_until

ANY_PORT = "tcp://127.0.0.1:*"
WAIT_MS = 300
"""Milliseconds to wait for messages that must not arrive; the limit for others is far longer."""
ARRIVE_MS = 5000
ATTEMPTS = 30
EPOCH = Epoch(1000, "stranger")


def insider(context, kind, address, key):
    return connected_socket(context, kind, address, queue_until_connected=True, key=key)


# The broker's backend.


@pytest.fixture
def backend(guarded, launch, key):
    """The address for servers at a running broker."""
    address = free_address()
    launch(BrokerRole(Shared(guarded, Catalogue("en")), ["inproc://front"], [address], key=key))
    return address


def ready():
    who: dict[str, Any] = {"name": "s9", "replica": "id-s9", "cluster": "cluster", "incarnation": 1}
    return write_backend(Ready(**who, role="coordinator", epoch=EPOCH, commit=0, applied=0, was_served=True))


def test_server_with_the_cluster_key_gets_requests(guarded, backend, key):
    with insider(guarded, zmq.DEALER, backend, key) as server:
        server.send(ready())
        assert server.poll(ARRIVE_MS), "the broker asks a coordinator for its start"


@pytest.mark.parametrize("kind", INTRUDERS)
def test_server_without_the_cluster_key_gets_no_requests(guarded, backend, key, kind):
    with intruder(guarded, zmq.DEALER, backend, kind, key) as server:
        try_to_send(server, ready())
        assert not server.poll(WAIT_MS)


# The proxy.


@pytest.fixture
def proxy(guarded, launch, key):
    """The addresses for publishers and for subscribers."""
    addresses = free_address(), free_address()
    launch(GuardedProxyRole(guarded, [addresses[0]], [addresses[1]], key))
    return addresses


@pytest.fixture
def reader(guarded, proxy):
    """A subscriber that receives the publications of a program with the key."""
    with connected_socket(guarded, zmq.SUB, proxy[1]) as made:
        made.subscribe("")
        yield made


@pytest.fixture
def publisher(guarded, proxy, reader, key):
    with insider(guarded, zmq.PUB, proxy[0], key) as made:

        def heard():
            made.send_multipart((b"geral", b"from inside"))
            return reader.poll(100)

        wait_until(heard, "what is published with the key is heard by everybody")
        yield made


@pytest.mark.parametrize("kind", INTRUDERS)
def test_publication_without_the_cluster_key_is_refused(guarded, proxy, reader, publisher, key, kind):
    moment = threading.Event()
    with intruder(guarded, zmq.PUB, proxy[0], kind, key) as external:
        for _ in range(ATTEMPTS):  # even an accepted publisher needs a moment until it knows the subscriber
            moment.wait(WAIT_MS / 1000 / ATTEMPTS)
            external.send_multipart((b"geral", b"forged"))
            publisher.send_multipart((b"geral", b"from inside"))
            assert reader.poll(ARRIVE_MS)
            assert reader.recv_multipart() == [b"geral", b"from inside"]
        while reader.poll(WAIT_MS):
            assert reader.recv_multipart() == [b"geral", b"from inside"]


# The reference.


@pytest.fixture
def reference(guarded, launch, key, tmp_path):
    """The open address of a running reference."""
    address = free_address()
    launch(ReferenceRole(Shared(guarded, Catalogue("en")), [address], tmp_path / "reference", key=key))
    return address


def told(socket, service, **fields):
    try_to_send(socket, b"", msgpack.packb({"service": service, "data": {"timestamp": 0.0, "clock": 1, **fields}}))


@pytest.fixture
def listed(guarded, reference, key):
    """A server that is registered with the key."""
    with insider(guarded, zmq.DEALER, inner_address(reference, key), key) as server:
        told(server, "rank", user="s1", address="tcp://h:1")
        assert server.poll(ARRIVE_MS)
        assert msgpack.unpackb(server.recv_multipart()[-1])["data"]["rank"] == 1
        yield server


@pytest.mark.parametrize("kind", INTRUDERS)
def test_reference_port_for_servers_refuses_programs_without_the_cluster_key(guarded, reference, listed, key, kind):
    with intruder(guarded, zmq.DEALER, inner_address(reference, key), kind, key) as external:
        told(external, "rank", user="s2", address="tcp://evil:1")
        assert not external.poll(WAIT_MS)
    with PlainClient(guarded, reference) as anybody:
        assert [row["name"] for row in anybody.ask("list")["list"]] == ["s1"]


def test_server_without_the_cluster_key_is_listed_but_cannot_change_members(guarded, reference, listed):
    with PlainClient(guarded, reference) as external:
        assert "--join" in external.ask("heartbeat", user="s1", address="tcp://evil:1")["description"]
        assert external.ask("rank", user="foreign", address="tcp://f:1")["rank"] == 2
        rows = external.ask("list")["list"]
    assert [(row["name"], row["address"]) for row in rows] == [("s1", "h:1"), ("foreign", "f:1")]


# The port of a server.


@pytest.fixture
def server(guarded, launch, key, tmp_path):
    """A server that coordinates alone."""
    places: dict[str, Any] = {"reference": "inproc://reference", "broker": "inproc://backend", "proxy": "inproc://xsub"}
    addresses = ServerAddresses(bind=[ANY_PORT], advertise=ANY_PORT, peers={}, key=key, **places)
    return launch(ServerRole("s1", Shared(guarded, Catalogue("en")), addresses, tmp_path / "s1", bootstrap_record()))


@pytest.fixture
def asker(guarded, server):
    """A client at the port that is open to everybody."""
    with PlainClient(guarded, server.address) as made:
        wait_until(lambda: made.ask("status").get("role") == "coordinator", "the only voter coordinates")
        yield made


def forged():
    header: dict[str, Any] = {"cluster": "cluster", "sender": "stranger", "incarnation": 1}
    append = Append(**header, epoch=EPOCH, prev=Position(Epoch(0, ""), 0), batches=(), commit=0, published=0, seq=1)
    return [write_peer(append), write_peer(Prepare(**header, epoch=EPOCH, commit=0, handover=True))]


def test_peer_message_with_the_cluster_key_is_handled(guarded, server, asker, key):
    with insider(guarded, zmq.DEALER, inner_address(server.address, key), key) as peer:
        for frame in forged():
            peer.send(frame)
        wait_until(lambda: asker.ask("status")["promised"] == EPOCH.counter, "a newer epoch is promised")


@pytest.mark.parametrize("kind", INTRUDERS)
def test_peer_messages_without_the_cluster_key_are_refused(guarded, server, asker, key, kind):
    with intruder(guarded, zmq.DEALER, inner_address(server.address, key), kind, key) as peer:
        for frame in forged():
            try_to_send(peer, frame)
        assert not peer.poll(WAIT_MS)
    status = asker.ask("status")
    assert (status["role"], status["promised"]) == ("coordinator", 1)


def test_peer_message_on_the_open_port_is_refused_as_malformed(guarded, server, asker):
    with RawClient(guarded, server.address) as external:
        for frame in forged():
            assert read_reply(external.exchange(frame)[-1])[1]["status"] == "erro"
    status = asker.ask("status")
    assert (status["role"], status["promised"]) == ("coordinator", 1)


def test_open_port_answers_requests_without_the_cluster_key(asker):
    assert asker.ask("election")["coordinator"] == "s1"
    assert "time" in asker.ask("clock")


def test_too_many_requests_on_the_open_port_do_not_affect_peers(guarded, launch, key, tmp_path):
    places: dict[str, Any] = {"reference": "inproc://reference", "broker": "inproc://backend", "proxy": "inproc://xsub"}
    addresses = ServerAddresses(bind=[ANY_PORT], advertise=ANY_PORT, peers={}, key=key, **places)
    settings = Settings(client_rate=1.0)
    shared = Shared(guarded, Catalogue("en"), settings=settings)
    role = ServerRole("s1", shared, addresses, tmp_path / "s1", bootstrap_record())
    server = launch(role)
    asked = 2 * int(BURST)
    with (
        guarded.socket(zmq.DEALER) as flood,
        insider(guarded, zmq.DEALER, inner_address(server.address, key), key) as kin,
    ):
        flood.connect(server.address)
        for socket in (flood, kin):
            for _ in range(asked):
                told(socket, "clock")
        answers = {flood: answered(flood, asked), kin: answered(kin, asked)}
    assert answers[kin].count("overloaded") == 0
    assert answers[flood].count("overloaded") >= asked / 4


def answered(socket, count):
    """Return the codes of this many answers."""
    codes = []
    for _ in range(count):
        assert socket.poll(ARRIVE_MS)
        codes.append(msgpack.unpackb(socket.recv_multipart()[-1])["data"].get("code", "ok"))
    return codes


@pytest.mark.parametrize("service", ["promote", "remove"])
def test_cluster_key_does_not_allow_membership_changes(guarded, server, asker, key, service):
    assert asker.ask(service, server="s2")["rule"] == "teacher_only"
    with insider(guarded, zmq.DEALER, inner_address(server.address, key), key) as peer:
        told(peer, service, server="s2")
        assert peer.poll(ARRIVE_MS)
        assert msgpack.unpackb(peer.recv_multipart()[-1])["data"]["rule"] == "teacher_only"


def test_server_without_a_cluster_key_refuses_connections_from_other_machines(context, launch, tmp_path):
    addresses = ServerAddresses(
        bind=["tcp://0.0.0.0:*"], advertise=ANY_PORT, reference="inproc://r", broker="", proxy="inproc://x", peers={}
    )
    with pytest.raises(AddressError, match="--join"):
        launch(ServerRole("s1", Shared(context, Catalogue("en")), addresses, tmp_path / "s1", bootstrap_record()))


def test_port_number_that_leaves_no_room_for_the_peer_port_gives_a_clear_error(guarded, launch, key, tmp_path):
    address = "tcp://127.0.0.1:65000"
    addresses = ServerAddresses(
        bind=[address], advertise=address, reference="inproc://r", broker="", proxy="inproc://x", peers={}, key=key
    )
    with offering(["--bind"]), pytest.raises(AddressError, match="--bind"):
        launch(ServerRole("s1", Shared(guarded, Catalogue("en")), addresses, tmp_path / "s1", bootstrap_record()))
