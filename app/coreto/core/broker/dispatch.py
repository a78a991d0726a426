"""The broker: gives every request exactly one reply, even if servers crash (replication.md §7).

Theory of operation. Coreto's servers connect to the broker and report in every heartbeat whether they are the
coordinator. The broker sends each write to the coordinator with the newest epoch, and each read to any server.

Copies. The broker sends another copy of a request after a timeout, or immediately if the first one seems lost. The
client gets the first final reply. A refusal is final only when every copy has been refused: until then, another copy
may still be committed. If the time limit passes after a copy of a write has been sent, the reply is `unknown`.

Clusters. The broker serves only one cluster, and tells the servers of others to stop (see `served_cluster`).

Keys. Each write has a key (start, n, floor). `start` is the number of this run of the broker: the log index of its
first command. `n` is the number of the write, and `floor` is the lowest n without a reply. The cluster executes each
key at most once, no matter how many copies arrive. It ignores an n below `floor`, so a late copy has no effect.

Retries. A client that gets no reply retries its write with the same `id`. If the broker has not answered the first
attempt yet, the retry waits for the same reply.

Reads. A client must never see a state older than one it has already seen. So the broker remembers the highest log index
that any reply has reflected (`shown`), and sends it with each read (`min_index`). Before its last restart, the broker
may have returned newer data than it knows of now. All of that data has lower log indexes than the number of this run.
So a session read waits until the broker has this number.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

import msgspec

from coreto.core.application_clock import ApplicationClock
from coreto.core.broker.rate_limit import RateLimit
from coreto.core.broker.served_cluster import ServedCluster
from coreto.core.chat.replies import error_data, refusal_data
from coreto.core.deadlines import Deadlines
from coreto.core.effects import Effect, EffectMaker, Probe, ReplyTo, Report, Route, SendServer, make_effects
from coreto.core.framing import ITEMS_PER_FRAME
from coreto.core.lamport import Lamport
from coreto.core.server.requests import DEFINITE_REFUSALS, FINAL_CODES, LOST_SESSION
from coreto.core.settings import Settings
from coreto.journal.events import BrokerOpened, ClusterRefused, ServerLost
from coreto.texts import Catalogue
from coreto.wire.broker_messages import (
    AnswerItem,
    Answers,
    BackendMessage,
    OtherCluster,
    Ready,
    RegisterSession,
    SessionRegistered,
    Work,
    WorkItem,
)
from coreto.wire.envelope import read, write
from coreto.wire.log import RequestKey
from coreto.wire.services import CHANGES, READS, TEACHER, Incoming, Refused

PENDING_WRITES_MAX = 4096
"""Maximum unanswered writes."""
SPREAD_MAX = 262_144
"""Maximum difference between the numbers of the newest and the oldest unanswered write."""
PENDING_READS_MAX = 16_384
"""Maximum unanswered reads."""
BLOCKED_READS_MAX = 4096
"""Maximum reads that wait for the number of this run. Each loop iteration checks all of them."""
ROUTES_MAX = 8
"""Maximum attempts that wait for the same reply."""
SUSPENDED_HEARTBEATS = 5
"""After a gap of this many heartbeat intervals, the broker assumes that it was suspended."""
CATCH_UP = 0.2
"""Seconds for which delayed requests may arrive after a suspension."""
REGISTER_INTERVAL = 0.3
"""Seconds between two requests for the number of this run."""


class Server(msgspec.Struct):
    """A server and its last heartbeat."""

    link: bytes
    ready: Ready
    heard_at: float
    shown: int
    """The highest log index that any client had seen when this heartbeat arrived."""
    keeps_up: bool
    """Whether the server has applied everything that clients had seen at the time of its previous heartbeat."""


class Copy(msgspec.Struct):
    """A copy of a request that was sent to a server."""

    number: int
    link: bytes
    incarnation: int
    lost: bool = False
    """Whether the server is gone or answered `unknown`. The copy may still be in the log."""
    refused: bool = False
    """Whether the server refused this copy. It is not in the log."""

    @property
    def waits(self) -> bool:
        """Whether a reply to this copy can still arrive."""
        return not (self.lost or self.refused)


class Pending(msgspec.Struct):
    """A client's request that has not been answered yet."""

    number: int
    routes: list[Route]
    """The return routes to the client, one for each attempt."""
    incoming: Incoming
    deadline: float
    copies: list[Copy] = []
    sent: int = 0
    """The number of the latest copy."""
    start: int = 0
    """The number of the run in the request's key. It must never change."""
    code: str = ""
    """The code of the latest definite refusal, and the reply that came with it."""
    body: bytes = b""


