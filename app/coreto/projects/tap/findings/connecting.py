"""Detects connection failures: incompatible sockets, and ports with no listener.

Finding codes:

    wrong_socket    the handshake fails because the socket types are incompatible
    not_zeromq      the other end answers in another protocol
    refused         a port keeps refusing connections
    unreachable     a connection gets no answer at all
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

from coreto.projects.tap.conversations import Direction
from coreto.projects.tap.findings.listing import Case, Findings, Key
from coreto.projects.tap.hosts import Hosts
from coreto.projects.tap.message import Host, Link
from coreto.projects.tap.wire.network import Flow, write_address
from coreto.projects.tap.wire.tcp import Stream
from coreto.projects.tap.wire.zmtp import COMPATIBLE_TYPES, are_compatible

WATCHED_MAX = 10_000
"""Maximum entries in each of the watcher's tables."""
REFUSED_SECONDS = 10.0
"""Programs start in any order, so only a port that refuses connections for this long is reported."""
RETRY_SECONDS = 0.7
RETRIES_MIN = 8
"""ZeroMQ retries a refused connection several times a second. This many attempts, each within `RETRY_SECONDS` of the
last, tell it from the other programs on a machine."""
HANDSHAKE_SECONDS = 1.0
"""A socket that rejects the other's type closes the connection within this time."""
ATTEMPTS_MAX = 16
"""Maximum failed handshakes at one port whose programs are looked for."""
SENDING_ONLY = ("PUB", "PUSH")
"""Sockets that wait for no reply, so that a program may close them in mid-handshake."""
PORTS_SHOWN = 6
SYSTEM_PORTS = 1024
"""Ports below this belong to services such as HTTP, and are not taken for the project's."""


class Port(NamedTuple):
    """A port to which programs connect."""

    machine: str
    number: int


@dataclass(slots=True)
class _Refusals:
    first: float
    last: float
    retries: int = 0


