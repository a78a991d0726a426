"""Measures what a write would wait for at this server: its disk, its processor and its links (replication.md §6.6)."""

from __future__ import annotations

from collections import deque
from math import inf
from statistics import median_low

from coreto.wire.vitals import Vitals

FRESH_SECONDS = 3.0
"""A round trip, and a peer's vitals, count for this long."""
PEER_SAMPLES = 5
BROKER_SAMPLES = 20


class OwnDelays:
    """The delays of this machine, as of the latest round.

    A starved process cannot time its requests, because they wait unseen in its sockets. But it knows how long it meant
    to sleep, and so by how much it woke too late.
    """

    def __init__(self, sleep_max: float) -> None:
        """`sleep_max`: the longest time for which a healthy server sleeps."""
        self.disk_seconds = 0.0
        """The quickest sync of the latest round that had one. A longer one may just have had more to write."""
        self.processor_seconds = 0.0
        """The longest time for which the server stood still, not counting its syncs."""
        self.synced_at = -inf
        self._sleep_max = sleep_max
        self._quickest_sync = inf
        self._longest_stop = 0.0
        self._sync_seconds_since_wake = 0.0

    @property
    def seconds(self) -> float:
        return max(self.disk_seconds, self.processor_seconds)

    def on_wake(self, gap: float) -> None:
        """`gap`: the seconds since the previous iteration began."""
        if gap > self._sleep_max:
            stop = gap - self._sleep_max - self._sync_seconds_since_wake
            self._longest_stop = max(self._longest_stop, stop)
        self._sync_seconds_since_wake = 0.0

    def on_sync(self, seconds: float) -> None:
        self._quickest_sync = min(self._quickest_sync, seconds)
        self._sync_seconds_since_wake += seconds

    def end_round(self, now: float) -> None:
        if self._quickest_sync < inf:
            self.disk_seconds = self._quickest_sync
            self.synced_at = now
        self.processor_seconds = self._longest_stop
        self._quickest_sync = inf
        self._longest_stop = 0.0


class RoundTrips:
    """The latest round trips on one link."""

    def __init__(self, samples_max: int) -> None:
        self._samples: deque[float] = deque(maxlen=samples_max)
        self._answered_at = -inf

    def on_reply(self, sent_at: float, now: float) -> None:
        if not self.recent(now):
            self._samples.clear()
        self._samples.append(max(0.0, now - sent_at))
        self._answered_at = now

    def recent(self, now: float) -> list[float]:
        """Return them in seconds, oldest first; none if the link has become silent."""
        return list(self._samples) if now < self._answered_at + FRESH_SECONDS else []


class PeerDelays:
    """The round trips to the other voters, and the vitals that they have sent."""

    def __init__(self) -> None:
        self._round_trips: dict[str, RoundTrips] = {}
        self._vitals: dict[str, tuple[Vitals, float]] = {}

    def on_vitals(self, peer: str, vitals: Vitals, now: float) -> None:
        self._vitals[peer] = (vitals, now)

    def on_pong(self, peer: str, sent_at: float, now: float) -> None:
        self._round_trips.setdefault(peer, RoundTrips(PEER_SAMPLES)).on_reply(sent_at, now)

    def heard(self, now: float) -> dict[str, Vitals]:
        """Return the fresh vitals, by replica id."""
        return {peer: vitals for peer, (vitals, time) in self._vitals.items() if now < time + FRESH_SECONDS}

    def acknowledgement_seconds(self, now: float) -> dict[str, float]:
        """Return how long an acknowledgement would take, for each voter that we reach both ways."""
        seconds = {}
        for peer, vitals in self.heard(now).items():
            round_trips = self._round_trips[peer].recent(now) if peer in self._round_trips else []
            if round_trips:
                seconds[peer] = max(median_low(round_trips), vitals.own_seconds)
        return seconds
