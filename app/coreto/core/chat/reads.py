"""Answers the read requests `users`, `channels`, `history`, `search` and `places` from the tables and the log.

The tables say which messages exist, and at which log index. Their texts are read from the log.
A text that a reader may not see is replaced with a note.

`users` and `channels` list names, `history` returns a page of messages, and `places` lists a user's conversations with
their unread counts. `search` has its own module. A channel's id is the log index of its creation (`created`), and stays
the same when the channel is renamed.

"Topic" has two senses here. A `TopicRow`, in the table `topics`, is a channel or a user as the address of messages.
`topic` and `topics` in a reply are the lines that describe channels.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from typing import Any, NamedTuple

import msgspec

from coreto.core.chat.channels import ChannelRow, ReadPosition, channel_row, identity_of, read_positions
from coreto.core.chat.chat import Chat
from coreto.core.chat.moderation import is_muted, is_withheld, listed_until, machine_of, withholding_rule
from coreto.core.chat.replies import error_data, is_readable, message_bytes, message_row
from coreto.core.chat.search import search
from coreto.core.chat.topics import TopicRow, find_channel, find_user, user_exists
from coreto.core.chat.word_index import Indexer
from coreto.core.consensus.log import ReplicatedLog
from coreto.core.interfaces import Key, Value
from coreto.texts import Catalogue
from coreto.wire.limits import ANSWER_BYTES_MAX, HISTORY_ROWS_MAX, LIST_BYTES_MAX, LIST_ROWS_MAX, PLACES_MAX, UNREAD_MAX
from coreto.wire.log import Command, Entry, ModerateCommand
from coreto.wire.names import mentions
from coreto.wire.refusal import RefusalError
from coreto.wire.services import READ_DEFINITIONS, Channels, History, Incoming, OtherChannel, Places, Users

READ_POSITIONS_MAX = 10_000
"""Maximum rows of the table `places` that are read for one user."""
IGNORED_SCANNED_MAX = 2_000
"""Maximum messages of ignored users that one `places` request skips while it counts unread messages, in all
conversations together."""
ACTIVE_ENTRIES = 500
"""Number of log entries in which `places` looks for active users."""
ACTIVE_SECONDS = 600.0
"""A user counts as active for this many seconds after their last action."""
ACTIVE_MAX = 50
"""Maximum active users in a reply."""
AFFECTED_MAX = 50
"""Maximum users that the reply to a mute names."""


class MessageLocation(NamedTuple):
    """The number of a stored message in its topic, and its index in the log."""

    seq: int
    log_index: int


class ReadContext(NamedTuple):
    """What a server answers a read from."""

    chat: Chat
    log: ReplicatedLog
    indexer: Indexer
    catalogue: Catalogue
    is_current: bool
    """Whether the tables are known to have every committed write, as in a linearizable read."""


def answer_read(
    incoming: Incoming, chat: Chat, log: ReplicatedLog, indexer: Indexer, catalogue: Catalogue
) -> dict[str, Any]:
    """Return the data of the reply to a read."""
    try:
        chat.owners.check(incoming)
    except RefusalError as refusal:
        return error_data("refused", refusal.rule, catalogue, **refusal.fields)
    user_field = READ_DEFINITIONS[incoming.service].user_field
    user = getattr(incoming.request, user_field) if user_field else ""
    if user and not user_exists(chat.tables, user):
        return error_data("refused", "user_unknown", catalogue, name=user)
    context = ReadContext(chat, log, indexer, catalogue, is_current=incoming.level == "linear")
    return READ_HANDLERS[incoming.service](incoming.request, context)


# `users` and `channels`.


def list_names(request: Users | Channels, chat: Chat) -> dict[str, Any]:
    """Return one page of the sorted user names or channel names. `more` is set if there are further names."""
    kind = "user" if isinstance(request, Users) else "channel"
    lookahead = request.limit + 1  # one name more shows whether there is another page
    candidates = list(islice(_listed_names(kind, request.after, lookahead, chat), lookahead))
    names = candidates[: min(request.limit, _count_fitting(candidates))]
    has_more = len(names) < len(candidates)
    more = {"more": True} if has_more else {}
    if kind == "user":
        return {"users": names, **more, **_protection_lists(chat)}
    topics = _channel_topics(request.after, names[-1] if has_more else "", chat)
    return {"channels": names, "users": names, **topics, **more}


def _protection_lists(chat: Chat) -> dict[str, list[str]]:
    """Return the protected names. Also list those that are the teacher's, and those that the teacher has given to
    another device without confirming it (see `protected_names`)."""
    protected = chat.owners.names()
    if not protected:
        return {}
    lists = {"protected": protected, "teachers": [name for name in protected if chat.owners.is_teacher(name)]}
    admitted = [name for name in protected if chat.owners.is_admitted(name)]
    if admitted:
        lists["admitted"] = admitted
    return lists


def _listed_names(kind: str, after: str, page_rows: int, chat: Chat) -> Iterator[str]:
    """Yield the sorted names that follow `after`, reading `page_rows` rows at a time."""
    while rows := chat.tables.scan("topics", (kind,), after=(kind, after) if after else (), limit=page_rows):
        for (_kind, name), (_last_seq, created, _time) in rows:
            after = str(name)
            if kind == "channel" or _is_listed(str(name), int(created), chat):
                yield str(name)
        if len(rows) < page_rows:
            return


def _is_listed(user: str, first_login: int, chat: Chat) -> bool:
    """Whether a user appears in lists. `first_login` is a log index. While the class is closed, users who first logged
    in after the closing are left out."""
    closed_at = listed_until(chat.tables)
    return not closed_at or first_login < closed_at or chat.owners.is_teacher(user)


def _count_fitting(texts: Iterable[str]) -> int:
    """Return how many of the texts fit into one reply."""
    count = 0
    total_bytes = 0
    for text in texts:
        total_bytes += len(text.encode())
        if total_bytes > LIST_BYTES_MAX:
            break
        count += 1
    return count


def _channel_topics(after: str, last: str, chat: Chat) -> dict[str, dict[str, Any]]:
    """For the channels whose names sort after `after` and up to `last`, return their topics (the lines that describe
    them) and who set these. For former channels in that range, return the names that they got.

    An empty `after` or `last` means no bound. Texts that do not fit into a reply are left out.
    """
    before: Key = (last + "\0",) if last else ()  # the bound is exclusive, and this is the first key after `last`
    rows = chat.tables.scan("channels", (), after=(after,) if after else (), before=before, limit=LIST_ROWS_MAX)
    rows_with_text: list[tuple[str, ChannelRow]] = []
    for (name,), value in rows:
        row = ChannelRow.decode(value)
        if row.renamed_to or (row.topic_or_new_name and _visible_topic(str(name), chat)):
            rows_with_text.append((str(name), row))
    fitting = _count_fitting(row.topic_or_new_name for _name, row in rows_with_text)
    answer: dict[str, dict[str, Any]] = {}
    for name, row in rows_with_text[:fitting]:
        if row.renamed_to:
            answer.setdefault("renamed", {})[name] = row.renamed_to
        else:
            answer.setdefault("topics", {})[name] = row.topic_or_new_name
            answer.setdefault("authors", {})[name] = _topic_author(name, chat)
    return answer


def _existing_channel(channel: str, chat: Chat) -> TopicRow:
    topic = find_channel(chat.tables, channel)
    assert topic is not None, channel
    return topic


def _topic_author(channel: str, chat: Chat) -> dict[str, Any]:
    """Return who set the topic of a channel that has one."""
    channel_id = _existing_channel(channel, chat).created
    author = identity_of(chat.tables, channel_id, channel).topic_author or channel_row(chat.tables, channel).creator
    is_pinned = chat.tables.get("pinned_topics", (channel_id,)) is not None
    return {"user": author, "by_teacher": is_pinned}


def _visible_topic(channel: str, chat: Chat) -> str:
    """Return the topic of an existing channel, or an empty string if it has none, or if it was erased or is hidden."""
    row = channel_row(chat.tables, channel)
    text = row.topic_or_new_name
    existing_channel = find_channel(chat.tables, channel)
    if not text or existing_channel is None:
        return ""
    identity = identity_of(chat.tables, existing_channel.created, channel)
    # Logs before version 8 stored no author of a topic. Then only the creator of a channel could set it.
    author = identity.topic_author or row.creator
    index = identity.topic_set_at or existing_channel.created
    return "" if is_withheld(chat.tables, index, author, text) else text


# What the teacher learns in the reply to a decision.


def user_details(user: str, chat: Chat) -> dict[str, Any]:
    """Return a user's computer, and the channels that the user has created."""
    rows = chat.tables.scan("channels", (), limit=LIST_ROWS_MAX) if user else []
    channels = [name for (name,), value in rows if ChannelRow.decode(value).creator == user]
    details: dict[str, Any] = {"machine": machine_of(chat.tables, user)}
    if channels:
        details["channels"] = channels[:PLACES_MAX]
    return details


