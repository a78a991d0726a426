"""Tells how one message was stored: which server took it, which disks had it, and when it was confirmed."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from coreto.journal import events as ev
from coreto.journal.entry_lookup import entry_at, is_acknowledgement
from coreto.journal.event import Event
from coreto.journal.traffic_events import STREAM


def journey(story: Sequence[Event], index: int) -> dict[str, Any]:
    """Return the steps of a log entry in the order of time. `story`: its events (see `journal.entry_lookup.story_of`).

    There are no steps if the journal no longer has the entry.
    """
    applied = [event for event in story if isinstance(event, ev.Applied)]
    # A coordinator's `index` is that of its first entry, so the last one before our entry wrote it.
    earlier = [event for event in story if isinstance(event, ev.RoleChanged) and event.index < index]
    if not applied or not earlier:
        return {"steps": []}
    writer = max(earlier, key=lambda event: (event.epoch, event.time))
    later = sorted((event for event in story if event.time > writer.time), key=lambda event: event.time)
    sent = [event for event in later if isinstance(event, ev.Sent)]
    appends = [event for event in sent if event.kind == "append" and event.lane == writer.name]
    stored = _in_stream(later) if any(event.peer == STREAM for event in appends) else _on_disks(later, writer)
    first = min([*appends, *(event for _kind, event in stored), *applied], key=lambda event: event.time)
    answers = [("confirmed", event) for event in sent if event.kind == "answers" or is_acknowledgement(event)][:1]
    stamp = entry_at(applied[0], index).stamp
    steps = [{"kind": "taken", "server": writer.name, "seconds": 0.0, "clock": stamp}]
    steps += [
        {"kind": kind, "server": event.lane, "seconds": event.time - first.time, "clock": event.clock}
        for kind, event in sorted([*stored, *answers], key=lambda step: step[1].time)
    ]
    return {"epoch": writer.epoch, "steps": steps}


def _on_disks(events: Sequence[Event], writer: ev.RoleChanged) -> list[tuple[str, Event]]:
    """Return for each server the first sign that the entry is on its disk.

    An acknowledgement from an earlier epoch is about another entry, which had this index and was replaced.
    """
    found: dict[str, Event] = {}
    for event in events:
        is_acknowledged = isinstance(event, ev.Sent) and event.kind == "ack" and event.epoch >= writer.epoch
        if is_acknowledged or (isinstance(event, ev.LogChanged) and event.lane == writer.name):
            found.setdefault(event.lane, event)
    for event in events:
        if isinstance(event, ev.Applied):
            found.setdefault(event.lane, event)
    return [("disk", event) for event in found.values()]


def _in_stream(events: Sequence[Event]) -> list[tuple[str, Event]]:
    read = [event for event in events if isinstance(event, ev.Received) and event.peer == STREAM]
    return [("stream", event) for event in read[:1]]
