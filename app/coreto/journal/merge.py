"""Merges the journals of several computers, whose clocks differ.

Theory of operation. A message from A to B has a timestamp from each clock. The difference between these timestamps is
how far B's clock is ahead of A's, plus the time that the message took. So the difference is an upper bound on how far
B's clock is ahead. A message from B to A gives a lower bound in the same way. The fastest message in each direction
gives the tightest bound. The estimate is the midpoint of the two bounds, as in Cristian's algorithm and in NTP.

If two journals have the same event, its two times show the difference directly.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from statistics import median

import msgspec

from coreto.journal.event import Event, incarnation_of
from coreto.journal.traffic_events import Message, Received, Sent

_Clocks = dict[tuple[int, int], float]
"""For each pair of journals: how far the second clock is ahead of the first one, in seconds."""


def merge(journals: Sequence[Sequence[Event]]) -> Sequence[Event]:
    """Return the events of all journals, ordered by the clock of the first journal.

    If several journals contain the same run of a role, use the one with the most events of that run.
    """
    if len(journals) == 1:
        return journals[0]
    ahead = _ahead_of_first(journals)
    event_counts = [Counter(map(incarnation_of, events)) for events in journals]
    richest = {
        incarnation: max(range(len(journals)), key=lambda number: event_counts[number][incarnation])
        for incarnation in set().union(*event_counts)
    }
    moved = (
        msgspec.structs.replace(event, time=event.time - ahead.get(number, 0.0))
        for number, events in enumerate(journals)
        for event in events
        if not event.id or richest[incarnation_of(event)] == number
    )
    return sorted(moved, key=lambda event: event.time)


def _ahead_of_first(journals: Sequence[Sequence[Event]]) -> dict[int, float]:
    """Return how far each journal's clock is ahead of the first journal's clock. Omit journals that cannot be
    compared."""
    between = _between(journals)
    found, new = {0: 0.0}, [0]
    while new:
        known = new.pop()
        for (one, other), seconds in between.items():
            if one == known and other not in found:
                found[other] = found[one] + seconds
                new.append(other)
    return found


def _between(journals: Sequence[Sequence[Event]]) -> _Clocks:
    times = [{event.id: event.time for event in events if event.id} for events in journals]
    sent = [_times_of(events, Sent) for events in journals]
    received = [_times_of(events, Received) for events in journals]
    found: _Clocks = {}
    for one in range(len(journals)):
        for other in range(one + 1, len(journals)):
            seconds = [times[other][name] - times[one][name] for name in times[one].keys() & times[other].keys()]
            if not seconds:
                seconds = [
                    *_fastest(sent[one], received[other]),
                    *(-back for back in _fastest(sent[other], received[one])),
                ]
            if seconds:
                found[one, other], found[other, one] = median(seconds), -median(seconds)
    return found


def _times_of(events: Sequence[Event], kind: type[Message]) -> dict[str, float]:
    found: dict[str, float] = {}
    for event in events:
        if isinstance(event, kind) and event.message:
            found.setdefault(event.message, event.time)
    return found


def _fastest(sent: Mapping[str, float], received: Mapping[str, float]) -> list[float]:
    times = [received[name] - sent[name] for name in sent.keys() & received.keys()]
    return [min(times)] if times else []
