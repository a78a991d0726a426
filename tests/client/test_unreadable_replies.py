"""A reply that can't be read gets a diagnosis at once, and a student's server gets no write twice."""

import math
import time

import msgpack
import pytest

from coreto import Client, ProtocolError, RefusedError
from coreto.benchmark.load import Job, run_job
from coreto.client.chat import NetworkChat
from coreto.client.directory import Directory
from coreto.core.settings import Settings
from coreto.launcher.monitoring.server_messages import ServerMessages
from coreto.wire.envelope import excerpt_of
from coreto.wire.replies import read_list_rows, skipped_part
from coreto.wire.server_list import ServerList
from tests.support.student_system import StudentSystem
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

GOOD = {}
BROKEN = {"*": b"OK"}
BROKEN_PUBLISH = {"publish": b"OK"}


@pytest.mark.parametrize("server", [BROKEN, BROKEN_PUBLISH])
def test_write_with_an_unreadable_reply_is_sent_once(server):
    with StudentSystem(server) as system, Client(system.address) as client, pytest.raises(ProtocolError) as caught:
        client.publish("ana", "geral", "oi")
    assert system.requests == [(0, "publish")]
    assert (caught.value.code, caught.value.status) == ("unknown", 6)
    for part in (system.address, "'publish'", "MessagePack or JSON map", "got 'OK'", "not confirmed"):
        assert part in str(caught.value)


def test_write_is_not_repeated_although_the_next_server_works():
    with StudentSystem(BROKEN, GOOD) as system, Client(system.address) as client, pytest.raises(ProtocolError):
        client.publish("ana", "geral", "oi")
    assert system.receivers_of("publish") == [0]


@pytest.mark.parametrize("logs_in", [False, True])
def test_write_with_a_late_reply_is_sent_once(logs_in):
    slow = {"publish": lambda _request: time.sleep(0.3) or {"status": "OK"}}
    with StudentSystem(slow) as system, Client(system.address, settings=Settings(client_attempt=0.05)) as client:
        if logs_in:
            client.login("ana")
        assert client.publish("ana", "geral", "oi") == {"status": "OK"}
        client.users()  # a repetition would arrive before this
    assert system.receivers_of("publish") == [0]


def test_fields_that_a_command_does_not_need_may_have_any_type():
    replies = {"channels": {"channels": ["geral"], "authors": {"geral": {"user": 7}}}}
    with StudentSystem(replies) as system, Client(system.address) as client:
        assert client.topic_authors() == {"geral": "7"}


def test_bot_explains_an_unreadable_reply_once_and_goes_on(run_cli):
    with StudentSystem(BROKEN_PUBLISH) as system:
        done = run_cli("bot", "--broker", system.address, "--messages", 3, "--rate", 100)
    assert " ".join(done.stderr.split()).count("got 'OK'") == 1
    assert system.receivers_of("publish") == [0] * 3


def test_read_with_only_unreadable_replies_is_a_protocol_error():
    with StudentSystem(BROKEN) as system, Client(system.address) as client:
        with pytest.raises(ProtocolError, match="got 'OK'") as caught:
            client.users()
        assert caught.value.code == "protocol"


def test_reply_that_would_overflow_the_stack_is_refused_with_the_limit():
    reply = b"\x81" + msgpack.packb("status") + b"\x91" * 1000 + b"\x01"
    with (
        StudentSystem({"users": reply}) as system,
        Client(system.address) as client,
        pytest.raises(ProtocolError, match="at most 256 levels"),
    ):
        client.users()


def test_python_api_returns_odd_fields_unchanged():
    data = {"status": "OK", "seq": "7", "index": [1], "mine": {"a": b"x"}}
    with StudentSystem({"publish": data}) as system, Client(system.address) as client:
        assert client.publish("ana", "geral", "oi") == data


