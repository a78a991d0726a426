"""Waits for messages on the sockets of one thread."""

from __future__ import annotations

import selectors
import time
from collections.abc import Callable

import zmq

from coreto.net.backlog import Backlog, needs_backlog
from coreto.net.sockets import Frames, Socket, has_message, receive_all


class Selector:
    """Waits for messages on the sockets of one thread, with few system calls.

    A ZeroMQ socket has a file descriptor that becomes readable after an event: a message, a connection, or space for
    writing. The option EVENTS shows which one it was, but reading it costs two system calls. `zmq_poll` reads it twice
    for every socket in each wait. This class waits on the file descriptors, and reads EVENTS only for sockets that may
    have a message.

    A descriptor signals each event only once. Any operation on the socket, even `send`, can consume the signal. So
    EVENTS is also read before a wait, for each socket that was used since it was last found empty. The caller calls
    `sent` after sending a message. Sockets for which nobody calls `sent` are checked before every wait.
    """

    def __init__(self) -> None:
        self._system: selectors.BaseSelector | None = None
        """Created at the first use."""
        self._descriptors: dict[Socket, int] = {}
        self._unreported: set[Socket] = set()
        """Sockets to check before every wait."""
        self._again: set[Socket] = set()
        """Sockets to check before the next wait."""
        self._ready: set[Socket] = set()
        self._meet: dict[Socket, Callable[[zmq.Frame], None]] = {}
        """Functions that receive the first frame of each message, by socket."""
        self._backlogs: dict[Socket, Backlog] = {}
        """Messages that arrived during a pause. None of these is empty."""

    def add(self, socket: Socket, *, reports_sends: bool) -> None:
        """Start watching a socket. `reports_sends`: whether the caller calls `sent` after each send."""
        self._descriptors[socket] = descriptor = socket.fileno()
        self._made().register(descriptor, selectors.EVENT_READ, socket)
        (self._again if reports_sends else self._unreported).add(socket)

    def pass_first_frames(self, socket: Socket, meet: Callable[[zmq.Frame], None]) -> None:
        """From now on, call `meet` with the first frame of each message from a socket."""
        self._meet[socket] = meet

    def sent(self, socket: Socket) -> None:
        """Report that a message was sent on a socket, or that its connections changed."""
        if socket in self._descriptors:
            self._again.add(socket)

    def remove(self, socket: Socket) -> None:
        """Stop watching a socket; call this before it is closed."""
        self._meet.pop(socket, None)
        self._backlogs.pop(socket, None)
        descriptor = self._descriptors.pop(socket, None)
        if descriptor is not None and self._system is not None:
            self._system.unregister(descriptor)
        for sockets in (self._unreported, self._again, self._ready):
            sockets.discard(socket)

    def wait(self, seconds: float) -> set[Socket]:
        """Wait up to `seconds` for a message on any socket; return the sockets with messages."""
        select, until = self._made().select, time.monotonic() + seconds
        self._ready = ready = set(filter(has_message, self._again | self._unreported))
        ready.update(self._backlogs)
        while True:
            found = select(0 if ready else seconds)
            for key, _events in found:
                if key.data not in ready and has_message(key.data):
                    ready.add(key.data)
            if ready or not found:
                break
            seconds = until - time.monotonic()  # the event was not a message
        self._again = set(ready)
        return set(ready)

    def wait_only_for(self, control: Socket) -> None:
        """Wait for a message on one socket. Those of the others are kept for later calls of `receive`."""
        poller, others = zmq.Poller(), set(filter(needs_backlog, self._descriptors))
        for socket in (control, *others):
            poller.register(socket, zmq.POLLIN)
        while control not in (ready := dict(poller.poll())):
            for socket in ready:
                backlog = self._backlogs.get(socket) or Backlog(socket, self._meet.get(socket))
                backlog.read_one()
                if backlog:
                    self._backlogs[socket] = backlog
        self._again |= others

    def has_unread(self, socket: Socket) -> bool:
        return socket in self._backlogs or has_message(socket)

    def receive(self, socket: Socket, limit: int, suspects: set[int] | None = None) -> list[Frames]:
        """Return up to `limit` messages from a socket, or an empty list if the latest `wait` did not return this
        socket."""
        if socket not in self._ready:
            return []
        if backlog := self._backlogs.get(socket):
            if len(backlog) <= limit:
                del self._backlogs[socket]
            return backlog.take(limit, suspects)
        messages = receive_all(socket, limit, expected=True, meet=self._meet.get(socket), suspects=suspects)
        if len(messages) < limit:
            self._again.discard(socket)
        return messages

    def close(self) -> None:
        if self._system is not None:
            self._system.close()

    def _made(self) -> selectors.BaseSelector:
        self._system = self._system or selectors.DefaultSelector()
        return self._system
