"""Keeps the latest `Traffic` events (here called messages) in memory, for `EventRing`.

As objects, they would take seven times as much memory. So they are kept encoded as MessagePack, in *pages* of many
events, and decoded only when somebody asks for them.
"""

import math
import sys
from array import array
from collections import deque
from collections.abc import Iterator, Sequence
from operator import attrgetter

import msgspec

from coreto.journal.traffic_events import AnyTraffic, Traffic

PAGE_BYTES = 64 * 1024
"""A page is full at this size; the oldest page is dropped as a whole."""

_time = attrgetter("time")
_encode_into = msgspec.msgpack.Encoder().encode_into
_decode = msgspec.msgpack.Decoder[list[Traffic]](list[AnyTraffic]).decode


class _Page:
    def __init__(self) -> None:
        self._encoded = bytearray()
        self._ends = array("L")
        """The offset at which each encoded list of messages ends."""
        self.count = 0
        self.earliest = math.inf
        self.latest = -math.inf
        """The times of its messages, which arrive only roughly in order."""

    @property
    def size(self) -> int:
        return len(self._encoded)

    def write(self, messages: Sequence[Traffic]) -> int:
        previous_size = len(self._encoded)
        _encode_into(messages, self._encoded, -1)
        self._ends.append(len(self._encoded))
        self.count += len(messages)
        self.earliest = min(self.earliest, *map(_time, messages))
        self.latest = max(self.latest, *map(_time, messages))
        return len(self._encoded) - previous_size

    def complete(self) -> None:
        """Free the memory that was reserved for further messages."""
        self._encoded = bytearray(self._encoded)

    def messages(self) -> Iterator[Traffic]:
        begin = 0
        for end in self._ends:
            yield from _decode(self._encoded[begin:end])
            begin = end


class MessageBuffer:
    """Keeps the latest messages: about `limit` of them, in at most `bytes_max` bytes."""

    def __init__(self, limit: int, bytes_max: int) -> None:
        self._limit = limit
        self._bytes_max = bytes_max
        self._pages = deque([_Page()])
        self._count = 0
        self._bytes = 0

    def extend(self, messages: Sequence[Traffic]) -> None:
        """Add one or more messages. If a limit is exceeded, drop the oldest pages."""
        if self._pages[-1].size >= PAGE_BYTES:
            self._pages[-1].complete()
            self._pages.append(_Page())
        self._bytes += self._pages[-1].write(messages)
        self._count += len(messages)
        while len(self._pages) > 1 and self._has_too_many():
            oldest = self._pages.popleft()
            self._bytes -= oldest.size
            self._count -= oldest.count

    def messages(self, since: float = -math.inf, until: float = math.inf, count: int = sys.maxsize) -> list[Traffic]:
        """Return the latest `count` messages between two times, ordered by time. Only the pages that may hold one of
        them are decoded."""
        found: list[Traffic] = []
        for page in reversed(self._pages):
            if page.latest >= since and page.earliest <= until:
                found[:0] = [message for message in page.messages() if since <= message.time <= until]
                if len(found) >= count:
                    found = sorted(found, key=_time)[-count:]
                    since = found[0].time
        return sorted(found, key=_time)

    def _has_too_many(self) -> bool:
        """Whether to drop the oldest page: the buffer is too large, or `limit` messages would remain without it."""
        return self._bytes > self._bytes_max or self._count - self._pages[0].count >= self._limit
