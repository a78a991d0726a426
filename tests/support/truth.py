"""The true error of every clock of a cluster on one machine, from injected errors and reported corrections.

No clock is read. All servers run on one machine, so their clocks are correct at the start. From then on, the error is
the sum of the injected jumps and drifts minus the corrections in the journal.
"""

import itertools
import math
from collections.abc import Iterable, Sequence

from coreto.core.application_clock import PPM, SLEW_RATE
from coreto.core.clocks.average import ADJUST_MIN
from coreto.core.clocks.clock_poll import ROUND_TRIP_GOOD
from coreto.journal.events import ClockCorrected, ClockRound, Event, FaultChanged

TOGETHER = 0.020
"""Maximum difference between clocks on a good network, in seconds."""
GRID_SECONDS = 0.05
"""Seconds between two moments at which the clocks are compared."""


class TrueClock:
    """One clock, with its difference to the machine's clock at any moment."""

    def __init__(self, events: Sequence[Event], name: str) -> None:
        """`events`: all events since the start of the server, in order."""
        injected = [event for event in events if isinstance(event, FaultChanged) and event.target == name]
        self._skews = [event for event in injected if event.fault == "skew"]
        self._drifts = [event for event in injected if event.fault == "drift"]
        self._corrections = [event for event in events if isinstance(event, ClockCorrected) and event.name == name]

    def error(self, moment: float) -> float:
        """Return how far it is ahead at a moment, in Unix seconds of the machine; in seconds."""
        return self._skewed(moment) + self._drifted(moment) + self._corrected(moment)

    def _skewed(self, moment: float) -> float:
        return sum(event.amount for event in self._skews if event.time <= moment)

    def _drifted(self, moment: float) -> float:
        ends = [*(event.time for event in self._drifts[1:]), math.inf]
        spans = (max(0.0, min(moment, end) - e.time) * e.amount for e, end in zip(self._drifts, ends, strict=False))
        return sum(spans) * PPM

    def _corrected(self, moment: float) -> float:
        """Add the corrections: a step at once, and a slew gradually, with its rest in the next one."""
        applied = pending = 0.0
        since = -math.inf
        for event in self._corrections:
            if event.time > moment:
                break
            part = _slewed(pending, event.time - since)
            applied = applied + part
            pending = pending - part + event.seconds
            since = event.time
            if event.how == "step":
                applied = applied + pending
                pending = 0.0
        return applied + _slewed(pending, moment - since)


class Truth:
    """All clocks of a cluster, from a complete journal."""

    def __init__(self, events: Iterable[Event], names: Sequence[str]) -> None:
        self.events = sorted(events, key=lambda event: event.time)
        self.clocks = {name: TrueClock(self.events, name) for name in names}

    def apart(self, moment: float, names: Iterable[str]) -> float:
        """Return by how much these clocks differ at a moment."""
        errors = [self.clocks[name].error(moment) for name in names]
        return max(errors) - min(errors)

    def worst(self, begin: float, end: float, names: Sequence[str]) -> float:
        """Return by how much these clocks differ at most between two moments."""
        count = int((end - begin) / GRID_SECONDS)
        grid = (begin + number * GRID_SECONDS for number in range(count + 1))
        return max(self.apart(moment, names) for moment in itertools.chain(grid, [end]))

    def rounds(self, begin: float = 0.0, end: float = math.inf) -> list[ClockRound]:
        """Return the comparisons in which everybody was read and a majority agreed, between two moments."""
        agreed_rounds = [e for e in self.events if isinstance(e, ClockRound) and e.agreed and begin <= e.time <= end]
        return [event for event in agreed_rounds if all(row.error is not None for row in event.clocks)]

    def allowed(self, rounds: Iterable[ClockRound], names: Sequence[str]) -> float:
        """Return the permitted difference after these rounds: more than the goal only if the readings were poor."""
        return max(map(_allowed, rounds, itertools.repeat(names)), default=TOGETHER)


def liars(rounds: Iterable[ClockRound]) -> set[str]:
    """Return the servers whose clocks these rounds ignored, because they disagree with the majority."""
    return {row.name for event in rounds for row in event.clocks if row.left_out == "disagrees"}


def _allowed(event: ClockRound, names: Sequence[str]) -> float:
    rows = [row for row in event.clocks if row.name in names]
    if all((row.round_trip or 0.0) <= ROUND_TRIP_GOOD / 2 for row in rows):
        return TOGETHER
    two_largest_errors = sorted(row.error or 0.0 for row in rows)[-2:]
    return max(TOGETHER, 2 * (sum(two_largest_errors) + 2 * ADJUST_MIN))


def _slewed(pending: float, seconds: float) -> float:
    return math.copysign(min(abs(pending), SLEW_RATE * seconds), pending) if pending else 0.0
