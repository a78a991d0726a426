"""A single server: one voter, with real sockets and a real file."""

import queue
import socket
import sqlite3
import threading
from contextlib import closing

import msgpack
import pytest
import zmq

from coreto.core.chat.checksums import WrongTablesError
from coreto.core.consensus.bootstrap import JOIN_TIMEOUT
from coreto.core.interfaces import DamageError
from coreto.journal.events import Halted, LogDamaged, TablesDiscarded
from coreto.journal.traffic_events import Received
from coreto.net.owner_secret import OwnerSecret
from coreto.net.role_commands import Follow, HostChanged, encode_command
from coreto.net.sockets import bound_socket, connected_socket, receive_all
from coreto.recording.traffic import CLIENTS, STREAM
from coreto.roles.reference import ReferenceRole
from coreto.roles.role import HaltError, Shared
from coreto.roles.server import ServerAddresses, ServerRole
from coreto.roles.server_phases import Serving
from coreto.store.database import StoreError
from coreto.store.log import TAIL_ROWS
from coreto.store.server import FILE_NAME, ServerStore
from coreto.texts import Catalogue
from coreto.views.event_descriptions import describe_event
from coreto.wire.envelope import read_reply
from coreto.wire.log import Epoch
from coreto.wire.peer import Prepare, write_peer
from tests.support.fake_nats import URLS, nats
from tests.support.logs import batches, bootstrap_record, bootstrapped_store, logged
from tests.support.plain import PlainClient
from tests.support.raw import RawClient
from tests.support.sockets import free_address
from tests.support.systems import needs_loopback_addresses
from tests.support.waiting import wait_until

__all__ = ["nats"]

ANY_PORT = "tcp://127.0.0.1:*"
PEERS = {"s1": "inproc://peer/s1"}
SECONDS = 5.0
ROWS = 2 * TAIL_ROWS
"""More than a server verifies before it starts."""


@pytest.fixture
def events():
    return queue.Queue()


@pytest.fixture
def make(context, tmp_path, events):
    """Creates a server with the folder of this test; no other role is necessary."""

    def made(born=True, broker="inproc://backend", **more):
        addresses = ServerAddresses(
            bind=["inproc://peer/s1", ANY_PORT],
            advertise=ANY_PORT,
            reference="inproc://reference",
            broker=broker,
            proxy="inproc://xsub",
            peers=PEERS,
            **more,
        )
        shared = Shared(context, Catalogue("en"), events.put)
        return ServerRole("s1", shared, addresses, tmp_path / "s1", bootstrap_record() if born else None)

    return made


@pytest.fixture
def ended():
    """Set when the server has ended."""
    return threading.Event()


@pytest.fixture
def server(launch, make, ended):
    """A running server."""
    role = make()
    role.on_end = lambda _: ended.set()
    return launch(role)


@pytest.fixture
def peer(context, server, ended):
    """A client of the server's own port, once the server coordinates."""
    with PlainClient(context, server.address, give_up=ended) as client:
        wait_until(lambda: client.ask("status").get("role") == "coordinator", "the only voter coordinates")
        yield client


@pytest.fixture
def raw(context, peer, server):
    with RawClient(context, server.address) as made:
        yield made


def packed(service, **data):
    return msgpack.packb({"service": service, "data": {"timestamp": 0.0, "clock": 1, **data}})


def store_a_message(client):
    client.write("login", user="ana")
    client.write("channel", channel="geral")
    return client.write("publish", user="ana", channel="geral", message="oi")


def test_single_voter_becomes_coordinator_and_announces_itself(peer):
    status = peer.ask("status")
    assert (status["name"], status["coordinator"], status["rank"]) == ("s1", "s1", 1)
    assert peer.ask("election")["coordinator"] == "s1"


def test_peer_port_serves_a_plain_client(peer):
    stored = store_a_message(peer)
    assert stored["seq"] == 1
    (message,) = peer.ask("history", channel="geral")["messages"]
    assert (message["user"], message["message"], message["seq"]) == ("ana", "oi", 1)
    assert (peer.ask("users")["users"], peer.ask("channels")["channels"]) == (["ana"], ["geral"])


