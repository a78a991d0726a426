"""The state machine of a whole server: combines election, replica, chat and open requests.

Theory of operation. The driver runs a loop. In each iteration it calls `wake`, passes in everything that arrived, calls
`tick` and `flush`, and performs the effects that `take` returns, in order. When a `Persist` is on disk, the driver
calls `persisted`, and then `take` once more.

A server must not call an election merely because its own process was suspended (E6). So the driver handles all input
before it calls `tick`, and `wake` extends the timers after a long gap.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Any, get_args

import msgspec

from coreto.core.chat.chat import AppliedEntry, Chat
from coreto.core.chat.checksums import WrongTablesError
from coreto.core.chat.tables import Tables
from coreto.core.chat.word_index import Indexer
from coreto.core.clocks.berkeley import Berkeley
from coreto.core.consensus.audit import StateHashes
from coreto.core.consensus.context import Context, Environment
from coreto.core.consensus.election import Election
from coreto.core.consensus.log import ReplicatedLog, TruncationError
from coreto.core.consensus.membership import Membership
from coreto.core.consensus.outbox import BrokerOrigin, DirectOrigin, Origin, Outbox, PeerOrigin, ServerIdentity
from coreto.core.consensus.peer_memory import DuplicateFilter, HelloHandshake, MessageFilter, PeerMemory
from coreto.core.consensus.replica import Replica, Role
from coreto.core.consensus.stream import FATAL_PROBLEMS, Bookmark, StreamError, StreamReplica
from coreto.core.effects import Effect, Halt, Reload, Route
from coreto.core.interfaces import LogView, TableView, Value
from coreto.core.server.admin_requests import AdminRequests
from coreto.core.server.disk_writer import DiskWriter
from coreto.core.server.heartbeats import Heartbeats
from coreto.core.server.publisher import Publisher
from coreto.core.server.requests import RequestTable
from coreto.core.server.snapshot_receiver import SnapshotReceiver
from coreto.core.server.snapshot_sender import SnapshotSender
from coreto.core.server.state_reports import StateReports
from coreto.core.server.table_scrub import TableScrub
from coreto.core.server.timer_pause import TimerPause
from coreto.texts import Sentence
from coreto.wire.broker_messages import BackendMessage, OtherCluster, RegisterSession, SessionRegistered, Work
from coreto.wire.envelope import read
from coreto.wire.log import APPLY_VERSION, Batch, Command, Config, Epoch, RequestKey
from coreto.wire.peer import (
    AnyPeerMessage,
    Append,
    AppendAccepted,
    AppendRejected,
    Entries,
    Fetch,
    Forward,
    ForwardReply,
    HandoverRequest,
    Hello,
    HelloReply,
    IndexedStateHash,
    Join,
    JoinRedirect,
    JoinRefused,
    Leave,
    PeerMessage,
    Prepare,
    PreVote,
    PreVoteReply,
    Promise,
    RepairReply,
    RepairRequest,
    SnapshotPart,
    SnapshotRefused,
    SnapshotRequest,
    SnapshotSent,
    StaleEpoch,
    TimeoutNow,
)
from coreto.wire.publication import Announcement
from coreto.wire.server_list import write_server_list
from coreto.wire.services import TEACHER, Incoming
from coreto.wire.timestamps import as_clock

DIRECT_BUDGET = 4.5
"""Seconds to answer a request to a server's own port. Clients wait for 5 s (protocol.md §6)."""

APPLY_MAX = 4096
"""Maximum entries applied in one iteration."""
NONCE_MAX = 2**52
"""Maximum of the random number that a server gets each time it starts."""


