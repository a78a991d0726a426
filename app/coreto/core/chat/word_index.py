"""An index of the words in the log, in segments (replication.md §8, "Search").

Theory of operation. A segment covers consecutive entries of the log. It has each different word of their messages once,
with the entries in which that word occurs. Users search for parts of words, so a search scans this vocabulary, which is
much shorter than the texts, and reads the entries only for the words that match.

A set of entries is an integer: bit n stands for the entry `first` + n. So common words are intersected at once.

The newest segment is in memory and grows. When it is full, it is stored in the tables `search` and `postings`, and
never changes again. A server adds entries only while nothing is written. After a longer pause it also stores the newest
segment as it is, so that a restart, or a server that gets a snapshot, can go on from there.

Each stored row has a checksum, because one wrong letter would hide a message. Where a row is damaged or missing, the
search reads the log instead.
"""

from __future__ import annotations

import re
import struct
import sys
import zlib
from array import array
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from math import inf
from typing import NamedTuple, Protocol, cast

import msgspec

from coreto.core.chat.chat import Chat
from coreto.core.chat.tables import Tables
from coreto.core.consensus.log import ReplicatedLog
from coreto.core.interfaces import Key, Value
from coreto.wire.log import ERASED, Command, Entry
from coreto.wire.names import comparable

ENTRIES_MAX = 1 << 16
"""Maximum entries in a segment, because a place in it is stored in two bytes."""
MEMORY_MAX, LETTERS_MAX = 4 * 1024 * 1024, 200_000
"""A segment is full when it takes about this many bytes of memory, or its different words have this many bytes. Those
are copied several times on their way to the disk."""
TERM_BYTES = 130
"""Bytes of memory that each word takes besides its letters and its places."""
PAGE_TERMS, PAGE_BYTES = 256, 16 * 1024
"""A row of the table `postings` ends after this many words, or this many bytes."""
COMMON_FROM = 512
"""A word in this many entries of a segment is stored with a bit for every entry, and others with a list of places."""

QUIET_SECONDS = 0.05
"""Entries are added after this long without a new entry, and again after each such pause."""
SAVE_SECONDS = 2.0
"""A segment that is not full is stored after this long without a new entry."""
STEP_ENTRIES = 1024
"""Entries are added when this many wait."""
STEPS_AT_ONCE, BYTES_AT_ONCE = 4, 256 * 1024
"""Maximum steps after one pause, and maximum bytes that they add and store."""

_BETWEEN_TERMS, _BETWEEN_PAGES = b"\xfe", b"\xff"
"""UTF-8 has neither of these bytes."""
_WORK_OF_PAGE, _WORK_OF_TERM, _WORK_OF_PLACE, _WORK_OF_SET = 60_000, 200, 20, 100_000
_PLACE = struct.Struct("<H")
_LIST, _BITS = 0, 1
_Posting = tuple[int, bytes]
"""The entries of a term: `_LIST` and their places, or `_BITS` and their set as a little-endian integer."""
_decode_page = msgspec.msgpack.Decoder(list[_Posting]).decode


class SearchableText(NamedTuple):
    """What a search needs to know about a message command."""

    words: bytes
    """The author and the text, in `comparable` form."""
    head: bytes
    """The author, a tab and the channel; or the author, two tabs and the receiver."""


def searchable_text(entry: Entry) -> SearchableText | None:
    """Return None unless the entry has a message that is not erased. The message may have been refused or repeated."""
    command = entry.body
    if not isinstance(command, Command) or command.kind not in ("publish", "message") or command.text[:1] == ERASED:
        return None
    head = command.user + ("\t" if command.kind == "publish" else "\t\t") + command.target
    return SearchableText(comparable(f"{command.user} {command.text}").encode(), head.encode())


class Segment(Protocol):
    """The index of the log entries `first` to `last`."""

    first: int
    last: int
    work: int
    """Grows with every call: by the bytes of a vocabulary that could be scanned in the same time."""

    def with_word(self, part: bytes) -> int:
        """Return the set of entries that have a word which contains `part`."""

    def with_head(self, is_wanted: Callable[[bytes], bool]) -> int:
        """Return the set of entries whose head is wanted."""


