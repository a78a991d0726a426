"""Reads stored messages from the log. The tables only say where each one is."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from coreto.core.chat.replies import message_row
from coreto.core.consensus.log import ReplicatedLog
from coreto.wire.log import Entry


class MessageLocation(NamedTuple):
    """The number of a stored message in its topic, and its index in the log."""

    seq: int
    log_index: int


def load_messages(locations: Iterable[MessageLocation], log: ReplicatedLog) -> Iterator[dict[str, Any]]:
    """Yield stored messages, including texts that nobody may see."""
    entries: dict[int, Entry] = {}
    for seq, index in locations:
        if index not in entries:
            entries = log.entries_in_batch_of(index)  # so each batch is decoded only once
        yield message_row(seq, index, entries[index])


def author_of(message: dict[str, Any]) -> str:
    """Return who wrote a message: a direct one has that in `src`, and one in a channel in `user`."""
    return str(message.get("src") or message["user"])
