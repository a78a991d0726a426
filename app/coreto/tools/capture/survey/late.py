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
from coreto.tools.capture.wire.network import Flow, read_segments
from coreto.tools.capture.wire.tcp import Connections, LateSocket, Stream
from coreto.tools.capture.wire.zmtp import UNKNOWN_SOCKET

CONNECTIONS_MAX = 5000
SAMPLE_MAX = 24
"""Maximum messages of one connection that are looked at."""
RECENT_MAX = 512
"""A message counts as passed on if it is among this many of the latest."""
DATA_MIN = 3
"""Messages of one frame that prove a connection to be ZeroMQ."""

Endpoint = tuple[bytes, int]
_ANYTHING = LateSocket(UNKNOWN_SOCKET, None)
_MAPS = frozenset([*range(0x81, 0x90), 0xDE, *b"{["])
"""First bytes of a map in MessagePack, and of JSON."""


class _MessageSample(NamedTuple):
    time: float
    sender: Endpoint
    frames: int
    envelope: int
    """Number of frames up to and with the first empty one."""
    has_topic: bool
    is_data: bool
    is_subscription: bool


@dataclass(slots=True)
class _LateConnection:
    stream: Stream
    samples: list[_MessageSample] = field(default_factory=list)
    is_broken: bool = False


def find_late(pieces: Iterable[tuple[bytes, int]]) -> dict[Flow, LateSocket]:
    """Read a whole capture; return the socket that sends in each direction of each late connection."""
    survey = _LateSurvey()
    read_segments(pieces, survey.connections.on_segment)
    return survey.sockets()


class _LateSurvey:
    def __init__(self) -> None:
        self.connections = Connections(self, lambda _flow: _ANYTHING)
        self._late_connections: dict[int, _LateConnection] = {}
        self._listening: dict[Endpoint, str] = {}
        """The types of the sockets that listen, from the handshakes of later connections."""
        self._recent: deque[tuple[int, Endpoint]] = deque(maxlen=RECENT_MAX)
        self._forwarding_pairs: set[tuple[Endpoint, Endpoint]] = set()
        """The port that received a message, and the one that sent it on."""

    def on_socket(self, stream: Stream) -> None:
        if stream.connects is False and not stream.is_late and len(self._listening) < CONNECTIONS_MAX:
            self._listening[stream.flow[:2]] = stream.zmtp.socket

    def on_message(self, stream: Stream, frames: list[bytes], size: int) -> None:
        connection = self._late_connections.get(stream.number)
        if connection is None and stream.is_late and len(self._late_connections) < CONNECTIONS_MAX:
            connection = self._late_connections[stream.number] = _LateConnection(stream)
        sender, body_hash = stream.flow[:2], hash(frames[-1])
        if connection is not None and len(connection.samples) < SAMPLE_MAX:
            connection.samples.append(_make_sample(self.connections.now, sender, frames))
            self._forwarding_pairs |= {(port, sender) for recent_hash, port in self._recent if recent_hash == body_hash and port[0] == sender[0]}
        self._recent.append((body_hash, stream.flow[2:]))

    def on_refused(self, flow: Flow) -> None:
        pass

    def on_end(self, stream: Stream) -> None:
        pass

    def on_forgotten(self, stream: Stream, error: str) -> None:
        if connection := self._late_connections.get(stream.number):
            connection.is_broken = error == "malformed"

    def sockets(self) -> dict[Flow, LateSocket]:
        zeromq_connections = [connection for connection in self._late_connections.values() if _is_zeromq(connection)]
        uses = Counter(port for connection in zeromq_connections for port in (connection.stream.flow[:2], connection.stream.flow[2:]))
        flows = [self._from_listener(connection.stream.flow, uses) for connection in zeromq_connections]
        listeners = {flow[:2] for flow in flows} | self._listening.keys()
        forwarding_ports = {port for pair in self._forwarding_pairs if pair[0] != pair[1] and listeners.issuperset(pair) for port in pair}
        guesses = [
            _guess_socket_types(connection.samples, flow[:2], forwards=flow[:2] in forwarding_ports) for connection, flow in zip(zeromq_connections, flows, strict=True)
        ]
        types = dict(self._listening)
        # All connections to a port reach the same socket, and a ROUTER can do whatever a REP does.
        for flow, (listener_type, _client_type) in sorted(zip(flows, guesses, strict=True), key=lambda pair: pair[1][0] != "ROUTER"):
            if listener_type != UNKNOWN_SOCKET:
                types.setdefault(flow[:2], listener_type)
        sockets = {}
        for flow, (_listener_type, client_type) in zip(flows, guesses, strict=True):
            listener_type = types.get(flow[:2], UNKNOWN_SOCKET)
            peer = _USUAL_PEERS.get(listener_type, client_type) if client_type == UNKNOWN_SOCKET else client_type
            sockets[flow] = LateSocket(listener_type, connects=False)
            sockets[flow[2], flow[3], flow[0], flow[1]] = LateSocket(peer, connects=True)
        return sockets

    def _from_listener(self, flow: Flow, uses: Counter[Endpoint]) -> Flow:
        """Systems take the ports of outgoing connections from the top of the range, and each for one connection."""
        back = flow[2], flow[3], flow[0], flow[1]
        return max(flow, back, key=lambda sample: (sample[:2] in self._listening, uses[sample[:2]] > 1, -sample[1]))


