"""Protected names: who may write and read as a user (replication.md §7, "Protected names").

Theory of operation. The table `owners` has the hash of the code of each protected name. It changes only through the
log. `Owners.judge` is the one guard: a server calls it before it answers a read, and the coordinator before a write
enters the log. `core.server.teacher_decisions` makes sure that the table is current then.

A direct message to a protected name is marked as private in the log. Its text is shown only to a sender or receiver who
owned their name already when it was written. So the next owner of a freed name does not get it.

Wrong codes are not counted, because a classmate could use such a count to lock the owner out. A code is too long to be
guessed.
"""

from __future__ import annotations

from hmac import compare_digest
from typing import NamedTuple

from coreto.core.chat.tables import Tables
from coreto.wire.log import MarkedCommand, ModerateCommand
from coreto.wire.lookalikes import Lookalikes
from coreto.wire.refusal import RefusalError
from coreto.wire.services import TEACHER, USER_FIELDS, Incoming

NAMES_MAX = 2_000
"""Maximum protected names. The teacher can protect more."""
NAMES_PER_MACHINE = 10
"""Maximum names that are protected from one computer."""


class Owner(NamedTuple):
    """A row of the table `owners`."""

    code_hash: str
    since: int
    """The log index at which this person protected the name. A new code does not change it."""
    machine: str
    is_teacher: int
    """1 if one of the teacher's programs protected the name. They all can use it without the code."""


class Owners:
    """Reads and changes the table `owners`."""

    def __init__(self, tables: Tables) -> None:
        self._tables = tables
        self._owners = {str(key[0]): Owner._make(row) for key, row in tables.resident("owners").items()}
        self._lookalikes: Lookalikes | None = None

    def names(self) -> list[str]:
        return sorted(self._owners)

    def is_protected(self, user: str) -> bool:
        return user in self._owners

    def is_teacher(self, user: str) -> bool:
        return user in self._owners and bool(self._owners[user].is_teacher)

    def owned_at(self, user: str, index: int) -> bool:
        """Whether the name has an owner who had it already at this log index."""
        return user in self._owners and self._owners[user].since < index

    # The guard.

    def judge(self, incoming: Incoming) -> None:
        """Raise `RefusalError` if a request may not use the name of its user."""
        service = incoming.service
        if service not in USER_FIELDS:
            return
        user = getattr(incoming.request, USER_FIELDS[service])
        owner = self._owners.get(user)
        if owner is None:
            if user:
                self._judge_unprotected(user, incoming)
        elif not compare_digest(owner.code_hash, incoming.code_hash):
            needs_no_code = owner.is_teacher and incoming.source == TEACHER and service != "protect"
            if not needs_no_code:
                raise RefusalError("name_protected", user=user)

    def _judge_unprotected(self, user: str, incoming: Incoming) -> None:
        if self._owners and incoming.is_write:
            self._lookalikes = self._lookalikes or Lookalikes(self._owners)
            if similar := self._lookalikes.of(user):
                raise RefusalError("name_similar", user=user, other=similar)
        if incoming.service == "protect":
            self._judge_hoarding(incoming.source)
        elif incoming.code_hash:  # the sender must not go on believing that the name is protected
            raise RefusalError("name_freed", user=user)

    def _judge_hoarding(self, source: str) -> None:
        if source == TEACHER:
            return
        if len(self._owners) >= NAMES_MAX:
            raise RefusalError("names_full", limit=NAMES_MAX)
        if source and sum(owner.machine == source for owner in self._owners.values()) >= NAMES_PER_MACHINE:
            raise RefusalError("names_many", limit=NAMES_PER_MACHINE)

    # Applying the log.

    def protect(self, index: int, command: MarkedCommand) -> None:
        """Give a name its owner, unless it has one. Its last owner gets their private messages back."""
        if command.user in self._owners:
            return
        former = self._tables.get("former_owners", (command.user,))
        since = int(former[1]) if former and former[0] == command.text else index
        self._put(command.user, Owner(command.text, since, command.machine, int(command.by_teacher)))

    def decide(self, index: int, command: ModerateCommand) -> None:
        """Carry out a decision of the teacher, if it is about names."""
        user = command.target
        if command.action == "code":
            owner = self._owners.get(user)
            self._put(user, owner._replace(code_hash=command.text) if owner else Owner(command.text, index, "", 0))
        elif command.action == "free" and user in self._owners:
            self._free(user)
        elif command.action == "free_all":
            for name in self.names():
                if not self.is_teacher(name):
                    self._free(name)

    def _put(self, user: str, owner: Owner) -> None:
        self._owners[user], self._lookalikes = owner, None
        self._tables.put("owners", (user,), owner)

    def _free(self, user: str) -> None:
        owner, self._lookalikes = self._owners.pop(user), None
        self._tables.put("owners", (user,), None)
        self._tables.put("former_owners", (user,), (owner.code_hash, owner.since))
