"""Berkeley: the coordinator synchronises the application clocks of all servers (protocol.md §5).

Theory of operation. Source: Gusella & Zatti, "The Accuracy of the Clock Synchronization Achieved by TEMPO in Berkeley
UNIX 4.3BSD", IEEE TSE 1989. No server knows the true time; the aim is that all servers have the same time. The
coordinator starts a round at regular intervals:

1. It asks each of Coreto's servers for its time. The server reads its clock at some moment between the request and the
   reply. If we assume that this was halfway between them, the error is at most half the round trip (Cristian,
   "Probabilistic clock synchronization", 1989). So the coordinator asks a few times and keeps the fastest reply.
2. It computes the fault-tolerant average: the average of the clocks that agree, the coordinator's own included. If no
   majority agrees, no clock is adjusted.
3. It sends each server its adjustment: the average minus the server's clock. A difference stays correct while the
   message is on its way, unlike an absolute time. The server steps or slews its clock (see `core.application_clock`).

External servers understand the `clock` request of the course protocol, which returns the time or sets it. They do not
count towards the average, because anybody can add a name to the reference's list. They are set only if the difference
is larger than the error of the measurement.

Rounds carry the epoch of the coordinator, and servers ignore those of a lower epoch.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Any

import msgspec

from coreto.core.application_clock import STEP_FROM
from coreto.core.clocks.clock_follower import ClockFollower
from coreto.core.consensus.context import Context
from coreto.core.consensus.membership import Membership
from coreto.core.consensus.replica import Replica
from coreto.core.effects import Route
from coreto.journal.events import ClockJumped, ClockReading, ClockRound, ClockSet
from coreto.wire.log import Epoch
from coreto.wire.names import printable
from coreto.wire.peer import ClockAdjust, ClockReply, ClockRequest
from coreto.wire.request_readers import read_address
from coreto.wire.services import Clock, ListServers
from coreto.wire.timestamps import as_clock, as_seconds

EXTERNAL_CLOCKS_MAX = 16
"""Maximum external servers that are synchronised."""


class Berkeley:
    """On the coordinator, synchronises the clocks of all servers. On a follower, corrects the follower's own clock."""

    def __init__(self, context: Context, replica: Replica, membership: Membership) -> None:
        self._identity = context.identity
        self._log = context.log
        self._replica = replica
        self._membership = membership
        self._outbox = context.outbox
        self._lamport = context.lamport
        self._clock = context.clock
        self._settings = context.settings
        self._follower = ClockFollower(context, replica)
        self._epoch: Epoch | None = None
        self._round: Round | None = None
        self._rounds = 0
        self._last = -math.inf
        self._held_until = -math.inf
        self._requests_since_round = 0
        self._foreign: dict[str, str] = {}
        """Addresses of external servers, by name."""
        self._questions: dict[int, ClockPoll] = {}
        """The clocks of external servers that we are reading in this round, by request number."""
        self._question = 0

    def handlers(self) -> dict[type, Callable[[Any, float], None]]:
        """Return the handlers for clock messages between servers."""
        return {ClockRequest: self._follower.on_ask, ClockReply: self.on_tell, ClockAdjust: self._follower.on_adjust}

    def status(self, now: float) -> dict[str, Any]:
        """Return the state of the application clock and the Lamport clock, for the reply to a `status` request."""
        return {**self._follower.status(now), "lamport": self._lamport.value}

    def is_near_wall_clock(self, request: Clock, now: float) -> bool:
        """Whether a request to set our clock needs no key, because the new time is close to the wall clock."""
        wanted = self._clock.read_corrected(now) + (request.adjust or 0.0) if request.time is None else request.time
        return self._clock.distance_from_wall(now, wanted) <= HAND_SET_TOLERANCE

    def set_clock(self, request: Clock, machine: str, route: Route, now: float) -> None:
        """Set or shift our clock at the request of a client (protocol.md §2). `machine`: its address, if known."""
        before = self._clock.read_corrected(now)
        if request.time is not None:
            self._clock.set(now, request.time)
        else:
            self._clock.adjust(request.adjust or 0.0)
        name, by = self._identity.name, machine or route[0].hex()
        self._outbox.report(ClockSet(role="server", name=name, seconds=self._clock.read_corrected(now) - before, by=by))

    def follow_wall_clock(self, now: float, wall: float) -> None:
        """Shift our clock if the wall clock has jumped, and start a new round. `wall` is in Unix seconds."""
        moved = self._clock.follow_wall_clock(now, wall)
        if moved:
            # Clocks read before and after the jump must not be compared.
            self._follower.jumped()
            self._round, self._last = None, -math.inf
            self._outbox.report(ClockJumped(role="server", name=self._identity.name, seconds=moved))

    # Timing.

    def count_request(self) -> None:
        """Count a request from a client. After many requests, the next round starts earlier."""
        self._requests_since_round += 1

    def pause_until(self, until: float) -> None:
        """Give up the current round, and begin none before `until`. While several clocks are being turned, a round
        would read some before and some after their jump."""
        self._round, self._held_until = None, until

    def tick(self, now: float) -> None:
        """Start a round if one is due, or end the current one at its deadline."""
        epoch = self._own_epoch()
        if epoch != self._epoch:
            self._epoch, self._round, self._last = epoch, None, -math.inf
        if epoch is None:
            return
        if self._round is None and now >= self._due():
            self._begin(epoch, now)
        elif self._round is not None and now >= self._round.deadline:
            self._finish(self._round, now)

    def deadline(self) -> float:
        epoch = self._own_epoch()
        if epoch != self._epoch:
            return -math.inf
        if epoch is None:
            return math.inf
        return self._round.deadline if self._round is not None else self._due()

    def _own_epoch(self) -> Epoch | None:
        return self._replica.epoch if self._replica.is_established else None

    def _due(self) -> float:
        busy = self._requests_since_round >= self._settings.sync_every
        return max(self._held_until, self._last + (self._settings.sync_pause if busy else self._settings.sync_idle))

    # Servers.

    def on_server_list(self, rows: list[dict[str, Any]]) -> None:
        """Store the addresses of external servers from the reference's list."""
        ours = {name for _, name in self._ours()} | {self._identity.name}
        found: dict[str, str] = {}
        for row in rows:
            name, address = (row.get("name"), read_address(row)) if isinstance(row, dict) else (None, "")
            if isinstance(name, str) and address.startswith("tcp://") and name not in ours:
                found[printable(name)] = address
        self._foreign = dict(list(found.items())[:EXTERNAL_CLOCKS_MAX])

    def _ours(self) -> list[tuple[str, str]]:
        """Return the replica id and the name of every voter and learner."""
        voters = {voter.replica: voter.name for voter in self._log.config.voters}
        learners = {replica: learner.name for replica, learner in self._membership.learners.items()}
        return list((learners | voters).items())

    def _all_clocks(self) -> list[ClockPoll]:
        """Return the clocks to read in a round."""
        ours = [(replica, name) for replica, name in self._ours() if replica != self._identity.replica]
        names = {name for _, name in ours}
        foreign = [ClockPoll(name, place, foreign=True) for name, place in self._foreign.items() if name not in names]
        return [*(ClockPoll(name, replica) for replica, name in ours), *foreign]

    # A round.

    def _begin(self, epoch: Epoch, now: float) -> None:
        self._last, self._requests_since_round = now, 0
        self._outbox.ask_reference(ListServers())
        clocks = self._all_clocks()
        if not clocks:
            return
        self._rounds += 1
        self._round = Round(epoch, self._rounds, now + self._settings.sync_deadline, clocks)
        self._questions = {}
        for asked in clocks:
            self._ask(self._round, asked, now)

    def _ask(self, current: Round, asked: ClockPoll, now: float) -> None:
        asked.attempt += 1
        asked.asked_at = now
        if asked.foreign:
            self._question += 1
            self._questions[self._question] = asked
            self._outbox.ask_server(asked.to, self._question, Clock())
        else:
            question = ClockRequest(epoch=current.epoch, round=current.number, attempt=asked.attempt)
            self._outbox.send(asked.to, question)

    def on_tell(self, message: ClockReply, now: float) -> None:
        """Handle the time that one of Coreto's servers has sent."""
        current = self._round
        if current is None or (message.epoch, message.round) != (current.epoch, current.number):
            return
        for asked in current.clocks:
            if not asked.foreign and (asked.to, asked.attempt) == (message.sender, message.attempt):
                self._record_answer(current, asked, message.time, now)

    def on_external_reply(self, number: int, data: dict[str, Any], now: float) -> None:
        """Handle an external server's reply to request `number`."""
        self._lamport.receive_external(as_clock(data.get("clock")))
        asked = self._questions.pop(number, None)
        if asked is not None and self._round is not None:
            self._record_answer(self._round, asked, as_seconds(data.get("time")), now)

    def _record_answer(self, current: Round, asked: ClockPoll, time: float | None, now: float) -> None:
        if asked.is_done:
            return
        if time is None or not math.isfinite(time):
            asked.is_done, asked.why = True, "no_time"
        else:
            asked.record(time, now)
            if not asked.is_done:
                self._ask(current, asked, now)
        if current.is_done:
            self._finish(current, now)

    def _finish(self, current: Round, now: float) -> None:
        self._round = None
        reading = self._clock.read_corrected(now)
        average = current.average(reading - now)
        own = None if average is None else without_jitter(average)
        rows = [ClockReading(self._identity.name, 0.0, 0.0, 0.0, own, current.own_why)]
        rows += [asked.reading(self._adjust(current, asked, average, now)) for asked in current.clocks]
        if own is not None:
            self._follower.correct(now, (current.epoch, current.number), own)
        name, epoch = self._identity.name, current.epoch.counter
        self._outbox.report(
            ClockRound(
                role="server",
                name=name,
                epoch=epoch,
                round=current.number,
                agreed=average is not None,
                clocks=tuple(rows),
                reading=reading,
                tolerance=tolerance_of([row.offset or 0.0 for row in rows if not row.left_out]),
            )
        )

    def _adjust(self, current: Round, asked: ClockPoll, average: float | None, now: float) -> float | None:
        """Send a server its adjustment. Return the adjustment, or None if nothing was sent."""
        if average is None or not asked.usable:
            return None
        seconds = without_jitter(average - asked.offset)
        if asked.foreign:
            return self._set_external(asked, seconds, average, now)
        trip, error = asked.round_trip, asked.error
        self._outbox.send(
            asked.to,
            ClockAdjust(epoch=current.epoch, round=current.number, seconds=seconds, round_trip=trip, error=error),
        )
        return seconds

    def _set_external(self, asked: ClockPoll, seconds: float, average: float, now: float) -> float | None:
        if abs(seconds) <= asked.error:
            return None
        self._question += 1
        time = self._clock.read_corrected(now) + average + asked.round_trip / 2
        self._outbox.ask_server(asked.to, self._question, Clock(time=time))
        return seconds


