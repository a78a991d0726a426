"""The effect of each fault between roles, as both ends of a link report it, and its end."""

import time
from collections import Counter
from collections.abc import Callable, Iterator

import pytest

from coreto.faults.active import describe_active_faults
from coreto.faults.links import AnyLinkFault, Delay, Drop, Duplicate, Heal, Inject, Partition, Reorder
from coreto.journal.events import Received, Sent
from tests.support.fault_harness import FaultHarness, fault_harness
from tests.support.variants import marked
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

KIND = "append"
"""A message that a coordinator sends all the time."""
DELAY = 0.2
LEAST = 5
"""Number of messages that a check needs."""
SECONDS = 20.0


class Way:
    """The appends from the coordinator to one follower."""

    def __init__(self, harness: FaultHarness) -> None:
        self.harness = harness
        self.source = harness.coordinator()
        self.target, self.other = (name for name in harness.servers if name != self.source)
        self.since = time.time()

    def begin(self) -> None:
        """Check only messages from now on."""
        self.since = time.time()

    def ends(self, target: str = "") -> tuple[list[Sent], list[Received]]:
        """Return the messages sent since then, and those that arrived."""
        target = target or self.target
        events = self.harness.control.events(traffic=True)
        sent = [e for e in events if isinstance(e, Sent) and (e.lane, e.peer, e.kind) == (self.source, target, KIND)]
        sent = [event for event in sent if event.time > self.since]
        names = {event.message for event in sent}
        arrived = [e for e in events if isinstance(e, Received) and e.lane == target and e.message in names]
        return sent, arrived

    def counts(self, target: str = "") -> list[int]:
        """Return how often each message arrived, without the last ones, which may be on their way."""
        sent, arrived = self.ends(target)
        found = Counter(event.message for event in arrived)
        return [found[event.message] for event in sent if event.time < time.time() - 3 * DELAY]


@pytest.fixture
def chatty(kind: str) -> Iterator[FaultHarness]:
    """A cluster whose journal holds every message."""
    with fault_harness(kind, detailed=True) as harness:
        harness.write()
        yield harness


def are_lost(way: Way) -> bool:
    """Whether no message arrives."""
    counts = way.counts()
    return len(counts) >= LEAST and not any(counts)


def are_lost_in_part(way: Way) -> bool:
    """Whether some messages arrive and some do not."""
    return {0, 1} <= set(way.counts())


def are_doubled(way: Way) -> bool:
    """Whether every message arrives twice."""
    counts = way.counts()
    return len(counts) >= LEAST and set(counts) == {2}


def are_late(way: Way) -> bool:
    """Whether every message is delayed by the given time."""
    sent, arrived = way.ends()
    left = {event.message: event.time for event in sent}
    return len(arrived) >= LEAST and all(event.time - left[event.message] >= 0.9 * DELAY for event in arrived)


def are_overtaken(way: Way) -> bool:
    """Whether messages arrive out of order."""
    sent, arrived = way.ends()
    order = [event.message for event in sent]
    places = [order.index(event.message) for event in arrived]
    return places != sorted(places)


def are_well(way: Way, target: str = "") -> bool:
    """Whether each message arrives once."""
    counts = way.counts(target)[-LEAST:]
    return len(counts) == LEAST and set(counts) == {1}


Faults = tuple[AnyLinkFault, ...]
EFFECTS: dict[str, tuple[Callable[[str], Faults], Callable[[Way], bool]]] = {
    "cut": (lambda way: Partition.read(f"{way} --kind {KIND}"), are_lost),
    "drop": (lambda way: Drop.read(f"{way} 100% --kind {KIND}"), are_lost),
    "drop some": (lambda way: Drop.read(f"{way} 50% --kind {KIND}"), are_lost_in_part),
    "duplicate": (lambda way: Duplicate.read(f"{way} 100% --kind {KIND}"), are_doubled),
    "delay": (lambda way: Delay.read(f"{way} {DELAY * 1000:g}ms --kind {KIND}"), are_late),
    "reorder": (lambda way: Reorder.read(f"{way} 50% --kind {KIND}"), are_overtaken),
}


@pytest.mark.parametrize(
    "name", marked(EFFECTS, pytest.mark.nightly("CI has the other effects in effects/test_effects.py"), but=["cut"])
)
def test_each_fault_affects_one_kind_of_message_in_one_direction_until_it_is_healed(chatty: FaultHarness, name):
    read, is_so = EFFECTS[name]
    way = Way(chatty)
    chatty.do(Inject(read(f"{way.source} -> {way.target}")))
    ((where, what),) = describe_active_faults(chatty.control.in_force())
    assert where == f"{way.source} → {way.target}"
    assert KIND in what
    way.begin()
    wait_until(lambda: is_so(way), f"messages suffer from {name}", SECONDS)
    wait_until(lambda: are_well(way, way.other), "the other follower hears all once", SECONDS)
    chatty.do(Heal())
    assert describe_active_faults(chatty.control.in_force()) == []
    healed = Way(chatty)
    wait_until(lambda: are_well(healed), f"messages arrive after {name}", SECONDS)