class Dispatch:
    """The broker's table of servers and requests."""

    def __init__(
        self, name: str, clock: ApplicationClock, settings: Settings, catalogue: Catalogue, cluster: str = ""
    ) -> None:
        """`cluster`: the id of the only cluster that may be served, or an empty string if it may be any."""
        self._name = name
        self._clock = clock
        self._settings = settings
        self._catalogue = catalogue
        self._lamport = Lamport()
        self._servers: dict[bytes, Server] = {}
        self._coordinator: Server | None = None
        self._served = ServedCluster(settings.broker_silent, cluster)
        self._cluster = cluster
        """The id of the cluster that is served."""
        self._start = 0
        """The number of this run: the log index of our first command, or 0 if it is unknown."""
        self._open_again = float("-inf")
        self._n = 0
        self._floor = 1
        self._writes: dict[int, Pending] = {}
        self._by_id: dict[str, Pending] = {}
        self._reads: dict[int, Pending] = {}
        self._read_number = 0
        self._unsent: dict[int, Pending] = {}
        """Requests that must be sent, or sent again, by number."""
        self._deadlines: Deadlines[int] = Deadlines(lambda number: number in self._writes or number in self._reads)
        self._first_timer = min(*settings.copy_after, settings.broker_budget)
        self._shown = 0
        """The highest log index that a reply has reflected, or 0 until this run has a number."""
        self._turn: defaultdict[tuple[bytes, int], list[WorkItem]] = defaultdict(list)
        """The copies to send at the end of this loop iteration, by connection and `incarnation` of the server."""
        self._frames = 0
        self._effects: list[EffectMaker | Effect] = []
        self._rate_limit: RateLimit[tuple[Route, Incoming]] = RateLimit(settings.client_rate)
        self._next_probe = float("-inf")
        self._heard_all_at = float("-inf")
        """No server's latest heartbeat is older than this."""
        self._last_iteration_at = float("inf")
        self._suspension = float("inf"), float("-inf")
        """When the latest suspension began, and until when delayed requests may arrive after it."""
        self._next_server = 0
        self.started_at = 0.0

    # Input.

    def on_request(self, route: Route, raw: bytes, now: float, source: str = "") -> None:
        """Handle a client's request. `source`: the address of the computer that sent it, or `TEACHER` for the teacher's
        own programs."""
        incoming = read(raw)
        incoming.source = source
        self._lamport.receive_external(incoming.clock)
        is_write = incoming.is_write
        if not self._rate_limit.admits(route[0], now, source if is_write and source != TEACHER else ""):
            self._rate_limit.delay_refusal(route[0], (route, incoming), now)
        elif isinstance(incoming.request, Refused):
            self._reply(route, incoming, refusal_data(incoming.request, self._catalogue) | self._epoch_data(), now)
        elif is_write:
            self._take_write(route, incoming, now)
        else:
            self._take_read(route, incoming, now)

    def refuse(self, route: Route, rule: str, fields: dict[str, object], now: float) -> None:
        """Refuse a message that cannot be read as a request."""
        incoming = read(b"")
        data = error_data("bad_request", rule, self._catalogue, **fields)
        self._reply(route, incoming, data | self._epoch_data(), now)

    def on_ready(self, link: bytes, message: Ready, now: float) -> None:
        """Handle a server's heartbeat."""
        self._lamport.receive(message.clock)
        if not self._served.admits(message.cluster, now, was_served=message.was_served):
            self._refuse_server(link, message)
            return
        self._enter_cluster(message.cluster, now)
        known = self._servers.get(link)
        lives = [server for server in self._servers.values() if server.ready.replica == message.replica]
        if any(life.ready.incarnation > message.incarnation for life in lives):
            return
        for life in lives:
            if life.link != link:
                self._lose_server(life.link, "reconnected", now)
        shown = min(self._shown, known.shown) if known is not None else self._shown
        self._servers[link] = Server(link, message, now, self._shown, message.applied >= shown)
        self._find_coordinator()
        if known is not None and known.ready.incarnation != message.incarnation:
            self._lose_copies(link, message.incarnation, now)
        self._open_if_needed(now)
        self._send_unsent(now)

    def on_session_registered(self, link: bytes, message: SessionRegistered, now: float) -> None:
        """Store the number of this run of the broker. The keys of its writes contain the number as `start`."""
        self._lamport.receive(message.clock)
        if not self._start and message.nonce == self._name and link in self._servers:
            self._start = message.session_id
            self._shown = max(self._shown, message.session_id)
            self._effects.append(Report(BrokerOpened(role="broker", start=message.session_id)))
            self._send_unsent(now)

    def on_answers(self, link: bytes, message: Answers, now: float) -> None:
        """Handle a server's replies."""
        self._lamport.receive(message.clock)
        if message.broker != self._name:
            return
        for item in message.items:
            self._on_answer(link, item, now)
        self._send_unsent(now)

    def on_broken(self, link: bytes, now: float) -> None:
        """Treat a server as lost, because its connection is broken."""
        self._lose_server(link, "link_broken", now)
        self._send_unsent(now)

    def on_unsent(self, link: bytes, message: BackendMessage, now: float) -> None:
        """Send the requests in `message` to another server, because `message` could not be sent."""
        for item in message.items if isinstance(message, Work) else ():
            request = self._find(item.number)
            copy = _copy_of(request, item, link) if request else None
            if request is not None and copy is not None:
                request.copies.remove(copy)
                self._unsent[request.number] = request
        self.on_broken(link, now)

    def on_disconnected(self, now: float) -> None:
        """Send probes to all servers, to find out which connection was lost."""
        self._next_probe = now

    def tick(self, now: float) -> None:
        """Send further copies of requests, and give up on requests that have timed out.

        Call this once in each loop iteration, after handling the input.
        """
        self._detect_suspension(now)
        if now - self._heard_all_at > self._settings.broker_silent:
            self._lose_silent_servers(now)
        for number in self._deadlines.pop_expired(now):
            request = self._find(number)
            if request is not None:
                self._on_timer(request, now)
        if now >= self._next_probe:
            self._next_probe = now + self._settings.heartbeat
            self._effects.extend(Probe(link) for link in self._holders())
        for route, incoming in self._rate_limit.pop_due_refusals(now):
            self._refuse_now(route, incoming, "overloaded", now)
        self._open_if_needed(now)
        self._send_unsent(now)

    def deadline(self) -> float:
        if self._writes or self._reads or not self._start:
            look = self._next_probe
        else:
            look = self._heard_all_at + self._settings.broker_silent + self._settings.heartbeat
        is_alone = not (self._writes or self._reads or self._servers)
        return min(self._deadlines.earliest(), self._rate_limit.deadline(), float("inf") if is_alone else look)

    def flush(self, now: float) -> Iterator[Effect]:
        """End the loop iteration, and return its effects in order. The caller must carry out each effect before it
        takes the next."""
        for (link, incarnation), items in self._turn.items():
            for at in range(0, len(items), ITEMS_PER_FRAME):
                self._frames += 1
                part = tuple(items[at : at + ITEMS_PER_FRAME])
                work = Work(broker=self._name, number=self._frames, incarnation=incarnation, items=part)
                self._effects.append(self._make_send(link, work))
        self._turn.clear()
        effects, self._effects = self._effects, []
        return make_effects(effects, now)

    @property
    def lamport(self) -> int:
        return self._lamport.value

    def status(self, now: float) -> dict[str, Any]:
        return {
            "role": "broker",
            "servers": sorted(server.ready.name for server in self._servers.values()),
            "start": self._start,
            "open_writes": len(self._writes),
            "open_reads": len(self._reads),
            "uptime": now - self.started_at,
        }

    # Requests.

    def _take_write(self, route: Route, incoming: Incoming, now: float) -> None:
        if incoming.id and self._joins_open(route, incoming):
            return
        if len(self._writes) >= PENDING_WRITES_MAX or self._n + 1 - self._floor >= SPREAD_MAX:
            self._refuse_now(route, incoming, "overloaded", now)
            return
        self._n = number = self._n + 1
        request = self._writes[number] = self._unsent[number] = self._request(number, route, incoming, now)
        if incoming.id:
            self._by_id.setdefault(incoming.id, request)
        if self._start and self._coordinator is not None:
            self._send_copy(request, self._coordinator, now)
        else:
            self._try_to_send(request, now)

    def _joins_open(self, route: Route, incoming: Incoming) -> bool:
        """If an earlier attempt of this request is still waiting for a reply, let this attempt wait for
        that reply too, and return True."""
        earlier = self._by_id.get(incoming.id)
        if earlier is None or len(earlier.routes) >= ROUTES_MAX:
            return False
        first = earlier.incoming
        retry = incoming.request, incoming.shape, incoming.code_hash
        if retry != (first.request, first.shape, first.code_hash):
            return False
        earlier.routes.append(route)
        return True

    def _take_read(self, route: Route, incoming: Incoming, now: float) -> None:
        most = BLOCKED_READS_MAX if self._must_wait(incoming) else PENDING_READS_MAX
        if len(self._reads) >= most:
            self._refuse_now(route, incoming, "overloaded", now)
            return
        self._read_number -= 1
        request = self._request(self._read_number, route, incoming, now)
        self._reads[self._read_number] = request
        self._unsent[self._read_number] = request
        self._try_to_send(request, now)

    def _request(self, number: int, route: Route, incoming: Incoming, now: float) -> Pending:
        began = self._arrived_at(now)
        self._deadlines.add(began + self._first_timer, number)
        return Pending(number, [route], incoming, began + self._settings.broker_budget, [])

    def _arrived_at(self, now: float) -> float:
        """Return the time at which a request arrived. If the broker was suspended shortly before, this is an
        estimate."""
        if now != self._last_iteration_at:
            self._detect_suspension(now)
        since, until = self._suspension
        return max(since, now - self._settings.broker_budget + self._settings.copy_left_min) if now < until else now

    def _detect_suspension(self, now: float) -> None:
        # Heartbeats cause at least three loop iterations a second.
        if self._servers and now - self._last_iteration_at > SUSPENDED_HEARTBEATS * self._settings.heartbeat:
            self._suspension = self._last_iteration_at, now + CATCH_UP
        self._last_iteration_at = now

    def _find(self, number: int) -> Pending | None:
        return self._writes.get(number) if number > 0 else self._reads.get(number)

    def _on_answer(self, link: bytes, item: AnswerItem, now: float) -> None:
        request = self._find(item.number)
        if request is None:
            return
        # No server logs a write that is not allowed.
        if item.code in FINAL_CODES or (
            item.code == "bad_request" and (request.number < 0 or len(request.copies) == 1)
        ):
            self._finish(request, item.body, item.index)
            return
        copy = _copy_of(request, item, link)
        if copy is None:
            return
        if item.code == LOST_SESSION and request.start == self._start:
            self._start = 0
        if item.code in DEFINITE_REFUSALS:
            copy.refused = True
            request.code, request.body = item.code, item.body
        else:
            copy.lost = True
        self._after_loss(request, item.code in ("overloaded", "bad_request"), now)

    def _after_loss(self, request: Pending, no_retry: bool, now: float) -> None:
        if any(copy.waits for copy in request.copies):
            return
        if not no_retry and self._may_copy(request, now):
            self._unsent[request.number] = request
        elif all(copy.refused for copy in request.copies) and request.copies:
            self._finish(request, request.body, 0)
        elif request.number < 0:
            self._give_up(request, now)

    def _may_copy(self, request: Pending, now: float) -> bool:
        left = request.deadline - now
        return len(request.copies) < self._settings.copies_max and left >= self._settings.copy_left_min

    def _on_timer(self, request: Pending, now: float) -> None:
        if now >= request.deadline:
            self._give_up(request, now)
            return
        self._deadlines.add(self._next_timer(request, now), request.number)
        if request.copies and self._may_copy(request, now):
            self._unsent[request.number] = request

    def _next_timer(self, request: Pending, now: float) -> float:
        """Return the time at which to send another copy of a request, or to give up on it."""
        began = request.deadline - self._settings.broker_budget
        moments = (*(began + after for after in self._settings.copy_after), request.deadline)
        return min((moment for moment in moments if moment > now), default=request.deadline)

    def _give_up(self, request: Pending, now: float) -> None:
        changes_nothing = request.number < 0 and request.incoming.service not in CHANGES
        if changes_nothing or all(copy.refused for copy in request.copies):
            self._fail(request, request.code or "no_coordinator", now)
        else:
            self._fail(request, "unknown", now)

    def _finish(self, request: Pending, body: bytes, index: int) -> None:
        self._forget(request)
        if 0 < self._shown < index:
            self._shown = index
        for route in request.routes:
            self._effects.append(ReplyTo(route, body))

    def _fail(self, request: Pending, code: str, now: float) -> None:
        self._forget(request)
        for route in request.routes:
            self._refuse_now(route, request.incoming, code, now)

    def _refuse_now(self, route: Route, incoming: Incoming, code: str, now: float) -> None:
        self._reply(route, incoming, error_data(code, code, self._catalogue), now)

    def _epoch_data(self) -> dict[str, Any]:
        """Return the fields that a server's refusal has, so that the broker's own refusal has the same keys."""
        server = self._coordinator or next(iter(self._servers.values()), None)
        if server is None:
            return {"server": "", "epoch": 0, "epoch_id": ""}
        ready = server.ready
        return {"server": ready.name, "epoch": ready.epoch.counter, "epoch_id": ready.epoch.replica}

    def _reply(self, route: Route, incoming: Incoming, data: dict[str, Any], now: float) -> None:
        body = write(incoming.shape, incoming.service, data, self._lamport.send(), self._clock.read(now))
        self._effects.append(ReplyTo(route, body))

    def _forget(self, request: Pending) -> None:
        number = request.number
        self._unsent.pop(number, None)
        if number < 0:
            del self._reads[number]
            return
        del self._writes[number]
        if self._by_id and self._by_id.get(request.incoming.id) is request:
            del self._by_id[request.incoming.id]
        while self._floor not in self._writes and self._floor <= self._n:
            self._floor += 1

    # Sending.

    def _send_unsent(self, now: float) -> None:
        if self._servers and self._unsent:
            for request in list(self._unsent.values()):
                self._try_to_send(request, now)

    def _try_to_send(self, request: Pending, now: float) -> None:
        if request.copies and not self._may_copy(request, now):
            del self._unsent[request.number]
            return
        target = self._target(request)
        if target is not None:
            self._send_copy(request, target, now)

    def _target(self, request: Pending) -> Server | None:
        if request.number > 0:
            return self._coordinator or self._any(request) if self._start or request.start else None
        if request.incoming.service in CHANGES:
            return self._coordinator
        return None if self._must_wait(request.incoming) else self._any(request)

    def _must_wait(self, incoming: Incoming) -> bool:
        """Whether a read must wait because this run of the broker has no number yet."""
        return not self._shown and _is_session_read(incoming)

    def _any(self, request: Pending) -> Server | None:
        """Return the best server for a request. Equally good servers take turns."""
        if not self._servers:
            return None
        self._next_server += 1
        servers = list(self._servers.values())
        if not _is_session_read(request.incoming):
            servers = [server for server in servers if not server.ready.is_stranded] or servers
        at = self._next_server % len(servers)
        servers = servers[at:] + servers[:at]
        tried = {copy.link for copy in request.copies}
        newest = max(server.ready.epoch for server in servers)
        return min(servers, key=lambda s: (s.link in tried, s.ready.epoch < newest, not s.keeps_up))

    def _send_copy(self, request: Pending, server: Server, now: float) -> None:
        number, receiver = request.number, (server.link, server.ready.incarnation)
        del self._unsent[number]
        request.sent = copy = request.sent + 1
        request.copies.append(Copy(copy, *receiver))
        request.start = start = request.start or self._start
        key = RequestKey(start, number, self._floor) if number > 0 else None
        left = int((request.deadline - now) * 1000) if now < request.deadline else 0
        self._turn[receiver].append(WorkItem(number, key, left, self._shown, request.incoming, copy))

    def _open_if_needed(self, now: float) -> None:
        if self._start or now < self._open_again:
            return
        if self._coordinator is None:
            return
        self._open_again = now + REGISTER_INTERVAL
        self._effects.append(self._make_send(self._coordinator.link, RegisterSession(nonce=self._name)))

    def _make_send(self, link: bytes, message: BackendMessage) -> EffectMaker:
        return lambda now: SendServer(
            link, msgspec.structs.replace(message, clock=self._lamport.send(), timestamp=self._clock.read(now))
        )

    # Servers.

    def _enter_cluster(self, cluster: str, now: float) -> None:
        if cluster != self._cluster:
            for link in list(self._servers):
                self._lose_server(link, "silence", now)
            self._cluster = cluster
            self._start = 0
            self._open_again = float("-inf")
            self._shown = 0

    def _refuse_server(self, link: bytes, ready: Ready) -> None:
        if not self._served.excludes(ready.cluster):
            return
        self._effects.append(self._make_send(link, OtherCluster()))
        if self._served.note_refusal(ready.replica):
            refused = ClusterRefused(role="broker", name="broker", sender=ready.name, other=ready.cluster)
            self._effects.append(Report(refused))

    def _find_coordinator(self) -> None:
        claims = [server for server in self._servers.values() if server.ready.role == "coordinator"]
        self._coordinator = max(claims, key=lambda server: server.ready.epoch, default=None)

    def _lose_silent_servers(self, now: float) -> None:
        for server in list(self._servers.values()):
            if now - server.heard_at > self._settings.broker_silent:
                self._lose_server(server.link, "silence", now)
        self._heard_all_at = min((server.heard_at for server in self._servers.values()), default=now)

    def _lose_server(self, link: bytes, reason: str, now: float) -> None:
        server = self._servers.pop(link, None)
        if server is not None:
            self._find_coordinator()
            self._effects.append(Report(ServerLost(role="broker", name=server.ready.name, reason=reason)))
            self._lose_copies(link, -1, now)

    def _lose_copies(self, link: bytes, incarnation: int, now: float) -> None:
        for request in self._requests():
            lost = [c for c in request.copies if c.link == link and c.incarnation != incarnation and c.waits]
            for copy in lost:
                copy.lost = True
            if lost:
                self._after_loss(request, False, now)

    def _holders(self) -> list[bytes]:
        held = {copy.link for request in self._requests() for copy in request.copies if copy.waits}
        return sorted(link for link in held if link in self._servers)

    def _requests(self) -> list[Pending]:
        return [*self._writes.values(), *self._reads.values()]


def _copy_of(request: Pending, item: WorkItem | AnswerItem, link: bytes) -> Copy | None:
    return next((c for c in request.copies if c.number == item.copy and c.link == link and c.waits), None)


def _is_session_read(incoming: Incoming) -> bool:
    return incoming.level == "session" and incoming.service in READS
