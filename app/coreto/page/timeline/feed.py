"""Creates frames from events, and sends them to every browser at its own speed.

Theory of operation. Events wait in a queue, and the web server regularly creates a frame from them (`collect`). While
no browser is connected, only state events are kept: all events except messages. A slow browser gets the newest frames,
and the older ones only if they have state events.

Frames older than a minute are compressed, because only a new browser needs them.

A new browser needs the state before its first frame, but the events that caused it have been dropped. So for each role
and each fault, the latest dropped state event of each kind is kept (`standing`), and sent first.
"""

from __future__ import annotations

import heapq
import time
import zlib
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from operator import attrgetter
from pathlib import Path

import msgspec

from coreto.journal import events as ev
from coreto.journal.event import Event
from coreto.page.hosting.process_pipes import EventQueue
from coreto.page.timeline.frames import Frame, Frames, Told
from coreto.page.timeline.message_archive import MessageArchive

RECENT = 600
"""Number of complete frames that a new browser on another computer gets."""
PAGE_FRAMES = 100
"""Number of older frames in one compressed block."""
PAGES_MAX = 180
"""Maximum blocks of compressed frames: half an hour of constant activity."""
SEND_BYTES = 32 * 1024
"""Stored frames are sent in blocks of about this many bytes."""
BEHIND_MAX = 20
"""A browser that is more than this many frames behind gets only frames with state events."""
STATE_EVENTS_KEPT = 10_000
"""Maximum earlier state events that can still be drawn."""
STANDING_MAX = 1_000
"""Maximum state events in `standing`."""

_encoder = msgspec.json.Encoder()


class Kept(msgspec.Struct, frozen=True):
    """An encoded frame. If `is_summary` is true, the frame has no state events, so it need not be sent to a slow
    browser."""

    number: int
    line: bytes
    is_summary: bool


_decode_frames = msgspec.msgpack.Decoder(list[Kept]).decode


class _StateEvents(msgspec.Struct):
    """The state events of an encoded frame."""

    told: list[Told]


_decode_told = msgspec.json.Decoder(_StateEvents).decode


class Page(msgspec.Struct, frozen=True):
    """A block of compressed frames. The frames with state events are compressed separately from the other frames."""

    last: int
    """The number of the last frame."""
    with_state_events: bytes
    others: bytes


class Feed:
    """Creates the frames of a running cluster, and keeps them for the browsers. `record` and `events` may be called
    from any thread. Only one thread may call the other methods."""

    def __init__(self, now: Callable[[], float] = time.time) -> None:
        """`now` reads the clock that the events are stamped by."""
        self._now = now
        self._queue = EventQueue()
        self.record = self._queue.record
        self._frames = Frames(repeats=True)
        self._pages: deque[Page] = deque(maxlen=PAGES_MAX)
        self._kept: deque[Kept] = deque()
        """The frames after those in `_pages`."""
        self._past_state_events: deque[Event] = deque(maxlen=STATE_EVENTS_KEPT)
        self._past = MessageArchive()
        self._standing: dict[tuple[str, ...], Told] = {}
        self._readers = 0

    @property
    def is_read(self) -> bool:
        """Whether a browser is connected."""
        return self._queue.takes_messages

    def collect(self) -> None:
        """Create a frame from the events since the last call, if there are any."""
        state_events, traffic = (sorted(events, key=_time) for events in self._queue.take())
        if state_events or traffic:
            self._past_state_events.extend(state_events)
            self._past.add(traffic)
            self.add(self._frames.frame(heapq.merge(state_events, traffic, key=_time), self._now()))

    def add(self, frame: Frame) -> None:
        self._kept.append(_kept(frame))
        if len(self._kept) >= RECENT + PAGE_FRAMES:
            if len(self._pages) == PAGES_MAX:
                self._drop(self._pages.popleft())
            self._pages.append(_page([self._kept.popleft() for _ in range(PAGE_FRAMES)]))

    def events(self, since: float, until: float) -> Sequence[Event]:
        """Return the messages between two times, and the latest state events, all ordered by time. May be called from
        any thread."""
        return list(heapq.merge(sorted(self._past_state_events, key=_time), self._past.read(since, until), key=_time))

    def keep_in(self, folder: Path) -> None:
        """Keep messages in a folder, so that earlier events can still be drawn (see `MessageArchive`)."""
        self._past = MessageArchive(folder)

    def standing(self) -> list[Told]:
        """Return the latest dropped state event of each kind for each role and each fault, oldest first."""
        return sorted(self._standing.values(), key=lambda told: float(told.event.get("time", 0.0)))

    def read(self, *, has_all: bool = False) -> Iterator[bytes]:
        """Yield the frames that a browser has not received yet, in blocks. A block is empty if there is nothing new.

        If `has_all` is false, frames before the latest `RECENT` ones are included only if they have state events.
        """
        self._readers += 1
        self._queue.takes_messages = True
        last = 0
        try:
            while True:
                newest = self._kept[-1].number if self._kept else 0
                needs_all = has_all and not last
                whole = 0 if needs_all else newest - (BEHIND_MAX if last else RECENT)
                part = bytearray()
                for kept in self._since(last, needs_all=needs_all):
                    last = kept.number
                    if last > whole or not kept.is_summary:
                        part += kept.line
                    if len(part) >= SEND_BYTES:
                        yield bytes(part)
                        part.clear()
                yield bytes(part)
        finally:
            self._readers -= 1
            self._queue.takes_messages = self._readers > 0

    def close(self) -> None:
        """Delete the temporary files."""
        self._past.close()

    def _since(self, last: int, *, needs_all: bool) -> Iterator[Kept]:
        """Yield the frames after frame `last`. If `needs_all` is false, compressed frames are included only if they
        have state events."""
        count = min(len(self._kept), self._kept[-1].number - last) if self._kept else 0
        recent = [self._kept[place] for place in range(-count, 0)]
        pages = tuple(self._pages) if count == len(self._kept) else ()
        for page in pages:
            if page.last > last:
                frames = _unpacked(page.with_state_events) + (_unpacked(page.others) if needs_all else [])
                yield from sorted((kept for kept in frames if kept.number > last), key=attrgetter("number"))
        yield from recent

    def _drop(self, page: Page) -> None:
        for kept in _unpacked(page.with_state_events):
            for told in _decode_told(kept.line).told:
                self._note(told)

    def _note(self, told: Told) -> None:
        key = _subject(told)
        self._standing.pop(key, None)
        if told.event.get("on", True):
            self._standing[key] = told
        if len(self._standing) > STANDING_MAX:
            del self._standing[next(iter(self._standing))]


def _time(event: Event) -> float:
    return event.time


def _kept(frame: Frame) -> Kept:
    return Kept(frame.number, _encoder.encode(frame) + b"\n", is_summary=not frame.told)


def _page(frames: Sequence[Kept]) -> Page:
    with_state_events, others = ([kept for kept in frames if kept.is_summary is wanted] for wanted in (False, True))
    return Page(frames[-1].number, _packed(with_state_events), _packed(others))


def _packed(frames: list[Kept]) -> bytes:
    return zlib.compress(msgspec.msgpack.encode(frames))


def _unpacked(packed: bytes) -> list[Kept]:
    return _decode_frames(zlib.decompress(packed))


def _subject(told: Told) -> tuple[str, ...]:
    """Return the subject of a state event. Only the latest event about each subject is kept."""
    event = told.event
    if event["event"] == ev.FaultChanged.__struct_config__.tag:
        return "fault", *(str(event.get(key, "")) for key in ("fault", "source", "target", "kind"))
    return str(event["event"]), str(event.get("name", event.get("lane", "")))
