"""Finds the start and the end of each fault in a journal."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence

import msgspec

from coreto.faults.active import fault_of
from coreto.journal import events as ev
from coreto.journal.event import Event
from coreto.texts import _
from coreto.views.event_descriptions import say

TOGETHER_SECONDS = 0.1
"""Network faults that start or end within this many seconds of each other belong to one command."""


class Fault(msgspec.Struct, frozen=True):
    """A fault of one role (`lane`), or a network fault (`lane` is empty). Network faults affect the messages between
    roles."""

    kind: str
    lane: str
    begin: float
    end: float | None
    """None if the fault lasts until the end of the journal."""
    words: str


def faults_of(events: Iterable[Event]) -> list[Fault]:
    """Return the faults, ordered by their start."""
    found: list[Fault] = []
    between: list[tuple[list[ev.FaultChanged], float]] = []
    """Network faults that began and ended together, and their end time."""
    for event, (kind, lane, *_way), end in sorted(_fault_times(events), key=lambda item: item[0].time):
        if not isinstance(event, ev.FaultChanged) or not event.source:
            found.append(Fault(kind, lane, event.time, _known(end), say(event)))
            continue
        for group, its_end in between:
            if _alike(group[0], event) and (end == its_end or abs(end - its_end) <= TOGETHER_SECONDS):
                group.append(event)
                break
        else:
            between.append(([event], end))
    found += [Fault(group[0].fault, "", group[0].time, _known(end), words_of(group)) for group, end in between]
    return sorted(found, key=lambda fault: (fault.begin, fault.lane, fault.kind))


def _known(end: float) -> float | None:
    return end if end < math.inf else None


def grouped(events: Sequence[ev.FaultChanged]) -> list[list[ev.FaultChanged]]:
    """Group the network faults by the command that caused them. Every other fault is a group of its own."""
    groups: list[list[ev.FaultChanged]] = []
    for event in events:
        last = groups[-1][0] if groups else None
        if last is not None and last.source and event.source and _alike(last, event):
            groups[-1].append(event)
        else:
            groups.append([event])
    return groups


def words_of(group: Sequence[ev.FaultChanged]) -> str:
    """Return a sentence that describes the faults that one command injected."""
    first = group[0]
    if len(group) == 1 or not first.source:
        return say(first)
    ways = {(event.source, event.target) for event in group}
    sources, targets = _sides(ways)
    if sources == targets:
        return say(msgspec.structs.replace(first, source=", ".join(sources), target=_("each other")))
    both = all((target, source) in ways for source, target in ways)
    one = msgspec.structs.replace(first, source=", ".join(sources), target=", ".join(targets))
    return _("{what}, in both directions", what=say(one)) if both else say(one)


def _alike(one: ev.FaultChanged, other: ev.FaultChanged) -> bool:
    same = (one.fault, one.on, one.amount, one.kind) == (other.fault, other.on, other.amount, other.kind)
    return same and abs(other.time - one.time) <= TOGETHER_SECONDS


def _sides(ways: set[tuple[str, str]]) -> tuple[list[str], list[str]]:
    """Return the senders and the receivers that a fault affects. If it affects both directions, return the two sides in
    alphabetical order."""
    first = min(source for source, _target in ways)
    one = {source for source, target in ways if target in {t for s, t in ways if s == first}}
    both = {way[::-1] for way in ways} == ways
    sources = one if both else {source for source, _target in ways}
    targets = {target for source, target in ways if source in sources}
    return sorted(sources), sorted(targets)


def _fault_times(events: Iterable[Event]) -> Iterator[tuple[Event, tuple[str, ...], float]]:
    """For each fault, yield its first event, its kind and affected roles, and its end time. The end time is infinite if
    the fault has not ended."""
    begun: dict[tuple[str, ...], Event] = {}
    for event in events:
        match event:
            case ev.RoleEnded(name=name) | ev.Halted(name=name):
                begun.setdefault(("down", name), event)
            case ev.RoleStarted(name=name):
                for key in {("down", name), ("pause", name, "", "")} & begun.keys():
                    yield begun.pop(key), key, event.time
            case ev.FaultChanged() if event.fault not in ("kill", "restart"):
                key = event.fault, event.target, event.source, event.kind
                if key in begun:
                    yield begun.pop(key), key, event.time
                if event.on and fault_of(event).cure:
                    begun[key] = event
                elif event.on:  # it has no duration
                    yield event, key, event.time
    yield from ((event, key, math.inf) for key, event in begun.items())
