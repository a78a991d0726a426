"""Keeps the messages that reach a role while it does not read them: during a pause, a slow write or a repair.

They should not wait in ZeroMQ's own queue. On a socket with heartbeats it has no limit (see `net.zmtp_heartbeats`). On
a ROUTER it would fill up, and libzmq would not answer the heartbeats that a client may send (architecture.md §5).
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable
from typing import NamedTuple

import zmq

from coreto.net.sockets import QUEUE_MESSAGES, RECEIVED, Frames, Socket, connection_of, has_message

MESSAGES_MAX = 10_000
"""Maximum messages of one connection; further ones are dropped."""
BYTES_MAX = 64 * 1024 * 1024
"""Maximum memory for the messages of one socket."""
FRAME_OVERHEAD = 128
"""Bytes of memory that a frame needs besides its content."""


def needs_backlog(socket: Socket) -> bool:
    """Whether ZeroMQ's own heartbeats may cross a socket's connections: ours, or those of any client of a ROUTER."""
    return socket.type == zmq.ROUTER or bool(socket.heartbeat_ivl)


class _Message(NamedTuple):
    frames: Frames
    connection: int
    """The file descriptor of the connection on which it arrived."""
    first_frame: zmq.Frame | None
    """Kept only if there is an `on_first_frame` to call."""


class Backlog:
    """The unread messages of one socket, oldest first."""

    def __init__(self, socket: Socket, on_first_frame: Callable[[zmq.Frame], None] | None) -> None:
        """`on_first_frame` is called with the first frame of each message, when the message is handed out."""
        self._socket = socket
        self._on_first_frame = on_first_frame
        self._messages: deque[_Message] = deque()
        self._count_by_connection: Counter[int] = Counter()
        self._total_bytes = 0

    def __len__(self) -> int:
        return len(self._messages)

    def fill(self) -> None:
        """Read the messages that have arrived; return after one queue of them, even if a flood goes on."""
        for _ in range(QUEUE_MESSAGES):
            if not has_message(self._socket):
                return
            self.read_one()

    def read_one(self) -> None:
        """Read a message that has arrived, and keep it if there is room."""
        parts = self._socket.recv_multipart(zmq.DONTWAIT, copy=False)
        frames = [part.bytes for part in parts]
        connection = connection_of(parts[-1])
        has_room_for_connection = self._count_by_connection[connection] < MESSAGES_MAX
        if has_room_for_connection and self._total_bytes + _memory_size(frames) <= BYTES_MAX:
            first_frame = parts[0] if self._on_first_frame else None
            self._messages.append(_Message(frames, connection, first_frame))
            self._count_by_connection[connection] += 1
            self._total_bytes += _memory_size(frames)

    def pop_messages(self, limit: int, suspects: set[int] | None) -> list[Frames]:
        """Return up to `limit` messages, as `receive_all` would have. `suspects`: the connections that may be sending a
        message that never ends; each one that has delivered a whole message is removed from this set."""
        messages: list[Frames] = []
        while self._messages and len(messages) < limit:
            frames, connection, first_frame = self._messages.popleft()
            self._count_by_connection[connection] -= 1
            self._total_bytes -= _memory_size(frames)
            if self._on_first_frame and first_frame is not None:
                self._on_first_frame(first_frame)
            if suspects:
                suspects.discard(connection)
            messages.append(frames)
        RECEIVED.messages += len(messages)
        return messages


def _memory_size(frames: Frames) -> int:
    return sum(len(frame) + FRAME_OVERHEAD for frame in frames)
