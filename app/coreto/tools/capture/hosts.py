"""Knows the hosts of a capture, and infers their roles and the names that they give themselves.

Theory of operation. Every handshake names the types of both sockets. Brokers and proxies are recognised first, by their
sockets or by passing messages on unchanged. Servers are the hosts that answer behind a broker or, without one, answer
clients. The reference answers servers and asks nobody. Clients ask and answer nobody. A host that fits none of this, or
several, is `unknown`.
"""

from __future__ import annotations

import re
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator
from operator import attrgetter

from coreto.tools.capture.corrections import Corrections
from coreto.tools.capture.formats.payloads import WORD_MAX, is_numbered, is_word, leaves
from coreto.tools.capture.layout import Layout, Program, write_place
from coreto.tools.capture.meaning.words import says
from coreto.tools.capture.message import Host, Link, WireMessage
from coreto.tools.capture.wire.zmtp import UNKNOWN_SOCKET

HOSTS_MAX = 256
"""Maximum hosts; all further ones count as one."""
LINKS_MAX = 256
"""Maximum links of a host that are used to infer its role."""
NAMES_MAX = 4096
FIRST_REQUESTS_MAX = 8
"""Maximum hosts for which the first request of a host is kept."""
SAME_START_SECONDS = 0.05
OTHERS = "…"
LOOPBACK = ("127.0.0.1", "::1")

_ASKING, _ANSWERING = ("REQ", "DEALER"), ("REP", "ROUTER")
_RELAYING = {"SUB": "in", "XSUB": "in", "PUB": "out", "XPUB": "out"}
_REPLICA = re.compile(r"[-_]\d+$")

Guess = tuple[str, str]
"""A role, and the code of the reason."""


