"""Interprets a record: who is who, what each client asked for, and which server answered."""

from __future__ import annotations

import re
from bisect import bisect
from collections import Counter, defaultdict
from collections.abc import Iterable
from copy import copy
from dataclasses import dataclass
from functools import cached_property
from itertools import pairwise
from typing import Literal, Self

from coreto.check.editions import Edition
from coreto.check.system.record import Act, Entry, Recording
from coreto.check.system.said import Leaf, Said
from coreto.compose.plan import VISITOR

Purpose = Literal["login", "users", "list", "create", "publish", "direct", ""]

MARK = re.compile(r"qz\d{4}")
"""Begins the text of each message that the check sends."""
NEVER = float("inf")

_PURPOSES: tuple[tuple[Purpose, str], ...] = (
    ("login", r"log_?[io]n|logar|sign_?in|auth"),
    ("users", r"users|usu[aá]rios"),
    ("list", r"list|channels|canais"),
    ("create", r"creat|cria|^channel$|^canal$|(new|add|novo)_?c"),
    ("direct", r"^message$|direct|privat|privad"),
    ("publish", r"publi|^post|^pub($|_)"),
)
_TEXT_KEY = re.compile(r"mess|mens|msg|text|conte|body|corpo", re.IGNORECASE)
_CHANNEL_KEY = re.compile(r"chan|canal|t[oó]pic", re.IGNORECASE)
_USER_KEY = re.compile(r"user|usu|nick|n[ao]me", re.IGNORECASE)


@dataclass(eq=False)
class Call:
    """A request of a client, or of the check itself."""

    request: Said
    reply: Said | None = None
    purpose: Purpose = ""
    channel: str = ""
    text: str = ""
    user: str = ""

    @property
    def time(self) -> float:
        return self.request.time

    @property
    def is_accepted(self) -> bool:
        return self.reply is not None and not self.reply.is_refusal

    @property
    def mark(self) -> str:
        found = MARK.match(self.text) if self.request.sender == VISITOR else None
        return found[0] if found else ""


@dataclass(eq=False)
class Served:
    """A client's request as a server received it."""

    call: Call
    request: Said
    reply: Said | None = None