_USUAL_PEERS = {"ROUTER": "DEALER", "PULL": "PUSH", "PUSH": "PULL", "PAIR": "PAIR", "PUB": "SUB", "XPUB": "SUB",
               "SUB": "PUB", "XSUB": "PUB"}  # fmt: skip
"""The usual peer of a socket, for messages without an empty frame."""


def _make_sample(time: float, sender: Endpoint, frames: list[bytes]) -> _MessageSample:
    first, body = frames[0], frames[-1]
    envelope = frames.index(b"") + 1 if b"" in frames[:-1] else 0
    topic, rest = (first, body) if len(frames) > 1 else split_topic(first)
    has_topic = bool(topic and rest and as_printable(topic[:256])) and (len(frames) > 1 or first[len(topic)] == 32)
    is_data = bool(body) and (len(frames) > 1 or body[0] in _MAPS or has_topic or bool(as_printable(body[:256])))
    is_subscription = len(frames) == 1 and first[:1] == b"\x01" and as_printable(first[1:]) is not None
    return _MessageSample(time, sender, len(frames), envelope, has_topic, is_data, is_subscription)


def _is_zeromq(connection: _LateConnection) -> bool:
    if connection.is_broken or "malformed" in (connection.stream.zmtp.error, connection.stream.reverse.zmtp.error):
        return False
    data_samples = [sample for sample in connection.samples if sample.is_data]
    return any(sample.frames > 1 for sample in data_samples) or len(data_samples) >= max(DATA_MIN, len(connection.samples) * 0.6)


def _guess_socket_types(samples: list[_MessageSample], listener: Endpoint, *, forwards: bool) -> tuple[str, str]:
    """Return the type of the socket that listens, and of the one that connects."""
    messages = [sample for sample in samples if not sample.is_subscription]
    senders = {sample.sender for sample in messages}
    if messages and all(sample.envelope for sample in messages):
        is_addressed = any(sample.envelope > 1 for sample in messages)
        if is_addressed and _requesting_end(messages) == listener:
            return "DEALER", "REP"
        is_strict = not is_addressed and all(sample.sender != following.sender for sample, following in pairwise(messages))
        return "REP" if is_strict and not forwards else "ROUTER", "REQ" if is_strict else "DEALER"
    if len(senders) > 1:
        return ("DEALER", "ROUTER") if forwards and _requesting_end(messages) == listener else ("ROUTER", "DEALER")
    if len(messages) == len(samples) and not all(sample.has_topic for sample in messages):
        return UNKNOWN_SOCKET, UNKNOWN_SOCKET
    if listener in senders:
        return "XPUB" if forwards else "PUB", "SUB"
    return "XSUB" if forwards else "SUB", "PUB"


def _requesting_end(messages: list[_MessageSample]) -> Endpoint:
    """A reply follows its request sooner than the next request follows the reply."""
    waits: dict[Endpoint, list[float]] = {}
    for sample, following in pairwise(messages):
        if sample.sender != following.sender:
            waits.setdefault(sample.sender, []).append(following.time - sample.time)
    return min(waits, key=lambda port: sum(waits[port]) / len(waits[port]), default=messages[0].sender)
