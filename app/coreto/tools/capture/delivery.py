"""What each type of socket accepts, and what it drops in silence (ZeroMQ RFC 28, 29, 30 and 31).

Theory of operation. Each end of a connection has a model of its socket. The model gets every message that the socket
sends or receives, in the order of the capture, so it judges a message by the state at that moment. DEALER, PUSH, PULL
and XSUB accept everything. What a socket drops before sending is in no capture: `Publisher.match` says what it would
send. The RFCs leave open what becomes of a wrong envelope and of a second peer; there the model follows libzmq.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import AnyStr

from coreto.tools.capture.message import Host, WireMessage
from coreto.tools.capture.wire.tcp import Stream
from coreto.tools.capture.wire.zmtp import FITTING

TOPICS_MAX, TOPIC_BYTES_MAX = 256, 256
"""With more or longer subscriptions on one connection, the model no longer knows what it carries."""
GIVEN_UP_MAX = 1000
"""Maximum requests of one connection whose late reply is recognised."""
UNKNOWN = "unknown"
"""In place of a cause: the capture does not show whether the socket accepted the message."""


def matches(subscription: AnyStr, first_frame: AnyStr) -> bool:
    """Whether a subscription brings a publication."""
    return first_frame.startswith(subscription)


class Socket:
    """One end of a connection. This class accepts every message."""

    peer: Socket

    def send(self, message: WireMessage) -> None:
        """Take note of a message that the socket has sent."""

    def receive(self, message: WireMessage) -> str:
        """Return why the socket drops a message, an empty string if it accepts it, or `UNKNOWN`."""
        return ""

    def close(self) -> None:
        """Take note that the connection has ended."""

    def discard_unread(self, unanswered: Iterable[WireMessage]) -> None:
        """Take the requests that had no reply when the connection ended."""


class Unseen(Socket):
    """A socket whose handshake was not captured."""

    def receive(self, message: WireMessage) -> str:
        return UNKNOWN


@dataclass(slots=True)
class Askers:
    """The REQ sockets of one program. A capture does not show which of its connections belong to one socket."""

    has_abandoned: bool = False
    """Whether one lost its connection while it waited. That socket then takes a reply from any of its peers."""
    latest: Req | None = None
    """The connection of the program's last request."""


class Req(Socket):
    """Accepts one reply to its latest request. The reply must begin with the envelope of that request: an empty frame,
    after a request id if ZMQ_REQ_CORRELATE is set.

    With ZMQ_REQ_RELAXED, it may time out and ask again. After the requests 1 and 2, it drops the reply to 1 by its id
    (`late_reply`). Without ids it takes that reply for the one to 2, and drops the right one (`displaced_reply`).
    """

    def __init__(self, askers: Askers) -> None:
        self._askers = askers
        self._awaited: tuple[bytes, ...] | None = None
        self._given_up: deque[tuple[bytes, ...]] = deque(maxlen=GIVEN_UP_MAX)
        """The envelopes of earlier requests whose replies may still come."""

    def send(self, message: WireMessage) -> None:
        if self._awaited is not None:
            self._given_up.append(self._awaited)
        self._awaited, self._askers.latest = message.envelope, self

    def receive(self, message: WireMessage) -> str:
        if message.envelope == self._awaited:
            self._awaited = None
            # If the socket has since asked another peer, it has timed out on this one.
            return "" if self._askers.latest is self else UNKNOWN
        if b"" not in message.frames[:-1]:
            return "no_delimiter"
        if self._awaited is None and self._askers.has_abandoned:
            return UNKNOWN
        if message.envelope in self._given_up:
            self._given_up.remove(message.envelope)
            return "late_reply" if len(message.envelope) > 1 else "displaced_reply"
        if self._awaited is None or len(message.envelope) == len(self._awaited):
            return "unasked_reply"
        return "wrong_envelope"

    def close(self) -> None:
        if self._awaited is not None:
            self._askers.has_abandoned = True


class Rep(Socket):
    """Accepts a request that has an empty frame before its data."""

    def receive(self, message: WireMessage) -> str:
        return "" if b"" in message.frames[:-1] else "no_delimiter"

    def discard_unread(self, unanswered: Iterable[WireMessage]) -> None:
        """While the program works on one request, the others wait in a queue that ends with their connection."""
        for request in unanswered:
            request.is_doubtful = not request.dropped


