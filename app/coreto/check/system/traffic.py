"""The messages of a recording, sorted as they come, so that the steps can read the recording again every second."""

from __future__ import annotations

import re
from collections import defaultdict

from coreto.capture.meaning.said import Said, first_hop
from coreto.capture.message import WireMessage

MARK = re.compile(r"qz\d{4}")
"""Is in each text and name that the check sends."""
_MARK = re.compile(MARK.pattern.encode())


class Traffic:
    """Every list is in the order of the capture, and only grows."""

    def __init__(self) -> None:
        self.messages: list[Said] = []
        """All but the subscriptions."""
        self.subscriptions: list[Said] = []
        self.direct: list[Said] = []
        """What a program itself sent to one other, except replies."""
        self.passed_on: dict[int, list[Said]] = defaultdict(list)
        """The further hops of such a message, by its number."""
        self.replies: dict[int, Said] = {}
        """The reply to each hop of a request, by the number of that hop."""
        self.following: dict[int, Said] = {}
        """The next message on the same connection, if it goes back: on sockets that owe no reply, it may be one."""
        self.publications: list[Said] = []
        """Each publication as its author sent it."""
        self.deliveries: list[Said] = []
        """Each publication as a subscriber received it."""
        self.carriers: dict[str, list[Said]] = defaultdict(list)
        """The publications that have a mark, by that mark."""
        self._last: dict[int, Said] = {}

    def add(self, wire: WireMessage) -> None:
        said = Said(wire)
        if wire.pattern == "subscription":
            if wire.kind == "subscribe":
                self.subscriptions.append(said)
            return
        self.messages.append(said)
        if wire.pattern == "publication":
            self._add_publication(said)
            return
        last = self._last.get(wire.connection)
        if last is not None and last.sender != said.sender:
            self.following[last.number] = said
        self._last[wire.connection] = said
        if wire.request is not None:
            self.replies.setdefault(wire.request.number, said)
        elif wire.origin is not None:
            self.passed_on[first_hop(wire).number].append(said)
        elif wire.pattern != "reply":
            self.direct.append(said)

    def _add_publication(self, said: Said) -> None:
        wire = said.wire
        if wire.receiver_socket == "SUB" and wire.receiver.role != "proxy":
            self.deliveries.append(said)
        if wire.origin is None and wire.sender.role != "proxy":
            self.publications.append(said)
            for mark in marks_in(said)[:3]:
                self.carriers[mark].append(said)


def marks_in(said: Said) -> list[str]:
    return list(dict.fromkeys(found.decode() for frame in said.wire.frames for found in _MARK.findall(frame)))
