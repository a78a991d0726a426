"""A follower copies the log of its coordinator (replication.md §6.3, A1 to A6), through several restarts (§3)."""

import msgspec
import pytest

from coreto.core.consensus.replica import Role
from coreto.wire.log import POSITION_ZERO, Noop, Position, make_batch
from coreto.wire.peer import Append, AppendAccepted, AppendRejected, Prepare, StaleEpoch
from tests.support.machines import Server, entry, epoch, from_peer, login, position

VOTERS = ("a", "b", "c")


@pytest.fixture
def b():
    return Server("b", VOTERS)


def batch(counter, first, count, before=0, name="c"):
    bodies = [entry(login(n), n) for n in range(first, first + count)]
    return make_batch(first, epoch(counter, name), bodies, before)


ONE_TO_FIVE = batch(1, 1, 5)


def append(prev=POSITION_ZERO, *batches, counter=1, commit=0, published=0, seq=1, name="c"):
    message = Append(
        epoch=epoch(counter, name), prev=prev, batches=batches, commit=commit, published=published, seq=seq
    )
    return from_peer(name, message)


def prepare(counter, name="a", *, handover=False, commit=0):
    return from_peer(name, Prepare(epoch=epoch(counter, name), commit=commit, handover=handover))


def acks(server):
    return [(message.match, message.seq) for _, message in server.take_sent(AppendAccepted)]


# Copying.


def test_entries_are_on_disk_before_they_are_acknowledged(b):
    """A5 and D1."""
    b.slow_disk = True
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE, seq=7))
    assert acks(b) == []
    b.sync()
    assert b.disk.batches == [ONE_TO_FIVE]
    assert acks(b) == [(5, 7)]


def test_follower_counts_the_committed_entries_it_lacks(b):
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE, commit=12))
    assert b.node.replica.missing_entries == 7


def test_follower_treats_the_sender_of_an_accepted_append_as_coordinator(b):
    """A2."""
    b.receive(append())
    assert (b.node.coordinator_name(), b.node.replica.epoch) == ("c", epoch(1, "c"))


def test_append_from_an_older_epoch_is_refused_and_changes_nothing(b):
    """A2 and I6: fencing."""
    b.receive(prepare(3))
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE))
    assert [(to, message.promised) for to, message in b.take_sent(StaleEpoch)] == [("c", epoch(3))]
    assert b.entries() == []
    assert b.node.coordinator_name() == ""


def test_promise_for_a_newer_epoch_is_on_disk_before_the_append_is_acknowledged(b):
    """A2."""
    b.slow_disk = True
    b.receive(append(counter=4))
    assert acks(b) == []
    b.sync()
    assert b.disk.meta["promised"] == tuple(epoch(4, "c"))
    assert acks(b) == [(0, 1)]


@pytest.mark.parametrize("prev", [position(1, 9, "c"), position(2, 3, "c")])
def test_append_after_a_missing_or_different_entry_is_rejected(b, prev):
    """A3: any gap, too, because messages may be lost."""
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE))
    acks(b)
    b.receive(append(prev, batch(1, prev.index + 1, 2), counter=2, seq=8))
    ((to, message),) = b.take_sent(AppendRejected)
    assert (to, message.seq) == ("c", 8)
    assert message.hint <= 5
    assert acks(b) == []
    assert len(b.entries()) == 5


def test_rejection_after_a_gap_contains_the_last_index_of_the_log(b):
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE))
    b.receive(append(position(1, 9, "c")))
    assert b.take_sent(AppendRejected)[0][1].hint == 5


def test_append_skips_entries_that_already_exist(b):
    """A4."""
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE))
    b.receive(append(position(1, 2, "c"), batch(1, 3, 5), seq=2))
    assert [body.key.seq for body in b.entries()] == [1, 2, 3, 4, 5, 6, 7]
    assert acks(b) == [(5, 1), (7, 2)]


