"""Turns the frames on connections into messages with a sender, a receiver and a place in a conversation.

The two socket types say whether a message is a publication, a request or a reply (ZeroMQ RFC 28 and RFC 29). A reply
answers the oldest open request on its connection that has the same envelope. A host *forwards* a message if it sends
the very bytes that it has just received on another connection, as brokers and proxies do.

The *envelope* is the frames up to and including the first empty one; they route the reply. The last frame is the
*body*, and any between are *leading* frames. The *origin* of a forwarded message is the one that its sender had
received. A request through a broker is seen as four messages:

    1  client → broker   request
    2  broker → server   request, origin 1
    3  server → broker   reply to 2
    4  broker → client   reply to 1, origin 3
"""

from collections import OrderedDict, deque
from collections.abc import Callable
from typing import NamedTuple, Protocol

from coreto.projects.tap.delivery import UNKNOWN, SocketModels
from coreto.projects.tap.formats.payloads import Payload, is_word, read_payload, split_topic, write_word
from coreto.projects.tap.formats.protobuf import Protobuf
from coreto.projects.tap.message import Host, Link, TurnCounts, WireMessage
from coreto.projects.tap.wire.network import Flow, write_address
from coreto.projects.tap.wire.tcp import Stream, connection_error
from coreto.projects.tap.wire.zmtp import are_compatible

OPEN_REQUESTS_MAX = 10_000
OPEN_BYTES_MAX = 8 << 20
"""Maximum requests that wait for a reply; beyond this, the oldest are forgotten."""
RECENT_MAX = 4096
RECENT_BYTES_MAX = 2 << 20
"""At least this many of the latest messages are recognised when they are forwarded."""
FORWARDED_SECONDS = 60.0
"""A broker may hold a request until a server connects. The same bytes after this long are a new message."""
HOPS_MAX = 4
"""Maximum hops of one message; the same bytes on a further connection count as a new message."""
LEADING_FRAMES_MAX = 16
"""Maximum frames before the body that are decoded."""
FURTHER_REPLY_SECONDS = 5.0
"""A further reply to the same request follows the previous one within this time."""
POSSIBLE_REQUESTS_MAX = 64
"""Maximum entries in `Direction.possible_requests`."""
LASTING_SECONDS = 1.0
"""A socket that sends, and is closed sooner than this, was opened for a single message."""
EARLY_MESSAGES_MAX = 1000
EARLY_BYTES_MAX = 4 << 20
"""Maximum messages that wait for the handshake of the other direction, if it was captured late or not at all."""
MESSAGE_OVERHEAD_BYTES = 200
"""What a waiting message costs in memory besides its frames."""
BRIEF_SOCKETS = ("REQ", "DEALER", "PUSH", "PUB")
"""The types that programs may open for a single message."""

_PUBLISHING = ("PUB", "XPUB")
_SUBSCRIBING = ("SUB", "XSUB")
_ROUTED = ("REQ", "REP", "DEALER", "ROUTER")
_DELIMITER = (b"",)
_STRICT = ("REQ", "REP")
"""The socket types that must alternate between requests and replies."""
_NO_PAYLOAD = Payload("empty", "")
_SUBSCRIPTIONS = {b"\x01": Payload("empty", "", "subscribe"), b"\x00": Payload("empty", "", "cancel")}


class Observer(Protocol):
    """Receives messages and connection events. Implemented by `Tap` and `SocketSurvey`."""

    def on_message(self, message: WireMessage, direction: Direction) -> None: ...

    def on_connection(self, direction: Direction) -> None: ...

    def on_closed(self, direction: Direction) -> None: ...

    def on_gap(self) -> None:
        """The capture has lost messages."""

    def on_refused(self, flow: Flow) -> None: ...

    def on_broken_off(self, client_stream: Stream) -> None:
        """Get the direction from the end that connects, of a connection whose handshake did not succeed."""


