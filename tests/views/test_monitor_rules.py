"""Monitor rules about several events, whose reports may arrive in any order."""

import itertools

import pytest

from coreto.journal.election_events import RoleChanged
from coreto.journal.events import (
    ClockCorrected,
    ClockReading,
    ClockRound,
    ClockSet,
    FaultChanged,
    LogDamaged,
    RoleEnded,
    RoleStarted,
)
from coreto.journal.traffic_events import Sent
from coreto.views.monitor import AcknowledgedRule, OffsetRule


def compared(number, s1, s3=0.0, *, time):
    """A round in which s3 coordinates, s1 is ahead of it by this much, and both get a correction."""
    rows = (ClockReading("s3", 0.0, 0.0, 1e-9, s3), ClockReading("s1", s1, 0.002, 0.002, -s1))
    return ClockRound(role="server", name="s3", epoch=1, round=number, agreed=True, clocks=rows, time=time)


def corrected(name, number, seconds):
    return ClockCorrected(role="server", name=name, epoch=1, round=number, seconds=seconds, how="step", time=1.0)


def broken(events):
    rule = OffsetRule()
    return [violation.names for event in events for violation in rule.check(event)]


ROUND = [compared(1, 5.0, -1.0, time=1.0), corrected("s1", 1, -5.0), corrected("s3", 1, -1.0)]
ORDERS = list(itertools.permutations(ROUND))


@pytest.mark.parametrize("order", ORDERS)
def test_wrong_clock_after_a_correction_is_reported_as_a_violation(order):
    assert broken([*order, compared(2, 5.0, time=6.0)]) == [("s1", "s3")]


@pytest.mark.parametrize("order", ORDERS)
def test_corrected_clocks_are_not_reported_as_a_violation(order):
    assert broken([*order, compared(2, 0.003, time=6.0)]) == []


def test_clock_without_a_reported_correction_is_not_checked():
    assert broken([ROUND[0], ROUND[2], compared(2, 5.0, time=6.0)]) == []


SKEW = FaultChanged(role="cluster", fault="skew", target="s1", amount=5.0, time=2.0)
FOLLOWED = ClockSet(role="server", name="s1", seconds=5.0, time=3.0)


@pytest.mark.parametrize(
    "moved",
    [
        [SKEW, FOLLOWED, compared(2, 0.0, time=3.1)],
        [SKEW, compared(2, 0.0, time=2.5), FOLLOWED, compared(3, 0.0, time=3.1)],
    ],
    ids=["the server has followed", "the server has not followed yet"],
)
def test_clock_changed_during_a_synchronization_is_not_checked_afterwards(moved):
    assert broken([*ROUND, *moved, compared(4, 5.0, time=4.0)]) == []


def test_changed_clock_is_checked_again_after_the_next_complete_synchronization():
    rounds = [compared(number, 0.0, time=3.0 + number) for number in (2, 3)]
    assert broken([*ROUND, SKEW, FOLLOWED, *rounds, compared(4, 5.0, time=8.0)]) == [("s1", "s3")]


@pytest.mark.parametrize(("ppm", "expected"), [(5_000.0, []), (0.0, [("s1", "s3")])])
def test_injected_drift_is_not_reported_as_a_violation(ppm, expected):
    drift = FaultChanged(role="cluster", fault="drift", target="s1", amount=ppm, time=2.0)
    rounds = [compared(number, 0.0, time=3.0 + number) for number in (2, 3)]
    assert broken([*ROUND, drift, *rounds, compared(4, 0.03, time=11.0)]) == expected


MOVES = [
    ClockSet(role="server", name="s1", seconds=5.0, by="00", time=2.0),
    RoleStarted(role="cluster", name="s1", time=2.0),
    FaultChanged(role="cluster", fault="skew", target="s1", amount=5.0, time=2.0),
]


@pytest.mark.parametrize("moved", MOVES, ids=lambda event: type(event).__name__)
def test_clock_changed_since_the_last_synchronization_is_not_reported_as_a_violation(moved):
    assert broken([*ROUND, moved, compared(2, 5.0, time=6.0)]) == []


def answered(lane, *, clock, last=7):
    """The event of answers that acknowledge entries up to `last`."""
    return Sent(
        role="server", lane=lane, kind="answers", message="m1", peer="broker", stamp=clock, clock=clock, last=last
    )


def established(name, *, clock, index=6, epoch=2):
    """The event of a new coordinator with its noop at `index`."""
    return RoleChanged(
        role="server",
        name=name,
        lane=name,
        state="coordinator",
        epoch=epoch,
        reason="established",
        index=index,
        clock=clock,
    )


@pytest.mark.parametrize("lane", ["s1", "s2"])
def test_acknowledgement_that_arrives_before_the_election_event_is_not_reported_as_a_violation(lane):
    rule = AcknowledgedRule()
    assert [*rule.check(answered(lane, clock=41)), *rule.check(established("s2", clock=40))] == []


def test_acknowledged_entry_missing_at_a_later_coordinator_is_reported_as_a_violation():
    rule = AcknowledgedRule()
    (violation,) = [*rule.check(answered("s1", clock=39)), *rule.check(established("s2", clock=40))]
    assert (violation.message, violation.names) == ("m1", ("s1", "s2"))


def test_acknowledged_entry_is_not_reported_as_lost_if_the_new_coordinator_has_it():
    rule = AcknowledgedRule()
    assert [*rule.check(answered("s1", clock=39)), *rule.check(established("s2", clock=40, index=8))] == []


def test_later_acknowledged_entry_does_not_hide_a_lost_entry():
    rule = AcknowledgedRule()
    events = [answered("s1", clock=39, last=7), answered("s1", clock=45, last=8), established("s2", clock=40)]
    assert [violation.rule for event in events for violation in rule.check(event)] == ["acknowledged"]


def test_monitor_ignores_an_older_coordinator_reported_after_a_newer_one():
    rule = AcknowledgedRule()
    events = [established("s3", clock=20, index=8, epoch=3), answered("s1", clock=25), established("s2", clock=1000)]
    assert [violation for event in events for violation in rule.check(event)] == []


FIRST = established("s1", clock=1, index=2, epoch=1)


@pytest.mark.parametrize("late", [False, True], ids=["reported before the election", "reported after it"])
def test_missing_entry_of_an_earlier_epoch_is_reported_as_a_violation(late):
    """During an isolation, the Lamport clocks of the two sides drift apart."""
    rule = AcknowledgedRule()
    events = [FIRST, *[answered("s1", clock=900), established("s2", clock=40)][:: -1 if late else 1]]
    (violation,) = [violation for event in events for violation in rule.check(event)]
    assert (violation.message, violation.names, violation.values) == ("m1", ("s1", "s2"), (7, 6))


@pytest.mark.parametrize(
    "end",
    [
        RoleEnded(role="cluster", name="s1", reason="killed"),
        RoleChanged(role="server", name="s1", lane="s1", state="follower", epoch=2, reason="deposed"),
        LogDamaged(role="server", name="s1", first=1, last=2),
    ],
    ids=lambda event: type(event).__name__,
)
def test_monitor_allows_a_former_coordinator_to_answer_with_entries_of_later_epochs(end):
    rule = AcknowledgedRule()
    events = [FIRST, end, established("s2", clock=40), answered("s1", clock=900)]
    assert [violation for event in events for violation in rule.check(event)] == []
