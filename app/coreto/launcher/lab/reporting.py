"""Reports the events of a *joined server* to `coreto up`, and applies the faults that are injected there.

A joined server is one that was started with `coreto server`.

Theory of operation. `coreto up` collects the events of all computers (see `launcher.lab.joined`). The server sends it
the same lines that a child process sends to its parent (see `launcher.supervision.child`), several in one report. A
report is repeated until it is confirmed, so its events are not lost while the network is down. Only one report is on
its way at a time. If the network or `coreto up` is slow, the server reports fewer messages, but does not become slower
itself.

Each confirmation contains the time on the other computer's clock. That time was read about half a round trip before the
confirmation arrived (Cristian's algorithm). So the server can convert the times of its events to the clock of the other
computer.
"""

from __future__ import annotations

import secrets
import time
from collections import deque
from collections.abc import Callable
from typing import cast

import msgspec
import zmq

from coreto.faults.roles import Drift, SlowDisk
from coreto.journal.event import Event
from coreto.journal.events import AnyEvent
from coreto.journal.traffic_events import Traffic
from coreto.launcher.supervision.child import ChildMarked
from coreto.net.own_address import with_host
from coreto.net.role_commands import PutFaults, ReportConfirmed, decode_command, encode_command
from coreto.net.security import ClusterKey, OwnerSecret, inner_address
from coreto.net.sockets import Context, Socket, connected_socket, send
from coreto.net.worker import RESUME, Worker

KILL, START = b"kill", b"start"
"""Commands to end the server immediately, and to start it again. STOP, PAUSE and RESUME are the same for all
workers."""
REPORT_SECONDS = 0.1
"""Minimum seconds between two reports."""
REPEAT_SECONDS = 1.0
"""Seconds without a confirmation after which a report is sent again; also the longest pause between two reports."""
ALONE_SECONDS = 10.0
"""After this many seconds without a confirmation, a server ends its injected faults."""
LINES_MAX = 10_000
"""Maximum lines that wait for a report; the oldest are dropped first."""
LINES_EACH = 1_000
"""Maximum lines of one report."""
MESSAGES_EACH = 300
"""Maximum events about messages in one report; further ones are dropped."""
READINGS = 60
"""Maximum readings of the other clock that are compared."""
DRAIN_MAX = 64
LIFE_BYTES = 4
_NEWS = b""
"""The command that wakes the thread; any other is the address of a new first machine."""

Line = AnyEvent | ChildMarked


class EventBatch(msgspec.Struct, frozen=True):
    """The events of a server since its previous report."""

    name: str
    life: str
    """Identifies the program that runs the server."""
    number: int
    """Counts the reports of this run; a repeated report has the same number."""
    is_running: bool = False
    lines: list[msgspec.Raw] = []
    ends: bool = False
    """Whether this is the last report before the program exits."""


