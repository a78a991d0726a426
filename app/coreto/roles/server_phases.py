"""The phases of a server that belongs to a cluster: `Serving`, and before it `Repairing` if its log is damaged.

Each phase is the driver of one state machine: `Serving` of the `Node`, and `Repairing` of a `Repair`. `ServerRole` (in
`server`) calls the `turn` of the current phase. Read `Serving.turn` first. It has three steps:

1. Read the sockets, and pass each message to the node.
2. Let the node check its timers (`tick`), and decide what to do (`flush`).
3. Perform its effects in order (`_perform`). After a `Persist`, report to the node that the data is on the disk. The
   node then releases the messages that had to wait for that, as further effects.

The order of the effects keeps a write short. The coordinator sends new entries and finished replies before its own disk
write, and replies before publications. A follower stores entries before it applies them.
"""

import math
import time
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from coreto.core.consensus.repair import Repair
from coreto.core.effects import (
    AppendStream,
    AskReference,
    AskServer,
    Connect,
    Effect,
    Halt,
    Persist,
    Publish,
    Reload,
    ReplyTo,
    Report,
    SendBroker,
    SendPeer,
)
from coreto.core.interfaces import DamageError
from coreto.core.server.node import Node
from coreto.journal.recorder import Recorder
from coreto.journal.traffic_events import LogChanged
from coreto.journal.wall_clock import wall_time
from coreto.net.contacts import Contact
from coreto.net.role_commands import Follow
from coreto.net.sockets import Socket
from coreto.recording.traffic import ServerTraffic
from coreto.roles.jetstream.problems import ProblemReport
from coreto.roles.server_client_port import ServerClients
from coreto.roles.server_ports import RoutedRequest
from coreto.roles.server_sockets import ServerSockets
from coreto.roles.storage_faults import StorageFaults
from coreto.store.database import DiskError
from coreto.store.server import ServerStore
from coreto.texts import Sentence
from coreto.wire.names import printable
from coreto.wire.peer import AnyPeerMessage, Leave, PeerMessage, write_peer

if TYPE_CHECKING:
    from coreto.roles.jetstream.stream import StreamLink

FILES_SECONDS = 0.15
"""Minimum seconds between two checks that the files of a server are still in place."""
SCRUB_SECONDS = 1.0
"""Minimum seconds between two steps of the *scrub*, which verifies the checksums of the log, a few rows each time."""
IDLE_FILES_SECONDS = 1.0
IDLE_SCRUB_SECONDS = 4.0
"""The same two while the server writes nothing."""
SCRUB_ROWS = 32
"""Rows of the log that one step verifies."""
PROXY_LINK_SECONDS = 1.0
"""Seconds after which the state of the link to the proxy is read again."""
SILENT_VOTER_SECONDS = 1.5
"""A voter that has not answered the coordinator for this long counts as down, for the coordinator's terminal."""
LOCATIONS_SECONDS = 1.0
"""Seconds between two updates of the roles' addresses that clients are told."""


class Repairing:
    """Repairs a server's log. `turn` may raise `DiskError`."""

    def __init__(self, repair: Repair, sockets: ServerSockets, store: ServerStore, recorder: Recorder) -> None:
        self.repair = repair
        self._sockets = sockets
        self._store = store
        self._recorder = recorder

    @property
    def must_reload(self) -> bool:
        """Whether the repair is complete, so that the server must start again from its disk."""
        return self.repair.done

    def status(self, _now: float) -> dict[str, Any]:
        return {}

    def deadline(self) -> float:
        return self.repair.deadline()

    def turn(self, ready: set[Socket], now: float) -> None:
        """Pass the peers' messages to the repair, and perform its effects: request the damaged entries, and store them.

        A finished write may lead to further effects, so take them until there are none.
        """
        for item in self._sockets.ports.from_peer_port():
            if isinstance(item, PeerMessage):
                self.repair.on_peer(item, now)
        for data in self._sockets.from_reference():
            if isinstance(data.get("list"), list):
                self.repair.on_list(data["list"])
        self._sockets.keep_unread()  # requests wait until the repair is over
        self.repair.tick(now)
        effects = list(self.repair.take(now))
        while effects:
            for effect in effects:
                self._perform(effect, now)
            effects = list(self.repair.take(now))

    def _perform(self, effect: Effect, now: float) -> None:
        match effect:
            case SendPeer(to, message):
                self._sockets.peers.send(to, write_peer(message))
            case AskReference(request, clock, timestamp):
                self._sockets.to_reference(request, clock, timestamp)
            case Connect(replica, name, address):
                self._sockets.connect_peer(replica, name, address)
            case Persist(number):
                with self._sockets.stall_guard:
                    self._store.persist(effect)
                self.repair.persisted(number, now)
            case Report(event):
                self._recorder.note(event)
            case _:
                raise AssertionError(f"a repair asks for {effect!r}")


