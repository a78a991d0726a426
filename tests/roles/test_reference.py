"""The reference on real sockets and a real file."""

import sqlite3
from contextlib import closing

import msgpack
import pytest
import zmq

from coreto.net.sockets import AddressError, connected_socket
from coreto.roles.reference import ReferenceRole
from coreto.roles.role import HaltError, Shared
from coreto.store.reference import ReferenceStore
from coreto.texts import Catalogue
from coreto.texts.flag_advice import offering
from coreto.wire.envelope import read_reply
from tests.support.raw import RawClient
from tests.support.sockets import free_address
from tests.support.waiting import wait_until

INSIDE = "inproc://reference"


@pytest.fixture
def start(context, launch, tmp_path):
    """Starts a reference with the folder of this test."""

    def make(*addresses):
        role = ReferenceRole(Shared(context, Catalogue("en")), addresses or (INSIDE,), tmp_path)
        return launch(role)

    return make


@pytest.fixture
def reference(start, connect):
    """A client of a running reference."""
    start()
    return connect(INSIDE)


@pytest.fixture
def raw(start, context):
    """A client that sends any frames."""
    start()
    with RawClient(context, INSIDE) as made:
        yield made


def names(client):
    return [row["name"] for row in client.ask("list")["list"]]


def packed(service, **data):
    return msgpack.packb({"service": service, "data": {"timestamp": 0.0, "clock": 1, **data}})


def test_ranks_start_at_one_and_servers_keep_them_at_a_new_address(reference):
    assert reference.ask("rank", user="s1", address="tcp://a:1")["rank"] == 1
    assert reference.ask("rank", user="s2", address="tcp://a:2")["rank"] == 2
    assert reference.ask("rank", user="s1", address="tcp://a:3")["rank"] == 1


def test_server_keeps_its_rank_if_the_reference_lost_its_file(reference):
    assert reference.ask("rank", user="s3", address="tcp://a:3", rank=3)["rank"] == 3
    assert reference.ask("rank", user="s1", address="tcp://a:1")["rank"] == 4


def test_server_list_contains_the_servers_that_sent_a_heartbeat(reference):
    assert names(reference) == []
    reference.ask("rank", user="s1", address="tcp://a:1")
    reference.ask("heartbeat", user="s2", address="tcp://a:2", coordinator=True, epoch=1)
    one, two = reference.ask("list")["list"]
    address = {"address": "a:1", "addr": "tcp://a:1"}
    assert one == {"name": "s1", "rank": 1, "replica": "", "coordinator": False, **address}
    assert (two["name"], two["coordinator"]) == ("s2", True)


def test_unknown_server_is_registered_by_its_first_heartbeat(reference):
    answer = reference.ask("heartbeat", user="new", address="tcp://a:1")
    assert (answer["status"], answer["rank"]) == ("OK", 1)
    assert names(reference) == ["new"]


def test_reference_names_the_server_with_the_newest_epoch_as_coordinator(reference):
    reference.ask("heartbeat", user="s1", coordinator=True, epoch=2)
    reference.ask("heartbeat", user="s2", coordinator=True, epoch=1)
    assert reference.ask("election")["coordinator"] == "s1"
    assert reference.ask("status")["coordinator"] == "s1"


def test_restarted_reference_keeps_the_ranks_but_does_not_list_any_servers(start, connect):
    first = start()
    client = connect(INSIDE)
    for name in ("s1", "s2"):
        client.ask("rank", user=name, address=f"tcp://{name}:1")
    first.stop()
    assert first.join()
    start()
    again = connect(INSIDE)
    assert names(again) == []
    assert again.ask("rank", user="s2")["rank"] == 2
    assert again.ask("list")["list"][0]["addr"] == "tcp://s2:1"
    assert again.ask("rank", user="s3")["rank"] == 3


def test_clock_request_returns_the_time(reference):
    answer = reference.ask("clock")
    assert abs(answer["time"] - answer["timestamp"]) < 1.0


