"""Who counts towards a majority while the voters change, or are slow."""

from coreto.core.consensus.replica import Role
from coreto.core.settings import DEFAULTS
from coreto.wire.log import POSITION_ZERO, Noop
from coreto.wire.peer import Append, AppendAccepted, AppendRejected, Fetch
from tests.core.consensus.log_builders import ack, batch_of, server_with_log, write
from tests.support.machines import (
    Server,
    become_candidate,
    config_of,
    entry,
    epoch,
    establish,
    from_peer,
    position,
    promise,
    replica,
)

TIMEOUT = DEFAULTS.quorum_timeout


def establishing(voters="abc"):
    """Return b after a promise of a, while nobody has acknowledged its noop, and its coordinator state."""
    b = Server("b", voters)
    become_candidate(b, "a", "c")
    b.receive(promise(b, "a"))
    assert b.plays(Role.ESTABLISHING)
    return b, b.node.replica.coordinator_state


def change_voters(server, names):
    """Append a configuration; the coordinator has not yet sent anything to the new voters."""
    server.node.log.append(server.node.replica.promised, [entry(config_of(names))])


def test_quorum_check_is_recomputed_after_the_voter_set_changes():
    b, coordinator_state = establishing()
    later = b.time.now + 2 * TIMEOUT
    coordinator_state.on_append_accepted(ack("a", 0), later)
    assert coordinator_state.check_quorum.has_quorum(later)
    change_voters(b, "abcd")
    assert not coordinator_state.check_quorum.has_quorum(later)


def test_new_voters_do_not_advance_the_commit_index_before_they_acknowledge():
    b, coordinator_state = establishing()
    change_voters(b, "bde")
    coordinator_state.advance_commit_index()
    assert coordinator_state.commit_index == 0


def test_only_voter_is_its_own_quorum():
    a = Server("a", "a", rank=1)
    a.wait(3.0)
    assert a.node.replica.coordinator_state.check_quorum.has_quorum(a.time.now + 2 * TIMEOUT)


def test_new_coordinator_is_stalled_unless_a_voter_acknowledges_new_entries():
    b = server_with_log([batch_of(1, 1, [Noop(), Noop()])])
    made = become_candidate(b, "a", "c")
    b.receive(promise(b, "a"))
    coordinator_state, began = b.node.replica.coordinator_state, b.time.now
    coordinator_state.learners = (replica("x"),)
    coordinator_state.flush(began)
    coordinator_state.on_append_accepted(ack("a", 1, in_epoch=made), began + TIMEOUT / 2)
    assert not coordinator_state.is_stalled(began + TIMEOUT)
    coordinator_state.on_append_accepted(ack("a", 1, in_epoch=made), began + TIMEOUT)
    coordinator_state.on_append_accepted(ack("x", 2, in_epoch=made), began + TIMEOUT)
    assert coordinator_state.is_stalled(began + 1.6 * TIMEOUT)


def test_quorum_check_waits_longer_for_voters_after_a_late_reply():
    b, coordinator_state = establishing()
    b.node.replica._context.timeouts.on_late_reply(b.time.now, b.time.now)
    assert coordinator_state.check_quorum.recently_active(b.time.now + 1.5 * TIMEOUT) == {replica("a"), replica("c")}


def test_follower_is_sent_the_entries_right_after_those_that_it_acknowledged():
    b = Server("b", "abc")
    establish(b, "a")
    write(b, 1)
    b.take_sent(Append)
    b.receive(from_peer("a", AppendRejected(epoch=epoch(1, "b"), hint=0, seq=10**6)), ack("a", 2))
    write(b, 2)
    assert [sent.prev.index for name, sent in b.take_sent(Append) if name == "a" and sent.batches] == [2]


def test_late_promise_does_not_make_the_candidate_fetch_the_log_again():
    b = Server("b", "abc")
    become_candidate(b, "a", "c")
    b.receive(promise(b, "a", position(1, 3)))
    assert b.take_sent(Fetch)
    b.receive(promise(b, "c"))
    assert not b.take_sent(Fetch)


def test_candidate_needs_promises_from_a_majority_of_the_committed_voter_set():
    b = Server("b", "abc")
    batches = (batch_of(1, 1, [Noop(), config_of("abcd")]),)
    b.receive(from_peer("a", Append(epoch=epoch(1), prev=POSITION_ZERO, batches=batches, commit=2, published=0, seq=1)))
    b.wait(DEFAULTS.suspect_low)
    become_candidate(b, "a", "c", "d")
    b.receive(promise(b, "a"))
    assert b.plays(Role.CANDIDATE)
    b.receive(promise(b, "d"))
    assert b.plays(Role.ESTABLISHING)


def test_newly_added_voters_do_not_count_towards_a_read_quorum_before_replying():
    b, coordinator_state = establishing()
    change_voters(b, "abcde")
    reply = from_peer("a", AppendRejected(epoch=coordinator_state.epoch, hint=0, seq=1))
    coordinator_state.on_append_rejected(reply, b.time.now)
    assert coordinator_state.quorum_acked_seq == 0


def test_fast_ack_of_a_full_message_doubles_the_next_message_size():
    b, coordinator_state = establishing()
    size = coordinator_state._peers[replica("a")].message_size
    size.limit = 1000
    size.on_full_message_sent(coordinator_state.noop_index, b.time.now)
    reply = AppendAccepted(epoch=coordinator_state.epoch, match=coordinator_state.noop_index, seq=1)
    b.receive(from_peer("a", reply))
    assert size.limit == 2000
