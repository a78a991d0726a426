"""Finds damaged ranges of the log on disk, so that they can be repaired (replication.md D5).

Theory of operation. A row must pass three checks. Its checksum, which covers every column, must be correct. Its first
entry must directly follow the last entry of the previous row. Its chain hash must continue the chain hash of the
previous row: h(last) = CRC-32 of the bytes of its entries, continued from h(first - 1).

Each transaction that changes the log also stores the last index and its h in `log_end`, with a separate checksum. This
detects rows that are missing at the end.

A damaged range begins after the last row that passes all three checks. It ends before the next row that has a correct
checksum and a higher index. Missing rows are a damaged range too. If a row has a correct checksum and index but does
not continue the chain, then either this row or the previous one does not belong to this log. Nothing shows which of the
two, so the range includes both.

A repair must produce the right h(last). CRC-32 can be computed backwards, so the intact row after the range gives this
value. Without such a row, `log_end` gives the last index and h(last). If `log_end` is damaged as well, the values in
the damaged last row are used if they are valid. If the chain hash in that row is invalid, `DamagedRange.chain` is None.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterable
from typing import NamedTuple

from coreto.core.interfaces import DamagedRange
from coreto.wire.log import Batch, Epoch, is_intact

Row = tuple[int, int, int, bytes, bytes, int, int, int]
"""The columns first, count, counter, replica, body, chain, checksum and has_config. Any of them might be wrong or
None."""

ENTRY_BYTES_MIN = 8
"""Minimum size of a packed entry, in bytes."""
_CRC_POLYNOMIAL = 0xEDB88320
_WORD = 0xFFFFFFFF


class Place(NamedTuple):
    """A position in a log: the index of the next entry, and the chain hash of the entry before it."""

    first: int
    before: int


START = Place(1, 0)


def checksum(batch: Batch, has_config: bool) -> int:
    """Return the checksum of a row."""
    return zlib.crc32(b"config" if has_config else b"", batch.checksum())


def end_checksum(last: int, chain: int) -> int:
    """Return the checksum of the row in `log_end`, which stores the last index of the log and its chain hash."""
    return zlib.crc32(f"{last} {chain}".encode())


def intact_batch(row: Row) -> Batch | None:
    """Return the batch stored in a database row, or None if its checksum is wrong."""
    first, count, counter, replica, body, chain, stored, has_config = row
    if not isinstance(replica, bytes) or not isinstance(body, bytes):
        return None
    batch = Batch(first, count, Epoch(counter, replica.decode("utf-8", "replace")), body, chain)
    return batch if checksum(batch, bool(has_config)) == stored else None


def claimed_last(row: Row) -> int:
    """Return the index of the last entry that a damaged row claims to hold.

    If the row's number of entries is invalid, return the index of its first entry.
    """
    first, count, body = row[0], row[1], row[4]
    believable = isinstance(count, int) and isinstance(body, bytes) and 0 < count * ENTRY_BYTES_MIN <= len(body)
    return first + count - 1 if believable else first


def chain_before(batch: Batch) -> int:
    """Return the chain hash of the entry before an intact `batch`."""
    state = batch.chain ^ _WORD
    for byte in reversed(batch.body):
        place = _PLACES[state >> 24]
        state = ((state ^ _TABLE[place]) << 8 & _WORD) | (place ^ byte)
    return state ^ _WORD


def find_damages(rows: Iterable[Row], start: Place, end: Place | None, *, to_the_end: bool) -> tuple[DamagedRange, ...]:
    """Return the damaged ranges in consecutive `rows`.

    `start` is the position at which the first row should begin. `end` is the position stored in `log_end`, or None if
    it is unknown. `to_the_end` tells whether these are the last rows of the log.
    """
    walk = _Walk(start)
    for row in rows:
        walk.step(row)
    walk.finish(end if to_the_end else None)
    return tuple(walk.found)


class _Walk:
    """The state of a search for damage: the end of the trusted rows, and the damaged range whose end has not been found
    yet."""

    def __init__(self, start: Place) -> None:
        self.found: list[DamagedRange] = []
        self._at = start
        self._last_trusted_row = start
        """Where the last trusted row began."""
        self._open: Place | None = None
        self._last_in_open: Row | None = None
        """The last row so far in this damaged range. It might show where the range ends."""

    def step(self, row: Row) -> None:
        batch = intact_batch(row)
        if self._open is None and batch is not None and batch.first == self._at.first and self._continues(batch):
            self._trust(batch)
            return
        if self._open is None:
            in_doubt = batch is not None and batch.first <= self._at.first
            self._open = self._last_trusted_row if in_doubt else self._at
            batch = None if in_doubt else batch
        if batch is not None and batch.first > self._open.first:
            self._close(batch.first - 1, chain_before(batch))
            self._at = Place(batch.first, chain_before(batch))
            self._trust(batch)
        else:
            self._last_in_open = row

    def finish(self, end: Place | None) -> None:
        if self._open is None and end is not None:
            if end.first > self._at.first:
                self._open = self._at
            elif end.first == self._at.first and end.before != self._at.before:
                self._open = self._last_trusted_row
        if self._open is None:
            return
        if end is not None and end.first > self._open.first:
            self._close(end.first - 1, end.before)
        elif self._last_in_open is not None:
            chain = self._last_in_open[5]
            believable = isinstance(chain, int) and 0 <= chain <= _WORD
            self._close(max(claimed_last(self._last_in_open), self._open.first), chain if believable else None)

    def _continues(self, batch: Batch) -> bool:
        return is_intact(batch, self._at.before)

    def _trust(self, batch: Batch) -> None:
        self._last_trusted_row = self._at
        self._at = Place(batch.last + 1, batch.chain)

    def _close(self, last: int, chain: int | None) -> None:
        assert self._open is not None
        first = self._open
        if self.found and self.found[-1].last + 1 >= first.first:
            joined = self.found.pop()
            first = Place(joined.first, joined.before)
        self.found.append(DamagedRange(first.first, last, first.before, chain))
        self._open = self._last_in_open = None


def _table() -> tuple[int, ...]:
    values = list(range(256))
    for _bit in range(8):
        values = [value >> 1 ^ (_CRC_POLYNOMIAL if value & 1 else 0) for value in values]
    return tuple(values)


_TABLE = _table()
_PLACES = {value >> 24: place for place, value in enumerate(_TABLE)}
"""The index of each value in `_TABLE`, by the highest byte of the value."""
