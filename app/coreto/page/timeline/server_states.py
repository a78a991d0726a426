"""Passes the servers' logs and timers on to the frames.

Here a *snapshot* is a server's report of its log or of a timer, not a copy of its data.

A browser may miss frames, so the latest snapshots of a running cluster are repeated. An older journal has no snapshots:
its logs are rebuilt from the entries that each server applied.
"""

from __future__ import annotations

import math

import msgspec

from coreto.journal import events as ev
from coreto.journal.event import Event
from coreto.journal.traffic_events import LogChanged, LoggedEntry, Snapshot, snapshot_subject

DIRECT_MESSAGE = "message"
"""The kind of the entry of a direct message."""
REPEAT_SECONDS = 2.0
SUBJECTS_MAX = 300
"""Maximum snapshots that are repeated; far more than the servers of a cluster need."""
EPOCHS_MAX = 100
"""Maximum epochs that are remembered for an older journal."""
ENTRIES_MAX = 12
"""Maximum entries in a rebuilt snapshot."""
REBUILT_MAX = 5
"""Maximum rebuilt snapshots of one server in a frame, besides its last. A busy server's reports skip states too."""


class ServerStates:
    """Collects the servers' log and timer reports for the next frame."""

    def __init__(self, *, repeats: bool) -> None:
        self._next_repeat = 0.0 if repeats else math.inf
        self._new_snapshots: list[Snapshot] = []
        self._latest_by_subject: dict[object, Snapshot] = {}
        self._has_logs = False
        """Whether a server has reported its log. From then on, none is rebuilt."""
        self._applied: dict[str, list[ev.Applied]] = {}
        """What each server has applied in this frame, while no log has been reported."""
        self._epochs: list[ev.RoleChanged] = []
        """The events with which the latest epochs got their first entries."""

    def add(self, event: Event) -> None:
        match event:
            case Snapshot():
                self._has_logs |= isinstance(event, LogChanged)
                self._add_snapshot(event)
            case ev.RoleChanged(state="establishing" | "coordinator"):
                self._epochs = [*self._epochs[-EPOCHS_MAX:], event]
            case ev.RoleEnded(name=name, reason="removed"):  # a repeated snapshot would draw the server again
                self._new_snapshots = [snapshot for snapshot in self._new_snapshots if snapshot.name != name]
                self._latest_by_subject = {
                    subject: snapshot for subject, snapshot in self._latest_by_subject.items() if snapshot.name != name
                }
            case ev.Applied() if not self._has_logs:
                applied = self._applied.setdefault(event.name, [])
                applied.append(event)
                if len(applied) <= REBUILT_MAX:
                    self._add_snapshot(self._rebuild_log(event))
            case _:
                pass

    def take(self, now: float) -> list[Snapshot]:
        """Return the snapshots for the frame that ends `now`, in Unix seconds."""
        # What a server applied beyond `REBUILT_MAX` events becomes one last snapshot.
        for applied in self._applied.values():
            if len(applied) > REBUILT_MAX and not self._has_logs:
                self._add_snapshot(self._rebuild_log(_merge_consecutive(applied[REBUILT_MAX:][-ENTRIES_MAX:])))
        self._applied.clear()
        snapshots, self._new_snapshots = self._new_snapshots, []
        if now >= self._next_repeat:
            self._next_repeat = now + REPEAT_SECONDS
            return [
                *(snapshot for snapshot in self._latest_by_subject.values() if snapshot not in snapshots),
                *snapshots,
            ]
        return snapshots

    def _add_snapshot(self, snapshot: Snapshot) -> None:
        if isinstance(snapshot, LogChanged) and any(entry.kind == DIRECT_MESSAGE for entry in snapshot.entries):
            snapshot = msgspec.structs.replace(snapshot, entries=tuple(map(_without_names, snapshot.entries)))
        self._new_snapshots.append(snapshot)
        subject = snapshot_subject(snapshot)
        self._latest_by_subject.pop(subject, None)
        self._latest_by_subject[subject] = snapshot
        if len(self._latest_by_subject) > SUBJECTS_MAX:
            del self._latest_by_subject[next(iter(self._latest_by_subject))]

    def _rebuild_log(self, event: ev.Applied) -> LogChanged:
        """Return the snapshot that applied entries imply: they are in the log, on disk, and committed."""
        last_index = event.first + len(event.entries) - 1
        applied_entries = event.entries[-ENTRIES_MAX:]
        first_index = last_index - len(applied_entries) + 1
        # Usually all entries have the same epoch, and two look-ups are enough.
        epochs = [self._epoch_at(first_index)] * len(applied_entries)
        if epochs and self._epoch_at(last_index) != epochs[0]:
            epochs = list(map(self._epoch_at, range(first_index, last_index + 1)))
        entries = tuple(
            [
                LoggedEntry(epoch, owner, entry.stamp, entry.kind, "", entry.topic)
                for (epoch, owner), entry in zip(epochs, applied_entries, strict=True)
            ]
        )
        return LogChanged(
            role=event.role,
            lane=event.lane,
            time=event.time,
            name=event.name,
            last=last_index,
            durable=last_index,
            commit=last_index,
            entries=entries,
        )

    def _epoch_at(self, index: int) -> tuple[int, str]:
        """Return the epoch of a committed entry and its coordinator, or 0 if it began before the journal."""
        return next(((event.epoch, event.name) for event in reversed(self._epochs) if event.index <= index), (0, ""))


def _without_names(entry: LoggedEntry) -> LoggedEntry:
    """Who writes privately, and to whom, must not reach a projector."""
    return msgspec.structs.replace(entry, user="", topic="") if entry.kind == DIRECT_MESSAGE else entry


def _merge_consecutive(applied: list[ev.Applied]) -> ev.Applied:
    """Return the last event, with the entries of those that directly precede it in the log."""
    joined = applied[-1]
    for event in reversed(applied[:-1]):
        if event.first + len(event.entries) != joined.first or len(joined.entries) >= ENTRIES_MAX:
            break
        joined = msgspec.structs.replace(joined, first=event.first, entries=event.entries + joined.entries)
    return joined
