"""Sorts the recorded messages for the rules about every message: its format, its timestamp and its logical clock.

A message counts once, as its author sent it, and not again when a broker or a proxy passes it on. The requests of the
check itself (`VISITOR`) do not count; the replies to them do.
"""

from __future__ import annotations

from typing import NamedTuple

from coreto.tools.capture.meaning.content import Message
from coreto.tools.check.system.facts import Facts
from coreto.tools.compose.plan import VISITOR


class MessageScope(NamedTuple):
    """All messages of a group's programs, by what the assignment says about them."""

    demanded: list[Message]
    """The assignment's demand clearly covers these, so one that breaks it is `wrong`."""
    ambiguous: list[Message]
    """The assignment can be read in two ways for these, so one that breaks the demand only `differs`. Examples are
    replication, whose format is free, what a broker writes itself, and messages that the assignment does not name."""
    signals: list[Message]
    """Single values that go to or come from a broker or a proxy, such as a worker's READY. They belong to the routing,
    and have no room for a field."""


def relays_of(facts: Facts) -> set[str]:
    return {*facts.hosts_with_role("broker"), *facts.hosts_with_role("proxy")}


def scope_of(facts: Facts, demanded: list[Message]) -> MessageScope:
    """Sort all messages. The rule gives the `demanded` ones; each other message is a signal or ambiguous."""
    demanded_numbers = {message.number for message in demanded}
    relays = relays_of(facts)
    scope = MessageScope(demanded, ambiguous=[], signals=[])
    for message in facts.all_messages:
        if message.number in demanded_numbers or message.wire.origin is not None or message.sender == VISITOR:
            continue
        stays_at_relay = (
            message.receiver in relays and message.pattern != "publication" and not message.wire.was_forwarded
        )
        has_fields = any(leaf.path for leaf in message.leaves)
        if (message.sender in relays or stays_at_relay) and not has_fields:
            scope.signals.append(message)
        else:
            scope.ambiguous.append(message)
    return scope
