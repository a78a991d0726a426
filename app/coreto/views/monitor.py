"""The monitor: checks the events of a running cluster against invariants.

Each rule is a class that sees the journal's events, remembers what it needs, and yields a `Violated` event when its
invariant is broken.
"""

import math
import threading
from array import array
from collections import deque
from collections.abc import Callable, Collection, Iterator
from functools import cache
from typing import ClassVar, Protocol

import msgspec

from coreto.core.application_clock import PPM
from coreto.journal.entry_lookup import is_acknowledgement
from coreto.journal.event import Event, incarnation_of
from coreto.journal.event_sentences import INVARIANTS, SIMULATED, sentence_for_code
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
from coreto.journal.traffic_events import CLIENTS, Traffic
from coreto.texts import N_

REPORTED_MAX = 10
"""Maximum violations of one rule that are reported."""

SENTENCES = {
    "lamport": N_(
        "{who} received {kind} from {peer} (message {message}) with Lamport timestamp {first}, but after that its own "
        "clock was at {second}: it must be at least {first}."
    ),
    "rising": N_(
        "{who}'s Lamport clock read {second} and then {first} ({message}): it must never go backwards while the "
        "program is running."
    ),
    "epoch": N_("{who} and {peer} both became coordinator of epoch {first} ({message})."),
    "acknowledged": N_(
        "{who} acknowledged entry {first} (message {message}), but the new coordinator {peer} lacks it: the first "
        "entry of its own epoch is {second}. The acknowledged write is lost."
    ),
    "order": N_("{who} and {peer} applied different commands at entry {first} ({kind}, {message})."),
    "offset": N_(
        "After a Berkeley round, the clocks of {who} and {peer} differ by {first} s ({message}); the limit is "
        "{second} s."
    ),
}


class Invariant(Protocol):
    """A rule that the monitor checks against the journal's events."""

    traffic: ClassVar[tuple[type[Traffic], ...]]
    """The kinds of `Traffic` that the rule needs. It gets all other events, but these are too many to offer in vain."""

    def check(self, event: Event) -> Iterator[Violated]:
        """Check an event, and yield the violations that it reveals."""


class Monitor:
    """Checks every event, and calls `alarm` for each violation."""

    def __init__(self, alarm: Callable[[Violated], None]) -> None:
        self._alarm = alarm
        self._lock = threading.Lock()
        self._rules: tuple[Invariant, ...] = (
            LamportRule(),
            MonotonicClockRule(),
            EpochRule(),
            AcknowledgedRule(),
            OrderRule(),
            OffsetRule(),
        )
        self._rules_for = cache(self._find_rules)
        self._violation_counts: dict[str, int] = {}

    def record(self, event: Event) -> None:
        """Check one event; may be called from any thread."""
        to_report = []
        with self._lock:
            for rule in self._rules_for(type(event)):
                for violation in rule.check(event):
                    if self._count_within_limit(violation.rule):
                        to_report.append(violation)
        for violation in to_report:
            self._alarm(msgspec.structs.replace(violation, lane="monitor", time=event.time))

    def _find_rules(self, kind: type[Event]) -> tuple[Invariant, ...]:
        if not issubclass(kind, Traffic):
            return self._rules
        return tuple(rule for rule in self._rules if issubclass(kind, rule.traffic))

    def _count_within_limit(self, rule: str) -> bool:
        """Count one violation of a rule, and return whether it may still be reported."""
        self._violation_counts[rule] = self._violation_counts.get(rule, 0) + 1
        return self._violation_counts[rule] <= REPORTED_MAX


def describe_violation(event: Violated) -> str:
    """Return the sentence for a violation. The rule `SIMULATED` stands for any invariant of the simulator."""
    name, peer, kind = [*event.names, "", "", ""][:3]  # a rule may give fewer names and values
    if event.rule == SIMULATED:
        return f"{sentence_for_code(INVARIANTS, name)} ({event.message})."
    values = [f"{value:.6g}" for value in event.values]
    first, second = [*values, "", ""][:2]
    fields = {"who": name, "peer": peer, "kind": kind, "first": first, "second": second, "message": event.message}
    return sentence_for_code(SENTENCES, event.rule, **fields)


ACKNOWLEDGEMENTS_MAX = 1_000
"""Maximum replies remembered for `AcknowledgedRule`."""
EPOCHS_MAX = 10_000
"""Maximum epochs whose coordinators are remembered."""
CLOCK_SLACK = 0.004
"""Allowed difference between two clocks beyond their error bounds, in seconds."""
CLOCK_DRIFT = 0.001
"""Maximum drift between two clocks, in seconds per second."""

