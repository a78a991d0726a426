"""Finds the messages that contain some words, in the whole history (replication.md §8, "Search").

Theory of operation. A search goes through the segments of the index (`word_index`) from the newest to the oldest, and
each names the entries that have all words. Entries that are in no segment yet are read from the log, so the result
never depends on the index.

One request does a limited amount of work, because the server does nothing else meanwhile. The reply says where to go
on, and any server can do that.

The index has every message command of the log, also refused, repeated and hidden ones, under the name that the channel
had then. So each match is looked up in the tables `messages` and `moderation`.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator
from typing import Any

from coreto.core.chat.channels import identity_of
from coreto.core.chat.chat import Chat
from coreto.core.chat.moderation import hidden_until, is_hidden
from coreto.core.chat.replies import is_readable, message_bytes, message_row
from coreto.core.chat.word_index import Indexer, Segment, searchable_text
from coreto.core.consensus.log import ReplicatedLog
from coreto.wire.limits import ANSWER_BYTES_MAX, LIST_ROWS_MAX
from coreto.wire.log import Entry
from coreto.wire.names import comparable
from coreto.wire.services import Search

WORK_MAX = 16_000_000
"""Maximum work for one request, in bytes of a vocabulary that are scanned: about 20 ms."""
LOG_ENTRIES = 256
"""Entries that are read from the log at once, where there is no segment."""
FEW_MATCHES = 8
"""With more matches in a segment, those of other places and of hidden users are removed before any is read."""
_WORK_OF_ENTRY, _WORK_OF_MATCH, _WORK_OF_LOOKUP = 3_000, 30_000, 100_000
"""The work to read one of many consecutive entries from the log, to read a single one, and to look a message up in one
channel."""


def search(request: Search, chat: Chat, log: ReplicatedLog, indexer: Indexer) -> dict[str, Any]:
    """Return the newest matches, the oldest of them first. If there is `more` to search, `before` says where."""
    run = _Search(request, chat, log, indexer)
    messages: list[dict[str, Any]] = []
    size = 0
    for row in run.matches():
        messages.append(row)
        size += message_bytes(row)
        if len(messages) == request.limit or size > ANSWER_BYTES_MAX:
            break
    return {"status": "OK", "messages": messages[::-1], "more": run.before > 1, "before": run.before}


class _Search:
    """The work for one request."""

    def __init__(self, request: Search, chat: Chat, log: ReplicatedLog, indexer: Indexer) -> None:
        self._indexer = indexer
        self._chat = chat
        self._tables = chat.tables
        self._log = log
        self._user = request.user
        self._places = frozenset(request.places)
        self._words = sorted(dict.fromkeys(map(str.encode, comparable(request.text).split())), key=len, reverse=True)
        self.before = min(request.before or chat.applied + 1, chat.applied + 1)
        """All entries from this index on have been searched."""
        self._work = 0
        self._candidates: dict[str, list[str]] = {}
        self._renamed: list[str] | None = None
        self._batch: dict[int, Entry] = {}
        """The entries that were read last."""

    def matches(self) -> Iterator[dict[str, Any]]:
        """Yield matching messages, the newest first, until the work is used up."""
        while self.before > 1 and self._work < WORK_MAX:
            segment = self._indexer.segment_before(self.before)
            indexed = segment.last if segment else 0
            if segment and indexed >= self.before - 1:
                first, found = segment.first, self._from_segment(segment)
            else:
                first = max(indexed + 1, self.before - LOG_ENTRIES)
                found = self._from_log(first)
            for index, entry in found:
                self.before = index
                if (row := self._message(index, entry)) is not None:
                    yield row
                if self._work >= WORK_MAX:
                    return
            self.before = first

    def _from_log(self, first: int) -> Iterator[tuple[int, Entry]]:
        """Return the entries from `first` on that have not been searched, the newest first."""
        self._work += _WORK_OF_ENTRY * (self.before - first)
        return reversed(list(self._log.entries(first, self.before - 1)))

    def _from_segment(self, segment: Segment) -> Iterator[tuple[int, Entry]]:
        """Yield the entries that have not been searched and may match, the newest first."""
        found = (1 << self.before - segment.first) - 1
        before = segment.work
        for word in self._words:
            if found and segment.work - before < WORK_MAX:  # `_message` tests all words
                found &= segment.with_word(word)
        if found.bit_count() > FEW_MATCHES:
            found &= segment.with_head(lambda head: self._may_show(head.decode(errors="replace"), segment))
        self._work += segment.work - before
        while found:
            place = found.bit_length() - 1
            found ^= 1 << place
            index = segment.first + place
            if index not in self._batch:
                self._batch = self._log.entries_in_batch_of(index)
                self._work += _WORK_OF_MATCH + _WORK_OF_ENTRY * len(self._batch) // 4
            self._work += _WORK_OF_ENTRY
            yield index, self._batch[index]

    def _may_show(self, head: str, segment: Segment) -> bool:
        """Whether some messages with this head in a segment may be in the result."""
        author, _tab, target = head.partition("\t")
        if hidden_until(self._tables.resident("moderation"), author) >= segment.last:
            return False
        if target.startswith("\t"):
            return self._is_searched_chat(author, target[1:])
        return bool(self._channels_once_called(target))

    def _message(self, index: int, entry: Entry) -> dict[str, Any] | None:
        """Return the message of an entry, or None if it lacks a word, is not stored, is hidden, or is in none of the
        places."""
        text = searchable_text(entry)
        if text is None:
            return None
        self._work += len(text.words)
        if not all(map(text.words.__contains__, self._words)):
            return None
        author, _tab, target = text.head.decode().partition("\t")
        if is_hidden(self._tables.resident("moderation"), index, author):
            return None
        if target.startswith("\t"):
            seq = self._direct_seq(index, author, target[1:])
            row = message_row(seq, index, entry)
            return row if seq and is_readable(row, self._user, self._chat.owners) else None
        for channel in self._channels_once_called(target):
            if seq := self._channel_seq(index, channel):
                return message_row(seq, index, entry) | {"channel": channel}
        return None

    def _is_searched_chat(self, src: str, dst: str) -> bool:
        """The user's own name as a place means all messages to the user."""
        if self._user not in (src, dst):
            return False
        return not self._places or f"@{dst}" in self._places or (dst == self._user and f"@{src}" in self._places)

    def _direct_seq(self, index: int, src: str, dst: str) -> int:
        """Return the seq of a direct message, or 0."""
        if not self._is_searched_chat(src, dst):
            return 0
        self._work += _WORK_OF_LOOKUP
        row = self._tables.get("conversations", (*sorted((src, dst)), index))
        return int(row[0]) if row else 0

    def _channel_seq(self, index: int, channel: str) -> int:
        """Return the seq of the message at `index` if it is in this channel, or 0."""
        self._work += _WORK_OF_LOOKUP
        key, topic = self._chat.messages_key(channel), self._tables.get("topics", ("channel", channel))
        count = int(topic[0]) if topic else 0

        def index_of(seq: int) -> int:
            row = self._tables.get("messages", (key, seq))
            return int(row[0]) if row else 0

        seq = bisect_left(range(count + 1), index, 1, key=index_of)
        return seq if index_of(seq) == index else 0

    def _channels_once_called(self, name: str) -> list[str]:
        """Return those of the searched channels that may have had this name, the most likely one first."""
        if name not in self._candidates:
            named = [name] if self._tables.get("topics", ("channel", name)) is not None else []
            is_only_bearer = named and self._chat.messages_key(name) == name and not self._was_renamed(name)
            names = named if is_only_bearer else dict.fromkeys(named + self._renamed_channels())
            self._candidates[name] = [each for each in names if not self._places or each in self._places]
        return self._candidates[name]

    def _renamed_channels(self) -> list[str]:
        if self._renamed is None:
            rows = self._tables.scan("channels", (), limit=LIST_ROWS_MAX)
            self._renamed = [str(key[0]) for key, value in rows if value[2] and self._was_renamed(str(key[0]))]
        return self._renamed

    def _was_renamed(self, channel: str) -> bool:
        topic = self._tables.get("topics", ("channel", channel))
        if topic is None:
            return False
        first_name = self._chat.messages_key(channel).partition("\n")[0]
        return first_name != channel or identity_of(self._tables, int(topic[1]), channel).renamed > 0
