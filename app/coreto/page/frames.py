"""Summarises events in frames; each frame covers a tenth of a second.

Theory of operation. A busy cluster reports ten thousand messages a second, but a browser can draw only a few dozen. So
messages are counted by sender, receiver and kind, and a frame has a few samples of each. *State events* (elections,
faults, clock changes, roles that start or stop) are included unchanged, each with a sentence in English and one in
Portuguese.

The receipt of a message is reported only by servers, the broker and the reference. A message to one of them counts as
lost if its receipt is not reported within `LOST_SECONDS`.

For the lenses, a frame also has the servers' logs and timers (`page.snapshots`), the explanation of an election
(`page.stories`), and some messages with the times at which they left and arrived.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, TypeVar

import msgspec

from coreto.faults.in_force import fault_of
from coreto.journal import events as ev
from coreto.journal.event import Event
from coreto.journal.stored import in_time_order
from coreto.journal.traffic import STREAM, Message, Snapshot, Traffic
from coreto.page.snapshots import Snapshots
from coreto.page.stories import Stories, Story
from coreto.texts import LANGUAGES, speaking
from coreto.views.wording import say

Anything = TypeVar("Anything")

FRAME_SECONDS = 0.1
"""Seconds in one frame; more while many browsers watch a busy cluster."""
SAMPLES_MAX = 4
"""Maximum samples of one kind of message between two roles."""
LOST_SECONDS = 1.0
"""A message that is not received within this many seconds counts as lost."""
REPORT_SECONDS = 10.0
"""Maximum wait for the report that a received message was sent."""
OPEN_MAX = 10_000
"""Maximum messages whose receipt is awaited; beyond that the oldest count as received."""
EVENT_SECONDS = 1e-6
"""The time between two events that a journal gives the same time."""
RETIMED_MAX = 100_000
DELIVERIES_MAX = 20
"""Maximum delivered messages that a frame lists one by one."""
BEAT, BEAT_ACK = "beat", "beat_ack"
"""The kinds that frames give an append without entries, and an ack that confirms nothing new."""
PLUMBING = frozenset(
    {BEAT, BEAT_ACK, "ready", "heartbeat", "answer", "list", "rank", "hello", "hello_answer", "join", "subscribe"}
    | {"clock_ask", "clock_tell", "clock_adjust"}
)
"""Kinds of messages that are counted, but not listed one by one."""

CLIENTS = "clients"
"""The name that stands for all clients in events."""
ROLES_THAT_REPORT = frozenset({"server", "broker", "reference"})
"""Kinds of roles that report received messages."""


class Sample(msgspec.Struct, frozen=True, array_like=True):
    """A sample message: when it was sent (Unix seconds), and its contents."""

    time: float
    stamp: int
    """The Lamport value of the message, or 0 if the sample stands for several messages."""
    first: int
    last: int
    """The first and the last log entry that the message contains or acknowledges, or 0 if there is none."""


class Way(msgspec.Struct, array_like=True):
    """The messages in one frame that have the same kind, sender and receiver."""

    source: str
    target: str
    kind: str
    count: int = 0
    lost: int = 0
    samples: list[Sample] = []
    delay: float = 0.0
    """Seconds that the latest received message was in transit, or 0 if none was received."""


class Delivery(msgspec.Struct, frozen=True, array_like=True):
    """A message that arrived; the times are Unix seconds."""

    source: str
    target: str
    kind: str
    sent: float
    received: float
    stamp: int


class Told(msgspec.Struct, frozen=True):
    """A state event, with a sentence about it in English and one in Portuguese."""

    event: dict[str, Any]
    words: dict[str, str]
    cure: str = ""
    """The prompt command that ends an active fault."""


class Frame(msgspec.Struct, frozen=True, omit_defaults=True):
    """A summary of the events within a tenth of a second, as it is sent to browsers."""

    number: int
    """Increases by one with each frame. A gap means that the browser was too slow."""
    time: float
    """End of the frame in Unix seconds."""
    ways: list[Way]
    clocks: dict[str, int]
    """The newest Lamport value of each role that reported."""
    applied: dict[str, int]
    """The latest log entry that each server has applied."""
    told: list[Told]
    reports: list[Snapshot] = []
    """The servers' logs and timers."""
    heard: dict[str, float] = {}
    """When each server last received a message from a coordinator."""
    ahead: dict[str, float] = {}
    """Seconds by which each server's application clock is ahead of the clock of its computer."""
    deliveries: list[Delivery] = []
    stories: list[Story] = []


