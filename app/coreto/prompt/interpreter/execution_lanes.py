"""Executes the lines of one prompt in several lanes, so that local commands do not wait for the servers.

Theory of operation. There are four lanes, each with a queue and a thread: for the chat, for questions about the
cluster, for commands that need no server, and for /quit.

Commands are executed in the order in which they were typed. But a command waits only a moment for an earlier one in
another lane: a message that is stuck might need the /heal that was typed after it. /quit waits for all commands.
"""

from __future__ import annotations

import math
import threading
import time
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import CancelledError, Future, ThreadPoolExecutor
from contextlib import suppress
from typing import Any, TypeVar, get_args

from coreto.client.cancellation import run_cancellable
from coreto.launcher.program import stop_request
from coreto.prompt.interpreter.parse import Lane, lane_of

WAITING_SECONDS = 0.5
"""After this many seconds, a command is shown as waiting, and other lanes no longer wait for it."""

Outcome = TypeVar("Outcome")


class Typed:
    """An unfinished line in a lane. Other lanes wait for it to finish, at most until the monotonic time `until`."""

    future: Future[Any]

    def __init__(self, until: float) -> None:
        self.has_begun = False
        """False while the line is queued, or waits for another lane."""
        self.cancelled = threading.Event()
        self.since = time.monotonic()
        self.until = until

    def wait(self, *, to_the_end: bool = False) -> None:
        """Wait until the line has been executed, or until the time `until`. If `to_the_end` is true, there is no time
        limit."""
        until = math.inf if to_the_end else self.until
        with suppress(TimeoutError, CancelledError):
            self.future.exception(None if until == math.inf else until - time.monotonic())


class Lanes:
    """The lanes of one prompt; every method may be called from any thread."""

    def __init__(self, patience: float = WAITING_SECONDS) -> None:
        """`patience`: maximum seconds that a command waits for an earlier one in another lane."""
        self._patience = patience
        self._threads = {lane: ThreadPoolExecutor(1, f"prompt-{lane}") for lane in get_args(Lane)}
        self._typed: dict[Lane, deque[Typed]] = {lane: deque() for lane in get_args(Lane)}
        self._lock = threading.RLock()
        self._is_closed = False

    def submit(self, line: str, run: Callable[[], Outcome]) -> Future[Outcome]:
        """Execute a line with `run`, after the lines that were submitted before it."""
        lane = lane_of(line)
        with self._lock:
            earlier = [typed[-1] for other, typed in self._typed.items() if other != lane and typed]
            own = Typed(self._until(lane))
            future = self._threads[lane].submit(self._follow, own, earlier, run, to_the_end=lane == "leave")
            own.future = future
            self._typed[lane].append(own)
        future.add_done_callback(lambda _future: self._forget(lane))
        return future

    def give_way(self) -> None:
        """Wait for each unfinished line, at most until its `Typed.until`. Raise `StopRequested` at a stop."""
        with self._lock:
            last = [typed[-1] for typed in self._typed.values() if typed]
        for typed in last:
            stop_request.wait_for(typed.future, typed.until - time.monotonic())

    def is_busy(self, lane: Lane) -> bool:
        """Whether this lane has unfinished lines."""
        return bool(self._typed[lane])

    def waiting(self) -> int:
        """Count the unfinished lines in all blocked lanes. A lane is blocked if its first line has already taken more
        than `WAITING_SECONDS`."""
        late = time.monotonic() - WAITING_SECONDS
        with self._lock:
            return sum(len(typed) for typed in self._typed.values() if typed and typed[0].since < late)

    def cancel(self, *lanes: Lane) -> int:
        """Cancel the unfinished lines of these lanes; return the number of those that had not begun."""
        with self._lock:
            lines = [typed for lane in lanes for typed in self._typed[lane] if not typed.cancelled.is_set()]
            for typed in lines:
                typed.cancelled.set()
                typed.future.cancel()
            return sum(not typed.has_begun for typed in lines)

    def close(self) -> None:
        """Drop the queued lines, and wait until the running ones have finished."""
        self._is_closed = True
        for thread in self._threads.values():
            thread.shutdown(wait=False, cancel_futures=True)
        for thread in self._threads.values():
            thread.shutdown()

    def _until(self, lane: Lane) -> float:
        """Return the value of `Typed.until` for a new line in this lane."""
        if lane not in ("chat", "cluster"):
            return math.inf
        typed = self._typed[lane]
        return typed[0].until if typed else time.monotonic() + self._patience

    def _follow(self, own: Typed, earlier: Sequence[Typed], run: Callable[[], Outcome], *, to_the_end: bool) -> Outcome:
        for typed in earlier:
            typed.wait(to_the_end=to_the_end)
        with self._lock:
            if self._is_closed or own.cancelled.is_set():
                raise CancelledError
            own.has_begun = True
        return run_cancellable(run, own.cancelled)

    def _forget(self, lane: Lane) -> None:
        with self._lock:
            typed = self._typed[lane]
            while typed and typed[0].future.done():
                typed.popleft()
