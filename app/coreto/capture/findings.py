"""Finds what stands out in the traffic, and withdraws a finding that later traffic disproves.

That something did *not* happen is reported only if the connections on which it would show were read completely.
"""

from __future__ import annotations

import re
from collections import Counter, deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from coreto.capture.conversations import Side
from coreto.capture.formats.payloads import leaves
from coreto.capture.hosts import Hosts
from coreto.capture.meaning.coordinator import Announcement
from coreto.capture.message import VISITOR, Host, WireMessage
from coreto.journal.tapped import Found

FINDINGS_MAX = 200
CASES_MAX = 20
"""Maximum cases of one finding whose moments are kept."""
WATCHED_MAX, WATCHED_BYTES_MAX = 10_000, 8 << 20
REPLY_SECONDS = 3.0
"""A request counts as unanswered after this long."""
SLOW_FACTOR, SLOW_MEMORY_SECONDS, REPLY_SECONDS_MAX = 2, 60.0, 30.0
"""In a slow system it gets twice as long as the slowest reply of the last minute took, up to this maximum."""
LAST_REPLY_SECONDS, SLOWER = 0.5, 10
"""At the end of a capture it does so earlier, if it has waited `SLOWER` times as long as any other request."""
PASS_SECONDS = 1.0
"""Seconds in which a proxy passes a publication on."""
YIELD_SECONDS = 3.0
"""Seconds that a coordinator has to give way to another one."""
REFUSED_SECONDS = 10.0
"""Programs start in any order, so only a port that refuses connections for this long is reported."""
START_SECONDS, START_REQUESTS = 3.0, 3
"""Requests to the reference beyond these register no server, and count as heartbeats."""
SILENT_SECONDS, SILENT_REPLIES, BEATS_OF_OTHERS = 35.0, 30, 3
"""A heartbeat is due after this much time and work, or when another server has sent several with no more of both."""

_HEARTBEAT = re.compile(r"(?i)heart|beat|batimento|alive|^hb|ping")
_ASKS_TIME = re.compile(r"(?i)clock|time|rel[oó]gio|hora|berkeley|sync|sincron")
_NAMES_COORDINATOR = re.compile(r"(?i)coord|leader|l[ií]der")
_GUESSED = ("clock_fell", "clock_ignored", "two_coordinators", "no_heartbeat")

Key = tuple[str, tuple[Host, ...], str]


@dataclass(slots=True)
class _Finding:
    number: int
    count: int = 0
    cases: dict[str, tuple[float, dict[str, str]]] = field(default_factory=dict)
    """The time and the fields of its first cases, by the id of the message."""
    lines: tuple[str, ...] = ()


class Findings:
    """The list of findings; cases of the same kind between the same hosts are one finding."""

    def __init__(self, on_change: Callable[[Found], None]) -> None:
        self.left_out = 0
        self.is_live = False
        self._on_change = on_change
        self._all: dict[Key, _Finding] = {}
        self._changed: dict[Key, None] = {}
        self._count = 0

    def add(self, key: Key, time: float, message: str = "", lines: tuple[str, ...] = (), **fields: object) -> None:
        if key not in self._all:
            if self.is_live and any(host.name == VISITOR for host in key[1]):
                return
            if len(self._all) >= FINDINGS_MAX:
                self.left_out += 1
                return
            self._count += 1
            self._all[key] = _Finding(self._count)
        finding = self._all[key]
        finding.count += 1
        finding.lines = lines
        if len(finding.cases) < CASES_MAX:
            finding.cases.setdefault(message, (time, {name: str(value) for name, value in fields.items()}))
        self._changed[key] = None

    def has(self, key: Key) -> bool:
        return key in self._all

    def withdraw(self, key: Key, message: str | None = None) -> None:
        """Withdraw the case that a message shows, or else the whole finding."""
        finding = self._all.get(key)
        if finding is None:
            return
        finding.count = 0 if message is None else finding.count - 1
        if finding.count:
            if len(finding.cases) > 1:
                finding.cases.pop(message or "", None)
            self._changed[key] = None
        else:
            self._on_change(_found(key, self._all.pop(key)))
            self._changed.pop(key, None)

    def report(self) -> None:
        """Pass on the findings that changed."""
        changed, self._changed = self._changed, {}
        for key in changed:
            self._on_change(_found(key, self._all[key]))

    def current(self) -> list[Found]:
        return sorted((_found(*item) for item in self._all.items()), key=lambda found: found.at)


