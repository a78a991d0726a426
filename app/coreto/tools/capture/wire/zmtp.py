"""Reads one direction of a ZeroMQ connection: ZMTP 3.0 and 3.1 (ZeroMQ RFC 23 and RFC 37).

Theory of operation. A greeting of 64 bytes names the version and the security mechanism. Then follow frames, each with
a byte of flags and a length of one or eight bytes. Command frames carry the handshake, which names the type of the
socket, and in version 3.1 subscriptions and pings. The other frames form messages.

Nothing marks the start of a frame, so after bytes that break these rules the rest cannot be read.
"""

from __future__ import annotations

from collections.abc import Callable

FRAME_BYTES_MAX = 1 << 20
"""Of a longer frame, and of the frames of a message beyond this many bytes, only the beginning is kept."""
BEGINNING_BYTES = 256
CLAIM_BYTES_MAX = 1 << 30
"""A frame that claims to be longer is taken for damage."""
FRAMES_MAX = 256
"""Maximum frames of a message that are kept."""
GREETING_BYTES = 64
SOCKETS = frozenset({"REQ", "REP", "DEALER", "ROUTER", "PUB", "XPUB", "SUB", "XSUB", "PUSH", "PULL", "PAIR",
                     "CLIENT", "SERVER", "RADIO", "DISH", "SCATTER", "GATHER", "PEER", "CHANNEL"})  # fmt: skip
UNKNOWN_SOCKET = "?"
"""The type of a socket whose handshake was not captured, and whose messages do not tell."""
FITTING = {
    "REQ": ("REP", "ROUTER"), "REP": ("REQ", "DEALER"), "DEALER": ("REP", "DEALER", "ROUTER"),
    "ROUTER": ("REQ", "DEALER", "ROUTER"), "PUB": ("SUB", "XSUB"), "XPUB": ("SUB", "XSUB"), "SUB": ("PUB", "XPUB"),
    "XSUB": ("PUB", "XPUB"), "PUSH": ("PULL",), "PULL": ("PUSH",), "PAIR": ("PAIR",),
}  # fmt: skip
"""The types that each type may be connected to (RFC 23, "The Socket-Type Property")."""

_MORE, _LONG, _COMMAND = 1, 2, 4
_SUBSCRIPTIONS = {b"SUBSCRIBE": b"\x01", b"CANCEL": b"\x00"}
"""The commands of version 3.1, and the first byte of the message that means the same in version 3.0."""


def begins_greeting(data: bytes) -> bool:
    return len(data) >= 10 and data[0] == 0xFF and data[9] == 0x7F


def fit(socket: str, other: str) -> bool:
    """Whether two sockets may be connected. A type that is unknown or a draft fits all."""
    return socket not in FITTING or other not in FITTING or other in FITTING[socket]


def is_whole_frames(data: bytes) -> bool:
    """Whether the bytes are frames, and end with the end of a message."""
    at, flags = 0, _MORE
    while at + 2 <= len(data):
        flags = data[at]
        if flags > 6 or flags == _MORE | _COMMAND:
            return False
        at += 9 + int.from_bytes(data[at + 1 : at + 9]) if flags & _LONG else 2 + data[at + 1]
    return at == len(data) and not flags & _MORE


