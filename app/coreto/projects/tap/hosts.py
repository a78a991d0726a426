"""Tracks a capture's hosts, and infers their roles and self-reported names.

Every handshake names the types of both sockets. Brokers and proxies are recognised first, by their sockets or by
passing messages on unchanged. Servers, the reference and clients differ in whom they answer and whom they ask. A host
that fits no role, or several, is `unknown`.

Usually a host is one address. If programs share an address, as on loopback, `owners` or the `Layout` says which sockets
form a program. A *loose* socket (`is_socket`), whose program is unknown, is a host of its own, but is never shown as a
program.
"""

import math
import re
from collections import Counter, deque
from collections.abc import Iterator

from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.formats.payloads import WORD_MAX, is_numbered, is_word, leaves
from coreto.projects.tap.layout import Layout, Program, SocketId, write_endpoint
from coreto.projects.tap.life import Life
from coreto.projects.tap.meaning.words import says
from coreto.projects.tap.message import Host, Link, WireMessage
from coreto.projects.tap.rhythm import Rhythm
from coreto.projects.tap.wire.zmtp import UNKNOWN_SOCKET

HOSTS_MAX = 256
"""Maximum hosts; all further ones count as one."""
LINKS_MAX = 256
"""Maximum links of a host that are used to infer its role."""
NAMES_MAX = 4096
ADDRESSES_MAX = 40
LOGIN_MESSAGES_MAX = 20
FIRST_REQUESTS_MAX = 8
"""Maximum hosts for which the first request of a host is kept."""
OTHERS = "…"
"""The name of the host that stands for all beyond `HOSTS_MAX`."""
LOOPBACK = ("127.0.0.1", "::1")

_REQUESTING, _REPLYING = ("REQ", "DEALER"), ("REP", "ROUTER")
_RELAYING = {"SUB": "in", "XSUB": "in", "PUB": "out", "XPUB": "out"}
_REPLICA = re.compile(r"[-_]\d+$")
"""The number at the end of a replica's name, as in `server-2`."""

RoleGuess = tuple[str, str]
"""A role, and the code of the reason."""


