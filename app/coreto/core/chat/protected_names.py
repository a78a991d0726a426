"""Protected names: who may write and read as a user (replication.md §7, "Protected names").

A user *protects* a name with a secret *code*, and is its *owner* from then on. The *teacher*, who runs the cluster, can
give the name a new code, pass it to a device that has asked for it (a *claim*), or *free* it, so that it has no owner.

Theory of operation. The table `owners` has the hash of the code of each protected name. It changes only through the
log. `Owners.check` is the one guard: a server calls it before it answers a read, and the coordinator before a write
enters the log. `core.server.teacher_decisions` makes sure that the table is current then.

A direct message to a protected name is marked as private in the log. Its text is shown only to a sender or receiver who
owned their name already when it was written. So the next owner of a freed name does not get it.

A device that the teacher has *admitted* without comparing its digits (see `name_requests`) counts as such a next owner.
The one before it is kept in `earlier_owners`, and takes the name back with `protect`. An older code beats a newer one,
until the teacher confirms a device or makes a new code. (Such an *earlier* owner is not a *former* one: that is who had
a name when it was freed.) For example:

    index 10  Ana protects "ana" with the code A.
    index 50  The teacher admits a device with the code B. It can use the name, but not read older private messages.
    index 60  Ana sends `protect` with A. The name is hers again, and B is refused.

Wrong codes are not counted, because a classmate could use such a count to lock the owner out. A code is too long to be
guessed.
"""

from __future__ import annotations

from hmac import compare_digest
from typing import NamedTuple

from coreto.core.chat.name_requests import NameRequest, NameRequests
from coreto.core.chat.tables import Tables
from coreto.core.chat.topics import user_exists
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
    machine: str = ""
    is_teacher: int = 0
    """1 if one of the teacher's programs protected the name. They all can use it without the code."""


