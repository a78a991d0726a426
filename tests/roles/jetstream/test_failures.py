"""Logins, lost messages and failed requests, with a NATS server in memory."""

import asyncio
import random
import ssl
import threading
from contextlib import closing, contextmanager
from types import SimpleNamespace

import msgspec
import pytest
from nats.errors import ConnectionClosedError, Error, MaxPayloadError, UnexpectedEOF
from nats.js.api import ClusterInfo, PeerInfo
from nats.js.errors import APIError

from coreto.core.consensus.stream import Bookmark
from coreto.net.sockets import make_context, receive_all
from coreto.roles.jetstream import api as nats_api
from coreto.roles.jetstream import rotation as nats_rotation
from coreto.roles.jetstream import sizes as nats_sizes
from coreto.roles.jetstream import stream as nats_stream
from coreto.roles.jetstream.offline import RUNNING, NoStreamError, RetryLimits, Stream
from coreto.roles.jetstream.problems import ProblemReport
from coreto.roles.jetstream.rotation import ServerRotation
from coreto.roles.jetstream.stream import StreamLink, StreamMessage
from coreto.wire.log import is_intact
from tests.support.fake_nats import URLS, nats
from tests.support.logs import batches
from tests.support.waiting import STATE_SECONDS, wait_until

pytestmark = pytest.mark.processes

__all__ = ["nats"]

LOG = batches(*[1] * 200)
"""Longer than the queue between a server and its link."""
ONLY_SILENCE_IS_RETRIED = RetryLimits({"stream_silent": STATE_SECONDS}, otherwise=0.0)


def bodies(count):
    return [msgspec.msgpack.encode((batch,)) for batch in LOG[:count]]


def messages(count):
    return [StreamMessage(batch.first, (batch,)) for batch in LOG[:count]]


def bookmark_at(seq):
    return Bookmark(seq, LOG[seq - 1].chain)


def offline(urls=URLS, before_retry=lambda: None):
    return Stream(urls, "c1", ONLY_SILENCE_IS_RETRIED, before_retry)


def problem_of(call, *arguments, **options):
    with pytest.raises(NoStreamError) as caught:
        call(*arguments, **options)
    return caught.value.reason.code, caught.value.reason.fields


def read(stream):
    found = []
    stream.read(Bookmark(), lambda *message: found.append(StreamMessage(*message)))
    return found


# Logins.


def test_each_nats_url_keeps_its_own_credentials(nats):
    urls = ["nats://ana:one@127.0.0.1:1", "nats://bia:two@127.0.0.1:2"]
    connection = asyncio.run(nats_api.connect(urls))
    assert (connection.urls, connection.options) == (urls, {})


def test_connection_with_an_encoded_password_honours_the_reconnect_setting(nats):
    connection = asyncio.run(nats_api.connect(["nats://ana:p%40ss@127.0.0.1:1"], max_reconnect_attempts=-1))
    assert connection.options == {"user": "ana", "password": "p@ss", "max_reconnect_attempts": -1}
    assert [each.is_closed for each in nats.connections] == [True, False]


def test_any_nats_login_error_is_explained(nats):
    nats.failures["connect"] = [ValueError("no seed in the file")]
    assert "no seed in the file" in problem_of(offline().describe, [])[1]["reason"]


def test_client_certificate_and_key_from_the_environment_are_used(nats, monkeypatch):
    loaded = []
    tls = SimpleNamespace(load_cert_chain=lambda *files: loaded.append(files))
    monkeypatch.setattr(ssl, "create_default_context", lambda cafile: tls)
    monkeypatch.setenv("NATS_CERT", "ana.pem")
    monkeypatch.setenv("NATS_KEY", "ana.key")
    assert asyncio.run(nats_api.connect(["tls://127.0.0.1:1"])).options["tls"] is tls
    assert loaded == [("ana.pem", "ana.key")]


# While no server runs.


def test_refusal_to_create_the_stream_is_explained(nats):
    nats.has_stream = False
    nats.failures["add_stream"] = [APIError(err_code=10027, description="too many streams")]
    assert problem_of(offline().describe, [], may_create=True) == ("stream_refused", {"reason": "too many streams"})


