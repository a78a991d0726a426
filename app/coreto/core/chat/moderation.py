"""The teacher's decisions: who may write, and which messages are hidden.

Theory of operation. Each decision is a log entry and changes the table `moderation`, so all servers store it. The
coordinator checks each new write against this table before the write enters the log. `core.server.teacher_decisions`
makes sure that the table is current then.

A muted user could log in again under another name. So the computer from which they wrote last is muted too; the log
has the computer of each write. Slow mode limits each name and each computer. Many users behind one address count as one
computer.

Anybody can write under a name that is not protected. So muting the author of such a message mutes only the computer
that sent it, and not the name.

Somebody who is late can log in while the class is closed, but the new name is not listed until the class is open.

Requests from the teacher's own programs are always allowed.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Iterator, Mapping
from typing import Any

from coreto.core.chat.tables import Tables
from coreto.core.effects import TableWrite
from coreto.core.interfaces import Key, Value
from coreto.texts import Catalogue
from coreto.wire.log import ERASED, ModerateCommand
from coreto.wire.refusal import RefusalError
from coreto.wire.services import (
    EVERY_MACHINE,
    TEACHER,
    ChangeChannel,
    Claim,
    CreateChannel,
    DirectText,
    Incoming,
    Login,
    Protect,
    PublishText,
)

WRITERS_MAX = 4_096
"""Maximum names and computers whose last message slow mode remembers."""
_CLOSED, _SLOW, _MUTED, _HIDDEN, _HIDDEN_UNTIL = "closed", "slow", "muted", "hidden", "hidden_until"
"""The kinds of rows in the table `moderation`. `hidden_until` hides all messages of a user up to a log index."""
_MUTED_MACHINE = "muted_machine"
"""The kind of row for a computer that is muted without a name. Its value is the name that was used there."""


def rows_for_decision(command: ModerateCommand, index: int, tables: Tables) -> Iterator[TableWrite]:
    """Yield the rows of the table `moderation` that a decision changes."""
    user = command.target
    match command.action:
        case "close":
            yield _row(_CLOSED, "", (listed_until(tables) or index) if command.hides_newcomers else 1)
        case "open":
            yield _row(_CLOSED, "", None)
        case "slow":
            yield _row(_SLOW, "", command.number or None)
        case "mute":
            yield _row(_MUTED, user, command.text or machine_of(tables, user))
        case "unmute":
            yield _row(_MUTED, user, None)
            for machine in _muted_authors(tables).get(user, ()):
                yield _row(_MUTED_MACHINE, machine, None)
        case "hide" if user:
            yield _row(_HIDDEN_UNTIL, user, index)
        case "hide":
            yield _row(_HIDDEN, str(command.number), 1)


def row_for_muted_author(command: ModerateCommand, *, is_owner: bool) -> TableWrite:
    """Return the row that mutes the author of a message. `is_owner`: whether the name's owner wrote it."""
    user, machine = command.target, command.text
    return _row(_MUTED, user, machine) if is_owner or not machine else _row(_MUTED_MACHINE, machine, user)


def is_muted(tables: Tables, user: str) -> bool:
    """Whether a name is muted on every computer."""
    return (_MUTED, user) in tables.resident("moderation")


def listed_until(tables: Tables) -> int:
    """Return the log index after which new users are not listed because the class is closed, or 0."""
    index = int(tables.resident("moderation").get((_CLOSED, ""), (0,))[0])
    return index if index > 1 else 0  # before version 10, the value was 1


def silencing_rule(tables: Tables, source: str) -> str:
    """Return the rule by which a computer may change nothing now, or an empty string."""
    decisions = tables.resident("moderation")
    if source == TEACHER:
        return ""
    if (_CLOSED, "") in decisions:
        return "class_closed"
    return "muted" if _is_machine_muted(decisions, source) else ""


def silenced_machines(tables: Tables) -> tuple[str, ...]:
    """Return the computers that may change nothing now, as `wire.services.Heartbeat` lists them."""
    decisions = tables.resident("moderation")
    if (_CLOSED, "") in decisions:
        return (EVERY_MACHINE,)
    machines = {name for what, name in decisions if what == _MUTED_MACHINE}
    machines |= {value[0] for (what, _name), value in decisions.items() if what == _MUTED}
    return tuple(sorted(str(machine) for machine in machines if machine))


def _is_machine_muted(decisions: Mapping[Key, Value], source: str) -> bool:
    of_muted_users = (value[0] for (what, _name), value in decisions.items() if what == _MUTED)
    return (_MUTED_MACHINE, source) in decisions or (source != "" and source in of_muted_users)


def _muted_authors(tables: Tables) -> dict[str, list[str]]:
    """Return the computers that are muted without a name, by the name that was used there."""
    authors: dict[str, list[str]] = {}
    for (what, machine), value in sorted(tables.resident("moderation").items()):
        if what == _MUTED_MACHINE:
            authors.setdefault(value[0], []).append(str(machine))
    return authors


def _row(what: str, name: str, value: str | int | None) -> TableWrite:
    return TableWrite("moderation", (what, name), None if value is None else (value,))


