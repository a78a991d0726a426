"""Protected names: who may write and read as a user (replication.md §7, "Protected names").

Theory of operation. The table `owners` has the hash of the code of each protected name. It changes only through the
log. `Owners.check` is the one guard: a server calls it before it answers a read, and the coordinator before a write
enters the log. `core.server.teacher_decisions` makes sure that the table is current then.

A direct message to a protected name is marked as private in the log. Its text is shown only to a sender or receiver who
owned their name already when it was written. So the next owner of a freed name does not get it.

A device that the teacher has *admitted* without comparing its digits (see `name_requests`) counts as such a next owner.
The one before it is kept in `earlier_owners`, and takes the name back with `protect`. An older code beats a newer one,
until the teacher confirms a device or makes a new code.

Wrong codes are not counted, because a classmate could use such a count to lock the owner out. A code is too long to be
guessed.
"""

from __future__ import annotations

from hmac import compare_digest
from typing import NamedTuple

from coreto.core.chat.name_requests import NameRequest, NameRequests
from coreto.core.chat.tables import Tables
from coreto.wire.log import MarkedCommand, ModerateCommand, SourcedCommand
from coreto.wire.lookalikes import Lookalikes
from coreto.wire.refusal import RefusalError
from coreto.wire.services import TEACHER, USER_FIELDS, Incoming

NAMES_MAX = 2_000
"""Maximum protected names. The teacher can protect more."""
NAMES_PER_MACHINE = 10
"""Maximum names that are protected from one computer."""
EARLIER_OWNERS_MAX = 40
"""Maximum codes that can take one name back: the first one, and the latest ones."""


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
        self._earlier: dict[str, list[Owner]] = {}
        """The owners before each admitted device, the first one first."""
        for (user, since), (code_hash, machine) in sorted(tables.resident("earlier_owners").items()):
            self._earlier.setdefault(str(user), []).append(Owner(code_hash, int(since), machine, 0))
        self.requests = NameRequests(tables)

    def names(self) -> list[str]:
        return sorted(self._owners)

    def is_protected(self, user: str) -> bool:
        return user in self._owners

    def is_teacher(self, user: str) -> bool:
        return user in self._owners and bool(self._owners[user].is_teacher)

    def owned_at(self, user: str, index: int) -> bool:
        """Whether the name has an owner who had it already at this log index."""
        return user in self._owners and self._owners[user].since < index

    def since(self, user: str) -> int:
        """Return the log index at which a name got its owner, or 0 if it has none."""
        return self._owners[user].since if user in self._owners else 0

    def is_admitted(self, user: str) -> bool:
        """Whether a name is with a device that the teacher has admitted, but not confirmed."""
        return user in self._earlier

    def was_freed(self, user: str) -> bool:
        """Whether a name was freed, and its owner of that time does not have it again."""
        former = self._tables.get("former_owners", (user,))
        return former is not None and former[1] != self.since(user)

    # The guard.

    def check(self, incoming: Incoming) -> None:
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
            if self._earlier_with(user, incoming.code_hash):
                if service != "protect":
                    raise RefusalError("name_admitted", user=user)
            elif not (owner.is_teacher and incoming.source == TEACHER and service != "protect"):
                raise RefusalError("name_protected", user=user)

    def _earlier_with(self, user: str, code_hash: str) -> Owner | None:
        return next((one for one in self._earlier.get(user, ()) if compare_digest(one.code_hash, code_hash)), None)

    def _judge_unprotected(self, user: str, incoming: Incoming) -> None:
        # Somebody who uses a name already keeps it, whatever names others protect.
        if self._owners and incoming.is_write and self._tables.get("topics", ("user", user)) is None:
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
        if earlier := self._earlier_with(command.user, command.text):
            self._drop_earlier(command.user, from_index=earlier.since)
            self._put(command.user, earlier)
        if command.user in self._owners:
            return
        former = self._tables.get("former_owners", (command.user,))
        since = int(former[1]) if former and former[0] == command.text else index
        self._put(command.user, Owner(command.text, since, command.machine, int(command.by_teacher)))

    def claim(self, index: int, time: float, command: SourcedCommand) -> int:
        """Store a request for a name, and return its digits. Raise `RefusalError` if it is not allowed."""
        if command.user not in self._owners:
            raise RefusalError("request_needless")
        if self.is_teacher(command.user):
            raise RefusalError("request_teacher")
        return self.requests.add(index, time, command)

    def decide(self, index: int, time: float, command: ModerateCommand) -> None:
        """Carry out a decision of the teacher, if it is about names. Raise `RefusalError` if it is not possible."""
        user = command.target
        if command.action == "code" and user in self._owners:
            self._confirm(user, command.text)
        elif command.action == "code":
            self._put(user, Owner(command.text, index, "", 0))
        elif command.action == "confirm":
            request = self.requests.find(user, command.number, time)
            if request is None:
                raise RefusalError("request_unknown")
            self._confirm(user, request.code_hash)
        elif command.action == "admit":
            for request in self.requests.uncontested(time):
                self._admit(index, request)
        elif command.action == "free" and user in self._owners:
            self._free(user)
        elif command.action == "free_all":
            for name in self.names():
                if not self.is_teacher(name):
                    self._free(name)

    def _admit(self, index: int, request: NameRequest) -> None:
        user, owner = request.user, self._owners[request.user]
        if request.code_hash == owner.code_hash or self._earlier_with(user, request.code_hash):
            return  # this device has the name, or can take it: it asks to be confirmed
        earlier = self._earlier.setdefault(user, [])
        if len(earlier) >= EARLIER_OWNERS_MAX:
            self._tables.put("earlier_owners", (user, earlier.pop(1).since), None)
        earlier.append(owner)
        self._tables.put("earlier_owners", (user, owner.since), (owner.code_hash, owner.machine))
        self._put(user, Owner(request.code_hash, index, request.machine, 0))
        self.requests.close(user)

    def _confirm(self, user: str, code_hash: str) -> None:
        """Give a name, with all its messages, the only code that works from now on."""
        self._put(user, self._settle(user)._replace(code_hash=code_hash))

    def _settle(self, user: str) -> Owner:
        """End all requests for a name and all rights to take it back; return its first owner."""
        first = self._earlier.get(user, [self._owners[user]])[0]
        self._drop_earlier(user, from_index=0)
        self.requests.close(user)
        return first

    def _drop_earlier(self, user: str, *, from_index: int) -> None:
        for owner in self._earlier.pop(user, ()):
            if owner.since < from_index:
                self._earlier.setdefault(user, []).append(owner)
            else:
                self._tables.put("earlier_owners", (user, owner.since), None)

    def _put(self, user: str, owner: Owner) -> None:
        self._owners[user], self._lookalikes = owner, None
        self._tables.put("owners", (user,), owner)

    def _free(self, user: str) -> None:
        owner, self._lookalikes = self._settle(user), None
        del self._owners[user]
        self._tables.put("owners", (user,), None)
        self._tables.put("former_owners", (user,), (owner.code_hash, owner.since))