@pytest.mark.parametrize(
    ("reply", "command", "status", "words"),
    [
        ({"list": {"list": ["s1", "s2"]}}, "list", 0, "got ['s1', 's2']"),
        ({"list": {"list": ["s1", "s2"]}}, "poll-clock", 0, "got ['s1', 's2']"),
        ({"list": {"list": ["?", {"name": "s1"}]}}, "list", 0, "Live servers: 1"),
        ({"list": {"list": None}}, "list", 0, "Live servers: 0"),
        ({"list": {"list": {"s1": 1}}}, "list", 0, "got {'s1': 1}"),
        ({"list": b"s1,s2"}, "list", 6, "got 's1,s2'"),
        ({"clock": {"time": math.nan}}, "poll-clock", 0, "got nan"),
    ],
)
def test_admin_command_shows_an_odd_reply_or_names_the_mistake(run_cli, caplog, reply, command, status, words):
    with StudentSystem(reply) as system:
        done = run_cli("admin", command, "--reference", system.address)
    assert done.returncode == status
    assert words in " ".join((done.stdout + done.stderr + caplog.text).split())


@pytest.mark.parametrize(
    ("received", "excerpt"),
    [
        (b"\x1b[2J", r"'\x1b[2J'"),
        ("não".encode(), "'não'"),
        (msgpack.packb(["ana"]), "['ana']"),
        (b"\xc1\xff\x00", r"b'\xc1\xff\x00'"),
        (b"x" * 10**6, "'" + "x" * 79 + "…"),
    ],
    ids=["escape", "accent", "list", "binary", "long"],
)
def test_excerpt_is_short_and_safe(received, excerpt):
    assert excerpt_of(received) == excerpt


def test_server_skips_a_bad_row_from_its_reference_and_says_so_once():
    data = {"list": [{"name": ["x1", 2]}, {"name": "s2", "addr": "host:1"}]}
    assert [(row.name, row.address) for row in read_list_rows(data["list"])] == [("s2", "tcp://host:1")]
    messages = ServerMessages("s1", [1])
    status = {"skipped_from_reference": skipped_part(data)}
    (notice,) = [notice for now in (0.0, 60.0) for notice in messages.on_status(status, now)]
    assert "['x1', 2]" in notice
    assert skipped_part({"rank": 2**64}) == "{'rank': 18446744073709551616}"
    assert not skipped_part({"rank": 2, "list": None})


@pytest.mark.parametrize("reply", [{"list": ["s1"]}, b"s1,s2"], ids=str)
def test_coretos_servers_are_listed_although_the_references_list_is_unreadable(cluster, reply):
    with (
        StudentSystem({"list": reply}) as system,
        NetworkChat(broker=cluster.broker, proxy=cluster.proxy, reference=system.address) as chat,
    ):
        chat.login("ana")
        wait_until(lambda: [row["name"] for row in chat.clocks()] == ["s1", "s2", "s3"], "all are listed")
    assert system.receivers_of("list")


def test_students_servers_get_no_request_if_the_references_list_is_unreadable():
    with (
        StudentSystem({"list": {"list": ["s1"]}}) as system,
        NetworkChat(broker=system.address, proxy=system.proxy, reference=system.address) as chat,
        pytest.raises(ProtocolError, match=r"got \['s1'\]"),
    ):
        chat.servers()
    assert system.requests == [(0, "list")]


def test_location_with_an_absurd_port_is_ignored():
    directory = Directory(ServerList("c", "s1", {}, locations={"proxy": "tcp://127.0.0.1:" + "9" * 5000}))
    directory.absent_roles = {"proxy"}
    assert directory.address_of("proxy", "tcp://127.0.0.1:1") == "tcp://127.0.0.1:1"


def test_benchmark_says_why_it_cannot_measure_a_server_without_history():
    with StudentSystem() as system, pytest.raises(RefusedError, match="can't be measured"):
        run_job(Job("publish", system.address))
    assert system.requests == [(0, "login")]
