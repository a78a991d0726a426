"""Clients that compete for names, and the check that a name never has two owners (replication.md §13, I18).

The check shares no code with `core.chat.protected_names`. It learns from the clients' records which code each request
had.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from coreto.simulator.chat_checks import Finding
from coreto.simulator.chat_model import HIDDEN, PRIVATE, ChatModel
from coreto.simulator.clients import Operation, SessionClient
from coreto.simulator.workload import CHANNELS, CONTESTED, Request
from coreto.wire.log import Command, Entry, ModerateCommand
from coreto.wire.name_codes import NAME_CODE, hash_of
from coreto.wire.publication import Publication
from coreto.wire.services import TEACHER

CODES = ("aaa2-aaa2-aaa2-aaa2", "bbb3-bbb3-bbb3-bbb3")
"""Each code stands for one person."""


class Rivals(SessionClient):
    """Uses the contested names with either code or without one. As the teacher, it frees them and changes codes."""

    def _draw(self) -> Request:
        choice, unique = self._random.choice, f"{self.name}.{len(self.operations)}"
        user, code = choice(CONTESTED), {NAME_CODE: choice(CODES)}
        perhaps: dict[str, Any] = choice([code, code, {}])
        requests: list[Request] = [
            ("message", {"src": user, "dst": choice(CONTESTED), "message": unique, **perhaps}),
            ("publish", {"user": user, "channel": CHANNELS[0], "message": unique, **perhaps}),
            ("history", {"user": user, "limit": 5, **perhaps}),
        ]
        if self._source != TEACHER:
            return choice([*requests, ("protect", {"user": user, **code})])
        free = {"action": "free", "user": user}
        decision = choice([free, free, {"action": "free_all"}, {"action": "code", "user": user, **code}])
        return choice([*requests, ("moderate", decision), ("moderate", decision)])


def judge_names(
    entries: Mapping[int, Entry], operations: Sequence[Operation], publications: Sequence[tuple[int, Publication]]
) -> Iterator[Finding]:
    """Yield the violations of I18. `operations`: those of the `Rivals`."""
    chat, names = ChatModel(), _Names(operations)
    reads: defaultdict[int, list[Operation]] = defaultdict(list)
    for operation in operations:
        if operation.service == "history" and "index" in operation.answer:
            reads[operation.answer["index"]].append(operation)
    for index in range(1, len(entries) + 1):
        command = entries[index].body
        if isinstance(command, Command) and chat.is_new(index, command):
            source = str(getattr(command, "machine", "")) or TEACHER
            if chat.execute(index, command, source) and not names.execute(index, command):
                yield "I18", f"entry {index} is {command}, without the code of the name's owner"
        for read in reads[index]:
            if not names.explains(read):
                yield "I18", f"{read} does not fit the owner of the name at entry {index}"
    for _commit, item in publications:
        if (item.index in names.private) != (item.message == PRIVATE):
            yield "I18", f"{item} is published, but private messages are {sorted(names.private)}"


def _hash(operation: Operation) -> str:
    return hash_of(operation.data.get(NAME_CODE, ""))


class _Names:
    def __init__(self, operations: Sequence[Operation]) -> None:
        self._sent_with = {o.data["message"]: _hash(o) for o in operations if "message" in o.data}
        self._owner = dict.fromkeys(CONTESTED, "")
        self._last_owner = dict(self._owner)
        self._mail: dict[str, set[int]] = {name: set() for name in CONTESTED}
        """The private messages to the latest owner of each name."""
        self.private: set[int] = set()

    def execute(self, index: int, command: Command) -> bool:
        """Return whether the sender of a successful command was allowed to send it."""
        user, target = command.user, command.target
        if isinstance(command, ModerateCommand):
            if command.action == "code":
                self._give(target, command.text, is_same_person=self._owner[target] != "")
            elif command.action in ("free", "free_all"):
                self._owner |= dict.fromkeys([target] if target else CONTESTED, "")
        elif command.kind == "protect":
            if self._owner[user] not in ("", command.text):
                return False
            self._give(user, command.text, is_same_person=self._last_owner[user] == command.text)
        elif user in CONTESTED:
            if self._owner.get(target):
                self.private.add(index)
                self._mail[target].add(index)
            return self._sent_with[command.text] == self._owner[user]
        return True

    def explains(self, read: Operation) -> bool:
        user = read.data["user"]
        if _hash(read) != self._owner[user]:
            return read.answer.get("rule") == ("name_protected" if self._owner[user] else "name_freed")
        if read.code != "ok":
            return not self._last_owner[user]  # nobody has logged in with it yet
        closed = self.private - (self._mail[user] if self._owner[user] else set())
        rows = [row for row in read.answer["messages"] if row["message"] != HIDDEN]
        return all((row["message"] == PRIVATE) == (row["index"] in closed) for row in rows)

    def _give(self, name: str, code_hash: str, *, is_same_person: bool) -> None:
        self._owner[name] = self._last_owner[name] = code_hash
        if not is_same_person:
            self._mail[name] = set()
