"""Gives slow servers more time (replication.md §6.1, E7).

Theory of operation. With fixed time-outs, servers on an overloaded computer would never elect a coordinator: each
attempt would end before its answers arrive. So a late answer doubles the time-outs (Chandra and Toueg 1996, §9.1). A
server that is down sends no late answers, so its failure is still noticed quickly.

An interruption that has ended says nothing about speed. A cut that loses messages causes no late answers. A pause, or a
cut that TCP survives, causes many at once. None of them counts if the first is too late for any time-out.
"""

from __future__ import annotations

DOUBLINGS_MAX = 2
"""A time-out becomes at most 2 ** DOUBLINGS_MAX times as long."""
RECOVERY_INTERVAL = 60.0
"""Seconds without a late answer after which one doubling is undone."""
OVERDUE_MAX = 4.0
"""An answer that misses its time-out by more seconds than this ends an outage: no time-out would be long enough."""


class TimeoutBackoff:
    """Lengthens the time-outs of elections, candidacies and coordinators while servers are slow."""

    def __init__(self) -> None:
        self._doublings = 0
        self._late_at = 0.0
        self._outage_until = float("-inf")

    def on_late_reply(self, expired_at: float, now: float) -> None:
        """Lengthen the next time-outs, because an answer arrives now whose time-out ended at `expired_at`."""
        if now - expired_at > OVERDUE_MAX:
            self._outage_until = now
        elif expired_at > self._outage_until:
            self._doublings = min(self._doublings_at(now) + 1, DOUBLINGS_MAX)
            self._late_at = now

    def factor(self, now: float) -> int:
        """Return the factor by which a time-out that begins now is lengthened."""
        return 2 ** self._doublings_at(now) if self._doublings else 1

    def _doublings_at(self, now: float) -> int:
        return max(0, self._doublings - int(max(0.0, now - self._late_at) / RECOVERY_INTERVAL))
