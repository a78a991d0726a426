"""Finds out whether a broker has another server for a write whose reply was unreadable (protocol.md §4).

An external server executes every copy of a write, so it must not get a second one. But a student's broker hands
requests to its servers in turn, and the next one may work. No reply says who sent it, so we send *probes*: rounds of
harmless reads, all at once. One server answers them in order, and alike. Anything else shows that there are several.
"""

from __future__ import annotations

from collections.abc import Hashable

PROBE_SERVICE = "users"
PROBES_PER_ROUND = 12
"""A multiple of 2, 3, 4 and 6, so that a round doesn't change whose turn it is."""
ROUNDS_MAX = 4
"""Servers with equal replies differ only in timing, and may answer one round in order by chance."""
ROUNDS_SECONDS = 0.5
"""No further round begins after this time: a slow server must not get a long queue."""


class ServerCount:
    """One count of the servers behind a broker."""

    def __init__(self, number: int, now: float, deadline: float) -> None:
        self.number = number
        """Takes the place of a request's number in the tokens of the probes."""
        self.deadline = deadline
        self.at_least = 1
        self.is_done = False
        self._began_at = now
        self._unsent = range(PROBES_PER_ROUND)
        self._signatures: dict[int, Hashable] = {}
        """What each probe's reply looked like."""

    def take_probes(self) -> range:
        """Return the numbers of the probes to send now."""
        probes, self._unsent = self._unsent, range(0)
        return probes

    def on_reply(self, probe: int, signature: Hashable, now: float) -> None:
        if self.is_done or probe in self._signatures:
            return
        has_overtaken_another = probe != len(self._signatures)
        self._signatures[probe] = signature
        self.at_least = max(self.at_least, self._period(), 2 if has_overtaken_another else 1)
        answered = len(self._signatures)
        if answered % PROBES_PER_ROUND:
            return
        may_go_on = answered < ROUNDS_MAX * PROBES_PER_ROUND and now < self._began_at + ROUNDS_SECONDS
        if self.at_least == 1 and may_go_on:
            self._unsent = range(answered, answered + PROBES_PER_ROUND)
        else:
            self.is_done = True

    def _period(self) -> int:
        """Return after how many probes the signatures repeat."""
        period = 1
        while not self._repeats_after(period) and period < PROBES_PER_ROUND:
            period += 1
        return period

    def _repeats_after(self, period: int) -> bool:
        distinct = {(probe % period, signature) for probe, signature in self._signatures.items()}
        return len(distinct) == len({position for position, _signature in distinct})