class GrowingSegment:
    """The newest segment; implements `Segment`."""

    def __init__(self, first: int, entries_max: int) -> None:
        self.first, self.last = first, first - 1
        self.work = 0
        self._entries_max = min(entries_max, ENTRIES_MAX)
        self._words: defaultdict[bytes, bytearray] = defaultdict(bytearray)
        self._heads: defaultdict[bytes, bytearray] = defaultdict(bytearray)
        self._letters = self._places = 0

    @property
    def size(self) -> int:
        """Bytes of its letters and places."""
        return self._letters + self._places * _PLACE.size

    @property
    def is_full(self) -> bool:
        memory = self.size + TERM_BYTES * (len(self._words) + len(self._heads))
        return self.last - self.first + 1 >= self._entries_max or memory >= MEMORY_MAX or self._letters >= LETTERS_MAX

    def add(self, text: SearchableText | None) -> None:
        """Add the next entry of the log."""
        self.last += 1
        if text is None:
            return
        place, known, words = _PLACE.pack(self.last - self.first), self._words, text.words.split()
        self._heads[text.head] += place
        self._places += len(words)
        for word in words:
            places = known[word]
            if not places:
                self._letters += len(word)
            places += place

    def restore(self, stored: StoredSegment) -> bool:
        """Fill this empty segment with the terms of a stored one. Return False if a page of that is damaged."""
        terms = stored.terms()
        if terms is None:
            return False
        self._words.update(terms[0])
        self._heads.update(terms[1])
        self.last = stored.last
        self._letters = sum(map(len, self._words))
        self._places = sum(map(len, self._words.values())) // _PLACE.size
        return True

    def with_word(self, part: bytes) -> int:
        self.work += _WORK_OF_TERM * len(self._words)
        return self._union(places for word, places in self._words.items() if part in word)

    def with_head(self, is_wanted: Callable[[bytes], bool]) -> int:
        return self._union(places for head, places in self._heads.items() if is_wanted(head))

    def store(self, tables: Tables) -> None:
        vocabularies, number = [], 0
        for terms in (self._words, self._heads):
            lines = []
            for page in _pages(terms):
                _put_row(tables, "postings", (self.first, number), (msgspec.msgpack.encode(list(page.values())),))
                lines.append(_BETWEEN_TERMS.join(page))
                number += 1
            vocabularies.append(_BETWEEN_PAGES.join(lines))
        _put_row(tables, "search", (self.first,), (self.last, *vocabularies))

    def _union(self, lists: Iterable[bytearray]) -> int:
        places = b"".join(lists)
        self.work += _WORK_OF_PLACE * len(places)
        return _set_of(places)


class StoredSegment:
    """A row of the table `search`; implements `Segment`.

    The row has the words and the heads. Each line of them is a page: a row of `postings`, with a `_Posting` for each.
    """

    def __init__(self, tables: Tables, first: int, last: int, words: bytes, heads: bytes) -> None:
        self.first, self.last = first, last
        self.work = 0
        self._tables = tables
        self._words = words
        self._heads = heads

    def with_word(self, part: bytes) -> int:
        words, pages = self._words, {}
        self.work += 2 * len(words)
        number = end = 0
        while (at := words.find(part, end)) >= 0:
            number += words.count(_BETWEEN_PAGES, end, at)
            begin, end = words.rfind(_BETWEEN_PAGES, 0, at) + 1, words.find(_BETWEEN_PAGES, at) % (len(words) + 1)
            pages[number] = [part in word for word in words[begin:end].split(_BETWEEN_TERMS)]
        return self._union(pages)

    def with_head(self, is_wanted: Callable[[bytes], bool]) -> int:
        lines = enumerate(self._heads.split(_BETWEEN_PAGES), self._words.count(_BETWEEN_PAGES) + 1)
        return self._union({number: list(map(is_wanted, line.split(_BETWEEN_TERMS))) for number, line in lines})

    def terms(self) -> list[dict[bytes, bytearray]] | None:
        """Return the places of each word, and those of each head. Return None if a page is damaged."""
        found: list[dict[bytes, bytearray]] = []
        number = 0
        for vocabulary in (self._words, self._heads):
            found.append({})
            for line in vocabulary.split(_BETWEEN_PAGES) if vocabulary else ():
                terms, postings = line.split(_BETWEEN_TERMS), self._page(number)
                if len(terms) != len(postings):
                    return None
                found[-1].update(zip(terms, map(_places_of, postings), strict=True))
                number += 1
        return found

    def _union(self, pages: dict[int, list[bool]]) -> int:
        """`pages`: which terms are wanted, by the number of their page."""
        found, lists = 0, []
        for number, wanted in pages.items():
            self.work += _WORK_OF_TERM * len(wanted)
            if not any(wanted):
                continue
            self.work += _WORK_OF_PAGE
            postings = self._page(number)
            if len(postings) != len(wanted):
                return (1 << self.last - self.first + 1) - 1  # the page is damaged, so the log has to decide
            for is_wanted, (kind, entries) in zip(wanted, postings, strict=True):
                if is_wanted and kind == _BITS:
                    found |= int.from_bytes(entries, "little")
                elif is_wanted:
                    lists.append(entries)
        places = b"".join(lists)
        self.work += _WORK_OF_SET + _WORK_OF_PLACE * len(places) if places else 0
        return found | _set_of(places)

    def _page(self, number: int) -> list[_Posting]:
        key = self.first, number
        row = self._tables.get("postings", key)
        return _decode_page(cast(bytes, row[0])) if row and _is_intact(key, row) else []


def _put_row(tables: Tables, table: str, key: Key, value: Value) -> None:
    tables.put_local(table, key, (*value, _checksum(key, value)))


def _is_intact(key: Key, row: Value) -> bool:
    return row[-1] == _checksum(key, row[:-1])


