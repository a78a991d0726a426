"""Faults as bands: simultaneous ones are combined, and each ends at its own time."""

from coreto.journal.events import FaultChanged, RoleEnded, RoleStarted
from coreto.views.picture.faults import describe_group, faults_of


def cut(source, target, at, *, on=True):
    """A cut from one role to another."""
    return FaultChanged(role="cluster", lane="cluster", fault="cut", source=source, target=target, time=at, on=on)


WAYS = (("s1", "s2"), ("s1", "s3"), ("s2", "s1"), ("s3", "s1"))


def test_partition_in_both_directions_is_drawn_as_one_fault():
    begun = [cut(*way, 10.0 + number / 1000) for number, way in enumerate(WAYS)]
    ended = [cut(*way, 20.0 + number / 1000, on=False) for number, way in enumerate(WAYS)]
    (fault,) = faults_of([*begun, *ended])
    assert (fault.begin, fault.end, fault.lane) == (10.0, 20.0, "")
    assert "s1" in fault.description
    assert "s2, s3" in fault.description
    assert "in both directions" in fault.description


def test_partition_that_has_not_ended_is_drawn_as_one_fault():
    (fault,) = faults_of([cut(*way, 10.0 + number / 1000) for number, way in enumerate(WAYS)])
    assert fault.end is None


def test_one_way_cut_is_not_described_as_a_cut_in_both_directions():
    assert "in both directions" not in describe_group([cut("s1", "s2", 1.0), cut("s1", "s3", 1.0)])


def test_fault_that_affects_all_links_equally_is_described_once():
    ways = [(one, other) for one in ("s1", "s2", "s3") for other in ("s1", "s2", "s3") if one != other]
    words = describe_group([cut(*way, 1.0) for way in ways])
    assert "s1, s2, s3 to each other" in words
    assert "in both directions" not in words


def test_role_is_down_between_its_exit_and_its_next_start():
    events = [
        RoleEnded(role="cluster", lane="cluster", name="s3", reason="killed", time=1.0),
        RoleStarted(role="cluster", lane="cluster", name="s3", time=5.0),
    ]
    (fault,) = faults_of(events)
    assert (fault.kind, fault.lane, fault.begin, fault.end) == ("down", "s3", 1.0, 5.0)


def test_pause_has_a_duration_and_a_clock_jump_has_none():
    skew = FaultChanged(role="cluster", lane="cluster", fault="skew", target="s1", amount=1.0, time=1.0)
    pause = [FaultChanged(role="cluster", lane="cluster", fault="pause", target="s2", time=t, on=t < 3) for t in (2, 4)]
    jump, stands = faults_of([skew, *pause])
    assert (jump.begin, jump.end) == (1.0, 1.0)
    assert (stands.lane, stands.begin, stands.end) == ("s2", 2, 4)


def lossy(kind, at, *, on, fault="drop"):
    """A loss of one kind of messages from s1 to s2."""
    return FaultChanged(role="cluster", fault=fault, kind=kind, source="s1", target="s2", time=at, on=on)


def test_simultaneous_faults_of_different_types_are_drawn_separately():
    events = [lossy("", at, on=at < 2, fault=fault) for at in (1.0, 2.0) for fault in ("cut", "drop")]
    assert [(fault.kind, fault.begin, fault.end) for fault in faults_of(events)] == [("cut", 1, 2), ("drop", 1, 2)]


def test_faults_for_different_kinds_of_messages_end_separately():
    events = [lossy(kind, at, on=at < 3) for kind, at in (("append", 1), ("call", 2), ("append", 3), ("call", 4))]
    assert [(fault.begin, fault.end) for fault in faults_of(events)] == [(1, 3), (2, 4)]