_Epoch = tuple[int, str]
"""The epoch's number, and an id that tells apart epochs with the same number."""


def make_violation(rule: str, event: Event, message: str, names: list[str], *values: float) -> Violated:
    """Return a violation that `event` revealed.

    `message` is the id of the message or event to blame. In the rule's sentence, `names` fill `{who}`, `{peer}` and
    `{kind}`, and `values` fill `{first}` and `{second}`.
    """
    return Violated(role="monitor", cause=event.id, rule=rule, message=message, names=tuple(names), values=values)


def _may_be_external(event: Received) -> bool:
    """Whether the message may come from a client or an external server. A role may ignore the Lamport timestamp of such
    a sender, so `LamportRule` skips the message."""
    return event.peer == CLIENTS or event.kind == "announcement" or event.role == "reference"


class LamportRule:
    """After a message is received, the receiver's Lamport clock is at least the message's Lamport timestamp."""

    traffic: ClassVar[tuple[type[Traffic], ...]] = (Received,)

    def check(self, event: Event) -> Iterator[Violated]:
        if not isinstance(event, Received) or event.ignored or _may_be_external(event):
            return
        if event.clock < event.stamp:
            names = [event.lane, event.peer, event.kind]
            yield make_violation("lamport", event, event.message or event.id, names, event.stamp, event.clock)


class MonotonicClockRule:
    """While a role is running, its Lamport clock never decreases."""

    traffic: ClassVar[tuple[type[Traffic], ...]] = (Traffic,)

    def __init__(self) -> None:
        self._latest_events: dict[str, Event] = {}
        """The latest event of each lane."""

    def check(self, event: Event) -> Iterator[Violated]:
        if not event.clock:
            return
        previous = self._latest_events.get(event.lane)
        self._latest_events[event.lane] = event
        if previous is not None and event.clock < previous.clock and incarnation_of(previous) == incarnation_of(event):
            yield make_violation("rising", event, event.id, [event.lane], event.clock, previous.clock)


class EpochRule:
    """An epoch has at most one coordinator."""

    traffic: ClassVar[tuple[type[Traffic], ...]] = ()

    def __init__(self) -> None:
        self._coordinators: dict[_Epoch, str] = {}

    def check(self, event: Event) -> Iterator[Violated]:
        if not isinstance(event, RoleChanged) or event.state != "coordinator":
            return
        first_coordinator = self._coordinators.setdefault((event.epoch, event.epoch_id), event.name)
        if first_coordinator != event.name:
            yield make_violation("epoch", event, event.id, [first_coordinator, event.name], event.epoch)
        if len(self._coordinators) > EPOCHS_MAX:
            del self._coordinators[next(iter(self._coordinators))]


class _Acknowledgement(msgspec.Struct, frozen=True):
    epoch: _Epoch | None
    """The epoch of the sender, if it was coordinator."""
    lane: str
    clock: int
    last: int
    """The index of the last entry that was acknowledged."""
    message: str


class AcknowledgedRule:
    """The log of a new coordinator contains every entry that was acknowledged before its election.

    Events of different roles may arrive out of order, so epochs and Lamport clocks decide which came first.
    """

    traffic: ClassVar[tuple[type[Traffic], ...]] = (Sent,)

    def __init__(self) -> None:
        self._acknowledgements: deque[_Acknowledgement] = deque(maxlen=ACKNOWLEDGEMENTS_MAX)
        self._epoch_by_coordinator: dict[str, _Epoch] = {}
        """The epoch of each server that is coordinator."""
        self._epoch: _Epoch = (0, "")
        """The highest epoch with a coordinator."""
        self._latest_election: RoleChanged | None = None
        """The event that established the coordinator of `_epoch`."""

    def check(self, event: Event) -> Iterator[Violated]:
        match event:
            case Sent() if is_acknowledgement(event):
                yield from self._on_acknowledgement(event)
            case RoleChanged(state="coordinator"):
                yield from self._on_new_coordinator(event)
            case RoleChanged() | RoleEnded() | LogDamaged() | TablesDiscarded():
                self._epoch_by_coordinator.pop(event.name, None)

    def _on_acknowledgement(self, sent: Sent) -> Iterator[Violated]:
        epoch = self._epoch_by_coordinator.get(sent.lane)
        acknowledgement = _Acknowledgement(epoch, sent.lane, sent.clock, sent.last, sent.message or sent.id)
        election = self._latest_election
        # The journal may have reported the next election already. Then check this acknowledgement against it now;
        # otherwise keep it for the next election.
        is_from_old_coordinator = epoch is not None and epoch < self._epoch
        if is_from_old_coordinator and election is not None and _is_overwritten(acknowledgement, election):
            yield self._lost_write(acknowledgement, election)
        else:
            self._acknowledgements.append(acknowledgement)

    def _on_new_coordinator(self, event: RoleChanged) -> Iterator[Violated]:
        epoch = (event.epoch, event.epoch_id)
        self._epoch_by_coordinator[event.name] = epoch
        if epoch <= self._epoch:
            return  # a newer coordinator has been reported already
        self._epoch = epoch
        self._latest_election = event
        lost_writes = [
            acknowledgement
            for acknowledgement in self._acknowledgements
            if _is_overwritten(acknowledgement, event) and _is_earlier(acknowledgement, event.clock, epoch)
        ]
        if lost_writes:
            self._acknowledgements.clear()
            yield self._lost_write(lost_writes[-1], event)

    def _lost_write(self, acknowledgement: _Acknowledgement, election: RoleChanged) -> Violated:
        return make_violation(
            "acknowledged",
            election,
            acknowledgement.message,
            [acknowledgement.lane, election.name],
            acknowledgement.last,
            election.index,
        )