class Reporting(Worker):
    """The connection of a joined server to `coreto up`. `record` and `marked` may be called from any thread."""

    def __init__(
        self,
        context: Context,
        name: str,
        address: str,
        key: ClusterKey | None,
        owner: OwnerSecret | None,
        on_command: Callable[[bytes], None],
    ) -> None:
        """`address`: the address of the journal in `coreto up`. `on_command` gets each command, in this worker's
        thread."""
        super().__init__(f"{name}-reporting", context)
        self._server = name
        self._address = address
        self._key = key
        self._owner = owner
        self._on_command = on_command
        self._life = secrets.token_hex(LIFE_BYTES)
        self._lines: deque[Line] = deque(maxlen=LINES_MAX)
        self._room = MESSAGES_EACH
        """Number of events about messages that may still be recorded before the next report."""
        self._is_running = False
        self._awaits_news = False
        """Whether the thread sleeps because there is nothing to report."""
        self._report = EventBatch(name, self._life, 0)
        """The latest report. The first one only requests the time."""
        self._is_confirmed = False
        self._sent_at, self._heard_at = float("-inf"), time.monotonic()
        self._clock = OtherClock()
        self._is_known = False
        self.on_contact: Callable[[], None] = lambda: None
        """Called in this worker's thread when `coreto up` first confirms that it knows of the running server."""
        self.on_alone: Callable[[], None] = lambda: None
        """Called in this worker's thread when `coreto up` has stopped answering."""
        self.is_alone = False

    def record(self, event: Event) -> None:
        """Add an event to the next report. After `MESSAGES_EACH` events about messages, further ones are dropped until
        that report is sent."""
        if isinstance(event, Traffic):
            if self._room <= 0:
                return
            self._room -= 1
        self._lines.append(cast(AnyEvent, event))
        self._wake()

    def marked(self, number: int) -> None:
        """Report that the server has carried out all commands up to the `Mark` with this number."""
        self._lines.append(ChildMarked(number))
        self._wake()

    @property
    def is_running(self) -> bool:
        """Whether the server is running. Other threads set this."""
        return self._is_running

    @is_running.setter
    def is_running(self, is_running: bool) -> None:
        self._is_running = is_running
        self._wake()

    def _wake(self) -> None:
        if self._awaits_news:
            self._awaits_news = False
            self.send_command(_NEWS)

    def open(self) -> None:
        inner = inner_address(self._address, self._key)
        name = self._owner.new_peer_id(inner) if self._owner and not self._key else b""
        self._socket = self.listen(connected_socket(self._context, zmq.DEALER, inner, key=self._key, routing_id=name))

    def on_message(self, message: bytes) -> None:
        """Report to the computer with this address from now on."""
        if message == _NEWS:
            return
        self._address = with_host(self._address, message.decode())
        self._clock, self._is_known = OtherClock(), False
        self.drop(self._socket)
        self.open()

    def deadline(self, now: float) -> float:
        """Return the time at which the next report is due."""
        self._awaits_news = self._is_confirmed  # before the look for news, which another thread may add meanwhile
        if self._is_confirmed and (self._lines or self.is_running != self._report.is_running):
            self._awaits_news = False
            return self._sent_at + REPORT_SECONDS
        return self._sent_at + REPEAT_SECONDS

    def turn(self, ready: set[Socket], now: float) -> None:
        """Carry out commands, and send a report if one is due."""
        for frames in self.receive(self._socket, DRAIN_MAX):
            command = decode_command(frames[-1])
            if isinstance(command, ReportConfirmed):
                self._on_confirmed(command, now)
            else:
                self._on_command(frames[-1])
        if now >= self.deadline(now):
            self._send_next(now) if self._is_confirmed else self._send(now)
        if now >= self._heard_at + ALONE_SECONDS:
            self._heard_at = now
            self._end_faults()
            if not self.is_alone:
                self.is_alone = True
                self.on_alone()

    def close(self) -> None:
        self._socket.linger = int(REPORT_SECONDS * 1000)
        self._send_next(time.monotonic(), ends=True)

    def _on_confirmed(self, confirmed: ReportConfirmed, now: float) -> None:
        if confirmed.number != self._report.number or self._is_confirmed:
            return
        if self._report.is_running and not self._is_known:
            self._is_known = True
            self.on_contact()
        self._clock.read(self._sent_at, confirmed.time, now)
        self._is_confirmed, self._heard_at, self.is_alone = True, now, False

    def _send_next(self, now: float, *, ends: bool = False) -> None:
        number = self._report.number + 1
        self._report = EventBatch(self._server, self._life, number, self.is_running, self._take_lines(), ends)
        self._room = MESSAGES_EACH
        self._send(now)

    def _send(self, now: float) -> None:
        self._is_confirmed, self._sent_at = False, now
        send(self._socket, (msgspec.json.encode(self._report),))

    def _take_lines(self) -> list[msgspec.Raw]:
        count = min(len(self._lines), LINES_EACH)
        lines = (self._lines.popleft() for _number in range(count))
        corrected = (self._clock.correct(line) if isinstance(line, Event) else line for line in lines)
        return [msgspec.Raw(msgspec.json.encode(line)) for line in corrected]

    def _end_faults(self) -> None:
        self._on_command(RESUME)
        for command in (PutFaults(()), SlowDisk(self._server, 0.0), Drift(self._server, 0.0)):
            self._on_command(encode_command(command))


class OtherClock:
    """The wall clock of another computer."""

    def __init__(self) -> None:
        self._readings: deque[tuple[float, float]] = deque(maxlen=READINGS)
        """Round trip, and how far the other clock is ahead of ours; in seconds."""
        self._last = 0.0

    def read(self, sent: float, theirs: float, received: float) -> None:
        """Estimate how far the other computer's clock is ahead of ours.

        `theirs`: the Unix time in its reply. `sent` and `received`: when we sent the request and received the reply, on
        our monotonic clock.
        """
        ours = time.time() - time.monotonic() + (sent + received) / 2
        self._readings.append((received - sent, theirs - ours))

    def correct(self, event: Event) -> Event:
        """Return the event with its time converted to the other computer's clock."""
        ahead = min(self._readings)[1] if self._readings else 0.0
        self._last = max(self._last, event.time + ahead)
        return msgspec.structs.replace(event, time=self._last)
