"""The broker with real sockets; the test acts as clients and servers."""

import queue
from typing import Any

import msgpack
import pytest
import zmq

from coreto.journal.events import BrokerOpened, ServerLost
from coreto.journal.traffic_events import Received
from coreto.net.owner_secret import BROKER, OwnerSecret
from coreto.net.role_commands import RecordMessages, encode_command
from coreto.net.sockets import AddressError, connected_socket
from coreto.roles.broker import BrokerRole
from coreto.roles.role import Shared
from coreto.texts import Catalogue
from coreto.texts.flag_advice import offering
from coreto.wire.broker_messages import Ready, write_backend
from coreto.wire.envelope import read
from coreto.wire.log import EPOCH_ZERO
from tests.support.backend import FakeServer
from tests.support.raw import RawClient
from tests.support.sockets import free_address
from tests.support.systems import needs_loopback_addresses
from tests.support.waiting import wait_until

START = 10
SECONDS = 5.0


@pytest.fixture(params=["inproc", "tcp"])
def addresses(request):
    """The addresses of the broker: for clients, and for servers."""
    return ("inproc://front", "inproc://back") if request.param == "inproc" else (free_address(), free_address())


@pytest.fixture
def events():
    return queue.Queue()


@pytest.fixture
def broker(context, launch, addresses, events):
    """A running broker."""
    return launch(BrokerRole(Shared(context, Catalogue("en"), events.put), [addresses[0]], [addresses[1]]))


@pytest.fixture
def client(context, broker, addresses):
    with RawClient(context, addresses[0]) as made:
        yield made


@pytest.fixture
def server(context, broker, addresses):
    """A coordinator that has given the broker its start."""
    with FakeServer(context, addresses[1], "s3", coordinates=2) as made:
        made.open(START)
        yield made


@pytest.fixture
def follower(context, broker, addresses):
    with FakeServer(context, addresses[1], "s1") as made:
        yield made


@pytest.mark.parametrize("addresses", ["tcp"], indirect=True)
@pytest.mark.parametrize(
    ("machine", "source"), [pytest.param("127.0.0.7", "127.0.0.7", marks=needs_loopback_addresses), ("127.0.0.1", "")]
)
def test_broker_without_a_rate_limit_identifies_every_remote_machine(context, addresses, server, machine, source):
    with RawClient(context, addresses[0].replace("//", f"//{machine}:0;")) as student:
        student.send(b"", msgpack.packb({"service": "login", "data": {"user": "bia"}}))
        assert [item.incoming.source for item in server.work()] == [source]


def test_journal_omits_servers_started_by_another_system_user(context, launch, events):
    address, owner = free_address(), OwnerSecret(b"ours")
    broker = BrokerRole(Shared(context, Catalogue("en"), events.put), ["inproc://front"], [address], owner=owner)
    broker.detailed = True
    launch(broker)
    who: dict[str, Any] = {"name": "s2", "replica": "id-s2", "cluster": "cluster", "incarnation": 1, "role": "follower"}
    ready = Ready(**who, epoch=EPOCH_ZERO, commit=0, applied=0, proof=owner.new_peer_id(BROKER))
    with (
        FakeServer(context, address, "s1") as unproven_server,
        connected_socket(context, zmq.DEALER, address, queue_until_connected=True) as server,
    ):
        unproven_server.ready()
        assert not unproven_server.has_work()
        server.send(write_backend(ready))
        while not isinstance(event := events.get(timeout=SECONDS), Received):
            pass
    assert event.peer == "s2"


def request(service, **data):
    return msgpack.packb({"service": service, "data": {"timestamp": 0.0, "clock": 1, **data}})


def login(name):
    return request("login", user=name)


def answer_of(frames):
    return msgpack.unpackb(frames[-1])["data"]


def test_broker_reports_the_log_index_of_its_registration(server, events):
    opened = events.get(timeout=SECONDS)
    assert isinstance(opened, BrokerOpened)
    assert opened.start == START


def test_no_write_is_sent_before_the_broker_is_registered(context, broker, addresses, client):
    client.send(b"", login("ana"))
    with FakeServer(context, addresses[1], "s3", coordinates=2) as server:
        server.open(START)
        (item,) = server.work()
        assert item.key == (START, 1, 1)
        server.answer(item, user="ana")
        assert answer_of(client.receive()) == {"user": "ana"}


def test_broker_forwards_a_write_unchanged_with_a_deduplication_key(server, client):
    client.send(b"token", b"", login("ana"))
    (item,) = server.work()
    assert (item.incoming, item.key) == (read(login("ana")), (START, 1, 1))
    assert 3000 < item.left_ms <= 4500
    server.answer(item, stored=True)
    frames = client.receive()
    assert frames[:2] == [b"token", b""]
    assert answer_of(frames) == {"stored": True}


def test_request_without_a_delimiter_frame_gets_an_answer_without_a_delimiter(server, client):
    client.send(login("ana"))
    server.answer(server.work()[0], stored=True)
    assert len(client.receive()) == 1


def test_deduplication_key_includes_the_number_of_the_oldest_unanswered_write(server, client):
    for name in ("a", "b"):
        client.send(b"", login(name))
    one, two = server.work(2)
    assert (one.key, two.key) == ((START, 1, 1), (START, 2, 1))
    server.answer(two, n=2)
    assert answer_of(client.receive()) == {"n": 2}
    client.send(b"", login("c"))
    (three,) = server.work()
    assert three.key == (START, 3, 1)
    server.answer(one, n=1)
    assert answer_of(client.receive()) == {"n": 1}
    client.send(b"", login("d"))
    assert server.work()[0].key == (START, 4, 3)


