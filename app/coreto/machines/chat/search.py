"""Finds the messages that contain some words, in the whole history (replication.md §8, "Search").

Theory of operation. The table `search` has the texts of the log in `Block`s, without case and accents. A search reads
the blocks from the newest to the oldest; most are dismissed by one substring search. Entries that have no block yet are
read from the log, so the result never depends on the table. A server adds blocks only while nothing is written.

One request does a limited amount of work, because the server does nothing else meanwhile. The reply says where to go
on, and any server can do that.

A block has every message command of the log, also refused and repeated ones, under the name that the channel had then.
So each match is looked up in the table `messages`.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator
from math import inf
from typing import Any, NamedTuple

from coreto.machines.chat.answers import message_bytes, message_row
from coreto.machines.chat.channels import identity_of
from coreto.machines.chat.chat import Chat
from coreto.machines.chat.moderation import is_hidden
from coreto.machines.consensus.log import MachineLog
from coreto.wire.limits import ANSWER_BYTES_MAX, LIST_ROWS_MAX
from coreto.wire.log import ERASED, Command
from coreto.wire.names import comparable
from coreto.wire.services import Search

BLOCK_CHARACTERS = 64 * 1024
"""A block ends early when its texts have this many characters."""
QUIET_SECONDS = 0.05
"""Blocks are added after this long without a new entry, and again after each such pause."""
BLOCKS_AT_ONCE = 4

WORK_MAX = 16_000_000
"""Maximum work for one request, in characters of stored blocks: about 20 ms."""
LOG_ENTRIES = 256
"""Entries that are read from the log at once, where there is no block."""
_WORK_OF_ENTRY, _WORK_OF_LINE, _WORK_OF_MATCH, _WORK_OF_LOOKUP = 3_000, 80, 600, 100_000
"""The work to read an entry from the log, to test a line for a word, to test whether a line is in one of the places,
and to look a message up in one channel."""


class Block(NamedTuple):
    """The log entries `first` to `last`. `texts` and `heads` have a line for each, which is empty unless it is a
    message."""

    first: int
    last: int
    texts: str
    """The author and the text, in `comparable` form."""
    heads: str
    """The author, a tab and the channel; or the author, two tabs and the receiver."""


def make_block(log: MachineLog, first: int, last: int, characters: float = inf) -> Block:
    """Return the block of the entries `first` to `last`, or of fewer if they have more than `characters`."""
    texts, heads, size = [], [], 0
    for _index, entry in log.entries(first, last):
        text = head = ""
        command = entry.body
        if isinstance(command, Command) and command.kind in ("publish", "message") and command.text[:1] != ERASED:
            text = comparable(f"{command.user} {command.text}").replace("\n", " ")
            head = command.user + ("\t" if command.kind == "publish" else "\t\t") + command.target
        texts.append(text)
        heads.append(head)
        size += len(text)
        if size >= characters:
            break
    return Block(first, first + len(texts) - 1, "\n".join(texts), "\n".join(heads))


class Indexer:
    """Fills the table `search` while no entries arrive or are applied."""

    def __init__(self, chat: Chat, log: MachineLog, block_entries: int) -> None:
        self._chat = chat
        self._log = log
        self._block_entries = block_entries
        self._last = next((int(value[0]) for _, value in chat.tables.scan("search", (), limit=1, reverse=True)), 0)
        """The last entry that has a block."""
        self._progress = -1, -1
        self._quiet_at = 0.0

    def deadline(self) -> float:
        return self._quiet_at if self._is_behind else inf

    def fill(self, now: float) -> bool:
        """Add some blocks if they are due; return whether there are new ones."""
        progress = self._log.last.index, self._chat.applied
        if progress != self._progress:
            self._progress, self._quiet_at = progress, now + QUIET_SECONDS
        if now < self.deadline():
            return False
        self._quiet_at = now + QUIET_SECONDS
        for _block in range(BLOCKS_AT_ONCE):
            if self._is_behind:
                block = make_block(self._log, self._last + 1, self._last + self._block_entries, BLOCK_CHARACTERS)
                self._chat.tables.put_local("search", block[:1], block[1:])
                self._last = block.last
        return True

    @property
    def _is_behind(self) -> bool:
        return self._chat.applied - self._last >= self._block_entries


def search(request: Search, chat: Chat, log: MachineLog) -> dict[str, Any]:
    """Return the newest matches, the oldest of them first. If there is `more` to search, `before` says where."""
    run = _Search(request, chat, log)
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

    def __init__(self, request: Search, chat: Chat, log: MachineLog) -> None:
        self._chat = chat
        self._tables = chat.tables
        self._log = log
        self._user = request.user
        self._places = frozenset(request.places)
        self._words = sorted(dict.fromkeys(comparable(request.text).split()), key=len, reverse=True)
        self.before = min(request.before or chat.applied + 1, chat.applied + 1)
        """All entries from this index on have been searched."""
        self._work = 0
        self._candidates: dict[str, list[str]] = {}
        self._renamed: list[str] | None = None

    def matches(self) -> Iterator[dict[str, Any]]:
        """Yield matching messages, the newest first, until the work is used up."""
        while self.before > 1 and self._work < WORK_MAX:
            block = self._next_block()
            for index, head in self._matching_lines(block):
                self.before = index
                if (row := self._message(index, head)) is not None:
                    yield row
                if self._work >= WORK_MAX:
                    return
            self.before = block.first

    def _next_block(self) -> Block:
        """Return a block that contains the entry below `before`."""
        rows = self._tables.scan("search", (), before=(self.before,), limit=1, reverse=True)
        indexed = 0
        for (first,), (last, texts, heads) in rows:
            indexed = int(last)
            if indexed >= self.before - 1:
                return Block(int(first), indexed, str(texts), str(heads))
        block = make_block(self._log, max(indexed + 1, self.before - LOG_ENTRIES), self.before - 1)
        self._work += _WORK_OF_ENTRY * (block.last - block.first + 1) + len(block.texts)
        return block

    def _matching_lines(self, block: Block) -> list[tuple[int, str]]:
        """Return the index and the head of each line below `before` that has all words, the newest first."""
        for word in self._words:
            self._work += len(block.texts)
            if word not in block.texts:
                return []
        lines = block.texts.split("\n")
        numbers = list(range(min(len(lines), self.before - block.first)))
        for word in self._words:
            self._work += _WORK_OF_LINE * len(numbers)
            numbers = [number for number in numbers if word in lines[number]]
        heads = block.heads.split("\n") if numbers else []
        return [(block.first + number, heads[number]) for number in reversed(numbers)]

    def _message(self, index: int, head: str) -> dict[str, Any] | None:
        """Return the message at `index`, or None if it is not stored, is hidden, or is in none of the places."""
        self._work += _WORK_OF_MATCH
        author, _tab, target = head.partition("\t")
        if is_hidden(self._tables.resident("moderation"), index, author):
            return None
        if target.startswith("\t"):
            return self._row(self._direct_seq(index, author, target[1:]), index)
        for channel in self._channels_once_called(target):
            if row := self._row(self._channel_seq(index, channel), index):
                return row | {"channel": channel}
        return None

    def _row(self, seq: int, index: int) -> dict[str, Any] | None:
        entry = self._log.entry(index) if seq else None
        return message_row(seq, index, entry) if entry else None

    def _direct_seq(self, index: int, src: str, dst: str) -> int:
        """Return the seq of a direct message, or 0. The user's own name as a place means all messages to the user."""
        if self._user not in (src, dst):
            return 0
        if self._places and f"@{dst}" not in self._places and (dst != self._user or f"@{src}" not in self._places):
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