def decision_details(command: ModerateCommand, index: int, chat: Chat) -> dict[str, Any]:
    """Like `user_details`, for the decision at a log index. After a mute, `affected` lists the other users who last
    wrote from the muted computer."""
    user = command.target
    details = user_details(user, chat)
    if command.action == "admit":
        details["admitted"] = [name for name in chat.owners.names() if chat.owners.since(name) == index]
    if command.action == "mute_author":
        details |= {"user": user, "machine": command.text, "name_muted": is_muted(chat.tables, user)}
    if command.action in ("mute", "mute_author"):
        rows = chat.tables.scan("machines", (), limit=LIST_ROWS_MAX)
        other_users = [name for (name,), (machine,) in rows if machine == details["machine"] and name != user]
        details["affected"] = other_users[:AFFECTED_MAX]
    return details


# `history`.


def _answer_history(request: History, context: ReadContext) -> dict[str, Any]:
    chat, log, catalogue = context.chat, context.log, context.catalogue
    if not request.channel:
        return history(request, chat, log, catalogue)
    page = _channel_history(request, chat, log, catalogue, is_current=context.is_current)
    # A page without `messages` is a refusal.
    if request.others and "messages" in page:
        page["others"] = _other_pages(request, page["messages"], chat, log, catalogue)
    return page


