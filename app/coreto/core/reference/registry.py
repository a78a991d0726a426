"""The reference: gives each server its rank, and lists the live servers (protocol.md §2, §5).

Theory of operation. A server asks for its `rank` once and then sends heartbeats. After `reference_expiry` without a
heartbeat it is no longer on the `list`, but keeps its rank. The first rank is 1. Each rank belongs to one server name.
If the reference has lost its data, it accepts the ranks that the servers report. Safety never depends on the reference
(replication.md M4).

Creating a cluster of N servers on separate computers (M0). Each server sends its replica id. The first N names become
the initial voters. This set is stored on disk before it is sent. There is no other set as long as this cluster lives.

Other clusters. The reference serves only one cluster, and tells the servers of others to stop (see
`broker.served_cluster`). They get no rank, and are not on the list.

External servers. The ports of the course protocol are open to everybody. If the cluster has a key, our servers use
other ports, which require the key. An *external server* is one that uses an open port. It cannot change the data of a
server that has used the key, takes no part in the creation of a cluster, and cannot choose its rank. It cannot
get on the list while the class is closed, or from a muted computer: the coordinator's heartbeats say which these are.

Addresses. In the `list`, `address` is HOST:PORT, because course programs put `tcp://` in front of it. Our servers read
`addr`, which includes `tcp://`. Earlier versions of our servers expect the whole address in `address`, and get it there
if they have used the key or sent a replica id.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import msgspec

from coreto.core.application_clock import ApplicationClock
from coreto.core.broker.rate_limit import RateLimit
from coreto.core.broker.served_cluster import ServedCluster
from coreto.core.chat.replies import error_data
from coreto.core.consensus.bootstrap import cluster_id_of
from coreto.core.effects import Effect, EffectMaker, Persist, ReplyTo, Report, Route, TableWrite, make_effects
from coreto.core.lamport import Lamport
from coreto.core.settings import Settings
from coreto.journal.events import ClusterRefused, ServerListed
from coreto.texts import Catalogue
from coreto.wire.envelope import read, write
from coreto.wire.refusal import RefusalError
from coreto.wire.server_list import write_server_list
from coreto.wire.services import (
    EVERY_MACHINE,
    Clock,
    Election,
    Heartbeat,
    Incoming,
    ListServers,
    RankRequest,
    Refused,
    Status,
)

SERVERS_MAX = 1024
"""Maximum names that the reference remembers."""
EXTERNAL_MAX = 64
"""Maximum external servers that the reference remembers."""

VOTERS_MAX = 9
"""Maximum initial voters of a new cluster."""
UNBORN = "unborn"
"""Stands for the cluster that the waiting servers will form. It has no id yet."""


class RegisteredServer(msgspec.Struct):
    """A server that the reference knows."""

    name: str
    rank: int
    address: str
    heard_at: float
    is_trusted: bool = False
    """Whether the server has used the key; always True in a cluster without a key."""
    coordinator: bool = False
    epoch: int = 0
    replica: str = ""
    """Replica id from the server's latest request, or an empty string if the request had none."""
    route: Route = ()
    """The connection of the server's latest request."""