ROUND_TRIP_GOOD = 0.02
"""A reply within this many seconds is good enough: its error is at most 10 ms."""
ATTEMPTS_MAX = 3
"""Maximum requests to one clock in a round."""
ROUND_TRIP_MAX = 0.2
"""A clock whose fastest reply took longer than this many seconds is ignored."""
ERROR_MARGIN = 0.001
"""Seconds added to every error, for rounding and for drift during a round."""
ADJUST_MIN = 0.001
"""Smaller differences, in seconds, are not corrected: they are mostly jitter of the network."""


class ClockPoll(msgspec.Struct, eq=False):
    """The measurements of one clock in one round; times in seconds."""

    name: str
    to: str
    """Replica id, or the address of an external server."""
    foreign: bool = False
    attempt: int = 0
    asked_at: float = 0.0
    ahead: float = 0.0
    """How far this clock is ahead of the coordinator's *monotonic* clock, according to the fastest reply."""
    offset: float = 0.0
    """How far this clock is ahead of the coordinator's application clock at the end of the round."""
    round_trip: float = math.inf
    """Round trip of the fastest reply."""
    is_done: bool = False
    """Whether no further reply is expected."""
    why: str = "no_answer"
    """Why the average ignores this clock, as a code. Empty if the clock counts."""

    @property
    def error(self) -> float:
        """Maximum error of the offset, in either direction (Cristian 1989)."""
        return self.round_trip / 2 + ERROR_MARGIN

    @property
    def usable(self) -> bool:
        """Whether the fastest reply from this clock was fast enough to be used."""
        return self.round_trip <= ROUND_TRIP_MAX

    def record(self, time: float, now: float) -> None:
        """Store a reply that contains `time`. Assume that the clock was read half a round trip before `now`."""
        trip = now - self.asked_at
        if trip < self.round_trip:
            self.round_trip = trip
            self.ahead = time + trip / 2 - now
            self.why = "round_trip"
        self.is_done = self.round_trip <= ROUND_TRIP_GOOD or self.attempt >= ATTEMPTS_MAX

    def reading(self, adjustment: float | None) -> ClockReading:
        """Return the state of this clock for the journal."""
        if not self.usable:
            trip = self.round_trip if math.isfinite(self.round_trip) else None
            return ClockReading(self.name, round_trip=trip, left_out=self.why)
        return ClockReading(self.name, self.offset, self.round_trip, self.error, adjustment, self.why)


