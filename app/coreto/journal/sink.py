"""`Sink`, the interface for reporting events, and `EventRing`, which keeps the latest events of a running cluster in
memory for commands such as `/why`."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable

from coreto.journal.event import Event
from coreto.journal.message_buffer import MessageBuffer
from coreto.journal.traffic_events import Traffic

RING_EVENTS_MAX = 10_000
"""Maximum state events in memory."""
RING_TRAFFIC_MAX = 20_000
"""Maximum messages in memory. They have their own limit, so that they do not displace the state events."""
RING_TRAFFIC_BYTES = 4 * 1024 * 1024
"""Maximum size of the messages in memory, in bytes."""

Sink = Callable[[Event], None]
"""Receives events, from any thread."""


def nowhere(_event: Event) -> None:
    """Drop an event."""


class EventRing:
    """Keeps the latest events."""

    def __init__(self, traffic_max: int = RING_TRAFFIC_MAX, traffic_bytes: int = RING_TRAFFIC_BYTES) -> None:
        self._state_events: deque[Event] = deque(maxlen=RING_EVENTS_MAX)
        self._traffic = MessageBuffer(traffic_max, traffic_bytes)
        self._lock = threading.Lock()
        """Guards `_traffic`. `_state_events` needs no lock, because appending to a deque and copying it are atomic."""

    def record(self, event: Event) -> None:
        """Add an event. State events and all other events have separate limits. If a limit is exceeded, drop the oldest
        events of that group."""
        if isinstance(event, Traffic):
            with self._lock:
                self._traffic.append(event)
        else:
            self._state_events.append(event)

    def state_events(self) -> list[Event]:
        """Return all events that are not about messages or applied log entries, ordered by time."""
        return sorted(self._state_events, key=_time)

    def events(self) -> list[Event]:
        """Return all events, ordered by time."""
        with self._lock:
            traffic = self._traffic.messages()
        return sorted([*list(self._state_events), *traffic], key=_time)


def _time(event: Event) -> float:
    return event.time