class ConnectionWatcher:
    """Watches failed connection attempts. Here, the *client* is the connecting end, whatever its role."""

    def __init__(self, findings: Findings, hosts: Hosts) -> None:
        self.connection_count = self.one_sided_count = 0
        """The connections in all, and those of which only one end's handshake was captured."""
        self.last_retry = 0.0
        """When a program last tried to connect to a ZeroMQ port that has closed."""
        self._findings = findings
        self._hosts = hosts
        self._listening: dict[Port, tuple[Host, str]] = {}
        """Who has accepted a connection at a port, and with which socket if that is known."""
        self._accepted_at: dict[Port, float] = {}
        self._refused: dict[tuple[str, Port], _Refusals] = {}
        self._mismatched: dict[tuple[Host, Port], tuple[float, str]] = {}
        """The handshakes that seem to have failed for their socket types, by client and port: the time of the first,
        and the client's socket type if it has named it."""
        self._not_zeromq: dict[tuple[Host, Port], float] = {}
        self._connection_counts: Counter[tuple[Host, Port]] = Counter()
        self._failed_handshakes: Counter[Port] = Counter()
        self._short_lived: set[tuple[str, Port]] = set()
        """The clients' addresses, with the port, that close connections right after opening them, although nothing is
        wrong with the types. If such a client breaks a handshake off before naming its type, that is no sign of a
        mismatch."""
        self._sources: dict[tuple[Host, Port], str] = {}
        """The client's address for each entry of `_mismatched`."""

    def on_connection(self, direction: Direction) -> None:
        client_direction = direction.reverse if direction.listens else direction
        self.connection_count += 1
        self.one_sided_count += not (direction.socket and direction.reverse.socket)
        port = self._target_port(client_direction.stream.flow)
        if len(self._listening) < WATCHED_MAX and len(self._connection_counts) < WATCHED_MAX:
            self._listening[port] = client_direction.receiver, client_direction.reverse.socket
            self._accepted_at[port] = client_direction.stream.began
            self._connection_counts[client_direction.sender, port] += 1
        # A client that failed earlier has now connected, with the same type of socket as far as is known. So the
        # earlier handshake was probably just closed too early.
        time, socket = self._mismatched.get((client_direction.sender, port), (0.0, None))
        if socket in ("", client_direction.socket) and client_direction.stream.began - time > HANDSHAKE_SECONDS:
            del self._mismatched[client_direction.sender, port], self._sources[client_direction.sender, port]

    def on_closed(self, direction: Direction) -> None:
        client_direction = direction.reverse if direction.listens else direction
        if client_direction.socket in SENDING_ONLY:
            self._record_if_short_lived(client_direction.stream)

    def _record_if_short_lived(self, client_stream: Stream) -> None:
        if (
            client_stream.closes
            and client_stream.ended - client_stream.began < HANDSHAKE_SECONDS
            and len(self._short_lived) < WATCHED_MAX
        ):
            self._short_lived.add((write_address(client_stream.flow.source), self._target_port(client_stream.flow)))

    def on_refused(self, flow: Flow, now: float) -> None:
        port = self._target_port(flow)
        key = write_address(flow.source), port
        if port in self._listening:
            self.last_retry = now
            listener, _socket = self._listening[port]
            listener.life.on_refused(self._accepted_at.get(port, 0.0))
        if key in self._refused or len(self._refused) < WATCHED_MAX:
            refusals = self._refused.setdefault(key, _Refusals(now, now))
            refusals.retries += 0 < now - refusals.last < RETRY_SECONDS
            refusals.last = now

    def on_broken_off(self, client_stream: Stream, now: float) -> None:
        """Take a handshake that failed, and note whether the types did not fit, or the listener is no ZeroMQ."""
        client_type = client_stream.zmtp.socket
        listener_type = client_stream.reverse.zmtp.socket
        port = self._target_port(client_stream.flow)
        # libzmq checks the other's type as soon as it arrives, and may close before it has named its own.
        silent_stream = client_stream.reverse if client_type else client_stream
        is_rejected = bool(client_type or listener_type) and silent_stream.closes and silent_stream.zmtp.is_greeted
        is_unfit = bool(client_type and listener_type) or (
            is_rejected and now - client_stream.began < HANDSHAKE_SECONDS
        )
        is_foreign = client_stream.reverse.zmtp.error == "other"
        if not (is_unfit or is_foreign):
            self._record_if_short_lived(client_stream)
        if not (is_unfit or is_foreign) or len(self._mismatched) + len(self._not_zeromq) >= WATCHED_MAX:
            return
        if port in self._listening:
            peer, known_type = self._listening[port]
        else:
            peer = self._hosts.at(write_address(client_stream.flow.target), port.number)
            known_type = ""
        self._failed_handshakes[port] += 1
        if is_unfit:
            self._listening[port] = peer, listener_type or known_type
        address = write_address(client_stream.flow.source)
        is_shared = self._hosts.is_shared(address)
        if is_shared and self._failed_handshakes[port] > ATTEMPTS_MAX:
            return
        host = self._hosts.program_at(address) if is_shared else self._hosts.at(address)
        if is_foreign:
            self._not_zeromq.setdefault((host, port), client_stream.began)
            return
        if listener_type and peer.address:
            self._hosts.link(peer, Link(listener_type, True, port.number, host, ""))
        # If the client's type is unknown, the failure counts only if that client has connected to the port at most
        # once.
        if client_type or self._connection_counts[host, port] < 2:
            time, earlier_type = self._mismatched.get((host, port), (client_stream.began, ""))
            self._mismatched[host, port] = time, client_type or earlier_type
            self._sources[host, port] = address

    def mute_listener(self, client_stream: Stream, now: float) -> Host | None:
        """Return the program that never greeted on this connection, although its client waited. The system accepts
        connections for a paused program, so a client with a new socket for each request gets no further than that."""
        if client_stream.reverse.zmtp.has_begun or not client_stream.closes:
            return None
        if now - client_stream.began < HANDSHAKE_SECONDS:
            return None
        host, _socket = self._listening.get(self._target_port(client_stream.flow), (None, ""))
        return host if host and host.life.is_running and not host.is_socket else None

    def check(self, now: float, unanswered_streams: Iterable[Stream]) -> None:
        """Bring the findings up to date. `unanswered_streams` are the connections whose first packet has no answer."""
        self._forget_interrupted_handshakes()
        cases = [*self._wrong_socket_cases(), *self._refused_cases()]
        for (host, port), time in self._not_zeromq.items():
            key = Key("not_zeromq", (host, self._listener_at(port, time)), str(port.number))
            cases.append(Case(key, time, fields=self._port_fields(port)))
        if self.connection_count and not self._findings.is_live:
            cases += self._unreachable_cases(now, unanswered_streams)
        self._findings.replace_all(("wrong_socket", "refused", "not_zeromq", "unreachable"), cases)

    def _forget_interrupted_handshakes(self) -> None:
        """A program that dies in mid-handshake closes the connection before naming its type, as if it rejected the
        other's. It differs in that its lasting connections close at the same moment. A program that has only just
        started has none, and may well end because of the rejection."""
        departed_hosts = [host for host in self._hosts.all if host.life.is_disconnected]
        for key, (time, socket) in list(self._mismatched.items()):
            address = self._sources[key]
            is_shared = self._hosts.is_shared(address)
            older_hosts = (host for host in departed_hosts if time - host.first_time >= HANDSHAKE_SECONDS)
            end_times = (host.life.ended for host in older_hosts if is_shared or host.address == address)
            if not socket and any(0 <= end_time - time < HANDSHAKE_SECONDS for end_time in end_times):
                del self._mismatched[key], self._sources[key]

    def _unreachable_cases(self, now: float, unanswered_streams: Iterable[Stream]) -> list[Case]:
        """Return a case for each host whose attempts to connect to a port of the project have long had no answer."""
        cases: dict[Key, Case] = {}
        for stream in unanswered_streams:
            source = write_address(stream.flow.source)
            known_host = self._hosts.by_address(source, stream.began)
            port = self._target_port(stream.flow)
            is_used_elsewhere = any(listening_port.number == port.number for listening_port in self._listening)
            is_project_port = is_used_elsewhere or (known_host and known_host.links and port.number >= SYSTEM_PORTS)
            is_silent = stream.acknowledged is None and stream.reverse.acknowledged is None
            if is_project_port and is_silent and now - stream.began >= REFUSED_SECONDS and port not in self._listening:
                ends = self._host_at(source, stream.began), self._listener_at(port, stream.began)
                key = Key("unreachable", ends, str(port.number))
                cases.setdefault(key, Case(key, stream.began, fields=self._port_fields(port)))
        return list(cases.values())

    def undecided(self, now: float) -> list[Port]:
        """Return the ports that refuse connections at the end of the capture, but not yet for long."""
        ports = set()
        for (_source, port), refusals in self._refused.items():
            is_retrying = now - refusals.last < 1 and refusals.retries >= RETRIES_MIN
            if is_retrying and refusals.last - refusals.first < REFUSED_SECONDS and port not in self._listening:
                ports.add(port)
        return sorted(ports)

    def _wrong_socket_cases(self) -> Iterator[Case]:
        """Yield the mismatches that still stand, each with the types that would fit, and a better port if there is
        one."""
        ports_with_known_client = {port for host, port in self._mismatched if host.address}
        for (host, port), (time, socket) in self._mismatched.items():
            peer, listener_type = self._listening[port]
            if (socket and listener_type and are_compatible(socket, listener_type)) or (
                not host.address and port in ports_with_known_client
            ):
                continue
            if not socket and (self._sources[host, port], port) in self._short_lived:
                continue
            fields = self._port_fields(port) | {
                "socket": socket,
                "other": listener_type,
                "fitting": ", ".join(COMPATIBLE_TYPES.get(listener_type, ())),
            }
            fields["needed"] = ", ".join(COMPATIBLE_TYPES.get(socket, ())) if listener_type else ""
            if not (socket and listener_type):
                fields["cause"] = "other_unknown" if socket else "own_unknown"
            fitting_listeners = [
                (listener is not peer, other_port.number, listener.name)
                for other_port, (listener, socket_type) in self._listening.items()
                if socket_type in COMPATIBLE_TYPES.get(socket, ())
                and (listener is peer or listener.role in ("broker", "proxy"))
            ]
            if fitting_listeners:
                _is_other, number, name = min(fitting_listeners)
                fields |= {"better_port": str(number), "better": name}
            yield Case(Key("wrong_socket", (host, peer), str(port.number)), time, fields=fields)

    def _refused_cases(self) -> Iterator[Case]:
        """Yield a case for each port that has refused a ZeroMQ program for long, and has never accepted anybody."""
        for (source, port), refusals in self._refused.items():
            if refusals.last - refusals.first < REFUSED_SECONDS or port in self._listening:
                continue
            known_host = self._hosts.by_address(source, refusals.first)
            if refusals.retries >= RETRIES_MIN or (known_host and known_host.links):
                # Each is refused at the same port of the other: probably both call `connect`, and neither `bind`.
                opposite_attempt = self._machine_of(port.machine), Port(self._machine_of(source), port.number)
                is_mutual = opposite_attempt in self._refused and source != port.machine
                fields = self._port_fields(port)
                if is_mutual and not self._hosts.is_shared(source):
                    fields["cause"] = "both_connect"
                client = self._host_at(source, refusals.first)
                listener = self._listener_at(port, refusals.first)
                if listener in self._findings.hosts_named(0, "exited"):
                    fields["cause"] = "exited"
                yield Case(Key("refused", (client, listener), str(port.number)), refusals.first, fields=fields)

    def _port_fields(self, port: Port) -> dict[str, str]:
        """Return the values for a sentence about a port: its number, and the other ports on which its machine
        listens."""
        listeners = sorted(
            (number, socket)
            for (address, number), (_host, socket) in self._listening.items()
            if address == port.machine
        )
        ports = [
            f"{number} ({socket})" if socket else str(number) for number, socket in listeners if number != port.number
        ]
        return {"port": str(port.number), "ports": ", ".join(ports[:PORTS_SHOWN])}

    def _host_at(self, address: str, time: float) -> Host:
        """Return the host that had an address at `time`. Containers may have swapped their addresses since."""
        if self._hosts.is_shared(address):
            return self._hosts.program_at(address)
        return self._hosts.by_address(address, time) or self._hosts.at(address)

    def _listener_at(self, port: Port, time: float) -> Host:
        return self._host_at(port.machine, time)

    def _machine_of(self, address: str) -> str:
        return self._hosts.layout.machines.get(address, address)

    def _target_port(self, flow: Flow) -> Port:
        return Port(self._machine_of(write_address(flow.target)), flow.target_port)
