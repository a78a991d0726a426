"""Packs consecutive routine messages into one line of a journal, without loss (docs/design/journal.md).

Theory of operation. Nine in ten events of a quiet cluster are heartbeats, and the questions and answers about clocks.
Two of the same kind between the same roles differ only in five numbers. So a line has each different rest once, as a
*shape*, and a column for each number with its differences, which are small and compress well.

A line needs no other line, and stands where its events would stand. So a reader gets exactly the recorded events.
"""

from __future__ import annotations

import math
import re
import zlib
from array import array
from collections.abc import Iterator, Sequence
from itertools import accumulate, pairwise

import msgspec
from msgspec.structs import replace

from coreto.journal.event import Event
from coreto.journal.traffic_events import Received, Sent

ROUTINE_KINDS = frozenset(
    {"ready", "heartbeat", "list", "answer", "append", "ack", "clock_ask", "clock_tell", "clock_adjust"}
)
"""An append is routine only without entries, and an ack only if it confirms nothing new."""
EVENTS_MIN, EVENTS_MAX = 3, 2_000
"""Events in one line."""
BYTES_OF_EVENT_MIN, SHAPE_BYTES_MAX = 2, 1_000
UNPACKED_BYTES_MAX = 1_000_000
"""These three limit the memory that a line from a stranger can take. A real event takes five bytes or more."""
LINKS_MAX = 1_000
"""Maximum pairs of roles whose latest ack is remembered."""

_NUMBERED = re.compile(r"(.*:)([1-9][0-9]{0,14})")
_COUNTER_MAX = 1 << 60


class Routine(msgspec.Struct, frozen=True, tag_field="event", tag="routine"):
    """A line that stands for `count` events."""

    count: int
    packed: bytes
    """`_Columns` in MessagePack, compressed with zlib."""


class _Columns(msgspec.Struct, array_like=True):
    """Times are the bits of their floats. Each column after `shape` has the difference from the previous event; for
    `ahead` and `number`, from the previous one of the same run of a role."""

    shapes: list[Sent | Received]
    """`id` and `message` lack their last numbers; `app` is 0 if there is one."""
    shape: list[int]
    time: list[int]
    clock: list[int]
    stamp: list[int]
    ahead: list[int]
    """`app` minus `time`."""
    number: list[int]
    """The end of `id`."""


_decode_columns = msgspec.msgpack.Decoder(_Columns).decode


class Packer:
    """Turns events into lines, and holds routine messages back until another event comes."""

    def __init__(self) -> None:
        self._waiting: list[Sent | Received] = []
        self._acknowledged: dict[tuple[type[Event], str, str], tuple[int, int]] = {}

    def lines(self, event: Event) -> Sequence[Event | Routine]:
        """Return the lines that are due after this event."""
        if (type(event) is Sent or type(event) is Received) and event.kind in ROUTINE_KINDS and self._is_routine(event):
            self._waiting.append(event)
            return self.flush() if len(self._waiting) >= EVENTS_MAX else ()
        return (*self.flush(), event) if self._waiting else (event,)

    def flush(self) -> Sequence[Event | Routine]:
        """Return the lines of the events that were held back."""
        events, self._waiting = self._waiting, []
        line = _packed(events) if len(events) >= EVENTS_MIN else None
        return events if line is None else (line,)

    def _is_routine(self, event: Sent | Received) -> bool:
        if event.kind == "ack":
            link, position = (type(event), event.lane, event.peer), (event.epoch, event.last)
            if self._acknowledged.get(link) != position:
                if len(self._acknowledged) >= LINKS_MAX:
                    self._acknowledged.clear()
                self._acknowledged[link] = position
                return False
        return not (event.first or event.pattern or event.items)


