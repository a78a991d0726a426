"""Finds the journal events for one entry of the replicated log.

Several message types can involve an entry. The coordinator sends it in an `append`. A candidate that has fetched it
gets it in `entries`, and a server that repairs its log in `mend_give`. A follower confirms it with an `ack`, and a
server's `answers` give the broker the result.
"""

from __future__ import annotations

from collections.abc import Iterable

from coreto.journal.election_events import RoleChanged
from coreto.journal.event import Event
from coreto.journal.traffic_events import CLIENTS, Applied, AppliedEntry, LogChanged, Message, Sent

KINDS_WITH_ENTRIES = frozenset({"append", "entries", "mend_give"})
"""Kinds of messages that carry entries."""


def events_about_entry(events: Iterable[Event], index: int) -> list[Event]:
    """Return the events that concern the entry at `index`, and every change of coordinator. Of the events with the same
    type, role, peer and kind, keep only the first: every later `ack` confirms the entry again, for example."""
    first_events: dict[tuple[object, ...], Event] = {}
    for event in events:
        if isinstance(event, RoleChanged):
            if event.state == "coordinator":
                first_events[event.id, event.time] = event
        elif _concerns(event, index):
            peer_and_kind = (event.peer, event.kind) if isinstance(event, Message) else ()
            first_events.setdefault((type(event), event.lane, *peer_and_kind), event)
    return list(first_events.values())


def is_acknowledgement(event: Event) -> bool:
    """Whether a server acknowledges writes, to the broker or directly to a client. `last` is their highest index."""
    if not isinstance(event, Sent):
        return False
    is_reply = event.kind == "answers" or event.peer == CLIENTS
    return is_reply and event.last > 0


def requests_answered(event: Message, index: int) -> list[str]:
    """Return the request numbers of those writes in `event` that are stored in the log entry at `index`."""
    # The broker gives reads negative numbers.
    return [item.who for item in event.items if item.index == index and not item.who.startswith("-")]


def entry_at(event: Applied, index: int) -> AppliedEntry:
    return event.entries[index - event.first]


def _concerns(event: Event, index: int) -> bool:
    if isinstance(event, Applied):
        return event.first <= index < event.first + len(event.entries)
    if isinstance(event, LogChanged):
        return event.durable >= index
    if not isinstance(event, Message):
        return False
    if event.kind in KINDS_WITH_ENTRIES:
        return 0 < event.first <= index <= event.last
    if event.kind == "ack":  # acknowledges all entries up to `last`
        return event.last >= index
    if event.peer == CLIENTS:
        return event.last == index
    return event.kind == "answers" and bool(requests_answered(event, index))
