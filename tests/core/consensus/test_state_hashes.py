"""Servers compare the state their logs were applied to; a minority that differs halts (replication.md §10)."""

import pytest

from coreto.core.chat.checksums import WrongTablesError
from coreto.core.consensus.state_hashes import HASH_INTERVAL, HASHES_MAX, NO_STATE_HASH, StateHashes
from coreto.core.settings import DEFAULTS
from coreto.wire.log import POSITION_ZERO, make_batch
from coreto.wire.peer import Append, AppendAccepted
from tests.support.machines import Server, config_of, entry, epoch, establish, from_peer, login

FIVE = config_of("abcde")
VOTERS = ("a", "b", "c")
AT, GOOD, BAD = HASH_INTERVAL, 7, 8


@pytest.fixture
def hashes():
    """Server `a` with the mark GOOD."""
    own = StateHashes()
    own.record(AT, GOOD)
    return own


# Marks.


def test_state_hash_is_recorded_after_every_thousand_entries():
    hashes = StateHashes()
    hashes.record(AT - 1, GOOD)
    assert hashes.latest == NO_STATE_HASH
    hashes.record(AT, GOOD)
    assert hashes.latest == (AT, GOOD)


def test_state_hash_is_agreed_on_when_a_majority_reports_it(hashes):
    hashes.record_peer("r-b", (AT, GOOD))
    hashes.update_agreed("r-a", FIVE)
    assert hashes.agreed == NO_STATE_HASH, "two of five"
    hashes.record_peer("r-c", (AT, GOOD))
    hashes.update_agreed("r-a", FIVE)
    assert hashes.agreed == (AT, GOOD)


def test_state_hash_is_not_agreed_on_without_a_majority(hashes):
    for name, digest in (("b", GOOD), ("c", BAD), ("d", BAD)):
        hashes.record_peer(f"r-{name}", (AT, digest))
    hashes.update_agreed("r-a", FIVE)
    assert hashes.agreed == NO_STATE_HASH
    assert not hashes.contradicts(hashes.agreed)


def test_half_of_the_voters_is_not_a_majority(hashes):
    hashes.record_peer("r-b", (AT, GOOD))
    hashes.update_agreed("r-a", config_of("abcd"))
    assert hashes.agreed == NO_STATE_HASH


def test_state_hash_of_a_learner_does_not_count_towards_the_majority(hashes):
    hashes.record_peer("r-x", (AT, GOOD))
    hashes.record_peer("r-y", (AT, GOOD))
    hashes.update_agreed("r-a", FIVE)
    assert hashes.agreed == NO_STATE_HASH


def test_majority_can_agree_on_a_hash_that_differs_from_ours(hashes):
    for name in "bcd":
        hashes.record_peer(f"r-{name}", (AT, BAD))
    hashes.update_agreed("r-a", FIVE)
    assert hashes.contradicts(hashes.agreed)


def test_agreed_state_hash_is_never_replaced_by_an_earlier_one(hashes):
    hashes.record(2 * AT, GOOD)
    for index in (2 * AT, AT):
        for name in "bcd":
            hashes.record_peer(f"r-{name}", (index, GOOD))
        hashes.update_agreed("r-a", FIVE)
    assert hashes.agreed == (2 * AT, GOOD)


def test_state_hash_that_cannot_be_compared_does_not_count_as_different(hashes):
    assert not hashes.contradicts((2 * AT, BAD))
    for place in range(2, HASHES_MAX + 2):
        hashes.record(place * AT, GOOD)
    assert not hashes.contradicts((AT, BAD))
    assert hashes.contradicts((2 * AT, BAD))


# In a server.


def log_to(index):
    return make_batch(1, epoch(1, "c"), [entry(login(n + 1), n) for n in range(index)], 0)


def append(*batches, prev=POSITION_ZERO, commit=0, mark=NO_STATE_HASH):
    message = Append(
        epoch=epoch(1, "c"), prev=prev, batches=batches, commit=commit, published=0, seq=1, state_hash=mark
    )
    return from_peer("c", message)


@pytest.fixture
def follower():
    """A server that has applied enough entries for one mark."""
    server = Server("b", VOTERS)
    server.receive(append(log_to(AT), commit=AT))
    assert server.node.chat.applied == AT
    return server