def _is_overwritten(acknowledgement: _Acknowledgement, election: RoleChanged) -> bool:
    """Whether the new coordinator put its noop at or before the acknowledged index, so that it lacked the entry."""
    return 0 < election.index <= acknowledgement.last


def _is_earlier(acknowledgement: _Acknowledgement, clock: int, epoch: _Epoch) -> bool:
    """Whether the acknowledgement came before the election of `epoch`, which has the Lamport timestamp `clock`."""
    return acknowledgement.clock < clock or (acknowledgement.epoch is not None and acknowledgement.epoch < epoch)


class OrderRule:
    """After applying the same log entry, all servers have the same state hash."""

    traffic: ClassVar[tuple[type[Traffic], ...]] = (Applied,)

    def __init__(self) -> None:
        self._digests = Digests()

    def check(self, event: Event) -> Iterator[Violated]:
        if not isinstance(event, Applied):
            return
        for index, entry in enumerate(event.entries, event.first):
            digest, lane = self._digests.first(index, entry.digest, event.lane)
            if digest != entry.digest:
                yield make_violation("order", event, event.id, [lane, event.lane, entry.kind], index)
                return


class _FinishedRound(msgspec.Struct):
    round: int
    time: float
    errors: dict[str, float]
    """Error bounds of the clocks that need no correction."""
    pending_errors: dict[str, float]
    """Error bounds of the clocks whose correction has not been reported yet."""


