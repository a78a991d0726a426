"""A coordinator sends missing entries to its followers (replication.md §6.3, A1 and A3; C2b)."""

import pytest

from coreto.core.settings import DEFAULTS, IN_FLIGHT_MAX
from coreto.wire.log import RequestKey
from coreto.wire.peer import Append, AppendAccepted, AppendRejected
from tests.support.machines import (
    Server,
    become_candidate,
    epoch,
    establish,
    from_peer,
    position,
    promise,
    request,
)

VOTERS = ("a", "b", "c")


@pytest.fixture
def b():
    """The coordinator of three, right after its election."""
    server = Server("b", VOTERS)
    establish(server, "a")
    server.work(1, request("login", user="ana"), RequestKey(99, 1, 1))
    server.take_sent(Append)
    return server


def write(server, number=2):
    server.work(number, request("login", user="ana"), RequestKey(99, number, 1))


def sent_to(server, name):
    return [message for to, message in server.take_sent(Append) if to == name]


def ack(name, match, seq=10**6, made=None):
    return from_peer(name, AppendAccepted(epoch=made or epoch(1, "b"), match=match, seq=seq))


def test_append_contains_the_position_of_the_preceding_entry(b):
    """A1."""
    b.receive(ack("a", 2))
    b.take_sent(Append)
    write(b)
    (message,) = sent_to(b, "a")
    assert (message.prev, message.epoch) == (position(1, 2, "b"), epoch(1, "b"))
    assert [batch.first for batch in message.batches] == [3]


def test_append_is_sent_before_the_coordinators_own_write_finishes(b):
    """D2: entries are sent early, but counted only after the write."""
    b.slow_disk = True
    b.turn(DEFAULTS.commit_delay)
    b.take_sent(Append)
    b.time.now += DEFAULTS.spare_delay
    write(b)
    assert [to for to, message in b.take_sent(Append) if message.batches] == ["a", "c"]


def test_coordinator_under_load_sends_eagerly_to_a_majority_and_batches_for_the_rest(b):
    """A7: the third server gets them a moment later, many together."""
    b.receive(ack("a", 2))
    b.take_sent(Append)
    for number in range(2, 5):
        write(b, number)
    assert {to for to, _ in b.take_sent(Append)} == {"a"}
    b.turn(b.node.deadline() - b.time.now)
    assert [message.batches[-1].last for message in sent_to(b, "c")] == [5]


def test_entries_are_sent_immediately_to_another_follower_if_one_does_not_answer(b):
    b.turn(DEFAULTS.commit_delay)
    b.receive(ack("c", 2))
    write(b, 2)
    b.take_sent(Append)
    write(b, 3)
    assert {to for to, _ in b.take_sent(Append)} == {"c"}


def test_new_coordinator_sends_entries_immediately_to_the_follower_that_answers():
    """The dead coordinator is a follower too, but does not answer."""
    server = Server("b", VOTERS)
    made = become_candidate(server, "a")
    server.receive(promise(server, "a"))
    server.take_sent(Append)
    server.receive(from_peer("a", AppendRejected(epoch=made, hint=0, seq=1)))
    (message,) = sent_to(server, "a")
    assert message.batches


def test_append_is_repeated_from_the_index_given_in_its_rejection(b):
    """A3."""
    b.receive(ack("a", 2), from_peer("c", AppendRejected(epoch=epoch(1, "b"), hint=0, seq=10**6)))
    b.turn(DEFAULTS.spare_delay)
    (message,) = sent_to(b, "c")
    assert message.prev.index == 0
    assert message.batches[-1].last == 2


def test_append_rejection_with_a_higher_hint_does_not_undo_log_backtracking(b):
    b.receive(ack("a", 2))
    for hint in (0, 1):
        b.receive(from_peer("c", AppendRejected(epoch=epoch(1, "b"), hint=hint, seq=10**6)))
        b.turn(DEFAULTS.spare_delay)
        assert [message.prev.index for message in sent_to(b, "c")] == [0]


def test_acknowledged_entries_are_never_sent_again_after_a_rejection(b):
    b.receive(ack("a", 2))
    sent_to(b, "a")
    b.receive(from_peer("a", AppendRejected(epoch=epoch(1, "b"), hint=0, seq=10**6)))
    assert all(message.prev.index == 2 for message in sent_to(b, "a"))


def test_queue_of_entries_for_a_slow_follower_is_bounded(b):
    """§10: at most 4 batches are in flight for each peer, and the commit does not wait for it."""
    for number in range(2, 12):
        write(b, number)
        b.receive(ack("a", number + 1))
    assert len([message for message in sent_to(b, "c") if message.batches]) <= IN_FLIGHT_MAX
    assert b.node.replica.commit_index == 12


def test_heartbeats_are_sent_if_there_are_no_new_entries(b):
    b.turn(DEFAULTS.spare_delay)
    b.receive(ack("a", 2), ack("c", 2))
    b.take_sent(Append)
    b.turn(DEFAULTS.heartbeat)
    assert [to for to, message in b.take_sent(Append) if not message.batches] == ["a", "c"]


def test_commit_index_is_sent_after_a_short_wait_if_there_are_no_new_entries(b):
    """C2b: reads on followers must not wait for a heartbeat."""
    b.take_sent(Append)
    b.receive(ack("a", 2))
    assert b.node.deadline() <= b.time.now + DEFAULTS.commit_delay
    b.turn(DEFAULTS.commit_delay)
    assert [(message.commit, message.batches) for message in sent_to(b, "a")] == [(2, ())]


def test_commit_index_is_sent_with_the_next_entries(b):
    b.take_sent(Append)
    b.receive(ack("a", 2))
    write(b)
    assert [(message.commit, bool(message.batches)) for message in sent_to(b, "a")] == [(2, True)]
    b.turn(DEFAULTS.commit_delay)
    assert sent_to(b, "a") == []
