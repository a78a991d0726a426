"""A cluster with injected clock errors."""

import time
from collections.abc import Iterable, Mapping

from coreto.faults.roles import Drift, Skew
from coreto.journal.events import ClockRound, FaultChanged
from tests.support.fault_harness import FaultHarness
from tests.support.truth import Truth
from tests.support.waiting import wait_until

SKEWS = {"s1": -4.0, "s2": 0.0, "s3": 7.0}
"""Injected jumps, in seconds."""
DRIFTS = {"s1": 300.0, "s2": 0.0, "s3": -300.0}
"""Injected drifts, in parts per million."""
LIE_SECONDS = 3600.0
ROUNDS_SECONDS = 60.0
TOGETHER_SECONDS = 20.0
"""Maximum seconds until the corrections of two rounds are complete: the largest slew takes 3 s."""


class Skewed:
    """Injects clock errors, and computes the true error of each clock."""

    def __init__(self, harness: FaultHarness) -> None:
        self.harness = harness
        self.names = tuple(harness.servers)
        self.set_at = 0.0
        """When the last injected error was in force, in Unix seconds."""

    def set_wrong(self, skews: Mapping[str, float], drifts: Mapping[str, float] | None = None) -> None:
        """Inject jumps and drifts."""
        for name, ppm in (drifts or {}).items():
            self.harness.do(Drift(name, ppm))
        for name, seconds in skews.items():
            self.harness.do(Skew(name, seconds))
        # The journal's time is finer than a clock that moves in steps, and so may be ahead of it.
        self.set_at = max(time.time(), self.injected_at())

    def injected_at(self) -> float:
        """Return the time that the journal gives to the last injected error."""
        return max(event.time for event in self.harness.control.events() if isinstance(event, FaultChanged))

    def truth(self) -> Truth:
        """Return the true errors until now."""
        return Truth(self.harness.control.events(), self.names)

    def wait_rounds(self, count: int) -> list[ClockRound]:
        """Wait for this many complete clock rounds since the last injected error; requests start them sooner."""

        def are_complete() -> bool:
            self.harness.client.users()
            return len(self.truth().rounds(self.set_at)) >= count

        wait_until(are_complete, f"{count} rounds", ROUNDS_SECONDS)
        return self.truth().rounds(self.set_at)

    def wait_together(self, rounds: Iterable[ClockRound], names: Iterable[str] = ()) -> float:
        """Wait until the corrections of these rounds are complete; return the difference between the clocks."""
        servers = tuple(names) or self.names
        allowed = self.truth().allowed(rounds, servers)
        wait_until(lambda: self.truth().apart(time.time(), servers) <= allowed, "clocks are together", TOGETHER_SECONDS)
        return self.truth().apart(time.time(), servers)
