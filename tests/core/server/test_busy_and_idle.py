"""A busy server and an idle one leave out work, and nobody waits for it longer than promised (hot-path.md)."""

from unittest.mock import patch

import pytest

from coreto.core.consensus.replica import Role
from coreto.core.effects import Publish, SendBroker
from coreto.core.server.timer_pause import PAUSE_SECONDS
from coreto.core.settings import DEFAULTS
from coreto.wire.broker_messages import Answers, Ready, RegisterSession, WorkItem
from coreto.wire.envelope import read
from coreto.wire.log import Noop, RequestKey, make_batch
from coreto.wire.peer import Append, AppendAccepted
from tests.support.machines import Server, acknowledge, entry, epoch, establish, from_peer, request

VOTERS = ("a", "b", "c")
BRIEF = PAUSE_SECONDS / 1000


def append(follower, count=1):
    """Let the coordinator send entries, and say that all earlier ones are committed."""
    log, made = follower.node.log, epoch(1, "c")
    batches = (make_batch(log.last.index + 1, made, [entry(Noop())] * count, log.chain),) if count else ()
    message = Append(epoch=made, prev=log.last, batches=batches, commit=log.last.index, published=0, seq=1, rank=3)
    follower.receive(from_peer("c", message))


def readies(server):
    found = [message for message in server.to_broker if isinstance(message, Ready)]
    server.to_broker.clear()
    return found


@pytest.fixture
def busy():
    """A follower in a run of APPENDs."""
    server = Server("a", VOTERS, rank=1)
    for _ in range(2 * DEFAULTS.busy_after):
        server.time.now += BRIEF
        append(server)
    return server


def test_busy_follower_acknowledges_immediately_and_applies_later(busy):
    node = busy.node
    assert busy.take_sent(AppendAccepted)[-1][1].match == node.log.durable_index == node.log.last.index
    assert node.chat.applied < node.replica.commit_index
    assert node.deadline() <= busy.time.now + PAUSE_SECONDS
    busy.time.now = node.deadline()
    busy.turn()
    assert node.chat.applied == node.replica.commit_index


def test_busy_follower_applies_pending_entries_immediately_to_serve_a_read(busy):
    busy.work(-1, request("users"), min_index=busy.node.replica.commit_index)
    assert [(answer.code, answer.data["index"]) for answer in busy.answers()] == [
        ("ok", busy.node.replica.commit_index)
    ]


def test_busy_follower_notices_a_broken_connection_at_once(busy):
    busy.node.on_disconnected("r-c", busy.time.now)
    busy.turn()
    assert busy.node.election.is_pre_voting


def test_timers_run_however_long_a_server_is_busy(busy):
    readies(busy)
    for _ in range(100):
        busy.time.now += PAUSE_SECONDS / 2
        append(busy)
    assert len(readies(busy)) >= int(50 * PAUSE_SECONDS / (DEFAULTS.heartbeat + PAUSE_SECONDS))


def test_follower_under_light_load_applies_at_once():
    server = Server("a", VOTERS, rank=1)
    for _ in range(2 * DEFAULTS.busy_after):
        server.time.now += 2 * PAUSE_SECONDS
        append(server)
        assert server.node.chat.applied == server.node.replica.commit_index


def test_coordinator_sends_write_replies_before_publishing_the_messages():
    server = Server("c", VOTERS)
    establish(server, "a", "b")
    server.from_broker(RegisterSession(nonce="broker"))
    start, node = server.node.log.last.index, server.node
    asked = [request("login", user="ana"), request("channel", channel="geral")]
    asked += [request("publish", user="ana", channel="geral", message=text) for text in "12"]
    items = [WorkItem(n, RequestKey(start, n, 1), 4500, 0, read(raw)) for n, raw in enumerate(asked, 1)]
    server.from_broker(server.frame(*items))
    node.on_peer(
        from_peer("a", AppendAccepted(epoch=node.replica.epoch, match=node.log.last.index, seq=1)), server.time.now
    )
    node.flush(server.time.now)
    effects = [e.message if isinstance(e, SendBroker) else e for e in node.take(server.time.now)]
    assert [type(e) for e in effects if isinstance(e, Answers | Publish)] == [Answers, Publish, Publish]