def test_status_request_returns_the_state_of_the_reference(reference):
    answer = reference.ask("status")
    assert (answer["role"], answer["servers"]) == ("reference", [])


@pytest.mark.parametrize(
    ("service", "word"), [("login", "reference"), ("publish", "reference"), ("dance", "dance"), ("", "service")]
)
def test_unsupported_service_is_refused_with_a_clear_error(reference, service, word):
    answer = reference.ask(service, user="ana", channel="geral", message="oi")
    assert answer["status"] == "erro"
    assert answer["description"] == answer["message"]
    assert word in answer["message"]


def test_unknown_service_is_answered_with_an_error(reference):
    reference.ask("dance")
    assert reference.envelope["service"] == "error"


@pytest.mark.parametrize("service", ["rank", "list", "heartbeat", "clock", "status", "election", "login", "dance"])
def test_every_request_gets_one_reply(raw, service):
    for token in (b"1", b"2", b"3"):
        assert raw.exchange(token, b"", packed(service, user="s1"))[:2] == [token, b""]
    assert raw.exchange(b"last", b"", packed("list"))[0] == b"last"


@pytest.mark.parametrize(
    "frames",
    [
        (b"", b"\xff\xfe\xfd"),
        (b"", msgpack.packb(7)),
        (b"", b'{"service": "list", "da'),
        (b"", packed("rank")),
        (b"", packed("rank", user="\x1b[0m")),
        (b"", packed("rank", user="x" * 33)),
        (b"", packed("heartbeat", user=5)),
        (b"", b"a", b"b"),
        (b"",) * 10,
        (b"part",) * 10,
    ],
    ids=["bytes", "int", "cut", "no name", "escape", "long", "number", "parts", "ten empty parts", "ten parts"],
)
def test_bad_input_gets_one_clear_reply_and_the_next_request_succeeds(raw, frames):
    _, answer = read_reply(raw.exchange(*frames)[-1])
    assert answer["status"] == "erro"
    assert answer["message"].endswith(".")
    assert msgpack.unpackb(raw.exchange(b"", packed("list"))[-1])["data"]["list"] == []


@pytest.mark.parametrize("service", ["rank", "heartbeat"])
def test_address_that_is_not_utf8_does_not_stop_the_reference(raw, service):
    request = packed(service, user="evil1", address="a?").replace(b"a?", b"a\x80")
    assert raw.exchange(b"", request)
    assert "list" in msgpack.unpackb(raw.exchange(b"", packed("list"))[-1])["data"]


def test_reference_binds_several_addresses(start, connect):
    outside = (free_address(), free_address())
    start(INSIDE, *outside)
    ranks = [connect(address).ask("rank", user=f"s{n}")["rank"] for n, address in enumerate((INSIDE, *outside))]
    assert ranks == [1, 2, 3]


@pytest.mark.usefixtures("port_stays_busy")
def test_busy_port_raises_an_error_at_the_start(start, context, tmp_path):
    address = free_address()
    start(address)
    with offering(["--bind"]), pytest.raises(AddressError, match="--bind"):
        ReferenceRole(Shared(context, Catalogue("en")), [address], tmp_path / "other").start()


def fail_like_a_disk(*_arguments):
    raise sqlite3.OperationalError("disk I/O error")


def test_reference_that_cannot_read_its_file_does_not_start(start, monkeypatch):
    monkeypatch.setattr(ReferenceStore, "ranks", fail_like_a_disk)
    with pytest.raises(HaltError, match="disk I/O error"):
        start()


def test_reference_that_cannot_store_a_rank_halts_without_an_answer(start, context, monkeypatch):
    monkeypatch.setattr(ReferenceStore, "persist", fail_like_a_disk)
    role = start()
    with closing(connected_socket(context, zmq.DEALER, INSIDE)) as server:
        server.send_multipart([b"", packed("rank", user="s1", address="tcp://a:1")])
        wait_until(lambda: role.failure, "the reference halts")
        assert isinstance(role.failure, HaltError)
        assert not server.poll(0)
