"""The monitor: checks the events of a running cluster against invariants."""

from __future__ import annotations

import math
import threading
from array import array
from collections import deque
from collections.abc import Callable, Collection, Iterator
from typing import Protocol

import msgspec

from coreto.core.application_clock import PPM
from coreto.journal.entry_lookup import is_acknowledgement
from coreto.journal.event import Event, incarnation_of
from coreto.journal.event_sentences import INVARIANTS, SIMULATED, in_words
from coreto.journal.events import (
    Applied,
    ClockCorrected,
    ClockJumped,
    ClockReading,
    ClockRound,
    ClockSet,
    FaultChanged,
    LogDamaged,
    Received,
    RoleChanged,
    RoleEnded,
    RoleStarted,
    Sent,
    TablesDiscarded,
    Violated,
)
from coreto.journal.traffic_events import CLIENTS
from coreto.texts import N_

REPORTED_MAX = 10
"""Maximum violations of one rule that are reported."""

SENTENCES = {
    "lamport": N_(
        "{who} received {kind} from {peer} (message {message}) with Lamport value {first}, but after that its own "
        "clock was at {second}: it must be at least {first}."
    ),
    "rising": N_(
        "The Lamport clock of {who} read {second} and then {first} ({message}): it must never go back while the "
        "program is running."
    ),
    "epoch": N_("{who} and {peer} both became coordinator of epoch {first} ({message})."),
    "acknowledged": N_(
        "{who} acknowledged entry {first} (message {message}), but the new coordinator {peer} lacks it: the first "
        "entry of its own epoch is {second}. The acknowledged write is lost."
    ),
    "order": N_("{who} and {peer} applied different commands at entry {first} ({kind}, {message})."),
    "offset": N_(
        "After a Berkeley round, the clocks of {who} and {peer} differ by {first} s ({message}); at most {second} s "
        "are allowed."
    ),
}


class Rule(Protocol):
    """One invariant."""

    def check(self, event: Event) -> Iterator[Violated]:
        """Check an event, and yield the violations that it reveals."""


class Monitor:
    """Checks every event, and calls `alarm` for each violation."""

    def __init__(self, alarm: Callable[[Violated], None]) -> None:
        self._alarm = alarm
        self._lock = threading.Lock()
        self._rules: tuple[Rule, ...] = (
            LamportRule(), RisingRule(), EpochRule(), AcknowledgedRule(), OrderRule(), OffsetRule()
        )  # fmt: skip
        self._reported: dict[str, int] = {}

    def record(self, event: Event) -> None:
        """Check one event; may be called from any thread."""
        with self._lock:
            found = [violation for rule in self._rules for violation in rule.check(event)]
            news = [violation for violation in found if self._is_news(violation.rule)]
        for violation in news:
            self._alarm(msgspec.structs.replace(violation, lane="monitor", time=event.time))

    def _is_news(self, rule: str) -> bool:
        self._reported[rule] = self._reported.get(rule, 0) + 1
        return self._reported[rule] <= REPORTED_MAX


def describe_violation(event: Violated) -> str:
    who, peer, kind = (*event.names, "", "", "")[:3]
    if event.rule == SIMULATED:
        return f"{in_words(INVARIANTS, who)} ({event.message})."
    first, second = (*(f"{value:.6g}" for value in event.values), "", "")[:2]
    fields = {"who": who, "peer": peer, "kind": kind, "first": first, "second": second, "message": event.message}
    return in_words(SENTENCES, event.rule, **fields)


ANSWERS_MAX = 1_000
"""Maximum replies remembered for `AcknowledgedRule`."""
EPOCHS_MAX = 10_000
"""Maximum epochs whose coordinators are remembered."""
CLOCK_SLACK = 0.004
"""Allowed difference between two clocks beyond their error bounds, in seconds."""
CLOCK_DRIFT = 0.001
"""Maximum drift between two clocks, in seconds per second."""

_Epoch = tuple[int, str]


def violated(rule: str, event: Event, message: str, names: list[str], *values: float) -> Violated:
    return Violated(role="monitor", cause=event.id, rule=rule, message=message, names=tuple(names), values=values)


def _may_be_external(event: Received) -> bool:
    """Whether the message may come from a client or an external server. A role can ignore their Lamport values."""
    return event.peer == CLIENTS or event.kind == "announcement" or event.role == "reference"


class LamportRule:
    """After a message is received, the receiver's Lamport clock is at least the message's Lamport timestamp."""

    def check(self, event: Event) -> Iterator[Violated]:
        if not isinstance(event, Received) or event.ignored or _may_be_external(event):
            return
        if event.clock < event.stamp:
            names = [event.lane, event.peer, event.kind]
            yield violated("lamport", event, event.message or event.id, names, event.stamp, event.clock)