@pytest.fixture
def coordinator(follower):
    follower.wait(DEFAULTS.suspect_low)
    establish(follower, "a", "c")
    return follower


def own_mark(server):
    return (AT, server.node.chat.digest)


def ack(server, name, mark):
    return from_peer(name, AppendAccepted(epoch=server.node.replica.epoch, match=AT, seq=10**6, state_hash=mark))


def test_follower_sends_its_state_hash_with_every_ack(follower):
    follower.take_sent(AppendAccepted)
    follower.receive(append(prev=log_to(AT).position))
    assert [message.state_hash for _, message in follower.take_sent(AppendAccepted)] == [own_mark(follower)]


def test_follower_with_a_different_state_halts_and_explains_what_to_do(follower):
    before = list(follower.disk.batches)
    index, digest = own_mark(follower)
    follower.take_sent(AppendAccepted)
    follower.receive(append(prev=log_to(AT).position, mark=(index, digest + 1)))
    assert f"entry {AT} differs" in follower.halted
    assert "coreto reset" in follower.halted
    assert (follower.take_sent(AppendAccepted), follower.disk.batches) == ([], before), (
        "it confirms nothing, and its files stay"
    )


def test_follower_with_the_same_state_continues(follower):
    follower.receive(append(prev=log_to(AT).position, mark=own_mark(follower)))
    assert follower.halted == ""


def test_follower_compares_state_hashes_only_for_applied_entries():
    server = Server("b", VOTERS)
    server.receive(append(log_to(10), commit=10, mark=(AT, BAD)))
    assert server.halted == ""


def test_lagging_follower_compares_the_state_hash_when_it_has_caught_up():
    server = Server("b", VOTERS)
    server.receive(append(log_to(10), commit=10, mark=(AT, BAD)))
    server.receive(append(log_to(AT), commit=AT, mark=(AT, BAD)))
    assert server.halted == "", "it applies first"
    server.receive(append(prev=log_to(AT).position, commit=AT, mark=(AT, BAD)))
    assert server.halted


def test_coordinator_sends_the_agreed_state_hash(coordinator):
    coordinator.receive(ack(coordinator, "a", own_mark(coordinator)))
    coordinator.take_sent(Append)
    coordinator.turn(DEFAULTS.heartbeat)
    assert {message.state_hash for _, message in coordinator.take_sent(Append)} == {own_mark(coordinator)}


def test_coordinator_does_not_send_a_state_hash_before_a_majority_reports_it(coordinator):
    coordinator.turn(DEFAULTS.heartbeat)
    assert {message.state_hash for _, message in coordinator.take_sent(Append)} == {NO_STATE_HASH}


def test_coordinator_with_a_different_state_halts(coordinator):
    wrong = (AT, coordinator.node.chat.digest + 1)
    coordinator.receive(ack(coordinator, "a", wrong))
    assert coordinator.halted == ""
    coordinator.receive(ack(coordinator, "c", wrong))
    assert f"entry {AT} differs" in coordinator.halted


def test_one_follower_with_a_different_state_does_not_stop_the_coordinator(coordinator):
    coordinator.receive(ack(coordinator, "a", own_mark(coordinator)), ack(coordinator, "c", (AT, BAD)))
    assert coordinator.halted == ""


# Tables from a snapshot (N6).


@pytest.fixture
def unverified():
    """Like `follower`, but its tables began as a snapshot."""
    server = Server("b", VOTERS)
    server.disk.meta["is_copy"] = (1,)
    server.start()
    server.receive(append(log_to(AT), commit=AT))
    return server


def test_installed_snapshot_is_marked_verified_once_it_matches_the_agreed_state_hash(unverified):
    unverified.receive(append(prev=log_to(AT).position, mark=own_mark(unverified)))
    unverified.wait(DEFAULTS.flush_after)
    assert unverified.disk.meta["is_copy"] == (0,)
    unverified.receive(append(prev=log_to(AT).position))
    reports = [message.is_unverified for _, message in unverified.take_sent(AppendAccepted)]
    assert (reports[0], reports[-1]) == (True, False)


def test_mismatched_snapshot_is_discarded_without_halting_any_server(unverified):
    with pytest.raises(WrongTablesError, match="disputed"):
        unverified.receive(append(prev=log_to(AT).position, mark=(AT, BAD)))
    assert unverified.halted == ""