class Hosts:
    """The hosts found in a capture, indexed by address and by name."""

    def __init__(self, corrections: Corrections, layout: Layout) -> None:
        self.layout = layout
        self.all: list[Host] = []
        self.is_live = False
        """Whether Coreto runs the containers, and so captures all their traffic."""
        self.vantage: Host | None = None
        """The host on which the capture seems to have been made, or None. It is at one end of every connection, and
        opens some of them itself. What the other hosts send to each other is then probably missing."""
        self.is_stale = False
        """Whether something was learnt since the roles were inferred."""
        self.local_addresses: set[str] = set()
        """The addresses at which the operating system has identified a socket."""
        self.reassigned_addresses: set[str] = set()
        """The addresses that several hosts have had, as when containers start again in another order."""
        self._former_owners: dict[str, deque[tuple[float, Host]]] = {}
        """For each of these addresses, the hosts that had it, each with the time at which the next one got it."""
        self._corrections = corrections
        self._names = dict(corrections.names)
        self._by_endpoint: dict[str, Host] = {}
        self._by_name: dict[str, Host] = {}
        self._programs: dict[Program, Host] = {}
        self._stand_ins: dict[str, Host] = {}
        """For each shared address, a host that a finding can name when it is unknown which program there is meant."""
        self._exited_without_address: dict[str, tuple[float, float]] = {}
        """The start and the end of each container that exited before its address was known."""

    @property
    def is_partial(self) -> bool:
        """Whether the capture seems to show only the traffic of one host, the `vantage`."""
        return self.vantage is not None

    def at(self, address: str, port: int = 0, connection: int = 0) -> Host:
        """Return the host that has an address now; make it if it is new.

        On a shared address, `port` and `connection` identify the socket. `connection` is the connection's number for
        the end that connects, and 0 for the end that listens.
        """
        if (machine := self.layout.machines.get(address)) is not None:
            if program := self.layout.programs.get(SocketId(machine, port, connection)):
                return self._host_of_program(program)
            if not (port and address in self.local_addresses):
                return self.program_at(machine)
        is_socket = self.is_shared(address) and bool(port)
        endpoint = write_endpoint(address, port) if is_socket else address
        host = self._by_endpoint.get(endpoint)
        if host is None:
            host = self.by_name(self._names.get(endpoint, endpoint), is_named=endpoint in self._names)
            if host.name != OTHERS:
                host.address = endpoint
                host.is_socket = is_socket
                self._by_endpoint[endpoint] = host
        return host

    def is_shared(self, address: str) -> bool:
        return address in self.layout.machines or address in LOOPBACK or address in self.local_addresses

    def program_at(self, address: str) -> Host:
        """Return a stand-in for any of the programs on a shared address."""
        machine = self.layout.machines.get(address, address)
        if machine not in self._stand_ins:
            self._stand_ins[machine] = Host(machine, "", is_socket=True)
        return self._stand_ins[machine]

    def by_address(self, address: str, time: float = math.inf) -> Host | None:
        """Return the host that had an address at `time`; by default, the one that has it now."""
        former_owners = (host for until, host in self._former_owners.get(address, ()) if time < until)
        return next(former_owners, self._by_endpoint.get(address))

    def by_name(self, name: str, *, is_named: bool = True) -> Host:
        """Return the host with a name; make it if it is new."""
        name = name if name in self._by_name or len(self.all) < HOSTS_MAX else OTHERS
        if name not in self._by_name:
            self._by_name[name] = Host(name, "", is_named)
            self.all.append(self._by_name[name])
            self.is_stale = True
        return self._by_name[name]

    def name(self, address: str, name: str, *, is_hint: bool = False, now: float = 0.0) -> None:
        """Name an address. A hint, such as a DNS answer, replaces no name, and never joins two addresses."""
        name = name[:WORD_MAX]
        if not name or address in self._corrections.names or len(self._names) >= NAMES_MAX:
            return
        if is_hint and (
            address in self._names or self.is_shared(address) or name in {*self._names.values(), *self._by_name}
        ):
            return
        if self._names.get(address, name) != name:
            self.reassigned_addresses.add(address)
            if owner := self.by_address(address):
                self._former_owners.setdefault(address, deque(maxlen=HOSTS_MAX)).append((now, owner))
        self._names[address] = name
        host = self._by_endpoint.pop(address, None)
        if host is not None and not host.is_named and name not in self._by_name:
            self._rename(host, name)
            host.is_named = True
        if (not is_hint or host is not None) and not self.is_shared(address):
            self.at(address)
        self.is_stale = True

    def record_exit(self, host: Host, start: float, end: float) -> None:
        """Record when a container ran, if it has exited before its address was known."""
        if not host.address:
            self._exited_without_address[host.name], self.is_stale = (start, end), True

    def doubt_servers(self, time: float) -> None:
        """Note that a loose socket on which a server answered has hung up. Any server on a shared address may have
        ended."""
        for host in self.all:
            if host.role == "server" and host.addresses and not host.is_socket:
                host.life.on_loose_hang_up(time)

    def link(self, host: Host, link: Link) -> None:
        if link not in host.links and len(host.links) < LINKS_MAX:
            host.links.add(link)
            relay_sides = {_RELAYING.get(known_link.socket) for known_link in host.links}
            host.only_relays = relay_sides == {"in", "out"}
            self.is_stale = True

    def count(self, message: WireMessage) -> None:
        """Count a message for its sender and its receiver, and set `is_stale` if it may change their roles."""
        sender = message.sender
        receiver = message.receiver
        sender.sent += 1
        if sender.sent == 1:
            self.is_stale = True
        elif message.time - sender.last_time > sender.longest_pause:
            sender.longest_pause = message.time - sender.last_time
        receiver.received += 1
        sender.last_time = message.time
        if message.origin is not None:
            sender.forwarded_count += 1
            # A host counts as forwarding once more than half of its messages are passed on, until less than a quarter
            # are.
            if not sender.forwarded_pattern and sender.forwarded_count * 2 > sender.sent:
                sender.forwarded_pattern = "publication" if message.pattern == "publication" else "request"
                self.is_stale = True
            if message.pattern == "request" and not receiver.is_worker and sender.forwarded_pattern:
                receiver.is_worker = self.is_stale = True
            return
        sender.rhythm.on_message(message.time)
        format_name = message.payload.format
        sender.formats[format_name] = sender.formats.get(format_name, 0) + 1
        if sender.forwarded_pattern and sender.forwarded_count * 4 < sender.sent:
            sender.forwarded_pattern = ""
            self.is_stale = True
        if message.pattern == "reply":
            sender.replies += 1
            if not sender.has_replied:
                sender.has_replied = self.is_stale = True
        elif message.pattern != "publication" and _may_introduce_sender(message):
            sender.first_words[receiver] = list(_name_like_fields(message))
            self.is_stale = True

    def infer(self) -> None:
        """Bring roles and aliases up to date."""
        self._name_exited_containers()
        self.is_stale = False
        self.vantage = None if self.is_live else _find_vantage(self.all)
        roles = _RoleInference(self.all).guesses
        for host in self.all:
            host.role, host.reason = roles[host]
        for host in self.all:
            host.alias = _find_alias(host, self.all)
        corrected_roles = self._corrections.roles
        if not corrected_roles:
            return
        for host in self.all:
            name = next((name for name in names_of(host) if name in corrected_roles), None)
            if name is not None:
                host.role = corrected_roles[name]
                host.reason = "corrected"
        for host in self.all:
            host.alias = host.alias or _find_alias(host, self.all)

    def find(self, name: str, sender: Host) -> Host | None:
        """Return the host that a message of `sender` calls `name`."""
        hosts = [sender, *reversed(self.all)]
        by_alias = (host for host in hosts if host.alias == name and host.role != "client" and not host.is_socket)
        return next(by_alias, None) or next((host for host in hosts if name in (host.name, host.address)), None)

    def rewind(self) -> None:
        """Prepare to read the same capture again: keep the roles, reset the counts, and rename the hosts."""
        self.infer()
        self.name_programs()
        for host in self.all:
            host.sent = host.received = host.forwarded_count = host.replies = host.served = 0
            host.first_time = host.last_time = host.last_served = host.longest_pause = 0.0
            host.life = Life(has_process=host.life.has_process)
            host.formats = {}
            host.rhythm = Rhythm()
        self.is_stale = True

    def name_programs(self) -> None:
        """Rename the hosts without a given name. The only broker, proxy or reference is named after its role, and
        another host after its alias."""
        programs = [host for host in self.all if not host.is_socket]
        listeners = [host for host in programs if any(link.listens for link in host.links)]
        roles = Counter(host.role for host in listeners)
        aliases = Counter(host.alias for host in programs)
        for host in programs:
            name = ""
            if host.role in ("broker", "proxy", "reference") and roles[host.role] == 1 and host in listeners:
                name = host.role
            elif is_word(host.alias) and aliases[host.alias] == 1:
                name = host.alias
            elif host.addresses and host.role != "unknown" and not host.life.has_process:
                name = f"{host.role}:{host.address.rpartition(':')[2]}"
            if name and not host.is_named and name not in self._by_name:
                self._rename(host, name)

    def add_address(self, host: Host, address: str, port: int) -> None:
        """Note a socket of a program on a shared address, by which a correction may name that program."""
        endpoint = write_endpoint(address, port)
        if endpoint in host.addresses or len(host.addresses) >= ADDRESSES_MAX:
            return
        host.addresses = (*host.addresses, endpoint)
        host.address = host.address or endpoint
        given_name = self._names.get(endpoint)
        if given_name and given_name not in self._by_name:
            self._rename(host, given_name)
            host.is_named = True

    def merge(self, part: Host, host: Host) -> None:
        """Add the sockets and the counts of `part` to `host`, and forget `part`."""
        self.all.remove(part)
        del self._by_name[part.name]
        host.links |= part.links
        host.first_words = part.first_words | host.first_words
        for other in self.all:
            other.links = {link._replace(peer=host) if link.peer is part else link for link in other.links}
            if part in other.first_words:
                other.first_words.setdefault(host, other.first_words.pop(part))
        host.formats = dict(Counter(host.formats) + Counter(part.formats))
        host.sent += part.sent
        host.received += part.received
        host.replies += part.replies
        host.served += part.served
        host.life.absorb(part.life)
        host.last_time = max(host.last_time, part.last_time)
        self.is_stale = True

    def unused_corrections(self) -> list[str]:
        """Return the names to which the user has given a role, but that no host has."""
        known_names = {name for host in self.all for name in names_of(host)}
        return [name for name in self._corrections.roles if name not in known_names]

    def surveyed_host(self, address: str, port: int, connection: int) -> Host | None:
        """Return the host to which the layout gives a socket, if any."""
        program = self.layout.programs.get(SocketId(self.layout.machines.get(address, ""), port, connection))
        return self._host_of_program(program) if program else None

    def _host_of_program(self, program: Program) -> Host:
        if (host := self._programs.get(program)) is None:
            given_name = next((self._names[address] for address in program.addresses if address in self._names), "")
            label = program.addresses[0] if program.label in self._by_name else program.label
            host = self._programs[program] = self.by_name(given_name or label, is_named=bool(given_name))
            if host.name != OTHERS:
                host.address = program.addresses[0]
                host.addresses = program.addresses
                host.is_socket = program.is_socket
        return host

    def _name_exited_containers(self) -> None:
        """Give a container without an address the one nameless host that first connected during its life."""
        nameless_hosts = [host for host in self.all if host.links and not host.is_named]
        candidates_by_name = {
            name: [host for host in nameless_hosts if start <= host.first_time <= end]
            for name, (start, end) in self._exited_without_address.items()
        }
        for name, candidates in candidates_by_name.items():
            if len(candidates) == 1 and sum(candidates[0] in others for others in candidates_by_name.values()) == 1:
                del self._exited_without_address[name]
                if not self._by_name[name].links:
                    self.all.remove(self._by_name[name])
                    self._rename(candidates[0], name)
                    candidates[0].is_named = True

    def _rename(self, host: Host, name: str) -> None:
        del self._by_name[host.name]
        host.name = name
        self._by_name[name] = host


