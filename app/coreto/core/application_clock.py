"""The application clock of a server: monotonic clock + offset + drift (architecture.md §6).

Users see this clock, messages are stored with its time, and Berkeley corrects it. No timer and no safety rule depends
on it.

A large correction steps the clock: it jumps. A small one slews it: the clock runs a little faster or slower for a
while, and never goes backwards (Gusella & Zatti 1989, §3).

The monotonic clock stops while a laptop sleeps, and ignores changes of the computer's time. So if the wall clock has
jumped, this clock is shifted by the same amount (`follow_wall_clock`).
"""

from __future__ import annotations

import math
from typing import Literal

STEP_FROM = 0.128
"""Corrections above this many seconds step the clock, as in ntpd (protocol.md §5)."""
SLEW_RATE = 0.05
"""Seconds of correction per second. The largest slew ends before the next round of an idle cluster."""
JUMP_FROM = STEP_FROM
"""Smaller jumps of the wall clock, in seconds, are ignored."""
PPM = 1e-6

CorrectionKind = Literal["step", "slew"]


class ApplicationClock:
    """The application clock of a server. Its methods `skew` and `drift` inject faults."""

    def __init__(self, offset: float, drift: float = 0.0) -> None:
        """`offset`: Unix time minus monotonic time, in seconds. `drift`: seconds gained per second."""
        self._offset = offset
        self._wall = offset
        """Wall clock minus monotonic clock when `follow_wall_clock` last accepted a change."""
        self._uncorrected_skew = 0.0
        self._rate = drift
        self._rate_since = 0.0
        self._slew = 0.0
        self._slew_since = 0.0

    def read(self, now: float) -> float:
        """Convert the monotonic time `now` to the time of this clock, in Unix seconds."""
        # Add the small terms first: Unix seconds have a resolution of 0.25 µs, and rounding must not turn the clock
        # back.
        return self._offset + (now + self._drifted(now) + self._slewed(now))

    def read_corrected(self, now: float) -> float:
        """Return the time as if the current correction were complete. The Berkeley algorithm uses this time."""
        return self._offset + (now + self._drifted(now) + self._slew)

    def follow_wall_clock(self, now: float, wall: float) -> float:
        """Shift this clock if the wall clock has jumped; return the shift in seconds.

        `wall`: the wall clock at `now`, in Unix seconds.
        """
        jump = wall - now - self._wall
        if abs(jump) < JUMP_FROM:
            return 0.0
        self._wall += jump
        behind = wall - (self.read_corrected(now) - self._uncorrected_skew)
        if abs(behind) <= abs(behind - jump):
            return 0.0  # Berkeley has already corrected this error
        self._offset += jump
        return jump

    def distance_from_wall(self, now: float, time: float) -> float:
        """Return the difference in seconds between `time` and the wall clock at `now`."""
        return abs(time - self._wall - now)

    # Changes on request.

    def set(self, now: float, time: float) -> None:
        """Set the clock to `time` at `now`, and cancel the current correction."""
        self._slew = self._uncorrected_skew = 0.0
        self._offset += time - self.read(now)

    def adjust(self, seconds: float) -> None:
        """Shift the clock by `seconds` immediately."""
        self._offset += seconds

    def correct(self, now: float, seconds: float) -> CorrectionKind:
        """Correct the clock by `seconds`, in addition to the current correction. Return `step` if the clock jumps, or
        `slew` if it is corrected gradually."""
        if abs(self._uncorrected_skew + seconds) < abs(self._uncorrected_skew) / 2:
            self._uncorrected_skew = 0.0
        wanted = self._slew - self._slewed(now) + seconds
        self._offset += self._slewed(now)
        if abs(wanted) > STEP_FROM:
            self._offset += wanted
            self._slew = 0.0
            return "step"
        self._slew, self._slew_since = wanted, now
        return "slew"

    # Injected faults.

    def skew(self, seconds: float) -> None:
        """Inject an error of `seconds`, in addition to earlier injected errors."""
        self._uncorrected_skew += seconds
        self._offset += seconds

    def drift(self, now: float, ppm: float) -> None:
        """Inject a drift: from `now` on, the clock gains `ppm` microseconds per second."""
        self._offset += self._drifted(now)
        self._rate, self._rate_since = ppm * PPM, now

    def _drifted(self, now: float) -> float:
        return self._rate * (now - self._rate_since)

    def _slewed(self, now: float) -> float:
        if not self._slew:
            return 0.0
        done = SLEW_RATE * max(now - self._slew_since, 0.0)
        return self._slew if done >= abs(self._slew) else math.copysign(done, self._slew)