class Serving:
    """The normal operation of a server. `turn` may raise `DiskError`, or `DamageError` if the log is damaged."""

    def __init__(
        self,
        node: Node,
        sockets: ServerSockets,
        store: ServerStore,
        storage_faults: StorageFaults,
        recorder: Recorder,
        halt: Callable[[Sentence], None],
        stream: StreamLink | None = None,
    ) -> None:
        """`halt(reason)` stops the role. `stream`: the connection to NATS, if the log is stored there."""
        self.node = node
        self._sockets = sockets
        sockets.peers.get_voters = lambda: node.log.voters
        self._store = store
        self._storage_faults = storage_faults
        self._recorder = recorder
        self._traffic: ServerTraffic | None = None
        """Records every message in the journal; None unless that was asked for."""
        if recorder.detailed:  # the journal wants every message, and not only the important events
            self.record_messages()
        self._halt = halt
        self._stream = stream
        self._clients = ServerClients(node, sockets)
        self._files_checked_at = -math.inf
        self._scrubbed_at = -math.inf
        self._has_written = False
        """Whether the server has written to its disk since the latest check of the files."""
        self._proxy_link_due_at = 0.0
        self._locations_due_at = 0.0
        node.locations = sockets.locations()
        self.must_reload = False
        """Whether the server must start again from its disk, because a snapshot has replaced its tables."""

    def deadline(self) -> float:
        return min(self.node.deadline(), self._clients.deadline())

    def turn(self, ready: set[Socket], now: float) -> None:
        """Pass the received messages and the expired timers to the node, and perform the node's effects."""
        node = self.node
        sockets = self._sockets
        # Most turns have only messages from peers, clients and the broker. They skip all other sockets, to save time.
        has_rare_input = sockets.has_rare_input(ready)
        messages: list[AnyPeerMessage | RoutedRequest] = []
        if not ready.isdisjoint(sockets.ports.sockets):
            messages += sockets.ports.from_peer_port()
            messages += sockets.ports.from_client_port()
        # Replies to `AskServer`, for clock synchronization. They are passed to the node further down.
        clock_replies = list(sockets.from_external_peers(ready)) if has_rare_input else ()
        # Take the time again, after the messages have been read. Clock synchronization (Berkeley) uses it as their time
        # of arrival. An earlier time would make a round trip, and so the bound of a reading's error, seem too small.
        now = time.monotonic()
        # The node extends its timers if this process was suspended since the previous turn.
        node.wake(now, wall_time(now))
        if self._traffic:  # a prompt that is merely open watches nothing: it asks for the events later
            node.replica.reports.is_watched = self._recorder.heartbeats.records_received
        if has_rare_input:
            for replica in sockets.peers.read_disconnects(ready):
                node.on_disconnected(replica, now)
        self._receive_frequent(messages, now)
        if now >= self._locations_due_at:
            self._locations_due_at = now + LOCATIONS_SECONDS
            node.locations = sockets.locations()
        if has_rare_input:
            self._receive_rare(now)
        # `_receive_rare` also checks the link to the proxy. But without the reference's replies, it may run rarely.
        elif now >= self._proxy_link_due_at:
            self._read_proxy_link(now)
        if now >= self._clients.deadline():
            self._clients.tick(now)
        # Read more of the NATS stream only when its earlier entries are applied, or they would pile up in memory.
        if self._stream is not None and not node.is_applying:
            self._read_stream(self._stream, now)
        for number, data in clock_replies:
            node.berkeley.on_external_reply(number, data, now)
        # Everything has been handed in. Let the node check its timers and decide, then do what it asks for.
        node.tick(now)
        node.requests.read_queue.is_cpu_contended = sockets.turn_taker.is_contended
        node.flush(now)
        self._perform_all(now)
        check_interval = FILES_SECONDS if self._has_written else IDLE_FILES_SECONDS
        if now >= self._files_checked_at + check_interval:
            self._check_disk(now)

    def _check_disk(self, now: float) -> None:
        """Check that nobody has moved or deleted the server's files. If a step of the scrub is due, take that instead:
        it includes this check."""
        scrub_seconds = SCRUB_SECONDS if self._has_written else IDLE_SCRUB_SECONDS
        self._files_checked_at = now
        self._has_written = False
        if now >= self._scrubbed_at + scrub_seconds:
            self._scrubbed_at = now
            self._store.scrub(SCRUB_ROWS)
        else:
            self._store.check_files()

    def status(self, now: float) -> dict[str, Any]:
        """Return the data for a reply to `status`, including how many committed entries are missing from this server's
        log, and whether it waits for a snapshot."""
        node = self.node
        return {**node.status(now), "missing": node.replica.missing_entries, "awaits_snapshot": node.snapshot.is_active}

    def peer_contacts(self, now: float) -> dict[str, Contact]:
        """Return the state of the connections to the other voters and, on the coordinator, to the learners."""
        node = self.node
        names = {replica: learner.name for replica, learner in node.membership.learners.items()}
        names |= {voter.replica: voter.name for voter in node.log.config.voters}
        # A pulled cable leaves a connection open for a while, but the coordinator notices the silence.
        coordinator_state = node.replica.coordinator_state
        lags = coordinator_state.voter_lags(now) if coordinator_state and coordinator_state.is_established else {}
        silent_voters = {replica for replica, (_behind, seconds) in lags.items() if seconds > SILENT_VOTER_SECONDS}
        contacts = {}
        for replica, name in names.items():
            if contact := self._sockets.peers.contact(replica):
                contacts[printable(name)] = contact._replace(is_up=contact.is_up and replica not in silent_voters)
        return contacts

    def follow(self, command: Follow) -> None:
        """Adopt the addresses for clients and the rate limit of the machine that runs the cluster's broker."""
        self.node.roles = command.roles
        self.node.locations = self._sockets.locations()
        self._clients.set_rate_limit(command.client_rate)

    def record_messages(self) -> None:
        self._traffic = self._traffic or ServerTraffic(self.node, self._recorder)

    def leave(self, now: float) -> None:
        """Send the peers the messages that announce a normal shutdown.

        If the log is in a NATS stream, also write the entries that are not on our disk yet. Users are advised to stop a
        cluster whose stream loses messages, and the servers' files may then be the only copy.
        """
        self.node.leave()
        if self._stream is not None:
            self.node.write_rest(now)
        for effect in self.node.take(now):
            if isinstance(effect, SendPeer) and isinstance(effect.message, Leave):
                self._sockets.peers.send_last(effect.to, write_peer(effect.message))
            elif isinstance(effect, Persist) and self._stream is not None:
                with suppress(DiskError, DamageError):  # then the next start reads it from the stream
                    self._store.persist(effect)

    def _receive_frequent(self, messages: list[AnyPeerMessage | RoutedRequest], now: float) -> None:
        """Pass on the messages from peers and clients, and then those from the broker."""
        for message_or_request in messages:
            if isinstance(message_or_request, PeerMessage):
                was_handled = self.node.on_peer(message_or_request, now)
                if self._traffic:
                    self._traffic.from_peer(message_or_request, was_handled=was_handled)
            else:
                self._clients.on_request(message_or_request, now)
                if self._traffic:
                    _route, raw = message_or_request
                    self._traffic.from_direct_client(raw)
        for message in self._sockets.from_broker():
            self.node.on_backend(message, now)
            if self._traffic:
                self._traffic.from_broker(message)

    def _read_proxy_link(self, now: float) -> None:
        self._proxy_link_due_at = now + PROXY_LINK_SECONDS
        publisher = self._sockets.publisher
        is_connected = publisher.reaches_proxy(now)
        self.node.on_proxy_link(is_connected=is_connected)
        is_up = publisher.has_own_proxy if is_connected is None else is_connected
        self.node.fitness_monitor.proxy_outage.on_link(now, is_up=is_up, unnoticed_seconds=publisher.unnoticed_seconds)

    def _receive_rare(self, now: float) -> None:
        """Pass on what has come from an external broker, from the reference, and from the proxy."""
        self._read_proxy_link(now)
        for route, raw in self._sockets.from_external_broker():
            # The sender has shown no key, and the address of its computer is unknown.
            self.node.on_request(route, raw, now, trusted=False, source="")
            if self._traffic:
                self._traffic.from_direct_client(raw)
        for data in self._sockets.from_reference():
            self.node.on_reference(data, now)
            if self._traffic:
                self._traffic.from_reference(data)
        for announcement in self._sockets.announcements():
            self.node.on_announcement(announcement)
            if self._traffic:
                self._traffic.announced(announcement)

    def _read_stream(self, stream: StreamLink, now: float) -> None:
        for event in stream.messages():
            if isinstance(event, ProblemReport):
                self.node.on_stream_trouble(event.problem, now)
                continue
            self.node.on_stream(event.seq, event.batches, now)
            if self._traffic:
                self._traffic.from_stream(event.batches)

    def _perform_all(self, now: float) -> None:
        """Perform the node's effects, and all further effects that result from them."""
        node = self.node
        while True:
            if node.has_effects:
                for effect in node.take(now):
                    self._perform(effect, now)
            elif node.unfinished:  # the node's `flush` has asked to be called again
                node.flush(now)
            else:
                break
        if self._traffic:
            self._traffic.report_publications()

    def _perform(self, effect: Effect, now: float) -> None:
        if self._traffic:
            self._traffic.performed(effect)
        if type(effect) is Publish:  # several times as fast as `match`
            self._sockets.publish(effect.topic, effect.body)
        elif type(effect) is ReplyTo:
            self._sockets.reply(effect.route, effect.body)
        elif type(effect) is SendPeer:
            self._send_peer(effect.to, effect.message)
            self._storage_faults.after_send()  # an injected fault may kill the server here
        elif type(effect) is SendBroker:
            self._sockets.to_broker(effect.message)
            self._storage_faults.after_send()
        elif type(effect) is Persist:
            self._persist(effect, now)
        else:
            self._perform_rare(effect)

    def _perform_rare(self, effect: Effect) -> None:
        match effect:
            case AppendStream(after, batches):
                assert self._stream is not None
                self._stream.append(after, batches)
            case Report(event):
                self._recorder.note(event)
            case Halt(reason):
                self._halt(reason)
            case Reload():
                self.must_reload = True
            case AskReference(request, clock, timestamp):
                self._sockets.to_reference(request, clock, timestamp)
            case AskServer(address, number, request, clock, timestamp):
                self._sockets.to_external_peer(address, number, request, clock, timestamp)
            case Connect(replica, name, address):
                self._sockets.connect_peer(replica, name, address)

    def _send_peer(self, to: str, message: PeerMessage) -> None:
        raw = write_peer(message)
        if self._traffic:  # record before sending, or the arrival might be recorded first
            self._traffic.to_peer(to, message, len(raw))
        self._sockets.peers.send(to, raw)

    def _persist(self, effect: Persist, now: float) -> None:
        """Write to the disk, and tell the node. Meanwhile `stall_guard` reads the sockets if the disk is slow.
        `_storage_faults` acts at the moments that an injected fault has chosen."""
        began_at = time.monotonic()
        with self._sockets.stall_guard:
            self._storage_faults.before_persist(effect)
            self._store.persist(effect)
        self.node.fitness_monitor.own_delays.on_sync(time.monotonic() - began_at)
        self._has_written = True
        # `cut`: a fault waits to kill the server around its next write to the log, which is this one.
        if self._storage_faults.cut and effect.log:
            self._report_last_write()
        self._storage_faults.after_persist(effect)
        self.node.persisted(effect.number, now)

    def _report_last_write(self) -> None:
        """Record that the log is on the disk: an injected fault kills the server before the node can report that."""
        if self._traffic and self._stream is None:
            last, commit = self.node.log.last.index, self.node.replica.commit_index
            name = self.node.identity.name
            self._recorder.note(LogChanged(role="server", name=name, last=last, durable=last, commit=commit))