def is_past_the_end(request: object, chat: Chat) -> bool:
    """Whether the request asks for the messages after one that its channel does not have."""
    if not isinstance(request, History) or not request.after or not request.channel:
        return False
    topic = find_channel(chat.tables, _current_channel_name(request, chat))
    return topic is not None and request.after > topic.last_seq


def _current_channel_name(request: History, chat: Chat) -> str:
    """Return the current name of the channel that a request means, or an empty string if it was deleted."""
    # `created` is the channel's id, if the client knows it. Without it, only the name can be used.
    if not request.created:
        return request.channel
    return identity_of(chat.tables, request.created, request.channel).name


def _channel_history(
    request: History, chat: Chat, log: ReplicatedLog, catalogue: Catalogue, *, is_current: bool
) -> dict[str, Any]:
    """Return a page of a channel's messages, with its id, topic and new name.

    `is_current`: whether our tables are known to have every committed write. Only then does a request beyond the last
    message show that the channel was created again, and not merely that this server is behind.
    """
    name = _current_channel_name(request, chat)
    if not name:
        answer = {"status": "OK", "messages": [], "more": False, "created": request.created, "removed": True}
        return answer | _renaming_author(request, chat, log)
    topic = find_channel(chat.tables, name)
    if topic is None:
        return error_data("refused", "channel_unknown", catalogue, name=name)
    # If the client has seen more messages than the channel has, the channel was deleted and created again.
    after = 0 if is_current and is_past_the_end(request, chat) else request.after
    answer = history(msgspec.structs.replace(request, channel=name, after=after), chat, log, catalogue)
    topic_text = _visible_topic(name, chat)
    was_renamed = name != request.channel
    if was_renamed:
        answer |= _renaming_author(request, chat, log)
    elif topic_text:
        answer["author"] = _topic_author(name, chat)["user"]
    answer["created"] = topic.created
    if topic_text:
        answer["topic"] = topic_text
    if was_renamed:
        answer["renamed"] = name
    return answer


