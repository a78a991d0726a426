"""Stores keys with deadlines.

Most requests have the same time limit, so most deadlines are added in order. These go to a queue, the others to a heap,
which is slower.
"""

from __future__ import annotations

import heapq
from collections import deque
from collections.abc import Callable
from math import inf
from typing import Generic, TypeVar

T = TypeVar("T")


class Deadlines(Generic[T]):
    """A collection of keys, each with a deadline."""

    def __init__(self, is_relevant: Callable[[T], bool] = lambda key: True) -> None:
        """`is_relevant` returns whether a key still needs its deadline. Once it has returned False for a key, it must
        always return False for that key."""
        self._is_relevant = is_relevant
        self._queue: deque[tuple[float, int, T]] = deque()
        self._heap: list[tuple[float, int, T]] = []
        self._counter = 0

    def add(self, moment: float, key: T) -> None:
        self._counter += 1
        item = (moment, self._counter, key)
        if not self._queue or moment >= self._queue[-1][0]:
            self._queue.append(item)
        else:
            heapq.heappush(self._heap, item)

    def pop_expired(self, now: float) -> list[T]:
        """Remove and return every key whose deadline has passed.

        Some of the keys may no longer be needed; the caller must check.
        """
        due = []
        while self._queue and self._queue[0][0] <= now:
            due.append(self._queue.popleft())
        while self._heap and self._heap[0][0] <= now:
            due.append(heapq.heappop(self._heap))
        # The counter makes each item unique, so sorting never compares keys.
        return [key for _moment, _number, key in sorted(due)] if due else []

    def earliest(self) -> float:
        """Return the earliest deadline that is still needed, or infinity if there is none."""
        while self._queue and not self._is_relevant(self._queue[0][2]):
            self._queue.popleft()
        while self._heap and not self._is_relevant(self._heap[0][2]):
            heapq.heappop(self._heap)
        return min(self._queue[0][0] if self._queue else inf, self._heap[0][0] if self._heap else inf)
