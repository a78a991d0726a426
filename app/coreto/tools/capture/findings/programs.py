"""Finds programs that end or fall silent, that share a name, or that do not share a format."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from coreto.tools.capture.conversations import Side
from coreto.tools.capture.findings.listing import FINDINGS_MAX, Case, Findings, Key
from coreto.tools.capture.formats.payloads import FORMATS, is_numbered
from coreto.tools.capture.hosts import Hosts
from coreto.tools.capture.meaning.words import says
from coreto.tools.capture.message import VISITOR, Host, WireMessage

GONE_SECONDS = 5.0
"""The others must go on for this long: people stop their programs one after the other."""
SILENT_SECONDS, SILENT_FACTOR = 8.0, 4
"""A program counts as silent after this long, and after this many times its longest pause."""
BUSY_MESSAGES, BUSY_SECONDS = 5, 2.0
"""A client that has sent less, or for a shorter time, may simply have done its job."""
IDLE_SECONDS = 10.0
"""Time for the first client to connect to a broker."""
NAMES_SHOWN = 6
CRASH_SECONDS = 2.0
"""A program that ends this soon after a message may have failed to decode it."""

_SERVING = ("server", "broker", "proxy", "reference")


class Programs:
    """Watches each host as a whole."""

    def __init__(self, findings: Findings, hosts: Hosts, has_unread: Callable[[Host], bool]) -> None:
        self._findings = findings
        self._hosts = hosts
        self._has_unread = has_unread
        self._closed: dict[Host, float] = {}
        """When each host last closed a connection itself."""
        self._cut_off: dict[Host, float] = {}
        """When each host first lost a connection that it needs, after its last message."""
        self._strange: dict[tuple[Host, Host, str], WireMessage] = {}
        """The latest message from a host to another in a format that the other had not written until then."""
        self._crossed: dict[tuple[Host, Host], tuple[WireMessage, WireMessage]] = {}
        """The first request whose reply had another format."""

    def on_closed(self, side: Side, now: float) -> None:
        for one in (side, side.back):
            if one.stream.closes:
                self._closed[one.sender] = now
            elif not one.listens and self._cut_off.get(one.sender, 0.0) < one.sender.last_time:
                self._cut_off[one.sender] = now

    def on_strange_format(self, message: WireMessage) -> None:
        if len(self._strange) < FINDINGS_MAX and message.payload.codec is not None:
            self._strange[message.author, message.receiver, message.format] = message

    def on_crossed_formats(self, reply: WireMessage, request: WireMessage) -> None:
        if len(self._crossed) < FINDINGS_MAX and _is_structured(reply.format) and _is_structured(request.format):
            self._crossed.setdefault((request.author, reply.sender), (request, reply))

    def look(self, now: float, waiting: Iterable[tuple[WireMessage, Side]]) -> None:
        hosts = self._hosts
        seen = [host for host in hosts.all if not host.is_socket and (not hosts.is_partial or host is hosts.vantage)]
        cases = [*self._same_names(), *self._mixed_formats(), *self._idle_brokers(now)]
        for host in () if self._findings.is_live else seen:
            if self._is_gone(host, now) and host not in self._findings.named(
                -1, "unanswered", "mixed_formats", "no_delimiter"
            ):
                cases.append(Case(Key("gone", (host,)), self._closed[host]))
        if silent := [host for host in seen if self._is_silent(host, now)]:
            blocked = {end for request, _side in waiting for end in (request.author, request.receiver)}
            gone = {case.key.hosts[0] for case in cases if case.key.code == "gone"}
            for host in silent:
                if host not in blocked and host not in gone and not self._has_unread(host):
                    cases.append(Case(Key("silent", (host,)), host.last_time, fields={"sent": str(host.sent)}))
        self._findings.hold(("same_name", "mixed_formats", "no_client", "gone", "silent"), cases)

    def _is_gone(self, host: Host, now: float) -> bool:
        closed = self._closed.get(host, 0.0)
        is_back = host.connections or closed < max(host.last_time, host.away[1])
        if is_back or not closed or not (host.role in _SERVING or _was_busy(host)):
            return False
        if host.role == "server" and any(one.role == "broker" for one in self._findings.named(-1, "unanswered")):
            return now - closed >= CRASH_SECONDS or any(
                one.connections for one in self._hosts.all
            )  # the broker has nobody left to ask
        due = closed + max(GONE_SECONDS, 2 * host.longest_pause)
        return any(other.connected_until(now) >= due for other in self._hosts.all)

    def _is_silent(self, host: Host, now: float) -> bool:
        due = host.last_time + max(SILENT_SECONDS, SILENT_FACTOR * host.longest_pause)
        if host.connected_until(now) < due or host.is_down or not _was_busy(host):
            return False
        if host.last_time <= self._cut_off.get(host, 0.0) < due:
            return False  # its socket may hold a message until the peer is back
        if host.role == "server":  # it may only lack work
            return any(other.role == "server" and other.last_time >= due and other.replies for other in self._hosts.all)
        return host.role == "client"

    def _idle_brokers(self, now: float) -> Iterator[Case]:
        """A client that connects to localhost inside its container leaves no trace in the capture."""
        for host in () if self._hosts.is_partial else self._hosts.all:
            is_unused = (
                host.role == "broker" and not host.sent and host.first_time and now - host.first_time >= IDLE_SECONDS
            )
            peers = [link.peer for link in host.links if link.peer_socket] if is_unused else []
            if peers and all(peer.role == "server" for peer in peers) and not self._has_unread(host):
                idle = [one.name for one in self._hosts.all if one.role not in _SERVING and one.name != VISITOR]
                fields = {"cause": "idle", "idle": ", ".join(idle[:NAMES_SHOWN])} if idle else {}
                yield Case(Key("no_client", (host,)), host.first_time, fields=fields)

    def _same_names(self) -> Iterator[Case]:
        first: dict[str, Host] = {}
        for host in self._hosts.all:
            if host.role == "server" and not host.is_socket and (name := host.alias or _only_word(host)):
                other = first.setdefault(name, host)
                # Otherwise it is the same server, which has come back with another address.
                if other is not host and (other.connections or other.ended > host.first_time + CRASH_SECONDS):
                    if other.last_time > host.first_time or other.first_time > host.first_time - SILENT_SECONDS:
                        yield Case(Key("same_name", (other, host)), host.first_time, fields={"name": name})
                else:
                    first[name] = host

    def _mixed_formats(self) -> Iterator[Case]:
        for (host, peer, form), message in self._strange.items():
            own = _usual_format(peer)
            if form in peer.formats or not _is_structured(own) or message.passed or not _is_written(host, form):
                continue
            has_ended = not peer.connections and 0 <= self._closed.get(peer, 0.0) - message.time < CRASH_SECONDS
            is_stuck = (
                message.pattern == "request" and not message.answered and peer in self._findings.named(-1, "unanswered")
            )
            if (has_ended and not message.answered) or is_stuck:
                yield Case(Key("mixed_formats", (host, peer)), message.time, message.id, _titles(form, own))
        for (host, peer), (request, reply) in self._crossed.items():
            if _is_written(host, request.format) and _is_written(peer, reply.format):
                titles = _titles(request.format, reply.format)
                yield Case(Key("mixed_formats", (host, peer)), request.time, request.id, titles)


def _only_word(server: Host) -> str:
    """Without field names, a server's name is the one text beside the kind in its first request to the reference."""
    fields = next((words for peer, words in server.first_words.items() if peer.role == "reference"), [])
    own = {word for _key, word in fields if not says("asks the reference", word)}
    is_plain = all(is_numbered(key) for key, _word in fields) and len(own) == 1 < len(fields)
    return own.pop() if is_plain else ""


def _was_busy(host: Host) -> bool:
    return host.sent >= BUSY_MESSAGES and host.last_time - host.first_time >= BUSY_SECONDS


def _is_structured(form: str) -> bool:
    return form in FORMATS and form != "text"


def _usual_format(host: Host) -> str:
    return max(host.formats, key=host.formats.__getitem__, default="")


def _is_written(host: Host, form: str) -> bool:
    """Unknown bytes are often valid Protobuf by chance."""
    return form != "protobuf" or _usual_format(host) == form


def _titles(form: str, other: str) -> dict[str, str]:
    return {"format": FORMATS[form].title, "other": FORMATS[other].title}
