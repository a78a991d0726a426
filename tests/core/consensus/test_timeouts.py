"""Slow servers get more time, those that are down do not (replication.md §6.1, E7; Chandra and Toueg 1996, §9.1)."""

import pytest

from coreto.core.consensus.replica import Role
from coreto.core.consensus.timeouts import DOUBLINGS_MAX, OVERDUE_MAX, RECOVERY_INTERVAL, TimeoutBackoff
from coreto.core.settings import DEFAULTS
from coreto.wire.log import POSITION_ZERO, Position
from coreto.wire.peer import Append, AppendAccepted, PreVote, PreVoteReply, Promise
from tests.support.machines import Server, become_candidate, epoch, establish, from_peer

VOTERS = ("a", "b", "c")
TIMEOUT = DEFAULTS.quorum_timeout
MOMENT = 0.05
"""Seconds, shorter than all time-outs."""


@pytest.fixture
def b():
    return Server("b", VOTERS)


def test_timeout_grows_with_late_answers_and_shrinks_when_they_stop():
    timeouts = TimeoutBackoff()
    assert timeouts.factor(0.0) == 1
    for now in range(DOUBLINGS_MAX + 2):
        timeouts.on_late_reply(now - MOMENT, now)
    assert [timeouts.factor(now + RECOVERY_INTERVAL * n) for n in range(4)] == [4, 2, 1, 1]


@pytest.mark.parametrize(("now", "factor"), [(OVERDUE_MAX, 4), (OVERDUE_MAX + MOMENT, 1)], ids=["stall", "outage"])
def test_timeout_backoff_for_a_burst_of_late_replies_is_based_on_the_first(now, factor):
    timeouts = TimeoutBackoff()
    for expired_at in (0.0, 1.0, 2.0):
        timeouts.on_late_reply(expired_at, now)
    assert timeouts.factor(now) == factor


def test_candidate_extends_its_next_timeout_after_receiving_a_late_promise(b):
    given_up = become_candidate(b, "a")
    b.wait(TIMEOUT + MOMENT)
    assert b.plays(Role.FOLLOWER)
    b.receive(from_peer("a", Promise(epoch=given_up, last=Position(epoch(0, ""), 0), commit=0, config=None)))
    b.wait(3 * TIMEOUT)
    stand_again(b)
    b.wait(TIMEOUT + MOMENT)
    assert b.plays(Role.CANDIDATE)


def test_candidate_without_promises_does_not_wait_longer_next_time(b):
    become_candidate(b, "a")
    b.wait(3 * TIMEOUT)
    stand_again(b)
    b.wait(TIMEOUT + MOMENT)
    assert b.plays(Role.FOLLOWER)


def stand_again(server):
    """Let `a` answer the next call immediately."""
    server.take_sent(PreVote)
    while not (calls := server.take_sent(PreVote)):
        server.turn(MOMENT)
    answer = PreVoteReply(
        round=calls[-1][1].round, rank=0, eligible=True, coordinator_is_alive=False, max_epoch_counter=0
    )
    server.receive(from_peer("a", answer))
    server.turn(DEFAULTS.call_round)
    assert server.plays(Role.CANDIDATE)


def test_coordinator_that_stepped_down_because_of_late_answers_waits_longer_next_time(b):
    before = establish(b, "a")
    b.wait(TIMEOUT + MOMENT)
    assert b.plays(Role.FOLLOWER), "C3"
    b.receive(from_peer("a", AppendAccepted(epoch=before, match=1, seq=1)))
    b.wait(3 * TIMEOUT)
    stand_again(b)
    b.receive(from_peer("a", Promise(epoch=b.node.replica.promised, last=POSITION_ZERO, commit=0, config=None)))
    b.wait(TIMEOUT + MOMENT)
    assert b.plays(Role.ESTABLISHING)


def test_late_answer_in_an_election_round_is_accepted_until_the_next_round(b):
    b.node.on_rank(1, b.time.now)
    b.turn()
    number = b.take_sent(PreVote)[-1][1].round
    b.turn(2 * DEFAULTS.call_round)
    answer = PreVoteReply(round=number, rank=0, eligible=True, coordinator_is_alive=False, max_epoch_counter=0)
    b.receive(from_peer("a", answer))
    assert b.plays(Role.FOLLOWER), "the others may answer too"
    b.turn(DEFAULTS.call_round)
    assert b.plays(Role.CANDIDATE)


@pytest.mark.parametrize(
    ("returned", "answers", "waits"),
    [("c", True, True), ("a", True, False), ("c", False, False)],
    ids=["slow", "replaced", "cut off"],
)
def test_voter_waits_longer_for_a_coordinator_that_was_only_slow(b, returned, answers, waits):
    b.receive(heartbeat("c", 1))
    b.wait(DEFAULTS.suspect_high + MOMENT)
    number = b.take_sent(PreVote)[-1][1].round
    b.receive(heartbeat(returned, 2))
    if answers:
        b.receive(
            from_peer(
                "c", PreVoteReply(round=number, rank=0, eligible=True, coordinator_is_alive=True, max_epoch_counter=0)
            )
        )
    b.receive(heartbeat(returned, 2))
    b.wait(DEFAULTS.suspect_high + MOMENT)
    assert (b.take_sent(PreVote) == []) is waits


def heartbeat(name, counter):
    return from_peer(
        name, Append(epoch=epoch(counter, name), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    )
