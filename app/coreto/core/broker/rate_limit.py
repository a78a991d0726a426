"""Limits the requests of each client, so that one client cannot slow down the others.

Theory of operation. Each client has a bucket with at most `BURST` tokens, which gains `client_rate` tokens a second.
Each request takes one token. If the bucket is empty, the request is refused as `overloaded`.

Refusals are delayed, because many clients retry as soon as they are refused. One client gets at most `client_rate`
refusals a second.

A client is one connection. Writes stay in the log for ever, so each write also takes a token from the bucket of its
computer. Connections that were refused recently may use only half of that bucket. So a program that floods the broker
does not block the others on its computer.
"""

from __future__ import annotations

import heapq
import itertools
import math
from collections import OrderedDict
from typing import Generic, TypeVar

import msgspec

CLIENT_RATE = 25.0
"""Usual limit for clients on other computers, in requests per second."""
BURST = 20.0
"""Requests that a client may send in one burst."""
REFUSAL_DELAY_MIN, REFUSAL_DELAY_MAX = 0.5, 4.0
"""Shortest and longest delay of a refusal, in seconds. Clients wait 5 s for a reply."""
REFUSAL_BATCH_INTERVAL = 0.05
"""Refusals are sent in groups, this many seconds apart."""
CLIENTS_MAX = 16_384
"""Maximum clients that are remembered."""
REFUSALS_MAX = 16_384
"""Maximum delayed refusals."""
MACHINE_SHARE = 2.0
"""Maximum writes per second from one computer, as a multiple of the limit of one client."""
MACHINE_BURST = 200.0
"""Writes that one computer may send in one burst."""
FLOOD_SECONDS = 2.0
"""For this many seconds after a refusal, a connection counts as flooding the broker."""

Refusal = TypeVar("Refusal")
Key = TypeVar("Key", bytes, str)


class _Bucket(msgspec.Struct):
    tokens: float
    at: float
    """When `tokens` was last updated."""
    refused: float = float("-inf")
    """When the latest delayed refusal will be sent."""


class RateLimit(Generic[Refusal]):
    """The buckets of all clients, and the delayed refusals."""

    def __init__(self, rate: float) -> None:
        """`rate`: the maximum number of requests per second from one client, or 0 for no limit."""
        self._rate = rate
        self._buckets: OrderedDict[bytes, _Bucket] = OrderedDict()
        self._machines: OrderedDict[str, _Bucket] = OrderedDict()
        self._late: list[tuple[float, int, Refusal]] = []
        self._numbers = itertools.count()

    def admits(self, client: bytes, now: float, writes_from: str = "") -> bool:
        """Return whether to accept a client's request. If so, take a token for it. `writes_from`: the client's
        computer, if the request is a write."""
        if self._rate <= 0:
            return True
        bucket = _filled(self._buckets, client, BURST, self._rate, now)
        admitted = bucket.tokens >= 1
        if admitted and writes_from:
            machine = _filled(self._machines, writes_from, MACHINE_BURST, self._rate * MACHINE_SHARE, now)
            floods = bucket.refused > now - FLOOD_SECONDS
            admitted = machine.tokens >= (MACHINE_BURST / 2 if floods else 1)
            machine.tokens -= admitted
        bucket.tokens -= admitted
        return admitted

    def delay_refusal(self, client: bytes, refusal: Refusal, now: float) -> None:
        """Queue a refusal. `pop_due_refusals` returns it when its delay is over."""
        bucket = _filled(self._buckets, client, BURST, self._rate, now)
        bucket.refused = min(max(now + REFUSAL_DELAY_MIN, bucket.refused + 1 / self._rate), now + REFUSAL_DELAY_MAX)
        leaves = math.ceil(bucket.refused / REFUSAL_BATCH_INTERVAL) * REFUSAL_BATCH_INTERVAL
        heapq.heappush(self._late, (leaves, next(self._numbers), refusal))

    def pop_due_refusals(self, now: float) -> list[Refusal]:
        found = []
        while self._late and (self._late[0][0] <= now or len(self._late) > REFUSALS_MAX):
            found.append(heapq.heappop(self._late)[-1])
        return found

    def deadline(self) -> float:
        return self._late[0][0] if self._late else float("inf")


def _filled(buckets: OrderedDict[Key, _Bucket], key: Key, most: float, rate: float, now: float) -> _Bucket:
    """Return the bucket of `key` with its current tokens."""
    bucket = buckets.pop(key, None) or _Bucket(most, now)
    bucket.tokens = min(most, bucket.tokens + (now - bucket.at) * rate)
    bucket.at = now
    buckets[key] = bucket
    if len(buckets) > CLIENTS_MAX:
        buckets.popitem(last=False)
    return bucket
