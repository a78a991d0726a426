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
        self._last_message_at: dict[str, float] = {}

    def record_message(self, user: str, written_at: float) -> None:
        """Record the time of a user's message in Unix seconds; a future or missing time counts as now."""
        now = time.time()
        written_at = written_at if 0 < written_at <= now else now
        with self._lock:
            written_at = max(written_at, self._last_message_at.pop(user, 0.0))
            self._last_message_at[user] = written_at
            if len(self._last_message_at) > KEPT_MAX:
                del self._last_message_at[min(self._last_message_at, key=self._last_message_at.__getitem__)]

    def active(self) -> list[tuple[str, float]]:
        """Return the active users with the seconds since their last message, the most recently active first."""
        now = time.time()
        with self._lock:
            ages = [(user, max(0.0, now - written_at)) for user, written_at in self._last_message_at.items()]
        return sorted(((user, age) for user, age in ages if age <= ACTIVE_SECONDS), key=lambda entry: entry[1])
