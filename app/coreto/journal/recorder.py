"""Fills in the common fields of a role's events, and passes them to a sink.

A role creates an event with only its specific fields. Its `Recorder` adds a unique id, the time, and the role's name
and clocks. The time comes from `MachineTime`, which never goes back, even if the wall clock does.
"""

import itertools
import secrets
import time
from collections.abc import Callable

import msgspec

from coreto.journal.event import Event
from coreto.journal.heartbeat_window import HeartbeatWindow
from coreto.journal.sink import Sink
from coreto.journal.wall_clock import wall_time

SLEPT_FROM = 0.1
"""If the wall clock has gained this many seconds on the monotonic clock, the computer has slept or its time was set
forward. The times of events then jump forward too."""
INCARNATION_ID_BYTES = 3
"""Random bytes in the id of a run."""


class MachineTime:
    """The Unix time of this computer, measured with the monotonic clock. It follows the wall clock only forward."""

    def __init__(self) -> None:
        self._unix_offset = time.time() - time.monotonic()
        """Unix time minus monotonic time. It never decreases, so that no event is earlier than its cause."""

    def now(self) -> tuple[float, float]:
        """Return the monotonic time and the Unix time."""
        # In this order, an interruption between the two readings cannot look like a jump forward.
        rough_wall = time.time()
        now = time.monotonic()
        if rough_wall - now > self._unix_offset + SLEPT_FROM and (wall := wall_time(now)) is not None:
            self._unix_offset = max(self._unix_offset, wall - now)
        return now, self._unix_offset + now


class Recorder:
    """Records a role's events, from its start until it stops."""

    def __init__(
        self,
        lane: str,
        sink: Sink,
        clock: Callable[[float], float] | None = None,
        *,
        lamport: Callable[[], int] = int,
        detailed: bool = False,
        heartbeats: HeartbeatWindow | None = None,
        now: Callable[[], tuple[float, float]] | None = None,
        incarnation: str = "",
    ) -> None:
        """`clock` converts a monotonic time to the server's application clock. A simulator passes its own `now` (like
        `MachineTime.now`), and the id of the run (`incarnation`).

        `detailed` and `heartbeats` are only kept for the role, which reads them to decide whether to record its
        messages, and its heartbeats among them. `note` records every event that it gets.
        """
        self.detailed = detailed
        self.heartbeats = heartbeats or HeartbeatWindow(always=True)
        self._lane = lane
        self._sink = sink
        self._clock = clock
        self._lamport = lamport
        """Returns the role's Lamport clock. The default, `int`, returns 0: the role has none."""
        self._now = now or MachineTime().now
        self._incarnation = incarnation or secrets.token_hex(INCARNATION_ID_BYTES)
        self._numbers = itertools.count(1)
        """Numbers the events. `next` is atomic, so two threads that record at once get different ids."""

    def note(self, event: Event) -> None:
        """Fill in the remaining fields of a new event, and pass it to the sink."""
        now, unix = self._now()
        self._sink(
            msgspec.structs.replace(
                event,
                # Keep the event's own value if it has one: the Lamport clock may have advanced since.
                clock=event.clock or self._lamport(),
                lane=self._lane,
                time=unix,
                app=self._clock(now) if self._clock is not None else None,
                id=f"{self._lane}:{self._incarnation}:{next(self._numbers)}",
            )
        )
