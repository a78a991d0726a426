"""The link from one role to another: a socket through which injected network faults act.

A `Lane` for each direction delays, drops, duplicates or reorders the messages. One end of the connection does this for
both directions. Until a fault is injected, messages bypass the lanes.
"""

from __future__ import annotations

import contextlib
import math
import random
import time
from collections import deque
from collections.abc import Callable
from typing import NamedTuple

import zmq

from coreto.faults.links import Delivery, FaultTable
from coreto.net.own_address import with_host
from coreto.net.sockets import QUEUE_MESSAGES, Frames, Socket, receive_all, send
from coreto.wire.message_head import service_of

_READING_AHEAD = (zmq.SUB, zmq.XSUB, zmq.ROUTER)
"""A poll of these sockets takes the first frame of a message. If a disconnect then discards the other frames, libzmq
aborts the process at the next receive. So that message must be read first."""


class Link:
    """Sends and receives the messages between the roles `own` and `peer`."""

    def __init__(
        self,
        socket: Socket,
        faults: FaultTable,
        role: str,
        peer: str,
        address: str = "",
        receive: Callable[[Socket, int], list[Frames]] = receive_all,
        on_sent: Callable[[Socket], None] = lambda socket: None,
        new_id: Callable[[], bytes] = bytes,
    ) -> None:
        """`address`: the address to which the socket is connected, or an empty string if the socket is bound.

        `receive` returns the messages that have arrived on the socket; `on_sent` is called after sending or connecting.
        `new_id` returns the routing id for a new connection, or an empty id if the peer may choose one.
        """
        self.peer = peer
        self.socket = socket
        self._address = address
        self._receive = receive
        self._on_sent = on_sent
        self._new_id = new_id
        self._faults = faults
        self._outgoing = Lane(faults, role, peer)
        self._incoming = Lane(faults, peer, role)

    def send(self, *frames: bytes) -> bool:
        """Send a message; return False if the peer is known to be disconnected."""
        if not self._faults.was_used or self._outgoing.is_clear:
            self._on_sent(self.socket)
            return send(self.socket, frames)
        now = time.monotonic()
        self._outgoing.add(list(frames), now)
        self.send_due(now)
        return True

    def receive(self, limit: int) -> list[Frames]:
        """Read up to `limit` new messages from the socket. Return all messages that are due, including delayed ones."""
        arrived = self._receive(self.socket, limit)
        if not self._faults.was_used or self._incoming.is_clear:
            return arrived
        now = time.monotonic()
        for frames in arrived:
            self._incoming.add(frames, now)
        return self._incoming.pop_due(now)

    def send_due(self, now: float) -> None:
        """Send the delayed messages that are due."""
        for frames in self._outgoing.pop_due(now):
            self._on_sent(self.socket)
            send(self.socket, frames)

    def deadline(self) -> float:
        """Return the time at which the next delayed message is due, or infinity if there is none."""
        return min(self._outgoing.deadline(), self._incoming.deadline())

    def move(self, host: str) -> None:
        """Connect to the same port on another computer."""
        if (address := with_host(self._address, host)) != self._address:
            self._disconnect()
            self._address = address
            self.socket.connect(address)
            self._on_sent(self.socket)

    def reconnect(self) -> None:
        """Connect to a restarted peer."""
        if self._address.startswith("inproc:"):
            # ZeroMQ does not reconnect by itself inside one process.
            self._disconnect()
            # Messages may still wait in the old connection. Its routing id proves who sent them, but a new connection
            # with the same id would take that id over.
            if routing_id := self._new_id():
                self.socket.routing_id = routing_id
            self.socket.connect(self._address)
            self._on_sent(self.socket)

    def _disconnect(self) -> None:
        """End the connection; its unread messages may be lost."""
        if self.socket.type in _READING_AHEAD:
            receive_all(self.socket, 1)
        with contextlib.suppress(zmq.ZMQError):  # the old connection may be gone already
            self.socket.disconnect(self._address)


SEED = "coreto"
"""Seed of the random numbers, combined with the names of both roles."""
DELAYED_MAX = QUEUE_MESSAGES
"""Maximum delayed messages in a lane; further ones are dropped."""
OVERTAKEN_SECONDS = 0.15
"""Maximum seconds that a message waits for the next one to overtake it. This is longer than the time between two
heartbeats."""


class _DelayedMessage(NamedTuple):
    due_at: float
    frames: Frames


class _ReorderedMessage(NamedTuple):
    """A message that waits for the next one to overtake it."""

    waits_until: float
    delivery: Delivery
    frames: Frames


class Lane:
    """Applies the faults to the messages from `source` to `target`.

    A delayed message also delays those after it. Only the fault `reorder` changes their order. Times are monotonic
    seconds.
    """

    def __init__(self, faults: FaultTable, source: str, target: str) -> None:
        self._faults = faults
        self._source = source
        self._target = target
        self._random = random.Random(f"{SEED} {source} {target}")
        self._delayed: deque[_DelayedMessage] = deque()
        self._reordered: _ReorderedMessage | None = None

    @property
    def is_clear(self) -> bool:
        """Whether a new message would be delivered immediately."""
        return (
            not self._delayed and self._reordered is None and not self._faults.affects_link(self._source, self._target)
        )

    def add(self, frames: Frames, now: float) -> None:
        """Add a message; its last frame is the body."""
        delivery = self._faults.decide(self._source, self._target, _service_reader(frames), self._random)
        if not delivery.delays or len(self._delayed) >= DELAYED_MAX:
            return
        if delivery.overtaken and self._reordered is None:
            self._reordered = _ReorderedMessage(now + OVERTAKEN_SECONDS, delivery, frames)
            return
        self._delay(delivery, frames, now)
        self._release_reordered(now)

    def pop_due(self, now: float) -> list[Frames]:
        """Return the messages that are due, in order of arrival."""
        if self._reordered is not None and self._reordered.waits_until <= now:
            self._release_reordered(now)
        messages = []
        while self._delayed and self._delayed[0].due_at <= now:
            messages.append(self._delayed.popleft().frames)
        return messages

    def deadline(self) -> float:
        """Return the time at which the next message is due, or infinity if there is none."""
        deadline = self._delayed[0].due_at if self._delayed else math.inf
        if self._reordered is not None:
            deadline = min(deadline, self._reordered.waits_until)
        return deadline

    def _release_reordered(self, now: float) -> None:
        if self._reordered is not None:
            self._delay(self._reordered.delivery, self._reordered.frames, now)
            self._reordered = None

    def _delay(self, delivery: Delivery, frames: Frames, now: float) -> None:
        for delay in delivery.delays:  # one for each copy of the message
            self._delayed.append(_DelayedMessage(now + delay, frames))


def _service_reader(frames: Frames) -> Callable[[], str]:
    return lambda: service_of(frames[-1])
