"""A Bloom filter for the ids in the table `requests`.

Each write with an id is looked up there, in case it is a retry. Nearly all ids are new, and for most of these the
filter saves the query. It uses one hash function, and is kept only in memory.

The log is divided into ranges of equal length, and the column `age` holds the number of the range in which a request
was logged. Ids are looked up only in the latest ranges, so each range has its own filter, and old ones are dropped.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable

from coreto.core.interfaces import Value

FILTER_BITS = 1 << 22
"""The size of the filter for one range of log indexes."""
RANGES_MAX = 2
"""Only the latest ranges have a filter."""


class RequestIdFilter:
    """A bit array for each range of log indexes (the column `age`). If the bit of an id is 0, this id is not stored."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        self._bits_by_age: dict[str | int | float | bytes, bytearray] = {}

    def might_contain(self, age: str | int, request_id: str | int) -> bool:
        """Return False if no request with this id is stored in this range, or True if there might be one."""
        if age not in self._bits_by_age:
            self._load(age)
        bit = hash(request_id) % FILTER_BITS
        return bool(self._bits_by_age[age][bit // 8] & (1 << bit % 8))

    def add(self, rows: Iterable[Value]) -> None:
        """Add rows of `requests`, which begin with their age and their id."""
        for row in rows:  # read by position, because unpacking would copy the other columns at every write
            bits = self._bits_by_age.get(row[0])
            if bits is not None:
                bit = hash(row[1]) % FILTER_BITS
                bits[bit // 8] |= 1 << bit % 8

    def clear(self) -> None:
        self._bits_by_age.clear()

    def _load(self, age: str | int) -> None:
        if len(self._bits_by_age) == RANGES_MAX:
            del self._bits_by_age[min(self._bits_by_age)]
        self._bits_by_age[age] = bytearray(FILTER_BITS // 8)
        self.add(self._connection.execute("SELECT age, id FROM requests WHERE age = ?", (age,)))