@dataclass(slots=True)
class Peers:
    """The connections of one ROUTER, REP or PAIR socket."""

    hands_over: bool | None
    """Whether ZMQ_ROUTER_HANDOVER is set; None until the traffic has shown it."""
    is_one_socket: bool
    """The connections that a program opens itself may belong to several sockets."""
    first: dict[bytes, Exclusive] = field(default_factory=dict)
    latest: dict[bytes, Exclusive] = field(default_factory=dict)
    """For each routing id, the open connection that holds it without that option, and with it."""


class Exclusive(Socket):
    """ROUTER and REP serve one connection for each routing id, and PAIR one in all. It is the first one, or the latest
    if ZMQ_ROUTER_HANDOVER is set. The others stay open, and are never read."""

    def __init__(self, peers: Peers, routing_id: bytes, host: Host, served: Socket) -> None:
        """`served` judges the messages if the connection is read."""
        self._served = served
        self.peers, self.routing_id, self.host = peers, routing_id, host
        self.rival: Host | None = None
        """The program that was connected with the same routing id as `host`, which is at the other end."""
        self.is_replaced = False
        first = peers.first.setdefault(routing_id, self)
        self.is_second = first is not self
        if self.is_second:
            self.rival = first.host
        if previous := peers.latest.get(routing_id):
            previous.is_replaced, previous.rival = True, previous.rival or host
        peers.latest[routing_id] = self

    def send(self, message: WireMessage) -> None:
        if self.is_second:
            self.peers.hands_over = True
        elif self.is_replaced and self.peers.hands_over is None:
            self.peers.hands_over = False

    def receive(self, message: WireMessage) -> str:
        if (cause := self._served.receive(message)) or self.rival is None:
            return cause
        if not self.peers.is_one_socket or (self.peers.hands_over is None and self.is_second != self.is_replaced):
            return UNKNOWN
        is_ignored = self.is_replaced if self.peers.hands_over else self.is_second
        return "ignored_peer" if is_ignored else ""

    def close(self) -> None:
        for holders in (self.peers.first, self.peers.latest):
            if holders.get(self.routing_id) is self:
                del holders[self.routing_id]

    def discard_unread(self, unanswered: Iterable[WireMessage]) -> None:
        self._served.discard_unread(unanswered)


class Publisher(Socket):
    """PUB and XPUB send a publication only on the connections that have a subscription for it."""

    def __init__(self) -> None:
        self.topics: set[bytes] = set()
        self.is_complete = True

    def match(self, first_frame: bytes) -> bytes | None:
        """Return the longest subscription that brings a publication, or None if the socket would drop it."""
        if first_frame in self.topics:
            return first_frame
        found = None
        for topic in self.topics:
            if matches(topic, first_frame) and (found is None or len(topic) > len(found)):
                found = topic
        return found

    def receive(self, message: WireMessage) -> str:
        if message.pattern != "subscription":
            return "not_a_subscription" if message.receiver_socket == "PUB" else ""
        topic = message.frames[0][1:]
        if message.kind != "subscribe":
            self.topics.discard(topic)
        elif len(self.topics) < TOPICS_MAX and len(topic) <= TOPIC_BYTES_MAX:
            self.topics.add(topic)
        else:
            self.is_complete = False
        return ""


class Sub(Socket):
    """Filters again, so it drops a publication that was under way when it cancelled the subscription."""

    peer: Publisher

    def receive(self, message: WireMessage) -> str:
        if self.peer.match(message.frames[0]) is not None:
            return ""
        return "unsubscribed" if self.peer.is_complete else UNKNOWN


_MODELS: dict[str, type[Socket]] = {"REP": Rep, "PUB": Publisher, "XPUB": Publisher, "SUB": Sub}


class Models:
    """Makes the models, and knows which connections belong to one socket."""

    def __init__(self) -> None:
        self._peers: dict[tuple[Host, str, int], Peers] = {}
        self._askers: dict[Host, Askers] = defaultdict(Askers)

    def open(self, stream: Stream, host: Host, peer: Host, *, listens: bool) -> Socket:
        """Return a model of the socket of `host` that sends on `stream`."""
        kind, other = stream.zmtp.socket, stream.back.zmtp
        if stream.is_late or other.socket not in FITTING.get(kind, ()):
            return Unseen()
        model = Req(self._askers[host]) if kind == "REQ" else _MODELS.get(kind, Socket)()
        if (kind == "PAIR" or (kind in ("ROUTER", "REP") and other.routing_id)) and not stream.is_ended:
            new = Peers(hands_over=None if kind == "ROUTER" else False, is_one_socket=listens and bool(host.address))
            peers = self._peers.setdefault((host, kind, stream.way[1] if listens else 0), new)
            return Exclusive(peers, b"" if kind == "PAIR" else other.routing_id, peer, model)
        return model
