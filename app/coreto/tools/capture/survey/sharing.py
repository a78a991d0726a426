"""Decides which addresses of a capture several programs share.

The loopback addresses always are shared. Another address is if its connections to itself are those of a whole system,
and not those of a server that is on its own list of peers. An address with several equal sockets may be a machine with
several programs, or one program with threads: it is shared if the survey finds several names on it.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping

from coreto.tools.capture.conversations import Side
from coreto.tools.capture.corrections import Corrections
from coreto.tools.capture.formats.protobuf import Protobuf
from coreto.tools.capture.hosts import HOSTS_MAX, LINKS_MAX, LOOPBACK
from coreto.tools.capture.layout import Layout
from coreto.tools.capture.survey.programs import join_sockets
from coreto.tools.capture.survey.sockets import Sockets
from coreto.tools.capture.wire.network import Way, write_address


class Sharing:
    """Watches the connections in the beginning of a capture."""

    def __init__(self) -> None:
        self._targets: dict[str, set[tuple[str, int, str]]] = defaultdict(set)
        """For each address, the addresses, ports and sockets that it connects to."""
        self._open: Counter[tuple[bytes, bytes, int]] = Counter()
        self._doubled: set[str] = set()

    def on_connection(self, side: Side) -> None:
        asker = side.back if side.listens else side
        source, _port, target, port = way = asker.stream.way
        self.on_attempt(way, asker.back.socket)
        if not asker.stream.is_ended and len(self._open) < HOSTS_MAX * LINKS_MAX:
            self._open[source, target, port] += 1
            if self._open[source, target, port] > 1 and len(self._doubled) < HOSTS_MAX:
                self._doubled.add(write_address(source))

    def on_closed(self, side: Side) -> None:
        source, _port, target, port = (side.back if side.listens else side).stream.way
        if self._open[source, target, port]:
            self._open[source, target, port] -= 1

    def on_attempt(self, way: Way, socket: str = "") -> None:
        source = write_address(way[0])
        if (source in self._targets or len(self._targets) < HOSTS_MAX) and len(self._targets[source]) < LINKS_MAX:
            self._targets[source].add((write_address(way[2]), way[3], socket))

    def survey(
        self,
        pieces: Iterable[tuple[bytes, int]],
        layout: Layout,
        protobuf: Protobuf,
        told: Corrections,
        names: Mapping[str, str],
    ) -> bool:
        """If an address may be shared, read the whole capture. Return whether programs were added to the layout."""
        named = {*names, *told.names} - set(LOOPBACK)
        certain = {address: machine for address, machine in self._certain().items() if address not in named}
        machines = {address: address for address in self._doubled - named} | certain
        if not machines:
            return False
        sockets = Sockets(layout, machines, protobuf, told)
        sockets.read(pieces)
        programs = join_sockets(sockets.of, told.election_topic)
        named_on = Counter(
            machine for machine, _name in {(place[0], one.name) for place, one in programs.items() if one.name}
        )
        layout.machines = certain | {
            machine: machine for machine, count in named_on.items() if count > 1 and machine not in certain
        }
        layout.programs = {place: one for place, one in programs.items() if place[0] in layout.machines}
        return bool(layout.machines)

    def _certain(self) -> dict[str, str]:
        local = {target for source in LOOPBACK for target, _port, _socket in self._targets.get(source, ())}
        own = []
        for source, targets in self._targets.items():
            inner = [socket for target, _port, socket in targets if target == source]
            if source not in LOOPBACK and (len(inner) * 2 > len(targets) or {"XSUB", "XPUB", "DEALER"} & set(inner)):
                own.append(source)
        if not local:
            return {address: address for address in own}
        # A capture with loopback traffic was made on one machine, so what talks to itself is that machine too.
        return dict.fromkeys([*LOOPBACK, *local, *own], LOOPBACK[0])
