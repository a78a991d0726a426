"""Decides which IP addresses of a capture are shared by several programs, and runs the survey that separates them.

An address is shared in three cases:

- It is a loopback address.
- It connects to itself as a whole system on one machine does. One such connection among many is not enough: a server
  may be on its own list of peers.
- It has several connections to the same port at once, and the survey finds several names in its messages. With one
  name, it is one program with threads.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping

from coreto.projects.tap.conversations import Direction
from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.formats.protobuf import Protobuf
from coreto.projects.tap.hosts import HOSTS_MAX, LINKS_MAX, LOOPBACK
from coreto.projects.tap.layout import Layout, Program, SocketId
from coreto.projects.tap.survey.programs import join_sockets
from coreto.projects.tap.survey.sockets import SocketSurvey
from coreto.projects.tap.wire.network import Flow, write_address

CLOSED_SOCKETS_MAX = 300
"""How many closed sockets the survey of a stream remembers."""


class SharedAddresses:
    """Detects IP addresses that several programs may share. It observes connections during a capture's preview (see
    `files`), and `survey` uses the observations."""

    def __init__(self) -> None:
        self._targets: dict[str, set[tuple[str, int, str]]] = defaultdict(set)
        """For each address, the addresses, ports and sockets that it connects to."""
        self._open_counts: Counter[tuple[bytes, bytes, int]] = Counter()
        """The number of open connections, by source address, target address and target port."""
        self._with_parallel_connections: set[str] = set()
        self._sockets: SocketSurvey | None = None
        """The survey, if one was needed."""
        self._election_topic = ""

    def on_connection(self, direction: Direction) -> None:
        client_direction = direction.reverse if direction.listens else direction
        source, _port, target, port = flow = client_direction.stream.flow
        self.on_attempt(flow, client_direction.reverse.socket)
        if not client_direction.stream.is_ended and len(self._open_counts) < HOSTS_MAX * LINKS_MAX:
            self._open_counts[source, target, port] += 1
            if self._open_counts[source, target, port] > 1 and len(self._with_parallel_connections) < HOSTS_MAX:
                self._with_parallel_connections.add(write_address(source))

    def on_closed(self, direction: Direction) -> None:
        client_direction = direction.reverse if direction.listens else direction
        source, _port, target, port = client_direction.stream.flow
        if self._open_counts[source, target, port]:
            self._open_counts[source, target, port] -= 1

    def on_attempt(self, flow: Flow, socket: str = "") -> None:
        """Note an attempt to connect. `socket` is the type of the socket that listens, if it is known."""
        source = write_address(flow.source)
        if (source in self._targets or len(self._targets) < HOSTS_MAX) and len(self._targets[source]) < LINKS_MAX:
            self._targets[source].add((write_address(flow.target), flow.target_port, socket))

    def survey(
        self,
        pieces: Iterable[tuple[bytes, int]],
        layout: Layout,
        protobuf: Protobuf,
        corrections: Corrections,
        names: Mapping[str, str],
    ) -> bool:
        """If an address may be shared, read the whole capture. Return whether programs were added to the layout."""
        # An address that the user has named is taken for one program.
        named_addresses = {*names, *corrections.names} - set(LOOPBACK)
        surely_shared = {
            address: machine for address, machine in self._surely_shared().items() if address not in named_addresses
        }
        machines = {address: address for address in self._with_parallel_connections - named_addresses} | surely_shared
        if not machines:
            return False
        self._election_topic = corrections.election_topic
        sockets = self._sockets = SocketSurvey(layout, machines, protobuf, corrections)
        sockets.read(pieces)
        programs = join_sockets(sockets.by_host, corrections.election_topic)
        machine_and_names = {
            (socket_id.machine, program.name) for socket_id, program in programs.items() if program.name
        }
        name_counts = Counter(machine for machine, _name in machine_and_names)
        layout.machines = dict(surely_shared)
        for machine, count in name_counts.items():
            if count > 1:
                layout.machines.setdefault(machine, machine)
        layout.programs = {
            socket_id: program for socket_id, program in programs.items() if socket_id.machine in layout.machines
        }
        return bool(layout.machines)

    # A stream goes on after its survey (see `live`).

    def feed(self, data: bytes) -> None:
        if self._sockets is not None:
            self._sockets.feed(data, 0)

    def kind_of(self, socket_id: SocketId) -> str:
        assert self._sockets is not None
        return self._sockets.kind_of(socket_id)

    def place_new_sockets(self, layout: Layout, bytes_read: int, piece_size: int) -> None:
        """Complete the layout of a tap that has read `bytes_read` bytes of the stream, for its next piece. Each new
        socket goes to the program that has most of the sockets of its group; the known ones stay where they are."""
        if self._sockets is None:
            return
        sockets = self._sockets.by_host.values()
        closed_sockets = [socket for socket in sockets if socket.seen_at_byte < bytes_read and socket.ended < math.inf]
        closed_sockets.sort(key=lambda socket: socket.ended)
        if forgotten := set(closed_sockets[:-CLOSED_SOCKETS_MAX]):
            self._sockets.forget(forgotten)
            for socket in forgotten:
                layout.programs.pop(socket.id, None)
        due_ids = [socket.id for socket in sockets if socket.seen_at_byte < bytes_read + piece_size]
        new_ids = [
            socket_id
            for socket_id in due_ids
            if socket_id.machine in layout.machines and socket_id not in layout.programs
        ]
        if not new_ids:
            return
        groups = join_sockets(self._sockets.by_host, self._election_topic)
        known_programs: dict[Program, Counter[Program]] = defaultdict(Counter)
        for socket_id, group in groups.items():
            if socket_id in layout.programs:
                known_programs[group][layout.programs[socket_id]] += 1
        for socket_id in new_ids:
            candidates = known_programs[groups[socket_id]]
            layout.programs[socket_id] = max(candidates, key=candidates.__getitem__, default=groups[socket_id])

    def _surely_shared(self) -> dict[str, str]:
        """Return each address that programs certainly share, with the address that identifies its machine."""
        loopback_targets = {target for source in LOOPBACK for target, _port, _socket in self._targets.get(source, ())}
        self_connected = []
        for source, targets in self._targets.items():
            inner_sockets = [socket for target, _port, socket in targets if target == source]
            # A server that is on its own list of peers connects to itself too. So most of the targets must be its own,
            # or one of them must be a socket that brokers and proxies listen with.
            if source not in LOOPBACK and (
                len(inner_sockets) * 2 > len(targets) or {"XSUB", "XPUB", "DEALER"} & set(inner_sockets)
            ):
                self_connected.append(source)
        if not loopback_targets:
            return {address: address for address in self_connected}
        # A capture with loopback traffic was made on one machine, so what talks to itself is that machine too.
        return dict.fromkeys([*LOOPBACK, *loopback_targets, *self_connected], LOOPBACK[0])
