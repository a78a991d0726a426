"""The request to stop this program, and the waits that it ends (architecture.md §5).

Theory of operation. A signal handler runs in the main thread, between any two of its instructions. So `request` takes
no lock and raises nothing: it sets a variable, and wakes the waiting threads through `SimpleQueue.put`, which is
reentrant. The waits of this module then raise `StopRequested`, at a place where the caller expects it.

Only `signals` and the program's commands use this module. A cluster inside another program never sees a request.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from queue import Empty, SimpleQueue
from typing import TYPE_CHECKING, Any, TypeVar

if TYPE_CHECKING:
    from concurrent.futures import Future

SLICE_SECONDS = 0.5
"""Longest single wait. Python runs a handler only after the wait on Windows, or if another thread got the signal."""

Result = TypeVar("Result")

_is_requested = False
_callbacks: list[Callable[[], object]] = []


class StopRequested(KeyboardInterrupt):
    """Unwinds the main thread after a request to stop.

    It is a `KeyboardInterrupt`, because Python's compiler and event loop ignore any other exception that a signal
    handler raises.
    """


def request() -> None:
    """Ask the program to stop. A signal handler or any thread may call this."""
    global _is_requested
    _is_requested = True
    for callback in _callbacks.copy():
        callback()


def is_requested() -> bool:
    return _is_requested


def check() -> None:
    """Raise `StopRequested` if the program has been asked to stop."""
    if _is_requested:
        raise StopRequested


@contextmanager
def calling(callback: Callable[[], object]) -> Iterator[None]:
    """Within the block, let each request call a function, and an earlier request too. It must take no lock."""
    _callbacks.append(callback)
    try:
        if _is_requested:
            callback()
        yield
    finally:
        _callbacks.remove(callback)


class StoppableEvent:
    """Like `threading.Event` for one waiting thread, but a request to stop ends the wait."""

    def __init__(self) -> None:
        self._is_set = False
        self._wakeups: SimpleQueue[None] = SimpleQueue()

    def set(self) -> None:
        self._is_set = True
        self._wake()

    def clear(self) -> None:
        self._is_set = False

    def wait(self, seconds: float = math.inf) -> bool:
        """Return whether the flag was set in time, or raise `StopRequested`."""
        deadline = time.monotonic() + seconds
        with calling(self._wake):
            while not (_is_requested or self._is_set):
                remaining_seconds = deadline - time.monotonic()
                if remaining_seconds <= 0:
                    break
                with suppress(Empty):
                    self._wakeups.get(timeout=min(remaining_seconds, SLICE_SECONDS))
        check()
        return self._is_set

    def _wake(self) -> None:
        self._wakeups.put(None)


def wait() -> None:
    """Wait for the request to stop, and raise `StopRequested`."""
    StoppableEvent().wait()


def wait_for(future: Future[Any], seconds: float = math.inf) -> None:
    """Wait until a future is done or the time is over, or raise `StopRequested`."""
    done = StoppableEvent()
    future.add_done_callback(lambda _future: done.set())
    done.wait(seconds)


def unless_stopped(name: str, work: Callable[[], Result]) -> Result:
    """Return the result of a call that may block, or raise `StopRequested`.

    The call runs in a thread with this name, which is abandoned at a stop. So it must only read.
    """
    from coreto.net.threads import ThreadGroup  # this module is loaded before the signal handlers are installed

    done = StoppableEvent()
    results: list[Result] = []
    errors: list[BaseException] = []

    def run() -> None:
        try:
            results.append(work())
        except BaseException as error:  # raised again in the caller's thread
            errors.append(error)
        done.set()

    check()
    thread = ThreadGroup()
    thread.start(name, run)
    done.wait()
    thread.close()
    if errors:
        raise errors[0]
    return results[0]
