"""Sends our time to the coordinator in each clock round, and applies the correction.

Repeated, delayed or reordered messages must not correct the same error twice. So rounds are ordered by (epoch, number).
The server ignores requests from rounds older than the latest one that it answered. It applies a correction only once,
and only if the correction belongs to that round.
"""

from __future__ import annotations

import math
from collections import deque
from typing import Any

from coreto.core.application_clock import PPM, CorrectionKind
from coreto.core.consensus.context import Context
from coreto.core.consensus.replica import Replica
from coreto.journal.events import ClockCorrected
from coreto.wire.log import EPOCH_ZERO, Epoch
from coreto.wire.peer import ClockAdjust, ClockReply, ClockRequest

DRIFT_ROUNDS = 12
"""Number of corrections from which the drift is computed."""
DRIFT_SECONDS_MIN = 10.0
"""Minimum seconds over which a drift is computed."""

Tag = tuple[Epoch, int]
"""Epoch and number of a round."""


class ClockFollower:
    """Answers clock requests from the coordinator and corrects the clock of one server."""

    def __init__(self, context: Context, replica: Replica) -> None:
        self._name = context.identity.name
        self._replica = replica
        self._outbox = context.outbox
        self._clock = context.clock
        self._last_answered: Tag = (EPOCH_ZERO, 0)
        self._last_corrected: Tag = (EPOCH_ZERO, 0)
        self._corrections: deque[tuple[float, float]] = deque(maxlen=DRIFT_ROUNDS)
        self._how: CorrectionKind | None = None
        self._round_trip = self._error = 0.0

    def on_ask(self, message: ClockRequest, now: float) -> None:
        """Send our time to the coordinator. Ignore requests from earlier rounds or epochs (replication.md §11)."""
        tag = (message.epoch, message.round)
        if message.epoch < self._replica.epoch or tag < self._last_answered or tag <= self._last_corrected:
            return
        self._last_answered = tag
        self._outbox.send(
            message.sender,
            ClockReply(
                epoch=message.epoch, round=message.round, attempt=message.attempt, time=self._clock.read_corrected(now)
            ),
        )

    def jumped(self) -> None:
        """Ignore corrections that were computed before the clock jumped."""
        self._last_corrected = max(self._last_corrected, self._last_answered)

    def on_adjust(self, message: ClockAdjust, now: float) -> None:
        """Apply a correction if it belongs to the latest round that we answered."""
        tag = (message.epoch, message.round)
        if message.epoch < self._replica.epoch or tag != self._last_answered or tag <= self._last_corrected:
            return
        if math.isfinite(message.seconds):
            self.correct(now, tag, message.seconds, message.round_trip, message.error)

    def correct(self, now: float, tag: Tag, seconds: float, round_trip: float = 0.0, error: float = 0.0) -> None:
        """Correct our clock by `seconds`."""
        self._last_corrected = tag
        self._round_trip, self._error = round_trip, error
        if seconds:
            self._how = self._clock.correct(now, seconds)
            (epoch, number) = tag
            self._outbox.report(
                ClockCorrected(
                    role="server",
                    name=self._name,
                    epoch=epoch.counter,
                    round=number,
                    seconds=seconds,
                    how=self._how,
                )
            )
            if self._how == "step":
                self._corrections.clear()
        self._corrections.append((now, seconds))

    def status(self, now: float) -> dict[str, Any]:
        """Return the state of this clock, for the reply to a `status` request."""
        data: dict[str, Any] = {"time": self._clock.read(now)}
        if self._corrections:
            at, seconds = self._corrections[-1]
            data |= {
                "clock_offset": 0.0 - seconds,
                "clock_drift": self._drift(),
                "clock_round_trip": self._round_trip,
                "clock_error": self._error,
                "clock_adjustment": seconds,
                "clock_how": self._how or "",
                "clock_age": now - at,
            }
        return data

    def _drift(self) -> float | None:
        """Return our drift relative to the agreed time, in ppm, or None if it is too early to compute it."""
        (first, _), (last, _) = self._corrections[0], self._corrections[-1]
        if last - first < DRIFT_SECONDS_MIN:
            return None
        gained = -sum(seconds for at, seconds in self._corrections if at > first)
        return gained / (last - first) / PPM
