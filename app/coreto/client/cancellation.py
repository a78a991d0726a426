"""Cancels a piece of work that may send several requests, through any clients.

`Client.give_up` ends only the request of that moment, so it misses work that is about to send one.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextvars import ContextVar
from typing import TypeVar

Outcome = TypeVar("Outcome")

_cancelled: ContextVar[threading.Event | None] = ContextVar("cancelled", default=None)


def run_cancellable(work: Callable[[], Outcome], cancelled: threading.Event) -> Outcome:
    """Call `work`. Once `cancelled` is set, its current request and all its later ones raise `GivenUpError`."""
    token = _cancelled.set(cancelled)
    try:
        return work()
    finally:
        _cancelled.reset(token)


def is_cancelled() -> bool:
    """Whether the work of this thread has been cancelled."""
    cancelled = _cancelled.get()
    return cancelled is not None and cancelled.is_set()
