"""Injected faults in the journal: their start and end, and no refused ones."""

import pytest

from coreto.faults.links import Delay, Heal, Inject, Partition
from coreto.faults.roles import Drift, FillDisk, Kill, Pause, Restart, Resume, Skew, SlowDisk
from coreto.journal.event import Event
from coreto.journal.events import FaultChanged
from coreto.launcher.admin.injector import FaultInjector
from coreto.launcher.admin.requests import RequestRefusedError
from tests.launcher.admin.fake_roles import World

CUT = Partition("s1", "s2")
DELAY = Delay("s1", "s2", seconds=0.2, spread=0.05)


class Noted(World):
    """An injector that records its events."""

    def __init__(self):
        super().__init__()
        self.events: list[Event] = []
        self.injector = FaultInjector(
            self.roles, lambda: ["s1", "s2", "s3"], self.start, lambda name: None, lambda name: None, self.events.append
        )

    def told(self, *requests):
        """Return the events of these requests: fault, link, and whether it starts."""
        for request in requests:
            self.ask(request)
        return [(e.fault, e.source, e.target, e.on) for e in self.events if isinstance(e, FaultChanged)]


@pytest.mark.parametrize(
    ("request_", "expected"),
    [
        (Kill("s1"), ("kill", "", "s1", True)),
        (Kill("s1", "mid-batch"), ("kill", "", "s1", True)),
        (Restart("s1"), ("restart", "", "s1", True)),
        (Pause("s1"), ("pause", "", "s1", True)),
        (SlowDisk("s1", 0.5), ("slow_disk", "", "s1", True)),
        (SlowDisk("s1", 0.0), ("slow_disk", "", "s1", False)),
        (FillDisk("s1"), ("fill_disk", "", "s1", True)),
        (Skew("s1", -4.0), ("skew", "", "s1", True)),
        (Drift("s1", 300.0), ("drift", "", "s1", True)),
    ],
)
def test_role_fault_is_recorded(request_, expected):
    world = Noted()
    assert world.told(request_) == [expected]


def test_start_and_end_of_a_link_fault_are_recorded():
    world = Noted()
    told = world.told(Inject((CUT,)), Inject((DELAY,)), Heal())
    assert told == [
        ("cut", "s1", "s2", True),
        ("delay", "s1", "s2", True),
        ("cut", "s1", "s2", False),
        ("delay", "s1", "s2", False),
    ]
    delayed = world.events[1]
    assert isinstance(delayed, FaultChanged)
    assert (delayed.amount, delayed.spread) == (0.2, 0.05)


def test_pause_fault_ends_when_the_role_is_resumed():
    assert Noted().told(Pause("s1"), Resume("s1"))[-1] == ("pause", "", "s1", False)


@pytest.mark.parametrize("request_", [Kill("nobody"), Skew("broker", 1.0), Inject((Partition("s1", "x"),))])
def test_refused_request_for_a_fault_is_not_reported_as_an_event(request_):
    world = Noted()
    with pytest.raises(RequestRefusedError):
        world.ask(request_)
    assert world.events == []
