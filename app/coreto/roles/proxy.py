"""The proxy receives all publications and sends them to their subscribers.

If the servers run in this process, libzmq's proxy does this, because it is fast (`ProxyRole`). But libzmq's proxy
cannot detect a message that never ends, so publishers on TCP connections use a separate socket (`Entrance`).
"""

from __future__ import annotations

import contextlib
import struct
import time
from collections.abc import Callable, Sequence

import zmq

from coreto.core.effects import Report
from coreto.core.proxy.view import ForwardSubscription, SendToSubscribers, View
from coreto.journal.recorder import Recorder
from coreto.journal.sink import Sink, nowhere
from coreto.journal.traffic_events import Sent
from coreto.net.connection_limiter import ConnectionLimiter, usual_limits
from coreto.net.role_commands import Mark, RecordHeartbeats, RecordMessages, decode_command
from coreto.net.security import ClusterKey
from coreto.net.sockets import Context, Frames, Socket, bound_socket, connected_socket, inner_socket, send
from coreto.net.worker import IDLE_SECONDS, PAUSE, RESUME, STOP, Worker
from coreto.roles.role import DRAIN_MAX, Role
from coreto.roles.subscriptions import Listeners
from coreto.wire.dialect import Dialect

_LIBZMQ_COMMANDS = {STOP: b"TERMINATE", PAUSE: b"PAUSE", RESUME: b"RESUME"}
"""The worker's commands, as libzmq's steerable proxy expects them. The proxy stops if it receives any other message."""
COUNT, COUNTER, SENT_OUT = b"STATISTICS", struct.Struct("=Q"), 6
"""The command that requests libzmq's counters, the format of a counter, and the position of the counter for frames sent
to subscribers."""
FRAMES_EACH = 2
"""Frames of a publication: its topic and its body."""
REPORT_SECONDS = 0.1
"""Seconds between two reports of how many publications were sent, while there are some or somebody watches."""
ANSWER_MS = 20
"""Maximum wait for the counters, in milliseconds."""

SETTLE_SECONDS = 3600.0
"""Seconds after which the bytes from each subscriber are counted from 0 again. Until then, all subscriptions of one
subscriber count as one message."""


class Reporter:
    """Records in the journal how many publications were sent to subscribers."""

    def __init__(self, sink: Sink) -> None:
        self._recorder = Recorder("proxy", sink)

    def passed(self, count: int) -> None:
        """Record how many publications were sent since the last report."""
        if count > 0:
            self._recorder.note(Sent(role="proxy", peer="clients", kind="publication", count=count))


class Entrance(Role):
    """Receives publications over TCP, and passes them to libzmq's proxy. Reports how many publications were sent.
    Closes connections of subscribers if there are too many, and the connection of any subscriber that sends an endless
    message."""

    def __init__(
        self,
        context: Context,
        addresses: Sequence[str],
        inward: str,
        subscribers: ConnectionLimiter,
        reporter: Reporter,
        count: Callable[[], int],
    ) -> None:
        """`inward`: the address where the proxy receives publications; `count` returns how many publications the proxy
        has sent to subscribers."""
        super().__init__("proxy-entrance", context)
        self._addresses = addresses
        self._inward = inward
        self._subscribers = subscribers
        self._reporter = reporter
        self._count = count
        self._counted = 0
        self._settle = self._next_report = 0.0

    def open(self) -> None:
        """Bind the addresses for publishers, and subscribe to everything."""
        publishers = inner_socket(self._context, zmq.SUB, self._addresses, "--xsub", None, guard=self.guard)
        self._publishers = self.listen(publishers)
        publishers.subscribe(b"")
        self._proxy = self.own(connected_socket(self._context, zmq.PUB, self._inward))
        self._selector.add(self._subscribers.monitor, reports_sends=True)

    def turn(self, ready: set[Socket], now: float) -> None:
        for frames in self.receive(self._publishers, DRAIN_MAX):
            send(self._proxy, frames)
        self._subscribers.read_events()
        if self._subscribers.is_short_of_files:
            self.on_files_scarce()
        if now >= self._settle:
            self._settle = now + SETTLE_SECONDS
            self._subscribers.limits.suspects.clear()
        if self._subscribers.may_measure(now):
            self._subscribers.measure(now, is_empty=True)
        if self.detailed and now >= self._next_report:
            before, self._counted = self._counted, max(self._counted, self._count())
            self._reporter.passed(self._counted - before)
            is_watched = self._counted > before or self.heartbeats.records_sent
            self._next_report = now + (REPORT_SECONDS if is_watched else IDLE_SECONDS)

    def deadline(self, now: float) -> float:
        """Return the time of the next check of the subscribers' connections or of the next report, whichever is
        earlier."""
        report = self._next_report if self.detailed else float("inf")
        return min(super().deadline(now), self._subscribers.due, report)


