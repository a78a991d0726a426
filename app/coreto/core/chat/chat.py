"""The state machine of the chat: applies the log to users, channels and messages.

Theory of operation. Every replica applies the same commands in the same order and so reaches the same state. Nothing
here may depend on time, on random numbers, or on the server. Names and messages were normalised and checked before they
entered the log. The tables store codes, not sentences.

At most once (replication.md §7). A command has a `RequestKey` (start, n, floor), and perhaps an `id` from the client.
The rules are tried in this order:

1. `n` is below the highest `floor` so far, or `start` is unknown: ignore the command.
2. A command with this key was applied: return its outcome.
3. The same request with the same id was applied: return its outcome.
4. Otherwise execute the command.

How long a key or id is remembered depends only on log indexes.

An id identifies a request only together with its content. So a client cannot block another client's request by using
the same id. A refused request may succeed later, so a retry of it is executed.

An old log still produces the same state and the same state hash. So commands of `APPLY_VERSION` 1 (`OldCommand`) keep
their own rules for ids, and no command changes a table that its version did not have.

Sources: Ongaro's thesis §6.3, VR Revisited (client table).
"""

from __future__ import annotations

import hashlib
from typing import NamedTuple
from zlib import crc32

import msgspec

from coreto.core.chat.channels import begin_using_ids, identity_of, place_key
from coreto.core.chat.moderation import machine_of, row_for_muted_author, rows_for_decision
from coreto.core.chat.protected_names import Owners
from coreto.core.chat.tables import Tables
from coreto.core.interfaces import Key, Value
from coreto.wire.log import (
    ChannelCommand,
    Command,
    Entry,
    MarkedCommand,
    ModerateCommand,
    OldCommand,
    PlaceCommand,
    SourcedCommand,
)
from coreto.wire.refusal import RefusalError

STARTS_MAX = 64
"""Maximum runs of the broker that are remembered."""
ID_WINDOW = 1_048_576
"""An `id` is remembered for at least this many log entries: 30 s at 35,000 entries per second."""
FORGET_EVERY = 1024
"""Expired ids are deleted each time this many entries have been applied."""

OLD_SESSIONS_MAX = 4096
"""`OldCommand`: maximum client sessions that are remembered."""
OLD_SESSION_OUTCOMES_MAX = 256
"""`OldCommand`: outcomes kept per session."""
OLD_ID_WINDOW = 2_097_152
"""`OldCommand`: an id without a session is remembered for this many log entries."""
OLD_ID_EVICTIONS = 2
"""`OldCommand`: expired ids removed with each new one."""
OLD_SESSION_CHARACTERS = 22
"""`OldCommand`: characters of a session name."""

_WITH_MACHINE = (SourcedCommand, ChannelCommand)


class Outcome(NamedTuple):
    """The result of a command."""

    code: str
    rule: str
    """The key of the sentence that explains a refusal."""
    position: int
    """The log index at which the command was executed. A retry has the index of the first attempt."""
    seq: int
    """The number of the stored message in its channel, or among the direct messages to its receiver."""


AppliedEntry = tuple[int, Entry, Outcome | None]
"""An applied entry: its index, the entry, and its outcome, if it has one."""


class OldId(NamedTuple):
    """The request id of a command from version 1 of the program (`OldCommand`). `n` is -1 if the id has no session."""

    session: str
    n: int


def split_old_id(text: str) -> OldId:
    """Split a request id from version 1 of the program into session and number. Its form is `<22 characters>:<n>`."""
    session, colon, n = text.partition(":")
    if colon and len(session) == OLD_SESSION_CHARACTERS and n.isascii() and n.isdigit() and len(n) < 10:
        return OldId(session, int(n))
    return OldId(text, -1)


def content_digest(command: Command) -> int:
    """Return a 62-bit hash of a command's content, without its broker key and `id`."""
    fields: tuple[object, ...] = (command.kind, command.user, command.target, command.text)
    if isinstance(command, PlaceCommand):
        fields += (command.read, command.joined)
    if isinstance(command, ChannelCommand):
        fields += (command.change,)
    if isinstance(command, ModerateCommand):
        fields += (command.action, command.number)
    digest = hashlib.blake2b(msgspec.msgpack.encode(fields), digest_size=8).digest()
    return int.from_bytes(digest, "big") >> 2