class Hosts:
    """The hosts, by address and by name."""

    def __init__(self, corrections: Corrections, layout: Layout) -> None:
        self.layout = layout
        self.all: list[Host] = []
        self.is_live = False
        """Whether Coreto runs the containers, and so captures all their traffic."""
        self.vantage: Host | None = None
        """A host that is at one end of every connection, and itself connects: the capture may show only its part."""
        self.is_stale = False
        """Whether something was learnt since the roles were inferred."""
        self._corrections = corrections
        self._names = dict(corrections.names)
        self._by_place: dict[str, Host] = {}
        self._by_name: dict[str, Host] = {}
        self._programs: dict[Program, Host] = {}
        self._starts = sorted(set(layout.programs.values()), key=attrgetter("began"))
        self._stand_ins: dict[str, Host] = {}
        self._lost: dict[str, tuple[float, float]] = {}
        """The start and the end of each container that exited before its address was known."""

    @property
    def is_partial(self) -> bool:
        return self.vantage is not None

    def at(self, address: str, port: int = 0, connection: int = 0) -> Host:
        """Return the host that has an address now. `connection` is its number, or 0 for the end that listens."""
        if (machine := self.layout.machines.get(address)) is not None:
            program = self.layout.programs.get((machine, port, connection))
            return self._of_program(program) if program else self.somebody_at(machine)
        is_socket = address in LOOPBACK and bool(port)
        place = write_place(address, port) if is_socket else address
        host = self._by_place.get(place)
        if host is None:
            host = self.called(self._names.get(place, place), is_named=place in self._names)
            if host.name != OTHERS:
                host.address, host.is_socket, self._by_place[place] = place, is_socket, host
        return host

    def is_shared(self, address: str) -> bool:
        return address in self.layout.machines or address in LOOPBACK

    def somebody_at(self, address: str, time: float = 0.0) -> Host:
        """Return the program on a shared address that started at `time`, or else a stand-in for any of them."""
        machine = self.layout.machines.get(address, address)
        first = (
            bisect_left(self._starts, time - SAME_START_SECONDS, key=attrgetter("began")) if time else len(self._starts)
        )
        started = [one for one in self._starts[first : first + 2] if one.began < time + SAME_START_SECONDS]
        if len(started) == 1:
            return self._of_program(started.pop())
        if machine not in self._stand_ins:
            self._stand_ins[machine] = Host(machine, "", is_socket=True)
        return self._stand_ins[machine]

    def known(self, address: str) -> Host | None:
        return self._by_place.get(address)

    def called(self, name: str, *, is_named: bool = True) -> Host:
        """Return the host with a name; make it if it is new."""
        name = name if name in self._by_name or len(self.all) < HOSTS_MAX else OTHERS
        if name not in self._by_name:
            self._by_name[name] = Host(name, "", is_named)
            self.all.append(self._by_name[name])
            self.is_stale = True
        return self._by_name[name]

    def name(self, address: str, name: str, *, is_hint: bool = False) -> None:
        """Name an address. A hint, such as a DNS answer, replaces no name, and never joins two addresses."""
        name = name[:WORD_MAX]
        if not name or address in self._corrections.names or len(self._names) >= NAMES_MAX:
            return
        if is_hint and (
            address in self._names or self.is_shared(address) or name in {*self._names.values(), *self._by_name}
        ):
            return
        self._names[address] = name
        host = self._by_place.pop(address, None)
        if host is not None and not host.is_named and name not in self._by_name:
            self._rename(host, name)
            host.is_named = True
        if (not is_hint or host is not None) and not self.is_shared(address):
            self.at(address)
        self.is_stale = True

    def lose(self, host: Host, start: float, end: float) -> None:
        """Note the life of a container that has exited."""
        if not host.address:
            self._lost[host.name], self.is_stale = (start, end), True

    def link(self, host: Host, link: Link) -> None:
        if link not in host.links and len(host.links) < LINKS_MAX:
            host.links.add(link)
            ways = {_RELAYING.get(one.socket) for one in host.links}
            host.only_relays = ways == {"in", "out"}
            self.is_stale = True

    def count(self, message: WireMessage) -> None:
        sender, receiver = message.sender, message.receiver
        sender.sent += 1
        if sender.sent == 1:
            self.is_stale = True
        elif message.time - sender.last_time > sender.longest_pause:
            sender.longest_pause = message.time - sender.last_time
        receiver.received += 1
        sender.last_time = message.time
        if message.origin is not None:
            sender.passed += 1
            if not sender.passes and sender.passed * 2 > sender.sent:
                sender.passes, self.is_stale = "publication" if message.pattern == "publication" else "request", True
            if message.pattern == "request" and not receiver.works and sender.passes:
                receiver.works = self.is_stale = True
            return
        form = message.payload.format
        sender.formats[form] = sender.formats.get(form, 0) + 1
        if sender.passes and sender.passed * 4 < sender.sent:
            sender.passes, self.is_stale = "", True
        if message.pattern == "reply":
            sender.replies += 1
            if not sender.answers:
                sender.answers = self.is_stale = True
        elif (
            receiver not in sender.first_words
            and message.pattern != "publication"
            and len(sender.first_words) < FIRST_REQUESTS_MAX
        ):
            sender.first_words[receiver] = list(_words(message))
            self.is_stale = True

    def infer(self) -> None:
        """Bring roles and aliases up to date."""
        self._find_strays()
        self.is_stale = False
        self.vantage = None if self.is_live else _vantage(self.all)
        roles = _Roles(self.all).guesses
        for host in self.all:
            host.role, host.reason = roles[host]
        for host in self.all:
            host.alias = _alias(host, self.all)
        told = self._corrections.roles
        for host in self.all if told else ():
            if (name := next((name for name in names_of(host) if name in told), None)) is not None:
                host.role, host.reason = told[name], "corrected"
        for host in self.all if told else ():
            host.alias = host.alias or _alias(host, self.all)

    def find(self, name: str, sender: Host) -> Host | None:
        """Return the host that a message of `sender` calls `name`."""
        hosts = [sender, *reversed(self.all)]
        by_alias = (host for host in hosts if host.alias == name and host.role != "client")
        return next(by_alias, None) or next((host for host in hosts if name in (host.name, host.address)), None)

    def rewind(self) -> None:
        """Prepare to read the same capture again, and give the hosts that have only an address a better name."""
        self.infer()
        listening = [host for host in self.all if any(link.listens for link in host.links)]
        roles, aliases = Counter(host.role for host in listening), Counter(host.alias for host in self.all)
        for host in self.all:
            is_only = host.role in ("broker", "proxy", "reference") and roles[host.role] == 1 and host in listening
            name = host.role if is_only else host.alias if is_word(host.alias) and aliases[host.alias] == 1 else ""
            if not name and host.addresses and host.role != "unknown":
                name = f"{host.role}:{host.address.rpartition(':')[2]}"
            if name and not host.is_named and name not in self._by_name:
                self._rename(host, name)
            host.sent = host.received = host.passed = host.replies = host.connections = 0
            host.first_time = host.last_time = host.ended = host.longest_pause = 0.0
            host.formats = {}
        self.is_stale = True

    def unused_corrections(self) -> list[str]:
        known = {name for host in self.all for name in names_of(host)}
        return [name for name in self._corrections.roles if name not in known]

    def _of_program(self, program: Program) -> Host:
        if (host := self._programs.get(program)) is None:
            given = next((self._names[one] for one in program.addresses if one in self._names), "")
            label = program.addresses[0] if program.label in self._by_name else program.label
            host = self._programs[program] = self.called(given or label, is_named=bool(given))
            if host.name != OTHERS:
                host.address, host.addresses, host.is_socket = (
                    program.addresses[0],
                    program.addresses,
                    program.is_socket,
                )
        return host

    def _find_strays(self) -> None:
        """Give a container without an address the one nameless host that first connected during its life."""
        strays = [host for host in self.all if host.links and not host.is_named] if self._lost else []
        fits = {
            name: [host for host in strays if start <= host.first_time <= end]
            for name, (start, end) in self._lost.items()
        }
        for name, found in fits.items():
            if len(found) == 1 and sum(found[0] in others for others in fits.values()) == 1:
                del self._lost[name]
                if not self._by_name[name].links:
                    self.all.remove(self._by_name[name])
                    self._rename(found[0], name)
                    found[0].is_named = True

    def _rename(self, host: Host, name: str) -> None:
        del self._by_name[host.name]
        host.name, self._by_name[name] = name, host


