"""`Sink`, the interface for reporting events, and `EventRing`, which keeps the latest events of a running cluster in
memory for commands such as `/why`."""

import itertools
import math
import sys
import threading
from collections import deque
from collections.abc import Callable, Iterable

from coreto.journal.event import Event
from coreto.journal.events import ClockCorrected, FaultChanged, RoleChanged, RoleEnded
from coreto.journal.message_buffer import MessageBuffer
from coreto.journal.traffic_events import Message, Traffic

EVENTS_OF_A_KIND_MAX = 2_000
"""Maximum events of one kind in `EventsByKind`."""
ELECTION_MESSAGES = frozenset({"prepare", "promise", "refuse", "announcement", "handover_ask", "handover_now"})
_RARE_MESSAGES = ELECTION_MESSAGES | {"call", "call_answer"}
"""Kinds of messages that are kept like state events, so that an election can be drawn hours later."""
_RARE_SUBKINDS = _RARE_MESSAGES | {"coordinator", "kill", "skew", "drift", "step", "crashed"}
"""Events with one of these states, faults or reasons have their own queue in `EventsByKind`."""
RING_TRAFFIC_MAX = 20_000
"""Maximum messages in memory. They have their own limit, so that they do not displace the state events."""
RING_TRAFFIC_BYTES = 4 * 1024 * 1024
"""Maximum size of the messages in memory, in bytes."""

Sink = Callable[[Event], None]
"""Receives events, from any thread."""


def nowhere(_event: Event) -> None:
    """Drop an event."""


class EventsByKind:
    """Keeps the latest events of each kind, so that no amount of clock rounds displaces the latest election or kill.

    It needs no lock, because appending to a deque and copying a deque or a dict are atomic.
    """

    def __init__(self) -> None:
        self._by_kind: dict[tuple[type[Event], str], deque[tuple[float, int, Event]]] = {}
        self._numbers = itertools.count()
        """Keeps events with the same time in the order of their arrival."""

    def add(self, event: Event) -> None:
        queue = self._by_kind.setdefault((type(event), _subkind(event)), deque(maxlen=EVENTS_OF_A_KIND_MAX))
        queue.append((event.time, next(self._numbers), event))

    def latest(self, count: int = EVENTS_OF_A_KIND_MAX) -> list[Event]:
        """Return up to `count` events of each kind, ordered by time."""
        numbered = (item for queue in list(self._by_kind.values()) for item in list(queue)[-count:])
        return [event for _time, _number, event in sorted(numbered)]


def _subkind(event: Event) -> str:
    """Return what tells a rare event from frequent ones of its type, such as a win from many failed candidacies."""
    match event:
        case RoleChanged(state=subkind) | FaultChanged(fault=subkind) | ClockCorrected(how=subkind):
            pass
        case RoleEnded(reason=subkind) | Message(kind=subkind):
            pass
        case _:
            return ""
    # Another machine may report any word, and a queue for each could fill the memory.
    return subkind if subkind in _RARE_SUBKINDS else ""


class EventRing:
    """Keeps the latest events."""

    def __init__(self, traffic_max: int = RING_TRAFFIC_MAX, traffic_bytes: int = RING_TRAFFIC_BYTES) -> None:
        self._state_events = EventsByKind()
        self._rare_messages = EventsByKind()
        self._traffic = MessageBuffer(traffic_max, traffic_bytes)
        self._lock = threading.Lock()
        """Guards `_traffic`."""

    def record(self, event: Event) -> None:
        """Add an event. If its group is full, drop the oldest events of that group."""
        self.record_all((event,))

    def record_all(self, events: Iterable[Event]) -> None:
        """Add several events, which is much faster than one by one."""
        traffic = []
        for event in events:
            if not isinstance(event, Traffic):
                self._state_events.add(event)
            elif isinstance(event, Message) and event.kind in _RARE_MESSAGES:
                self._rare_messages.add(event)
            else:
                traffic.append(event)
        if traffic:
            with self._lock:
                self._traffic.extend(traffic)

    def state_events(self, count_of_each_kind: int = EVENTS_OF_A_KIND_MAX) -> list[Event]:
        """Return the events that are not about messages or applied log entries, ordered by time."""
        return self._state_events.latest(count_of_each_kind)

    def events(self, since: float = -math.inf, until: float = math.inf, count: int = sys.maxsize) -> list[Event]:
        """Return the latest `count` events between two times, ordered by time."""
        with self._lock:
            traffic = self._traffic.messages(since, until, count)
        others = [*self._state_events.latest(), *self._rare_messages.latest()]
        return sorted([*(event for event in others if since <= event.time <= until), *traffic], key=_time)[-count:]


def _time(event: Event) -> float:
    return event.time