def _checksum(key: Key, value: Value) -> int:
    total = 0
    for part in (*key, *value):
        total = zlib.crc32(part if isinstance(part, bytes) else f"{part!r},".encode(), total)
    return total


def _pages(terms: dict[bytes, bytearray]) -> Iterator[dict[bytes, _Posting]]:
    page: dict[bytes, _Posting] = {}
    size = 0
    for term, places in terms.items():
        if len(places) < COMMON_FROM * _PLACE.size:
            page[term] = _LIST, bytes(places)
        else:
            entries = _set_of(places)
            page[term] = _BITS, entries.to_bytes((entries.bit_length() + 7) // 8, "little")
        size += len(page[term][1])
        if len(page) >= PAGE_TERMS or size >= PAGE_BYTES:
            yield page
            page, size = {}, 0
    if page:
        yield page


def _places_of(posting: _Posting) -> bytearray:
    kind, entries = posting
    if kind == _LIST:
        return bytearray(entries)
    digits = f"{int.from_bytes(entries, 'little'):b}"[::-1]
    return bytearray(b"".join(_PLACE.pack(found.start()) for found in re.finditer("1", digits)))


def _set_of(places: bytes | bytearray) -> int:
    """Convert a list of places to a set of entries."""
    numbers = array("H", places[: len(places) & ~1])
    if sys.byteorder == "big":
        numbers.byteswap()
    if len(numbers) < COMMON_FROM // 16:
        return sum(1 << number for number in set(numbers))
    digits, one = bytearray(b"0") * ENTRIES_MAX, ord("1")
    for number in numbers:
        digits[number] = one
    return int(digits[::-1], 2)


class Indexer:
    """Adds entries to the index while none arrive or are applied."""

    def __init__(self, chat: Chat, log: ReplicatedLog, segment_entries: int) -> None:
        self._chat = chat
        self._log = log
        self._segment_entries = segment_entries
        self._step = min(STEP_ENTRIES, segment_entries)
        stored = self._stored_before(chat.applied + 1)
        self._growing = GrowingSegment(stored.last + 1 if stored else 1, segment_entries)
        self._unfinished = stored
        """The segment that was stored last before the start. It grows again when there are entries to add."""
        self._saved = self._growing.last
        """The tables have the index up to this entry."""
        self._progress = -1, -1
        self._quiet_at = self._save_at = 0.0

    def deadline(self) -> float:
        if self._is_behind:
            return self._quiet_at
        return self._save_at if self._growing.last > self._saved else inf

    def fill(self, now: float) -> bool:
        """Add some entries if they are due; return whether the tables have new rows."""
        progress = self._log.last.index, self._chat.applied
        if progress != self._progress:
            self._progress, self._quiet_at, self._save_at = progress, now + QUIET_SECONDS, now + SAVE_SECONDS
        if now < self.deadline():
            return False
        if not self._is_behind:
            self._store()
            return True
        self._quiet_at = now + QUIET_SECONDS
        self._resume()
        begun, size = self._growing, 0
        for _step in range(STEPS_AT_ONCE):
            if self._is_behind and size < BYTES_AT_ONCE:
                size += self._add_step(BYTES_AT_ONCE - size)
        return self._growing is not begun

    def segment_before(self, index: int) -> Segment | None:
        """Return the newest segment that begins before a log index."""
        growing = self._growing
        return growing if growing.first <= min(growing.last, index - 1) else self._stored_before(index)

    @property
    def _is_behind(self) -> bool:
        return self._chat.applied - self._growing.last >= self._step

    def _resume(self) -> None:
        """Go on with the segment that was stored last, unless it is full or damaged."""
        stored, self._unfinished = self._unfinished, None
        if stored is not None and stored.last - stored.first + 1 < min(self._segment_entries, ENTRIES_MAX):
            segment = GrowingSegment(stored.first, self._segment_entries)
            if segment.restore(stored) and not segment.is_full:
                self._growing = segment

    def _store(self) -> None:
        self._growing.store(self._chat.tables)
        self._saved = self._growing.last

    def _add_step(self, most: int) -> int:
        """Return the bytes that were added and stored; stop early when they reach `most`."""
        segment, size = self._growing, 0
        for _index, entry in self._log.entries(segment.last + 1, segment.last + self._step):
            text = searchable_text(entry)
            segment.add(text)
            size += len(text.words) if text else 0
            if segment.is_full:
                self._store()
                self._growing = GrowingSegment(segment.last + 1, self._segment_entries)
                return size + segment.size
            if size >= most:
                break
        return size

    def _stored_before(self, index: int) -> StoredSegment | None:
        """Return the newest stored segment that begins before a log index; None if there is none, or it is damaged."""
        tables = self._chat.tables
        for key, row in tables.scan("search", (), before=(index,), limit=1, reverse=True):
            if _is_intact(key, row):
                return StoredSegment(tables, int(key[0]), int(row[0]), cast(bytes, row[1]), cast(bytes, row[2]))
        return None