def _packed(events: Sequence[Sent | Received]) -> Routine | None:
    """Return None if these events do not fit the format."""
    shapes: dict[Sent | Received, int] = {}
    shape, ahead, number = [], [], []
    before: dict[str, tuple[int, int]] = {}
    times, apps = _bits([event.time for event in events]), _bits([event.app or event.time for event in events])
    for event, time, app in zip(events, times, apps, strict=True):
        name, stamp = _NUMBERED.fullmatch(event.id), str(event.stamp)
        has_stamp = not event.message or event.message.endswith(f".{stamp}")
        counters = event.clock, event.stamp
        if not name or not has_stamp or min(time, app, *counters) < 0 or max(counters) > _COUNTER_MAX or event.app == 0:
            return None
        rest = replace(
            event, time=0.0, app=event.app and 0.0, clock=0, stamp=0, id=name[1],
            message=event.message.removesuffix(stamp),
        )  # fmt: skip
        shape.append(shapes.setdefault(rest, len(shapes)))
        was, now = before.get(name[1], (0, 0)), (app - time, int(name[2]))
        before[name[1]] = now
        ahead.append(now[0] - was[0])
        number.append(now[1] - was[1])
    clocks, stamps = [event.clock for event in events], [event.stamp for event in events]
    columns = _Columns(
        list(shapes), shape, _differences(times), _differences(clocks), _differences(stamps), ahead, number
    )
    raw = msgspec.msgpack.encode(columns)
    packed = zlib.compress(raw)
    fits = len(raw) < UNPACKED_BYTES_MAX // 2 and len(packed) >= BYTES_OF_EVENT_MIN * len(events)
    return Routine(len(events), packed) if fits and _are_small(columns.shapes) else None


def _are_small(shapes: list[Sent | Received]) -> bool:
    return all(len(msgspec.msgpack.encode(shape)) <= SHAPE_BYTES_MAX for shape in shapes)


def unpacked(line: Routine) -> list[Event]:
    """Return the events of a line; raise `msgspec.DecodeError` if it is damaged."""
    try:
        if not 0 < line.count <= min(EVENTS_MAX, len(line.packed) // BYTES_OF_EVENT_MIN):
            raise msgspec.DecodeError("`count` does not fit `packed`")
        stream = zlib.decompressobj()
        columns = _decode_columns(stream.decompress(line.packed, UNPACKED_BYTES_MAX))
        if not stream.eof or len(columns.shape) != line.count:
            raise msgspec.DecodeError("`packed` is incomplete")
        if not _are_small(columns.shapes):
            raise msgspec.DecodeError("a shape is too long")
        return list(_events(columns))
    except (zlib.error, IndexError, OverflowError, ValueError) as error:
        raise msgspec.DecodeError(f"routine: {error}") from None


def _events(columns: _Columns) -> Iterator[Event]:
    shapes = [columns.shapes[index] for index in columns.shape]
    times, apps, numbers = list(accumulate(columns.time)), [], []
    before: dict[str, tuple[int, int]] = {}
    for shape, time, ahead, number in zip(shapes, times, columns.ahead, columns.number, strict=True):
        was = before.get(shape.id, (0, 0))
        now = before[shape.id] = was[0] + ahead, was[1] + number
        apps.append(time + now[0])
        numbers.append(now[1])
    clocks, stamps = accumulate(columns.clock), accumulate(columns.stamp)
    for shape, at, app, number, clock, stamp in zip(
        shapes, _floats(times), _floats(apps), numbers, clocks, stamps, strict=True
    ):
        yield replace(
            shape, time=at, app=None if shape.app is None else app, clock=clock, stamp=stamp,
            id=f"{shape.id}{number}", message=shape.message and f"{shape.message}{stamp}",
        )  # fmt: skip


def _differences(numbers: Sequence[int]) -> list[int]:
    return [number - previous for previous, number in pairwise((0, *numbers))]


def _bits(times: list[float]) -> Sequence[int]:
    return array("q", array("d", times).tobytes())


def _floats(bits: list[int]) -> Sequence[float]:
    times = array("d", array("q", bits).tobytes())
    if not all(map(math.isfinite, times)):
        raise ValueError("a time is not a number")
    return times