class OffsetRule:
    """After a clock round, any two clocks differ by at most the sum of their error bounds.

    The offsets that one round measures are compared with the bounds from the previous round. Each clock is in one of
    three states:

    - checked (in `errors`), if it needed no correction or has applied it;
    - pending (in `pending_errors`), until its server reports the correction;
    - ignored (in `_changed_at`), if it was set or jumped. The first round that ends afterwards may have read it before
      the change, so only the second round gives it a bound again.
    """

    traffic: ClassVar[tuple[type[Traffic], ...]] = ()

    def __init__(self) -> None:
        self._rounds: dict[tuple[str, int], _FinishedRound] = {}
        """The latest clock round, by coordinator and epoch."""
        self._latest_corrections: dict[str, tuple[int, int]] = {}
        """Epoch and clock round of each server's latest correction. The correction may be reported before the clock
        round."""
        self._changed_at: dict[str, float] = {}
        """When each clock was set; infinite until the server reports an injected jump."""
        self._drifts: dict[str, float] = {}
        """Injected drifts, in parts per million."""
        self._round_in_progress: dict[str, tuple[str, int]] = {}
        """For each clock that was set: the coordinator and epoch of a clock round in which the clock may have been read
        before it was set."""

    def check(self, event: Event) -> Iterator[Violated]:
        """After a clock round, compare the measured offsets with the error bounds from the previous clock round."""
        match event:
            case ClockRound():
                yield from self._compare_with_bounds(event)
                finished_round = _finished_round(event, self._changed_since_read(event))
                self._rounds = {(event.name, event.epoch): finished_round}
                self._resume_checks(event.epoch, event.round)
            case ClockCorrected(name=name, epoch=epoch, round=number):
                self._latest_corrections[name] = (epoch, number)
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

    def _compare_with_bounds(self, event: ClockRound) -> Iterator[Violated]:
        previous_round = self._rounds.get((event.name, event.epoch))
        if previous_round is None or event.name not in previous_round.errors:
            return
        seconds = max(0.0, event.time - previous_round.time)
        for reading in event.clocks:
            previous_error = previous_round.errors.get(reading.name)
            if reading.name == event.name or previous_error is None:
                continue
            if reading.offset is None or reading.error is None:
                continue
            drift = CLOCK_DRIFT + PPM * (self._drifts.get(reading.name, 0.0) + self._drifts.get(event.name, 0.0))
            # With errors of 1 ms in both rounds, 10 s apart: 1 + 1 + 10 (drift) + 4 (slack) = 16 ms.
            bound = previous_error + reading.error + drift * seconds + CLOCK_SLACK
            if abs(reading.offset) > bound:
                yield make_violation("offset", event, event.id, [reading.name, event.name], reading.offset, bound)

    def _resume_checks(self, epoch: int, round_number: int) -> None:
        """Resume checking the clocks that have applied their corrections from the given clock round."""
        for (_name, round_epoch), clock_round in self._rounds.items():
            if round_epoch != epoch or clock_round.round != round_number:
                continue
            for name in list(clock_round.pending_errors):
                if self._latest_corrections.get(name) == (epoch, round_number):
                    clock_round.errors[name] = clock_round.pending_errors.pop(name)

    def _changed_since_read(self, event: ClockRound) -> set[str]:
        """Return the clocks that may have been set since the coordinator read them in the given clock round."""
        # The first round that ends after a change is noted in `_round_in_progress`. A second round of the same
        # coordinator and epoch has read the clock after the change, so the clock is no longer ignored.
        coordinator_and_epoch = event.name, event.epoch
        for name, time in list(self._changed_at.items()):
            if time < event.time and self._round_in_progress.get(name) == coordinator_and_epoch:
                del self._changed_at[name], self._round_in_progress[name]
            elif time < event.time:
                self._round_in_progress[name] = coordinator_and_epoch
        return set(self._changed_at)

    def _ignore_clock(self, name: str, changed_at: float) -> None:
        self._changed_at[name] = changed_at
        self._round_in_progress.pop(name, None)
        for (coordinator, _epoch), clock_round in self._rounds.items():
            if name == coordinator:  # all other clocks are compared with this one
                clock_round.errors.clear()
                clock_round.pending_errors.clear()
            clock_round.errors.pop(name, None)
            clock_round.pending_errors.pop(name, None)


def _finished_round(event: ClockRound, changed: Collection[str]) -> _FinishedRound:
    """Return the error bounds of the clocks after a clock round. Leave out the clocks in `changed`: they may have been
    set since the coordinator read them. Return no bounds if fewer than a majority of the clocks agreed, or if the
    coordinator's clock is in `changed`."""
    finished_round = _FinishedRound(event.round, event.time, errors={}, pending_errors={})
    if not event.agreed or event.name in changed:
        return finished_round
    for reading in event.clocks:
        if reading.adjustment is None or reading.left_out == "foreign" or reading.name in changed:
            continue
        if reading.adjustment:
            finished_round.pending_errors[reading.name] = _error_bound(reading)
        else:
            finished_round.errors[reading.name] = _error_bound(reading)
    return finished_round


def _error_bound(row: ClockReading) -> float:
    return row.error or 0.0


DIGESTS_MAX = 100_000
"""Maximum entries whose state hash is remembered (2 MB)."""


class Digests:
    """The first state hash reported for each log entry."""

    def __init__(self) -> None:
        # A ring: the position is the index modulo the size, so later entries overwrite older ones.
        # No entry has the index 0, so that marks an unused slot.
        self._indexes = array("Q", bytes(8 * DIGESTS_MAX))
        self._digests = array("Q", bytes(8 * DIGESTS_MAX))
        self._lane_numbers = array("H", bytes(2 * DIGESTS_MAX))
        self._lane_names: list[str] = []
        """Names of the lanes; `_lane_numbers` contains their positions in this list."""

    def first(self, index: int, digest: int, lane: str) -> tuple[int, str]:
        """Return the first hash that was reported for an entry, and the server that reported it.

        If none is known, remember and return the given ones.
        """
        slot = index % DIGESTS_MAX
        index_in_slot = self._indexes[slot]
        if index_in_slot == index:
            return self._digests[slot], self._lane_names[self._lane_numbers[slot]]
        if index_in_slot < index:
            self._indexes[slot] = index
            self._digests[slot] = digest
            self._lane_numbers[slot] = self._lane_number(lane)
        return digest, lane

    def _lane_number(self, lane: str) -> int:
        if lane not in self._lane_names:
            self._lane_names.append(lane)
        return self._lane_names.index(lane)
