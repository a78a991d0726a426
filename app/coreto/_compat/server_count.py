"""`core.client.server_count` from 0.14.0, which guesses from the replies to rounds of reads (*probes*) whether a broker
has several servers. Coreto's client sends no probes."""

from __future__ import annotations

from itertools import groupby, pairwise
from typing import Any

from coreto.wire.envelope import names_in
from coreto.wire.timestamps import as_clock, as_seconds

PROBE_SERVICE = "users"
PROBES_PER_ROUND = 12
"""A multiple of 2, 3, 4 and 6, so that a round doesn't change whose turn it is."""
ROUNDS_MAX = 4
"""Servers with equal replies and no clock differ only in timing, and may answer one round in order by chance."""
ROUNDS_WITH_CLOCKS = 2
"""The second round brings all servers to our clock, so that two of them answer with the same value."""
ROUNDS_SECONDS = 0.5
"""No further round begins after this time: a slow server must not get a long queue."""


class ServerCount:
    """Whether a broker has one server or several."""

    def __init__(self, number: int, now: float, deadline: float) -> None:
        self.number = number
        """Takes the place of a request's number in the tokens of the probes."""
        self.deadline = deadline
        self.has_several = False
        self.is_done = False
        self._began_at = now
        self._unsent = range(PROBES_PER_ROUND)
        self._replies: dict[int, dict[str, Any]] = {}

    def take_probes(self) -> range:
        """Return the numbers of the probes to send now."""
        probes, self._unsent = self._unsent, range(0)
        return probes

    def on_reply(self, probe: int, data: dict[str, Any], now: float) -> None:
        """`data` is empty if the reply was unreadable."""
        if self.is_done or probe in self._replies:
            return
        self.has_several |= probe != len(self._replies)  # it has overtaken another
        self._replies[probe] = data
        rounds, rest = divmod(len(self._replies), PROBES_PER_ROUND)
        if rest:
            return
        replies = list(self._replies.values())[-PROBES_PER_ROUND:]
        rises = sum(earlier < later for earlier, later in pairwise(as_clock(row.get("clock")) or 0 for row in replies))
        # A single rise is no evidence: the "clock" may be the time in seconds.
        self.has_several |= 1 < rises < PROBES_PER_ROUND - 1 or _take_turns(replies)
        has_seen_enough = not any(replies) or rounds >= (ROUNDS_WITH_CLOCKS if rises > 1 else ROUNDS_MAX)
        self.is_done = self.has_several or has_seen_enough or now >= self._began_at + ROUNDS_SECONDS
        if not self.is_done:
            self._unsent = range(len(self._replies), len(self._replies) + PROBES_PER_ROUND)


def _take_turns(replies: list[dict[str, Any]]) -> bool:
    """Whether an earlier content or time returns. One server's content may change too, as after somebody's login. And
    order says nothing, because Go shuffles its maps."""
    contents = [(frozenset(data), frozenset(names_in(PROBE_SERVICE, data))) for data in replies]
    times = [as_seconds(data.get("timestamp")) or 0.0 for data in replies]
    return len(list(groupby(contents))) > len(set(contents)) or times != sorted(times)
