"""Merges the journals of several computers, whose clocks differ.

A message from A to B has a timestamp from each clock. The difference between these timestamps is how far B's clock is
ahead of A's, plus the time that the message took. So the difference is an upper bound on how far B's clock is ahead. A
message from B to A gives a lower bound in the same way. The fastest message in each direction gives the tightest bound.
The estimate is the midpoint of the two bounds, as in Cristian's algorithm and in NTP.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from statistics import median

import msgspec

from coreto.journal.event import Event, incarnation_of
from coreto.journal.traffic_events import Message, Received, Sent

_ClockOffsets = dict[tuple[int, int], float]
"""For each pair of journals: how far the second clock is ahead of the first one, in seconds."""


def merge(journals: Sequence[Sequence[Event]]) -> Sequence[Event]:
    """Return the events of all journals, ordered by the clock of the first journal.

    If several journals contain the same run of a role, use the one with the most events of that run. That happens with
    a joined server, whose events are in its own journal and in that of `coreto up`.
    """
    if len(journals) == 1:
        return journals[0]
    offsets = _ahead_of_first(journals)
    event_counts = [Counter(map(incarnation_of, events)) for events in journals]
    fullest_journal = {
        incarnation: max(range(len(journals)), key=lambda number: event_counts[number][incarnation])
        for incarnation in set().union(*event_counts)
    }
    shifted_events = (
        msgspec.structs.replace(event, time=event.time - offsets.get(number, 0.0))
        for number, events in enumerate(journals)
        for event in events
        if not event.id or fullest_journal[incarnation_of(event)] == number
    )
    return sorted(shifted_events, key=lambda event: event.time)


def _ahead_of_first(journals: Sequence[Sequence[Event]]) -> dict[int, float]:
    """Return how far each journal's clock is ahead of the first journal's clock. Omit journals that cannot be
    compared."""
    # Two journals may have no message in common, so add up the offsets along a path from the first journal.
    pairwise_offsets = _pairwise_offsets(journals)
    offsets = {0: 0.0}
    to_visit = [0]
    while to_visit:
        current = to_visit.pop()
        for (first, second), seconds in pairwise_offsets.items():
            if first == current and second not in offsets:
                offsets[second] = offsets[first] + seconds
                to_visit.append(second)
    return offsets


def _pairwise_offsets(journals: Sequence[Sequence[Event]]) -> _ClockOffsets:
    """Estimate the offset of each pair of journals: from their common events, or else from their messages."""
    times = [{event.id: event.time for event in events if event.id} for events in journals]
    sent = [_times_of(events, Sent) for events in journals]
    received = [_times_of(events, Received) for events in journals]
    offsets: _ClockOffsets = {}
    for first in range(len(journals)):
        for second in range(first + 1, len(journals)):
            estimates = [
                times[second][event_id] - times[first][event_id]
                for event_id in times[first].keys() & times[second].keys()
            ]
            if not estimates:
                # The upper and the lower bound. The median of two values is their midpoint.
                estimates = [
                    *_shortest_transit(sent[first], received[second]),
                    *(-back for back in _shortest_transit(sent[second], received[first])),
                ]
            if estimates:
                offsets[first, second] = median(estimates)
                offsets[second, first] = -median(estimates)
    return offsets


def _times_of(events: Sequence[Event], kind: type[Message]) -> dict[str, float]:
    times: dict[str, float] = {}
    for event in events:
        if isinstance(event, kind) and event.message:
            times.setdefault(event.message, event.time)
    return times


def _shortest_transit(sent: Mapping[str, float], received: Mapping[str, float]) -> list[float]:
    """Return the smallest difference between a message's receipt and its send, as a list of one; empty if none
    matches."""
    times = [received[name] - sent[name] for name in sent.keys() & received.keys()]
    return [min(times)] if times else []
