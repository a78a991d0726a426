"""Knows a channel by its id, whatever its name is now, and stores the read positions of users under this id.

Theory of operation. A name can pass from one channel to another: `a` is renamed to `b`, and somebody creates a new `a`.
So whatever belongs to a channel is stored under its *id*, the log index at which it was created. The table
`channel_ids` leads from an id to the current name.

Commands before version 8 stored read positions under names. The first command that uses ids moves all these rows.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from coreto.core.chat.tables import Tables
from coreto.core.interfaces import Key, Value

_ID_MARK = "\n"
"""In the table `places`, the id of a channel has this in front. No name has a line break."""
_MOVED: Key = (0,)
"""The row of `channel_ids` that exists once the read positions have been moved."""
_ALL = 1 << 40


class ChannelIdentity(NamedTuple):
    """A row of the table `channel_ids`."""

    name: str
    """The current name, or an empty string if the channel was deleted."""
    renamed: int = 0
    """The log index of the latest change of name, or 0."""
    author: str = ""
    """The user who set the topic at the log index `position`, if known."""
    position: int = 0


class ReadPosition(NamedTuple):
    """A row of the table `places`: how far one user has read one conversation, and when they joined it."""

    read: int = 0
    joined: int = 0
    changed: int = 0


def identity_of(tables: Tables, created: int, name: str) -> ChannelIdentity:
    """Return the row of the channel with the id `created`. A channel without a row still has the given name."""
    row = tables.get("channel_ids", (created,))
    return ChannelIdentity._make(row) if row else ChannelIdentity(name)


def place_key(tables: Tables, place: str) -> str:
    """Return the key of an existing conversation in the table `places`."""
    topic = None if place.startswith("@") else tables.get("topics", ("channel", place))
    if topic is None:
        return place
    created = int(topic[1])
    if tables.get("channel_ids", (created,)) is None:
        tables.put("channel_ids", (created,), ChannelIdentity(place))
    return f"{_ID_MARK}{created}"


def read_positions(tables: Tables, rows: Iterable[tuple[Key, Value]]) -> dict[str, ReadPosition]:
    """Return one user's rows of the table `places` by the current names. Deleted channels are left out."""
    positions: dict[str, ReadPosition] = {}
    for key, value in rows:
        place = _current_name(tables, str(key[1]))
        if place is not None:
            # Before version 8, a renamed channel may have two rows.
            one, other = positions.get(place, ReadPosition()), ReadPosition(*map(int, value))
            newest = one if one.changed > other.changed else other
            positions[place] = newest._replace(read=max(one.read, other.read))
    return positions


def begin_using_ids(tables: Tables) -> None:
    """Move the read positions from the names of channels to their ids, unless this has been done."""
    if tables.get("channel_ids", _MOVED) is not None:
        return
    tables.put("channel_ids", _MOVED, ChannelIdentity(""))
    by_user: dict[str, list[tuple[Key, Value]]] = {}
    for key, value in tables.scan("places", (), limit=_ALL):
        by_user.setdefault(str(key[0]), []).append((key, value))
        tables.put("places", key, None)
    for user, rows in by_user.items():
        for place, position in read_positions(tables, rows).items():
            tables.put("places", (user, place_key(tables, place)), position)


def _current_name(tables: Tables, place: str) -> str | None:
    """Return the name of the conversation with this key in the table `places`, or None if it was deleted."""
    if not place or place.startswith("@"):
        return place
    if place.startswith(_ID_MARK):
        return identity_of(tables, int(place[1:]), "").name or None
    row = tables.get("channels", (place,))
    while row is not None and row[1] and not row[2]:
        place = str(row[1])
        row = tables.get("channels", (place,))
    return place if tables.get("topics", ("channel", place)) is not None else None
