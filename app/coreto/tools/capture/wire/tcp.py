"""Puts the segments of TCP connections in order (RFC 9293), and feeds each direction to its ZMTP reader.

Theory of operation. A direction begins at its SYN; if that was not captured, at a segment that begins with ZeroMQ's
greeting, or, in a connection that is older than the capture and whose sockets somebody has named, at a segment of whole
frames. Segments that come early are held until the bytes before them arrive. Bytes that come twice are dropped. A
connection stays in the table after its end, so that late copies of its segments are recognised.
"""

from __future__ import annotations

import heapq
from collections import Counter, OrderedDict
from collections.abc import Callable
from functools import partial
from typing import NamedTuple, Protocol

from coreto.tools.capture.wire.network import ACK, FIN, RST, STALLED, SYN, Way
from coreto.tools.capture.wire.zmtp import Zmtp, begins_greeting, is_whole_frames

CONNECTIONS_MAX = 10_000
"""Maximum connections in the table."""
ENDED_MAX = 1_000
"""Maximum connections that stay in the table after their end."""
HELD_BYTES_MAX = 8 << 20
"""If one direction holds more than this behind missing bytes, they are taken as lost: no sender is that far ahead."""
UNPLACED_BYTES_MAX = 256 << 10
"""The same for a direction whose beginning has not been seen."""
KEPT_BYTES_MAX = 48 << 20
"""Maximum bytes of all connections that wait for more bytes."""
SEGMENT_BYTES = 120
"""What a held segment costs in memory besides its data."""

_ACK_OR_RST, _ENDS = ACK | RST, FIN | RST
_WRAP, _HALF = 0xFFFF_FFFF, 0x8000_0000


class Resumed(NamedTuple):
    """What the handshake would have told about the sender of one direction."""

    socket: str
    connects: bool | None


class Listener(Protocol):
    """Gets what happens on connections."""

    def on_socket(self, stream: Stream) -> None: ...

    def on_message(self, stream: Stream, frames: list[bytes], size: int) -> None: ...

    def on_refused(self, way: Way) -> None: ...

    def on_end(self, stream: Stream) -> None: ...

    def on_forgotten(self, stream: Stream, trouble: str) -> None: ...