@pytest.mark.parametrize(
    ("detail", "code"),
    [("", "stream_peers"), (", peer offline", "stream_peers"), (", insufficient storage", "stream_refused")],
)
def test_missing_servers_are_not_mistaken_for_a_limit(nats, detail, code):
    nats.has_stream = False
    nats.failures["add_stream"] = [APIError(err_code=10005, description=f"no suitable peers for placement{detail}")]
    assert problem_of(offline().describe, [], may_create=True)[0] == code


def test_stream_creation_is_retried_until_enough_nats_servers_are_available(nats):
    nats.has_stream = False
    nats.failures["add_stream"] = [APIError(err_code=10005, description="no suitable peers for placement")]
    Stream(URLS, "c1", RUNNING._replace(otherwise=0.0), lambda: None).describe([], may_create=True)
    assert nats.has_stream


def test_nats_stream_must_match_the_read_position_of_at_least_one_server(nats):
    nats.bodies = [*bodies(2), b"of another program"]
    assert problem_of(offline().describe, [bookmark_at(3)]) == ("stream_differs", {"place": 3})
    assert offline().describe([bookmark_at(3), bookmark_at(2)]).state.last_seq == 3


def test_deleting_an_already_read_nats_message_is_not_an_error(nats):
    nats.bodies = [None, bodies(2)[1]]
    assert offline().describe([bookmark_at(1)]).state.last_seq == 2


def test_log_is_not_moved_into_a_stream_with_other_messages(nats):
    nats.bodies = [b"of another program"]
    assert problem_of(offline().write, [(batch,) for batch in LOG[:2]]) == ("stream_altered", {"place": 1})


def test_reading_a_nats_stream_stops_at_a_deleted_message_and_reports_the_gap(nats):
    nats.bodies = bodies(3)
    nats.bodies[1] = None
    assert problem_of(read, offline()) == ("stream_gap", {"stream": "coreto-c1", "place": 2})


def test_reading_resumes_after_a_reconnect(nats):
    def lose_connection():
        nats.connections[-1].is_connected = False

    nats.bodies = bodies(3)
    nats.failures["get_msg"] = [TimeoutError()]
    assert read(offline(before_retry=lose_connection)) == messages(3)
    assert [each.is_closed for each in nats.connections] == [True] * 3, "to describe, to read, and to read again"


def peers(*seconds_since_contact):
    return [
        PeerInfo(f"n{number}", current=bool(seconds), active=int(seconds * 1e9))
        for number, seconds in enumerate(seconds_since_contact, 2)
    ]


@pytest.mark.parametrize(
    ("cluster", "code"),
    [
        pytest.param(ClusterInfo("n1", replicas=peers(0.5, 60)), "stream_older", id="leader with a quorum"),
        pytest.param(ClusterInfo("n1", replicas=peers(3.5, 3.5)), "stream_silent", id="isolated leader"),
        pytest.param(ClusterInfo("n1", replicas=peers(0, 0)), "stream_silent", id="leader that met no peer"),
        pytest.param(ClusterInfo("n1", replicas=peers(1, 9, 9, 9)), "stream_silent", id="two of five"),
        pytest.param(ClusterInfo("n2", replicas=peers(0.5, 0.5)), "stream_silent", id="follower"),
        pytest.param(ClusterInfo(None, replicas=peers(0.5, 0.5, 0.5)), "stream_silent", id="no leader"),
    ],
)
def test_message_loss_is_reported_only_if_the_nats_leader_has_a_quorum(nats, cluster, code):
    nats.bodies, nats.cluster = bodies(2), cluster
    stream = Stream(URLS, "c1", RetryLimits({}, otherwise=0.0), lambda: None)
    assert problem_of(stream.describe, [bookmark_at(3)])[0] == code


def test_one_nats_server_losing_its_copy_does_not_mean_the_stream_is_lost(nats):
    nats.has_stream = False
    nats.failures["get_msg"] = [APIError(err_code=10008, description="JetStream system temporarily unavailable")]
    stream = Stream(URLS, "c1", RetryLimits({}, otherwise=0.0), lambda: None)
    assert problem_of(stream.describe, [bookmark_at(3)])[0] == "stream_silent"