@pytest.fixture
def idle():
    """A follower that has heard only heartbeats for a while."""
    server = Server("a", VOTERS, rank=1)
    append(server)
    for _ in range(round(DEFAULTS.idle_after / DEFAULTS.heartbeat) + 10):
        server.time.now += DEFAULTS.heartbeat
        append(server, 0)
    readies(server)
    return server


def test_idle_follower_wakes_only_for_heartbeats_and_still_reports_to_the_broker(idle):
    for _ in range(30):
        assert idle.node.deadline() > idle.time.now + DEFAULTS.heartbeat
        idle.time.now += DEFAULTS.heartbeat
        append(idle, 0)
    assert len(readies(idle)) == 10


def test_idle_follower_suspects_a_silent_coordinator_in_time(idle):
    """It must not take its own sleep for a suspension (E6)."""
    heard, patience = idle.time.now, idle.node.election.failure_detector.election_timeout
    while not idle.node.election.is_pre_voting and idle.time.now < heard + 2 * patience:
        idle.time.now = idle.node.deadline()
        idle.turn()
    assert idle.time.now == pytest.approx(heard + patience)


def test_coordinator_steps_down_one_quorum_timeout_after_the_last_ack():
    server = Server("c", VOTERS)
    establish(server, "a", "b")
    server.wait(DEFAULTS.quorum_timeout / 2)
    acknowledge(server, "a")
    server.wait(DEFAULTS.quorum_timeout * 0.9)
    assert server.plays(Role.COORDINATOR)
    server.wait(DEFAULTS.quorum_timeout * 0.2)
    assert server.plays(Role.FOLLOWER)


def test_idle_follower_answers_every_heartbeat_and_starts_no_election(idle):
    idle.take_sent(AppendAccepted)
    for _ in range(30):
        idle.time.now += DEFAULTS.heartbeat
        append(idle, 0)
        assert len(idle.take_sent(AppendAccepted)) == 1
        assert not idle.node.election.is_pre_voting


@pytest.mark.parametrize("heartbeats_before", range(3))
def test_idle_follower_applies_an_entry_as_soon_as_a_heartbeat_commits_it(idle, heartbeats_before):
    node, coordinator_epoch = idle.node, epoch(1, "c")
    commit = node.log.last.index
    append(idle)
    unchanged = Append(epoch=coordinator_epoch, prev=node.log.last, batches=(), commit=commit, published=0, seq=1)
    for _ in range(heartbeats_before):
        idle.receive(from_peer("c", unchanged))
    append(idle, 0)
    assert node.chat.applied == commit + 1


@pytest.mark.parametrize("extra_heartbeats", range(10))
def test_idle_coordinator_steps_down_after_the_quorum_timeout_without_acks(extra_heartbeats):
    server = Server("c", VOTERS)
    establish(server, "a", "b")
    for _ in range(round(2 * DEFAULTS.idle_after / DEFAULTS.heartbeat) + extra_heartbeats):
        server.turn(DEFAULTS.heartbeat + BRIEF)
        acknowledge(server, "a", "b")
    server.wait(DEFAULTS.quorum_timeout * 0.9)
    assert server.plays(Role.COORDINATOR)
    server.wait(DEFAULTS.quorum_timeout * 0.2)
    assert server.plays(Role.FOLLOWER)


def test_idle_coordinator_skips_timer_processing_on_most_heartbeats():
    server = Server("c", VOTERS)
    establish(server, "a", "b")

    def beat(count):
        for _ in range(count):
            server.turn(DEFAULTS.heartbeat + BRIEF)
            acknowledge(server, "a", "b")

    beat(round(2 * DEFAULTS.idle_after / DEFAULTS.heartbeat))
    with patch.object(server.node.election, "tick", wraps=server.node.election.tick) as timers:
        beat(30)
    assert 0 < timers.call_count < 15


@pytest.mark.parametrize("has_news", [False, True])
def test_idle_follower_skips_timers_only_for_unchanged_heartbeats(idle, has_news):
    last = idle.node.log.last
    with patch.object(idle.node.election, "tick", wraps=idle.node.election.tick) as timers:
        for number in range(30):
            idle.time.now += DEFAULTS.heartbeat
            rank = 10 + number if has_news else 10
            beat = Append(epoch=epoch(1, "c"), prev=last, batches=(), commit=last.index, published=0, seq=1, rank=rank)
            idle.receive(from_peer("c", beat))
    assert timers.call_count >= 30 if has_news else timers.call_count < 15
