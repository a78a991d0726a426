"""A voter promises an epoch, refuses or ignores it (replication.md §6.2, P2)."""

import pytest

from coreto.core.settings import COUNTER_AHEAD_MAX, DEFAULTS
from coreto.wire.log import POSITION_ZERO, make_batch
from coreto.wire.peer import Append, AppendAccepted, Prepare, Promise, StaleEpoch
from tests.support.machines import Server, entry, epoch, from_peer, position

VOTERS = ("a", "b", "c")


@pytest.fixture
def b():
    return Server("b", VOTERS)


def append(prev=POSITION_ZERO, *batches, counter=1, commit=0, published=0, seq=1, name="c"):
    message = Append(
        epoch=epoch(counter, name), prev=prev, batches=batches, commit=commit, published=published, seq=seq
    )
    return from_peer(name, message)


def prepare(counter, name="a", *, handover=False, commit=0):
    return from_peer(name, Prepare(epoch=epoch(counter, name), commit=commit, handover=handover))


def test_promise_is_on_disk_before_it_is_sent(b):
    """P2 and D1."""
    b.slow_disk = True
    b.receive(prepare(3))
    assert b.take_sent(Promise) == []
    b.sync()
    assert b.disk.meta["promised"] == tuple(epoch(3))
    assert [(to, message.epoch) for to, message in b.take_sent(Promise)] == [("a", epoch(3))]


def test_refusal_of_an_older_epoch_contains_the_promised_epoch(b):
    """P2."""
    b.receive(prepare(3), prepare(2, "c"))
    assert [(to, message.promised) for to, message in b.take_sent(StaleEpoch)] == [("c", epoch(3))]
    assert len(b.take_sent(Promise)) == 1


def test_candidate_with_the_larger_id_wins_if_both_epoch_counters_are_equal(b):
    """Scenario S5: their epochs differ, and at most one of them is established."""
    b.receive(prepare(3, "c"), prepare(3, "a"))
    assert [to for to, _ in b.take_sent(Promise)] == ["c"]
    assert [to for to, _ in b.take_sent(StaleEpoch)] == ["a"]


def test_repeated_prepare_message_is_answered_again(b):
    """P2."""
    b.receive(prepare(3))
    b.receive(prepare(3))
    assert len(b.take_sent(Promise)) == 2


def test_server_that_hears_from_a_coordinator_ignores_a_candidate(b):
    """P2: it does not even send a refusal."""
    b.receive(append())
    b.take_sent(AppendAccepted)
    b.receive(prepare(9))
    assert b.letters == []
    assert b.node.replica.promised == epoch(1, "c")


def test_server_that_no_longer_hears_from_its_coordinator_promises_to_follow_a_candidate(b):
    b.receive(append())
    b.wait(DEFAULTS.suspect_min)
    b.receive(prepare(9))
    assert len(b.take_sent(Promise)) == 1


def test_handover_candidate_gets_a_promise_despite_a_live_coordinator(b):
    b.receive(append())
    b.receive(prepare(9, handover=True))
    assert len(b.take_sent(Promise)) == 1


def test_candidate_with_an_epoch_far_above_ours_gets_no_promise(b):
    """§4: epochs are accepted up to 10^6 above ours."""
    b.receive(prepare(COUNTER_AHEAD_MAX + 1))
    assert b.letters == []
    b.receive(prepare(COUNTER_AHEAD_MAX))
    assert len(b.take_sent(Promise)) == 1


def test_promise_contains_the_last_log_position_and_any_configuration_that_the_candidate_lacks(b):
    b.receive(append(POSITION_ZERO, make_batch(1, epoch(1, "c"), [entry(b.node.log.config)], 0)))
    b.wait(DEFAULTS.suspect_min)
    b.receive(prepare(9, commit=0), prepare(10, commit=1))
    first, second = (message for _, message in b.take_sent(Promise))
    assert (first.last, first.config_index) == (position(1, 1, "c"), 1)
    assert (second.config, second.config_index) == (None, 0)
