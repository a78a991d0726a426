"""The record of a running check, and the waits for entries in it."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from typing import NamedTuple

import msgspec

from coreto.teaching.scenarios.stage import StallMeter
from coreto.texts import _
from coreto.tools.check.program_record import Act, AnyHappening, Ended, Exchange, Message, Printed
from coreto.tools.check.programs.cpu_deadlines import Patience

LOOK_SECONDS = 0.03
"""Seconds between two polls of the record at the beginning of a wait. They grow to `LOOK_SECONDS_MAX`."""
LOOK_SECONDS_MAX = 0.2
BUSY_SHARE = 0.1
"""The computer counts as busy if programs waited for a CPU during more than this share of the time."""
PRINTED_MAX = 2_000_000
"""Maximum characters of output that are kept."""
HAPPENINGS_MAX = 50_000
"""Maximum entries of a record."""
WAIT_MIN = 4.0
"""However small `--patience` is, a wait is not shortened below this many seconds."""
LASTING = ("started", "copy")
"""Actions that stay true if their step is repeated."""


class _StepStart(NamedTuple):
    entry_count: int = 0
    time: float = 0.0
    stalled_seconds: float = 0.0


class StuckError(Exception):
    """Raised if the check cannot go on; the message gives the reason."""


class Recorder:
    """The record of a check, written by several threads."""

    def __init__(self, meter: StallMeter, patience: float = 1.0, *, keeps_output: bool = True) -> None:
        """`patience` is the factor for `allowed`. `keeps_output`: whether the rules need what programs print."""
        self.meanwhile: Callable[[], None] = lambda: None
        """Called again and again during every wait."""
        self._factor = patience
        self._keeps_output = keeps_output
        self._meter = meter
        self._began = time.monotonic()
        self._happenings: list[AnyHappening] = []
        self._printed = 0
        self._lock = threading.Lock()
        self._step_start = _StepStart()

    @property
    def now(self) -> float:
        """Seconds since the start of the check."""
        return time.monotonic() - self._began

    def note(self, entry: AnyHappening) -> None:
        """Add an entry to the record, with the current time."""
        if isinstance(entry, Printed) and not self._keeps_output:
            return
        with self._lock:
            if isinstance(entry, Printed):
                self._printed += len(entry.text)
            if not self._is_full or isinstance(entry, Act | Ended):
                self._happenings.append(msgspec.structs.replace(entry, time=self.now))

    @property
    def _is_full(self) -> bool:
        return self._printed > PRINTED_MAX or len(self._happenings) >= HAPPENINGS_MAX

    def act(self, name: str, evidence: tuple[Message, ...] = (), /, **details: str) -> Act:
        """Record an action of the checker."""
        action = Act(time=self.now, name=name, words=details, evidence=evidence)
        self.note(action)
        return action

    def exchange(self) -> Exchange:
        """Return the record so far."""
        with self._lock:
            return Exchange(tuple(self._happenings))

    def excuse(self, since: float) -> None:
        """Mark the entries since this time as `excused`, except the program's own messages to other roles."""
        with self._lock:
            for index, entry in enumerate(self._happenings):
                if entry.time >= since and not (isinstance(entry, Message) and entry.hop in ("proxy", "reference")):
                    self._happenings[index] = msgspec.structs.replace(entry, excused=True)

    def begin_step(self) -> None:
        """Mark the beginning of a step, for `drop_step` and `was_busy`."""
        self._step_start = _StepStart(len(self._happenings), self.now, self._meter.seconds)

    def drop_step(self) -> None:
        """Remove what the checker has concluded in the current step. The messages stay: they were really sent."""
        with self._lock:
            first = self._step_start.entry_count
            self._happenings[first:] = [
                entry for entry in self._happenings[first:] if not isinstance(entry, Act) or entry.name in LASTING
            ]

    @property
    def was_busy(self) -> bool:
        """Whether the computer has been busy during the current step (see `BUSY_SHARE`)."""
        stalled_seconds = self._meter.seconds - self._step_start.stalled_seconds
        return stalled_seconds > BUSY_SHARE * (self.now - self._step_start.time)

    @property
    def machine_time(self) -> float:
        """Seconds since the start of the check, not counting the time lost because the computer was busy."""
        return self.now - self._meter.extension

    def wait(self, seconds: float, condition: Callable[[Exchange], object]) -> bool:
        """Wait until `condition` returns a true value; return False if that takes too long. Raise `TooSlowError` if the
        computer is too busy."""
        deadline = self.patience(seconds)
        started_at = self.now
        while True:
            is_over = deadline.is_over
            self.meanwhile()
            if condition(self.exchange()):
                return True
            if self._is_full:
                raise StuckError(_("The program printed or sent more than the checker can record."))
            if is_over:
                return False
            time.sleep(min(LOOK_SECONDS + (self.now - started_at) / 20, LOOK_SECONDS_MAX))

    def allowed(self, seconds: float) -> float:
        """Return the length of a wait that the assignment leaves open."""
        return max(min(seconds, WAIT_MIN), seconds * self._factor)

    def at_least(self, seconds: float) -> float:
        """Return the length of a wait for a start or a reply, which a small `--patience` does not shorten."""
        return max(seconds, seconds * self._factor)

    def patience(self, seconds: float) -> Patience:
        """Return a deadline that is extended while the computer is busy."""
        return Patience(seconds, self._meter)

    def pause(self, seconds: float) -> None:
        self.wait(seconds, lambda _record: False)