def test_messages_are_kept_after_a_restart(peer, server, launch, make, connect):
    stored = store_a_message(peer)
    server.stop()
    assert server.join()
    again = connect(launch(make(born=False)).address)
    wait_until(lambda: again.ask("status").get("role") == "coordinator", "it coordinates again")
    (message,) = again.ask("history", channel="geral")["messages"]
    assert (message["message"], message["index"]) == ("oi", stored["index"])
    assert again.write("publish", user="ana", channel="geral", message="again")["seq"] == 2


def test_publications_are_sent_to_the_proxy(context, peer):
    with bound_socket(context, zmq.SUB, ["inproc://xsub"], "--xsub") as proxy:
        proxy.subscribe("geral")
        peer.write("login", user="ana")
        peer.write("channel", channel="geral")

        def is_heard():
            peer.write("publish", user="ana", channel="geral", message="oi")
            return proxy.poll(10)

        wait_until(is_heard, "a publication is heard")
        topic, body = proxy.recv_multipart()
        assert topic == b"geral"
        assert msgpack.unpackb(body)["message"] == "oi"


def test_heartbeat_to_the_reference_contains_address_and_coordinator(context, launch, tmp_path, peer, server, connect):
    launch(ReferenceRole(Shared(context, Catalogue("en")), ["inproc://reference"], tmp_path / "reference"))
    client = connect("inproc://reference")
    wait_until(lambda: client.ask("election")["coordinator"] == "s1", "the reference knows the coordinator")
    (row,) = client.ask("list")["list"]
    assert (row["name"], row["rank"], row["addr"]) == ("s1", 1, server.address)


def test_clock_of_a_server_can_be_read_set_and_shifted(peer):
    assert peer.ask("clock", time=1000.0)["status"] == "OK"
    assert 1000.0 <= peer.ask("clock")["time"] < 1000.0 + SECONDS
    peer.ask("clock", adjust=500.0)
    assert 1500.0 <= peer.ask("clock")["time"] < 1500.0 + SECONDS


@pytest.mark.parametrize("service", ["rank", "list", "heartbeat", "dance"])
def test_unsupported_service_is_refused_with_a_clear_error(peer, service):
    answer = peer.ask(service, user="s1")
    assert answer["status"] == "erro"
    assert answer["message"].endswith(".")


BAD = {
    "bytes": (b"", b"\xff\xfe\xfd"),
    "bytes without delimiter": (b"\xc1",),
    "int": (b"", msgpack.packb(7)),
    "no data": (b"", msgpack.packb({"service": "login"})),
    "user": (b"", packed("login", user=5)),
    "parts": (b"", b"a", b"b"),
    "ten parts": (b"part",) * 10,
    "a peer message that is cut": (msgpack.packb({"service": "append", "data": {"type": "append"}}),),
    "time": (b"", packed("clock", time="noon")),
}


@pytest.mark.parametrize("frames", BAD.values(), ids=BAD.keys())
def test_bad_input_gets_one_reply_and_the_next_request_succeeds(raw, frames):
    assert read_reply(raw.exchange(*frames)[-1])[1]["status"] == "erro"
    assert "users" in read_reply(raw.exchange(b"", packed("users"))[-1])[1]


def test_peer_message_from_a_different_cluster_is_ignored(raw):
    raw.send(write_peer(Prepare(cluster="other", sender="x", epoch=Epoch(99, "x"), commit=0)))
    status = read_reply(raw.exchange(packed("status"))[-1])[1]
    assert (status["role"], status["epoch"]) == ("coordinator", 1)


def test_invalid_utf8_does_not_stop_a_server(raw, peer):
    raw.send(b"\x82\xa7service\xa1\xff\xa4data\x80")
    assert peer.ask("status")["role"] == "coordinator"


@pytest.mark.parametrize("timestamp", [0, 0.0, 1_700_000_000_000, "2025-01-01T00:00:00", "12:00:00"], ids=repr)
@pytest.mark.parametrize("time", [1e300, -1e300, 1e15, -1.0])
def test_impossible_time_does_not_stop_a_server(peer, time, timestamp):
    peer.ask("clock", time=time)
    assert "time" in peer.ask("clock", timestamp=timestamp)
    assert peer.ask("users", timestamp=timestamp)["users"] == []


def fail(*_arguments):
    raise sqlite3.OperationalError("disk I/O error")


