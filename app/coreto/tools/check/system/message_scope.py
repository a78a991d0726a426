"""Sorts the recorded messages for the rules about every message: its format, its timestamp and its logical clock.

A message counts once, as its author sent it. The check's own requests do not count; the replies to them do.
"""

from __future__ import annotations

from typing import NamedTuple

from coreto.tools.capture.meaning.content import Message
from coreto.tools.check.system.facts import Facts
from coreto.tools.compose.plan import VISITOR


class Scope(NamedTuple):
    """All messages of a group's programs, by what the assignment says about them."""

    demanded: list[Message]
    """The demand clearly covers these, so one that breaks it is `wrong`."""
    further: list[Message]
    """The assignment can be read in two ways for these, so one that breaks the demand only `differs`. Examples are
    replication, whose format is free, and messages that the assignment does not name."""
    signals: list[Message]
    """What a broker or a proxy writes itself, and a worker's signals to its broker, such as READY. The assignment
    demands nothing of them."""


def scope_of(facts: Facts, demanded: list[Message]) -> Scope:
    known, relays = {message.number for message in demanded}, {*facts.having("broker"), *facts.having("proxy")}
    scope = Scope(demanded, [], [])
    for message in facts.recorded:
        if message.number not in known and message.wire.origin is None and message.sender != VISITOR:
            is_signal = message.sender in relays or _is_signal_to_broker(facts, message)
            (scope.signals if is_signal else scope.further).append(message)
    return scope


def _is_signal_to_broker(facts: Facts, message: Message) -> bool:
    is_to_broker = message.sender in facts.servers and message.wire.receiver.role == "broker"
    return is_to_broker and message.pattern != "reply" and not message.wire.passed