class ProxyRole(Worker):
    """Runs `zmq_proxy_steerable` of libzmq."""

    def __init__(self, context: Context, xsub: Sequence[str], xpub: Sequence[str], sink: Sink = nowhere) -> None:
        super().__init__("proxy", context)
        self._reporter = Reporter(sink)
        self._xsub_addresses = xsub
        self._xpub_addresses = xpub
        self._entrance: Entrance | None = None
        self._subscribers: ConnectionLimiter | None = None

    def open(self) -> None:
        """Bind the addresses for publishers and subscribers. Publishers connect over TCP through an `Entrance`, which
        limits their connections."""
        by_tcp = [address for address in self._xsub_addresses if address.startswith("tcp:")]
        inside = [address for address in self._xsub_addresses if address not in by_tcp]
        self._xsub = self.own(inner_socket(self._context, zmq.XSUB, inside, "--xsub", None))
        self._xpub = self.own(
            bound_socket(
                self._context,
                zmq.XPUB,
                self._xpub_addresses,
                "--xpub",
                from_clients=True,
                guard=self._guard_subscribers,
            )
        )
        assert self._subscribers is not None
        if by_tcp or any(address.startswith("tcp:") for address in self._xpub_addresses):
            self._entrance = Entrance(
                self._context, by_tcp, inside[0], self._subscribers, self._reporter, self._count_passed
            )
            self._entrance.detailed, self._entrance.heartbeats = self.detailed, self.heartbeats
            self._entrance.on_files_scarce = self.on_files_scarce
            self._entrance.on_failure = self.fail
            self._entrance.start()

    def send_command(self, message: bytes) -> None:
        """Translate a command for libzmq's proxy and send it. Commands that the proxy does not support are not sent."""
        if message in _LIBZMQ_COMMANDS:
            super().send_command(_LIBZMQ_COMMANDS[message])
        elif isinstance(order := decode_command(message), Mark):
            self.on_mark(order.number)
        elif isinstance(order, RecordMessages | RecordHeartbeats) and self._entrance is not None:
            self._entrance.send_command(message)

    def close(self) -> None:
        # The entrance's thread uses the doorkeeper, so that thread must end first.
        if self._entrance is not None:
            self._entrance.stop()
            self._entrance.join()
        if self._subscribers is not None:
            self._subscribers.close()

    def _count_passed(self) -> int:
        """Return how many publications libzmq's proxy has sent to subscribers, or 0 if the proxy does not reply."""
        counters: list[bytes] = []
        with self._control_lock, contextlib.suppress(zmq.Again):
            if self._control is not None and self.is_alive():
                self._control.send(COUNT, zmq.DONTWAIT)
                while self._control.poll(0 if counters else ANSWER_MS):  # an earlier reply may have come late
                    counters = self._control.recv_multipart()
        return int(COUNTER.unpack(counters[SENT_OUT])[0]) // FRAMES_EACH if counters else 0

    def _guard_subscribers(self, socket: Socket, addresses: Sequence[str]) -> None:
        self._subscribers = ConnectionLimiter(self._context, socket, usual_limits(addresses))

    def loop(self, control: zmq.Socket[bytes]) -> None:
        zmq.proxy_steerable(self._xsub, self._xpub, None, control)
        if self._killed.is_set():
            self.abort()


class GuardedProxyRole(Role):
    """The proxy for publishers in other processes. If the cluster has a key, only programs that have the key can
    publish."""

    def __init__(
        self,
        context: Context,
        xsub: Sequence[str],
        xpub: Sequence[str],
        key: ClusterKey | None,
        sink: Sink = nowhere,
        dialect: Dialect | None = None,
    ) -> None:
        super().__init__("proxy", context)
        self._reporter = Reporter(sink)
        self._key = key
        self._xsub_addresses = xsub
        self._xpub_addresses = xpub
        self._dialect = dialect
        self._sink = sink

    def open(self) -> None:
        xsub = inner_socket(self._context, zmq.XSUB, self._xsub_addresses, "--xsub", self._key, guard=self.guard)
        self._publishers = self.listen(xsub)
        self.open_exit("--xpub")

    def heard(self) -> list[Frames]:
        """Return the messages that have arrived from publishers."""
        return self.receive(self._publishers, DRAIN_MAX)

    def open_exit(self, flag: str) -> None:
        """Bind the addresses for subscribers. `flag`: the command-line option that sets them."""
        self._view = View(self._dialect.publications) if self._dialect else None
        self._recorder = Recorder(self.name, self._sink)
        self._listeners = Listeners(self, self._context, self._xpub_addresses, flag)

    def turn(self, ready: set[Socket], now: float) -> None:
        if self._view:
            self._translate(self._view)
            return
        publications = self.heard()
        for frames in publications:
            send(self._listeners.socket, frames)
        if self.detailed:
            self._reporter.passed(len(publications))
        for said in self._listeners.changes():
            send(self._publishers, (said,))

    def _translate(self, view: View) -> None:
        for said in self._listeners.changes():
            view.on_subscription(said)
        moment = time.time()
        for frames in self.heard():
            view.on_frames(frames, moment)
        effects = view.flush()
        if self.detailed and (count := sum(isinstance(effect, SendToSubscribers) for effect in effects)):
            self._recorder.note(Sent(role="view", peer="clients", kind="publication", count=count))
        for effect in effects:
            match effect:
                case SendToSubscribers():
                    send(self._listeners.socket, effect.frames)
                case ForwardSubscription(raw):
                    send(self._publishers, (raw,))
                case Report(event):
                    self._recorder.note(event)


def make_proxy(
    context: Context,
    xsub: Sequence[str],
    xpub: Sequence[str],
    key: ClusterKey | None,
    sink: Sink = nowhere,
    dialect: Dialect | None = None,
) -> Worker:
    """Return the proxy of a cluster."""
    # Only `GuardedProxyRole` can check keys and translate publications.
    by_tcp = all(address.startswith("tcp:") for address in xsub)
    if key or by_tcp or dialect:
        return GuardedProxyRole(context, xsub, xpub, key, sink, dialect)
    return ProxyRole(context, xsub, xpub, sink)
