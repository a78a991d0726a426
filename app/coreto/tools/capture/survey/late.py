"""Infers the sockets of connections whose handshake came before the capture began.

Theory of operation. ZeroMQ writes whole messages, so a segment that is nothing but whole frames is a place to begin.
Other protocols can look like single frames, so a connection counts only if it shows a message of several frames, or
several that look like data. The frames tell the pattern: requests and replies have an empty frame and alternate,
publications have a topic and go one way. An end that sends what another port has just received is a broker or a proxy.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import pairwise
from typing import NamedTuple

from coreto.tools.capture.formats.payloads import split_topic
from coreto.tools.capture.formats.text import as_printable
from coreto.tools.capture.wire.network import Way, read_segments
from coreto.tools.capture.wire.tcp import Connections, Resumed, Stream
from coreto.tools.capture.wire.zmtp import UNKNOWN_SOCKET

CONNECTIONS_MAX = 5000
SAMPLE_MAX = 24
"""Maximum messages of one connection that are looked at."""
RECENT_MAX = 512
"""A message counts as passed on if it is among this many of the latest."""
DATA_MIN = 3
"""Messages of one frame that prove a connection to be ZeroMQ."""

Port = tuple[bytes, int]
_ANYTHING = Resumed(UNKNOWN_SOCKET, None)
_MAPS = frozenset([*range(0x81, 0x90), 0xDE, *b"{["])
"""First bytes of a map in MessagePack, and of JSON."""


class _Sample(NamedTuple):
    time: float
    sender: Port
    frames: int
    envelope: int
    """Number of frames up to and with the first empty one."""
    has_topic: bool
    is_data: bool
    is_subscription: bool


@dataclass(slots=True)
class _Late:
    stream: Stream
    samples: list[_Sample] = field(default_factory=list)
    is_broken: bool = False


def find_late(pieces: Iterable[tuple[bytes, int]]) -> dict[Way, Resumed]:
    """Read a whole capture; return the socket that sends in each direction of each late connection."""
    survey = _Survey()
    read_segments(pieces, survey.connections.take)
    return survey.sockets()


class _Survey:
    def __init__(self) -> None:
        self.connections = Connections(self, lambda _way: _ANYTHING)
        self._late: dict[int, _Late] = {}
        self._listening: dict[Port, str] = {}
        """The types of the sockets that listen, from the handshakes of later connections."""
        self._recent: deque[tuple[int, Port]] = deque(maxlen=RECENT_MAX)
        self._passes: set[tuple[Port, Port]] = set()
        """The port that received a message, and the one that sent it on."""

    def on_socket(self, stream: Stream) -> None:
        if stream.connects is False and not stream.is_late and len(self._listening) < CONNECTIONS_MAX:
            self._listening[stream.way[:2]] = stream.zmtp.socket

    def on_message(self, stream: Stream, frames: list[bytes], size: int) -> None:
        late = self._late.get(stream.number)
        if late is None and stream.is_late and len(self._late) < CONNECTIONS_MAX:
            late = self._late[stream.number] = _Late(stream)
        sender, body = stream.way[:2], hash(frames[-1])
        if late is not None and len(late.samples) < SAMPLE_MAX:
            late.samples.append(_sample(self.connections.now, sender, frames))
            self._passes |= {(port, sender) for known, port in self._recent if known == body and port[0] == sender[0]}
        self._recent.append((body, stream.way[2:]))

    def on_refused(self, way: Way) -> None:
        pass

    def on_end(self, stream: Stream) -> None:
        pass

    def on_forgotten(self, stream: Stream, trouble: str) -> None:
        if late := self._late.get(stream.number):
            late.is_broken = trouble == "malformed"

    def sockets(self) -> dict[Way, Resumed]:
        found = [late for late in self._late.values() if _is_zeromq(late)]
        uses = Counter(port for late in found for port in (late.stream.way[:2], late.stream.way[2:]))
        ways = [self._from_listener(late.stream.way, uses) for late in found]
        listeners = {way[:2] for way in ways} | self._listening.keys()
        passing = {port for both in self._passes if both[0] != both[1] and listeners.issuperset(both) for port in both}
        guesses = [
            _guess(late.samples, way[:2], passes=way[:2] in passing) for late, way in zip(found, ways, strict=True)
        ]
        types = dict(self._listening)
        # All connections to a port reach the same socket, and a ROUTER can do whatever a REP does.
        for way, (own, _other) in sorted(zip(ways, guesses, strict=True), key=lambda both: both[1][0] != "ROUTER"):
            if own != UNKNOWN_SOCKET:
                types.setdefault(way[:2], own)
        sockets = {}
        for way, (_own, other) in zip(ways, guesses, strict=True):
            own = types.get(way[:2], UNKNOWN_SOCKET)
            peer = _ONLY_PEERS.get(own, other) if other == UNKNOWN_SOCKET else other
            sockets[way] = Resumed(own, connects=False)
            sockets[way[2], way[3], way[0], way[1]] = Resumed(peer, connects=True)
        return sockets

    def _from_listener(self, way: Way, uses: Counter[Port]) -> Way:
        """Systems take the ports of outgoing connections from the top of the range, and each for one connection."""
        back = way[2], way[3], way[0], way[1]
        return max(way, back, key=lambda one: (one[:2] in self._listening, uses[one[:2]] > 1, -one[1]))


_ONLY_PEERS = {"ROUTER": "DEALER", "PULL": "PUSH", "PUSH": "PULL", "PAIR": "PAIR", "PUB": "SUB", "XPUB": "SUB",
               "SUB": "PUB", "XSUB": "PUB"}  # fmt: skip
"""The usual peer of a socket, for messages without an empty frame."""


def _sample(time: float, sender: Port, frames: list[bytes]) -> _Sample:
    first, body = frames[0], frames[-1]
    envelope = frames.index(b"") + 1 if b"" in frames[:-1] else 0
    topic, rest = (first, body) if len(frames) > 1 else split_topic(first)
    has_topic = bool(topic and rest and as_printable(topic[:256])) and (len(frames) > 1 or first[len(topic)] == 32)
    is_data = bool(body) and (len(frames) > 1 or body[0] in _MAPS or has_topic or bool(as_printable(body[:256])))
    is_subscription = len(frames) == 1 and first[:1] == b"\x01" and as_printable(first[1:]) is not None
    return _Sample(time, sender, len(frames), envelope, has_topic, is_data, is_subscription)


def _is_zeromq(late: _Late) -> bool:
    if late.is_broken or "malformed" in (late.stream.zmtp.trouble, late.stream.back.zmtp.trouble):
        return False
    data = [one for one in late.samples if one.is_data]
    return any(one.frames > 1 for one in data) or len(data) >= max(DATA_MIN, len(late.samples) * 0.6)


def _guess(samples: list[_Sample], listener: Port, *, passes: bool) -> tuple[str, str]:
    """Return the type of the socket that listens, and of the one that connects."""
    messages = [one for one in samples if not one.is_subscription]
    senders = {one.sender for one in messages}
    if messages and all(one.envelope for one in messages):
        is_addressed = any(one.envelope > 1 for one in messages)
        if is_addressed and _asker(messages) == listener:
            return "DEALER", "REP"
        is_strict = not is_addressed and all(one.sender != other.sender for one, other in pairwise(messages))
        return "REP" if is_strict and not passes else "ROUTER", "REQ" if is_strict else "DEALER"
    if len(senders) > 1:
        return ("DEALER", "ROUTER") if passes and _asker(messages) == listener else ("ROUTER", "DEALER")
    if len(messages) == len(samples) and not all(one.has_topic for one in messages):
        return UNKNOWN_SOCKET, UNKNOWN_SOCKET
    if listener in senders:
        return "XPUB" if passes else "PUB", "SUB"
    return "XSUB" if passes else "SUB", "PUB"


def _asker(messages: list[_Sample]) -> Port:
    """A reply follows its request sooner than the next request follows the reply."""
    waits: dict[Port, list[float]] = {}
    for one, following in pairwise(messages):
        if one.sender != following.sender:
            waits.setdefault(one.sender, []).append(following.time - one.time)
    return min(waits, key=lambda port: sum(waits[port]) / len(waits[port]), default=messages[0].sender)