def names_of(host: Host) -> list[str]:
    """Return the names by which a correction or another host may mean a host, the most specific first."""
    names = (host.name, host.address, *host.addresses, host.alias, _REPLICA.sub("", host.name))
    return [name for name in names if name]


def is_own_name(key: str) -> bool:
    """Whether a field of this name usually holds the name of the sender."""
    return key.lower() not in ("", "id") and says("own name", key)


def _find_vantage(hosts: list[Host]) -> Host | None:
    """Return the host on which the capture seems to have been made, or None (see `Hosts.vantage`)."""
    linked_hosts = [host for host in hosts if host.links]
    common_ends = set(linked_hosts)
    for host in linked_hosts:
        for link in host.links:
            common_ends &= {host, link.peer}
    connecting_hosts = [
        host for host in linked_hosts if host in common_ends and not all(link.listens for link in host.links)
    ]
    # The programs of one machine are captured together or not at all.
    return next((host for host in connecting_hosts if not (host.addresses or host.is_socket)), None)


def _may_introduce_sender(message: WireMessage) -> bool:
    """Whether a message is its sender's first to a host, or the login or registration of one that has looked
    around first."""
    sender = message.sender
    if message.receiver not in sender.first_words:
        return len(sender.first_words) < FIRST_REQUESTS_MAX
    if sender.alias or sender.sent > LOGIN_MESSAGES_MAX:
        return False
    return says("login", message.kind) or says("rank", message.kind)


