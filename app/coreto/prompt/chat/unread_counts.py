"""Counts the unread messages of each conversation: a channel, or a direct chat.

The messages of a conversation stay unread until the user writes in it, opens a different conversation, or types /read.
Showing a message does not mark it as read.
"""

from __future__ import annotations

import threading
from collections.abc import Mapping

import msgspec

from coreto.client.conversations import PlaceState


class Place(msgspec.Struct):
    """The read position in one conversation, and its unread messages. Positions are indexes in the servers' log."""

    read: int | None = None
    """Position of the last message read, or None before the first visit."""
    stored: int = 0
    """The position that the servers have stored."""
    last: int = 0
    """Position of the last message that was received or shown."""
    counted: int = 0
    """The servers have already counted the messages up to this position."""
    unread: int = 0
    mentions: int = 0


class Unread(msgspec.Struct, frozen=True):
    """The unread messages of one conversation; `mentions` counts those that name the user, and all direct messages."""

    place: str
    count: int
    mentions: int


class Places:
    """The conversations of one user."""

    def __init__(self) -> None:
        self._places: dict[str, Place] = {}
        self._lock = threading.Lock()

    def arrived(self, name: str, index: int, *, counts: bool, mention: bool) -> None:
        """Record a received message. `counts`: whether it counts as unread; the user's own messages do not."""
        with self._lock:
            place = self._places.setdefault(name, Place())
            place.last = max(place.last, index)
            if counts and (index > place.counted or not index):
                place.unread += 1
                place.mentions += mention

    def marker(self, name: str) -> int | None:
        """Return the position of the last message that was read, or None before the first visit."""
        with self._lock:
            place = self._places.get(name)
            return place.read if place else None

    def seen(self, name: str, index: int) -> None:
        """Record that a conversation was shown up to this log index. On the first visit, everything up to there counts
        as read."""
        with self._lock:
            place = self._places.setdefault(name, Place())
            place.last = max(place.last, index)
            if place.read is None:
                place.read = place.last

    def read(self, name: str) -> int:
        """Mark every message in the conversation `name` as read; return how many were unread."""
        with self._lock:
            place = self._places.setdefault(name, Place())
            count, place.unread, place.mentions = place.unread, 0, 0
            place.read = max(place.last, place.counted)
            return count

    def forget(self, name: str) -> None:
        """Remove a conversation that the user has left."""
        with self._lock:
            self._places.pop(name, None)

    def rename(self, name: str, new: str) -> None:
        with self._lock:
            if name in self._places:
                self._places[new] = self._places.pop(name)

    def clear(self) -> None:
        """Remove the conversations of the previous user."""
        with self._lock:
            self._places = {}

    def unread(self) -> list[Unread]:
        """Return the conversations with unread messages, beginning with those that have `mentions`."""
        with self._lock:
            waiting = [Unread(name, p.unread, p.mentions) for name, p in self._places.items() if p.unread]
        return sorted(waiting, key=lambda item: not item.mentions)

    # What the servers have.

    def mark_all_read(self, index: int) -> None:
        """Mark all messages up to a log index as read, in every conversation."""
        with self._lock:
            self._places[""] = Place(index)

    def update(self, state: PlaceState, index: int) -> bool:
        """Apply the state that a conversation had on the servers at this log index.

        If a later message has already arrived at this prompt, change nothing and return False.
        """
        with self._lock:
            place = self._places.setdefault(state.place, Place())
            if place.last > index:
                return False
            place.stored = max(place.stored, state.read)
            if state.read >= (place.read or 0):
                place.read, place.counted = state.read, index
                place.unread, place.mentions = state.unread, state.mentions
            return True

    def unstored(self, here: str) -> dict[str, int]:
        """Return the read positions that the servers have not stored yet.

        `here`: the conversation on the screen; all its messages count as read.
        """
        with self._lock:
            read = {name: max(p.read or 0, p.last if name == here else 0) for name, p in self._places.items()}
            return {name: position for name, position in read.items() if position > self._places[name].stored}

    def store(self, positions: Mapping[str, int]) -> None:
        """Record that the servers have stored these read positions."""
        with self._lock:
            for name, position in positions.items():
                if name in self._places:
                    self._places[name].stored = max(self._places[name].stored, position)