def _other_pages(
    request: History, first_messages: list[dict[str, Any]], chat: Chat, log: ReplicatedLog, catalogue: Catalogue
) -> list[dict[str, Any] | None]:
    """Return a page for each further channel of the request (`others`), or None for one without news. So a client can
    read many channels with one request.

    All pages share the limits of one reply. A channel that finds no room gets no messages, and `more`.
    """
    rows_left = HISTORY_ROWS_MAX - len(first_messages)
    bytes_left = ANSWER_BYTES_MAX - sum(map(message_bytes, first_messages))
    pages: list[dict[str, Any] | None] = []
    for other in request.others:
        if not _has_news(other, chat):
            pages.append(None)
            continue
        limit = min(request.limit, rows_left)
        page_request = History(other.channel, after=other.after, limit=limit, created=other.created)
        page = _channel_history(page_request, chat, log, catalogue, is_current=False)
        # The topics of many channels together would not fit into one reply.
        page.pop("topic", None)
        messages = page.get("messages", [])
        rows_left -= len(messages)
        bytes_left -= sum(map(message_bytes, messages))
        if messages and bytes_left < 0:
            page |= {"messages": [], "more": True}
            rows_left = 0
        pages.append(page)
    return pages


def _has_news(other: OtherChannel, chat: Chat) -> bool:
    """Whether a channel has messages after `after`, or is not the one that the client knows by this name."""
    topic = find_channel(chat.tables, other.channel)
    if topic is None or topic.created != other.created:
        return True
    return other.after is None or topic.last_seq > other.after


def _renaming_author(request: History, chat: Chat, log: ReplicatedLog) -> dict[str, str]:
    """Return the `author` of the latest renaming or of the removal of a channel, if it is known."""
    index = identity_of(chat.tables, request.created, request.channel).renamed_at
    command = log.entries_in_batch_of(index)[index].body if index else None
    return {"author": command.user} if isinstance(command, Command) else {}


def history(request: History, chat: Chat, log: ReplicatedLog, catalogue: Catalogue) -> dict[str, Any]:
    """Return one page of stored messages, the oldest first, and whether there are `more`."""
    locations = _locate_messages(request, chat)
    messages: list[dict[str, Any]] = []
    total_bytes = 0
    for message in _load_messages(locations[: request.limit], log):
        _withhold_text(message, request.user, chat, catalogue)
        total_bytes += message_bytes(message)
        if total_bytes > ANSWER_BYTES_MAX and messages:
            break
        messages.append(message)
    if request.after is None:
        messages.reverse()
    return {"status": "OK", "messages": messages, "more": len(messages) < len(locations)}


def _locate_messages(request: History, chat: Chat) -> list[MessageLocation]:
    """Return one message more than the request's limit, if there are that many. Without `after`, the client wants the
    last ones, so the newest comes first."""
    # The chat of two users is keyed by log index, so there `after` and `before` are log indexes, and elsewhere seqs.
    if request.peer:
        rows = _scan_page(request, chat, "conversations", tuple(sorted((request.user, request.peer))))
        return [MessageLocation(int(seq), int(index)) for (*_pair, index), (seq,) in rows]
    rows = _scan_page(request, chat, "messages", (chat.messages_key(request.channel or request.user),))
    return [MessageLocation(int(seq), int(index)) for (_key, seq), (index,) in rows]


