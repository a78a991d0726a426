"""Answers the read requests `users`, `channels`, `history` and `places` from the tables and the log."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from itertools import accumulate, takewhile
from typing import Any, NamedTuple

from coreto.machines.chat.answers import message_id
from coreto.machines.chat.chat import Chat
from coreto.machines.chat.moderation import is_hidden
from coreto.machines.consensus.log import MachineLog
from coreto.machines.ports import Key, Value
from coreto.wire.limits import ANSWER_BYTES_MAX, LIST_BYTES_MAX, LIST_ROWS_MAX, UNREAD_MAX
from coreto.wire.log import Command, Entry
from coreto.wire.names import mentions
from coreto.wire.services import Channels, History, Places, Users

_ROW_BYTES = 120
"""Approximate bytes of a message in a reply, without its text."""

PLACES_MAX = 50
"""Maximum conversations in a reply, besides those with unread direct messages."""
READ_POSITIONS_MAX = 10_000
"""Maximum rows of the table `places` that are read for one user."""
ACTIVE_ENTRIES = 500
"""Number of log entries in which `places` looks for active users."""
ACTIVE_SECONDS = 600.0
"""A user counts as active for this many seconds after their last action."""
ACTIVE_MAX = 50
"""Maximum active users in a reply."""


def list_names(request: Users | Channels, chat: Chat) -> dict[str, Any]:
    """Return one page of the sorted user names or channel names. `more` is set if there are further names."""
    kind = "user" if isinstance(request, Users) else "channel"
    after: Key = (kind, request.after) if request.after else ()
    rows = chat.tables.scan("topics", (kind,), after=after, limit=request.limit + 1)
    found = [str(key[1]) for key, _ in rows]
    names = found[: min(request.limit, _count_fitting(found))]
    answer: dict[str, Any] = {"more": True} if len(names) < len(found) else {}
    if kind == "user":
        return {"users": names, **answer}
    topics = _channel_topics(request.after, names[-1] if answer else "", chat)
    return {"channels": names, "users": names, **topics, **answer}


def _count_fitting(texts: Iterable[str]) -> int:
    """Return how many of the texts fit into one reply."""
    sizes = accumulate(len(text.encode()) for text in texts)
    return sum(1 for _ in takewhile(lambda size: size <= LIST_BYTES_MAX, sizes))


def _channel_topics(after: str, last: str, chat: Chat) -> dict[str, dict[str, str]]:
    """Return the topics and the new names of the channels after `after`, up to `last`, as far as they fit.

    An empty `after` or `last` means no bound.
    """
    before: Key = (last + "\0",) if last else ()
    rows = chat.tables.scan("channels", (), after=(after,) if after else (), before=before, limit=LIST_ROWS_MAX)
    texts = [(str(key[0]), str(about), bool(owner)) for key, (_creator, about, owner) in rows if about]
    answer: dict[str, dict[str, str]] = {}
    for name, about, exists in texts[: _count_fitting(about for _name, about, _exists in texts)]:
        answer.setdefault("topics" if exists else "renamed", {})[name] = about
    return answer


def is_past_the_end(request: object, chat: Chat) -> bool:
    """Whether the request asks for the messages after one that its channel does not have."""
    if not isinstance(request, History) or not request.after or not request.channel:
        return False
    topic = chat.tables.get("topics", ("channel", request.channel))
    return topic is not None and request.after > int(topic[0])


def history(request: History, chat: Chat, log: MachineLog, hidden: str) -> dict[str, Any]:
    """Return one page of stored messages, and whether there are `more`. `hidden`: the text to return in place of a
    message that the teacher has hidden."""
    if request.peer:
        found = _page(request, chat, "conversations", tuple(sorted((request.user, request.peer))))
        places = [(int(value[0]), int(key[2])) for key, value in found]
    else:
        found = _page(request, chat, "messages", (chat.messages_key(request.channel) or request.user,))
        places = [(int(key[1]), int(value[0])) for key, value in found]
    wanted_last = request.after is None
    more = len(places) > request.limit
    if more:
        places = places[1:] if wanted_last else places[: request.limit]
    messages = _messages(places, chat, log, hidden)
    kept = _fit(messages, from_end=wanted_last)
    answer = {"status": "OK", "messages": kept, "more": more or len(kept) < len(messages)}
    topic = chat.tables.get("topics", ("channel", request.channel))
    return answer | ({"created": int(topic[1])} if topic else {})


def _page(request: History, chat: Chat, table: str, prefix: Key) -> list[tuple[Key, Value]]:
    after = () if request.after is None else (*prefix, request.after)
    before = () if request.before is None else (*prefix, request.before)
    backwards = request.after is None
    limit = request.limit + 1
    rows = chat.tables.scan(table, prefix, after=after, before=before, limit=limit, reverse=backwards)
    return rows[::-1] if backwards else rows


def _messages(places: list[tuple[int, int]], chat: Chat, log: MachineLog, hidden: str) -> list[dict[str, Any]]:
    messages = []
    decisions = chat.tables.resident("moderation")
    entries = _entries([index for _, index in places], log)
    for seq, index in places:
        entry = entries[index]
        command = entry.body
        assert isinstance(command, Command), index
        direct = command.kind == "message"
        names = {"src": command.user, "dst": command.target} if direct else {"user": command.user}
        row: dict[str, Any] = {"seq": seq, "index": index, "id": message_id(command, index), **names}
        text = hidden if decisions and is_hidden(decisions, index, command.user) else command.text
        messages.append(row | {"message": text, "timestamp": entry.time, "clock": entry.lamport})
    return messages


def _entries(indexes: list[int], log: MachineLog) -> dict[int, Entry]:
    found: dict[int, Entry] = {}
    for index in indexes:
        if index not in found:
            found.update(log.neighbours(index))  # so each batch is decoded only once
    return found


def _fit(messages: list[dict[str, Any]], *, from_end: bool) -> list[dict[str, Any]]:
    """Return as many messages as fit into one reply: the newest if `from_end` is true, otherwise the oldest."""
    size, count = 0, 0
    for message in reversed(messages) if from_end else messages:
        size += len(message["message"].encode()) + _ROW_BYTES
        if size > ANSWER_BYTES_MAX and count:
            break
        count += 1
    return messages[len(messages) - count :] if from_end else messages[:count]


class _ReadPosition(NamedTuple):
    """A row of the table `places`: how far one user has read one conversation, and when they joined it."""

    read: int = 0
    joined: int = 0
    changed: int = 0


def places(request: Places, chat: Chat, log: MachineLog) -> dict[str, Any]:
    """Return a user's conversations, most recently joined first, and the active users.

    Each conversation includes the number of its unread messages. If `after` is set, return only the conversations that
    changed after this log index.
    """
    rows = chat.tables.scan("places", (request.user,), limit=READ_POSITIONS_MAX)
    positions: defaultdict[str, _ReadPosition] = defaultdict(_ReadPosition)
    for key, value in rows:
        place = _current_name(str(key[1]), chat)
        one, other = positions[place], _ReadPosition(*map(int, value))  # a renamed channel may have two rows
        newest = one if one.changed > other.changed else other
        positions[place] = newest._replace(read=max(one.read, other.read))
    everything = positions.pop("", _ReadPosition())
    ranked = sorted(positions, key=lambda place: (positions[place].joined, positions[place].changed), reverse=True)
    found = [place for place in ranked[:PLACES_MAX] if positions[place].changed > request.after]
    direct: dict[str, list[dict[str, Any]]] = defaultdict(list)
    if not request.after or any(place.startswith("@") for place in found):
        for row in _unread(request, request.user, everything.read, chat, log):
            if row["index"] > positions[f"@{row['src']}"].read:
                direct[f"@{row['src']}"].append(row)
    senders = () if request.after else tuple(direct)
    answer = []
    for place in dict.fromkeys((*found, *senders)):
        position = positions[place]
        read, seq, unread = max(everything.read, position.read), 0, direct[place]
        if not place.startswith("@"):
            topic = chat.tables.get("topics", ("channel", place))
            if topic is None:
                continue  # the channel was deleted
            seq = int(topic[0])
            unread = _unread(request, place, read, chat, log) if position.joined else []
        for_user = sum("src" in row or mentions(row["message"], request.user) for row in unread)
        counts = {"read": read, "seq": seq, "unread": len(unread), "mentions": for_user}
        answer.append({"place": place, "joined": position.joined > 0, **counts})
    active = [] if request.after else _active(request.user, chat, log)
    return {"status": "OK", "read": everything.read, "places": answer, "active": active}


def _current_name(place: str, chat: Chat) -> str:
    row = chat.tables.get("channels", (place,))
    while row is not None and row[1] and not row[2]:
        place = str(row[1])
        row = chat.tables.get("channels", (place,))
    return place


def _unread(request: Places, topic: str, read: int, chat: Chat, log: MachineLog) -> list[dict[str, Any]]:
    """Return the unread messages in a topic: those of other users after the log index `read`."""
    rows = chat.tables.scan("messages", (chat.messages_key(topic),), limit=UNREAD_MAX, reverse=True)
    places = [(int(key[1]), int(value[0])) for key, value in reversed(rows) if int(value[0]) > read]
    messages = _messages(places, chat, log, "")
    hidden = {request.user, *request.ignored}
    return [row for row in messages if row.get("src", row.get("user")) not in hidden]


def _active(user: str, chat: Chat, log: MachineLog) -> list[dict[str, Any]]:
    """Return the other users who were active recently, latest first."""
    entries = [entry for _, entry in log.entries(max(1, chat.applied - ACTIVE_ENTRIES + 1), chat.applied)]
    times: dict[str, float] = {}
    for entry in reversed(entries):
        if isinstance(entry.body, Command) and entry.time > entries[-1].time - ACTIVE_SECONDS:
            times.setdefault(entry.body.user, entry.time)
    known = [name for name in times if name != user and chat.tables.get("topics", ("user", name)) is not None]
    return [{"user": name, "timestamp": times[name]} for name in known[:ACTIVE_MAX]]
