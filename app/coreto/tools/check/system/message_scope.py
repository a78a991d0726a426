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
    replication, whose format is free, what a broker writes itself, and messages that the assignment does not name."""
    signals: list[Message]
    """Single values that go to or come from a broker or a proxy, such as a worker's READY. They belong to the routing,
    and have no room for a field."""


def relays_of(facts: Facts) -> set[str]:
    return {*facts.having("broker"), *facts.having("proxy")}


def scope_of(facts: Facts, demanded: list[Message]) -> Scope:
    demanded_numbers, relays = {message.number for message in demanded}, relays_of(facts)
    scope = Scope(demanded, [], [])
    for message in facts.recorded:
        if message.number not in demanded_numbers and message.wire.origin is None and message.sender != VISITOR:
            stays_at_relay = message.receiver in relays and message.pattern != "publication" and not message.wire.passed
            is_signal = (message.sender in relays or stays_at_relay) and not any(leaf.path for leaf in message.leaves)
            (scope.signals if is_signal else scope.further).append(message)
    return scope
