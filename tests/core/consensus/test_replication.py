"""A coordinator in its epoch: counting acknowledgements, and stepping down (replication.md §6.4; Raft §5.4.2, thesis
§6.2)."""

import pytest

from coreto.core.consensus.replica import Role
from coreto.core.settings import DEFAULTS
from coreto.wire.log import POSITION_ZERO, Epoch, Noop, RequestKey, make_batch
from coreto.wire.peer import Append, Entries, Prepare, Promise, StaleEpoch
from tests.core.consensus.log_builders import ack, write
from tests.support.machines import (
    Server,
    acknowledge,
    become_candidate,
    entry,
    epoch,
    establish,
    from_peer,
    login,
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


# Having a majority.


def test_answer_counts_towards_the_quorum_as_soon_as_it_arrives(b):
    """C3: a new answer must replace the cached result, even at the same moment."""
    coordinator_state = b.node.replica.coordinator_state
    b.time.now += b.settings.quorum_timeout
    assert not coordinator_state.check_quorum.has_quorum(b.time.now)
    coordinator_state.on_append_accepted(ack("a", 2), b.time.now)
    assert coordinator_state.check_quorum.has_quorum(b.time.now)


@pytest.mark.parametrize(("voters", "answers"), [(3, 1), (5, 2), (7, 3)])
def test_read_is_confirmed_by_a_majority_that_answered_different_heartbeats(voters, answers):
    """Each follower gets an APPEND with a number of its own."""
    names = "abcdefg"[:voters]
    b = Server("b", names)
    establish(b, *[name for name in names if name != "b"][:answers])
    replica = b.node.replica
    question = replica.start_read_index(b.time.now)
    b.turn()
    appends = dict(b.take_sent(Append))
    for number, name in enumerate([name for name in names if name != "b"][:answers]):
        assert not replica.is_read_confirmed(question), number
        b.receive(ack(name, 1, seq=appends[name].seq))
    assert replica.is_read_confirmed(question)


# Committing.


def test_entry_is_committed_when_a_majority_has_it_on_disk(b):
    """C1."""
    assert b.node.replica.commit_index == 1
    b.receive(ack("a", 2))
    assert b.node.replica.commit_index == 2


def test_coordinators_copy_of_an_entry_counts_towards_the_majority_only_when_it_is_on_disk():
    """D2."""
    b = Server("b", VOTERS)
    establish(b, "a")
    b.slow_disk = True
    write(b)
    b.receive(ack("a", 2))
    assert b.node.replica.commit_index == 1
    b.sync()
    assert b.node.replica.commit_index == 2


def test_two_followers_can_commit_an_entry_before_the_coordinator_has_it_on_disk():
    b = Server("b", VOTERS)
    establish(b, "a")
    b.slow_disk = True
    write(b)
    b.receive(ack("a", 2), ack("c", 2))
    assert b.node.replica.commit_index == 2


def test_disk_write_of_entries_that_were_truncated_does_not_count_towards_a_commit():
    """D2, scenario S25: an old write is in progress while a shorter log is adopted."""
    b = Server("b", VOTERS)
    b.slow_disk = True
    old = make_batch(1, epoch(1, "c"), [entry(login(n)) for n in range(1, 6)], 0)
    b.receive(
        from_peer("c", Append(epoch=epoch(1, "c"), prev=POSITION_ZERO, batches=(old,), commit=0, published=0, seq=1))
    )
    b.wait(DEFAULTS.suspect_low)
    become_candidate(b, "a", "c")
    best = make_batch(1, epoch(2, "a"), [entry(Noop())], 0)
    b.receive(promise(b, "a", best.position))
    lent = Entries(epoch=b.node.replica.promised, prev=POSITION_ZERO, batches=(best,))
    b.receive(from_peer("a", lent))
    assert b.node.log.last.index == 2
    b.receive(ack("a", 1, in_epoch=b.node.replica.promised))
    b.sync(1)
    assert b.node.log.durable_index == 0, "the disk is five long, but with other bytes"
    b.receive(ack("a", 2, in_epoch=b.node.replica.promised))
    assert b.plays(Role.ESTABLISHING)
    b.sync()
    assert b.plays(Role.COORDINATOR)


def test_entries_of_an_older_epoch_are_committed_with_a_newer_entry():
    """C1; Raft §5.4.2 and Figure 8, scenario S4: a majority for an old entry is not enough."""
    b = Server("b", VOTERS)
    old = make_batch(1, epoch(1, "c"), [entry(Noop()), entry(login(1))], 0)
    b.receive(
        from_peer("c", Append(epoch=epoch(1, "c"), prev=POSITION_ZERO, batches=(old,), commit=0, published=0, seq=1))
    )
    b.wait(DEFAULTS.suspect_low)
    made = become_candidate(b, "a", "c")
    b.receive(promise(b, "a"))
    b.receive(ack("a", 2, in_epoch=made))
    assert b.node.replica.commit_index == 0
    b.receive(ack("a", 3, in_epoch=made))
    assert b.node.replica.commit_index == 3


def test_ack_for_a_different_epoch_does_not_count_towards_a_commit(b):
    b.receive(ack("a", 2, in_epoch=epoch(7, "b")))
    assert b.node.replica.commit_index == 1


def test_ack_of_a_learner_does_not_count_towards_a_commit(b):
    b.receive(ack("x", 2), ack("y", 2))
    assert b.node.replica.commit_index == 1


def test_ack_beyond_the_end_of_the_log_commits_only_existing_entries(b):
    b.receive(ack("a", 10**9))
    assert b.node.replica.commit_index == 2


@pytest.mark.parametrize(("voters", "helpers"), [("abcd", "ac"), ("abcde", "ac")])
def test_commit_needs_more_than_half_of_the_voters(voters, helpers):
    b = Server("b", voters)
    establish(b, *helpers)
    write(b)
    b.receive(ack("a", 2))
    assert b.node.replica.commit_index == 1
    b.receive(ack("c", 2))
    assert b.node.replica.commit_index == 2


# Stepping down.


def test_coordinator_without_a_majority_steps_down(b):
    """C3, check-quorum (thesis §6.2)."""
    b.wait(DEFAULTS.quorum_timeout + 0.1)
    assert b.plays(Role.FOLLOWER)
    assert b.node.coordinator_name() == ""


def test_coordinator_with_one_of_two_followers_stays_coordinator(b):
    for _ in range(30):
        b.receive(ack("a", 2))
        b.turn(0.1)
    assert b.plays(Role.COORDINATOR)


def test_refusal_with_a_newer_epoch_makes_the_coordinator_step_down(b):
    """C4."""
    b.receive(from_peer("a", StaleEpoch(promised=epoch(9, "c"))))
    assert b.plays(Role.FOLLOWER)


def test_refusal_with_an_older_epoch_is_ignored(b):
    b.receive(from_peer("a", StaleEpoch(promised=Epoch(0, "r-c"))))
    assert b.plays(Role.COORDINATOR)


def test_resumed_coordinator_steps_down_only_for_a_newer_epoch(b):
    """E6 and scenario S32: it reads its messages first, finds the newer epoch, and follows."""
    b.turn(10.0)
    assert b.plays(Role.COORDINATOR)
    newer = Append(epoch=epoch(9, "c"), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    b.time.now += 10.0
    b.receive(from_peer("c", newer))
    assert b.plays(Role.FOLLOWER)
    assert b.node.coordinator_name() == "c"


def test_a_live_coordinator_ignores_a_candidate(b):
    """P2."""
    b.receive(from_peer("c", Prepare(epoch=epoch(9, "c"), commit=0)))
    assert b.take_sent(Promise) == []
    assert b.plays(Role.COORDINATOR)


def test_restarted_coordinator_starts_as_a_follower(b):
    """D3 and scenario S9: only one run uses an epoch."""
    b.start()
    assert b.plays(Role.FOLLOWER)
    assert become_candidate(b, "a") == epoch(2, "b")


def test_lag_of_each_follower_is_computed_from_its_answers(b):
    b.turn(DEFAULTS.heartbeat)
    acknowledge(b, "a")
    assert b.node.replica.coordinator_state is not None
    assert b.node.replica.coordinator_state.match_indexes() == {"r-a": 2, "r-c": 0}