def test_server_halts_when_its_disk_fails(monkeypatch, peer, raw, server, ended, events):
    monkeypatch.setattr(ServerStore, "persist", fail)
    raw.send(b"", packed("login", user="ana"))
    assert ended.wait(SECONDS)
    assert isinstance(server.failure, HaltError)
    happened = []
    while not events.empty():
        happened.append(events.get())
    (reason,) = [describe_event(event) for event in happened if isinstance(event, Halted)]
    assert "disk I/O error" in reason
    assert "server.db" in reason


def test_new_server_that_finds_no_cluster_exits_and_suggests_the_genesis_flag(make, launch):
    role = launch(make(born=False))
    wait_until(lambda: role.failure is not None, "it gives up", 2 * JOIN_TIMEOUT)
    assert isinstance(role.failure, StoreError)
    assert "--genesis" in str(role.failure)


def test_new_server_reports_waiting_for_the_reference_while_connected_to_the_broker(make, launch, context):
    address = free_address()
    role = launch(make(born=False, broker=address))
    role.updates_status = True
    assert role.status == {}
    with bound_socket(context, zmq.ROUTER, [address], "--backend"):
        wait_until(lambda: role.status == {"present": 0}, "it waits for the reference")
    wait_until(lambda: role.status == {}, "it has lost the broker too")


def damage_log(folder, *voters, first=ROWS):
    """Store a log, and damage the row that begins at `first`; by default, the last."""
    with closing(bootstrapped_store(folder, *voters)) as store:
        store.persist(logged(*batches(*[1] * ROWS)))
    with closing(sqlite3.connect(folder / FILE_NAME)) as connection, connection:
        connection.execute("UPDATE log SET chain = chain + 1 WHERE first = ?", (first,))


def test_server_repairing_its_log_uses_its_new_address_after_an_address_change(context, launch, tmp_path):
    damage_log(tmp_path, "s1", "s2")
    addresses = ServerAddresses(
        bind=["inproc://peer/s1"],
        advertise="tcp://127.0.0.5:5601",
        reference="inproc://reference",
        broker="inproc://backend",
        proxy="inproc://xsub",
        peers={"s2": "inproc://peer/s2"},
    )
    with bound_socket(context, zmq.ROUTER, ["inproc://peer/s2"], "--bind") as other:

        def hears_of(address):
            return any(address in frames[-1] for frames in receive_all(other, 100))

        server = launch(ServerRole("s1", Shared(context, Catalogue("en")), addresses, tmp_path, None))
        wait_until(lambda: hears_of(b"127.0.0.5"), "it asks from its first address")
        server.send_command(encode_command(HostChanged("127.0.0.5", "127.0.0.9")))
        wait_until(lambda: hears_of(b"127.0.0.9"), "it asks from its new address")


def test_single_server_with_a_damaged_log_halts(launch, make, tmp_path):
    damage_log(tmp_path / "s1", "s1")
    with pytest.raises(HaltError, match="damaged"):
        launch(make(born=False))


def has_reported(events, kind):
    return any(isinstance(events.get(), kind) for _event in range(events.qsize()))


def test_damage_that_is_found_while_serving_begins_a_repair(launch, make, tmp_path, events):
    damage_log(tmp_path / "s1", "s1", "s2", first=1)
    role = launch(make(born=False))
    wait_until(lambda: has_reported(events, LogDamaged), "the repair begins")
    assert role.failure is None


def test_tables_found_corrupt_while_serving_are_rebuilt(peer, events, monkeypatch):
    def fail_once(*_arguments):
        monkeypatch.undo()
        raise WrongTablesError("damaged", "messages")

    store_a_message(peer)
    monkeypatch.setattr(Serving, "turn", fail_once)
    wait_until(lambda: has_reported(events, TablesDiscarded), "they are discarded")
    wait_until(lambda: peer.ask("status").get("role") == "coordinator", "it coordinates again")
    assert [row["message"] for row in peer.ask("history", channel="geral")["messages"]] == ["oi"]


@needs_loopback_addresses
def test_server_listens_at_the_new_address_of_its_computer(peer, server, connect):
    server.send_command(encode_command(HostChanged("127.0.0.1", "127.0.0.2")))
    wait_until(lambda: "127.0.0.2" in server.address, "it has moved")
    assert connect(server.address).ask("status")["name"] == "s1"


