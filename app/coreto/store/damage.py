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
_MASK_32 = 0xFFFFFFFF


class Boundary(NamedTuple):
    """A position in a log: the index of the next entry, and the chain hash of the entry before it."""

    first: int
    before: int


START = Boundary(1, 0)


def checksum(batch: Batch, has_config: bool) -> int:
    """Return the checksum of a row."""
    return zlib.crc32(b"config" if has_config else b"", batch.checksum())


def end_checksum(last: int, chain: int) -> int:
    """Return the checksum of the row in `log_end`, which stores the last index of the log and its chain hash."""
    return zlib.crc32(f"{last} {chain}".encode())


def intact_batch(row: Row) -> Batch | None:
    """Return the batch stored in a database row, or None if its checksum is wrong."""
    first, count, counter, replica, body, chain, stored_checksum, has_config = row
    if not isinstance(replica, bytes) or not isinstance(body, bytes):
        return None
    batch = Batch(first, count, Epoch(counter, replica.decode("utf-8", "replace")), body, chain)
    return batch if checksum(batch, bool(has_config)) == stored_checksum else None


def claimed_last(row: Row) -> int:
    """Return the index of the last entry that a damaged row claims to hold.

    If the row's number of entries is invalid, return the index of its first entry.
    """
    first, count, body = row[0], row[1], row[4]
    is_plausible = isinstance(count, int) and isinstance(body, bytes) and 0 < count * ENTRY_BYTES_MIN <= len(body)
    return first + count - 1 if is_plausible else first


def chain_before(batch: Batch) -> int:
    """Return the chain hash of the entry before an intact `batch`."""
    state = batch.chain ^ _MASK_32
    for byte in reversed(batch.body):
        table_index = _CRC_INDEX_BY_HIGH_BYTE[state >> 24]
        state = ((state ^ _CRC_TABLE[table_index]) << 8 & _MASK_32) | (table_index ^ byte)
    return state ^ _MASK_32


def find_damages(
    rows: Iterable[Row], start: Boundary, end: Boundary | None, *, to_the_end: bool
) -> tuple[DamagedRange, ...]:
    """Return the damaged ranges in consecutive `rows`.

    `start` is the position at which the first row should begin. `end` is the position stored in `log_end`, or None if
    it is unknown. `to_the_end` tells whether these are the last rows of the log.
    """
    scanner = _DamageScanner(start)
    for row in rows:
        scanner.add_row(row)
    scanner.finish(end if to_the_end else None)
    return tuple(scanner.damages)


class _DamageScanner:
    """The state of a search for damage: the end of the trusted rows, and the damaged range whose end has not been found
    yet."""

    def __init__(self, start: Boundary) -> None:
        self.damages: list[DamagedRange] = []
        self._expected = start
        self._last_trusted_start = start
        """Where the last trusted row began."""
        self._damage_start: Boundary | None = None
        self._last_damaged_row: Row | None = None
        """The last row so far in this damaged range. It might show where the range ends."""

    def add_row(self, row: Row) -> None:
        batch = intact_batch(row)
        if (
            self._damage_start is None
            and batch is not None
            and batch.first == self._expected.first
            and self._continues_chain(batch)
        ):
            self._trust(batch)
            return
        if self._damage_start is None:
            in_doubt = batch is not None and batch.first <= self._expected.first
            self._damage_start = self._last_trusted_start if in_doubt else self._expected
            batch = None if in_doubt else batch
        if batch is not None and batch.first > self._damage_start.first:
            self._end_damage(batch.first - 1, chain_before(batch))
            self._expected = Boundary(batch.first, chain_before(batch))
            self._trust(batch)
        else:
            self._last_damaged_row = row

    def finish(self, end: Boundary | None) -> None:
        if self._damage_start is None and end is not None:
            if end.first > self._expected.first:
                self._damage_start = self._expected
            elif end.first == self._expected.first and end.before != self._expected.before:
                self._damage_start = self._last_trusted_start
        if self._damage_start is None:
            return
        if end is not None and end.first > self._damage_start.first:
            self._end_damage(end.first - 1, end.before)
        elif self._last_damaged_row is not None:
            chain = self._last_damaged_row[5]
            is_plausible = isinstance(chain, int) and 0 <= chain <= _MASK_32
            self._end_damage(
                max(claimed_last(self._last_damaged_row), self._damage_start.first), chain if is_plausible else None
            )

    def _continues_chain(self, batch: Batch) -> bool:
        return is_intact(batch, self._expected.before)

    def _trust(self, batch: Batch) -> None:
        self._last_trusted_start = self._expected
        self._expected = Boundary(batch.last + 1, batch.chain)

    def _end_damage(self, last: int, chain: int | None) -> None:
        assert self._damage_start is not None
        start = self._damage_start
        if self.damages and self.damages[-1].last + 1 >= start.first:
            adjacent = self.damages.pop()
            start = Boundary(adjacent.first, adjacent.before)
        self.damages.append(DamagedRange(start.first, last, start.before, chain))
        self._damage_start = self._last_damaged_row = None


def _crc_table() -> tuple[int, ...]:
    values = list(range(256))
    for _bit in range(8):
        values = [value >> 1 ^ (_CRC_POLYNOMIAL if value & 1 else 0) for value in values]
    return tuple(values)


_CRC_TABLE = _crc_table()
_CRC_INDEX_BY_HIGH_BYTE = {value >> 24: index for index, value in enumerate(_CRC_TABLE)}
"""The index of each value in `_CRC_TABLE`, by the highest byte of the value."""