def test_start_tries_the_next_nats_server_if_one_does_not_answer(nats):
    nats.failures["stream_info"] = [TimeoutError()]
    urls = ["nats://127.0.0.1:1", "nats://127.0.0.1:2"]
    offline(urls).describe([])
    assert sorted(each.urls[0] for each in nats.connections) == urls


def test_discovered_nats_server_reuses_the_configured_credentials_and_tls_host_name(nats):
    nats.announced_urls = ["tls://127.0.0.1:2"]
    servers = ServerRotation(["tls://ana:one@localhost:1"], nats_api.LatestError())
    connections = [asyncio.run(servers.connect_to_next()) for _turn in range(3)]
    assert [each.urls for each in connections] == [["tls://localhost:1"], ["tls://127.0.0.1:2"], ["tls://localhost:1"]]
    assert {(each.options["password"], each.options["tls_hostname"]) for each in connections} == {("one", "localhost")}


@pytest.mark.parametrize(("stable_seconds", "port"), [(-1.0, 1), (60.0, 2)])
def test_dropped_nats_connection_is_retried_first_unless_it_was_dropped_at_once(
    nats, monkeypatch, stable_seconds, port
):
    monkeypatch.setattr(nats_rotation, "STABLE_SECONDS", stable_seconds)
    nats.announced_urls = ["nats://127.0.0.1:2"]
    servers = ServerRotation(URLS, nats_api.LatestError())
    asyncio.run(servers.connect_to_next()).last_error = UnexpectedEOF()
    assert asyncio.run(servers.connect_to_next()).urls == [f"nats://127.0.0.1:{port}"]


def test_working_nats_address_is_retried_after_each_timeout_and_the_others_keep_their_turns(nats):
    nats.announced_urls = [f"nats://127.0.0.1:{port}" for port in (2, 3, 4)]
    servers = ServerRotation(URLS, nats_api.LatestError())
    asyncio.run(servers.connect_to_next())
    nats.failures["connect"] = [TimeoutError()]
    urls = [asyncio.run(servers.connect_to_next()).urls for _turn in range(2)]
    assert urls == [["nats://127.0.0.1:1"], ["nats://127.0.0.1:3"]]


@pytest.mark.parametrize("seed", range(20))
def test_log_migrated_to_nats_is_split_to_fit_the_maximum_message_size(nats, seed):
    chance = random.Random(seed)
    log = batches(*(chance.randint(1, 30) for _batch in range(8)))
    nats.max_msg_size = chance.randint(300, 3000)
    offline().write([tuple(log[:5]), tuple(log[5:])])
    assert max(map(len, nats.bodies)) + len("NATS/1.0\r\nNats-Expected-Last-Sequence: 999\r\n\r\n") <= nats.max_msg_size
    entries, chain = [], 0
    for batch in (batch for body in nats.bodies for batch in nats_api.batches_of(body)):
        assert batch.first == len(entries) + 1
        assert is_intact(batch, chain)
        entries, chain = entries + batch.entries(), batch.chain
    assert entries == [entry for batch in log for entry in batch.entries()]


@pytest.mark.parametrize(("bytes_per_second", "most_at_once"), [(1e9, nats_api.FETCHED_MAX), (1e5, 2)])
def test_nats_fetch_size_adapts_to_the_available_bandwidth(monkeypatch, bytes_per_second, most_at_once):
    async def fetch(_stream, _name, _after, count, direct):
        clock.now += count * 100_000 / bytes_per_second
        return [bytes(100_000)] * count

    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)
    monkeypatch.setattr(nats_api, "fetch", fetch)
    monkeypatch.setattr(nats_sizes, "time", clock)
    fetcher = nats_sizes.Fetcher("log")
    assert max(len(asyncio.run(fetcher.fetch(None, after, direct=True))) for after in range(30)) == most_at_once


# The link of a running server. The test is the server's thread.


@contextmanager
def linked(context):
    failures = []
    server = SimpleNamespace(
        listen=lambda socket, **_options: setattr(server, "socket", socket),
        receive=receive_all,
        drop=lambda socket: socket.close(),
        fail=failures.append,
    )
    with closing(StreamLink(server, context, URLS, "c1", Bookmark())) as link:
        yield link, server.socket
    assert failures == []


