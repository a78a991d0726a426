"""The highest rank that can serve the class coordinates. This file decides who *can serve* (replication.md §6.6).

Each voter judges only itself, by comparing its `Vitals` with those of the voters that it reaches, its *rivals*. It asks
three questions, and after each keeps only the rivals that pass too. So one voter is always left.

1. Do I reach a majority, both ways? (Omni-Paxos, EuroSys 2023)
2. Do I reach the proxy, if a rival does?
3. Am I not far slower than the quickest rival?

One bad round proves little. So a score rises with the time in bad rounds, and falls with the time in good ones:

    state         score                  enters when                gives up the role   may take the role
    fit           0                      the score is back at 0     no                  yes, after a quiet time
    suspected     above 0                a round is bad             no                  only in an election
    handicapped   above 0                the score reaches 5 s      yes                 only if nobody else runs

Safety does not depend on this file: it only chooses who tries to become the coordinator.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Mapping
from math import inf
from statistics import mode
from typing import NamedTuple

from coreto.wire.vitals import Handicap, Vitals


class Margin(NamedTuple):
    """A voter is *far slower* than a rival if it exceeds both of these."""

    extra_seconds: float
    factor: float


TO_FALL_BEHIND = Margin(extra_seconds=0.15, factor=3.0)
TO_STAY_BEHIND = Margin(extra_seconds=0.1, factor=2.0)
"""The margin for a handicapped voter is narrower, so that a speed at the limit does not move the role to and fro."""
LASTING_SECONDS = 5.0
"""The score at which a suspicion becomes a handicap."""
ROUND_SECONDS_MAX = 2.0
"""One round counts for at most this long, so that a single long stop is not a lasting fault."""
SYMPTOM_SECONDS = 1.5
"""The screens name a handicap for this long after its last bad round, so that one good round makes nothing flicker."""
FINDINGS_KEPT = 9
"""The most frequent cause in this many bad rounds is reported. A stop during a sync looks like a slow disk, once."""


def find_handicap(own: Vitals, rivals: Collection[Vitals], margin: Margin) -> Handicap | None:
    """Return why one of the rivals would serve better in this round, or None if none would (F1)."""
    able = [rival for rival in rivals if rival.is_eligible and rival.reaches_majority]
    if able and not own.reaches_majority:
        return Handicap("majority")

    with_proxy = [rival for rival in able if rival.reaches_proxy]
    if own.reaches_proxy:
        able = with_proxy
    elif with_proxy:
        return Handicap("proxy")

    best_seconds = min((rival.write_seconds for rival in able), default=inf)
    limit = max(best_seconds + margin.extra_seconds, best_seconds * margin.factor)
    if own.write_seconds > limit:
        return Handicap(own.slowest_part, own.write_seconds, best_seconds)
    return None


def choose_successor(own: Vitals, rivals: Mapping[str, Vitals]) -> str:
    """Return the replica id of the highest rank that is ready and would serve better, or an empty string."""
    better = [
        (rival.rank, replica)
        for replica, rival in rivals.items()
        if rival.is_ready and find_handicap(own, [rival], TO_STAY_BEHIND)
    ]
    return max(better)[1] if better else ""


class Fitness:
    """Whether this voter can serve."""

    def __init__(self) -> None:
        self.handicap: Handicap | None = None
        self.symptom: Handicap | None = None
        """The handicap, unless its cause has ended. The screens show this one, because they speak of the present."""
        self._score = 0.0
        self._findings: deque[Handicap] = deque(maxlen=FINDINGS_KEPT)
        self._quiet_since = -inf
        """The time of the latest bad round with a handicap."""

    @property
    def can_serve(self) -> bool:
        return self.handicap is None

    @property
    def is_fit(self) -> bool:
        """Whether it is neither handicapped nor suspected."""
        return self._score == 0

    def is_ready(self, quiet_seconds: float, now: float) -> bool:
        """Whether it may take the role from a live coordinator: it is fit, and its last handicap is long enough ago."""
        return self.is_fit and now >= self._quiet_since + quiet_seconds

    def on_round(self, own: Vitals, rivals: Collection[Vitals], seconds: float, now: float) -> None:
        """Judge a round that has lasted for `seconds` (F3)."""
        weight = min(seconds, ROUND_SECONDS_MAX)
        finding = find_handicap(own, rivals, TO_FALL_BEHIND if self.can_serve else TO_STAY_BEHIND)
        if finding is None:
            self._on_good_round(weight)
        else:
            self._on_bad_round(finding, weight, now)
        self.symptom = self.handicap if now < self._quiet_since + SYMPTOM_SECONDS else None

    def _on_good_round(self, weight: float) -> None:
        self._score = max(self._score - weight, 0.0)
        if self.is_fit:
            self.handicap = None

    def _on_bad_round(self, finding: Handicap, weight: float, now: float) -> None:
        self._score = min(self._score + weight, LASTING_SECONDS)
        self._findings.appendleft(finding)
        if self._score == LASTING_SECONDS or not self.can_serve:
            cause = mode(earlier.cause for earlier in self._findings)
            self.handicap = next(earlier for earlier in self._findings if earlier.cause == cause)
            self._quiet_since = now