class Stream:
    """One direction of a connection."""

    __slots__ = ("_held", "_held_bytes", "_next", "acknowledged", "back", "began", "closes", "connects", "ended",
                 "first", "is_ended", "is_late", "kept", "number", "stalls", "way", "zmtp")  # fmt: skip
    back: Stream
    """The other direction."""

    def __init__(self, way: Way, number: int, listener: Listener) -> None:
        self.way = way
        self.number = number
        """The number of the connection; the same in both directions."""
        self.connects: bool | None = None
        """Whether the sender opened the connection; None if the capture does not show it."""
        self.closes = False
        """Whether the sender was the first to close the connection."""
        self.is_ended = False
        self.began = self.ended = 0.0
        self.is_late = False
        """Whether the connection is older than the capture, and is read all the same."""
        self.first: int | None = None
        """The sequence number of the first byte."""
        self.acknowledged: int | None = None
        """The sequence number that the receiver last asked for."""
        self.stalls = 0
        """How often the receiver has reported that it can take no more bytes."""
        self.kept = 0
        self.zmtp = Zmtp(partial(listener.on_socket, self), partial(listener.on_message, self))
        self._next = 0
        """Number of bytes passed on."""
        self._held: list[tuple[int, bytes]] = []
        """A heap by position; by sequence number as long as `first` is unknown."""
        self._held_bytes = 0

    @property
    def trouble(self) -> str:
        """Why bytes of this direction have not been read, or an empty string."""
        if self.zmtp.trouble:
            return self.zmtp.trouble
        if self.first is None:
            return "midstream" if self._held else ""
        # A FIN counts as one byte.
        is_behind = self.acknowledged is not None and 1 < (self.acknowledged - self.first - self._next) & _WRAP < _HALF
        return "gap" if self._held or is_behind else ""

    def may_begin_at(self, first: int) -> bool:
        """Whether a SYN can belong to this direction: as a copy, or because it was captured late."""
        if self.first is not None:
            return self.first == first
        return not self.zmtp.trouble and all((sequence - first) & _WRAP < HELD_BYTES_MAX for sequence, _ in self._held)

    def begin(self, first: int) -> None:
        if self.first is None:
            self.first = first & _WRAP
            held, self._held, self._held_bytes = self._held, [], 0
            for sequence, data in held:
                self.add(sequence, data)

    def resume(self, first: int) -> None:
        """Begin in the middle, and drop the rest of a message that came before."""
        self.first, self._held, self._held_bytes = first, [], 0

    def add(self, sequence: int, data: bytes) -> bool:
        """Take a segment; return whether bytes may wait in memory now."""
        if self.first is not None and sequence == (self.first + self._next) & _WRAP and not self._held:
            self._next += len(data)
            return self.zmtp.feed(data)
        self._place(sequence, data)
        return True

    def _place(self, sequence: int, data: bytes) -> None:
        if self.zmtp.trouble:
            return
        if self.first is None:
            self._hold(sequence, data, UNPLACED_BYTES_MAX)
            if begins_greeting(data) and not self.is_late:
                self.begin(sequence)
            return
        ahead = (sequence - self.first - self._next + _HALF & _WRAP) - _HALF
        if ahead > 0:
            self._hold(self._next + ahead, data, HELD_BYTES_MAX)
            return
        self._pass_on(data[-ahead:])
        while self._held and self._held[0][0] <= self._next:
            place, data = heapq.heappop(self._held)
            self._held_bytes -= len(data) + SEGMENT_BYTES
            self._pass_on(data[self._next - place :])

    def measure(self) -> int:
        """Update `kept`; return by how much it grew."""
        before, self.kept = self.kept, self._held_bytes + self.zmtp.kept
        return self.kept - before

    def give_up(self, trouble: str) -> None:
        self.zmtp.stop(self.trouble or trouble)
        self._held, self._held_bytes = [], 0

    def _pass_on(self, data: bytes) -> None:
        if data:
            self._next += len(data)
            self.zmtp.feed(data)

    def _hold(self, place: int, data: bytes, bytes_max: int) -> None:
        heapq.heappush(self._held, (place, data))
        self._held_bytes += len(data) + SEGMENT_BYTES
        if self._held_bytes > bytes_max:
            self.give_up("gap")


