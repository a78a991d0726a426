"""Turns the frames on connections into messages with a sender, a receiver and a place in a conversation.

Theory of operation. The two socket types say whether a message is a publication, a request or a reply (ZeroMQ RFC 28
and RFC 29). A reply answers the oldest open request on its connection that has the same envelope. A host *passes a
message on* if it sends the very bytes that it has just received on another connection, as brokers and proxies do.

Between DEALER and ROUTER either end may speak first. What a broker passes on to a worker is a request, whatever the
worker said before. A request may get several replies. Without an empty frame, messages are requests and replies only
where they alternate (`Turns`).
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Callable
from typing import Protocol

from coreto.tools.capture.delivery import UNKNOWN, Models
from coreto.tools.capture.formats.payloads import Payload, is_word, read_payload, split_topic, write_word
from coreto.tools.capture.formats.protobuf import Protobuf
from coreto.tools.capture.message import Host, Link, Turns, WireMessage
from coreto.tools.capture.wire.network import Way, write_address
from coreto.tools.capture.wire.tcp import Stream, trouble_of
from coreto.tools.capture.wire.zmtp import fit

OPEN_MAX, OPEN_BYTES_MAX = 10_000, 8 << 20
"""Maximum requests that wait for a reply; beyond this, the oldest are forgotten."""
RECENT_MAX, RECENT_BYTES_MAX = 4096, 2 << 20
"""At least this many of the latest messages are recognised when they are passed on."""
PASSED_SECONDS = 60.0
HOPS_MAX = 4
LEADING_MAX = 16
"""Maximum frames before the body that are decoded."""
FURTHER_SECONDS = 5.0
"""A further reply to the same request follows the previous one within this time."""
UNSURE_MAX = 64
"""Maximum messages of one connection that wait to turn out requests."""
EARLY_MAX, EARLY_BYTES_MAX = 1000, 4 << 20
"""Maximum messages that wait for the handshake of the other direction, if it was captured late or not at all."""

_PUBLISHING, _SUBSCRIBING = ("PUB", "XPUB"), ("SUB", "XSUB")
_ROUTED = ("REQ", "REP", "DEALER", "ROUTER")
_DELIMITER = (b"",)
_STRICT = ("REQ", "REP")
_NO_PAYLOAD = Payload("empty", "")
_SUBSCRIPTIONS = {b"\x01": Payload("empty", "", "subscribe"), b"\x00": Payload("empty", "", "cancel")}


class Observer(Protocol):
    """Gets the messages, and what happens to connections."""

    def on_message(self, message: WireMessage, side: Side) -> None: ...

    def on_connection(self, side: Side) -> None: ...

    def on_closed(self, side: Side) -> None: ...

    def on_refused(self, way: Way) -> None: ...

    def on_broken_off(self, asking: Stream) -> None:
        """Get the direction from the end that connects, of a connection whose handshake did not succeed."""


class Hosts(Protocol):
    """Knows who is at the end of a connection."""

    def at(self, address: str, port: int = 0, connection: int = 0) -> Host:
        """`connection` is its number, or 0 for the end that listens."""

    def link(self, host: Host, link: Link) -> None: ...


class Side:
    """One direction of a connection between two hosts."""

    __slots__ = (
        "back",
        "is_lost",
        "last_answer",
        "last_reply",
        "last_stamped",
        "listens",
        "model",
        "open",
        "port",
        "receiver",
        "sender",
        "socket",
        "stream",
        "unsure",
        "way",
    )  # fmt: skip
    back: Side

    def __init__(self, stream: Stream, hosts: Hosts, models: Models) -> None:
        source, source_port, target, target_port = stream.way
        self.stream = stream
        self.socket = stream.zmtp.socket
        self.listens = _listens(stream)
        self.sender = hosts.at(write_address(source), source_port, 0 if self.listens else stream.number)
        self.receiver = hosts.at(write_address(target), target_port, stream.number if self.listens else 0)
        self.port = source_port if self.listens else target_port
        self.model = models.open(stream, self.sender, self.receiver, listens=self.listens)
        """The socket of the sender."""
        self.way = f"{self.socket}:{self.port}"
        self.open: dict[tuple[bytes, ...], deque[WireMessage]] = {}
        """The requests in this direction that have no reply yet, by envelope."""
        self.unsure: deque[WireMessage] | None = None
        """The messages without an empty frame that may turn out to be requests."""
        self.last_answer: tuple[float, WireMessage] | None = None
        """When the sender, a DEALER or a ROUTER, last replied, and to which request."""
        self.last_reply: Payload | None = None
        """The reply that the sender received last, if its socket is REQ."""
        self.last_stamped: Payload | None = None
        """The latest message of the sender itself that had a Lamport value."""
        self.is_lost: bool | None = None
        """Whether bytes of the connection could not be read; None as long as more may come."""

    def open_until(self, now: float) -> float:
        return self.stream.ended if self.stream.is_ended else now

    @property
    def is_whole(self) -> bool:
        """Whether all that crossed the connection has been read."""
        is_lost = bool(trouble_of(self.stream)) if self.is_lost is None else self.is_lost
        return not is_lost and bool(self.socket and self.back.socket)


class Conversations:
    """Listens to the TCP connections, and passes messages to the observer."""

    def __init__(
        self, hosts: Hosts, protobuf: Protobuf, only_format: str, observer: Observer, now: Callable[[], float]
    ) -> None:
        self.waiting: OrderedDict[int, tuple[WireMessage, Side]] = OrderedDict()
        """The requests without a reply, by their number."""
        self._hosts = hosts
        self._protobuf = protobuf
        self._only_format = only_format
        self._observer = observer
        self._now = now
        self._models = Models()
        self._sides: dict[Stream, Side] = {}
        self._early: dict[Stream, list[tuple[float, list[bytes], int]]] = {}
        self._early_bytes = 0
        self._waiting_bytes = 0
        self._recent: dict[tuple[object, bytes], WireMessage] = {}
        self._older: dict[tuple[object, bytes], WireMessage] = {}
        self._recent_bytes = 0
        self._count = 0

    # What happens on connections.

    def on_socket(self, stream: Stream) -> None:
        if stream.back.zmtp.socket and stream not in self._sides:
            if stream.is_late or fit(stream.zmtp.socket, stream.back.zmtp.socket):
                self._open(stream)
            else:
                self._observer.on_broken_off(stream.back if _listens(stream) else stream)

    def on_message(self, stream: Stream, frames: list[bytes], size: int) -> None:
        side = self._sides.get(stream)
        if side is not None:
            self._take(side, self._now(), frames, size)
            return
        early = self._early.setdefault(stream, [])
        early.append((self._now(), frames, size))
        self._early_bytes += size + 200
        if len(early) > EARLY_MAX or self._early_bytes > EARLY_BYTES_MAX:
            self._open(stream)

    def on_refused(self, way: Way) -> None:
        self._observer.on_refused(way)

    def on_end(self, stream: Stream) -> None:
        if side := self._sides.get(stream):
            for one in (side, side.back):
                one.sender.connections -= 1
                one.sender.ended = self._now()
                one.model.close()
                one.back.model.discard_unread(request for requests in one.open.values() for request in requests)
            self._observer.on_closed(side)
        elif stream.is_ended and not (stream.zmtp.socket and stream.back.zmtp.socket):
            asking = stream.back if _listens(stream) else stream
            if asking.zmtp.has_begun:
                self._observer.on_broken_off(asking)

    def on_forgotten(self, stream: Stream, trouble: str) -> None:
        if stream in self._early or stream.back in self._early:
            self._open(stream)
        if not stream.is_ended:
            self.on_end(stream)
        for one in (stream, stream.back):
            if side := self._sides.pop(one, None):
                side.is_lost = bool(trouble)

    def finish(self) -> None:
        while self._early:
            self._open(next(iter(self._early)))

    def _open(self, stream: Stream) -> None:
        side, back = Side(stream, self._hosts, self._models), Side(stream.back, self._hosts, self._models)
        side.back, back.back = back, side
        side.model.peer, back.model.peer = back.model, side.model
        self._sides[stream], self._sides[stream.back] = side, back
        for one in (side, back):
            if one.sender.ended and not one.sender.connections:
                one.sender.away = one.sender.ended, self._now()
            one.sender.connections += not stream.is_ended
            one.sender.first_time = one.sender.first_time or self._now()
            if one.socket:
                link = Link(one.socket, one.listens, one.port, one.receiver, one.back.socket, stream.is_late)
                self._hosts.link(one.sender, link)
        self._observer.on_connection(side)
        for one in (side, back):
            for time, frames, size in self._early.pop(one.stream, ()):
                self._early_bytes -= size + 200
                self._take(one, time, frames, size)

    # Messages.

    def _take(self, side: Side, time: float, frames: list[bytes], size: int) -> None:
        self._count += 1
        message = WireMessage(
            self._count, time, side.sender, side.receiver, side.socket, side.back.socket, side.port,
            side.stream.number, frames, size, "message", frames[-1], _NO_PAYLOAD,
        )  # fmt: skip
        if side.socket in _ROUTED:
            self._route(message, side)
        elif side.socket in _PUBLISHING:
            self._publish(message, side)
        elif side.socket in _SUBSCRIBING and len(frames) == 1 and frames[0][:1] in _SUBSCRIPTIONS:
            message.pattern, message.body, message.topic = "subscription", b"", write_word(frames[0][1:])
            message.payload = _SUBSCRIPTIONS[frames[0][:1]]
        if message.origin is not None:
            origin = message.origin
            message.payload, origin.passed = origin.payload, True
            if origin.leading or len(frames) > len(message.envelope) + 1 + (message.pattern == "publication"):
                self._decode_leading(message)
        elif message.pattern != "subscription":
            self._decode(message, side)
        side.model.send(message)
        if cause := side.back.model.receive(message):
            message.is_doubtful = cause == UNKNOWN or not side.is_whole
            message.dropped = "" if message.is_doubtful else cause
        self._observer.on_message(message, side)
        if message.receiver_socket == "REQ" and not message.dropped:
            side.back.last_reply = message.payload

    def _decode(self, message: WireMessage, side: Side) -> None:
        payload = message.payload = read_payload(message.body, self._protobuf, self._only_format, message.pattern)
        payload.way = side.way
        if len(message.frames) > len(message.envelope) + 1 + (message.pattern == "publication"):
            self._decode_leading(message)
        if not payload.kind and message.pattern == "request":
            frames = message.frames[len(message.envelope) :]
            # The first of several frames, or the first field of a message without names, usually says what it is for.
            has_numbers = payload.format in ("protobuf", "pickle") and type(payload.value) is dict
            first = write_word(frames[0]) if len(frames) > 1 else has_numbers and payload.value.get("1")
            payload.kind = str(first) if is_word(first) else ""

    def _decode_leading(self, message: WireMessage) -> None:
        frames = message.frames[1 if message.pattern == "publication" else len(message.envelope) : -1][:LEADING_MAX]
        message.leading = tuple(read_payload(frame, self._protobuf, "", message.pattern) for frame in frames)

    def _publish(self, message: WireMessage, side: Side) -> None:
        frames = message.frames
        topic, message.body = (frames[0], frames[-1]) if len(frames) > 1 else split_topic(frames[0])
        message.pattern, message.topic = "publication", write_word(topic)
        whole = topic + message.body
        if side.listens or side.socket == "XPUB" or side.sender.only_relays:
            message.origin = self._origin(message, whole)
        if not side.listens or message.receiver_socket == "XSUB" or side.receiver.only_relays:
            self._remember(message, whole)

    def _route(self, message: WireMessage, side: Side) -> None:
        frames, socket, peer_socket = message.frames, side.socket, message.receiver_socket
        origin = self._origin(message, message.body)
        if len(frames) == 2:
            message.envelope = () if frames[0] else _DELIMITER
        elif b"" in frames[:-1]:
            message.envelope = tuple(frames[: frames.index(b"") + 1])
        if origin is not None and socket != "REP" and _is_work(message, origin, side):
            self._pass_request(message, origin, side)
        elif socket in _STRICT or peer_socket in _STRICT:
            message.request = self._settle(side.back, message.envelope) if side.back.open else None
            is_reply = message.request is not None or socket == "REP" or peer_socket == "REQ"
            message.pattern = "reply" if is_reply else "request"
        else:
            self._route_freely(message, side)
        if message.pattern == "request":
            self._await(message, side)
        elif origin is not None and origin.pattern == "reply" and message.request and message.request.passed:
            message.origin = origin
        self._remember(message, message.body)

    def _pass_request(self, message: WireMessage, origin: WireMessage, side: Side) -> None:
        message.pattern, message.origin, origin.pattern = "request", origin, "request"
        if not message.envelope:
            message.envelope = tuple(message.frames[: -len(origin.parts)])
        if message.receiver_socket != "REP" and side.socket == "ROUTER":
            side.receiver.works_for.add((side.sender, side.port))
            while side.back.open:  # it has asked for work, and this is the answer
                self._settle(side.back, next(iter(side.back.open)))

    def _route_freely(self, message: WireMessage, side: Side) -> None:
        """Find the place of a message between DEALER and ROUTER sockets."""
        request = self._asked_with(message, side.back)
        is_worker_line = (side.receiver, side.port) in side.sender.works_for
        is_worker_line = is_worker_line or (side.sender, side.port) in side.receiver.works_for
        if not (is_worker_line or message.envelope):
            request = self._take_turn(message, side, request)
        last = side.last_answer
        if request is not None:
            message.pattern, message.request, message.envelope = "reply", request, request.envelope
            side.last_answer = message.time, request
        elif is_worker_line or not message.envelope:
            return
        elif last is None or side.socket != "ROUTER" or last[1].envelope != message.envelope:
            message.pattern = "request"
        elif message.time - last[0] <= FURTHER_SECONDS:
            message.pattern, message.request, side.last_answer = "reply", last[1], (message.time, last[1])

    def _asked_with(self, message: WireMessage, asking: Side) -> WireMessage | None:
        """Settle and return the open request that a message answers."""
        frames = message.frames
        for envelope in [message.envelope] if message.envelope else (tuple(frames[:-1][:n]) for n in (2, 1, 0)):
            if (requests := asking.open.get(envelope)) is not None:
                # A worker's heartbeat lacks the client's address, which a second empty frame sets apart.
                is_addressed = requests[0].origin is not None and requests[0].frames[:-1].count(b"") > 1
                return None if is_addressed and frames.count(b"") < 2 else self._settle(asking, envelope)
        return None

    def _take_turn(self, message: WireMessage, side: Side, request: WireMessage | None) -> WireMessage | None:
        """Count a message without an empty frame; return the one that it answers. `request` is known to be open."""
        router = side if side.socket == "ROUTER" else side.back
        if router.socket != "ROUTER" or router.back.socket != "DEALER" or (request and side is not router):
            return request
        host = router.sender
        turns = host.turns.get(side.port) or host.turns.setdefault(side.port, Turns())
        if side is not router:
            turns.asked += 1
            if turns.alternate(host.connections) and not side.unsure:
                message.pattern = "request"
            else:
                side.unsure = side.unsure or deque(maxlen=UNSURE_MAX)
                side.unsure.append(message)
            return None
        turns.answered += bool(request or side.back.unsure)
        if request or not side.back.unsure:
            return request
        asked = side.back.unsure.popleft()
        if asked.pattern != "request" and not turns.alternate(host.connections):
            side.back.unsure.clear()
            return None
        asked.pattern, asked.answered = "request", True
        return asked

    def _await(self, request: WireMessage, side: Side) -> None:
        side.open.setdefault(request.envelope, deque()).append(request)
        self.waiting[request.number] = request, side
        self._waiting_bytes += min(request.size, OPEN_BYTES_MAX // 4)
        while len(self.waiting) > OPEN_MAX or self._waiting_bytes > OPEN_BYTES_MAX:
            oldest, its_side = next(iter(self.waiting.values()))
            self._settle(its_side, oldest.envelope)
            oldest.answered, its_side.is_lost = False, True

    def _settle(self, side: Side, envelope: tuple[bytes, ...]) -> WireMessage | None:
        """Remove the oldest open request with this envelope, and return it."""
        requests = side.open.get(envelope)
        if requests is None:
            return None
        request = requests.popleft()
        if not requests:
            del side.open[envelope]
        del self.waiting[request.number]
        self._waiting_bytes -= min(request.size, OPEN_BYTES_MAX // 4)
        request.answered = True
        return request

    def _origin(self, message: WireMessage, content: bytes) -> WireMessage | None:
        sender = message.sender
        if sender.is_socket and message.sender_socket in _STRICT:
            return None
        key = (None if sender.is_socket else sender, content)  # all loose sockets may belong to one program
        origin = self._recent.get(key) or self._older.get(key)
        if origin is None or origin.connection == message.connection or message.time - origin.time > PASSED_SECONDS:
            return None
        is_alike = (origin.pattern == "publication") == (message.pattern == "publication")
        return origin if is_alike and origin.author is not message.sender and origin.hops < HOPS_MAX else None

    def _remember(self, message: WireMessage, content: bytes) -> None:
        receiver = message.receiver
        if receiver.is_socket and message.receiver_socket in _STRICT:
            return
        key = (None if receiver.is_socket else receiver, content)
        if message.pattern == "publication" and (twin := self._recent.get(key) or self._older.get(key)):
            twin.passed = True  # which of two equal messages is passed on cannot be seen
        self._recent[key] = message
        self._recent_bytes += len(content) + (message.size if message.size < RECENT_BYTES_MAX else RECENT_BYTES_MAX)
        if len(self._recent) > RECENT_MAX or self._recent_bytes > RECENT_BYTES_MAX * 2:
            self._older, self._recent, self._recent_bytes = self._recent, {}, 0


def _listens(stream: Stream) -> bool:
    """Without the SYN: systems take the ports of outgoing connections from the top of the range."""
    return stream.way[1] < stream.way[3] if stream.connects is None else not stream.connects


def _is_work(message: WireMessage, origin: WireMessage, side: Side) -> bool:
    """Whether a message passes a request on. A server that echoes equal requests of two clients passes nothing on."""
    if origin.answered or origin.pattern == "reply":
        return False
    if origin.pattern == "message":
        is_asked = origin.sender_socket == "DEALER" and origin.receiver_socket == "ROUTER"
        # Only a broker puts an address in front; a relay that tells everybody expects no answer.
        return is_asked and (side.socket == "DEALER" or len(message.frames) > len(origin.frames))
    own = side.back.open.get(message.envelope)
    return side.socket != "ROUTER" or not own or own[0].body != message.body
