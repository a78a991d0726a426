"""Estimates when a request arrived, if the broker's process was suspended.

The time limit of a request counts from its arrival. While the broker is suspended, requests wait in its socket, and
their clients are already counting. If the broker gave them the whole limit, it would reply after the clients have
given up.
"""

from __future__ import annotations

from math import inf

from coreto.core.settings import Settings

SUSPENDED_HEARTBEATS = 5
"""After a gap of this many heartbeat intervals, the broker assumes that it was suspended."""
BACKLOG_SECONDS = 0.2
"""Seconds for which delayed requests may arrive after a suspension."""


class SuspensionDetector:
    """Notices long gaps between two iterations of the broker's loop."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._last_iteration_at = inf
        self._suspended_at = inf
        self._backlog_until = -inf

    def on_iteration(self, now: float, *, has_servers: bool) -> None:
        # The heartbeats of a server cause at least three iterations a second. Without a server, a gap means nothing.
        if has_servers and now - self._last_iteration_at > SUSPENDED_HEARTBEATS * self._settings.heartbeat:
            self._suspended_at = self._last_iteration_at
            self._backlog_until = now + BACKLOG_SECONDS
        self._last_iteration_at = now

    def arrival_time(self, now: float, *, has_servers: bool) -> float:
        """Return when a request that is read at `now` may have arrived. There is always time left to send one copy."""
        if now != self._last_iteration_at:
            self.on_iteration(now, has_servers=has_servers)
        if now >= self._backlog_until:
            return now
        return max(self._suspended_at, now - self._settings.broker_budget + self._settings.copy_left_min)