class HostDirectory(Protocol):
    """Identifies the host at each end of a connection."""

    def at(self, address: str, port: int = 0, connection: int = 0) -> Host:
        """Return the host at one end of a connection. `connection` is the connection's number for the end that
        connects, and 0 for the end that listens."""

    def link(self, host: Host, link: Link) -> None: ...


class OwnerFinder(Protocol):
    """Identifies the programs at the ends of a connection, where the `HostDirectory` knows only their address."""

    def awaits_name(self, client_stream: Stream) -> bool:
        """Whether only the first message can show who has opened the connection."""

    def ends(self, client_stream: Stream, first_payloads: list[Payload]) -> tuple[Host, Host]:
        """Return the host that connects, and the one that listens."""


class _Answer(NamedTuple):
    time: float
    request: WireMessage


class Direction:
    """One direction of a connection between two hosts."""

    __slots__ = (
        "is_lost",
        "last_answer",
        "last_reply",
        "last_stamped",
        "listens",
        "model",
        "open_requests",
        "port",
        "possible_requests",
        "receiver",
        "reverse",
        "route",
        "sender",
        "socket",
        "stream",
    )
    reverse: Direction

    def __init__(self, stream: Stream, sender: Host, receiver: Host, models: SocketModels) -> None:
        _source, source_port, _target, target_port = stream.flow
        self.stream = stream
        self.socket = stream.zmtp.socket
        self.listens = _listens(stream)
        """Whether the sender is the end that listens."""
        self.sender = sender
        self.receiver = receiver
        self.port = source_port if self.listens else target_port
        """The port of the end that listens."""
        self.model = models.open(stream, self.sender, self.receiver, listens=self.listens)
        """The socket of the sender."""
        self.route = f"{self.socket}:{self.port}"
        self.open_requests: dict[tuple[bytes, ...], deque[WireMessage]] = {}
        """The requests in this direction that have no reply yet, by envelope."""
        self.possible_requests: deque[WireMessage] | None = None
        """The messages without an empty frame that may turn out to be requests."""
        self.last_answer: _Answer | None = None
        """When the sender, a DEALER or a ROUTER, last replied, and to which request."""
        self.last_reply: Payload | None = None
        """The reply that the sender received last, if its socket is REQ."""
        self.last_stamped: Payload | None = None
        """The latest message of the sender itself that had a Lamport timestamp, if the next must not be lower."""
        self.is_lost: bool | None = None
        """Whether a part of the connection is unknown: bytes could not be read, or an open request was forgotten. While
        it is None, `is_whole` asks the stream."""

    def open_until(self, now: float) -> float:
        return self.stream.ended if self.stream.is_ended else now

    @property
    def is_lasting(self) -> bool:
        """Whether the sender keeps this socket for as long as it runs, judging by a connection that has ended."""
        if self.socket not in BRIEF_SOCKETS:
            return True
        has_timed_out = self.socket == "REQ" and self.last_reply is None
        return self.stream.ended - self.stream.began >= LASTING_SECONDS and not has_timed_out

    @property
    def hangs_up(self) -> bool:
        """Whether the sender has ended the connection by closing a lasting socket."""
        return self.stream.closes and self.is_lasting

    @property
    def is_whole(self) -> bool:
        """Whether all that crossed the connection has been read."""
        is_lost = bool(connection_error(self.stream)) if self.is_lost is None else self.is_lost
        return not is_lost and bool(self.socket and self.reverse.socket)