class Zmtp:
    """Turns the bytes of one direction into messages."""

    __slots__ = ("_beginning", "_buffer", "_frames", "_frames_bytes", "_needed", "_on_message", "_on_socket", "_size",
                 "_skip", "is_greeted", "routing_id", "socket", "trouble")  # fmt: skip

    def __init__(self, on_socket: Callable[[], None], on_message: Callable[[list[bytes], int], None]) -> None:
        """`on_message` gets the frames and their true size in bytes."""
        self.socket = ""
        """The type of the socket that sends, once the handshake has named it."""
        self.routing_id = b""
        self.trouble = ""
        """Why the rest cannot be read: other (no ZeroMQ), old (ZMTP 2), encrypted, oversized or malformed."""
        self._on_socket = on_socket
        self._on_message = on_message
        self.is_greeted = False
        self._buffer = bytearray()
        self._needed = 0
        self._frames: list[bytes] = []
        self._frames_bytes = 0
        self._size = 0
        self._skip = 0
        """Bytes of a long frame that have yet to pass."""
        self._beginning = (0, b"")
        """The flags and the first bytes of that frame."""

    @property
    def kept(self) -> int:
        """Bytes in memory."""
        return len(self._buffer) + self._frames_bytes

    @property
    def is_inside_message(self) -> bool:
        return self.is_greeted and bool(self._buffer or self._frames or self._skip)

    @property
    def has_begun(self) -> bool:
        """Whether at least the signature of the greeting has come."""
        return self.is_greeted or begins_greeting(bytes(self._buffer[:10]))

    def resume(self, socket: str) -> None:
        """Go on as if greeting and handshake had been read."""
        self.is_greeted, self.socket = True, socket

    def stop(self, trouble: str) -> None:
        self.trouble = trouble
        self._buffer, self._frames, self._frames_bytes = bytearray(), [], 0

    def feed(self, data: bytes) -> bool:
        """Read the next bytes; return whether some wait in memory now."""
        if self.trouble:
            return False
        if self._buffer:
            self._buffer += data
            if len(self._buffer) < self._needed:
                return True
            data, self._buffer = bytes(self._buffer), bytearray()
        at = 0 if self.is_greeted else self._greeting(data)
        if self.socket and not self._frames and not self._skip:
            at = self._read_short_messages(data, at)
            if at == len(data):
                return False
        if self.is_greeted:
            at = self._read_frames(data, at)
        if at < len(data) and not self.trouble:
            self._buffer += data[at:]
        return at < len(data) or bool(self._frames)

    def _greeting(self, data: bytes) -> int:
        if data[0] != 0xFF or (len(data) > 9 and not data[9] & 1):
            self.stop("other")
        elif len(data) > 10 and data[10] < 3:
            self.stop("old")
        elif len(data) >= GREETING_BYTES:
            mechanism = data[12:32].rstrip(b"\0")
            if mechanism in (b"NULL", b"PLAIN"):
                self.is_greeted = True
                return GREETING_BYTES
            self.stop("encrypted" if mechanism in (b"CURVE", b"GSSAPI") else "other")
        return 0

    def _read_frames(self, data: bytes, at: int) -> int:
        size, self._needed = len(data), 0
        while at < size and not self.trouble:
            if self._skip:
                at = self._pass(at, size)
                continue
            flags = data[at]
            begin = at + (9 if flags & _LONG else 2)
            if begin > size:
                break
            length = int.from_bytes(data[at + 1 : begin]) if flags & _LONG else data[at + 1]
            if flags > 6 or flags == _MORE | _COMMAND or length > CLAIM_BYTES_MAX:
                self.stop("oversized" if flags <= 6 and length > CLAIM_BYTES_MAX else "malformed")
                break
            kept = length if length + self._frames_bytes <= FRAME_BYTES_MAX else min(length, BEGINNING_BYTES)
            if begin + kept > size:
                self._needed = begin + kept - at
                break
            at = begin + kept
            self._size += 0 if flags & _COMMAND else length
            if kept < length:
                self._skip, self._beginning = length - kept, (flags, data[begin:at])
            else:
                self._frame(flags, data[begin:at])
        return at

    def _read_short_messages(self, data: bytes, at: int) -> int:
        """Read whole messages of short frames, which is the usual case, with few steps."""
        size, begin = len(data), at
        frames: list[bytes] = []
        while at + 2 <= size and (flags := data[at]) <= _MORE and len(frames) < FRAMES_MAX - 1:
            end = at + 2 + data[at + 1]
            if end > size:
                break
            frames.append(data[at + 2 : end])
            at = end
            if not flags:
                self._on_message(frames, at - begin - 2 * len(frames))
                begin, frames = at, []
        return begin

    def _pass(self, at: int, size: int) -> int:
        passed = min(self._skip, size - at)
        self._skip -= passed
        if not self._skip:
            self._frame(*self._beginning)
        return at + passed

    def _frame(self, flags: int, frame: bytes) -> None:
        if flags & _COMMAND:
            self._command(frame)
        elif not self.socket:
            self.stop("malformed")
        elif not flags & _MORE:
            frames, size = self._frames, self._size
            frames.append(frame)
            self._frames, self._frames_bytes, self._size = [], 0, 0
            self._on_message(frames, size)
        elif len(self._frames) < FRAMES_MAX - 1:
            self._frames.append(frame)
            self._frames_bytes += len(frame)

    def _command(self, frame: bytes) -> None:
        """PING, PONG, ERROR and the password of PLAIN are left out."""
        end = 1 + frame[0] if frame else 0
        name, rest = frame[1:end], frame[end:]
        if name in (b"READY", b"INITIATE") and not self.socket:
            socket = _property(rest, b"socket-type").decode("ascii", "replace")
            if socket in SOCKETS:
                self.socket, self.routing_id = socket, _property(rest, b"identity")[:BEGINNING_BYTES]
                self._on_socket()
            else:
                self.stop("malformed")
        elif name in _SUBSCRIPTIONS and self.socket in ("SUB", "XSUB", UNKNOWN_SOCKET):
            self._on_message([_SUBSCRIPTIONS[name] + rest], 1 + len(rest))


def _property(properties: bytes, name: bytes) -> bytes:
    at = 0
    while at < len(properties):
        begin = at + 1 + properties[at] + 4
        end = begin + int.from_bytes(properties[begin - 4 : begin])
        if properties[at + 1 : begin - 4].lower() == name:
            return properties[begin:end]
        at = end
    return b""