def _scan_page(request: History, chat: Chat, table: str, prefix: Key) -> list[tuple[Key, Value]]:
    after = () if request.after is None else (*prefix, request.after)
    before = () if request.before is None else (*prefix, request.before)
    newest_first = request.after is None
    return chat.tables.scan(table, prefix, after=after, before=before, limit=request.limit + 1, reverse=newest_first)


def _load_messages(locations: Iterable[MessageLocation], log: ReplicatedLog) -> Iterator[dict[str, Any]]:
    """Yield stored messages, including texts that nobody may see."""
    entries: dict[int, Entry] = {}
    for seq, index in locations:
        if index not in entries:
            entries = log.entries_in_batch_of(index)  # so each batch is decoded only once
        yield message_row(seq, index, entries[index])


def _withhold_text(message: dict[str, Any], reader: str, chat: Chat, catalogue: Catalogue) -> None:
    """Replace the text with a note if `reader` may not see it. The message itself stays in the page, because a client
    takes a gap in the `seq` numbers for a lost message."""
    rule = withholding_rule(chat.tables, message["index"], _author(message), message["message"])
    if not is_readable(message, reader, chat.owners):
        rule = "message_private"
        # Hide the id too. Otherwise the reader could send a guessed text with that id, and learn from the reply whether
        # it counts as a retry, which means that the guess is right.
        message["id"] = str(message["index"])
    if rule:
        message["message"] = catalogue.sentence(rule)
        message["rule"] = rule


def _author(message: dict[str, Any]) -> str:
    """Return who wrote a message: a direct one has that in `src`, and one in a channel in `user`."""
    return str(message.get("src") or message["user"])


# `places`.


def places(request: Places, chat: Chat, log: ReplicatedLog) -> dict[str, Any]:
    """Return a user's conversations, most recently joined first, and the active users.

    Each conversation includes the number of its unread messages. If `after` is set, return only the conversations that
    changed after this log index. A reply has at most `PLACES_MAX` of the user's stored conversations, and names the
    rest in `omitted`; the client asks for those with `only`. A request without `after` and `only` is an *overview*.
    """
    # 1. Choose the conversations. The row with the empty name says how far the user has read all of them.
    rows = chat.tables.scan("places", (request.user,), limit=READ_POSITIONS_MAX)
    positions = defaultdict(ReadPosition, read_positions(chat.tables, rows))
    all_read_until = positions.pop("", ReadPosition()).read
    # `read`, `joined` and `changed` are log indexes; `joined` is 0 for a conversation that the user is not in.
    by_recency = sorted(positions, key=lambda name: (positions[name].joined, positions[name].changed), reverse=True)
    if request.only:
        by_recency = [name for name in by_recency if name in request.only]
    conversations = [name for name in by_recency[:PLACES_MAX] if positions[name].changed > request.after]
    omitted = [name for name in by_recency[PLACES_MAX:] if positions[name].changed > request.after]

    # 2. Sort the unread direct messages by sender. An overview also has the chats that the user has never opened.
    finder = _UnreadFinder(request, chat, log)
    unread_direct: dict[str, list[dict[str, Any]]] = {}
    if not request.after or any(name.startswith("@") for name in conversations):
        for message in finder.unread_in(request.user, all_read_until):
            name = f"@{message['src']}"
            if message["index"] > positions[name].read:
                unread_direct.setdefault(name, []).append(message)
    is_overview = not request.after and not request.only
    if is_overview:
        conversations += [name for name in unread_direct if name not in conversations]

    # 3. Count the unread messages of each conversation.
    summaries = []
    for name in conversations:
        is_joined = positions[name].joined > 0
        read_until = max(all_read_until, positions[name].read)
        if name.startswith("@"):
            last_seq = 0
            unread = unread_direct.get(name, [])
        else:
            last_seq = _existing_channel(name, chat).last_seq
            unread = finder.unread_in(name, read_until) if is_joined else []
        mention_count = sum(_is_addressed_to(message, request.user, chat) for message in unread)
        counts = {"read": read_until, "seq": last_seq, "unread": len(unread), "mentions": mention_count}
        summaries.append({"place": name, "joined": is_joined, **counts})
    active = _active_users(request.user, chat, log) if is_overview else []
    reply = {"status": "OK", "read": all_read_until, "places": summaries, "active": active}
    if omitted:
        reply["omitted"] = omitted
    if finder.has_reached_limit:
        reply["partial"] = True
    return reply


