"""Sorts the captured messages of a system into the lists from which `Timeline` and `Facts` are built.

Each message is sorted once, when it arrives, because the steps build the facts anew every second. A request that passes
a broker is captured once for each hop, and a publication once before the proxy and once for each subscriber. If a
message only passes on another, that other one is its `wire.origin`.
"""

from __future__ import annotations

import re
from collections import defaultdict

from coreto.tools.capture.meaning.content import Message, first_hop
from coreto.tools.capture.message import WireMessage

MARK = re.compile(r"qz\d{4}")
"""Matches a *mark*: the unique word in each text and name that the check sends, by which it is found again."""
_MARK = re.compile(MARK.pattern.encode())


class Traffic:
    """The messages of one recording. Every list is in the order of the capture, and only grows."""

    def __init__(self) -> None:
        self.messages: list[Message] = []
        """All but the subscriptions."""
        self.subscriptions: list[Message] = []
        self.direct_messages: list[Message] = []
        """The first hop of each message that is neither a reply nor a publication; mostly requests. The name does not
        mean the chat's direct messages."""
        self.passed_on: dict[int, list[Message]] = defaultdict(list)
        """The further hops of such a message, by its number."""
        self.replies: dict[int, Message] = {}
        """The reply to each hop of a request, by the number of that hop."""
        self.next_on_connection: dict[int, Message] = {}
        """By a message's number, the next message on its connection, if that goes in the other direction. On a socket
        that need not reply, such as a DEALER, it may be the reply."""
        self.publications: list[Message] = []
        """Each publication as its author sent it."""
        self.deliveries: list[Message] = []
        """Each publication as a subscriber received it."""
        self.publications_by_mark: dict[str, list[Message]] = defaultdict(list)
        """The publications that have a mark, by that mark."""
        self._last_on_connection: dict[int, Message] = {}

    def add(self, wire: WireMessage) -> None:
        message = Message(wire)
        if wire.pattern == "subscription":
            if wire.kind == "subscribe":
                self.subscriptions.append(message)
            return
        self.messages.append(message)
        if wire.pattern == "publication":
            self._add_publication(message)
            return
        if wire.dropped and wire.pattern == "reply":  # the receiver's socket has discarded it, so it answers nothing
            return
        previous_message = self._last_on_connection.get(wire.connection)
        if previous_message is not None and previous_message.sender != message.sender:
            self.next_on_connection[previous_message.number] = message
        self._last_on_connection[wire.connection] = message
        if wire.request is not None:
            self.replies.setdefault(wire.request.number, message)
        elif wire.origin is not None:
            self.passed_on[first_hop(wire).number].append(message)
        elif wire.pattern != "reply":
            self.direct_messages.append(message)

    def _add_publication(self, message: Message) -> None:
        wire = message.wire
        if wire.receiver_socket == "SUB" and wire.receiver.role != "proxy" and not wire.dropped:
            self.deliveries.append(message)
        if wire.origin is None and wire.sender.role != "proxy":
            self.publications.append(message)
            for mark in marks_in(message)[:3]:
                self.publications_by_mark[mark].append(message)


def marks_in(message: Message) -> list[str]:
    """Return the marks in a message, each once, in order."""
    return list(dict.fromkeys(mark.decode() for frame in message.wire.frames for mark in _MARK.findall(frame)))
