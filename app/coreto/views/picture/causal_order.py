"""Sorts the events of a journal so that every message is sent before it arrives.

Theory of operation. An event comes after the earlier events of its lane. A message arrives after it was sent (Lamport
1978). Where these two rules leave the order open, events are sorted by time. Times alone are not enough, because the
clocks of two processes may differ a little.
"""

from __future__ import annotations

import heapq
from collections import defaultdict
from collections.abc import Sequence

import msgspec

from coreto.journal.event import Event, incarnation_of
from coreto.journal.traffic_events import Message, Received, Sent


class History(msgspec.Struct, frozen=True):
    """The sorted events. The position of an event is its index in `events`."""

    events: tuple[Event, ...]
    departure: dict[int, int]
    """Maps the position of each `Received` to the position of its `Sent`, if the journal contains both."""

    def arrivals(self) -> dict[int, list[int]]:
        """Map the position of each `Sent` to the positions of the matching `Received` events."""
        found: dict[int, list[int]] = defaultdict(list)
        for received, sent in self.departure.items():
            found[sent].append(received)
        return {sent: sorted(received) for sent, received in found.items()}


def make_history(events: Sequence[Event]) -> History:
    """Merge the events of all lanes into one history, ordered by cause and time.

    The events of each lane must already be in order.
    """
    departure = _pairs(events)
    order = _sorted(events, departure)
    place = {old: new for new, old in enumerate(order)}
    moved = {place[received]: place[sent] for received, sent in departure.items() if place[sent] < place[received]}
    return History(tuple(events[old] for old in order), moved)


def subset(history: History, places: Sequence[int]) -> History:
    """Return a history with only the events at the given positions."""
    place = {old: new for new, old in enumerate(places)}
    departure = {
        place[received]: place[sent]
        for received, sent in history.departure.items()
        if received in place and sent in place
    }
    return History(tuple(history.events[old] for old in places), departure)


def vector_clocks(history: History) -> list[dict[str, int]]:
    """Return the vector clock of every event (Mattern 1989)."""
    now: dict[str, dict[str, int]] = {}
    clocks: list[dict[str, int]] = []
    for place, event in enumerate(history.events):
        clock = dict(now.get(event.lane, {}))
        if place in history.departure:
            for lane, count in clocks[history.departure[place]].items():
                clock[lane] = max(clock.get(lane, 0), count)
        clock[event.lane] = clock.get(event.lane, 0) + 1
        now[event.lane] = clock
        clocks.append(clock)
    return clocks


def without_decreasing_clocks(events: Sequence[Event]) -> list[Event]:
    """Remove each Lamport value that is lower than an earlier one of the same role, unless the role restarted in
    between. Older journals contain such values."""
    last: dict[str, int] = {}
    kept = []
    for event in events:
        falls = event.clock < last.get(incarnation_of(event), 0)
        kept.append(msgspec.structs.replace(event, clock=0) if falls else event)
        last[incarnation_of(event)] = max(event.clock, last.get(incarnation_of(event), 0))
    return kept


def counted_by_the_book(history: History) -> History:
    """Replace the Lamport values with those that Lamport's original rules give (1978, IR1 and IR2)."""
    now: dict[str, int] = {}
    counted: list[Event] = []
    for place, event in enumerate(history.events):
        if not event.clock and not getattr(event, "pattern", ""):
            counted.append(event)
            continue
        sent = counted[history.departure[place]].clock if place in history.departure else 0
        clock = now[event.lane] = max(now.get(event.lane, 0), sent) + 1
        changed = msgspec.structs.replace(event, clock=clock)
        if isinstance(changed, Message):
            changed = msgspec.structs.replace(changed, stamp=sent if isinstance(event, Received) else clock)
        counted.append(changed)
    return History(tuple(counted), history.departure)


def _pairs(events: Sequence[Event]) -> dict[int, int]:
    """Map the position of each `Received` to the position of its `Sent`. If several `Sent` events have the same id, use
    the last one before the `Received`."""
    sent: dict[str, list[int]] = defaultdict(list)
    for place, event in enumerate(events):
        if isinstance(event, Sent) and event.message:
            sent[event.message].append(place)
    found = {}
    for place, event in enumerate(events):
        if isinstance(event, Received) and event.message in sent:
            candidates = sent[event.message]
            earlier = [candidate for candidate in candidates if events[candidate].time <= event.time]
            found[place] = (earlier or candidates)[-1 if earlier else 0]
    return found


def _sorted(events: Sequence[Event], departure: dict[int, int]) -> list[int]:
    before = _before(events, departure)
    after: dict[int, list[int]] = defaultdict(list)
    for place, causes in enumerate(before):
        for cause in causes:
            after[cause].append(place)
    missing = [len(causes) for causes in before]
    ready = [(event.time, place) for place, event in enumerate(events) if not missing[place]]
    heapq.heapify(ready)
    order: list[int] = []
    while ready:
        _time, place = heapq.heappop(ready)
        order.append(place)
        for following in after[place]:
            missing[following] -= 1
            if not missing[following]:
                heapq.heappush(ready, (events[following].time, following))
    if len(order) == len(events):
        return order
    # If two runs used the same message ids, there may be a cycle. Then sort by time alone.
    return sorted(range(len(events)), key=lambda place: (events[place].time, place))


def _before(events: Sequence[Event], departure: dict[int, int]) -> list[list[int]]:
    last: dict[str, int] = {}
    before: list[list[int]] = []
    for place, event in enumerate(events):
        causes = [last[event.lane]] if event.lane in last else []
        if place in departure:
            causes.append(departure[place])
        before.append(causes)
        last[event.lane] = place
    return before