def received(link, kind, count=1):
    found = []

    def has_all():
        found.extend(event for event in link.messages() if isinstance(event, kind))
        return len(found) >= count

    wait_until(has_all, f"{count} of {kind.__name__}")
    return found


@pytest.mark.parametrize("method", ["connect", "subscribe"])
def test_nats_client_reconnects_after_a_connection_failure(nats, context, method):
    nats.bodies = bodies(2)
    nats.failures[method] = [ConnectionClosedError(), ConnectionClosedError()]
    with linked(context) as (link, _socket):
        assert received(link, StreamMessage, 2) == messages(2)
    assert not nats.failures[method]


def test_nats_client_reconnects_if_the_server_responds_but_publishes_time_out(nats, context, monkeypatch):
    monkeypatch.setattr(nats_stream, "STALL_SECONDS", 0.05)
    nats.failures["publish"] = [TimeoutError()]
    with linked(context) as (link, _socket):
        link.append(0, (LOG[0],))
        wait_until(lambda: len(nats.connections) > 1 and nats.connections[0].is_closed, "it connects again")


def test_nats_client_keeps_its_connection_if_no_other_server_is_reachable(nats, context, monkeypatch):
    monkeypatch.setattr(nats_stream, "STALL_SECONDS", 0.05)
    with linked(context) as (link, _socket):
        wait_until(lambda: nats.connections, "it connects")
        nats.is_down, nats.cluster = True, ClusterInfo(None, replicas=peers(9, 9, 9))
        nats.failures["connect"] = [ConnectionRefusedError()]
        wait_until(lambda: not nats.failures["connect"], "it tries another NATS server")
        nats.bodies = bodies(1)
        assert received(link, StreamMessage) == messages(1)


def test_only_the_latest_append_is_queued_while_nats_is_down(nats, context):
    nats.is_down = True
    with linked(context) as (link, _socket):
        link.append(0, (LOG[0],))
        link.append(0, (LOG[0], LOG[1]))
        nats.is_down = False
        assert received(link, StreamMessage) == [StreamMessage(1, (LOG[0], LOG[1]))]


def test_append_over_the_nats_payload_limit_is_reported(nats, context):
    nats.failures["publish"] = [MaxPayloadError()]
    with linked(context) as (link, _socket):
        link.append(0, (LOG[0],))
        assert received(link, ProblemReport) == [ProblemReport(nats_api.explain_refusal("maximum payload exceeded"))]


def test_request_that_nats_drops_as_forbidden_is_reported(nats, context):
    with linked(context) as (link, _socket):
        wait_until(lambda: nats.connections, "it connects")
        report_error = nats.connections[0].report_error
        asyncio.run_coroutine_threadsafe(report_error(Error("nats: permissions violation")), link._loop)
        assert received(link, ProblemReport) == [ProblemReport(nats_api.explain_refusal("permissions violation"))]


def wait_until_more_is_fetched_than_the_queue_holds(nats):
    wait_until(lambda: nats.highest_fetched > 2 * nats_api.FETCHED_MAX, "the link has to wait")


def test_idle_link_fetches_only_when_the_stream_has_a_newer_message(nats, context):
    """A fetch that crosses an append downloads the message that NATS also publishes."""
    with linked(context) as (link, _socket):
        wait_until(lambda: nats.call_counts["stream_info"] > 20, "the link has been idle")
        assert nats.call_counts["get_msg"] == 1  # after connecting
        nats.bodies = bodies(1)
        assert received(link, StreamMessage) == messages(1)


def test_slow_reader_still_gets_every_message_from_the_nats_stream(nats, context):
    nats.bodies = bodies(len(LOG))
    with linked(context) as (link, _socket):
        wait_until_more_is_fetched_than_the_queue_holds(nats)
        assert received(link, StreamMessage, len(LOG)) == messages(len(LOG))


def test_nats_client_blocked_on_a_full_queue_does_not_prevent_shutdown(nats):
    nats.bodies = bodies(len(LOG))
    context = make_context()
    with linked(context) as (_link, socket):
        wait_until_more_is_fetched_than_the_queue_holds(nats)
        socket.close()
        ending = threading.Thread(target=context.term, daemon=True)
        ending.start()
        wait_until(lambda: not ending.is_alive(), "the context ends")