class _Sums:
    """The contents of a frame that is being created."""

    def __init__(self) -> None:
        self.ways: dict[tuple[str, str, str], Way] = {}
        self.clocks: dict[str, int] = {}
        self.applied: dict[str, int] = {}
        self.told: list[Told] = []
        self.heard: dict[str, float] = {}
        self.deliveries: list[Delivery] = []
        self.latest: dict[str, Event] = {}
        """The latest event of each lane."""

    def way(self, source: str, target: str, kind: str) -> Way:
        way = self.ways.get((source, target, kind))
        if way is None:
            way = self.ways[source, target, kind] = Way(source, target, kind)
        return way


class Frames:
    """Creates frames from events; used by only one thread."""

    def __init__(self, *, repeats: bool = False) -> None:
        """`repeats`: whether a browser may miss frames, so that logs and timers must be repeated."""
        self._number = 0
        self._reporting: set[str] = set()
        """Names of roles that report received messages."""
        self._open: dict[str, tuple[ev.Sent, str]] = {}
        """Messages that have not been received yet, with the kinds that frames give them, by id."""
        self._early: dict[str, float] = {}
        """Times of receipt of messages whose sending has not been reported yet."""
        self._acknowledged: dict[str, tuple[int, int]] = {}
        """The epoch and the log index in each server's latest ack."""
        self._authors: dict[str, ev.Sent] = {}
        """The latest messages of a tapped system as their authors sent them, by the id of each hop."""
        self._snapshots = Snapshots(repeats=repeats)
        self._stories = Stories()

    def frame(self, events: Iterable[Event], until: float) -> Frame:
        """Return a frame with the events since the previous frame. `until`: the end of the new frame, in Unix
        seconds."""
        self._number += 1
        made = _Sums()
        for event in events:
            self._add(event, made)
        for sent, kind in self._lost(until):
            made.way(sent.lane, sent.peer, kind).lost += 1
        self._forget_early(until)
        ahead = {lane: round(event.app - event.time, 4) for lane, event in made.latest.items() if event.app}
        return Frame(
            self._number, until, list(made.ways.values()), made.clocks, made.applied, made.told,
            self._snapshots.take(until), made.heard, ahead, made.deliveries, self._stories.take(),
        )  # fmt: skip

    def _add(self, event: Event, made: _Sums) -> None:
        if event.clock and event.lane:
            made.clocks[event.lane] = max(made.clocks.get(event.lane, 0), event.clock)
        if event.role in ROLES_THAT_REPORT:
            self._reporting.add(event.lane)
        made.latest[event.lane] = event
        match event:
            case ev.Sent():
                self._sent(event, made)
            case ev.Received():
                self._received(event, made)
            case ev.Applied():
                made.applied[event.name] = event.first + len(event.entries) - 1
                self._snapshots.add(event)
            case Traffic():
                self._snapshots.add(event)
            case _:
                made.told.append(tell(event))
                self._snapshots.add(event)
                self._stories.add(event)

    def _received(self, event: ev.Received, made: _Sums) -> None:
        if event.kind == "append" and not event.ignored:
            made.heard[event.lane] = event.time
        waiting = self._open.pop(event.message, None)
        if waiting is not None:
            self._arrived(*waiting, event.time, made)
        elif event.peer in (CLIENTS, STREAM):  # clients and the stream report no events
            _count(event, made.way(event.peer, event.lane, event.kind))
        elif event.message:
            _remember(self._early, event.message, event.time)

    def _sent(self, event: ev.Sent, made: _Sums) -> None:
        kind = self._kind_of(event)
        _count(event, made.way(event.lane, event.peer, kind))
        if event.pattern:
            _remember(self._authors, event.message, self._authors.get(event.cause, event) if event.forwarded else event)
        if event.message in self._early:
            self._arrived(event, kind, self._early.pop(event.message), made)
        elif event.message and (event.pattern or event.peer in self._reporting):
            _remember(self._open, event.message, (event, kind))

    def _kind_of(self, event: ev.Sent) -> str:
        if event.pattern:
            return event.kind
        if event.kind == "append" and not event.last:
            return BEAT
        if event.kind == "ack":
            if self._acknowledged.get(event.lane) == (event.epoch, event.last):
                return BEAT_ACK
            _remember(self._acknowledged, event.lane, (event.epoch, event.last))
        return event.kind

    def _arrived(self, sent: ev.Sent, kind: str, time: float, made: _Sums) -> None:
        made.way(sent.lane, sent.peer, kind).delay = round(max(0.0, time - sent.time), 4)
        if kind not in PLUMBING and len(made.deliveries) < DELIVERIES_MAX:
            first = self._authors.get(sent.message, sent)
            made.deliveries.append(Delivery(first.lane, sent.peer, kind, first.time, max(time, sent.time), sent.stamp))

    def _lost(self, now: float) -> Iterator[tuple[ev.Sent, str]]:
        """Yield each lost message and its kind, oldest first."""
        while self._open:
            message, (sent, kind) = next(iter(self._open.items()))
            if now - sent.time < LOST_SECONDS:
                return
            del self._open[message]
            yield sent, kind

    def _forget_early(self, now: float) -> None:
        while self._early:
            message, time = next(iter(self._early.items()))
            if now - time < REPORT_SECONDS:
                return
            del self._early[message]


