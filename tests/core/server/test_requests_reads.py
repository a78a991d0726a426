"""Reads: local, session and linearizable (replication.md §8; ReadIndex, Raft thesis §6.4)."""

import msgspec
import pytest

from coreto.core.settings import DEFAULTS
from coreto.wire.log import POSITION_ZERO, ChannelCommand, Command, Noop, RequestKey, make_batch
from coreto.wire.peer import Append, AppendAccepted, Forward, ForwardReply, StaleEpoch
from tests.support.machines import Server, acknowledge, entry, epoch, establish, from_peer, login, request

VOTERS = ("a", "b", "c")


def ask(level="session", min_index=0):
    return request("users", level=level, min_index=min_index)


@pytest.fixture
def b():
    server = Server("b", VOTERS)
    establish(server, "a")
    server.take_sent(Append)
    return server


@pytest.fixture
def follower():
    server = Server("b", VOTERS)
    server.receive(append(5, 3))
    return server


def append(count, commit, name="c", seq=1):
    batch = make_batch(1, epoch(1, name), [entry(Noop(), n) for n in range(count)], 0)
    made = Append(epoch=epoch(1, name), prev=POSITION_ZERO, batches=(batch,), commit=commit, published=0, seq=seq)
    return from_peer(name, made)


def codes(server):
    return [(answer.number, answer.code, answer.place) for answer in server.answers()]


def ack_newest(server, name):
    newest = dict(server.take_sent(Append))[name]
    server.receive(from_peer(name, AppendAccepted(epoch=newest.epoch, match=newest.prev.index, seq=newest.seq)))


# Session.


def test_answer_to_a_read_contains_a_log_index(follower):
    follower.work(-1, ask())
    assert codes(follower) == [(-1, "ok", 3)]


def test_session_read_waits_until_the_server_has_applied_the_required_entries(follower):
    """§8: a client reads its own writes, and never a state older than one it has already seen."""
    follower.work(-1, ask(), min_index=5)
    assert follower.answers() == []
    follower.receive(append(5, 5, seq=2))
    assert codes(follower) == [(-1, "ok", 5)]


def test_read_with_a_minimum_log_index_waits_until_that_entry_is_applied(follower):
    follower.work(-1, ask(min_index=5), min_index=2)
    assert follower.answers() == []


def test_follower_forwards_a_history_read_whose_cursor_is_ahead_of_its_state():
    """The client has heard the publication of message 2. It must not get message 1 again."""
    commands = [
        login(1, start=1),
        ChannelCommand("channel", RequestKey(1, 2, 1), "", target="geral"),
        Command("publish", RequestKey(1, 3, 1), "", "ana", "geral", "oi"),
    ]
    bodies = [Command("open", RequestKey(0, 0, 0), ""), *commands]
    batch = make_batch(1, epoch(1, "c"), [entry(body) for body in bodies], 0)
    server = Server("b", VOTERS)
    server.receive(msgspec.structs.replace(append(1, len(bodies)), batches=(batch,)))
    server.work(-1, request("history", channel="geral", after=0))
    assert [len(answer.data["messages"]) for answer in server.answers()] == [1]
    server.work(-2, request("history", channel="geral", after=2))
    assert server.answers() == []
    assert [to for to, _message in server.take_sent(Forward)] == ["c"]


def test_lagging_follower_forwards_a_read_to_the_coordinator(follower):
    """§8: waits at most 500 ms, then forwards."""
    follower.work(-1, ask(), min_index=5)
    follower.wait(DEFAULTS.read_wait + 0.1)
    ((to, message),) = follower.take_sent(Forward)
    assert (to, message.min_index, message.key) == ("c", 5, None)
    follower.receive(from_peer("c", ForwardReply(number=message.number, code="ok", index=5, body=b"\x80")))
    assert codes(follower) == [(-1, "ok", 5)]


def test_read_fails_with_the_error_no_coordinator_if_there_is_no_coordinator():
    """§8: a read has no effect, so its failure is always definite."""
    server = Server("b", VOTERS)
    server.work(-1, ask(), min_index=5)
    server.wait(DEFAULTS.read_wait + 0.1)
    assert codes(server) == [(-1, "no_coordinator", 0)]


def test_forwarded_read_fails_if_the_coordinator_is_lost(follower):
    follower.work(-1, ask(), min_index=5)
    follower.wait(DEFAULTS.read_wait + 0.1)
    follower.node.on_disconnected("r-c", follower.time.now)
    follower.turn()
    assert codes(follower) == [(-1, "no_coordinator", 0)]


# Local.


