"""Answers the read requests `users`, `channels`, `history`, `search` and `places` from the tables and the log."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import accumulate, islice, takewhile
from typing import Any

import msgspec

from coreto.core.chat.channels import ReadPosition, identity_of, read_positions
from coreto.core.chat.chat import Chat
from coreto.core.chat.moderation import is_muted, is_withheld, listed_until, machine_of, withholding_rule
from coreto.core.chat.replies import error_data, is_readable, message_bytes, message_row
from coreto.core.chat.search import search
from coreto.core.chat.word_index import Indexer
from coreto.core.consensus.log import ReplicatedLog
from coreto.core.interfaces import Key, Value
from coreto.texts import Catalogue
from coreto.wire.limits import ANSWER_BYTES_MAX, LIST_BYTES_MAX, LIST_ROWS_MAX, UNREAD_MAX
from coreto.wire.log import Command, Entry, ModerateCommand
from coreto.wire.names import mentions
from coreto.wire.refusal import RefusalError
from coreto.wire.services import Channels, History, Incoming, Places, Search, Users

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
AFFECTED_MAX = 50
"""Maximum users that the reply to a mute names."""


def answer_read(
    incoming: Incoming, chat: Chat, log: ReplicatedLog, indexer: Indexer, catalogue: Catalogue
) -> dict[str, Any]:
    """Return the data of the reply to a read."""
    try:
        chat.owners.check(incoming)
    except RefusalError as refusal:
        return error_data("refused", refusal.rule, catalogue, **refusal.fields)
    request = incoming.request
    if isinstance(request, Users | Channels):
        return list_names(request, chat)
    if isinstance(request, History) and request.channel:
        return _channel_history(request, chat, log, catalogue, is_current=incoming.level == "linear")
    assert isinstance(request, History | Places | Search)
    if request.user and chat.tables.get("topics", ("user", request.user)) is None:
        return error_data("refused", "user_unknown", catalogue, name=request.user)
    if isinstance(request, Search):
        return search(request, chat, log, indexer)
    return places(request, chat, log) if isinstance(request, Places) else history(request, chat, log, catalogue)


def list_names(request: Users | Channels, chat: Chat) -> dict[str, Any]:
    """Return one page of the sorted user names or channel names. `more` is set if there are further names."""
    kind = "user" if isinstance(request, Users) else "channel"
    found = list(islice(_listed(kind, request.after, request.limit + 1, chat), request.limit + 1))
    names = found[: min(request.limit, _count_fitting(found))]
    answer: dict[str, Any] = {"more": True} if len(names) < len(found) else {}
    if kind == "user":
        if protected := chat.owners.names():
            answer |= {"protected": protected, "teachers": list(filter(chat.owners.is_teacher, protected))}
        if admitted := list(filter(chat.owners.is_admitted, protected)):
            answer["admitted"] = admitted
        return {"users": names, **answer}
    topics = _channel_topics(request.after, names[-1] if answer else "", chat)
    return {"channels": names, "users": names, **topics, **answer}


def _listed(kind: str, after: str, page: int, chat: Chat) -> Iterator[str]:
    """Yield the sorted names that follow `after`, reading `page` rows at a time."""
    while rows := chat.tables.scan("topics", (kind,), after=(kind, after) if after else (), limit=page):
        yield from (str(name) for (_kind, name), row in rows if kind == "channel" or _is_listed(str(name), row, chat))
        if len(rows) < page:
            return
        after = str(rows[-1][0][1])


def _is_listed(user: str, row: Value | None, chat: Chat) -> bool:
    """`row`: that of the user in the table `topics`."""
    until = listed_until(chat.tables)
    return row is not None and (not until or int(row[1]) < until or chat.owners.is_teacher(user))


def _count_fitting(texts: Iterable[str]) -> int:
    """Return how many of the texts fit into one reply."""
    sizes = accumulate(len(text.encode()) for text in texts)
    return sum(1 for _ in takewhile(lambda size: size <= LIST_BYTES_MAX, sizes))


def _channel_topics(after: str, last: str, chat: Chat) -> dict[str, dict[str, Any]]:
    """Return the topics with their authors, and the new names, of the channels after `after`, up to `last`.

    An empty `after` or `last` means no bound. Texts that do not fit into a reply are left out.
    """
    before: Key = (last + "\0",) if last else ()
    rows = chat.tables.scan("channels", (), after=(after,) if after else (), before=before, limit=LIST_ROWS_MAX)
    named = [(str(key[0]), str(about), bool(exists)) for key, (_creator, about, exists) in rows if about]
    texts = [(name, about, exists) for name, about, exists in named if not exists or _topic_of(name, chat)]
    answer: dict[str, dict[str, Any]] = {}
    for name, about, exists in texts[: _count_fitting(about for _name, about, _exists in texts)]:
        answer.setdefault("topics" if exists else "renamed", {})[name] = about
        if exists:
            answer.setdefault("authors", {})[name] = _topic_author(name, chat)
    return answer


def _topic_author(channel: str, chat: Chat) -> dict[str, Any]:
    """Return who set the topic of a channel that has one."""
    tables = chat.tables
    topic, row = tables.get("topics", ("channel", channel)), tables.get("channels", (channel,))
    assert topic is not None, channel
    assert row is not None, channel
    user = identity_of(tables, int(topic[1]), channel).author or str(row[0])
    return {"user": user, "by_teacher": tables.get("pinned_topics", (int(topic[1]),)) is not None}


def _topic_of(channel: str, chat: Chat) -> str:
    """Return the topic of an existing channel, or an empty string if it has none, or if it was erased or is hidden."""
    tables = chat.tables
    creator, about, _key = tables.get("channels", (channel,)) or ("", "", "")
    topic = tables.get("topics", ("channel", channel))
    if not about or topic is None:
        return ""
    created = int(topic[1])
    identity = identity_of(tables, created, channel)
    # Before version 8 the author was not stored, but only the creator could be it.
    author, position = identity.author or str(creator), identity.position or created
    return "" if is_withheld(tables, position, author, str(about)) else str(about)


def user_details(user: str, chat: Chat) -> dict[str, Any]:
    """Return what the teacher learns with a decision about a user: their computer, and the channels they created."""
    rows = chat.tables.scan("channels", (), limit=LIST_ROWS_MAX) if user else []
    created = [key[0] for key, (creator, _about, _key) in rows if creator == user]
    return {"machine": machine_of(chat.tables, user)} | ({"channels": created[:PLACES_MAX]} if created else {})


def decision_details(command: ModerateCommand, index: int, chat: Chat) -> dict[str, Any]:
    """Like `user_details`, for the decision at a log index. After a mute, `affected` lists the other users who last wrote
    from the muted computer."""
    user = command.target
    about = user_details(user, chat)
    if command.action == "admit":
        about["admitted"] = [name for name in chat.owners.names() if chat.owners.since(name) == index]
    if command.action == "mute_author":
        about |= {"user": user, "machine": command.text, "name_muted": is_muted(chat.tables, user)}
    if command.action in ("mute", "mute_author"):
        rows = chat.tables.scan("machines", (), limit=LIST_ROWS_MAX)
        others = [name for (name,), (machine,) in rows if machine == about["machine"] and name != user]
        about["affected"] = others[:AFFECTED_MAX]
    return about


def is_past_the_end(request: object, chat: Chat) -> bool:
    """Whether the request asks for the messages after one that its channel does not have."""
    if not isinstance(request, History) or not request.after or not request.channel:
        return False
    topic = chat.tables.get("topics", ("channel", _name_now(request, chat)))
    return topic is not None and request.after > int(topic[0])


def _name_now(request: History, chat: Chat) -> str:
    """Return the current name of the channel that a request means, or an empty string if it was deleted."""
    return identity_of(chat.tables, request.created, request.channel).name if request.created else request.channel


def _channel_history(
    request: History, chat: Chat, log: ReplicatedLog, catalogue: Catalogue, *, is_current: bool
) -> dict[str, Any]:
    """`is_current`: whether no other server can have newer messages."""
    name = _name_now(request, chat)
    if not name:
        removed = {"status": "OK", "messages": [], "more": False, "created": request.created, "removed": True}
        return removed | _renamer(request, chat, log)
    topic = chat.tables.get("topics", ("channel", name))
    if topic is None:
        return error_data("refused", "channel_unknown", catalogue, name=name)
    # If the client has seen more messages than the channel has, the channel was deleted and created again.
    after = 0 if is_current and is_past_the_end(request, chat) else request.after
    answer = history(msgspec.structs.replace(request, channel=name, after=after), chat, log, catalogue)
    news = {"topic": _topic_of(name, chat), "renamed": name if name != request.channel else ""}
    if news["renamed"]:
        answer |= _renamer(request, chat, log)
    elif news["topic"]:
        answer["author"] = _topic_author(name, chat)["user"]
    return answer | {"created": int(topic[1])} | {key: text for key, text in news.items() if text}


def _renamer(request: History, chat: Chat, log: ReplicatedLog) -> dict[str, str]:
    """Return the `author` of the latest renaming or of the removal of a channel, if it is known."""
    index = identity_of(chat.tables, request.created, request.channel).renamed
    command = log.entries_in_batch_of(index)[index].body if index else None
    return {"author": command.user} if isinstance(command, Command) else {}


def history(request: History, chat: Chat, log: ReplicatedLog, catalogue: Catalogue) -> dict[str, Any]:
    """Return one page of stored messages, and whether there are `more`."""
    if request.peer:
        found = _page(request, chat, "conversations", tuple(sorted((request.user, request.peer))))
        places = [(int(value[0]), int(key[2])) for key, value in found]
    else:
        found = _page(request, chat, "messages", (chat.messages_key(request.channel or request.user),))
        places = [(int(key[1]), int(value[0])) for key, value in found]
    wanted_last = request.after is None
    more = len(places) > request.limit
    if more:
        places = places[1:] if wanted_last else places[: request.limit]
    kept: list[dict[str, Any]] = []
    size = 0
    for row in _messages(reversed(places) if wanted_last else places, log):
        rule = withholding_rule(chat.tables, row["index"], _author(row), row["message"])
        if not is_readable(row, request.user, chat.owners):
            # The row stays, because clients wait for every seq. With its id, a retry could test a guess of the text.
            rule, row["id"] = "message_private", str(row["index"])
        if rule:
            row |= {"message": catalogue.sentence(rule), "rule": rule}
        size += message_bytes(row)
        if size > ANSWER_BYTES_MAX and kept:
            break
        kept.append(row)
    return {"status": "OK", "messages": kept[::-1] if wanted_last else kept, "more": more or len(kept) < len(places)}


def _page(request: History, chat: Chat, table: str, prefix: Key) -> list[tuple[Key, Value]]:
    after = () if request.after is None else (*prefix, request.after)
    before = () if request.before is None else (*prefix, request.before)
    backwards = request.after is None
    limit = request.limit + 1
    rows = chat.tables.scan(table, prefix, after=after, before=before, limit=limit, reverse=backwards)
    return rows[::-1] if backwards else rows


def _messages(places: Iterable[tuple[int, int]], log: ReplicatedLog) -> Iterator[dict[str, Any]]:
    """Yield the stored messages with these values of seq and log index, including texts that nobody may see."""
    entries: dict[int, Entry] = {}
    for seq, index in places:
        if index not in entries:
            entries = log.entries_in_batch_of(index)  # so each batch is decoded only once
        yield message_row(seq, index, entries[index])


def _author(row: dict[str, Any]) -> str:
    return str(row.get("src") or row["user"])


def places(request: Places, chat: Chat, log: ReplicatedLog) -> dict[str, Any]:
    """Return a user's conversations, most recently joined first, and the active users.

    Each conversation includes the number of its unread messages. If `after` is set, return only the conversations that
    changed after this log index.
    """
    rows = chat.tables.scan("places", (request.user,), limit=READ_POSITIONS_MAX)
    positions = defaultdict(ReadPosition, read_positions(chat.tables, rows))
    everything = positions.pop("", ReadPosition())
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
            assert topic is not None, place
            seq = int(topic[0])
            unread = _unread(request, place, read, chat, log) if position.joined else []
        for_user = sum("src" in row or _mentions(row, request.user, chat) for row in unread)
        counts = {"read": read, "seq": seq, "unread": len(unread), "mentions": for_user}
        answer.append({"place": place, "joined": position.joined > 0, **counts})
    active = [] if request.after else _active(request.user, chat, log)
    return {"status": "OK", "read": everything.read, "places": answer, "active": active}


def _mentions(row: dict[str, Any], user: str, chat: Chat) -> bool:
    return mentions(row["message"], user) and not is_withheld(chat.tables, row["index"], row["user"], row["message"])


def _unread(request: Places, topic: str, read: int, chat: Chat, log: ReplicatedLog) -> list[dict[str, Any]]:
    """Return the unread messages in a topic: those of other users after the log index `read`."""
    rows = chat.tables.scan("messages", (chat.messages_key(topic),), limit=UNREAD_MAX, reverse=True)
    places = [(int(key[1]), int(value[0])) for key, value in reversed(rows) if int(value[0]) > read]
    left_out = {request.user, *request.ignored}
    of_others = (row for row in _messages(places, log) if _author(row) not in left_out)
    return [row for row in of_others if is_readable(row, request.user, chat.owners)]


def _active(user: str, chat: Chat, log: ReplicatedLog) -> list[dict[str, Any]]:
    """Return the other users who were active recently, latest first."""
    entries = [entry for _, entry in log.entries(max(1, chat.applied - ACTIVE_ENTRIES + 1), chat.applied)]
    times: dict[str, float] = {}
    for entry in reversed(entries):
        command = entry.body
        if isinstance(command, Command) and command.kind != "claim" and entry.time > entries[-1].time - ACTIVE_SECONDS:
            times.setdefault(command.user, entry.time)
    known = [
        name for name in times if name != user and _is_listed(name, chat.tables.get("topics", ("user", name)), chat)
    ]
    return [{"user": name, "timestamp": times[name]} for name in known[:ACTIVE_MAX]]