def _found(key: Key, finding: _Finding) -> Found:
    code, hosts, _detail = key
    message, (time, fields) = next(iter(finding.cases.items()))
    return Found(
        role="cluster", finding=code, key=f"{code}-{finding.number}", on=finding.count > 0,
        names=tuple(host.name for host in hosts), fields=fields, count=max(finding.count, 1), at=time, message=message,
        inferred=code in _GUESSED, lines=finding.lines,
    )  # fmt: skip


class Watch:
    """Looks at every message, and from time to time at what has not happened."""

    def __init__(self, findings: Findings, hosts: Hosts, has_unread: Callable[[Host], bool]) -> None:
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
        self._claims: dict[Host, Announcement] = {}
        """The latest announcement of each host that takes itself for the coordinator."""
        self._rivals: dict[Key, tuple[Announcement, Announcement]] = {}
        self._refused: dict[tuple[Host, Host, int], float] = {}

    # What happened.

    def on_message(self, message: WireMessage) -> None:
        if message.request is not None:
            took = message.time - message.request.time
            self._slowest = max(self._slowest, took)
            if took * SLOW_FACTOR > REPLY_SECONDS:
                self._slow.append((message.time, took))
            if self._unanswered:
                self._excuse(message.request)
        if self._rivals and message.origin is None and message.pattern == "request":
            self._look_for_yielding(message)
        if message.origin is not None:
            if self._unanswered:
                self._excuse(message.origin)
        elif message.pattern == "publication":
            if message.receiver_socket == "XSUB" or message.receiver.role == "proxy":
                self._publications.append(message)
                self._publications_bytes += message.size
                if len(self._publications) > WATCHED_MAX or self._publications_bytes > WATCHED_BYTES_MAX:
                    self._publications_bytes -= self._publications.popleft().size
            if message.payload.kind and _HEARTBEAT.search(message.payload.kind):
                self._beats[message.sender] += 1
        elif message.pattern != "reply" and message.receiver.role != "broker":
            self._on_request(message)

    def on_lower_stamp(self, code: str, message: WireMessage, before: int, after: int) -> None:
        """Note a Lamport value below the last one on its connection, or below one that its sender had read."""
        key = (code, (message.sender, message.receiver), "")
        self._findings.add(key, message.time, message.id, before=before, after=after)

    def on_announcement(self, announcement: Announcement) -> None:
        sender = announcement.sender
        if not announcement.is_own:
            self._yield(sender)
            return
        for other, earlier in self._claims.items():
            is_known = ("two_coordinators", (sender, other), "") in self._rivals
            if other is not sender and other.connections > 0 and earlier.name != announcement.name and not is_known:
                self._rivals.setdefault(("two_coordinators", (other, sender), ""), (earlier, announcement))
        self._claims[sender] = announcement

    def on_connection(self, side: Side) -> None:
        asker = side.back if side.listens else side
        if self._refused.pop((asker.sender, asker.receiver, side.port), None) is not None:
            self._findings.withdraw(("refused", (asker.sender, asker.receiver), str(side.port)))
        for host in (side.sender, side.receiver):
            if host.connections <= 1:  # it has started again, and has forgotten what it was
                self.on_exit(host)

    def on_refused(self, host: Host, peer: Host, port: int, now: float) -> None:
        if len(self._refused) < WATCHED_MAX and host.links:
            since = self._refused.setdefault((host, peer, port), now)
            key = ("refused", (host, peer), str(port))
            was_open = any(link.listens and link.port == port for link in peer.links)
            if now - since >= REFUSED_SECONDS and not was_open and not self._findings.has(key):
                self._findings.add(key, since, port=port)

    def on_exit(self, host: Host) -> None:
        self._claims.pop(host, None)
        self._rivals = {key: both for key, both in self._rivals.items() if host not in key[1]}

    def _on_request(self, message: WireMessage) -> None:
        sender, receiver, kind = message.sender, message.receiver, message.payload.kind
        first, count = self._asked.get((sender, receiver), (message.time, 0))
        self._asked[sender, receiver] = first, count + 1
        is_later = count >= START_REQUESTS or message.time - first > START_SECONDS
        if (is_later and receiver.role == "reference") or (kind and _HEARTBEAT.search(kind)):
            self._beats[sender] += 1

    def _look_for_yielding(self, request: WireMessage) -> None:
        """A server has given way if it asks a later coordinator for the time, or calls it the coordinator."""
        if (own := self._claims.get(request.sender)) is None:
            return
        asked = [request.receiver] if _ASKS_TIME.search(request.payload.kind) else []
        named = [
            self._hosts.find(str(value), request.sender)
            for key, value in leaves(request.value)
            if type(value) in (str, int) and _NAMES_COORDINATOR.search(key)
        ]
        if any(host in (*asked, *named) and claim.time > own.time for host, claim in self._claims.items()):
            self._yield(request.sender)

    def _yield(self, host: Host) -> None:
        """Note that a host accepts another one as coordinator."""
        if self._claims.pop(host, None) is not None:
            for key in [key for key in self._rivals if host in key[1]]:
                if self._rivals.pop(key)[0].sender is host:
                    self._findings.withdraw(key)

    def _excuse(self, request: WireMessage) -> None:
        if (key := self._unanswered.pop(request.number, None)) is not None:
            self._findings.withdraw(key, request.id)

    # What did not happen.

    def look(self, now: float, waiting: Iterable[tuple[WireMessage, Side]], *, is_over: bool = False) -> None:
        patience = min(max(LAST_REPLY_SECONDS, SLOWER * self._slowest), REPLY_SECONDS) if is_over else REPLY_SECONDS
        slow = max((took for time, took in self._slow if now - time < SLOW_MEMORY_SECONDS), default=0.0)
        patience = max(patience, min(SLOW_FACTOR * slow, REPLY_SECONDS_MAX))
        for request, side in waiting:
            if now - request.time < patience:
                break
            if request.number > self._looked_at:
                self._looked_at = request.number
                self._look_at_request(request, side)
        self._look_at_publications(now)
        self._look_at_rivals(now, is_over=is_over)
        self._look_at_heartbeats(now)
        self._findings.report()

    def _look_at_request(self, request: WireMessage, side: Side) -> None:
        # A request that was passed on is reported where it got stuck. DEALER and ROUTER owe each other no reply.
        is_due = request.sender_socket == "REQ" or request.receiver_socket == "REP"
        is_due = is_due or (request.origin is not None and not request.origin.answered)
        if is_due and not request.passed and side.is_whole and not self._has_unread(request.receiver):
            key = ("unanswered", (request.author, request.receiver), request.kind)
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
            if not message.passed and proxy.passed * 2 >= proxy.sent and not self._has_unread(proxy):
                key = ("unheard", (message.sender, proxy), message.topic)
                self._findings.add(key, message.time, message.id, topic=message.topic)
                if len(self._unanswered) < WATCHED_MAX:
                    self._unanswered[message.number] = key

    def _look_at_rivals(self, now: float, *, is_over: bool) -> None:
        for key, (earlier, later) in self._rivals.items():
            is_running = earlier.sender.last_time > later.time or later.time - earlier.time < YIELD_SECONDS
            if is_running and (is_over or now - later.time >= YIELD_SECONDS) and not self._findings.has(key):
                self._findings.add(key, later.time, later.message)

    def _look_at_heartbeats(self, now: float) -> None:
        reference = next((host for host in self._hosts.all if host.role == "reference"), None)
        servers = [host for host in self._hosts.all if host.role == "server" and not host.is_socket]
        for server in servers if reference is not None else ():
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
