"""Requests for protected names, from devices that lack the code (replication.md §7, "Requests for names").

Theory of operation. A device draws a new code and sends it with `claim`. The request gets four digits, which the device
shows. It changes nothing for the name's owner until the teacher decides: `confirm` grants the request with these
digits, and `admit` grants every request that nobody contests.

A request is contested if there is another for the same name, or if the owner has written since it was made. Requests
expire by the time of log entries, so all servers agree.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple
from zlib import crc32

from coreto.core.chat.tables import Tables
from coreto.wire.log import SourcedCommand
from coreto.wire.refusal import RefusalError

REQUEST_SECONDS = 900
"""A request expires after this many seconds."""
REQUESTS_MAX = 500
"""Maximum open requests."""
REQUESTS_PER_MACHINE = 10
"""Maximum open requests from one computer. There is no limit for a name: a classmate could use it up."""
_DIGITS = range(1000, 10_000)


class NameRequest(NamedTuple):
    """A row of the table `name_requests`, with its key."""

    user: str
    code_hash: str
    digits: int
    """No other open request for this name has the same."""
    time: float
    machine: str
    is_owner_here: int = 0
    """1 if the owner has written since the request."""

    def is_open(self, time: float) -> bool:
        return abs(time - self.time) <= REQUEST_SECONDS  # a lesson may turn the clocks back


class NameRequests:
    """Reads and changes the table `name_requests`."""

    def __init__(self, tables: Tables) -> None:
        self._tables = tables
        self.by_user: dict[str, dict[str, NameRequest]] = {}
        """The stored requests by name and hash of the code. Some may have expired."""
        for key, row in tables.resident("name_requests").items():
            request = NameRequest._make((*key, *row))
            self.by_user.setdefault(request.user, {})[request.code_hash] = request

    def listed(self, time: float) -> list[dict[str, Any]]:
        """Return the open requests as the teacher gets them."""
        return [
            {"user": one.user, "digits": one.digits, "machine": one.machine, "contested": self._is_contested(one, time)}
            for one in self._all()
            if one.is_open(time)
        ]

    def find(self, user: str, digits: int, time: float) -> NameRequest | None:
        return next((one for one in self._of(user) if one.digits == digits and one.is_open(time)), None)

    def uncontested(self, time: float) -> list[NameRequest]:
        return [one for one in self._all() if one.is_open(time) and not self._is_contested(one, time)]

    def add(self, index: int, time: float, command: SourcedCommand) -> int:
        """Store a request, or renew it, and return its digits. Raise `RefusalError` if there are too many."""
        for expired in [one for one in self._all() if not one.is_open(time)]:
            self._remove(expired)
        user, machine = command.user, command.machine
        if known := self.by_user.get(user, {}).get(command.text):
            self._put(known._replace(time=time))
            return known.digits
        machines = [one.machine for one in self._all()]
        if len(machines) >= REQUESTS_MAX or (machine and machines.count(machine) >= REQUESTS_PER_MACHINE):
            raise RefusalError("requests_many")
        taken = {one.digits for one in self._of(user)}
        place = crc32(f"{index} {time} {command.text}".encode())  # the sender does not know the time beforehand
        while (digits := _DIGITS[place % len(_DIGITS)]) in taken:
            place += 1
        self._put(NameRequest(user, command.text, digits, time, machine))
        return digits

    def note_owner(self, user: str) -> None:
        """Record that the owner of a name has written."""
        for request in self._of(user):
            if not request.is_owner_here:
                self._put(request._replace(is_owner_here=1))

    def close(self, user: str) -> None:
        """Remove all requests for a name."""
        for request in self._of(user):
            self._remove(request)

    def _is_contested(self, request: NameRequest, time: float) -> bool:
        return bool(request.is_owner_here) or sum(one.is_open(time) for one in self._of(request.user)) > 1

    def _of(self, user: str) -> list[NameRequest]:
        # Sorted, because the state hash depends on the order, and the order in memory changes with a restart.
        return sorted(self.by_user.get(user, {}).values())

    def _all(self) -> Iterator[NameRequest]:
        for user in sorted(self.by_user):
            yield from self._of(user)

    def _put(self, request: NameRequest) -> None:
        self.by_user.setdefault(request.user, {})[request.code_hash] = request
        self._tables.put("name_requests", (request.user, request.code_hash), request[2:])

    def _remove(self, request: NameRequest) -> None:
        del self.by_user[request.user][request.code_hash]
        if not self.by_user[request.user]:
            del self.by_user[request.user]
        self._tables.put("name_requests", (request.user, request.code_hash), None)
