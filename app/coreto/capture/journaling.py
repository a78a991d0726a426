"""Writes what was seen and inferred as the events of a journal."""

from __future__ import annotations

from typing import Any

import msgspec

from coreto.capture.formats.payloads import path_to, write_payload
from coreto.capture.message import Host, WireMessage
from coreto.journal.event import Event
from coreto.journal.events import HostSeen, Inferred, Received, Sent
from coreto.journal.sink import Sink

OUTSIDE = "cluster"
"""The role and the lane of events that belong to no host."""


class Journaling:
    """Gives events their lane, time and id, and reports hosts and guesses only when they change."""

    def __init__(self, sink: Sink) -> None:
        self._sink = sink
        self._count = 0
        self._times: dict[str, float] = {}
        self._runs: dict[str, int] = {}
        self._hosts: dict[Host, HostSeen] = {}
        self._guesses: dict[str, Inferred] = {}

    def note(self, event: Event, lane: str, time: float) -> None:
        self._sink(msgspec.structs.replace(event, **self._place(lane, time)))

    def restart(self, host: Host) -> None:
        """Begin a new run of a host: its Lamport values may be lower than before."""
        self._runs[host.name] = self._runs.get(host.name, 0) + 1

    def host(self, host: Host, time: float) -> None:
        seen = HostSeen(
            role=host.role, name=host.name, address=host.address, sockets=host.sockets, reason=host.reason,
            corrected=host.reason == "corrected", alias=host.alias,
        )  # fmt: skip
        if self._hosts.get(host) != seen:
            self._hosts[host] = seen
            self.note(seen, host.name, time)

    def guess(self, what: str, value: str, reason: str, time: float) -> None:
        guess = Inferred(role=OUTSIDE, what=what, value=value, reason=reason, corrected=reason == "corrected")
        if self._guesses.get(what) != guess and (value or what in self._guesses or guess.corrected):
            self._guesses[what] = guess
            self.note(guess, OUTSIDE, time)

    def message(self, message: WireMessage, found: tuple[str, int] | None) -> None:
        """`found` is the key and the value of its Lamport field."""
        sender, receiver, cause = message.sender, message.receiver, message.origin or message.request
        key, stamp = found or ("", 0)
        place = f"{len(message.leading)}." if message.leading else ""
        is_own = message.origin is None and sender.role not in ("broker", "proxy")
        both: dict[str, Any] = {
            "kind": message.kind or message.pattern, "message": message.id, "stamp": stamp,
            "pattern": message.pattern, "topic": message.topic,
        }  # fmt: skip
        self._sink(
            Sent(
                role=sender.role, peer=receiver.name, clock=stamp if is_own else 0, size=message.size,
                cause=cause.id if cause else "", socket=message.sender_socket, format=message.format,
                payload=write_payload(message.shown), stamp_field=key and place + path_to(message.value, key),
                request=message.request.id if message.request else "",
                forwarded=message.origin is not None, **both, **self._place(sender.name, message.time),
            )
        )  # fmt: skip
        self._sink(Received(role=receiver.role, peer=sender.name, **both, **self._place(receiver.name, message.time)))

    def _place(self, lane: str, time: float) -> dict[str, Any]:
        self._count += 1
        time = self._times[lane] = max(time, self._times.get(lane, 0.0))
        return {"lane": lane, "time": time, "id": f"{lane}:tap{self._runs.get(lane, 0)}:{self._count}"}