def names_of(host: Host) -> list[str]:
    """Return the names by which a correction or another host may mean a host, the most specific first."""
    names = (host.name, host.address, *host.addresses, host.alias, _REPLICA.sub("", host.name))
    return [name for name in names if name]


def is_own_name(key: str) -> bool:
    """Whether a field of this name usually holds the name of the sender."""
    return key.lower() not in ("", "id") and says("own name", key)


def _vantage(hosts: list[Host]) -> Host | None:
    linked = [host for host in hosts if host.links]
    common = set(linked)
    for host in linked:
        for link in host.links:
            common &= {host, link.peer}
    asking = [host for host in linked if host in common and not all(link.listens for link in host.links)]
    # The programs of one machine are captured together or not at all.
    return next((host for host in asking if not (host.addresses or host.is_socket)), None)


def _words(message: WireMessage) -> Iterator[tuple[str, str]]:
    for key, value in leaves(message.value):
        if is_word(value) or (type(value) is int and abs(value) < 1 << 64 and key and says("own name", key)):
            yield key, str(value)


def _alias(host: Host, hosts: list[Host]) -> str:
    """Return the name in a host's first request: of a server to the reference, of a client to anybody."""
    for receiver, words in host.first_words.items() if host.role in ("server", "client") else ():
        if host.role == "server" and receiver.role != "reference":
            continue
        others = [other.first_words[receiver] for other in hosts if receiver in other.first_words and other is not host]
        common = {word for word in words if others and all(word in theirs for theirs in others)}
        named = [(key, word) for key, word in words if is_own_name(key)]
        if named:
            return min(named, key=lambda word: word in common)[1]
        own = {word for key, word in words if is_numbered(key) and (key, word) not in common}
        if others and len(own) == 1:
            return own.pop()
    return ""


