"""Sorts the events of a journal so that every message is sent before it arrives.

An event comes after the earlier events of its lane. A message arrives after it was sent (Lamport 1978). Where these two
rules leave the order open, events are sorted by time. Times alone are not enough, because the clocks of two processes
may differ a little.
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
    send_position: dict[int, int]
    """Maps the position of each `Received` to the position of its `Sent`, if the journal contains both."""

    def arrivals(self) -> dict[int, list[int]]:
        """Map the position of each `Sent` to the positions of the matching `Received` events."""
        receipts_by_send: dict[int, list[int]] = defaultdict(list)
        for receipt_position, send_position in self.send_position.items():
            receipts_by_send[send_position].append(receipt_position)
        return {send_position: sorted(receipt_position) for send_position, receipt_position in receipts_by_send.items()}


def make_history(events: Sequence[Event]) -> History:
    """Merge the events of all lanes into one history, ordered by cause and time.

    The events of each lane must already be in order.
    """
    send_position = _match_receipts_with_sends(events)
    order = _topological_order(events, send_position)
    new_position = {old: new for new, old in enumerate(order)}
    sorted_send_position = {}
    for receipt, send in send_position.items():
        if new_position[send] < new_position[receipt]:
            sorted_send_position[new_position[receipt]] = new_position[send]
    return History(tuple(events[old] for old in order), sorted_send_position)


def subset(history: History, positions: Sequence[int]) -> History:
    """Return a history with only the events at the given positions."""
    new_position = {old: new for new, old in enumerate(positions)}
    send_position = {
        new_position[received]: new_position[sent]
        for received, sent in history.send_position.items()
        if received in new_position and sent in new_position
    }
    return History(tuple(history.events[old] for old in positions), send_position)


def vector_clocks(history: History) -> list[dict[str, int]]:
    """Return the vector clock of every event (Mattern 1989)."""
    latest_by_lane: dict[str, dict[str, int]] = {}
    clocks: list[dict[str, int]] = []
    for position, event in enumerate(history.events):
        clock = dict(latest_by_lane.get(event.lane, {}))
        if position in history.send_position:
            for lane, count in clocks[history.send_position[position]].items():
                clock[lane] = max(clock.get(lane, 0), count)
        clock[event.lane] = clock.get(event.lane, 0) + 1
        latest_by_lane[event.lane] = clock
        clocks.append(clock)
    return clocks


def without_decreasing_clocks(events: Sequence[Event]) -> list[Event]:
    """Remove each Lamport timestamp that is lower than an earlier one of the same role, unless the role restarted in
    between. Older journals contain such values."""
    highest_clock: dict[str, int] = {}
    cleaned_events = []
    for event in events:
        has_decreased = event.clock < highest_clock.get(incarnation_of(event), 0)
        cleaned_events.append(msgspec.structs.replace(event, clock=0) if has_decreased else event)
        highest_clock[incarnation_of(event)] = max(event.clock, highest_clock.get(incarnation_of(event), 0))
    return cleaned_events


def with_textbook_clocks(history: History) -> History:
    """Replace the Lamport timestamps with those that Lamport's original rules give (1978, IR1 and IR2)."""
    clock_by_lane: dict[str, int] = {}
    restamped_events: list[Event] = []
    for position, event in enumerate(history.events):
        # An event without a Lamport timestamp gets none, except a captured message (it has a `pattern`).
        if not event.clock and not getattr(event, "pattern", ""):
            restamped_events.append(event)
            continue
        sender_clock = (
            restamped_events[history.send_position[position]].clock if position in history.send_position else 0
        )
        clock = max(clock_by_lane.get(event.lane, 0), sender_clock) + 1
        clock_by_lane[event.lane] = clock
        restamped = msgspec.structs.replace(event, clock=clock)
        if isinstance(restamped, Message):
            restamped = msgspec.structs.replace(restamped, stamp=sender_clock if isinstance(event, Received) else clock)
        restamped_events.append(restamped)
    return History(tuple(restamped_events), history.send_position)


def _match_receipts_with_sends(events: Sequence[Event]) -> dict[int, int]:
    """Map the position of each `Received` to the position of its `Sent`. If several `Sent` events have the same id, use
    the last one before the `Received`."""
    sends_by_id: dict[str, list[int]] = defaultdict(list)
    for position, event in enumerate(events):
        if isinstance(event, Sent) and event.message:
            sends_by_id[event.message].append(position)
    send_position = {}
    for position, event in enumerate(events):
        if isinstance(event, Received) and event.message in sends_by_id:
            candidates = sends_by_id[event.message]
            earlier_sends = [candidate for candidate in candidates if events[candidate].time <= event.time]
            send_position[position] = earlier_sends[-1] if earlier_sends else candidates[0]
    return send_position


def _topological_order(events: Sequence[Event], send_position: dict[int, int]) -> list[int]:
    """Return the positions of the events, each after its causes and otherwise by time (Kahn's algorithm)."""
    causes_by_event = _direct_causes(events, send_position)
    effects_by_event: dict[int, list[int]] = defaultdict(list)
    for position, causes in enumerate(causes_by_event):
        for cause in causes:
            effects_by_event[cause].append(position)
    unsorted_causes = [len(causes) for causes in causes_by_event]
    ready = [(event.time, position) for position, event in enumerate(events) if not unsorted_causes[position]]
    heapq.heapify(ready)
    order: list[int] = []
    while ready:
        _time, position = heapq.heappop(ready)
        order.append(position)
        for effect in effects_by_event[position]:
            unsorted_causes[effect] -= 1
            if not unsorted_causes[effect]:
                heapq.heappush(ready, (events[effect].time, effect))
    if len(order) == len(events):
        return order
    # If two runs used the same message ids, there may be a cycle. Then sort by time alone.
    return sorted(range(len(events)), key=lambda position: (events[position].time, position))


def _direct_causes(events: Sequence[Event], send_position: dict[int, int]) -> list[list[int]]:
    """Return, for each event, the positions of the previous event of its lane, and of the send that it receives."""
    latest_by_lane: dict[str, int] = {}
    causes_by_event: list[list[int]] = []
    for position, event in enumerate(events):
        causes = [latest_by_lane[event.lane]] if event.lane in latest_by_lane else []
        if position in send_position:
            causes.append(send_position[position])
        causes_by_event.append(causes)
        latest_by_lane[event.lane] = position
    return causes_by_event
