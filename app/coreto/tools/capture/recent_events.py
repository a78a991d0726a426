"""Keeps the latest events of a capture for a picture or a page. As objects they would take four times the memory."""

from __future__ import annotations

from collections import deque
from collections.abc import Sequence
from operator import attrgetter
from typing import NamedTuple

import msgspec

from coreto.journal.event import Event
from coreto.journal.events import AnyEvent
from coreto.journal.events_on_disk import StoredEvents
from coreto.journal.file import IN_MEMORY_EVENTS_MAX
from coreto.journal.sink import RING_EVENTS_MAX
from coreto.journal.traffic_events import Sent, Traffic

BLOCK_EVENTS = 512


class _Block(NamedTuple):
    lines: bytes
    events: int
    messages: int
    state: list[Event]
    """Its events that are no messages; they stay when the block is dropped."""


class Latest:
    """Keeps all events that are no messages, and the latest of the others."""

    def __init__(self, events_max: int, bytes_max: int) -> None:
        self.messages = 0
        """How many messages are kept, without subscriptions."""
        self._events_max, self._bytes_max = events_max, bytes_max
        self._encode = msgspec.json.Encoder().encode_lines
        self._new: list[Event] = []
        self._blocks: deque[_Block] = deque()
        self._older: deque[Event] = deque(maxlen=RING_EVENTS_MAX)
        self._events = self._bytes = 0

    def record(self, event: Event) -> None:
        # A block begins with a message, so that none is kept without its sending.
        if len(self._new) >= min(BLOCK_EVENTS, self._events_max) and type(event) is Sent:
            self._close_block()
        self._new.append(event)

    def take(self) -> Sequence[Event]:
        """Return the events, and forget them."""
        self._close_block()
        decoder: msgspec.json.Decoder[Event] = msgspec.json.Decoder(AnyEvent)
        decode = decoder.decode_lines
        if self._events <= IN_MEMORY_EVENTS_MAX:
            return sorted(
                [*self._older, *(one for block in self._blocks for one in decode(block.lines))], key=attrgetter("time")
            )
        stored = StoredEvents(decode)
        stored.add(self._encode(self._older), list(self._older))
        while self._blocks:
            lines = self._blocks.popleft().lines
            stored.add(lines, decode(lines))
        return stored

    def _close_block(self) -> None:
        events, self._new = self._new, []
        messages = sum(type(event) is Sent and event.pattern != "subscription" for event in events)
        state = [event for event in events if not isinstance(event, Traffic)]
        self._blocks.append(_Block(self._encode(events), len(events), messages, state))
        self._count(self._blocks[-1], 1)
        while self._events - self._blocks[0].events >= self._events_max or (
            self._bytes > self._bytes_max and len(self._blocks) > 1
        ):
            self._older += self._blocks[0].state
            self._count(self._blocks.popleft(), -1)

    def _count(self, block: _Block, sign: int) -> None:
        self._events += sign * block.events
        self._bytes += sign * len(block.lines)
        self.messages += sign * block.messages
