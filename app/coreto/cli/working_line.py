"""Shows that a long command is still working."""

import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Self

from coreto.cli.printing import CountingLine, say
from coreto.net.threads import ThreadGroup
from coreto.texts import _

TICK_SECONDS = 0.5
"""Seconds between two updates. Work that ends sooner shows nothing."""


class WorkingLine:
    """Shows `text` and the elapsed seconds on standard error's `CountingLine`. A thread updates the line, because a
    long step, such as SQLite's check of a file, reports nothing."""

    def __init__(self) -> None:
        self.text = _("Working…")
        self._began = time.monotonic()
        self._line = CountingLine(sys.stderr)
        self._lock = threading.Lock()
        """Guards `_line`."""
        self._threads = ThreadGroup()

    def __enter__(self) -> Self:
        self._threads.repeat("progress", TICK_SECONDS, self._show)
        return self

    def __exit__(self, *_exception: object) -> None:
        self.end()

    def end(self) -> None:
        """Clear the line for good, so that the result can be printed."""
        self._threads.close()
        self._line.clear()

    def report(self, fraction_done: float) -> None:
        self.text = _("Working… {percent} %", percent=int(100 * fraction_done))

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Keep the line empty, so that something else can be printed."""
        with self._lock:
            self._line.clear()
            paused_at = time.monotonic()
            yield
            self._began += time.monotonic() - paused_at  # the user may have taken long to answer a question

    def say(self, notice: str) -> None:
        with self.paused():
            say(notice)

    def _show(self) -> None:
        # Skip a tick during a pause. It would paint after the pause, when the command may be ending.
        if not self._lock.acquire(blocking=False):
            return
        try:
            with suppress(OSError):  # the terminal may have been closed
                self._line.show(f"{self.text} ({time.monotonic() - self._began:.0f} s)")
        finally:
            self._lock.release()