class Conversations:
    """Gets the frames of all TCP connections (see `ConnectionListener`), and passes messages to the observer."""

    def __init__(
        self,
        hosts: HostDirectory,
        protobuf: Protobuf,
        only_format: str,
        observer: Observer,
        now: Callable[[], float],
        owners: OwnerFinder | None = None,
    ) -> None:
        self._owners = owners
        self.open_requests: OrderedDict[int, tuple[WireMessage, Direction]] = OrderedDict()
        """The requests without a reply, by their number."""
        self._hosts = hosts
        self._protobuf = protobuf
        self._only_format = only_format
        self._observer = observer
        self._now = now
        self._models = SocketModels()
        self._directions: dict[Stream, Direction] = {}
        self._early_messages: dict[Stream, list[tuple[float, list[bytes], int]]] = {}
        """The time, frames and size of each message that came before both socket types of its connection were known."""
        self._early_bytes = 0
        self._waiting_bytes = 0
        """The size of the open requests. Each counts for at most a quarter of `OPEN_BYTES_MAX`, so that one huge
        request cannot displace all others."""
        # The messages that may yet be forwarded, by receiver and content. When the first table is full, it replaces the
        # second and begins empty. That limits the memory without removing messages one by one.
        self._recent_messages: dict[tuple[object, bytes], WireMessage] = {}
        self._older_messages: dict[tuple[object, bytes], WireMessage] = {}
        self._recent_bytes = 0
        self._message_count = 0

    # What happens on connections.

    def on_socket(self, stream: Stream) -> None:
        if stream.reverse.zmtp.socket and stream not in self._directions:
            client_stream = _client_side(stream)
            if not (stream.is_late or are_compatible(stream.zmtp.socket, stream.reverse.zmtp.socket)):
                self._observer.on_broken_off(client_stream)
            elif client_stream in self._early_messages or not (
                self._owners and self._owners.awaits_name(client_stream)
            ):
                self._open_connection(stream)

    def on_message(self, stream: Stream, frames: list[bytes], size: int) -> None:
        direction = self._directions.get(stream)
        if direction is not None:
            self._handle_message(direction, self._now(), frames, size)
            return
        early_messages = self._early_messages.setdefault(stream, [])
        early_messages.append((self._now(), frames, size))
        self._early_bytes += size + MESSAGE_OVERHEAD_BYTES
        is_full = len(early_messages) > EARLY_MESSAGES_MAX or self._early_bytes > EARLY_BYTES_MAX
        has_awaited_name = stream.reverse.zmtp.socket and are_compatible(stream.zmtp.socket, stream.reverse.zmtp.socket)
        if is_full or has_awaited_name:
            self._open_connection(stream)

    def on_gap(self, stream: Stream) -> None:
        """Forget the connection's open requests: the next reply may answer one that was lost."""
        if direction := self._directions.get(stream):
            for either_direction in (direction, direction.reverse):
                for envelope in list(either_direction.open_requests):
                    while self._pop_open_request(either_direction, envelope):
                        pass
        self._observer.on_gap()

    def on_refused(self, flow: Flow) -> None:
        self._observer.on_refused(flow)

    def on_end(self, stream: Stream) -> None:
        if direction := self._directions.get(stream):
            for either_direction in (direction, direction.reverse):
                either_direction.sender.life.on_close(self._now(), hangs_up=either_direction.hangs_up)
                either_direction.model.close()
                either_direction.reverse.model.discard_unread(
                    request for requests in either_direction.open_requests.values() for request in requests
                )
            self._observer.on_closed(direction)
        elif stream.is_ended and not (stream.zmtp.socket and stream.reverse.zmtp.socket):
            client_stream = _client_side(stream)
            if client_stream.zmtp.has_begun:
                self._observer.on_broken_off(client_stream)

    def on_forgotten(self, stream: Stream, error: str) -> None:
        if stream in self._early_messages or stream.reverse in self._early_messages:
            self._open_connection(stream)
        if not stream.is_ended:
            self.on_end(stream)
        for either_stream in (stream, stream.reverse):
            if direction := self._directions.pop(either_stream, None):
                direction.is_lost = bool(error)

    def finish(self) -> None:
        while self._early_messages:
            self._open_connection(next(iter(self._early_messages)))

    def merge_hosts(self, part: Host, host: Host) -> None:
        """Give the connections of `part` to `host`."""
        for direction in self._directions.values():
            if direction.sender is part:
                direction.sender = direction.reverse.receiver = host

    def _ends_of(self, stream: Stream) -> tuple[Host, Host]:
        """Return the sender and the receiver of a stream."""
        client_stream = _client_side(stream)
        if self._owners is None:
            source, source_port, target, target_port = stream.flow
            numbers = (stream.number, 0) if stream is client_stream else (0, stream.number)
            sender = self._hosts.at(write_address(source), source_port, numbers[0])
            return sender, self._hosts.at(write_address(target), target_port, numbers[1])
        first_frames = [frames for _time, frames, _size in self._early_messages.get(client_stream, ())[:1]]
        payloads = [
            read_payload(frame, self._protobuf, self._only_format, "request")
            for frames in first_frames
            for frame in frames[-LEADING_FRAMES_MAX:]
            if frame
        ]
        client, listener = self._owners.ends(client_stream, payloads)
        return (client, listener) if stream is client_stream else (listener, client)

    def _open_connection(self, stream: Stream) -> None:
        """Make both directions of a connection, record it at its hosts, and handle the messages that came early."""
        sender, receiver = self._ends_of(stream)
        forward = Direction(stream, sender, receiver, self._models)
        backward = Direction(stream.reverse, receiver, sender, self._models)
        forward.reverse = backward
        backward.reverse = forward
        forward.model.peer = backward.model
        backward.model.peer = forward.model
        self._directions[stream] = forward
        self._directions[stream.reverse] = backward
        for direction in (forward, backward):
            direction.sender.life.on_connection(self._now(), is_open=not stream.is_ended)
            direction.sender.first_time = direction.sender.first_time or self._now()
            if direction.socket:
                link = Link(
                    direction.socket,
                    direction.listens,
                    direction.port,
                    direction.receiver,
                    direction.reverse.socket,
                    stream.is_late,
                )
                self._hosts.link(direction.sender, link)
        self._observer.on_connection(forward)
        for direction in (forward, backward):
            for time, frames, size in self._early_messages.pop(direction.stream, ()):
                self._early_bytes -= size + MESSAGE_OVERHEAD_BYTES
                self._handle_message(direction, time, frames, size)

    # Messages.

    def _handle_message(self, direction: Direction, time: float, frames: list[bytes], size: int) -> None:
        """Classify and decode one message, ask the models of both sockets what becomes of it, and pass it on."""
        self._message_count += 1
        message = WireMessage(
            number=self._message_count,
            time=time,
            sender=direction.sender,
            receiver=direction.receiver,
            sender_socket=direction.socket,
            receiver_socket=direction.reverse.socket,
            port=direction.port,
            connection=direction.stream.number,
            frames=frames,
            size=size,
            pattern="message",
            body=frames[-1],
            payload=_NO_PAYLOAD,
        )
        if direction.socket in _ROUTED:
            self._classify_request_or_reply(message, direction)
        elif direction.socket in _PUBLISHING:
            self._classify_publication(message, direction)
        elif direction.socket in _SUBSCRIBING and len(frames) == 1 and frames[0][:1] in _SUBSCRIPTIONS:
            message.pattern = "subscription"
            message.body = b""
            message.topic = write_word(frames[0][1:])
            message.payload = _SUBSCRIPTIONS[frames[0][:1]]
        if message.origin is not None:
            origin = message.origin
            message.payload = origin.payload
            origin.was_forwarded = True
            if origin.leading or _has_leading_frames(message):
                self._decode_leading(message)
        elif message.pattern != "subscription":
            self._decode(message, direction)
        direction.model.send(message)
        if cause := direction.reverse.model.receive(message):
            message.is_doubtful = cause == UNKNOWN or not direction.is_whole
            message.dropped = "" if message.is_doubtful else cause
        self._observer.on_message(message, direction)
        if message.receiver_socket == "REQ" and not message.dropped:
            direction.reverse.last_reply = message.payload

    def _decode(self, message: WireMessage, direction: Direction) -> None:
        payload = message.payload = read_payload(message.body, self._protobuf, self._only_format, message.pattern)
        payload.route = direction.route
        if _has_leading_frames(message):
            self._decode_leading(message)
        if not payload.kind and message.pattern == "request":
            frames = message.frames[len(message.envelope) :]
            # The kind is usually the first of several frames, or field 1 of a message whose fields have only numbers.
            has_numbers = payload.format in ("protobuf", "pickle") and type(payload.value) is dict
            if len(frames) > 1:
                first_field = write_word(frames[0])
            else:
                first_field = payload.value.get("1") if has_numbers else ""
            payload.kind = str(first_field) if is_word(first_field) else ""

    def _decode_leading(self, message: WireMessage) -> None:
        start = 1 if message.pattern == "publication" else len(message.envelope)
        frames = message.frames[start:-1][:LEADING_FRAMES_MAX]
        message.leading = tuple(read_payload(frame, self._protobuf, "", message.pattern) for frame in frames)

    def _classify_publication(self, message: WireMessage, direction: Direction) -> None:
        frames = message.frames
        topic, message.body = (frames[0], frames[-1]) if len(frames) > 1 else split_topic(frames[0])
        message.pattern = "publication"
        message.topic = write_word(topic)
        content = topic + message.body
        # The origin is looked for only if the sender could be a proxy, and the message is remembered only if the
        # receiver could be one.
        if direction.listens or direction.socket == "XPUB" or direction.sender.only_relays:
            message.origin = self._find_origin(message, content)
        if not direction.listens or message.receiver_socket == "XSUB" or direction.receiver.only_relays:
            self._remember_as_origin(message, content)

    def _classify_request_or_reply(self, message: WireMessage, direction: Direction) -> None:
        """Set the envelope and the pattern of a message, and the request that it answers or the message that it
        forwards."""
        frames = message.frames
        socket = direction.socket
        peer_socket = message.receiver_socket
        origin = self._find_origin(message, message.body)
        if len(frames) == 2:
            message.envelope = () if frames[0] else _DELIMITER
        elif b"" in frames[:-1]:
            message.envelope = tuple(frames[: frames.index(b"") + 1])
        # A forwarded request is recognised by its bytes. Otherwise a REQ or REP socket at either end decides the
        # pattern. Only between DEALER and ROUTER must it be guessed.
        if origin is not None and socket != "REP" and _forwards_request(message, origin, direction):
            self._classify_forwarded_request(message, origin, direction)
        elif socket in _STRICT or peer_socket in _STRICT:
            message.request = (
                self._pop_open_request(direction.reverse, message.envelope) if direction.reverse.open_requests else None
            )
            is_reply = message.request is not None or socket == "REP" or peer_socket == "REQ"
            message.pattern = "reply" if is_reply else "request"
        else:
            self._classify_between_dealer_and_router(message, direction)
        if message.pattern == "request":
            self._add_open_request(message, direction)
        elif origin is not None and origin.pattern == "reply" and message.request and message.request.was_forwarded:
            message.origin = origin
        self._remember_as_origin(message, message.body)

    def _classify_forwarded_request(self, message: WireMessage, origin: WireMessage, direction: Direction) -> None:
        message.pattern = "request"
        message.origin = origin
        origin.pattern = "request"
        if not message.envelope:
            message.envelope = tuple(message.frames[: -len(origin.parts)])
        if message.receiver_socket != "REP" and direction.socket == "ROUTER":
            direction.receiver.brokers.add((direction.sender, direction.port))
            # The receiver is a worker. What it has sent before, such as READY, asked for work and gets no other reply.
            while direction.reverse.open_requests:
                self._pop_open_request(direction.reverse, next(iter(direction.reverse.open_requests)))

    def _classify_between_dealer_and_router(self, message: WireMessage, direction: Direction) -> None:
        """Decide whether a message between DEALER and ROUTER sockets is a request, a reply or neither."""
        request = self._pop_request_answered_by(message, direction.reverse)
        # Between a broker and its worker, only what the broker forwards is a request. The rest may be READY or a
        # heartbeat.
        is_worker_line = (direction.receiver, direction.port) in direction.sender.brokers
        is_worker_line = is_worker_line or (direction.sender, direction.port) in direction.receiver.brokers
        if not (is_worker_line or message.envelope):
            request = self._count_turn(message, direction, request)
        last_answer = direction.last_answer
        if request is not None:
            message.pattern = "reply"
            message.request = request
            message.envelope = request.envelope
            direction.last_answer = _Answer(message.time, request)
        # It answers no open request. So it is neither, a new request, or one more reply to the last request.
        elif is_worker_line or not message.envelope:
            return
        elif last_answer is None or direction.socket != "ROUTER" or last_answer.request.envelope != message.envelope:
            message.pattern = "request"
        elif message.time - last_answer.time <= FURTHER_REPLY_SECONDS:
            message.pattern = "reply"
            message.request = last_answer.request
            direction.last_answer = _Answer(message.time, last_answer.request)

    def _pop_request_answered_by(self, message: WireMessage, request_direction: Direction) -> WireMessage | None:
        """Remove and return the open request that a message answers."""
        frames = message.frames
        if message.envelope:
            possible_envelopes = [message.envelope]
        else:
            # Without an empty frame, the end of the envelope is not marked: try the first two frames, one, and none.
            possible_envelopes = [tuple(frames[:-1][:length]) for length in (2, 1, 0)]
        for envelope in possible_envelopes:
            if (requests := request_direction.open_requests.get(envelope)) is not None:
                # A worker's heartbeat lacks the client's address, which a second empty frame sets apart.
                is_addressed = requests[0].origin is not None and requests[0].frames[:-1].count(b"") > 1
                return (
                    None
                    if is_addressed and frames.count(b"") < 2
                    else self._pop_open_request(request_direction, envelope)
                )
        return None

    def _count_turn(
        self, message: WireMessage, direction: Direction, request: WireMessage | None
    ) -> WireMessage | None:
        """Count a message without an empty frame, and return the request that it answers, if any.

        `request` is the open request that it is already known to answer. A DEALER's message is otherwise only a
        possible request, until the ROUTER has been seen to answer most such messages.
        """
        router = direction if direction.socket == "ROUTER" else direction.reverse
        if router.socket != "ROUTER" or router.reverse.socket != "DEALER" or (request and direction is not router):
            return request
        host = router.sender
        turns = host.turns.get(direction.port) or host.turns.setdefault(direction.port, TurnCounts())
        # From the DEALER: a request if the ROUTER usually answers and no earlier message waits; else a possible one.
        if direction is not router:
            turns.dealer_messages += 1
            if turns.alternate(host.life.connections) and not direction.possible_requests:
                message.pattern = "request"
            else:
                direction.possible_requests = direction.possible_requests or deque(maxlen=POSSIBLE_REQUESTS_MAX)
                direction.possible_requests.append(message)
            return None
        # From the ROUTER: it may answer the oldest possible request, which then becomes a real one.
        turns.answered += bool(request or direction.reverse.possible_requests)
        if request or not direction.reverse.possible_requests:
            return request
        candidate = direction.reverse.possible_requests.popleft()
        if candidate.pattern != "request" and not turns.alternate(host.life.connections):
            direction.reverse.possible_requests.clear()
            return None
        candidate.pattern = "request"
        candidate.answered = True
        return candidate

    def _add_open_request(self, request: WireMessage, direction: Direction) -> None:
        direction.open_requests.setdefault(request.envelope, deque()).append(request)
        self.open_requests[request.number] = request, direction
        self._waiting_bytes += min(request.size, OPEN_BYTES_MAX // 4)
        while len(self.open_requests) > OPEN_REQUESTS_MAX or self._waiting_bytes > OPEN_BYTES_MAX:
            oldest, oldest_direction = next(iter(self.open_requests.values()))
            self._pop_open_request(oldest_direction, oldest.envelope)
            oldest.answered = False  # `_pop_open_request` has set it, but this request is only forgotten
            oldest_direction.is_lost = True

    def _pop_open_request(self, direction: Direction, envelope: tuple[bytes, ...]) -> WireMessage | None:
        """Remove the oldest open request with this envelope, and return it."""
        requests = direction.open_requests.get(envelope)
        if requests is None:
            return None
        request = requests.popleft()
        if not requests:
            del direction.open_requests[envelope]
        del self.open_requests[request.number]
        self._waiting_bytes -= min(request.size, OPEN_BYTES_MAX // 4)
        request.answered = True
        return request

    def _find_origin(self, message: WireMessage, content: bytes) -> WireMessage | None:
        """Return the message with this content that the sender has lately received on another connection, or None."""
        sender = message.sender
        if sender.is_socket and message.sender_socket in _STRICT:
            return None
        # A host that is a single socket of an unknown program may forward what any other such host has received. So
        # they all share the key None.
        key = (None if sender.is_socket else sender, content)
        origin = self._recent_messages.get(key) or self._older_messages.get(key)
        if origin is None or origin.connection == message.connection or message.time - origin.time > FORWARDED_SECONDS:
            return None
        has_same_pattern = (origin.pattern == "publication") == (message.pattern == "publication")
        return origin if has_same_pattern and origin.author is not message.sender and origin.hops < HOPS_MAX else None

    def _remember_as_origin(self, message: WireMessage, content: bytes) -> None:
        """Keep a message, so that `_find_origin` recognises it if its receiver passes it on."""
        receiver = message.receiver
        if receiver.is_socket and message.receiver_socket in _STRICT:
            return
        key = (None if receiver.is_socket else receiver, content)
        if message.pattern == "publication" and (
            equal_message := self._recent_messages.get(key) or self._older_messages.get(key)
        ):
            equal_message.was_forwarded = True  # which of two equal messages is passed on cannot be seen
        self._recent_messages[key] = message
        self._recent_bytes += len(content) + min(message.size, RECENT_BYTES_MAX)
        if len(self._recent_messages) > RECENT_MAX or self._recent_bytes > RECENT_BYTES_MAX * 2:
            self._older_messages = self._recent_messages
            self._recent_messages = {}
            self._recent_bytes = 0


def _has_leading_frames(message: WireMessage) -> bool:
    """Whether there are frames between the envelope or the topic and the body."""
    topic_frames = 1 if message.pattern == "publication" else 0
    return len(message.frames) > len(message.envelope) + topic_frames + 1


def _client_side(stream: Stream) -> Stream:
    """Return the direction from the end that connects."""
    return stream.reverse if _listens(stream) else stream


def _listens(stream: Stream) -> bool:
    """Whether the sender is the end that listens."""
    if stream.connects is None:
        # The SYN was not captured. Systems take the ports of outgoing connections from the top of the range.
        return stream.flow.source_port < stream.flow.target_port
    return not stream.connects


def _forwards_request(message: WireMessage, origin: WireMessage, direction: Direction) -> bool:
    """Whether a message passes on the request `origin`, whose body it has.

    Equal bodies alone do not prove that. If two clients send "ping" to a server that echoes, its reply to one has the
    body of the other's request. It is a reply, because its own connection has an open request with that body.
    """
    if origin.answered or origin.pattern == "reply":
        return False
    if origin.pattern == "message":
        is_dealer_to_router = origin.sender_socket == "DEALER" and origin.receiver_socket == "ROUTER"
        # A broker sends it on through a DEALER, or with the client's address as a further frame. A ROUTER that repeats
        # it unchanged to all its peers is a chat relay, and expects no answer.
        return is_dealer_to_router and (direction.socket == "DEALER" or len(message.frames) > len(origin.frames))
    open_requests = direction.reverse.open_requests.get(message.envelope)
    return direction.socket != "ROUTER" or not open_requests or open_requests[0].body != message.body
