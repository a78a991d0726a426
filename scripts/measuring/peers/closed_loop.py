"""The common parts of all drivers: their arguments, a closed loop for asyncio clients, and the printed result."""

from __future__ import annotations

import asyncio
import json
import sys
import time
from collections.abc import Awaitable, Callable
from typing import NamedTuple

from coreto.benchmark.load import rate_and_latencies, text_of

Send = Callable[[list[bytes]], Awaitable[None]]
"""Sends some messages and returns when the last of them is acknowledged."""


class Task(NamedTuple):
    """The job of a driver; `address` is a port, or several with commas between them."""

    address: str
    clients: int
    window: int
    size: int
    seconds: float
    warmup: float


def task() -> Task:
    """Return the job from the command line."""
    address, clients, window, size, seconds, warmup = sys.argv[1:]
    return Task(address, int(clients), int(window), int(size), float(seconds), float(warmup))


class Times:
    """The time and the latency of each acknowledged message."""

    def __init__(self, work: Task) -> None:
        self.began = time.monotonic() + work.warmup
        self.ended = self.began + work.seconds
        self.moments: list[float] = []
        self.latencies: list[float] = []
        self._number = 0
        self._size = work.size

    @property
    def is_over(self) -> bool:
        """Whether the time for sending is over."""
        return time.monotonic() >= self.ended

    def text(self) -> bytes:
        """Return the next text."""
        self._number += 1
        return text_of(self._number, self._size).encode()

    def acknowledged(self, sent: float, count: int = 1) -> None:
        """Record the acknowledgement of messages that were sent at this monotonic time."""
        now = time.monotonic()
        self.moments.extend([now] * count)
        self.latencies.extend([now - sent] * count)

    def tell(self, stored: int | None = None) -> None:
        """Print the figures; they are invalid if fewer messages are `stored` than were acknowledged."""
        values = rate_and_latencies(self.moments, self.latencies, self.began, self.ended)
        values["count"] = len(self.moments)
        lost = stored is not None and stored < len(self.moments)
        void = f"{stored} stored of {len(self.moments)} acknowledged" if lost else ""
        print(json.dumps({"values": values, "void": void}))


async def run_loops(times: Times, sends: list[Send], loops: int, at_once: int = 1) -> None:
    """Run this many loops for each of `sends` until the time is over; each sends `at_once` messages together."""

    async def loop(send: Send) -> None:
        while not times.is_over:
            texts = [times.text() for _ in range(at_once)]
            sent = time.monotonic()
            await send(texts)
            times.acknowledged(sent, at_once)

    await asyncio.gather(*(loop(send) for send in sends for _ in range(loops)))
