"""The link from one role to another: a socket through which injected network faults act.

A `Lane` for each direction delays, drops, duplicates or reorders the messages. One end of the connection does this for
both directions. Until a fault is injected, messages bypass the lanes.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable

import zmq

from coreto.faults.links import FaultTable
from coreto.net.lane import Lane
from coreto.net.own_address import with_host
from coreto.net.sockets import Frames, Socket, receive_all, send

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