class Seen:
    """What a recording contains at the moment of this object's creation."""

    def __init__(self, recording: Recording, edition: Edition) -> None:
        self.record = recording.record
        self.edition = edition
        self.now = recording.now
        self.summary = recording.tap.summary()
        self.all = list(recording.messages)
        self.messages = [said for said in self.all if said.pattern != "subscription"]
        self.hosts = {host.name: host for host in self.summary.hosts if host.name != VISITOR}
        self._entries = list(self.record.entries)
        self._acts = self.record.acts
        self.calm_since = 0.0

    def around_last_kill(self) -> Self:
        """Return the same recording as if the last kill were the only one. Otherwise, "the kill" is the first."""
        kills = [place for place, act in enumerate(self._acts) if act.what == "kill"]
        if len(kills) < 2:
            return self
        view = copy(self)
        for name in vars(self):
            if isinstance(getattr(type(self), name, None), cached_property):
                delattr(view, name)
        view._acts, view.calm_since = self._acts[kills[-1] :], self._acts[kills[-1] - 1].time
        return view

    # Containers.

    def having(self, role: str) -> list[str]:
        return sorted(name for name, host in self.hosts.items() if host.role == role)

    @cached_property
    def servers(self) -> list[str]:
        return self.having("server")

    @cached_property
    def clients(self) -> list[str]:
        return self.having("client")

    @cached_property
    def unexplained(self) -> list[str]:
        """The containers whose role is unknown, except those that wait for a person."""
        known = {name for name, host in self.hosts.items() if host.role != "unknown"}
        return [one.name for one in self.record.members if one.name not in known and not one.is_interactive]

    @cached_property
    def began(self) -> float:
        return min((entry.time for entry in self._entries if entry.what == "started"), default=self.now)

    @cached_property
    def exits(self) -> list[Entry]:
        """The containers that exited by themselves, except those that wait for a person."""
        persons = {one.name for one in self.record.members if one.is_interactive}
        return [entry for entry in self._entries if entry.what == "exited" and entry.name not in persons]

    @cached_property
    def crashes(self) -> list[Entry]:
        """The exits with an error that came before the check broke anything."""
        return [entry for entry in self.exits if entry.number and entry.time < self.calm_until]

    def log(self, name: str, until: float = NEVER) -> list[Entry]:
        return [one for one in self._entries if one.what == "logged" and one.name == name and one.time <= until]

    def act(self, what: str) -> Act | None:
        return next((act for act in self._acts if act.what == what), None)

    def time_of(self, what: str) -> float:
        act = self.act(what)
        return act.time if act else NEVER

    @cached_property
    def calm_until(self) -> float:
        return min(self.time_of("kill"), self.time_of("stop"))

    @cached_property
    def died(self) -> float:
        """When the killed server was dead for certain; on a busy computer, that is seconds after the command."""
        deaths = (entry.time for entry in self._entries if entry.what == "killed" and entry.time > self.calm_since)
        return next(deaths, self.time_of("kill"))

    def port_of(self, socket: str) -> tuple[str, int] | None:
        """Return the host and the port at which a socket of this type listens."""
        for name, host in self.hosts.items():
            for found in filter(None, (re.fullmatch(rf"{socket} :(\d+)", words) for words in host.sockets)):
                return name, int(found[1])
        return None

    # Requests of clients.

    @cached_property
    def replies(self) -> dict[int, Said]:
        """The reply to each request, by the request's number."""
        return {said.wire.request.number: said for said in self.messages if said.wire.request is not None}

    @cached_property
    def calls(self) -> list[Call]:
        senders = {*self.clients, VISITOR}
        others = {*self.having("reference"), *senders}
        calls = [
            Call(said, self.replies.get(said.number), self._purpose_by_name(said))
            for said in self.messages
            if said.sender in senders and said.pattern == "request" and said.receiver not in others
        ]
        self._interpret(calls)
        return calls

    @cached_property
    def bots(self) -> dict[str, list[Call]]:
        """The requests of each client that needs no person."""
        persons = {VISITOR, *(one.name for one in self.record.members if one.is_interactive)}
        found: dict[str, list[Call]] = defaultdict(list)
        for call in self.calls:
            found[call.request.sender].append(call)
        return {
            name: calls
            for name, calls in sorted(found.items())
            if name not in persons or (name != VISITOR and any(call.purpose == "publish" for call in calls))
        }

    def calls_for(self, purpose: Purpose, until: float = NEVER) -> list[Call]:
        return [call for call in self.calls if call.purpose == purpose and call.time < until]

    def marks(self, since: float = 0.0, until: float = NEVER) -> list[Call]:
        """Return the check's own messages to channels that were not refused."""
        return [one for one in self.calls_for("publish", until) if one.mark and one.is_accepted and one.time >= since]

    @cached_property
    def served(self) -> dict[str, list[Served]]:
        by_body = {call.request.body: call for call in self.calls}
        by_number = {call.request.number: call for call in self.calls}
        found: dict[str, list[Served]] = {server: [] for server in self.servers}
        waiting: dict[int, Served] = {}
        for said in self.messages:
            if said.receiver in found and said.sender not in found and said.pattern in ("request", "message"):
                call = by_number.get((said.wire.origin or said.wire).number) or by_body.get(said.body)
                waiting.pop(said.wire.connection, None)
                if call is not None:
                    waiting[said.wire.connection] = Served(call, said, self.replies.get(said.number))
                    found[said.receiver].append(waiting[said.wire.connection])
            elif said.sender in found and (served := waiting.pop(said.wire.connection, None)):
                served.reply = served.reply or said
        return found

    def answered(self, server: str, since: float = 0.0, until: float = NEVER) -> list[Served]:
        return [one for one in self.served.get(server, ()) if one.reply and since <= one.request.time < until]

    def gaps(self, server: str, moments: Iterable[Said], *, only_publications: bool = False) -> list[int]:
        """Return how many clients' requests a server received between each two of these messages, before any fault."""
        served = [one for one in self.answered(server) if not only_publications or one.call.purpose == "publish"]
        numbers = [one.request.number for one in served]
        places = [bisect(numbers, said.number) for said in moments if self.calm_since < said.time < self.calm_until]
        return [after - before for before, after in pairwise(places)]

    def _purpose_by_name(self, said: Said) -> Purpose:
        purpose: Purpose = next((name for name, words in _PURPOSES if re.search(words, said.wire.kind.lower())), "")
        return "" if purpose == "direct" and "direct" not in self.edition.demands else purpose

    def _interpret(self, calls: list[Call]) -> None:
        """Fill in what the kinds of the requests do not say. A request publishes if its text is then published."""
        listed = {name for call in calls if call.purpose == "list" and call.reply for name in listed_in(call.reply)}
        topics = {said.wire.topic for said in self.all if said.wire.topic}
        users = {leaf.value for call in calls if call.purpose == "login" for leaf in call.request.names}
        published = {(said.wire.topic, text) for said in self.publications for text in said.texts}
        for call in calls:
            names = call.request.names
            known = [
                leaf for leaf in names if leaf.value in listed or (leaf.value in topics and leaf.value not in users)
            ]
            call.channel = _first(known, _CHANNEL_KEY) or _first(names, _CHANNEL_KEY) or _first(known)
            call.user = _first(names, _USER_KEY) if call.purpose == "login" else ""
            rest = [leaf for leaf in names if leaf.value != call.channel and leaf.value not in users]
            call.text = _first(rest, _TEXT_KEY) or max((str(leaf.value) for leaf in rest), key=len, default="")
        shapes = {call.request.shape for call in calls if (call.channel, call.text) in published and not call.purpose}
        for call in calls:
            if not call.purpose and call.request.shape in shapes:
                call.purpose = "publish"

    # Publications.

    @cached_property
    def has_publisher(self) -> bool:
        """Whether any socket that can publish was ever connected, other than the proxy's."""
        return any("PUB" in socket for host in self.hosts.values() for socket in host.sockets if socket[0] != "X")

    @cached_property
    def publications(self) -> list[Said]:
        """Each publication as its author sent it."""
        proxies = self.having("proxy")
        return [
            said
            for said in self.messages
            if said.pattern == "publication" and said.wire.origin is None and said.sender not in proxies
        ]

    @cached_property
    def deliveries(self) -> list[Said]:
        """Each publication as a subscriber received it."""
        return [said for said in self.messages if said.pattern == "publication" and said.wire.receiver_socket == "SUB"]

    def marks_delivered(self, name: str) -> dict[str, Said]:
        """Return the publications of the check's messages that reached a subscriber, by their marks."""
        own = [said for said in self.deliveries if said.receiver == name]
        return {mark: said for said in own for mark in MARK.findall(said.body.decode("latin-1"))[:1]}

    def marks_printed(self, name: str) -> set[str]:
        return {mark for entry in self.log(name) for mark in MARK.findall(entry.text)}

    @cached_property
    def posts(self) -> list[Said]:
        """The publications on the topics of channels."""
        channels = {call.channel for call in self.calls_for("publish")} - {""}
        return [said for said in self.publications if said.wire.topic in channels]

    @cached_property
    def subscriptions(self) -> list[Said]:
        return [said for said in self.all if said.pattern == "subscription" and said.wire.kind == "subscribe"]

    # Logical clocks.

    def clock(self, said: Said) -> Leaf | None:
        """Return the logical clock in a message, or None if it has none that is certain."""
        field = self.summary.lamport
        if field and self.record.corrections.lamport is not None:
            return next((leaf for leaf in said.counters if field in (leaf.key, ".".join(leaf.path))), None)
        if said.named_clock is not None:
            return said.named_clock
        path = self._rising.get(self._kind_of(said))
        return next((leaf for leaf in said.counters if leaf.path == path), None)

    def stamp(self, said: Said | None) -> int | None:
        leaf = None if said is None else self.clock(said)
        return int(leaf.value) if leaf is not None and isinstance(leaf.value, int | float) else None

    def _kind_of(self, said: Said) -> tuple[object, ...]:
        host = self.hosts.get(said.author)
        return host.role if host else "client", said.pattern, said.shape

    @cached_property
    def _rising(self) -> dict[tuple[object, ...], tuple[str, ...]]:
        """For each kind of message whose keys do not name a clock: the only field that rises, if the tap also takes it
        for the clock. A sequence number that replies merely repeat would rise too."""
        field = self.summary.lamport or ""
        values: dict[tuple[object, ...], dict[tuple[str, ...], dict[str, list[object]]]] = {}
        for said in self.messages:
            if said.sender == said.author != VISITOR and said.named_clock is None:
                for leaf in said.counters:
                    paths = values.setdefault(self._kind_of(said), {})
                    paths.setdefault(leaf.path, {}).setdefault(said.sender, []).append(leaf.value)
        found = {}
        for kind, paths in values.items():
            rising = [path for path, senders in paths.items() if _rises(senders.values())]
            if field and len(rising) == 1 and (rising[0][-1].isdigit() or ".".join(rising[0]).endswith(field)):
                found[kind] = rising[0]
        return found


def listed_in(reply: Said) -> list[str]:
    """Return the texts in the lists of a reply."""
    return [leaf.value for leaf in reply.leaves if leaf.is_listed and isinstance(leaf.value, str)]


def _first(leaves: list[Leaf], key: re.Pattern[str] | None = None) -> str:
    return next((str(leaf.value) for leaf in leaves if key is None or key.search(leaf.key)), "")


def _rises(series: Iterable[list[object]]) -> bool:
    steps = Counter(after > before for values in series for before, after in pairwise(values))  # type: ignore[operator]
    return steps[True] >= 3 and steps[True] > 4 * steps[False]