def test_a_write_is_sent_again_when_the_connection_of_its_server_breaks(server, follower, client, events):
    follower.ready()
    client.send(b"", login("ana"))
    (lost,) = server.work()
    server.close()
    (again,) = follower.work()
    assert (again.number, again.key, again.incoming) == (lost.number, lost.key, lost.incoming)
    follower.answer(again, stored=True)
    assert answer_of(client.receive()) == {"stored": True}
    assert isinstance(events.get(timeout=SECONDS), BrokerOpened)
    lost = events.get(timeout=SECONDS)
    assert isinstance(lost, ServerLost)
    assert (lost.lane, lost.name, lost.reason) == ("broker", "s3", "link_broken")


def test_write_is_sent_again_after_its_server_restarts(server, client):
    client.send(b"", login("ana"))
    (lost,) = server.work()
    server.ready(incarnation=2)
    (again,) = server.work()
    assert (again.key, again.incoming) == (lost.key, lost.incoming)


def test_later_answers_to_a_request_are_ignored(server, follower, client):
    client.send(b"", login("ana"))
    (item,) = server.work()
    server.answer(item, first=1)
    assert answer_of(client.receive()) == {"first": 1}
    for late in (server, follower, server):
        late.answer(item, first=2)
    client.send(b"", login("bia"))
    server.answer(server.work()[0], first="of the next")
    assert answer_of(client.receive()) == {"first": "of the next"}


def test_an_answer_to_a_former_run_of_the_broker_is_ignored(server, client):
    client.send(b"", login("ana"))
    (item,) = server.work()
    mine, server.broker = server.broker, "a former life"
    server.answer(item, wrong=True)
    server.broker = mine
    server.answer(item, right=True)
    assert answer_of(client.receive()) == {"right": True}


def test_writes_go_to_the_newest_coordinator(context, addresses, server, client):
    with FakeServer(context, addresses[1], "s2", coordinates=3) as newer:

        def is_known():
            newer.ready()
            client.send(b"", login("ana"))
            return newer.has_work()

        wait_until(is_known, "the broker knows the newer coordinator")
        for name in "abc":
            client.send(b"", login(name))
        users = []
        while "c" not in users:  # several of ana's logins may still be on their way
            users += [item.incoming.request.user for item in newer.work()]
        assert [user for user in users if user != "ana"] == ["a", "b", "c"]


def test_broker_requires_reads_to_reflect_the_highest_index_any_client_has_seen(server, client, context, addresses):
    client.send(b"", login("ana"))
    server.answer(server.work()[0], index=17)
    client.receive()
    client.send(b"", request("users"))
    (read,) = server.work()
    assert (read.key, read.min_index) == (None, 17)
    with RawClient(context, addresses[0]) as after_the_connection_broke:
        after_the_connection_broke.send(b"", request("users"))
        assert server.work()[0].min_index == 17


@pytest.mark.parametrize("frames", [(b"part",) * 10, (b"", *[b"part"] * 9)], ids=["bare", "with delimiter"])
def test_message_of_ten_parts_gets_one_reply_and_the_next_request_succeeds(server, client, frames):
    answer = answer_of(client.exchange(*frames))
    assert (answer["status"], answer["code"]) == ("erro", "bad_request")
    assert "8" in answer["message"]
    client.send(b"", request("users"))
    server.answer(server.work()[0], users=[])
    assert answer_of(client.receive()) == {"users": []}


@pytest.mark.parametrize(
    "frames",
    [(b"",), (b"\xff" * 9,), (b"\x00",), (b"two", b"parts"), (msgpack.packb({"service": "ready", "data": {}}),)],
    ids=["empty", "bytes", "probe", "parts", "incomplete"],
)
def test_invalid_backend_message_is_ignored(server, client, frames):
    server.send_raw(*frames)
    client.send(b"", login("ana"))
    server.answer(server.work()[0], stored=True)
    assert answer_of(client.receive()) == {"stored": True}


@pytest.mark.parametrize("addresses", [("inproc://front", "inproc://back")])
def test_backend_message_with_invalid_utf8_is_ignored(context, broker, addresses, server):
    server.send_raw(b"\x82\xa7service\xa1\xff\xa4data\x80")
    with connected_socket(context, zmq.DEALER, addresses[0]) as dealer:
        dealer.send_multipart([b"part"] * 10)
        wait_until(lambda: dealer.poll(10) or not broker.is_alive(), "an answer, or the end")
    assert broker.failure is None


@pytest.mark.parametrize("addresses", [("inproc://front", "inproc://back")])
def test_every_client_gets_an_error_in_time_if_there_are_no_servers(broker, client):
    for body in (login("ana"), request("users")):
        client.send(body[:1], b"", body)
    answers = [answer_of(client.receive()) for _ in range(2)]
    assert [answer["code"] for answer in answers] == ["no_coordinator"] * 2
    assert all(answer["status"] == "erro" and answer["message"].endswith(".") for answer in answers)


@pytest.mark.usefixtures("port_stays_busy")
def test_busy_port_raises_an_error_at_the_start(context, broker, addresses):
    second = BrokerRole(Shared(context, Catalogue("en")), ["inproc://other"], [addresses[1]])
    with offering(["--backend"]), pytest.raises(AddressError, match="--backend"):
        second.start()


def test_running_broker_begins_to_record_messages_on_command(broker, client, server, events):
    def is_recorded():
        client.send(b"", msgpack.packb({"service": "login", "data": {"user": "bia"}}))
        return any(isinstance(events.get(), Received) for _event in range(events.qsize()))

    broker.send_command(encode_command(RecordMessages()))
    wait_until(is_recorded, "a request is in the journal")