def _remember(messages: dict[str, Anything], message: str, what: Anything) -> None:
    messages[message] = what
    if len(messages) > OPEN_MAX:
        del messages[next(iter(messages))]


def _count(event: ev.Sent | ev.Received, way: Way) -> None:
    way.count += max(event.count, len(event.items))
    if len(way.samples) < SAMPLES_MAX:
        way.samples.append(Sample(event.time, event.stamp, event.first, event.last))


def tell(event: Event) -> Told:
    """Return a state event with a sentence about it in English and one in Portuguese. If no sentence can be written,
    the kind of the event is shown instead."""
    fields = msgspec.to_builtins(event)
    try:
        words = {}
        for language in LANGUAGES:
            with speaking(language):
                words[language] = say(event)
        cure = fault_of(event).cure_of(event) if isinstance(event, ev.FaultChanged) else ""
    except Exception:  # of any kind: a journal may come from another program, and the page must go on
        return Told(fields, dict.fromkeys(LANGUAGES, str(fields["event"])))
    return Told(fields, words, cure)


def with_own_times(events: Iterable[Event], after: float = 0.0) -> list[Event]:
    """Order events by time, and give each a time of its own that is later than `after`.

    The page finds and orders events by their times, but in the simulator many events share one. The messages of a
    tapped system keep theirs, because their payloads are looked up by them.
    """
    ordered: list[Event] = []
    for event in sorted(events, key=lambda event: event.time):
        if isinstance(event, Message) and event.pattern:
            ordered.append(event)
        else:
            after = event.time if event.time > after else after + EVENT_SECONDS
            ordered.append(event if event.time == after else msgspec.structs.replace(event, time=after))
    return ordered


def retimed(events: Sequence[Event]) -> Sequence[Event]:
    """Return a journal `with_own_times`, unless it is too long to be held in memory."""
    return with_own_times(events) if len(events) <= RETIMED_MAX else events


def recorded(events: Sequence[Event]) -> Iterator[Frame]:
    """Yield the frames of a journal in order; skip empty ones."""
    frames, begun, gathered = Frames(), 0.0, list[Event]()
    for event in in_time_order(events):
        if gathered and event.time >= begun + FRAME_SECONDS:
            yield frames.frame(gathered, begun + FRAME_SECONDS)
            gathered = []
        if not gathered:
            begun = event.time
        gathered.append(event)
    if gathered:
        yield frames.frame(gathered, begun + FRAME_SECONDS)