def _name_like_fields(message: WireMessage) -> Iterator[tuple[str, str]]:
    for key, value in leaves(message.value):
        if is_word(value) or (type(value) is int and abs(value) < 1 << 64 and key and says("own name", key)):
            yield key, str(value)


def _find_alias(host: Host, hosts: list[Host]) -> str:
    """Return the name in a host's first request: of a server to the reference, of a client to anybody."""
    if host.role not in ("server", "client"):
        return ""
    for receiver, words in host.first_words.items():
        if host.role == "server" and receiver.role != "reference":
            continue
        # A field that all hosts send with the same value, such as `"service": "rank"`, is unlikely to be a name. So
        # prefer a field with a key like `name` whose value differs; without such keys, take the one value that differs.
        others = [other.first_words[receiver] for other in hosts if receiver in other.first_words and other is not host]
        common_words = {word for word in words if others and all(word in other_words for other_words in others)}
        name_fields = [(key, word) for key, word in words if is_own_name(key)]
        if name_fields:
            return min(name_fields, key=lambda word: word in common_words)[1]
        unique_words = {word for key, word in words if is_numbered(key) and (key, word) not in common_words}
        if others and len(unique_words) == 1:
            return unique_words.pop()
    return ""


class _RoleInference:
    """Applies each rule in turn to the hosts that have no role yet. A rule returns None if it doesn't apply."""

    def __init__(self, hosts: list[Host]) -> None:
        self.guesses: dict[Host, RoleGuess] = {}
        self._hosts = hosts
        for step in (
            self._as_broker_or_proxy,
            self._as_server_behind_broker,
            self._as_replier,
            self._as_server_by_resemblance,
            self._as_client,
        ):
            # Each step sees only the results of the steps before it, so the order of the hosts does not matter.
            step_guesses = {host: step(host) for host in hosts if host not in self.guesses}
            self.guesses |= {host: guess for host, guess in step_guesses.items() if guess is not None}
        self.guesses |= {host: guess for host in hosts if (guess := self._as_replica(host))}
        references = [host for host in hosts if self._role(host) == "reference"]
        if len(references) > 1:
            self.guesses |= {host: ("unknown", "unclear") for host in references if not _is_asked_for_ranks(host)}

    def _role(self, host: Host) -> str:
        role, _reason = self.guesses.get(host, ("", ""))
        return role

    def _as_broker_or_proxy(self, host: Host) -> RoleGuess | None:
        """Recognise a broker or a proxy by its pair of sockets, or by passing on most of what it sends."""
        if not host.links:
            return "unknown", "silent"
        if host.name == OTHERS:
            return "unknown", "several"
        listening_types = {link.socket for link in host.links if link.listens}
        only_listens = all(link.listens for link in host.links)
        has_broker_sockets = (
            {"ROUTER", "DEALER"} <= listening_types
            or any(link.socket == "DEALER" and link.listens and link.peer_socket == "REP" for link in host.links)
            or _has_two_sides(host)
        )
        is_broker = host.forwarded_pattern == "request" or (only_listens and has_broker_sockets)
        # A server that connects to a broker may pass its requests on to another server, and is no broker for that.
        if is_broker and not (host.is_worker and not only_listens):
            return ("unknown", "several") if _is_also_an_end(host) else ("broker", "passes_requests")
        # One XSUB or XPUB socket does not make a proxy: a program may collect with an XSUB, or publish with an XPUB.
        # But a socket is seen only once it has a connection, so a proxy without subscribers shows only its XSUB. Unlike
        # a collector, it has then sent no subscription.
        may_have_outlet = "XSUB" in listening_types and (host.is_socket or not host.has_subscribed)
        has_inlet = _has_socket(host, "XSUB") and (_has_socket(host, "XPUB", "PUB") or may_have_outlet)
        # A server that binds its own XPUB writes most of what it sends; a proxy only passes it on.
        publishes_itself = host.sent > host.forwarded_count * 2 and not host.only_relays
        is_proxy = (
            has_inlet or ("XPUB" in listening_types and not publishes_itself) or (host.only_relays and only_listens)
        )
        if (host.forwarded_pattern == "publication" or is_proxy) and not _has_socket(host, *_REPLYING, "REQ"):
            return "proxy", "passes_publications"
        return None

    def _as_server_behind_broker(self, host: Host) -> RoleGuess | None:
        """A host that is connected to a broker is a server if it is on the side that answers."""
        for link in host.links:
            if self._role(link.peer) != "broker":
                continue
            # A DEALER may be on either side. It is a server's if its host also serves or publishes, and asks another
            # host besides the broker.
            is_worker = (
                link.socket == "DEALER"
                and _has_socket(host, "ROUTER", "REP", "PUB")
                and len(_request_targets(host)) > 1
            )
            if link.socket in _REPLYING or link.peer_socket == "DEALER" or host.is_worker or is_worker:
                return "server", "behind_broker"
        return None

    def _as_replier(self, host: Host) -> RoleGuess | None:
        """Judge a host that gets requests. It is the reference if it asks nobody, and servers ask it or it is asked for
        ranks. It is a server if clients ask it."""
        requesters = _requesters(host)
        if not requesters:
            return None
        servers = [requester for requester in requesters if self._role(requester) == "server" or _requesters(requester)]
        has_broker = any(role == "broker" for role, _reason in self.guesses.values())
        if host.is_socket:
            # The host is a loose socket, so it is unknown whom its program asks. It is taken for a server only if there
            # is no broker, and nothing else but the reference gets requests.
            if _is_asked_for_ranks(host):
                return "reference", "answers_servers"
            others = [other for other in self._hosts if _requesters(other) and not _is_asked_for_ranks(other)]
            return ("server", "answers_clients") if others == [host] and not has_broker else ("unknown", "unclear")
        if (
            servers
            and not _request_targets(host)
            and (len(servers) == len(requesters) or has_broker or _is_asked_for_ranks(host))
        ):
            return "reference", "answers_servers"
        # It may be the reference even if none of its requesters is known as a server yet. They are probably servers if
        # there is a broker, which clients would ask instead, or if they all publish, or may as loose sockets.
        is_inner = has_broker or all(requester.is_socket or _has_socket(requester, "PUB") for requester in requesters)
        if is_inner and host.has_replied and not _request_targets(host) and _is_asked_for_ranks(host):
            return "reference", "answers_servers"
        # Whatever its words, a program that connects to nobody, not even to the broker, can't serve its clients.
        only_listens = all(link.listens and link.socket in _REPLYING for link in host.links)
        has_no_client = all(requester.is_socket or requester in servers for requester in requesters)
        if has_broker and only_listens and has_no_client and host.has_replied:
            return "reference", "answers_servers"
        if len(servers) < len(requesters) and (host.has_replied or _has_socket(host, "REP")):
            return "server", "answers_clients"
        return None

    def _as_server_by_resemblance(self, host: Host) -> RoleGuess | None:
        """A host that could serve or publish, and that asks the reference, is a server that no client has reached."""
        serves = _has_socket(host, "REP", "ROUTER", "PUB") or any(link.listens for link in host.links)
        # On a shared address, its serving sockets may not have been assigned to it. Then it is enough that it is
        # connected to the broker in the same way as a known server, or that it registers.
        if host.addresses:
            broker_links = {
                link for link in host.links if link.socket == "DEALER" and self._role(link.peer) == "broker"
            }
            serves = serves or any(
                self._role(other) == "server" and broker_links & other.links for other in self._hosts
            )
            serves = serves or (not host.is_socket and _asks_for_rank(host))
        if serves and any(self._role(peer) == "reference" for peer in _request_targets(host)):
            return "server", "like_servers"
        return None

    def _as_replica(self, host: Host) -> RoleGuess | None:
        """A container that crashed before it showed its role runs the same program as the other replicas."""
        service = _REPLICA.sub("", host.name)
        if not host.is_named or service == host.name or self._role(host) != "unknown":
            return None
        roles = {self._role(other) for other in self._hosts if _REPLICA.sub("", other.name) == service} - {"unknown"}
        return (roles.pop(), "like_replicas") if len(roles) == 1 else None

    def _as_client(self, host: Host) -> RoleGuess:
        """The last rule: a host that only asks, or only subscribes, is a client. Any other is unknown."""
        is_doubtful = (host.is_socket and _has_socket(host, "DEALER")) or _has_socket(host, UNKNOWN_SOCKET)
        # A loose socket that asks a server is likely to be another server's if there is a broker, or if it registers.
        has_broker = any(role == "broker" for role, _reason in self.guesses.values())
        registers = _asks_for_rank(host) and any(self._role(peer) == "reference" for peer in _request_targets(host))
        is_inner = host.is_socket and (has_broker or registers)
        serving_roles = ("broker",) if is_inner else ("broker", "server")
        if not (is_doubtful or _has_socket(host, *_REPLYING)) and any(
            self._role(peer) in serving_roles for peer in _request_targets(host)
        ):
            return "client", "only_asks"
        only_subscribes = all(
            link.socket == "SUB" or (link.socket == "XSUB" and not link.listens) for link in host.links
        )
        if only_subscribes and not host.is_socket:
            return "client", "only_subscribes"
        return "unknown", "unjoined" if host.is_socket else "unclear"