class _Roles:
    def __init__(self, hosts: list[Host]) -> None:
        self.guesses: dict[Host, Guess] = {}
        self._hosts = hosts
        for step in (self._middle, self._behind_broker, self._answering, self._like_servers, self._asking):
            # Each step sees only the results of the steps before it, so the order of the hosts does not matter.
            found = {host: step(host) for host in hosts if host not in self.guesses}
            self.guesses |= {host: guess for host, guess in found.items() if guess is not None}
        self.guesses |= {host: guess for host in hosts if (guess := self._like_replicas(host))}
        references = [host for host in hosts if self._role(host) == "reference"]
        if len(references) > 1:
            self.guesses |= {host: ("unknown", "unclear") for host in references if not _is_asked_for_ranks(host)}

    def _role(self, host: Host) -> str:
        return self.guesses.get(host, ("", ""))[0]

    def _middle(self, host: Host) -> Guess | None:
        if not host.links:
            return "unknown", "silent"
        if host.name == OTHERS:
            return "unknown", "several"
        listening = {link.socket for link in host.links if link.listens}
        only_listens = all(link.listens for link in host.links)
        is_broker = host.passes == "request" or (
            only_listens
            and (
                {"ROUTER", "DEALER"} <= listening
                or any(link[:2] == ("DEALER", True) and link.peer_socket == "REP" for link in host.links)
                or _has_two_sides(host)
            )
        )
        if is_broker and not (host.works and not only_listens):
            return ("unknown", "several") if _is_also_an_end(host) else ("broker", "passes_requests")
        # A program that publishes its own messages may use an XPUB too; one that only collects, an XSUB.
        # Until a subscriber connects, a proxy shows only its XSUB, but then it has no subscription to send.
        may_have_outlet = "XSUB" in listening and (host.is_socket or not host.subscribes)
        has_inlet = _has(host, "XSUB") and (_has(host, "XPUB", "PUB") or may_have_outlet)
        is_own = host.sent > host.passed * 2 and not host.only_relays
        is_proxy = has_inlet or ("XPUB" in listening and not is_own) or (host.only_relays and only_listens)
        if (host.passes == "publication" or is_proxy) and not _has(host, *_ANSWERING, "REQ"):
            return "proxy", "passes_publications"
        return None

    def _behind_broker(self, host: Host) -> Guess | None:
        for link in host.links:
            if self._role(link.peer) != "broker":
                continue
            is_worker = link.socket == "DEALER" and _has(host, "ROUTER", "REP", "PUB") and len(_asked(host)) > 1
            if link.socket in _ANSWERING or link.peer_socket == "DEALER" or host.works or is_worker:
                return "server", "behind_broker"
        return None

    def _answering(self, host: Host) -> Guess | None:
        askers = _askers(host)
        if not askers:
            return None
        servers = [asker for asker in askers if self._role(asker) == "server" or _askers(asker)]
        has_broker = any(guess[0] == "broker" for guess in self.guesses.values())
        if host.is_socket:
            # The sockets of one program cannot be told from those of several.
            if _is_asked_for_ranks(host):
                return "reference", "answers_servers"
            others = [other for other in self._hosts if _askers(other) and not _is_asked_for_ranks(other)]
            return ("server", "answers_clients") if others == [host] and not has_broker else ("unknown", "unclear")
        if servers and not _asked(host) and (len(servers) == len(askers) or has_broker or _is_asked_for_ranks(host)):
            return "reference", "answers_servers"
        is_inner = has_broker or all(_has(asker, "PUB") for asker in askers)
        if is_inner and host.answers and not _asked(host) and _is_asked_for_ranks(host):
            return "reference", "answers_servers"
        if len(servers) < len(askers) and (host.answers or _has(host, "REP")):
            return "server", "answers_clients"
        return None

    def _like_servers(self, host: Host) -> Guess | None:
        serves = _has(host, "REP", "ROUTER", "PUB") or any(link.listens for link in host.links)
        if host.addresses:  # its other sockets may be listed apart, but it has the servers' connection to the broker
            lines = {link for link in host.links if link.socket == "DEALER" and self._role(link.peer) == "broker"}
            serves = serves or any(self._role(other) == "server" and lines & other.links for other in self._hosts)
        if serves and any(self._role(peer) == "reference" for peer in _asked(host)):
            return "server", "like_servers"
        return None

    def _like_replicas(self, host: Host) -> Guess | None:
        """A container that crashed before it showed its role runs the same program as the other replicas."""
        service = _REPLICA.sub("", host.name)
        if not host.is_named or service == host.name or self._role(host) != "unknown":
            return None
        roles = {self._role(other) for other in self._hosts if _REPLICA.sub("", other.name) == service} - {"unknown"}
        return (roles.pop(), "like_replicas") if len(roles) == 1 else None

    def _asking(self, host: Host) -> Guess:
        is_doubtful = (host.is_socket and _has(host, "DEALER")) or _has(host, UNKNOWN_SOCKET)
        # Behind a broker, a loose socket that asks a server is likely to be that of another server.
        is_inner = host.is_socket and any(guess[0] == "broker" for guess in self.guesses.values())
        serving = ("broker",) if is_inner else ("broker", "server")
        if not (is_doubtful or _has(host, *_ANSWERING)) and any(self._role(peer) in serving for peer in _asked(host)):
            return "client", "only_asks"
        if not host.is_socket and all(link.socket == "SUB" or link[:2] == ("XSUB", False) for link in host.links):
            return "client", "only_subscribes"
        return "unknown", "unjoined" if host.is_socket else "unclear"


def _has(host: Host, *sockets: str) -> bool:
    return any(link.socket in sockets for link in host.links)


def _asked(host: Host) -> set[Host]:
    return {link.peer for link in host.links if link.socket in _ASKING and link.peer_socket in _ANSWERING} - {host}


def _askers(host: Host) -> set[Host]:
    return {link.peer for link in host.links if link.socket in _ANSWERING and link.peer_socket in _ASKING} - {host}


def _has_two_sides(host: Host) -> bool:
    """Whether it has two ROUTER sockets, and no host uses both."""
    sides: dict[int, set[Host]] = {}
    for link in host.links:
        if link.socket == "ROUTER":
            sides.setdefault(link.port, set()).add(link.peer)
    return len(sides) == 2 and not set.intersection(*sides.values()) and not _has(host, "PUB", "REP")


def _is_also_an_end(host: Host) -> bool:
    """Whether a broker shares its address with its own clients or servers."""
    return any(link.peer is host for link in host.links)


def _is_asked_for_ranks(host: Host) -> bool:
    words = (word for link in host.links for _key, word in link.peer.first_words.get(host, ()))
    return any(says("asks the reference", word) for word in words)