class RisingRule:
    """While a role is running, its Lamport clock never decreases."""

    def __init__(self) -> None:
        self._last: dict[str, Event] = {}
        """The latest event of each lane."""

    def check(self, event: Event) -> Iterator[Violated]:
        if not event.clock:
            return
        before = self._last.get(event.lane)
        self._last[event.lane] = event
        if before is not None and incarnation_of(before) == incarnation_of(event) and event.clock < before.clock:
            yield violated("rising", event, event.id, [event.lane], event.clock, before.clock)


class EpochRule:
    """An epoch has at most one coordinator."""

    def __init__(self) -> None:
        self._coordinators: dict[_Epoch, str] = {}

    def check(self, event: Event) -> Iterator[Violated]:
        if not isinstance(event, RoleChanged) or event.state != "coordinator":
            return
        first = self._coordinators.setdefault((event.epoch, event.epoch_id), event.name)
        if first != event.name:
            yield violated("epoch", event, event.id, [first, event.name], event.epoch)
        if len(self._coordinators) > EPOCHS_MAX:
            del self._coordinators[next(iter(self._coordinators))]


class _Answered(msgspec.Struct, frozen=True):
    epoch: _Epoch | None
    """The epoch of the sender, if it was coordinator."""
    lane: str
    clock: int
    last: int
    message: str


class AcknowledgedRule:
    """The log of a new coordinator contains every entry that was acknowledged before its election.

    Events of different roles may arrive out of order, so epochs and Lamport clocks decide which came first.
    """

    def __init__(self) -> None:
        self._answers: deque[_Answered] = deque(maxlen=ANSWERS_MAX)
        self._leads: dict[str, _Epoch] = {}
        """The epoch of each server that is coordinator."""
        self._epoch: _Epoch = (0, "")
        """The highest epoch with a coordinator."""
        self._first: RoleChanged | None = None
        """The event that established the coordinator of `_epoch`."""

    def check(self, event: Event) -> Iterator[Violated]:
        match event:
            case Sent() if is_acknowledgement(event):
                yield from self._answered(event)
            case RoleChanged(state="coordinator"):
                yield from self._established(event)
            case RoleChanged() | RoleEnded() | LogDamaged() | TablesDiscarded():
                self._leads.pop(event.name, None)

    def _answered(self, sent: Sent) -> Iterator[Violated]:
        epoch, first = self._leads.get(sent.lane), self._first
        answer = _Answered(epoch, sent.lane, sent.clock, sent.last, sent.message or sent.id)
        if epoch is not None and first is not None and epoch < self._epoch and 0 < first.index <= answer.last:
            yield self._lost(answer, first)
        else:
            self._answers.append(answer)

    def _established(self, event: RoleChanged) -> Iterator[Violated]:
        epoch = self._leads[event.name] = event.epoch, event.epoch_id
        if epoch <= self._epoch:
            return  # a newer coordinator has been reported already
        self._epoch, self._first = epoch, event
        lost = [
            answer
            for answer in self._answers
            if 0 < event.index <= answer.last and _is_earlier(answer, event.clock, epoch)
        ]
        if lost:
            self._answers.clear()
            yield self._lost(lost[-1], event)

    def _lost(self, answer: _Answered, first: RoleChanged) -> Violated:
        return violated("acknowledged", first, answer.message, [answer.lane, first.name], answer.last, first.index)


def _is_earlier(answer: _Answered, clock: int, epoch: _Epoch) -> bool:
    return answer.clock < clock or (answer.epoch is not None and answer.epoch < epoch)


class OrderRule:
    """After applying the same log entry, all servers have the same state hash."""

    def __init__(self) -> None:
        self._digests = Digests()

    def check(self, event: Event) -> Iterator[Violated]:
        if not isinstance(event, Applied):
            return
        for index, entry in enumerate(event.entries, event.first):
            digest, lane = self._digests.first(index, entry.digest, event.lane)
            if digest != entry.digest:
                yield violated("order", event, event.id, [lane, event.lane, entry.kind], index)
                return


class _FinishedRound(msgspec.Struct):
    round: int
    time: float
    errors: dict[str, float]
    """Error bounds of the clocks that need no correction."""
    due: dict[str, float]
    """Error bounds of the clocks whose correction has not been reported yet."""