class Round(msgspec.Struct, eq=False):
    """One comparison of the servers' clocks. `clocks` contains all clocks except the coordinator's own."""

    epoch: Epoch
    number: int
    deadline: float
    clocks: list[ClockPoll]
    own_why: str = ""

    @property
    def is_done(self) -> bool:
        """Whether no further replies are expected."""
        return all(asked.is_done for asked in self.clocks)

    def average(self, own: float) -> float | None:
        """Return how far the agreed time is ahead of the coordinator's clock, or None if no majority agrees.

        `own`: the coordinator's application clock minus its monotonic clock.
        """
        for asked in self.clocks:
            asked.offset = asked.ahead - own
        counted = [asked for asked in self.clocks if asked.usable and not asked.foreign]
        found = fault_tolerant_average([0.0, *(asked.offset for asked in counted)])
        agreeing = found[1] if found is not None else frozenset()
        self.own_why = "" if 0 in agreeing else "disagrees"
        for place, asked in enumerate(counted, 1):
            asked.why = "" if place in agreeing else "disagrees"
        for asked in self.clocks:
            if asked.foreign and asked.usable:
                asked.why = "foreign"
        return found[0] if found is not None else None


def without_jitter(seconds: float) -> float:
    """Return the adjustment, or 0 if it is below `ADJUST_MIN`."""
    return seconds if abs(seconds) >= ADJUST_MIN else 0.0


