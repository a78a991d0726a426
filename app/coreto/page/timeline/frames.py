"""Summarises events in frames; each frame covers a tenth of a second.

Theory of operation. A busy cluster reports ten thousand messages a second, but a browser can draw only a few dozen. So
messages are counted by sender, receiver and kind, and a frame has a few samples of each. *State events* (elections,
faults, clock changes, roles that start or stop) are included unchanged, each with a sentence in English and one in
Portuguese.

The receipt of a message is reported only by servers, the broker and the reference. A message to one of them counts as
lost if its receipt is not reported within `LOST_SECONDS`.

For the lenses, a frame also has the servers' logs and timers (`page.timeline.server_states`), the explanation of an
election (`page.timeline.election_explanations`), and some messages with the times at which they left and arrived.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice, takewhile
from typing import Any

import msgspec

from coreto.faults.active import fault_of
from coreto.journal import events as ev
from coreto.journal.event import Event
from coreto.journal.events_on_disk import StoredEvents, in_time_order
from coreto.journal.traffic_events import STREAM, Applied, Message, Received, Sent, Snapshot, Traffic
from coreto.page.timeline.election_explanations import ElectionExplanations, Story
from coreto.page.timeline.server_states import ServerStates
from coreto.page.tools.tapped_details import about_finding
from coreto.texts import LANGUAGES, speaking
from coreto.views.event_descriptions import describe_event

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
RETIMED_MAX, RETIMED_BYTES_MAX = 100_000, 24_000_000
"""Maximum events and bytes of a journal whose events get times of their own."""
DELIVERIES_MAX = 20
"""Maximum delivered messages that a frame lists one by one."""
WORK_MAX = 200
"""Maximum messages of the broker that are kept, to find the request that a server refuses."""
BEAT, BEAT_ACK = "beat", "beat_ack"
"""The kinds that frames give an append without entries, and an ack that confirms nothing new."""
PLUMBING = frozenset(
    {BEAT, BEAT_ACK, "ready", "heartbeat", "answer", "list", "rank", "hello", "hello_answer", "join", "subscribe"}
    | {"clock_ask", "clock_tell", "clock_adjust"}
)
"""Kinds of messages that are counted, but not listed one by one."""

CLIENTS = "clients"
"""The name that stands for all clients in events."""
_SILENT = (CLIENTS, STREAM)
"""The senders that report no events."""
ROLES_THAT_REPORT = frozenset({"server", "broker", "reference"})
"""Kinds of roles that report received messages."""


class Sample(msgspec.Struct, frozen=True, array_like=True, gc=False):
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


class Delivery(msgspec.Struct, frozen=True, array_like=True, gc=False):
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
    refused: float = 0.0
    """When a chat message was last refused for lack of a majority, which leaves no trace in any log."""


class _Sums:
    """The contents of a frame that is being created."""

    def __init__(self) -> None:
        self.ways: dict[tuple[str, str, str], Way] = {}
        self.clocks: dict[str, int] = {}
        self.applied: dict[str, int] = {}
        self.told: list[Told] = []
        self.heard: dict[str, float] = {}
        self.deliveries: list[Delivery] = []
        self.refused = 0.0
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
        self._open: dict[str, tuple[Sent, str]] = {}
        """Messages that have not been received yet, with the kinds that frames give them, by id."""
        self._early: dict[str, float] = {}
        """Times of receipt of messages whose sending has not been reported yet."""
        self._acknowledged: dict[str, tuple[int, int]] = {}
        """The epoch and the log index in each server's latest ack."""
        self._authors: dict[str, Sent] = {}
        """The latest messages of a tapped system as their authors sent them, by the id of each hop."""
        self._work: deque[Sent] = deque(maxlen=WORK_MAX)
        self._snapshots = ServerStates(repeats=repeats)
        self._stories = ElectionExplanations()

    def frame(self, events: Iterable[Event], until: float) -> Frame:
        """Return a frame with the events since the previous frame. `until`: the end of the new frame, in Unix
        seconds."""
        self._number += 1
        made = _Sums()
        self._add_all(events, made)
        for known in (self._open, self._early, self._authors, self._acknowledged):
            for key in list(islice(known, max(0, len(known) - OPEN_MAX))):
                del known[key]
        for sent, kind in self._lost(until):
            made.way(sent.lane, sent.peer, kind).lost += 1
        self._forget_early(until)
        for way in made.ways.values():
            way.delay = round(max(0.0, way.delay), 4)
        ahead = {lane: round(event.app - event.time, 4) for lane, event in made.latest.items() if event.app}
        return Frame(
            self._number, until, list(made.ways.values()), made.clocks, made.applied, made.told,
            self._snapshots.take(until), made.heard, ahead, made.deliveries, self._stories.take(), made.refused,
        )  # fmt: skip

    def _add_all(self, events: Iterable[Event], made: _Sums) -> None:
        # A large journal spends most of its time here, and in `_sent` and `_received`: they make few calls.
        clocks, latest, reporting = made.clocks, made.latest, self._reporting
        for event in events:
            lane = event.lane
            latest[lane] = event
            if event.clock > clocks.get(lane, 0) and lane:
                clocks[lane] = event.clock
            if lane not in reporting and event.role in ROLES_THAT_REPORT:
                reporting.add(lane)
            if type(event) is Sent:
                self._sent(event, made)
            elif type(event) is Received:
                self._received(event, made)
            else:
                self._add_other(event, made)

    def _add_other(self, event: Event, made: _Sums) -> None:
        self._snapshots.add(event)
        if type(event) is Applied:
            made.applied[event.name] = event.first + len(event.entries) - 1
        elif not isinstance(event, Traffic):
            made.told.append(tell(event))
            self._stories.add(event)

    def _received(self, event: Received, made: _Sums) -> None:
        if event.kind == "append" and not event.ignored:
            made.heard[event.lane] = event.time
        waiting = self._open.pop(event.message, None)
        if waiting is not None:
            self._arrived(waiting[0], waiting[1], event.time, made)
        elif event.peer in _SILENT:
            _count(event, made.way(event.peer, event.lane, event.kind))
        elif event.message:
            self._early[event.message] = event.time

    def _sent(self, event: Sent, made: _Sums) -> None:
        kind, message = event.kind, event.message
        if event.pattern:
            self._authors[message] = self._authors.get(event.cause, event) if event.forwarded else event
        elif kind == "append":
            kind = kind if event.last else BEAT
        elif kind == "ack":
            position = event.epoch, event.last
            kind = BEAT_ACK if self._acknowledged.get(event.lane) == position else kind
            self._acknowledged[event.lane] = position
        elif kind == "work":
            self._work.append(event)
        elif kind == "answers" and not event.last and self._refuses_message(event):
            made.refused = event.time
        _count(event, made.ways.get((event.lane, event.peer, kind)) or made.way(event.lane, event.peer, kind))
        if message in self._early:
            self._arrived(event, kind, self._early.pop(message), made)
        elif message and (event.peer in self._reporting or event.pattern):
            self._open[message] = event, kind

    def _refuses_message(self, answers: Sent) -> bool:
        refused = {item.who for item in answers.items if item.service == "no_quorum"}
        asked = (item for work in reversed(self._work) for item in work.items)
        return bool(refused) and any(item.who in refused and item.service in ("publish", "message") for item in asked)

    def _arrived(self, sent: Sent, kind: str, time: float, made: _Sums) -> None:
        (made.ways.get((sent.lane, sent.peer, kind)) or made.way(sent.lane, sent.peer, kind)).delay = time - sent.time
        if len(made.deliveries) < DELIVERIES_MAX and kind not in PLUMBING:
            first = self._authors.get(sent.message, sent)
            made.deliveries.append(Delivery(first.lane, sent.peer, kind, first.time, max(time, sent.time), sent.stamp))

    def _lost(self, now: float) -> list[tuple[Sent, str]]:
        """Return each lost message and its kind, oldest first."""
        lost = list(takewhile(lambda message: now - self._open[message][0].time >= LOST_SECONDS, self._open))
        return [self._open.pop(message) for message in lost]

    def _forget_early(self, now: float) -> None:
        for message in list(takewhile(lambda message: now - self._early[message] >= REPORT_SECONDS, self._early)):
            del self._early[message]


def _count(event: Sent | Received, way: Way) -> None:
    listed = len(event.items)
    way.count += listed if listed > event.count else event.count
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
                words[language] = describe_event(event)
        cure = fault_of(event).undo_command_for(event) if isinstance(event, ev.FaultChanged) else ""
        if isinstance(event, ev.Found):
            fields |= about_finding(event)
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
    is_short = len(events) <= RETIMED_MAX and not (isinstance(events, StoredEvents) and events.size > RETIMED_BYTES_MAX)
    return with_own_times(events) if is_short else events


def recorded(events: Sequence[Event]) -> Iterator[Frame]:
    """Yield the frames of a journal in order; skip empty ones."""
    return frames_of(in_time_order(events))


def frames_of(ordered: Iterable[Event]) -> Iterator[Frame]:
    """Yield the frames of events that are in the order of time; skip empty ones."""
    frames, end, gathered = Frames(), -math.inf, list[Event]()
    for event in ordered:
        if event.time >= end:
            if gathered:
                yield frames.frame(gathered, end)
            end, gathered = event.time + FRAME_SECONDS, []
        gathered.append(event)
    if gathered:
        yield frames.frame(gathered, end)