def is_hidden(decisions: Mapping[Key, Value], index: int, user: str) -> bool:
    """Whether the teacher has hidden the message of `user` at `index`. `decisions`: the rows of the table
    `moderation`."""
    return index <= hidden_until(decisions, user) or (_HIDDEN, str(index)) in decisions


def hidden_until(decisions: Mapping[Key, Value], user: str) -> int:
    """Return the log index up to which all messages of a user are hidden, or 0."""
    return int(decisions.get((_HIDDEN_UNTIL, user), (0,))[0])


def visible_text(tables: Tables, index: int, user: str, text: str, catalogue: Catalogue) -> str:
    """Return the text of the message of `user` at `index`, or a note in its place if it was erased or is hidden."""
    rule = withholding_rule(tables, index, user, text)
    return catalogue.sentence(rule) if rule else text


def withholding_rule(tables: Tables, index: int, user: str, text: str) -> str:
    """Return the rule of the note that replaces a text, or an empty string if the text is shown."""
    if text.startswith(ERASED):
        return "message_erased"
    decisions = tables.resident("moderation")
    return "message_hidden" if decisions and is_hidden(decisions, index, user) else ""


def is_withheld(tables: Tables, index: int, user: str, text: str) -> bool:
    """Whether the text that `user` wrote at `index` was erased or is hidden."""
    return text.startswith(ERASED) or is_hidden(tables.resident("moderation"), index, user)


def machine_of(tables: Tables, user: str) -> str:
    """Return the computer from which a user wrote last, or an empty string if it is unknown."""
    row = tables.get("machines", (user,))
    return str(row[0]) if row else ""


def current_decisions(tables: Tables, *, for_teacher: bool) -> dict[str, Any]:
    """Return the teacher's current decisions, except those that hide messages. Only the teacher gets the computers of
    muted users."""
    decisions = tables.resident("moderation")
    rows = sorted(decisions.items())
    muted = {str(name): str(value[0]) if for_teacher else "" for (what, name), value in rows if what == _MUTED}
    slow = decisions.get((_SLOW, ""), (0,))
    rules = {"closed": (_CLOSED, "") in decisions, "slow": int(slow[0]), "muted": muted}
    authors = {user: machines if for_teacher else [] for user, machines in _muted_authors(tables).items()}
    return rules | ({"muted_authors": authors} if authors else {})


class Moderation:
    """Checks whether a new write is allowed. Only the coordinator uses it."""

    def __init__(self, tables: Tables) -> None:
        self._tables = tables
        self._wrote: OrderedDict[tuple[str, str], tuple[float, object]] = OrderedDict()
        """When each user and each computer last wrote in slow mode, and the identity of that write."""

    @property
    def has_decisions(self) -> bool:
        """Whether `check` could refuse anything."""
        return bool(self._tables.resident("moderation"))

    def check(self, incoming: Incoming, identity: object, now: float) -> None:
        """Raise `RefusalError` if a write is not allowed now. `identity` is the same for all copies of the write."""
        request, source = incoming.request, incoming.source
        if source == TEACHER:
            return
        decisions = self._tables.resident("moderation")
        if isinstance(request, Login) and not self._is_known(request.user):
            self._judge_writer(decisions, request.user, source)
        if isinstance(request, Protect) and self._tables.get("owners", (request.user,)) is None:
            self._judge_writer(decisions, request.user, source)
        if isinstance(request, Claim):
            self._judge_writer(decisions, request.user, source)
        if not isinstance(request, PublishText | DirectText | CreateChannel | ChangeChannel):
            return
        user = request.src if isinstance(request, DirectText) else request.user
        if decisions:
            if (_CLOSED, "") in decisions:
                raise RefusalError("class_closed")
            self._judge_writer(decisions, user, source)
            if (_SLOW, "") in decisions and not isinstance(request, ChangeChannel):
                self._judge_pace(int(decisions[_SLOW, ""][0]), user, source, identity, now)

    def _is_known(self, user: str) -> bool:
        return self._tables.get("topics", ("user", user)) is not None

    def _judge_writer(self, decisions: Mapping[Key, Value], user: str, source: str) -> None:
        """Refuse a write by a muted user, or by any other user of the same computer."""
        if (_MUTED, user) in decisions or _is_machine_muted(decisions, source):
            raise RefusalError("muted")

    def _judge_pace(self, seconds: int, user: str, source: str, identity: object, now: float) -> None:
        """Refuse a message if its user or computer sent a different message less than `seconds` ago. Retries are
        allowed."""
        writers = [writer for writer in (("user", user), ("machine", source)) if writer[1]]
        for writer in writers:
            at, last = self._wrote.get(writer, (float("-inf"), None))
            if now < at + seconds and identity != last:
                raise RefusalError("slow_mode", seconds=seconds)
        for writer in writers:
            self._wrote[writer] = now, identity
            self._wrote.move_to_end(writer)
            if len(self._wrote) > WRITERS_MAX:
                self._wrote.popitem(last=False)