class Connections:
    """The table of connections."""

    def __init__(self, listener: Listener, late: Callable[[Way], Resumed | None] = lambda _way: None) -> None:
        self.now = 0.0
        """The time of the latest segment."""
        self.may_resume = False
        """Whether a connection that is older than the capture looks like ZeroMQ, and is not read."""
        self.calling: dict[int, Stream] = {}
        """The connections whose SYN has had no answer."""
        self._late = late
        self._listener = listener
        self._streams: dict[Way, Stream] = {}
        self._open: OrderedDict[int, Stream] = OrderedDict()
        self._ended: OrderedDict[int, Stream] = OrderedDict()
        self._count = 0
        self._kept = 0
        self._forgotten: Counter[str] = Counter()

    def take(self, time: float, way: Way, sequence: int, acknowledged: int, flags: int, data: bytes) -> None:
        self.now = time
        stream = self._streams.get(way)
        if flags & SYN:
            sequence += 1
            stream = self._synchronize(stream, way, sequence & _WRAP, connects=not flags & ACK)
        elif stream is None:
            if not data:
                return
            stream = self._new(way)
        if stream.first is None and data:
            self._try_to_resume(stream, sequence, data)
        if flags & _ACK_OR_RST == ACK:
            stream.back.acknowledged = acknowledged
            if flags >= STALLED:
                stream.back.stalls += 1
        if data and not flags & RST and (stream.add(sequence, data) or stream.kept):
            self._kept += stream.measure()
            if self._kept > KEPT_BYTES_MAX:
                stream.give_up("crowded")
                self._kept += stream.measure()
        if flags & _ENDS and not stream.is_ended:
            if flags & RST and stream.first is None and stream.back.connects:
                self._listener.on_refused(stream.back.way)
            stream.closes = True
            self._end(stream)

    def streams(self) -> list[Stream]:
        """Return one direction of each connection."""
        return [*self._ended.values(), *self._open.values()]

    def unread(self, *, is_over: bool) -> Counter[str]:
        """Count the connections that could not be read to their end, by the reason."""
        found = self._forgotten + Counter(trouble_of(stream, is_over=is_over) for stream in self.streams())
        del found[""]
        return found

    def _try_to_resume(self, stream: Stream, sequence: int, data: bytes) -> None:
        is_old = stream.is_late or (stream.connects is None and stream.back.first is None)
        if not is_old or stream.zmtp.trouble or not is_whole_frames(data):
            return
        if not stream.is_late:
            sender, receiver = self._late(stream.way), self._late(stream.back.way)
            if sender is None or receiver is None:
                self.may_resume = True
                return
            for one, (socket, connects) in ((stream, sender), (stream.back, receiver)):
                one.zmtp.resume(socket)
                one.connects, one.is_late = connects, True
            self._listener.on_socket(stream)
        stream.resume(sequence)

    def _synchronize(self, stream: Stream | None, way: Way, first: int, *, connects: bool) -> Stream:
        if stream is not None and (stream.is_late or not stream.may_begin_at(first)):
            self._forget(stream)  # a new connection between the same ports
            stream = None
        stream = stream or self._new(way)
        stream.connects, stream.back.connects = connects, not connects
        stream.begin(first)
        if connects and stream.back.first is None and not stream.is_ended:
            self.calling[stream.number] = stream
        else:
            self.calling.pop(stream.number, None)
        return stream

    def _new(self, way: Way) -> Stream:
        if len(self._open) >= CONNECTIONS_MAX:
            self._make_room()
        self._count += 1
        stream = Stream(way, self._count, self._listener)
        back = Stream((way[2], way[3], way[0], way[1]), self._count, self._listener)
        stream.back, back.back = back, stream
        stream.began = back.began = self.now
        self._streams[back.way], self._streams[way] = back, stream
        self._open[stream.number] = stream
        return stream

    def _make_room(self) -> None:
        """Forget the older half of the connections that are no ZeroMQ, so that a port scan displaces nothing."""
        others = [stream for stream in self._open.values() if not stream.zmtp.socket]
        for stream in others[: CONNECTIONS_MAX // 2]:
            self._forget(stream)
        while len(self._open) > CONNECTIONS_MAX * 0.9:
            oldest = next(iter(self._open.values()))
            oldest.give_up("crowded")
            self._forget(oldest)

    def _end(self, stream: Stream) -> None:
        stream.is_ended = stream.back.is_ended = True
        stream.ended = stream.back.ended = self.now
        self.calling.pop(stream.number, None)
        self._ended[stream.number] = self._open.pop(stream.number)
        self._listener.on_end(stream)
        if len(self._ended) > ENDED_MAX:
            self._forget(next(iter(self._ended.values())))

    def _forget(self, stream: Stream) -> None:
        trouble = trouble_of(stream, is_over=True)
        self._forgotten[trouble] += 1
        self.calling.pop(stream.number, None)
        self._listener.on_forgotten(stream, trouble)
        (self._ended if stream.is_ended else self._open).pop(stream.number)
        for one in (stream, stream.back):
            self._streams.pop(one.way, None)
            self._kept -= one.kept
            one.give_up("")


def trouble_of(stream: Stream, *, is_over: bool = False) -> str:
    """Return why a connection has not been read completely, or an empty string."""
    is_inside = is_over and (stream.zmtp.is_inside_message or stream.back.zmtp.is_inside_message)
    return stream.trouble or stream.back.trouble or ("unfinished" if is_inside else "")