@needs_loopback_addresses
def test_server_exits_with_an_error_if_its_port_is_taken_after_an_address_change(peer, server, ended):
    port = int(server.address.rpartition(":")[2])
    with socket.create_server(("127.0.0.2", port)):
        server.send_command(encode_command(HostChanged("127.0.0.1", "127.0.0.2")))
        wait_until(ended.is_set, "it gives up")
    assert f"The port at tcp://127.0.0.2:{port} is in use" in str(server.failure)


def test_server_with_an_on_disk_log_refuses_to_start_with_a_nats_stream(launch, make, tmp_path):
    with closing(bootstrapped_store(tmp_path / "s1")) as store:
        store.persist(logged(*batches(1)))
    with pytest.raises(HaltError) as caught:
        launch(make(born=False, stream=("nats://127.0.0.1:1",)))
    assert caught.value.reason.code == "log_on_disk"


def raise_in_next_turn(monkeypatch, error):
    errors, turn = [error], Serving.turn

    def fail_once(*arguments):
        if errors:
            raise errors.pop()
        turn(*arguments)

    monkeypatch.setattr(Serving, "turn", fail_once)


def test_unrepairable_damage_halts_the_server(server, monkeypatch):
    raise_in_next_turn(monkeypatch, DamageError(1, 1))
    wait_until(lambda: server.failure, "it halts")
    assert server.failure.reason.code == "file_damaged"


def test_server_remembers_the_addresses_of_other_roles_after_rebuilding_its_tables(peer, server, events, monkeypatch):
    def roles():
        return peer.ask("status", entrances=True).get("entrances", {}).get("roles")

    server.send_command(b"no command")
    server.send_command(encode_command(Follow("", {"proxy": "inproc://there"}, 0.0)))
    wait_until(roles, "it follows")
    raise_in_next_turn(monkeypatch, WrongTablesError("damaged", "messages"))
    wait_until(lambda: has_reported(events, TablesDiscarded), "the tables are discarded")
    wait_until(lambda: roles() == {"proxy": "inproc://there"}, "it names the same addresses")


def has_received(events, peer, kind):
    happened = [events.get() for _event in range(events.qsize())]
    return any(isinstance(event, Received) and (event.peer, event.kind) == (peer, kind) for event in happened)


def test_detailed_journal_records_requests_from_an_external_broker(context, make, launch, events):
    with bound_socket(context, zmq.DEALER, ["inproc://external"], "--backend") as broker:
        role = make(broker_rep="inproc://external")
        role.detailed = True
        launch(role)
        broker.send_multipart([b"", packed("users")])
        wait_until(lambda: has_received(events, CLIENTS, "users"), "the request is recorded")


def test_server_closes_its_old_nats_connection_when_it_rebuilds_its_tables(nats, make, launch, events, monkeypatch):
    role = make(stream=URLS)
    role.detailed = True
    launch(role)
    wait_until(lambda: has_received(events, STREAM, "append"), "a message of the stream is recorded")
    raise_in_next_turn(monkeypatch, WrongTablesError("damaged", "messages"))
    wait_until(lambda: [each.is_closed for each in nats.connections] == [True, False], "the connection is replaced")


def test_peer_evicted_from_the_authentication_cache_is_still_accepted(context, make, launch, monkeypatch):
    monkeypatch.setattr("coreto.roles.server_ports.PROVEN_MAX", 1)
    owner, address = OwnerSecret(b"secret"), PEERS["s1"]
    launch(make(owner=owner))
    with (
        connected_socket(context, zmq.DEALER, address, routing_id=owner.new_peer_id(address)) as first,
        connected_socket(context, zmq.DEALER, address, routing_id=owner.new_peer_id(address)) as second,
    ):
        for peer in (first, second, first):
            peer.send(write_peer(Prepare(cluster="other", sender="x", epoch=Epoch(1, "x"), commit=0)))
            peer.send_multipart([b"", packed("status")])
            wait_until(lambda peer=peer: peer.poll(0), "a reply")
            assert read_reply(peer.recv_multipart()[-1])[0] == "status", "an unproven peer gets an error first"