class Owners:
    """Reads and changes the table `owners`."""

    def __init__(self, tables: Tables) -> None:
        self._tables = tables
        self._owners = {str(user): Owner._make(row) for (user,), row in tables.resident("owners").items()}
        self._lookalikes: Lookalikes | None = None
        """Finds names that look like a protected one. Built when needed, and dropped when the owners change."""
        self._earlier_owners: dict[str, list[Owner]] = {}
        """The owners before each admitted device, the first one first."""
        for (user, since), (code_hash, machine) in sorted(tables.resident("earlier_owners").items()):
            self._earlier_owners.setdefault(str(user), []).append(Owner(code_hash, int(since), machine))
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
        return user in self._earlier_owners

    def was_freed(self, user: str) -> bool:
        """Whether a name was freed, and its owner of that time does not have it again."""
        former_owner = self._former_owner(user)
        return former_owner is not None and former_owner.since != self.since(user)

    def _former_owner(self, user: str) -> Owner | None:
        """Return who had a name when it was last freed."""
        row = self._tables.get("former_owners", (user,))
        if row is None:
            return None
        code_hash, since = row
        return Owner(str(code_hash), int(since))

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
                self._check_unprotected(user, incoming)
            return
        if compare_digest(owner.code_hash, incoming.code_hash):
            return
        if self._find_earlier_owner(user, incoming.code_hash):
            if service != "protect":  # which takes the name back
                raise RefusalError("name_admitted", user=user)
            return
        is_teacher_using_own_name = owner.is_teacher and incoming.source == TEACHER
        if not is_teacher_using_own_name or service == "protect":
            raise RefusalError("name_protected", user=user)

    def _find_earlier_owner(self, user: str, code_hash: str) -> Owner | None:
        for owner in self._earlier_owners.get(user, ()):
            if compare_digest(owner.code_hash, code_hash):
                return owner
        return None

    def _check_unprotected(self, user: str, incoming: Incoming) -> None:
        # Somebody who uses a name already keeps it, whatever names others protect.
        if self._owners and incoming.is_write and not user_exists(self._tables, user):
            self._lookalikes = self._lookalikes or Lookalikes(self._owners)
            if similar_name := self._lookalikes.of(user):
                raise RefusalError("name_similar", user=user, other=similar_name)
        if incoming.service == "protect":
            self._check_name_limits(incoming.source)
        elif incoming.code_hash:  # the sender must not go on believing that the name is protected
            raise RefusalError("name_freed", user=user)

    def _check_name_limits(self, source: str) -> None:
        if source == TEACHER:
            return
        if len(self._owners) >= NAMES_MAX:
            raise RefusalError("names_full", limit=NAMES_MAX)
        if source and sum(owner.machine == source for owner in self._owners.values()) >= NAMES_PER_MACHINE:
            raise RefusalError("names_many", limit=NAMES_PER_MACHINE)

    # Applying the log.

    def protect(self, index: int, command: MarkedCommand) -> None:
        """Give a name its owner, unless it has one. Its last owner gets their private messages back."""
        if earlier_owner := self._find_earlier_owner(command.user, command.text):
            self._drop_earlier_owners(command.user, from_index=earlier_owner.since)
            self._set_owner(command.user, earlier_owner)
        if command.user in self._owners:
            return
        former_owner = self._former_owner(command.user)
        since = former_owner.since if former_owner and former_owner.code_hash == command.text else index
        self._set_owner(command.user, Owner(command.text, since, command.machine, int(command.by_teacher)))

    def claim(self, index: int, time: float, command: SourcedCommand) -> int:
        """Store a request for a name, and return its digits. Raise `RefusalError` if it is not allowed."""
        if command.user not in self._owners:
            raise RefusalError("request_needless")
        if self.is_teacher(command.user):
            raise RefusalError("request_teacher")
        return self.requests.add(index, time, command)

    def apply_decision(self, index: int, time: float, command: ModerateCommand) -> None:
        """Carry out a decision of the teacher, if it is about names. Raise `RefusalError` if it is not possible."""
        user = command.target
        if command.action == "code" and user in self._owners:
            self._confirm(user, command.text)
        elif command.action == "code":
            self._set_owner(user, Owner(command.text, index))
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
        user = request.user
        owner = self._owners[user]
        if request.code_hash == owner.code_hash or self._find_earlier_owner(user, request.code_hash):
            return  # this device has the name, or can take it: it asks to be confirmed
        earlier_owners = self._earlier_owners.setdefault(user, [])
        if len(earlier_owners) >= EARLIER_OWNERS_MAX:
            dropped = earlier_owners.pop(1)  # the first owner always stays
            self._tables.put("earlier_owners", (user, dropped.since), None)
        earlier_owners.append(owner)
        self._tables.put("earlier_owners", (user, owner.since), (owner.code_hash, owner.machine))
        self._set_owner(user, Owner(request.code_hash, index, request.machine))
        self.requests.close(user)

    def _confirm(self, user: str, code_hash: str) -> None:
        """Give a name, with all its messages, the only code that works from now on."""
        first_owner = self._end_disputes(user)
        self._set_owner(user, first_owner._replace(code_hash=code_hash))

    def _end_disputes(self, user: str) -> Owner:
        """End all requests for a name and all rights to take it back; return its first owner."""
        first_owner = self._earlier_owners[user][0] if self.is_admitted(user) else self._owners[user]
        self._drop_earlier_owners(user, from_index=0)
        self.requests.close(user)
        return first_owner

    def _drop_earlier_owners(self, user: str, *, from_index: int) -> None:
        for owner in self._earlier_owners.pop(user, ()):
            if owner.since < from_index:
                self._earlier_owners.setdefault(user, []).append(owner)
            else:
                self._tables.put("earlier_owners", (user, owner.since), None)

    def _set_owner(self, user: str, owner: Owner) -> None:
        self._owners[user] = owner
        self._lookalikes = None
        self._tables.put("owners", (user,), owner)

    def _free(self, user: str) -> None:
        owner = self._end_disputes(user)
        self._lookalikes = None
        del self._owners[user]
        self._tables.put("owners", (user,), None)
        self._tables.put("former_owners", (user,), (owner.code_hash, owner.since))
