"""Passes each message to those who watch for a kind of mistake, and itself watches replies and heartbeats."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable

from coreto.capture.conversations import Side
from coreto.capture.findings.connecting import Connecting
from coreto.capture.findings.listing import CASES_MAX, Findings, Key
from coreto.capture.findings.programs import Programs
from coreto.capture.findings.rivals import Rivals
from coreto.capture.findings.subscribing import Subscribing
from coreto.capture.hosts import Hosts
from coreto.capture.meaning.reading import Meaning
from coreto.capture.meaning.words import says
from coreto.capture.message import Host, WireMessage
from coreto.capture.wire.tcp import Stream

SLOW_LOOK_SECONDS = 2.0
"""Seconds between two looks for what takes many seconds to show."""
WATCHED_MAX, WATCHED_BYTES_MAX = 10_000, 8 << 20
REPLY_SECONDS = 3.0
"""A request counts as unanswered after this long."""
SLOW_FACTOR, SLOW_MEMORY_SECONDS, REPLY_SECONDS_MAX = 2, 60.0, 30.0
"""In a slow system it gets twice as long as the slowest reply of the last minute took, up to this maximum."""
LAST_REPLY_SECONDS, SLOWER = 0.5, 10
"""At the end of a capture it does so earlier, if it has waited `SLOWER` times as long as any other request."""
WAITED_SECONDS = 0.05
PASS_SECONDS = 1.0
"""Seconds in which a proxy passes a publication on."""
START_SECONDS, START_REQUESTS = 3.0, 3
"""Requests to the reference beyond these register no server, and count as heartbeats."""
SILENT_SECONDS, SILENT_REPLIES, BEATS_OF_OTHERS = 35.0, 30, 3
"""A heartbeat is due after this much time and work, or when another server has sent several with no more of both."""

_RELAYS = ("broker", "proxy")


class Watch:
    """Looks at every message, and from time to time at what has not happened."""

    def __init__(self, findings: Findings, hosts: Hosts, has_unread: Callable[[Host], bool], meaning: Meaning) -> None:
        self.replies = self.publications = 0
        self.connecting = Connecting(findings, hosts)
        self.subscribing = Subscribing(findings, hosts, meaning.topic)
        self.programs = Programs(findings, hosts, has_unread)
        self.rivals = Rivals(findings, hosts, meaning)
        self._findings = findings
        self._hosts = hosts
        self._has_unread = has_unread
        self._unanswered: dict[int, Key] = {}
        self._looked_at = 0
        """The number of the latest request that was old enough to be judged."""
        self._slowest = 0.0
        self._slow: deque[tuple[float, float]] = deque(maxlen=CASES_MAX)
        """The time and the duration of the latest slow replies."""
        self._publications: deque[WireMessage] = deque()
        self._publications_bytes = 0
        self._asked: dict[tuple[Host, Host], tuple[float, int]] = {}
        """For a host and another that it asks: the time of the first request, and the number of requests."""
        self._beats: Counter[Host] = Counter()
        self._looked_slowly = 0.0

    @property
    def heartbeats(self) -> int:
        return self._beats.total()

    def has_reported(self, request: WireMessage) -> bool:
        return request.number in self._unanswered

    # What happened.

    def on_message(self, message: WireMessage, side: Side) -> None:
        pattern, origin, receiver = message.pattern, message.origin, message.receiver
        if (request := message.request) is not None:
            self._on_reply(message, request)
        elif pattern == "publication":
            self._on_publication(message, side)
        elif origin is None and pattern != "reply" and receiver.role != "broker":
            self._on_request(message)
        if origin is not None and self._unanswered:
            self._excuse(origin)
        if message.payload.format not in receiver.formats and receiver.role not in _RELAYS:
            self.programs.on_strange_format(message)
        claims = self.rivals.claims
        if claims and (receiver in claims or message.sender in claims):
            self.rivals.on_message(message)

    def on_lower_stamp(self, code: str, message: WireMessage, before: int, after: int) -> None:
        """Note a Lamport value below the last one on its connection, or below one that its sender had read."""
        if message.sender_socket in ("ROUTER", "XPUB") and _has_one_port(message.sender):
            return  # it may be a broker or a proxy, of which the capture shows one side
        key = (code, (message.sender, message.receiver), "")
        self._findings.add(key, message.time, message.id, before=before, after=after)

    def on_connection(self, side: Side) -> None:
        self.connecting.on_connection(side)
        self.subscribing.on_connection(side)
        for host in (side.sender, side.receiver):
            if host.connections <= 1:  # it has started again, and has forgotten what it was
                self.rivals.on_exit(host)

    def _on_reply(self, reply: WireMessage, request: WireMessage) -> None:
        took = reply.time - request.time
        if took > self._slowest:
            self._slowest = took
        if took * SLOW_FACTOR > REPLY_SECONDS:
            self._slow.append((reply.time, took))
        if self._unanswered:
            self._excuse(request)
        if reply.origin is None:
            self.replies += 1
            self.subscribing.on_reply(reply, request)
            if reply.payload.format != request.payload.format:
                self.programs.on_crossed_formats(reply, request)

    def _on_publication(self, message: WireMessage, side: Side) -> None:
        if message.receiver_socket == "SUB":
            self.subscribing.on_publication(message, side)
        if message.origin is not None:
            return
        self.publications += 1
        if message.receiver_socket == "XSUB" or message.receiver.role == "proxy":
            self._publications.append(message)
            self._publications_bytes += message.size
            if len(self._publications) > WATCHED_MAX or self._publications_bytes > WATCHED_BYTES_MAX:
                self._publications_bytes -= self._publications.popleft().size
        if message.payload.kind and says("heartbeat", message.payload.kind):
            self._beats[message.sender] += 1

    def _on_request(self, message: WireMessage) -> None:
        sender, receiver, kind = message.sender, message.receiver, message.payload.kind
        first, count = self._asked.get((sender, receiver), (message.time, 0))
        self._asked[sender, receiver] = first, count + 1
        is_later = count >= START_REQUESTS or message.time - first > START_SECONDS
        if (is_later and receiver.role == "reference") or (kind and says("heartbeat", kind)):
            self._beats[sender] += 1

    def _excuse(self, request: WireMessage) -> None:
        if (key := self._unanswered.pop(request.number, None)) is not None:
            self._findings.withdraw(key, request.id)

    # What did not happen.

    def look(
        self, now: float, waiting: Collection[tuple[WireMessage, Side]], calling: Iterable[Stream], *, is_over: bool
    ) -> None:
        """`waiting` are the open requests, and `calling` the connections whose first packet has no answer."""
        patience = min(max(LAST_REPLY_SECONDS, SLOWER * self._slowest), REPLY_SECONDS) if is_over else REPLY_SECONDS
        slow = max((took for time, took in self._slow if now - time < SLOW_MEMORY_SECONDS), default=0.0)
        patience = max(patience, min(SLOW_FACTOR * slow, REPLY_SECONDS_MAX))
        for request, side in waiting:
            is_young = now - request.time < patience
            if is_young and not is_over:
                break
            # No reply can come over a connection that the other end has closed; but all may have been stopped at once.
            is_lost = side.back.stream.closes and request.author.connections > 0
            if request.number > self._looked_at and (not is_young or is_lost):
                self._looked_at = request.number
                self._look_at_request(request, side)
        self._look_at_publications(now)
        self.rivals.look(now, is_over=is_over)
        if is_over or abs(now - self._looked_slowly) >= SLOW_LOOK_SECONDS:
            self._looked_slowly = now
            self._look_at_heartbeats(now)
            self.connecting.look(now, calling)
            self.subscribing.look(now)
            self.programs.look(now, waiting)
        self._findings.report()

    def _look_at_request(self, request: WireMessage, side: Side) -> None:
        # A request that was passed on is reported where it got stuck. DEALER and ROUTER owe each other no reply.
        is_due = request.sender_socket == "REQ" or request.receiver_socket == "REP"
        is_due = is_due or (request.origin is not None and not request.origin.answered)
        if side.stream.closes and side.stream.ended - request.time < WAITED_SECONDS and request.receiver.replies:
            return  # the asker did not wait, and the other does answer those who do
        if is_due and not request.passed and side.is_whole and not self._has_unread(request.receiver):
            receiver = request.receiver
            is_alone = not receiver.sent and all(link[:3] == ("ROUTER", True, side.port) for link in receiver.links)
            code = "no_server" if is_alone and not (self._hosts.is_partial or side.back.stream.closes) else "unanswered"
            key = (code, (request.author, receiver), request.kind)
            cause = {"cause": "closed"} if side.back.stream.closes else {}
            self._findings.add(key, request.time, request.id, (), kind=request.kind or request.id, **cause)
            if len(self._unanswered) < WATCHED_MAX:
                self._unanswered[request.number] = key

    def _look_at_publications(self, now: float) -> None:
        while self._publications and now - self._publications[0].time >= PASS_SECONDS:
            message = self._publications.popleft()
            self._publications_bytes -= message.size
            # A proxy that changes what it passes on cannot be followed.
            proxy = message.receiver
            if not message.passed and proxy.passed * 2 >= proxy.sent and self._shows_readers(proxy, message.topic):
                key = ("unheard", (message.sender, proxy), message.topic)
                self._findings.add(key, message.time, message.id, topic=message.topic)
                if len(self._unanswered) < WATCHED_MAX:
                    self._unanswered[message.number] = key

    def _shows_readers(self, proxy: Host, topic: str) -> bool:
        """A capture of one host or one port lacks the connections on which the proxy passes publications on."""
        is_whole = not (self._hosts.is_partial or self._has_unread(proxy) or self.subscribing.has_unseen_reader(topic))
        lacks_clients = any(host.role == "broker" and _has_one_port(host) for host in self._hosts.all)
        outlets = [link for link in proxy.links if "PUB" in link.socket]
        return is_whole and not lacks_clients and bool(outlets) and not any(link.is_inferred for link in outlets)

    def _look_at_heartbeats(self, now: float) -> None:
        reference = next((host for host in self._hosts.all if host.role == "reference"), None)
        servers = [host for host in self._hosts.all if host.role == "server" and not host.is_socket]
        if reference is not None and any(
            link.peer.role == "unknown" and link.peer.addresses for link in reference.links
        ):
            servers = [host for host in servers if self._beats[host]]  # that socket may send anybody's heartbeats
        for server in servers if reference is not None else ():
            if (self._hosts.is_partial or server.addresses) and all(
                link.peer is not reference for link in server.links
            ):
                continue
            key = ("no_heartbeat", (server, reference or server), "")
            if self._beats[server]:
                self._findings.withdraw(key)
            elif not self._findings.has(key) and self._is_due(server, servers) and not self._has_unread(server):
                self._findings.add(key, now)

    def _is_due(self, server: Host, servers: list[Host]) -> bool:
        lived = server.last_time - server.first_time
        return (lived >= SILENT_SECONDS and server.replies >= SILENT_REPLIES) or any(
            self._beats[other] >= BEATS_OF_OTHERS
            and server.replies * 3 >= other.replies * 2 > 0
            and lived * 3 >= (other.last_time - other.first_time) * 2
            for other in servers
        )


def _has_one_port(host: Host) -> bool:
    return len({link.port for link in host.links}) == 1