def test_local_read_is_answered_immediately_and_may_return_old_data(follower):
    follower.work(-1, ask("local"), min_index=99)
    assert codes(follower) == [(-1, "ok", 3)]


def test_a_local_read_needs_no_coordinator():
    server = Server("b", VOTERS)
    server.work(-1, ask("local"))
    assert codes(server) == [(-1, "ok", 0)]


# Linear.


def test_linearizable_read_waits_for_new_answers_from_a_majority(b):
    """Thesis §6.4, steps 2 and 3: note commit, and confirm with a round of heartbeats."""
    b.work(-1, ask("linear"))
    assert b.answers() == []
    ack_newest(b, "a")
    assert codes(b) == [(-1, "ok", 1)]


def test_answer_to_an_older_append_does_not_confirm_a_linearizable_read(b):
    """§8: ACKs to APPENDs sent after the read arrived (seq)."""
    b.turn(DEFAULTS.heartbeat)
    before = dict(b.take_sent(Append))
    b.work(-1, ask("linear"))
    for name, sent in before.items():
        b.receive(from_peer(name, AppendAccepted(epoch=sent.epoch, match=1, seq=sent.seq)))
    assert b.answers() == []


@pytest.mark.parametrize("is_deposed", [False, True])
def test_coordinator_confirms_its_leadership_before_refusing_a_write_in_a_closed_class(b, is_deposed):
    """Its successor may have opened the class, and stored an earlier attempt of the write."""
    b.ask(request("moderate", action="close"))
    acknowledge(b, "a")
    b.take_sent(Append)
    b.work(1, request("channel", channel="x", id="mine"), RequestKey(1, 1, 1), source="192.168.0.23")
    assert b.answers() == []
    if is_deposed:
        b.receive(from_peer("a", StaleEpoch(promised=epoch(9, "c"))))
    else:
        ack_newest(b, "a")
    assert [answer.code for answer in b.answers()] == ([] if is_deposed else ["bad_request"])


def test_linearizable_read_immediately_sends_heartbeats(b):
    b.work(-1, ask("linear"))
    assert [to for to, _ in b.take_sent(Append)] == ["a", "c"]


def test_linearizable_read_at_a_deposed_coordinator_fails(b):
    """Scenario S6: a linearizable read on the old side never succeeds."""
    b.work(-1, ask("linear"))
    b.receive(from_peer("a", StaleEpoch(promised=epoch(9, "c"))))
    assert codes(b) == [(-1, "no_coordinator", 0)]


def test_linearizable_read_at_an_isolated_coordinator_fails_after_the_quorum_timeout(b):
    b.work(-1, ask("linear"))
    b.wait(DEFAULTS.quorum_timeout + 0.2)
    assert codes(b) == [(-1, "no_coordinator", 0)]


def test_linearizable_read_waits_until_the_noop_is_committed():
    """§8 and thesis §6.4, step 1."""
    from tests.support.machines import become_candidate, promise

    server = Server("b", VOTERS)
    become_candidate(server, "a")
    server.receive(promise(server, "a"))
    server.work(-1, ask("linear"))
    assert all(code != "ok" for _, code, _ in codes(server))


def test_follower_forwards_a_linearizable_read(follower):
    follower.work(-1, ask("linear"))
    assert [to for to, _ in follower.take_sent(Forward)] == ["c"]
    assert follower.answers() == []


def test_follower_forwards_a_read_that_did_not_arrive_through_our_broker(follower):
    """§8: nobody knows what this client was shown before, and a follower may lag behind its last write."""
    assert follower.ask(ask()) == {}
    ((to, forward),) = follower.take_sent(Forward)
    assert (to, forward.incoming.level) == ("c", "linear")


def test_follower_answers_a_read_that_has_a_minimum_log_index(follower):
    assert follower.ask(ask(min_index=3))["users"] == []


def test_linearizable_read_reflects_every_write_acknowledged_before_it_began(b):
    """I9."""
    b.work(1, request("login", user="ana"), RequestKey(9, 1, 1))
    acknowledge(b, "a")
    index = b.node.replica.commit_index
    b.answers()
    b.take_sent(Append)
    b.work(-1, ask("linear"))
    ack_newest(b, "a")
    assert codes(b) == [(-1, "ok", index)]


def test_single_voter_answers_a_linearizable_read_alone():
    server = Server("a", ("a",), rank=1)
    server.turn()
    server.turn()
    server.work(-1, ask("linear"))
    assert codes(server) == [(-1, "ok", 1)]


def test_read_does_not_change_the_log(b):
    last = b.node.log.last
    for level in ("local", "session", "linear"):
        b.work(-1, ask(level))
    assert b.node.log.last == last
    assert login(1) not in b.entries()