def _has_socket(host: Host, *sockets: str) -> bool:
    return any(link.socket in sockets for link in host.links)


def _request_targets(host: Host) -> set[Host]:
    return {link.peer for link in host.links if link.socket in _REQUESTING and link.peer_socket in _REPLYING} - {host}


def _requesters(host: Host) -> set[Host]:
    return {link.peer for link in host.links if link.socket in _REPLYING and link.peer_socket in _REQUESTING} - {host}


def _has_two_sides(host: Host) -> bool:
    """Whether it looks like a broker made of two ROUTER sockets, one for clients and one for servers: no host uses
    both, and it has no PUB or REP socket."""
    peers_by_port: dict[int, set[Host]] = {}
    for link in host.links:
        if link.socket == "ROUTER":
            peers_by_port.setdefault(link.port, set()).add(link.peer)
    return (
        len(peers_by_port) == 2
        and not set.intersection(*peers_by_port.values())
        and not _has_socket(host, "PUB", "REP")
    )


def _is_also_an_end(host: Host) -> bool:
    """Whether a broker shares its address with its own clients or servers."""
    return any(link.peer is host for link in host.links)


def _asks_for_rank(host: Host) -> bool:
    return any(says("asks the reference", word) for words in host.first_words.values() for _key, word in words)


def _is_asked_for_ranks(host: Host) -> bool:
    words = (word for link in host.links for _key, word in link.peer.first_words.get(host, ()))
    return any(says("asks the reference", word) for word in words)