class StoredState(msgspec.Struct, frozen=True):
    """The state that a server loads from disk when it starts."""

    identity: ServerIdentity
    initial_config: Config
    promised: Epoch
    commit: int
    published: int
    checkpoint: int
    digest: int
    rank: int
    stable: float = 0.0
    """The waiting time before this server asks for a handover, in seconds, or 0 for the default."""
    addresses: tuple[str, ...] = ()
    """Replica id and address of each peer, alternating."""
    memory: tuple[tuple[str, Value], ...] = ()
    """The rows of `PeerMemory`."""
    stream: tuple[int, int] | None = None
    """The number of the last message that the server has read from the stream, and the log index of the last entry in
    that message. None if the log is not in a stream."""
    is_copy: bool = False
    """Whether the tables come from a snapshot that the other servers have not confirmed yet (N6)."""
    rebuilds_to: int = 0
    """The checkpoint of tables that were discarded. Up to this index the server takes no snapshot."""


class Node:
    """One server of the cluster. Creating it, and any input, may raise `WrongTablesError`."""

    def __init__(self, stored: StoredState, log: LogView, tables: TableView, environment: Environment) -> None:
        identity = stored.identity
        clock, settings, catalogue = environment.clock, environment.settings, environment.catalogue
        self.identity = identity
        self.settings = settings
        self.catalogue = catalogue
        self.clock = clock
        self.lamport = environment.lamport
        self._outbox = Outbox(identity, self.lamport, clock)
        self.log = ReplicatedLog(log, stored.initial_config, settings)
        derived = Tables(tables, stored.checkpoint, stored.digest)
        self._scrub = TableScrub(derived, identity.name)
        self.chat = Chat(derived)
        context = Context(identity, settings, catalogue, self.log, self.lamport, clock, self._outbox)
        self.election = Election(context, environment.random)
        self.replica = _make_replica(context, self.election, stored, is_streamed=environment.is_streamed)
        self.replica.published_index = stored.published
        self.replica.is_rebuilding = stored.checkpoint < stored.rebuilds_to
        self._indexer = Indexer(self.chat, self.log, settings.search_segment)
        self.requests = RequestTable(context, self.replica, self.chat, self._indexer)
        self._create_components(context, stored, environment)
        self._audit = StateHashes(is_copy=stored.is_copy)
        self._duplicates = DuplicateFilter()
        self._promised_before = stored.promised
        """The epoch that we had promised before the last restart. Requests forwarded in this epoch are ignored, because
        they were meant for this server before its restart."""
        self._publisher = Publisher(context, self.replica, self.chat)
        self._state_reports = StateReports(context, self.replica, self.election, environment.address)
        self._opening: dict[int, str] = {}
        self._announced_epoch = Epoch(0, "")
        self._last_turn = float("-inf")
        self._halted = False
        self._pause = TimerPause(settings.busy_after)
        self._apply_next = False
        """Whether the next `flush` must apply entries, because the latest one postponed this."""
        self.unfinished = False
        """Whether the driver must call `flush` again immediately."""
        self._handlers = self._peer_handlers()
        self.roles: dict[str, str] = {}
        """Where clients find the roles of the lab's first machine (see `ServerList`). The driver sets it."""
        self._outbox.list_endpoints = self._server_list

    def _server_list(self) -> dict[str, object]:
        voters = self._contact.voter_addresses()
        learners = {one.name: one.address for one in self.membership.learners.values() if one.name not in voters}
        return write_server_list(self.identity.cluster, self.coordinator_name(), voters, learners, self.roles)

    def _create_components(self, context: Context, stored: StoredState, environment: Environment) -> None:
        address, nonce = environment.address, int(environment.random.uniform(1, NONCE_MAX))
        addresses = dict(zip(stored.addresses[::2], stored.addresses[1::2], strict=True))
        self.membership = Membership(context, self.replica, self.election, address, addresses)
        self.berkeley = Berkeley(context, self.replica, self.membership)
        self._inquiries = AdminRequests(context, self.replica, self.election, self.membership, self.chat, self.berkeley)
        self._contact = Heartbeats(context, environment, self.replica, self.election, self.chat, stored.rank, addresses)
        self._memory = PeerMemory(stored.memory)
        self.snapshot = SnapshotReceiver(
            context, self.replica, self.chat, rebuilds_to=stored.rebuilds_to, is_local=environment.is_local
        )
        self._snapshot_sender = SnapshotSender(context, self.chat)
        self._writer = DiskWriter(context, self.chat, self._memory, self.snapshot, is_streamed=environment.is_streamed)
        self._introduction = HelloHandshake(context, nonce, stored.promised, address)
        self._message_filter = MessageFilter(context, self._introduction)

    # Input.

    def start(self, now: float) -> None:
        """Start the server: apply committed entries and connect to the other voters."""
        self._inquiries.started_at = self._last_turn = now
        self._apply(now)
        self._contact.connect_voters()
        self._introduction.tick(now, self.replica.unresponsive_voters)
        self.election.begin(now)
        self._join_elections(now)

    def wake(self, now: float, wall: float | None = None) -> None:
        """Begin an iteration. Extend the timers if this process was suspended (E6).

        `wall`: the wall clock in Unix seconds, or None if it is unknown.
        """
        if wall is not None:
            self.berkeley.follow_wall_clock(now, wall)
        gap = now - self._last_turn
        self._last_turn = now
        if gap > self.settings.suspect_min / 4:
            self.election.extend_timers(gap)
            if self.replica.coordinator_state is not None:
                self.replica.coordinator_state.extend_timers(gap)

    def on_peer(self, message: PeerMessage, now: float) -> bool:
        """Handle a message from another server; return False if it was ignored."""
        if self._halted or not self._message_filter.admits(message):
            return False
        self.lamport.receive(message.clock)
        self._outbox.cause = message
        kind, replica = type(message), self.replica
        before = replica.role, replica.coordinator, replica.promised, self.log.config
        try:
            self._handlers[kind](message, now)
        except TruncationError as error:
            self._halt("committed_truncated", index=error.index, commit=error.commit)
        self._outbox.cause = None
        if kind in (Append, AppendAccepted) and before == (
            replica.role,
            replica.coordinator,
            replica.promised,
            self.log.config,
        ):
            self._pause.on_routine(now)
        else:
            self._pause.end()
        return True

    @property
    def bookmark(self) -> Bookmark:
        """How far this server has read the stream that holds the log."""
        assert isinstance(self.replica, StreamReplica)
        return self.replica.bookmark

    def on_stream_trouble(self, trouble: Sentence | None, now: float) -> None:
        """Handle a problem with the stream, or with None its end."""
        self._pause.end()
        assert isinstance(self.replica, StreamReplica)
        if trouble is not None and trouble.code in FATAL_PROBLEMS:
            self._halted = True
            self._outbox.emit(Halt(trouble))
        else:
            self.replica.on_stream_problem(trouble, now)

    def on_stream(self, place: int, batches: Sequence[Batch], now: float) -> None:
        """Handle message number `place` in the stream that holds the log."""
        self._pause.end()
        assert isinstance(self.replica, StreamReplica)
        try:
            self.replica.on_stream_message(place, batches, now)
        except StreamError as error:
            self._halt("stream_differs", place=error.stream_seq)

    def on_backend(self, message: BackendMessage, now: float) -> None:
        self.lamport.receive(message.clock)
        if isinstance(message, Work) and self.replica.is_established:
            self._pause.on_routine(now)
        else:
            self._pause.end()
        if isinstance(message, OtherCluster):
            self._halt("other_cluster", name=self.identity.name)
            return
        self._contact.was_served = True
        if isinstance(message, Work):
            meant = message.incarnation == self.identity.incarnation
            for item in message.items if meant and self._duplicates.admits(message.broker, message.number) else ():
                origin = BrokerOrigin(message.broker, item.number, item.copy)
                self._take(origin, item.incoming, item.key, item.left_ms / 1000, item.min_index, now)
        elif isinstance(message, RegisterSession) and self.replica.accepts_commands:
            if message.nonce in self._opening.values():
                return
            command = Command("open", RequestKey(0, 0, 0), text=message.nonce)
            self._opening[self.replica.propose(now, [command])] = message.nonce

    def on_request(self, route: Route, raw: bytes, now: float, *, trusted: bool = True, source: str = TEACHER) -> None:
        """Handle a request of the course protocol on our own port.

        `trusted`: whether the sender has the key, or needs none. `source`: the address of the computer that sent the
        request, or `TEACHER` for the teacher's own programs.
        """
        incoming = read(raw)
        incoming.source = source
        self.on_incoming(route, incoming, now, trusted=trusted)

    def on_incoming(self, route: Route, incoming: Incoming, now: float, *, trusted: bool) -> None:
        """Like `on_request`, for a request that has been read and has its `source`."""
        if incoming.is_write and self.replica.is_established:
            self._pause.on_routine(now)
        else:
            self._pause.end()
        if incoming.level == "session" and incoming.min_index == 0:
            # None of our brokers knows what this client has seen, so only the coordinator is surely up to date.
            incoming.level = "linear"
        self.lamport.receive_external(incoming.clock)
        self._take(DirectOrigin(route, trusted), incoming, None, DIRECT_BUDGET, 0, now)

    def on_reference(self, data: dict[str, Any], now: float) -> None:
        """Handle a reply of the reference. It may be another group's program, and anybody can send it requests. So it
        can stop this server only before it has given it a rank (M7)."""
        self._pause.end()
        self.lamport.receive_external(as_clock(data.get("clock")))
        if data.get("rule") == "other_cluster" and not self._contact.is_registered:
            self._halt("other_cluster", name=self.identity.name)
        elif isinstance(data.get("rank"), int):
            self.on_rank(data["rank"], now)
        elif isinstance(data.get("list"), list):
            self.on_list(data["list"], now)

    def on_rank(self, rank: int, now: float) -> None:
        self._pause.end()
        if rank > 0:
            self._contact.on_rank(rank)
            self._join_elections(now)

    def on_list(self, rows: list[dict[str, Any]], now: float) -> None:
        self._pause.end()
        self._contact.on_list(rows, now)
        self.membership.on_list(rows)
        self.berkeley.on_server_list(rows)

    def on_announcement(self, announcement: Announcement) -> None:
        """Handle an announcement of a coordinator on the topic `servers`."""
        self.lamport.receive_external(announcement.clock)
        self._inquiries.on_announcement(announcement)

    def on_disconnected(self, peer: str, now: float) -> None:
        """Handle a broken connection to a peer. If the peer was the coordinator, call an election (E5)."""
        self._pause.end()
        if peer == self.replica.coordinator and not self.replica.is_coordinating:
            self.replica.coordinator = ""
            self.replica.reports.suspected(peer, "link_broken")
            self.election.forget_coordinator(now, at_once=True)

    def change_address(self, address: str) -> None:
        """Send our new address to the reference and to every server."""
        self._pause.end()
        self._contact.change_address(address)
        self.membership.change_address(address)
        self._introduction.change_address(address)
        self._state_reports.address = address

    def leave(self) -> None:
        """Prepare a normal shutdown; the next `take` returns the messages that announce it."""
        if not self._halted:
            self.membership.leave()

    def write_rest(self, now: float) -> None:
        """Write what may usually wait. Call this last, before a normal shutdown."""
        if not self._halted:
            self._writer.hurry()
            self._write(now)

    def tick(self, now: float) -> None:
        """Run the timers. Call this once in each iteration, after handling the input."""
        if self._pause.skips(now):
            return
        self.replica.tick(now)
        if not self.election.introduced:  # a change of the voters may have completed our majority
            self._join_elections(now)
        self.election.tick(now)
        self._start_wanted_candidacy(now)
        self.snapshot.tick(now)
        self._snapshot_sender.tick(now)
        self._scrub.tick(now)
        self.requests.tick(now)
        self.membership.tick(now)
        self._inquiries.tick(now)
        self.berkeley.tick(now)
        self._introduction.tick(now, self.replica.unresponsive_voters)
        self._contact.tick(now)
        if self.membership.refused_by:
            self._halt(self.membership.refused_by, name=self.identity.name)

    def flush(self, now: float) -> None:
        """End the iteration: apply committed entries, write new entries, and send messages.

        If the attribute `unfinished` is true afterwards, call this again immediately.
        """
        self.unfinished = False
        if self._halted:
            return
        if self._opening and not self.replica.is_coordinating:
            # Another coordinator may replace these entries; the broker repeats its request.
            self._opening.clear()
        self._start_wanted_candidacy(now)
        self.requests.resume(now)
        self.requests.propose(now)
        if self._may_apply_later:
            self._outbox.end_iteration(has_unwritten_changes=self._write(now))
            return
        if self.replica.reports.is_detailed:
            self._state_reports.report(now)
        if self.log.has_writes and self.is_applying and not self._apply_next:
            self._apply_next = self.unfinished = True
            self.replica.flush(now)
            self._outbox.end_iteration(has_unwritten_changes=self.replica.is_coordinating or self._write(now))
            return
        self._apply_next = False
        self._apply(now)
        self.unfinished = self.requests.has_proposals  # writes that waited for the entries just applied
        if not self._pause.is_on:
            if not self.snapshot.is_active and self._indexer.fill(now):
                self._writer.hurry()
            self._contact.report_change(now)
        self._compare_states()
        self.replica.flush(now)
        self._outbox.flush_answers()
        self._outbox.end_iteration(has_unwritten_changes=self._write(now))

    @property
    def _may_apply_later(self) -> bool:
        """Whether we are a busy follower whose state nobody waits for. It applies entries when its timers run."""
        replica = self.replica
        return (
            self._pause.is_on
            and replica.coordinator_state is None
            and not (self.requests.are_open or replica.reports.is_watched)
        )

    def persisted(self, number: int, now: float) -> None:
        self._writer.persisted(number)
        if self.snapshot.persisted(number):
            self._halted = True  # all that we know of the tables is out of date
            self._outbox.emit(Reload())
            return
        role = self.replica.role
        self.replica.persisted(now)
        if self.replica.role is not role:
            self._pause.end()
        must_apply = self.is_applying and not self._may_apply_later
        is_idle = not (must_apply or self._writer.has_urgent_changes or self.replica.reports.is_watched)
        self.unfinished |= not (self._pause.is_on and is_idle)

    @property
    def is_applying(self) -> bool:
        """Whether some committed entries have not been applied yet, and no snapshot will do that."""
        return self.chat.applied < self.replica.commit_index and not self.snapshot.is_active

    def deadline(self) -> float:
        if self.is_applying and not self._may_apply_later:
            return self._last_turn
        if self._pause.is_on:
            coordinator_state = self.replica.coordinator_state
            return (
                self._pause.until
                if coordinator_state is None
                else min(self._pause.until, coordinator_state.next_send_at())
            )
        return min(
            self.replica.deadline(),
            self.election.deadline(),
            self.requests.deadline(),
            self.membership.deadline(),
            self._introduction.deadline(),
            self._contact.deadline(),
            self.berkeley.deadline(),
            self._writer.deadline(),
            self.snapshot.deadline() if self.snapshot.is_active else self._indexer.deadline(),
        )

    @property
    def has_effects(self) -> bool:
        """Whether `take` would return anything."""
        return not self._outbox.is_empty

    def take(self, now: float) -> Iterator[Effect]:
        """Return all effects in order. The caller must perform each one before it takes the next."""
        return self._outbox.take(now)

    # Peers.

    def _peer_handlers(self) -> dict[type, Callable[[Any, float], None]]:
        handlers: dict[type, Callable[[Any, float], None]] = {
            Hello: self._on_hello,
            HelloReply: self._on_hello_answer,
            Join: self.membership.on_join,
            JoinRedirect: self.membership.on_elsewhere,
            JoinRefused: lambda message, _: self.membership.on_refused(message),
            Leave: lambda message, _: self.membership.on_leave(message),
            Append: self._on_append,
            AppendAccepted: self._on_ack,
            AppendRejected: self.replica.on_append_rejected,
            PreVote: self._on_call,
            PreVoteReply: self.election.on_pre_vote_reply,
            Prepare: self._on_prepare,
            Promise: self._on_promise,
            StaleEpoch: self.replica.on_stale_epoch,
            RepairRequest: self.replica.on_repair_request,
            RepairReply: lambda _message, _now: None,
            SnapshotRequest: self._snapshot_sender.on_request,
            SnapshotSent: self.snapshot.on_sent,
            SnapshotPart: self.snapshot.on_part,
            SnapshotRefused: self.snapshot.on_refused,
            Fetch: self.replica.on_fetch,
            Entries: self.replica.on_entries,
            HandoverRequest: self.replica.on_handover_request,
            TimeoutNow: self.replica.on_timeout_now,
            Forward: self._on_forward,
            ForwardReply: self.requests.on_result,
            **self.berkeley.handlers(),
        }
        assert handlers.keys() == set(get_args(AnyPeerMessage)), "a kind of peer message has no handler"
        return handlers

    def _on_hello(self, message: Hello, now: float) -> None:
        self._contact.connect_sender(message.sender, message.name, message.address)
        answer = self._memory.check_hello(message)
        ours = {"last": self.log.last, "config": self.log.config, "address": self._contact.address}
        self._outbox.send(message.sender, msgspec.structs.replace(answer, **ours))

    def _on_hello_answer(self, message: HelloReply, now: float) -> None:
        if message.apply != APPLY_VERSION:
            if not self._introduction.done:  # otherwise a majority has our version, and the sender halts
                self._halt("other_version")
            return
        self._contact.note_address(message.sender, message.address)
        self._introduction.on_answer(message)
        if self._introduction.contradiction is not None:
            found = self._introduction.contradiction
            # If the peer remembers no promise of ours, it only remembers a later start of this server.
            code = "older_copy" if found.promised.counter else "older_life"
            self._halt(code, epoch=found.promised.counter, count=found.match)
        self._join_elections(now)

    def _on_append(self, message: Append, now: float) -> None:
        if self._check_state(message.state_hash, is_disputed=message.is_disputed):
            self.replica.on_append(message, now)
            self.snapshot.begin_if_behind(now)

    def _on_ack(self, message: AppendAccepted, now: float) -> None:
        self._memory.record(message.sender, message.incarnation, message.epoch, message.match)
        self._audit.record_peer(message.sender, message.state_hash, is_copy=message.is_unverified)
        self.replica.on_append_accepted(message, now)

    def _on_prepare(self, message: Prepare, now: float) -> None:
        if self._introduction.done:
            self.replica.on_prepare(message, now)
        else:
            self._introduction.greet_candidate(message.sender)

    def _on_promise(self, message: Promise, now: float) -> None:
        self._memory.record(message.sender, message.incarnation, message.epoch, 0)
        self.replica.on_promise(message, now)

    def _on_call(self, message: PreVote, now: float) -> None:
        live = self.replica.has_live_coordinator(now)
        self.election.on_pre_vote(message, now, live=live, eligible=self.replica.is_eligible)

    def _on_forward(self, message: Forward, now: float) -> None:
        if message.epoch > self._promised_before and self._duplicates.admits(message.sender, message.number):
            origin = PeerOrigin(message.sender, message.number)
            self._take(origin, message.incoming, message.key, message.left_ms / 1000, message.min_index, now)

    def _join_elections(self, now: float) -> None:
        self.election.rank = self._contact.rank
        if self._introduction.done:
            self.election.start(now, self._contact.rank)

    def _start_wanted_candidacy(self, now: float) -> None:
        if self.election.wants_candidacy:
            self.election.wants_candidacy = False
            if self.replica.role is Role.FOLLOWER and self.replica.is_voter and not self.replica.is_rebuilding:
                self.replica.become_candidate(now)

    def _compare_states(self) -> None:
        audit, coordinator_state = self._audit, self.replica.coordinator_state
        self.replica.state_hash, self.replica.is_unverified = audit.latest, audit.is_copy
        if coordinator_state is not None:
            audit.count(self.identity.replica, self.log.config)
            coordinator_state.agreed_state_hash, coordinator_state.is_disputed = audit.agreed, audit.is_disputed
        self._check_state(audit.agreed, is_disputed=audit.is_disputed)

    def _check_state(self, agreed: IndexedStateHash, *, is_disputed: bool) -> bool:
        """Halt and return False if our state is not the agreed one. A copy is not to blame, and starts anew (N6)."""
        differs = self._audit.contradicts(agreed)
        if self._audit.is_copy:
            if self._audit.confirm(agreed):
                self._outbox.set_persistent("is_copy", (0,))
            elif differs or is_disputed:
                raise WrongTablesError("disputed")
        elif differs:
            self._halt("state_differs", index=agreed[0])
        return not differs

    def _halt(self, code: str, **fields: str | int) -> None:
        self._halted = True
        self._outbox.emit(Halt(Sentence(code, dict(fields))))

    # Requests.

    def _take(
        self, origin: Origin, incoming: Incoming, key: RequestKey | None, left: float, min_index: int, now: float
    ) -> None:
        if incoming.is_write or not self._inquiries.try_answer(origin, incoming, now):
            self.berkeley.count_request()
            self.requests.take(origin, incoming, key, left, min_index, now)

    def coordinator_name(self) -> str:
        """Return the name of the coordinator, or an empty string if none is known."""
        return self._inquiries.coordinator_name()

    def status(self, now: float) -> dict[str, Any]:
        return self._inquiries.status(now)

    # Applying and publishing.

    def _apply(self, now: float) -> None:
        replica = self.replica
        executed = self._execute(min(replica.commit_index, self.chat.applied + APPLY_MAX)) if self.is_applying else []
        if replica.is_rebuilding and not self.is_applying:
            replica.is_rebuilding = False
        if executed:
            if replica.is_coordinating:
                if acknowledged := self.requests.answer(executed):
                    replica.reports.acknowledged(replica.epoch, acknowledged)
                if self._opening:
                    self._send_start_numbers()
            self.requests.resume(now)
        elif self._pause.is_on:
            return
        self._announce_if_new(now)
        replica.reports.flush()
        if len(executed) > 1:
            self._outbox.flush_answers()  # the clients can send their next requests while we publish
        self._publisher.publish(executed)

    def _execute(self, last: int) -> list[AppliedEntry]:
        """Apply the entries up to index `last`."""
        chat, reports = self.chat, self.replica.reports
        executed: list[AppliedEntry] = []
        for index, entry in self.log.entries(chat.applied + 1, last):
            executed.append((index, entry, chat.apply(index, entry)))
            self._audit.record(index, chat.digest)
            if reports.is_detailed:
                reports.applied(index, chat.digest, entry)
        return executed

    def _send_start_numbers(self) -> None:
        for index in [index for index in self._opening if index <= self.chat.applied]:
            self._outbox.send_broker(SessionRegistered(nonce=self._opening.pop(index), session_id=index))

    def _announce_if_new(self, now: float) -> None:
        if not self.replica.is_established or self._announced_epoch == self.replica.epoch:
            return
        self._announced_epoch = self.replica.epoch
        name, rank, epoch = self.identity.name, self.election.rank, self.replica.epoch.counter
        self._outbox.announce(name, rank, epoch)
        self.replica.reports.announced(rank, epoch)
        self._contact.schedule_heartbeat(now)

    def _write(self, now: float) -> bool:
        return self._writer.write(now, self.replica.commit_index, self.replica.published_index)


def _make_replica(context: Context, election: Election, stored: StoredState, *, is_streamed: bool) -> Replica:
    if is_streamed:
        return StreamReplica(context, election, stored.promised, stored.stable, stored.stream or (0, 0))
    return Replica(context, election, stored.promised, max(stored.commit, stored.checkpoint), stored.stable)