SYNCHRONISED_TOLERANCE = 2 * STEP_FROM
"""Maximum difference between synchronised clocks, in seconds."""
HAND_SET_TOLERANCE = 60.0
"""Maximum difference between clocks that were set by hand, in seconds."""
TOLERANCES = (SYNCHRONISED_TOLERANCE, HAND_SET_TOLERANCE)


def fault_tolerant_average(offsets: Sequence[float]) -> tuple[float, frozenset[int]] | None:
    """Return the average offset (in seconds) of the clocks that agree, and the indexes of these
    clocks. Return None if no majority agrees.

    Clocks agree if no two of them differ by more than a tolerance (Gusella & Zatti 1989, §3). Unlike
    in the paper, they must also be a majority. A narrow tolerance is tried first, for synchronised
    clocks; then a wide one, for clocks that were set by hand.
    """
    for tolerance in TOLERANCES:
        group = largest_group(offsets, tolerance)
        if 2 * len(group) > len(offsets):
            return sum(offsets[place] for place in group) / len(group), frozenset(group)
    return None


def tolerance_of(agreeing: Sequence[float]) -> float:
    """Return the tolerance under which `fault_tolerant_average` chose these offsets, or 0 if it chose none."""
    spread = max(agreeing) - min(agreeing) if agreeing else math.inf
    return next((tolerance for tolerance in TOLERANCES if spread <= tolerance), 0.0)


def largest_group(offsets: Sequence[float], tolerance: float) -> list[int]:
    """Return the indexes of the largest group of offsets that differ by at most `tolerance`."""
    order = sorted(range(len(offsets)), key=offsets.__getitem__)
    groups = [
        [place for place in order[first:] if offsets[place] - offsets[order[first]] <= tolerance]
        for first in range(len(order))
    ]
    return max(groups, key=lambda group: (len(group), offsets[group[0]] - offsets[group[-1]]), default=[])
