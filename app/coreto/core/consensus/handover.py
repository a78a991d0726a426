"""Hands the role of coordinator over to a server of higher rank that has returned (replication.md §6.5).

Theory of operation. A returning server of higher rank starts as a follower. Once its log has kept up with the
coordinator for the *waiting time* (`stable`), it asks to take over. If the coordinator agrees, it accepts no new
commands, waits until the returning server has the coordinator's whole log on disk, and sends HANDOVER_NOW. The
returning server becomes a candidate, and voters promise its epoch although they still hear from a coordinator. If the
returning server crashes, the coordinator continues after `yield_time`.

A server that keeps crashing must not cause one election after another (H4). So its waiting time doubles each time the
server becomes coordinator, and each time it finds no majority after a handover. The waiting time returns to its default
when the server has been the coordinator for `DELAY_RESET_AFTER` seconds.
"""

from __future__ import annotations

from coreto.core.settings import Settings

LAG_MAX = 64
"""Maximum entries that the returning server may be behind."""
REQUEST_INTERVAL = 1.0
"""Seconds between two requests from the same server."""
DELAY_RESET_AFTER = 60.0
"""A server that was the coordinator for less than this many seconds must wait longer before it asks to take over
again."""
DELAY_MAX = 300.0
"""Maximum waiting time before a server asks for a handover, in seconds."""


class HandoverTarget:
    """The returning server's side of a handover."""

    def __init__(self, settings: Settings, stable: float) -> None:
        """`stable`: seconds to wait before we ask for a handover, as loaded from disk, or 0 for the default."""
        self._settings = settings
        self.stable = max(stable, settings.stable)
        """Seconds for which our log must keep up with the coordinator before we ask to take over."""
        self._equal_since = float("inf")
        self._waits = False
        self._ask_at = 0.0
        self._established_at = float("-inf")

    def follow(self) -> None:
        """Stop the timer for a handover, because we follow a new coordinator."""
        self._equal_since = float("inf")
        self._waits = False

    def begins_to_wait(self) -> bool:
        """Whether we begin to wait for a handover now, because our log has caught up with the coordinator's. True only
        once for each coordinator."""
        begins = not self._waits and self._equal_since < float("inf")
        self._waits |= begins
        return begins

    def heard(self, now: float, *, equal: bool) -> None:
        """Start the timer for a handover if our log has all committed entries (`equal`); otherwise stop the timer. A
        running timer is not restarted."""
        if not equal:
            self._equal_since = float("inf")
        elif self._equal_since == float("inf"):
            self._equal_since = now

    def wants(self, now: float) -> bool:
        """Whether to ask for a handover now. This does not compare the ranks: the caller must do that first."""
        if not self._settings.preempt or now < self._equal_since + self.stable or now < self._ask_at:
            return False
        self._ask_at = now + REQUEST_INTERVAL
        return True

    def deadline(self) -> float:
        """Return the earliest time at which `wants` can return True."""
        return max(self._equal_since + self.stable, self._ask_at) if self._settings.preempt else float("inf")

    def established(self, now: float) -> None:
        """We became the coordinator. Double the time that we wait before we ask to take over again, so that an unstable
        server does not cause one election after another."""
        self._established_at = now
        self._require_more()

    def failed(self) -> None:
        """No majority accepted us as the coordinator. Double the time that we wait before we ask again."""
        self._require_more()

    def has_lasted(self, now: float) -> bool:
        """Reset the waiting time before a handover if we have been the coordinator for long enough; return whether it
        was reset."""
        if now < self._established_at + DELAY_RESET_AFTER or self.stable == self._settings.stable:
            return False
        self.stable = self._settings.stable
        return True

    def _require_more(self) -> None:
        self.stable = min(self.stable * 2, DELAY_MAX)


class HandoverSource:
    """The coordinator's side of a handover."""

    def __init__(self, settings: Settings, since: float) -> None:
        self._settings = settings
        self._since = since
        self.successor = ""
        """Replica id of the server that is to take over, or an empty string if no handover is under way."""
        self._is_sent = False
        self._until = 0.0
        self._back_off: dict[str, float] = {}

    def start_if_allowed(self, successor: str, behind: int, now: float) -> bool:
        """Start a handover if the rules allow it (H2); return whether it started."""
        young = now < self._since + self._settings.min_tenure
        if self.successor or young or behind > LAG_MAX or now < self._back_off.get(successor, 0.0):
            return False
        self.successor = successor
        self._is_sent = False
        self._until = now + self._settings.yield_time
        return True

    def is_due(self, match: int, last: int) -> bool:
        """Whether the returning server has our whole log on disk, so that HANDOVER_NOW can be sent. True only once for
        each handover."""
        if not self.successor or self._is_sent or match < last:
            return False
        self._is_sent = True
        return True

    def tick(self, now: float) -> str:
        """Cancel a handover that took too long. Return the replica id of the server that asked for it, or an empty
        string if none was cancelled."""
        if not self.successor or now < self._until:
            return ""
        successor, self.successor = self.successor, ""
        self._back_off[successor] = now + self._settings.stable
        return successor
