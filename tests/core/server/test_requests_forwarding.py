"""Writes that a follower forwards, and the answers that it may give (replication.md §7, FORWARD and RESULT)."""

import pytest

from coreto.wire.broker_messages import RegisterSession
from coreto.wire.envelope import read
from coreto.wire.log import POSITION_ZERO, RequestKey
from coreto.wire.peer import Append, AppendAccepted, Forward, ForwardReply, PreVoteReply
from tests.support.machines import Server, acknowledge, epoch, establish, from_peer, request

VOTERS = ("a", "b", "c")
LOGIN = request("login", user="ana")


@pytest.fixture
def b():
    """A coordinator with an open broker start at index 2."""
    server = Server("b", VOTERS)
    establish(server, "a")
    server.from_broker(RegisterSession(nonce="x.1"))
    acknowledge(server, "a")
    return server


@pytest.fixture
def follower():
    server = Server("b", VOTERS)
    server.receive(append("c"))
    return server


def append(name, counter=1):
    made = Append(epoch=epoch(counter, name), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    return from_peer(name, made)


def key(n):
    return RequestKey(2, n, 1)


def codes(server):
    return [(answer.number, answer.code) for answer in server.answers()]


def result(name, number, code, index=0):
    return from_peer(name, ForwardReply(number=number, code=code, index=index, body=b"\x81\xa4data\x80"))


def forwarded(server):
    return [(to, message.number, message.key) for to, message in server.take_sent(Forward)]


def addressed(server):
    return [(to, key) for to, _, key in forwarded(server)]


def test_follower_forwards_a_request_with_its_remaining_time(follower):
    follower.work(1, LOGIN, key(1), left_ms=3000)
    ((to, message),) = follower.take_sent(Forward)
    assert (to, message.key, message.left_ms, message.incoming) == ("c", key(1), 3000, read(LOGIN))


@pytest.mark.parametrize("code", ["ok", "refused", "bad_request"])
def test_follower_relays_the_coordinators_final_result_to_the_client(follower, code):
    follower.work(5, LOGIN, key(1))
    ((_, number, _),) = forwarded(follower)
    follower.receive(result("c", number, code, 9))
    (answer,) = follower.answers()
    assert (answer.number, answer.code, answer.place) == (5, code, 9)


def test_result_from_a_server_other_than_the_coordinator_is_ignored(follower):
    follower.work(5, LOGIN, key(1))
    ((_, number, _),) = forwarded(follower)
    follower.receive(result("a", number, "ok", 9))
    assert follower.answers() == []


def test_outcome_of_a_write_forwarded_to_a_dead_coordinator_is_unknown(follower):
    """Scenario S35: no new coordinator is established in time; the answer is never no_coordinator."""
    follower.work(1, LOGIN, key(1), left_ms=2000)
    follower.node.on_disconnected("r-c", follower.time.now)
    follower.wait(2.1)
    assert codes(follower) == [(1, "unknown")]


def test_write_keeps_its_key_when_it_is_forwarded_to_a_new_coordinator(follower):
    follower.work(1, LOGIN, key(1))
    forwarded(follower)
    follower.receive(append("a", counter=2))
    assert addressed(follower) == [("a", key(1))]


def test_write_is_forwarded_again_when_the_same_server_is_coordinator_in_a_newer_epoch(follower):
    """The server may have been killed meanwhile, and not know the first request."""
    follower.work(1, LOGIN, key(1))
    forwarded(follower)
    follower.receive(append("c", counter=2))
    ((to, message),) = follower.take_sent(Forward)
    assert (to, message.key, message.epoch) == ("c", key(1), epoch(2, "c"))


def test_outcome_of_a_write_is_unknown_if_a_forwarded_copy_was_never_answered(follower):
    """§7: the failure is definite only if every FORWARD returned a definite RESULT."""
    follower.work(1, LOGIN, key(1), left_ms=1000)
    follower.receive(append("a", counter=2))
    follower.node.on_disconnected("r-a", follower.time.now)
    follower.wait(1.1)
    assert codes(follower) == [(1, "unknown")]


def test_write_without_a_deduplication_key_is_forwarded_only_once(follower):
    """Without a key a second copy could take effect twice."""
    follower.ask(LOGIN)
    assert [to for to, _, _ in forwarded(follower)] == ["c"]
    follower.receive(append("a", counter=2))
    assert forwarded(follower) == []
    assert len(follower.replies) == 1


def test_forwarded_request_is_not_forwarded_again(follower):
    """A FORWARD that reaches a follower is definitely not logged by it."""
    follower.receive(
        from_peer("a", Forward(epoch=epoch(1, "b"), number=4, key=key(1), incoming=read(LOGIN), left_ms=900))
    )
    ((to, message),) = follower.take_sent(ForwardReply)
    assert (to, message.number, message.code) == ("a", 4, "no_coordinator")
    assert forwarded(follower) == []


def test_coordinator_answers_a_forwarded_request_with_the_reply_for_the_client(b):
    b.receive(from_peer("a", Forward(epoch=epoch(1, "b"), number=4, key=key(1), incoming=read(LOGIN), left_ms=900)))
    acknowledge(b, "a")
    ((to, message),) = b.take_sent(ForwardReply)
    assert (to, message.number, message.code, message.index) == ("a", 4, "ok", 3)
    assert b"sucesso" in message.body


def test_request_forwarded_to_an_earlier_run_of_the_coordinator_is_ignored(b):
    """That run may have definitely refused it before the network delivered it a second time."""
    b.start()
    establish(b, "a")
    b.take_sent(ForwardReply)
    last = b.node.log.last
    b.receive(from_peer("a", Forward(epoch=epoch(1, "b"), number=4, key=key(1), incoming=read(LOGIN), left_ms=900)))
    assert (b.node.log.last, b.take_sent(ForwardReply)) == (last, [])


def test_duplicate_result_of_a_forwarded_write_is_ignored(follower):
    follower.work(1, LOGIN, key(1))
    ((_, number, _),) = forwarded(follower)
    follower.receive(result("c", number, "ok", 9), result("c", number, "ok", 9))
    follower.wait(5.0)
    assert len(follower.answers()) == 1
    assert follower.take_sent(AppendAccepted)
    assert follower.take_sent(PreVoteReply) == []


def test_forwarded_write_fails_definitely_if_its_only_attempt_was_refused(follower):
    follower.work(1, LOGIN, key(1), left_ms=1000)
    ((_, number, _),) = forwarded(follower)
    follower.receive(result("c", number, "no_coordinator"))
    follower.wait(1.1)
    assert codes(follower) == [(1, "no_coordinator")]


def test_refusal_is_not_definite_while_another_copy_of_the_write_is_unanswered(follower):
    follower.work(1, LOGIN, key(1), left_ms=1000)
    follower.work(1, LOGIN, key(1), left_ms=1000)
    _unanswered, (_, number, _) = forwarded(follower)
    follower.receive(result("c", number, "no_coordinator"))
    follower.wait(1.1)
    assert codes(follower) == [(1, "unknown"), (1, "unknown")]