def test_entry_of_a_different_epoch_replaces_the_rest_of_the_log(b):
    """A4."""
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE))
    replacement = make_batch(3, epoch(2, "a"), [entry(Noop(), 9)], 0)
    b.receive(append(position(1, 2, "c"), replacement, counter=2, name="a"))
    assert [type(body).__name__ for body in b.entries()] == ["Command", "Command", "Noop"]
    assert b.node.log.last == Position(epoch(2, "a"), 3)


def test_shorter_or_older_append_does_not_truncate_the_log(b):
    """A4 and scenario S7."""
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE))
    b.receive(append(POSITION_ZERO, batch(1, 1, 2), seq=2))
    b.receive(append(position(1, 1, "c"), seq=3))
    assert len(b.entries()) == 5
    assert acks(b) == [(5, 1), (2, 2), (1, 3)], 'A5: never "my last index"'


def test_commit_index_does_not_exceed_the_index_of_the_last_entry_in_the_message(b):
    """A6: a shorter message must not commit our longer, older suffix."""
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE))
    b.receive(append(position(1, 2, "c"), counter=2, commit=5))
    assert b.node.replica.commit_index == 2


def test_follower_adopts_a_higher_commit_index_but_never_a_lower_one(b):
    """A6 and I5."""
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE, commit=4))
    assert b.node.chat.applied == 4
    b.receive(append(POSITION_ZERO, batch(1, 1, 1), commit=1))
    assert b.node.replica.commit_index == 4


def test_server_halts_instead_of_truncating_a_committed_entry(b):
    """A4 and D8: an invariant is broken; the server stops and keeps its files."""
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE, commit=5))
    b.take_sent(AppendAccepted)
    b.receive(append(position(1, 2, "c"), make_batch(3, epoch(2, "a"), [entry(Noop())], 0), counter=2, name="a"))
    assert "would remove entry 3" in b.halted
    assert b.disk.batches == [ONE_TO_FIVE]
    assert acks(b) == [], "it does not acknowledge what it refused"


# Messages that are ignored.


def test_messages_from_a_different_cluster_are_dropped(b):
    """§4."""
    b.receive(msgspec.structs.replace(append(), cluster="other"))
    assert b.letters == []
    assert b.node.coordinator_name() == ""


def test_messages_from_an_earlier_run_are_dropped(b):
    """§4: wrong incarnation."""
    b.receive(from_peer("c", append(), incarnation=5))
    acks(b)
    b.receive(from_peer("c", append(seq=2), incarnation=4))
    assert acks(b) == []
    b.receive(from_peer("c", append(seq=3), incarnation=6))
    assert acks(b) == [(0, 3)]


# Restarts.


def test_restarted_server_is_a_follower_and_keeps_its_promise_its_log_and_its_commit_index(b):
    """D3 and scenario S9."""
    b.receive(append(POSITION_ZERO, ONE_TO_FIVE, commit=3, counter=4))
    b.start()
    assert b.plays(Role.FOLLOWER)
    assert b.node.replica.promised == epoch(4, "c")
    assert (b.node.log.last.index, b.node.replica.commit_index, b.node.chat.applied) == (5, 3, 3)
    b.receive(append(counter=3))
    assert len(b.take_sent(StaleEpoch)) == 1


def test_incarnation_number_is_on_disk_before_the_first_message(b):
    """§3: incarnation +1 at each start."""
    b.start()
    b.receive(append())
    assert b.take_sent(AppendAccepted)[0][1].incarnation == 2


def test_unsynced_promise_is_never_sent(b):
    """The counterpart of scenario S8: no server received the promise, so it may be lost."""
    b.slow_disk = True
    b.receive(prepare(3))
    b.start()
    assert b.node.replica.promised.counter == 0


def test_append_of_an_implausible_epoch_is_ignored(b):
    promised = b.node.replica.promised
    far = Append(epoch=epoch(2**62, "c"), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    b.receive(from_peer("c", far))
    assert (b.node.replica.promised, b.take_sent(AppendAccepted)) == (promised, [])