def _is_addressed_to(message: dict[str, Any], user: str, chat: Chat) -> bool:
    """Whether this is a direct message, or a visible one that mentions the user."""
    if "src" in message:
        return True
    text = message["message"]
    return mentions(text, user) and not is_withheld(chat.tables, message["index"], message["user"], text)


class _UnreadFinder:
    """Finds the unread messages for one `places` request.

    It reads the newest `UNREAD_MAX` messages of a conversation. Messages of users whom the reader ignores are skipped
    without counting towards that limit, so that a flood of them does not hide the others.
    """

    def __init__(self, request: Places, chat: Chat, log: ReplicatedLog) -> None:
        self._reader = request.user
        self._ignored = frozenset(request.ignored)
        self._chat = chat
        self._log = log
        self._skips_left = IGNORED_SCANNED_MAX
        self.has_reached_limit = False
        """Whether a count may be too low, because of `IGNORED_SCANNED_MAX`."""

    def unread_in(self, topic: str, read_until: int) -> list[dict[str, Any]]:
        """Return the messages of other users after the log index `read_until`, the oldest first."""
        unread = []
        # When the skips are used up, an ignored message takes `room` like any other, but is still not returned.
        room = UNREAD_MAX
        for message in _load_messages(self._newest_first(topic, read_until), self._log):
            author = _author(message)
            if author in self._ignored and self._skips_left:
                self._skips_left -= 1
                continue
            if author in self._ignored:
                self.has_reached_limit = True
            elif author != self._reader and is_readable(message, self._reader, self._chat.owners):
                unread.append(message)
            room -= 1
            if not room:
                break
        return unread[::-1]

    def _newest_first(self, topic: str, read_until: int) -> Iterator[MessageLocation]:
        prefix = (self._chat.messages_key(topic),)
        before: Key = ()
        while rows := self._chat.tables.scan("messages", prefix, before=before, limit=UNREAD_MAX, reverse=True):
            for (_key, seq), (index,) in rows:
                if int(index) <= read_until:
                    return
                yield MessageLocation(int(seq), int(index))
            before = (*prefix, seq)


def _active_users(reader: str, chat: Chat, log: ReplicatedLog) -> list[dict[str, Any]]:
    """Return the other users who were active recently, latest first."""
    first_index = max(1, chat.applied - ACTIVE_ENTRIES + 1)
    entries = [entry for _index, entry in log.entries(first_index, chat.applied)]
    last_active_at: dict[str, float] = {}
    for entry in reversed(entries):
        command = entry.body
        is_recent = entry.time > entries[-1].time - ACTIVE_SECONDS
        if is_recent and isinstance(command, Command) and command.kind != "claim":
            last_active_at.setdefault(command.user, entry.time)
    active = []
    for user, time in last_active_at.items():
        topic = find_user(chat.tables, user)
        if user != reader and topic is not None and _is_listed(user, topic.created, chat):
            active.append({"user": user, "timestamp": time})
    return active[:ACTIVE_MAX]


READ_HANDLERS: dict[str, Callable[[Any, ReadContext], dict[str, Any]]] = {
    "users": lambda request, context: list_names(request, context.chat),
    "channels": lambda request, context: list_names(request, context.chat),
    "history": _answer_history,
    "search": lambda request, context: search(request, context.chat, context.log, context.indexer),
    "places": lambda request, context: places(request, context.chat, context.log),
}
"""The function that answers each read."""
