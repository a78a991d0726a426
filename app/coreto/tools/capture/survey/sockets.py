"""Reads a capture socket by socket, and collects what suggests that two sockets belong to one program.

Theory of operation. A message whose Lamport value its own socket cannot explain continues the value that another socket
of its program has just sent or received: that is a *vote* for that socket. Without a clock, a message votes for the
sockets that are working on a request at that moment. A subscription votes for the socket that has just carried its
topic. Two sockets that talk to each other, even through a broker, are different programs.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from coreto.tools.capture.conversations import Conversations, Side
from coreto.tools.capture.corrections import Corrections
from coreto.tools.capture.formats.payloads import WORD_MAX, leaves
from coreto.tools.capture.formats.protobuf import Protobuf
from coreto.tools.capture.layout import Layout, Place
from coreto.tools.capture.meaning.lamport import SAMPLE_MAX, Lamport
from coreto.tools.capture.message import Host, Link, WireMessage
from coreto.tools.capture.wire.network import Way, read_segments, write_address
from coreto.tools.capture.wire.tcp import Connections, Stream
from coreto.tools.capture.wire.zmtp import UNKNOWN_SOCKET

SOCKETS_MAX = 20_000
LOOKED_MAX = 80
"""Maximum messages of one socket that are looked at."""
ACTIVE_MAX = 64
"""Only this many sockets, those that were used last, can get a vote."""
TOPICS_MAX = 16
CLOCK_STEP = 2
"""The most that a clock rises between two events: by one on receiving, as in textbooks, and by one on sending."""
WORK_SECONDS, TOPIC_SECONDS = 0.05, 1.0
"""How long after its reply a socket counts as working, and how long after carrying a topic."""
RETRY_SECONDS = 0.5
"""A connection that follows a refusal this soon is a retry, and does not show when its program started."""


@dataclass(eq=False, repr=False, slots=True)
class Socket:
    """A socket that listens, or one connection of a socket that connects."""

    place: Place
    address: str
    kind: str = UNKNOWN_SOCKET
    peer: Host | None = None
    """What it connects to; None if it listens."""
    began: float = 0.0
    shows_start: bool = False
    ended: float = float("inf")
    closes: bool = False
    sent: int = 0
    """Its own messages, without those that it passes on."""
    words: dict[str, str | None] = field(default_factory=dict)
    """The value of each field, or None if it has varied."""
    kinds: set[str] = field(default_factory=set)
    topics: set[str] = field(default_factory=set)
    tries: int = 0
    votes: Counter[Socket] = field(default_factory=Counter)
    conflicts: Counter[Socket] = field(default_factory=Counter)
    """How often another socket had already sent the Lamport value of one of its messages."""
    strangers: set[Socket] = field(default_factory=set)
    relays: set[Socket] = field(default_factory=set)
    """The sockets whose messages it passes on, or that pass on its messages."""
    stamp_sent: int = -1
    stamp_known: int = -1
    last_time: float = 0.0
    last_body: bytes = b""
    owes: bool = False
    """Whether it has received a request since its last reply."""
    answers: bool = False

    @property
    def listens(self) -> bool:
        return self.peer is None


class Sockets:
    """Stands in for the hosts and for the tap during the survey."""

    def __init__(self, layout: Layout, machines: Mapping[str, str], protobuf: Protobuf, told: Corrections) -> None:
        self.of: dict[Host, Socket] = {}
        self._machines = machines
        self._hosts: dict[Place, Host] = {}
        self._lamport = Lamport(told.lamport)
        self._held: list[WireMessage] | None = []
        """The first messages, which wait until the Lamport field is known."""
        self._held_bytes = 0
        self._active: dict[Socket, None] = {}
        self._arrived: deque[tuple[Socket, bytes]] = deque(maxlen=8)
        self._refused: dict[int, float] = {}
        self._conversations = Conversations(self, protobuf, told.format, self, lambda: self._connections.now)
        self._connections: Connections = Connections(self._conversations, layout.late.get)

    def read(self, pieces: Iterable[tuple[bytes, int]]) -> None:
        read_segments(pieces, self._connections.take)
        self._conversations.finish()
        self._release()

    # What the conversations ask and report.

    def at(self, address: str, port: int = 0, connection: int = 0) -> Host:
        machine = self._machines.get(address) if len(self.of) < SOCKETS_MAX else None
        place = (machine, port, connection) if machine else (address if len(self._hosts) < SOCKETS_MAX else "", 0, 0)
        if (host := self._hosts.get(place)) is None:
            host = self._hosts[place] = Host(address, address, is_socket=bool(machine))
            if machine:
                self.of[host] = Socket(place, address, began=self._connections.now)
        return host

    def link(self, host: Host, link: Link) -> None:
        if socket := self.of.get(host):
            socket.kind = link.socket
            socket.peer = None if link.listens else link.peer

    def on_connection(self, side: Side) -> None:
        asker = side.back if side.listens else side
        if socket := self.of.get(asker.sender):
            socket.peer, socket.began = asker.receiver, asker.stream.began
            is_retry = socket.began - self._refused.get(side.port, 0.0) < RETRY_SECONDS
            socket.shows_start = not (is_retry or asker.stream.is_late)
            self._estrange(socket, self.of.get(asker.receiver))

    def on_closed(self, side: Side) -> None:
        for one in (side, side.back):
            if not one.listens and (socket := self.of.get(one.sender)):
                socket.ended, socket.closes = self._connections.now, one.stream.closes

    def on_refused(self, way: Way) -> None:
        if write_address(way[2]) in self._machines:
            self._refused[way[3]] = self._connections.now

    def on_broken_off(self, asking: Stream) -> None:
        address = write_address(asking.way[2])
        if asking.back.zmtp.socket and (socket := self.of.get(self.at(address, asking.way[3]))):
            socket.kind = asking.back.zmtp.socket

    def on_message(self, message: WireMessage, side: Side) -> None:
        if self._held is None:
            self._look_at(message)
            return
        if message.origin is None and message.pattern != "subscription":
            self._lamport.add(
                message.sender, message.payload, message.request.payload if message.request else side.last_reply
            )
        self._held.append(message)
        self._held_bytes += message.size
        if len(self._held) >= SAMPLE_MAX or self._held_bytes > 16 << 20:
            self._release()

    # Evidence.

    def _release(self) -> None:
        held, self._held = self._held or [], None
        self._lamport.infer()
        for message in held:
            self._look_at(message)

    def _look_at(self, message: WireMessage) -> None:
        sender, receiver = self.of.get(message.sender), self.of.get(message.receiver)
        if message.pattern == "subscription":
            if sender is not None and sender.kind == "SUB":
                self._on_subscription(message, sender)
            return
        found = self._lamport.read(message.payload)
        stamp = found[1] if found and found[1] else -1
        if sender is not None:
            self._on_sent(message, sender, stamp)
        if receiver is not None:
            self._use(receiver, message)
            receiver.stamp_known = max(receiver.stamp_known, stamp)
            receiver.owes |= message.pattern == "request"
            if receiver.listens:
                self._arrived.append((receiver, message.body))
            if message.pattern != "publication":
                self._estrange(receiver, self.of.get(message.author))
            elif len(receiver.topics) < TOPICS_MAX and not receiver.shows_start:
                receiver.topics.add(message.topic)

    def _on_sent(self, message: WireMessage, sender: Socket, stamp: int) -> None:
        if message.origin is not None and sender.listens:
            if (inlet := self.of.get(message.origin.receiver)) and inlet.listens and inlet is not sender:
                sender.relays.add(inlet)
                inlet.relays.add(sender)
        else:
            sender.sent += 1
            if sender.sent <= LOOKED_MAX:
                _note_words(message, sender)
                self._vote(message, sender, stamp)
                if sender.listens and len(body := message.body) > 16:  # a broker may wrap what it passes on
                    sender.relays |= {
                        inlet for inlet, got in self._arrived if inlet is not sender and body in got and body != got
                    }
            if stamp >= 0:
                sender.stamp_sent = sender.stamp_known = stamp
        if message.pattern == "reply":
            sender.owes, sender.answers = False, True
        self._use(sender, message)

    def _vote(self, message: WireMessage, sender: Socket, stamp: int) -> None:
        others = [one for one in self._active if one is not sender and not one.relays and one.ended >= message.time - 1]
        if stamp >= 0:
            sender.conflicts.update(one for one in others if one.stamp_sent >= stamp and one.ended > message.time)
            if stamp - max(sender.stamp_known, 0) <= 1 or (
                message.pattern == "reply" and stamp - sender.stamp_known <= CLOCK_STEP
            ):
                return
            near = [one for one in others if 0 < stamp - one.stamp_known <= CLOCK_STEP and one.kind != "SUB"]
            latest = max((one.stamp_known for one in near), default=0)
            chosen = [one for one in near if one.stamp_known == latest]
            chosen = [one for one in chosen if message.time - one.last_time <= WORK_SECONDS] or chosen
        elif message.pattern == "reply":
            return
        else:
            # A client may ask at the very moment at which some port answers another client.
            others = [one for one in others if message.pattern == "publication" or not one.listens]
            idle = {one: 0.0 if one.owes else message.time - one.last_time for one in others if one.owes or one.answers}
            least = min(idle.values(), default=0.0)
            chosen = [one for one, seconds in idle.items() if seconds == least <= WORK_SECONDS]
        sender.tries += 1
        sender.votes.update(chosen)

    def _on_subscription(self, message: WireMessage, sender: Socket) -> None:
        if len(sender.topics) < TOPICS_MAX and message.kind == "subscribe":
            sender.topics.add(message.topic)
            topic = message.frames[0][1:]
            for other in reversed(self._active) if topic else ():
                is_asker = other.kind in ("REQ", "DEALER") and not other.listens
                if is_asker and message.time - other.last_time <= TOPIC_SECONDS and topic in other.last_body:
                    sender.tries += 1
                    sender.votes[other] += 1
                    break

    def _use(self, socket: Socket, message: WireMessage) -> None:
        socket.last_time, socket.last_body = message.time, message.body
        self._active.pop(socket, None)
        self._active[socket] = None
        if len(self._active) > ACTIVE_MAX:
            oldest = next(iter(self._active))
            oldest.last_body = b""
            del self._active[oldest]

    def _estrange(self, one: Socket, other: Socket | None) -> None:
        if other is not None and other is not one:
            one.strangers.add(other)
            other.strangers.add(one)


def _note_words(message: WireMessage, sender: Socket) -> None:
    sender.kinds.add(message.kind)
    for key, value in leaves(message.value):
        is_short = type(value) is int or (type(value) is str and 0 < len(value) <= WORD_MAX)
        if is_short and value != message.kind and (key in sender.words or len(sender.words) < WORD_MAX):
            word = str(value)
            if sender.words.setdefault(key, word) != word:
                sender.words[key] = None