class OffsetRule:
    """After a clock round (one synchronization of all clocks), any two clocks differ by at most the sum of their error
    bounds.

    A clock that was set, or that jumped because of a fault, is not checked until a later clock round has ended.
    """

    def __init__(self) -> None:
        self._rounds: dict[tuple[str, int], _FinishedRound] = {}
        """The latest clock round, by coordinator and epoch."""
        self._corrected: dict[str, tuple[int, int]] = {}
        """Epoch and clock round of each server's latest correction. The correction may be reported before the clock
        round."""
        self._changed_at: dict[str, float] = {}
        """When each clock was set; infinite until the server reports an injected jump."""
        self._drifts: dict[str, float] = {}
        """Injected drifts, in parts per million."""
        self._under_way: dict[str, tuple[str, int]] = {}
        """For each clock that was set: the coordinator and epoch of a clock round in which the clock may have been read
        before it was set."""

    def check(self, event: Event) -> Iterator[Violated]:
        """After a clock round, compare the measured offsets with the error bounds from the previous clock round."""
        match event:
            case ClockRound():
                yield from self._judge(event)
                self._rounds = {(event.name, event.epoch): _finished_round(event, self._changed_since_read(event))}
                self._resume_checks(event.epoch, event.round)
            case ClockCorrected(name=name, epoch=epoch, round=number):
                self._corrected[name] = (epoch, number)
                self._resume_checks(epoch, number)
            case FaultChanged(fault="drift", target=name, amount=ppm):
                self._ignore_clock(name, event.time)
                self._drifts[name] = abs(ppm)
            case FaultChanged(fault="skew", target=name):
                self._ignore_clock(name, math.inf)  # until the server reports the jump
            case (
                FaultChanged(fault="restart" | "pause", target=name)
                | ClockSet(name=name)
                | ClockJumped(name=name)
                | RoleStarted(name=name)
            ):
                self._ignore_clock(name, event.time)

    def _judge(self, event: ClockRound) -> Iterator[Violated]:
        latest = self._rounds.get((event.name, event.epoch))
        if latest is None or event.name not in latest.errors:
            return
        seconds = max(0.0, event.time - latest.time)
        for reading in event.clocks:
            before = latest.errors.get(reading.name)
            if reading.name == event.name or before is None or reading.offset is None or reading.error is None:
                continue
            drift = CLOCK_DRIFT + PPM * (self._drifts.get(reading.name, 0.0) + self._drifts.get(event.name, 0.0))
            bound = before + reading.error + drift * seconds + CLOCK_SLACK
            if abs(reading.offset) > bound:
                yield violated("offset", event, event.id, [reading.name, event.name], reading.offset, bound)

    def _resume_checks(self, epoch: int, number: int) -> None:
        """Resume checking the clocks that have applied their corrections from the given clock round."""
        for (_name, in_epoch), latest in self._rounds.items():
            if (in_epoch, latest.round) == (epoch, number):
                for name in [name for name in latest.due if self._corrected.get(name) == (epoch, number)]:
                    latest.errors[name] = latest.due.pop(name)

    def _changed_since_read(self, event: ClockRound) -> set[str]:
        """Return the clocks that may have been set since the coordinator read them in the given clock round."""
        holder = event.name, event.epoch
        for name, time in list(self._changed_at.items()):
            if time < event.time and self._under_way.get(name) == holder:
                del self._changed_at[name], self._under_way[name]
            elif time < event.time:
                self._under_way[name] = holder
        return set(self._changed_at)

    def _ignore_clock(self, name: str, changed_at: float) -> None:
        self._changed_at[name] = changed_at
        self._under_way.pop(name, None)
        for (coordinator, _epoch), latest in self._rounds.items():
            if name == coordinator:  # all other clocks are compared with this one
                latest.errors.clear()
                latest.due.clear()
            latest.errors.pop(name, None)
            latest.due.pop(name, None)


def _finished_round(event: ClockRound, changed: Collection[str]) -> _FinishedRound:
    """Return the error bounds of the clocks after a clock round. Leave out the clocks in `changed`: they may have been
    set since the coordinator read them. Return no bounds if fewer than a majority of the clocks agreed, or if the
    coordinator's clock is in `changed`."""
    rows = event.clocks if event.agreed and event.name not in changed else ()
    ours = [row for row in rows if row.adjustment is not None and row.left_out != "foreign" and row.name not in changed]
    settled = {row.name: _error(row) for row in ours if not row.adjustment}
    return _FinishedRound(event.round, event.time, settled, {row.name: _error(row) for row in ours if row.adjustment})


def _error(row: ClockReading) -> float:
    return row.error or 0.0


DIGESTS_MAX = 100_000
"""Maximum entries whose state hash is remembered (2 MB)."""


class Digests:
    """The first state hash reported for each log entry."""

    def __init__(self) -> None:
        # A ring: the position is the index modulo the size, so later entries overwrite older ones. Index 0 is free.
        self._indexes = array("Q", bytes(8 * DIGESTS_MAX))
        self._digests = array("Q", bytes(8 * DIGESTS_MAX))
        self._lanes = array("H", bytes(2 * DIGESTS_MAX))
        self._names: list[str] = []
        """Names of the lanes; `_lanes` contains their positions in this list."""

    def first(self, index: int, digest: int, lane: str) -> tuple[int, str]:
        """Return the first hash that was reported for an entry, and the name of the server that reported it."""
        place = index % DIGESTS_MAX
        known = self._indexes[place]
        if known == index:
            return self._digests[place], self._names[self._lanes[place]]
        if known < index:
            self._indexes[place], self._digests[place], self._lanes[place] = index, digest, self._number(lane)
        return digest, lane

    def _number(self, lane: str) -> int:
        if lane not in self._names:
            self._names.append(lane)
        return self._names.index(lane)