class Registry:
    """Answers all requests to the reference, and stores the ranks on disk."""

    def __init__(
        self,
        ranks: dict[str, tuple[int, str]],
        genesis: dict[str, str],
        clock: ApplicationClock,
        settings: Settings,
        catalogue: Catalogue,
        cluster: str = "",
    ) -> None:
        """`cluster`: the id of the only cluster that may be served, or an empty string if it may be any."""
        self._clock = clock
        self._settings = settings
        self._catalogue = catalogue
        self._lamport = Lamport()
        self._servers = {
            name: RegisteredServer(name, rank, address, float("-inf")) for name, (rank, address) in ranks.items()
        }
        self._effects: list[Effect] = []
        self._replies: list[tuple[Route, Incoming, dict[str, Any]]] = []
        self._changed: list[TableWrite] = []
        self._genesis = genesis
        """The names of the initial voters, by replica id. Empty until there are enough servers."""
        self._served = ServedCluster(2 * settings.reference_heartbeat, cluster)
        self._waiting: dict[str, str] = {}
        """Replica ids of the servers that wait for a new cluster, by name."""
        self._silenced: tuple[str, ...] = ()
        """From the latest heartbeat of the coordinator."""
        self._number = 0
        self._rate_limit: RateLimit[tuple[Route, Incoming]] = RateLimit(settings.client_rate)

    def on_request(
        self, route: Route, raw: bytes, now: float, *, external: bytes = b"", has_key: bool = False, machine: str = ""
    ) -> None:
        """Handle a request; `flush` returns the reply.

        `external`: the connection of an external server, or `b""` if the sender is one of our servers. `has_key`:
        whether the sender has used the cluster key. `machine`: the sender's address, or an empty string if it is
        unknown.
        """
        incoming = read(raw)
        is_ours = isinstance(incoming.request, RankRequest | Heartbeat) and bool(incoming.request.replica)
        (self._lamport.receive if is_ours and not external else self._lamport.receive_external)(incoming.clock)
        if machine and isinstance(incoming.request, RankRequest | Heartbeat) and not is_ours:
            address = _seen_from_here(incoming.request.address, machine)
            incoming.request = msgspec.structs.replace(incoming.request, address=address)
        if external and not self._rate_limit.admits(external, now):
            self._rate_limit.delay_refusal(external, (route, incoming), now)
        elif external and (rule := self._silencing_rule(incoming, machine, now)):
            self._replies.append((route, incoming, error_data("refused", rule, self._catalogue)))
        else:
            data = self._data(route, incoming, now, is_trusted=not external, has_key=has_key)
            self._replies.append((route, incoming, data))

    def _silencing_rule(self, incoming: Incoming, machine: str, now: float) -> str:
        """Return the rule that keeps an external server off the list, or an empty string. A listed one stays."""
        request = incoming.request
        if not self._silenced or not isinstance(request, RankRequest | Heartbeat) or machine in ("", "127.0.0.1"):
            return ""
        if any(server.name == request.user for server in self.live_servers(now)):
            return ""
        return "class_closed" if EVERY_MACHINE in self._silenced else "muted" if machine in self._silenced else ""

    def mark_stopped(self, name: str) -> None:
        """Remove a stopped server from the list until its next heartbeat."""
        server = self._servers.get(name)
        if server is not None:
            server.heard_at, server.coordinator = float("-inf"), False

    def deadline(self) -> float:
        """Return the time at which the next delayed refusal must be sent."""
        return self._rate_limit.deadline()

    def flush(self, now: float) -> Iterator[Effect]:
        """Return all effects in order. Call this at the end of each iteration of the driver's loop.

        The caller must perform each effect before it takes the next.
        """
        effects: list[EffectMaker | Effect] = [*self._effects]
        self._effects = []
        if self._changed:
            self._number += 1
            effects.append(Persist(self._number, tables=tuple(self._changed)))
            self._changed = []
        refused = self._refusal(RefusalError("overloaded"))
        late = [(route, incoming, refused) for route, incoming in self._rate_limit.pop_due_refusals(now)]
        effects += [self._reply(*reply) for reply in (*self._replies, *late)]
        self._replies = []
        return make_effects(effects, now)

    def _reply(self, route: Route, incoming: Incoming, data: dict[str, Any]) -> EffectMaker:
        def stamped(now: float) -> Effect:
            stamps = self._lamport.send(), self._clock.read(now)
            return ReplyTo(route, write(incoming.shape, incoming.service, data, *stamps))

        return stamped

    @property
    def lamport(self) -> int:
        return self._lamport.value

    def live_servers(self, now: float) -> list[RegisteredServer]:
        """Return the live servers, in order of rank."""
        since = now - self._settings.reference_expiry
        return sorted((s for s in self._servers.values() if s.heard_at > since), key=lambda s: s.rank)

    def coordinator(self, now: float) -> str:
        """Return the name of the live server that claims to be coordinator in the newest epoch, or an empty string if
        none does."""
        claims = [
            (server.is_trusted, server.epoch, server.name) for server in self.live_servers(now) if server.coordinator
        ]
        return max(claims)[-1] if claims else ""

    # Services.

    def _data(self, route: Route, incoming: Incoming, now: float, *, is_trusted: bool, has_key: bool) -> dict[str, Any]:
        try:
            if isinstance(incoming.request, ListServers):
                rows = self._rows(now, whole=has_key or self._is_ours(route))
                return {"list": rows, **(self._entrances(now) if incoming.wants_entrances else {})}
            return self._serve(route, incoming, now, is_trusted=is_trusted)
        except RefusalError as refusal:
            return self._refusal(refusal)

    def _refusal(self, refusal: RefusalError) -> dict[str, Any]:
        code = refusal.rule if refusal.rule in ("overloaded", "no_coordinator") else "bad_request"
        return error_data(code, refusal.rule, self._catalogue, **refusal.fields)

    def _serve(self, route: Route, incoming: Incoming, now: float, *, is_trusted: bool) -> dict[str, Any]:
        match incoming.request:
            case Refused(rule, fields):
                raise RefusalError(rule, **fields)
            case RankRequest(genesis=count, replica=replica) as request if is_trusted and count and replica:
                return self._gather(route, request, now)
            case RankRequest() as request:
                self._check_cluster(request, now, is_trusted=is_trusted)
                server = self._hear(route, request, now, is_trusted=is_trusted)
                return {"status": "OK", "rank": server.rank}
            case Heartbeat() as request:
                self._check_cluster(request, now, is_trusted=is_trusted)
                server = self._hear(route, request, now, is_trusted=is_trusted)
                server.coordinator, server.epoch = request.coordinator, request.epoch
                if is_trusted and request.coordinator and server.name == self.coordinator(now):
                    self._silenced = request.silenced
                return {"status": "OK", "rank": server.rank}
            case Clock():
                return {"status": "OK", "time": self._clock.read(now)}
            case Election():
                return {"election": "OK", "coordinator": self.coordinator(now)}
            case Status():
                return self._status(now)
            case _:
                raise RefusalError("not_reference", service=incoming.service)

    def _status(self, now: float) -> dict[str, Any]:
        live = [server.name for server in self.live_servers(now)]
        return {"role": "reference", "servers": live, "coordinator": self.coordinator(now)}

    def _rows(self, now: float, *, whole: bool) -> list[dict[str, Any]]:
        """Return the live servers for the reply to `list`. If `whole` is true, the field `address` begins with
        `tcp://`, as `addr` always does."""
        coordinator = self.coordinator(now)
        return [
            {
                "name": server.name,
                "rank": server.rank,
                "address": server.address if whole else server.address.removeprefix("tcp://"),
                "addr": server.address,
                "replica": server.replica,
                "coordinator": server.name == coordinator,
            }
            for server in self.live_servers(now)
        ]

    def _entrances(self, now: float) -> dict[str, object]:
        """List the servers for clients. Anybody can register a name, so only servers of the cluster count."""
        ours = {
            server.name: server.address for server in self.live_servers(now) if server.is_trusted and server.replica
        }
        return write_server_list(self._served.cluster, self.coordinator(now), ours)

    def _is_ours(self, route: Route) -> bool:
        return any(server.replica and server.route == route for server in self._servers.values())

    def _check_cluster(self, request: RankRequest | Heartbeat, now: float, *, is_trusted: bool) -> None:
        """Raise `RefusalError` if the sender belongs to a cluster that is not served."""
        # Earlier versions send no cluster id.
        cluster = request.cluster or (cluster_id_of(self._genesis) if request.replica in self._genesis else "")
        if not cluster or not is_trusted:
            return
        # A server sends heartbeats only after it got a rank.
        if self._served.admits(cluster, now, was_served=isinstance(request, Heartbeat)):
            return
        if not self._served.excludes(cluster):
            raise RefusalError("no_coordinator")
        if self._served.note_refusal(request.replica):  # the server may stop before the broker has heard of it
            refused = ClusterRefused(role="reference", name="reference", sender=request.user, other=cluster)
            self._effects.append(Report(refused))
        raise RefusalError("other_cluster", name=request.user)

    def _hear(
        self, route: Route, request: RankRequest | Heartbeat, now: float, *, is_trusted: bool
    ) -> RegisteredServer:
        server = self._servers.get(request.user)
        if server is not None and server.is_trusted and not is_trusted:
            raise RefusalError("name_has_key", name=server.name)
        if server is None:
            server = self._register(request, now, is_trusted=is_trusted)
        if request.address and request.address != server.address:
            server.address = request.address
            self._remember(server)
        if is_trusted and not server.is_trusted:
            server.coordinator, server.epoch = False, 0
        server.heard_at, server.is_trusted, server.replica, server.route = now, is_trusted, request.replica, route
        return server

    def _register(self, request: RankRequest | Heartbeat, now: float, *, is_trusted: bool) -> RegisteredServer:
        self._make_room(now, is_trusted=is_trusted)
        taken = {server.rank for server in self._servers.values()}
        rank = request.rank
        if not is_trusted or rank <= 0 or rank in taken:
            rank = max(taken, default=0) + 1
        server = RegisteredServer(request.user, rank, request.address, now)
        self._servers[server.name] = server
        self._remember(server)
        self._effects.append(Report(ServerListed(role="reference", name=server.name, rank=rank)))
        return server

    def _make_room(self, now: float, *, is_trusted: bool) -> None:
        """Drop a name if there are too many; raise `RefusalError` if all of them are still needed."""
        among = [server for server in self._servers.values() if is_trusted or not server.is_trusted]
        if len(among) < (SERVERS_MAX if is_trusted else EXTERNAL_MAX):
            return
        out = min(among, key=lambda server: (server.is_trusted, server.heard_at))
        is_live = out.heard_at > now - self._settings.reference_expiry
        if is_live and (out.is_trusted or not is_trusted):
            raise RefusalError("overloaded")
        del self._servers[out.name]
        self._changed.append(TableWrite("servers", (out.name,), None))

    def _remember(self, server: RegisteredServer) -> None:
        self._changed.append(TableWrite("servers", (server.name,), (server.rank, server.address)))

    # Genesis.

    def _gather(self, route: Route, request: RankRequest, now: float) -> dict[str, Any]:
        """Answer a server that wants to form a new cluster."""
        is_new = request.replica not in self._genesis
        if is_new and not self._served.is_free_for(UNBORN, now, was_served=not self._genesis):
            return {"status": "OK", "genesis": []} if self._served.excludes(UNBORN) else {"status": "OK", "waiting": 1}
        answer = {"status": "OK", "rank": self._hear(route, request, now, is_trusted=True).rank}
        if is_new:
            self._waiting[request.user] = request.replica
            if len(self._waiting) < min(request.genesis, VOTERS_MAX):
                return {**answer, "waiting": len(self._waiting)}
            self._form(now)
        return {**answer, "genesis": [[replica, name] for replica, name in sorted(self._genesis.items())]}

    def _form(self, now: float) -> None:
        """Make the waiting servers the initial voters of a new cluster."""
        self._changed.extend(TableWrite("genesis", (replica,), None) for replica in self._genesis)
        self._genesis = {replica: name for name, replica in self._waiting.items()}
        self._waiting = {}
        self._changed.extend(TableWrite("genesis", (r,), (n,)) for r, n in self._genesis.items())
        self._served.serve(cluster_id_of(self._genesis), now)


def _seen_from_here(address: str, machine: str) -> str:
    """Replace the host of an address with `machine` if the host is `*` or loopback."""
    for host in ("*", "0.0.0.0", "127.0.0.1", "localhost"):
        address = address.replace(f"tcp://{host}:", f"tcp://{machine}:")
    return address
