"""Remembers which users were active recently."""

from __future__ import annotations

import threading
import time

ACTIVE_SECONDS = 600.0
"""Users who wrote something in the last ten minutes count as active."""
KEPT_MAX = 1_000
"""Maximum users remembered."""


class ActiveUsers:
    """The time of each user's last message."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._heard: dict[str, float] = {}

    def spoke(self, user: str, when: float) -> None:
        """Record the time of a user's message in Unix seconds; a future or missing time counts as now."""
        now = time.time()
        when = when if 0 < when <= now else now
        with self._lock:
            when = max(when, self._heard.pop(user, 0.0))
            self._heard[user] = when
            if len(self._heard) > KEPT_MAX:
                del self._heard[min(self._heard, key=self._heard.__getitem__)]

    def active(self) -> list[tuple[str, float]]:
        """Return the active users with the seconds since their last message, the most recently active first."""
        now = time.time()
        with self._lock:
            silent = [(user, max(0.0, now - when)) for user, when in self._heard.items()]
        return sorted(((user, age) for user, age in silent if age <= ACTIVE_SECONDS), key=lambda item: item[1])