class Chat:
    """Applies log entries in order."""

    def __init__(self, tables: Tables) -> None:
        self.tables = tables
        self.owners = Owners(tables)
        self.applied = tables.checkpoint
        self.digest = tables.digest
        """The state hash: a running hash of all changes since the first entry (invariant I12)."""
        self._get, self._put = tables.get, tables.put
        self._starts, self._outcomes = tables.resident("starts"), tables.resident("outcomes")
        self._has_old_ids = bool(tables.resident("sessions") or tables.scan("id_order", (), limit=1))

    def apply(self, index: int, entry: Entry) -> Outcome | None:
        """Apply the next entry and return its outcome, if it has one."""
        assert index == self.applied + 1, (index, self.applied)
        body = entry.body
        outcome = self._command(index, entry, body) if isinstance(body, Command) else None
        if index % FORGET_EVERY == 0:
            self._forget_requests(index)
        changes = self.tables.changes
        if changes:
            self.digest = crc32(_encoder.encode(changes), self.digest)
            changes.clear()
        self.applied = index
        return outcome

    # At most once.

    def _command(self, index: int, entry: Entry, command: Command) -> Outcome | None:
        if command.kind == "open":
            return self._open(index)
        start, n, floor = command.key
        row = self._starts.get((start,))
        if row is None or n < row[0]:
            return None
        self._raise_floor(start, row[0], floor, index)
        key = start, n
        if key in self._outcomes:
            return Outcome._make(self._outcomes[key])
        outcome = self._execute_once(index, entry, command)
        if floor <= n:  # otherwise no copy will follow
            self._put("outcomes", key, outcome)
        return outcome

    def _open(self, index: int) -> Outcome:
        starts = self._starts
        if len(starts) >= STARTS_MAX:
            oldest = min(starts, key=lambda key: (starts[key][1], key))
            self._put("starts", oldest, None)
            # Sorted, because the state hash depends on the order, and the order in memory changes with a restart.
            for key in sorted(key for key in self._outcomes if key[0] == oldest[0]):
                self._put("outcomes", key, None)
        self._put("starts", (index,), (0, index))
        return Outcome("ok", "", index, 0)

    def _raise_floor(self, start: int, old: int, new: int, index: int) -> None:
        """Raise the floor of a start from `old` to `new`, if that is higher, and delete the outcomes below it."""
        if new <= old:
            self._put("starts", (start,), (old, index))
            return
        self._put("starts", (start,), (new, index))
        outcomes = self._outcomes
        is_far = new - old > len(outcomes)
        for n in sorted(n for of, n in outcomes if of == start and int(n) < new) if is_far else range(old, new):
            if (start, n) in outcomes:
                self._put("outcomes", (start, n), None)

    def _execute_once(self, index: int, entry: Entry, command: Command) -> Outcome:
        if not command.id:
            return self._execute(index, entry, command)
        if isinstance(command, OldCommand):
            return self._execute_old_once(index, entry, command)
        taken: Value = command.key.session_id, command.key.seq
        digest = content_digest(command)
        seen = self._earlier_attempt(index, command, digest)
        if command.key.first_unanswered > command.key.seq:  # only a broker's keys say which attempt was the earlier one
            taken = seen[4:] if seen else (0, 0)
        # A late copy of an earlier attempt is not executed: its sender already has the refusal.
        if seen is not None and (seen[0] == "ok" or taken < seen[4:]):
            return Outcome._make(seen[:4])
        outcome = self._execute(index, entry, command)
        key = index // ID_WINDOW, command.id, digest
        if seen is None:
            self._put("requests", key, outcome + taken)
        else:
            self.tables.replace("requests", key, self._get("requests", key), outcome + taken)
        return outcome

    def has_outcome(self, command: Command) -> bool:
        """Whether the log would answer this command with the outcome of an earlier copy, or of a successful attempt."""
        if command.key[:2] in self._outcomes:
            return True
        seen = self._earlier_attempt(self.applied, command, content_digest(command)) if command.id else None
        return seen is not None and seen[0] == "ok"

    def _earlier_attempt(self, index: int, command: Command, digest: int) -> Value | None:
        """Return the outcome of the latest request with the same id and content, or None if there is none."""
        age = index // ID_WINDOW
        seen = self._get("requests", (age, command.id, digest))
        if seen is None and age:
            seen = self._get("requests", (age - 1, command.id, digest))
        if seen is None and self._has_old_ids:
            seen = self._seen_by_version_1(index, command)
        return seen

    def _forget_requests(self, index: int) -> None:
        oldest = index // ID_WINDOW - 1
        if oldest > 0:
            for key, old in self.tables.scan("requests", (), before=(oldest,), limit=2 * FORGET_EVERY):
                self.tables.replace("requests", key, old, None)

    # Execution.

    def _execute(self, index: int, entry: Entry, command: Command) -> Outcome:
        if command.kind == "publish":
            outcome = self._message(index, "channel", "channel_unknown", command)
        else:
            outcome = self._execute_other(index, entry, command)
        if outcome.code != "ok" or command.kind == "claim":  # the sender of a claim is not known to be its user
            return outcome
        if isinstance(command, _WITH_MACHINE) and command.machine:
            self._note_machine(command.user, command.machine, is_login=command.kind == "login")
        if command.user in self.owners.requests.by_user:
            self.owners.requests.note_owner(command.user)
        return outcome

    def _note_machine(self, user: str, machine: str, *, is_login: bool) -> None:
        """Store the computer from which a user wrote last. A login counts only until the user has a computer: anybody
        can log in under the name, just to read."""
        known = machine_of(self.tables, user)
        if user and known != machine and not (is_login and known):
            self._put("machines", (user,), (machine,))

    def _execute_other(self, index: int, entry: Entry, command: Command) -> Outcome:
        if isinstance(command, ChannelCommand | PlaceCommand) and command.uses_ids:
            begin_using_ids(self.tables)
        if command.kind == "login":
            return self._login(index, entry, command)
        if isinstance(command, MarkedCommand) and command.kind == "protect":
            return self._protect(index, entry, command)
        if isinstance(command, ModerateCommand) or command.kind == "claim":
            return self._decide_or_claim(index, entry, command)
        if isinstance(command, ChannelCommand) and command.change != "create":
            return self._change_channel(index, command)
        if command.kind == "channel":
            return self._channel(index, entry, command)
        if isinstance(command, PlaceCommand):
            return self._place(index, command)
        return self._message(index, "user", "user_unknown", command)

    def _login(self, index: int, entry: Entry, command: Command) -> Outcome:
        """Store a login. The `seq` of its outcome is the number of direct messages that the user already has."""
        user = command.user
        if self.tables.get("topics", ("channel", user)) is not None:
            return Outcome("refused", "name_is_channel", index, 0)
        row = self.tables.get("topics", ("user", user))
        if row is None and self.tables.get("channels", (user,)) is not None:
            if command.target != user:
                return Outcome("refused", "name_is_channel", index, 0)
            self._put("channels", (user,), ("", "", f"{user}\n{index}"))  # the channel's messages may have this name
        seq = int(row[0]) if row else 0
        self._put("topics", ("user", user), (seq, row[1] if row else index, entry.time))
        return Outcome("ok", "", index, 0 if isinstance(command, OldCommand) else seq)

    def _protect(self, index: int, entry: Entry, command: MarkedCommand) -> Outcome:
        outcome = self._login(index, entry, command)
        if outcome.code == "ok":
            self.owners.protect(index, command)
        return outcome

    def _channel(self, index: int, entry: Entry, command: Command) -> Outcome:
        channel = command.target
        if rule := self._taken(channel):
            return Outcome("refused", rule, index, 0)
        self._put("topics", ("channel", channel), (0, index, entry.time))
        if isinstance(command, ChannelCommand):
            is_used_again = self.tables.get("channels", (channel,)) is not None
            key = f"{channel}\n{index}" if is_used_again else channel  # no name has a line break
            self._put("channels", (channel,), (command.user, "", key))
        return Outcome("ok", "", index, 0)

    def _taken(self, name: str) -> str:
        """Return the rule that forbids a new channel with this name, or an empty string if the name is free."""
        rules = {"channel": "channel_exists", "user": "name_is_user"}
        return next((rule for kind, rule in rules.items() if self.tables.get("topics", (kind, name)) is not None), "")

    def _change_channel(self, index: int, command: ChannelCommand) -> Outcome:
        """Change or delete a channel. The messages of a renamed channel stay under the key of its old name."""
        channel, user = command.target, command.user
        topic = self.tables.get("topics", ("channel", channel))
        if self.tables.get("topics", ("user", user)) is None:
            return Outcome("refused", "sender_unknown", index, 0)
        if topic is None:
            return Outcome("refused", "channel_unknown", index, 0)
        creator, about, key = self.tables.get("channels", (channel,)) or ("", "", channel)
        if creator not in ("", user) and not command.by_teacher:
            return Outcome("refused", "not_creator", index, 0)
        if not command.keeps_creator:
            creator = user
        if command.change == "topic":
            return self._set_topic(index, command, int(topic[1]), (creator, command.text, key))
        if not creator and not command.by_teacher:
            return Outcome("refused", "channel_of_all", index, 0)
        if not command.by_teacher and self.owners.is_admitted(user) and not self.owners.owned_at(user, int(topic[1])):
            return Outcome("refused", "not_creator", index, 0)
        if command.change == "rename":
            if rule := self._taken(command.text):
                return Outcome("refused", rule, index, 0)
            self._put("topics", ("channel", command.text), topic)
            self._put("channels", (command.text,), (creator, about, key))
        self._put("topics", ("channel", channel), None)
        self._put("channels", (channel,), ("", command.text, ""))
        self._note_change(index, command, int(topic[1]))
        return Outcome("ok", "", index, 0)

    def _set_topic(self, index: int, command: ChannelCommand, created: int, row: Value) -> Outcome:
        is_pinned = self._get("pinned_topics", (created,)) is not None
        if is_pinned and not command.by_teacher:
            return Outcome("refused", "topic_pinned", index, 0)
        self._put("channels", (command.target,), row)
        self._note_change(index, command, created)
        if is_pinned or command.pins:
            self._put("pinned_topics", (created,), (index,) if command.pins else None)
        return Outcome("ok", "", index, 0)

    def _note_change(self, index: int, command: ChannelCommand, created: int) -> None:
        if not command.uses_ids:
            return
        identity = identity_of(self.tables, created, command.target)
        if command.change == "topic":
            identity = identity._replace(author=command.user, position=index)
        else:
            identity = identity._replace(name=command.text, renamed=index)
        self._put("channel_ids", (created,), identity)

    def messages_key(self, topic: str) -> str:
        """Return the key under which the messages in a channel or to a user are stored."""
        row = self._get("channels", (topic,))
        return str(row[2]) if row else topic

    def _message(self, index: int, kind: str, unknown: str, command: Command) -> Outcome:
        if self._get("topics", ("user", command.user)) is None:
            return Outcome("refused", "sender_unknown", index, 0)
        topic = kind, command.target
        row = self._get("topics", topic)
        if row is None:
            return Outcome("refused", unknown, index, 0)
        seq = int(row[0]) + 1
        self._put("topics", topic, (seq, row[1], row[2]))
        self._put("messages", (self.messages_key(command.target), seq), (index,))
        if kind == "user":
            self._put("conversations", (*sorted((command.user, command.target)), index), (seq,))
        return Outcome("ok", "", index, seq)

    def _place(self, index: int, command: PlaceCommand) -> Outcome:
        """Record that a user has joined, left or read a conversation. The read position never decreases."""
        user, place = command.user, command.target
        if self.tables.get("topics", ("user", user)) is None:
            return Outcome("refused", "sender_unknown", index, 0)
        kind, name = ("user", place[1:]) if place.startswith("@") else ("channel", place)
        if place and self.tables.get("topics", (kind, name)) is None:
            return Outcome("refused", f"{kind}_unknown", index, 0)
        if command.uses_ids:
            place = place_key(self.tables, place)
        read, joined, _changed = self.tables.get("places", (user, place)) or (0, 0, 0)
        if command.joined is not None:
            joined = index if command.joined else 0
        # Nobody can have read later messages: a wrong position would hide every message up to it.
        self._put("places", (user, place), (max(int(read), min(command.read, index)), joined, index))
        return Outcome("ok", "", index, 0)

    def _decide_or_claim(self, index: int, entry: Entry, command: Command) -> Outcome:
        """The `seq` in the outcome of a claim is its digits."""
        try:
            if isinstance(command, ModerateCommand):
                return self._moderate(index, entry, command)
            assert isinstance(command, SourcedCommand), index
            return Outcome("ok", "", index, self.owners.claim(index, entry.time, command))
        except RefusalError as refusal:
            return Outcome("refused", refusal.rule, index, 0)

    def _moderate(self, index: int, entry: Entry, command: ModerateCommand) -> Outcome:
        if command.target and self.tables.get("topics", ("user", command.target)) is None:
            return Outcome("refused", "user_unknown", index, 0)
        if command.action != "mute_author":
            changes = list(rows_for_decision(command, index, self.tables))
        elif command.target:
            changes = [row_for_muted_author(command, is_owner=self.owners.owned_at(command.target, command.number))]
        else:
            return Outcome("refused", "message_unknown", index, 0)
        for change in changes:
            self._put(change.table, change.key, change.value)
        self.owners.decide(index, entry.time, command)
        return Outcome("ok", "", index, 0)

    # Commands of version 1.

    def _seen_by_version_1(self, index: int, command: Command) -> Value | None:
        """If version 1 of the program has already executed this request successfully, return the outcome."""
        session, n = split_old_id(command.id)
        table, key = ("ids", (command.user, command.id)) if n < 0 else ("session_outcomes", (session, n))
        row = self.tables.get(table, key)
        if row is None or row[:2] != (content_digest(command), "ok") or int(row[3]) <= index - ID_WINDOW:
            return None
        return row[1:]

    def _execute_old_once(self, index: int, entry: Entry, command: OldCommand) -> Outcome:
        self._has_old_ids = True
        key = split_old_id(command.id)
        return self._in_session(index, entry, command, key) if key.n >= 0 else self._by_old_id(index, entry, command)

    def _in_session(self, index: int, entry: Entry, command: OldCommand, key: OldId) -> Outcome:
        row = self.tables.get("sessions", (key.session,))
        if row is None:
            if key.n > 0:
                return Outcome("expired_key", "expired_key", index, 0)
            self._make_room_for_old_session()
            row = (-1, index)
        floor = int(row[0])
        if key.n <= floor:
            return Outcome("expired_key", "expired_key", index, 0)
        seen = self.tables.get("session_outcomes", (key.session, key.n))
        if seen is not None:
            return _repeated(seen, command, index)
        outcome = self._execute(index, entry, command)
        new_floor = max(floor, key.n - OLD_SESSION_OUTCOMES_MAX)
        # Only the last outcomes are stored, so the loop is bounded even if a client skips many numbers.
        for n in range(max(floor + 1, 0), min(new_floor, floor + OLD_SESSION_OUTCOMES_MAX) + 1):
            self._put("session_outcomes", (key.session, n), None)
        self._put("sessions", (key.session,), (new_floor, index))
        self._put("session_outcomes", (key.session, key.n), (content_digest(command), *outcome))
        return outcome

    def _make_room_for_old_session(self) -> None:
        sessions = self.tables.resident("sessions")
        if len(sessions) < OLD_SESSIONS_MAX:
            return
        oldest = min(sessions, key=lambda key: (sessions[key][1], key))
        self._put("sessions", oldest, None)
        for row in self.tables.scan("session_outcomes", oldest, limit=OLD_SESSION_OUTCOMES_MAX + 1):
            self._put("session_outcomes", row[0], None)

    def _by_old_id(self, index: int, entry: Entry, command: OldCommand) -> Outcome:
        key: Key = (command.user, command.id)
        seen = self.tables.get("ids", key)
        if seen is not None and int(seen[3]) > index - OLD_ID_WINDOW:
            return _repeated(seen, command, index)
        outcome = self._execute(index, entry, command)
        for position, owner in self.tables.scan("id_order", (), limit=OLD_ID_EVICTIONS):
            if int(position[0]) <= index - OLD_ID_WINDOW:
                self._put("id_order", position, None)
                self._forget_expired_id((str(owner[0]), str(owner[1])), int(position[0]))
        self._put("ids", key, (content_digest(command), *outcome))
        self._put("id_order", (index,), key)
        return outcome

    def _forget_expired_id(self, key: Key, position: int) -> None:
        """Delete an expired id, unless a later command has used it again."""
        row = self.tables.get("ids", key)
        if row is not None and row[3] == position:
            self._put("ids", key, None)


_encoder = msgspec.msgpack.Encoder()


def _repeated(seen: Value, command: Command, index: int) -> Outcome:
    if seen[0] != content_digest(command):
        return Outcome("refused", "id_reused", index, 0)
    return Outcome._make(seen[1:])
