"""One replica of the log: it promises epochs, follows a coordinator, or becomes coordinator.

Theory of operation (replication.md §6; the sources are in its §12). Time is divided into epochs, each with at most one
coordinator. A server promises an epoch to a candidate. The promise is on disk before it is sent, and from then on the
server rejects every message from a lower epoch. A server is in one of these states:

    FOLLOWER      copies the log of the coordinator
    CANDIDATE     collects promises for a new epoch and adopts the best log (`Candidacy`)
    ESTABLISHING  has adopted that log and replicates its noop (`CoordinatorState`)
    COORDINATOR   its noop is committed, so it answers requests and publishes messages (`CoordinatorState`)

Every change that a message causes is on disk before the message is answered (`Outbox.send_after_persist`). A committed
entry is never truncated: if a message would truncate one, the server halts.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum

from coreto.core.consensus.candidacy import Candidacy, adopt_batch
from coreto.core.consensus.context import Context
from coreto.core.consensus.election import Election
from coreto.core.consensus.handover import HandoverSource, HandoverTarget
from coreto.core.consensus.replication import CoordinatorState
from coreto.core.consensus.reports import Reports
from coreto.core.consensus.state_hashes import NO_STATE_HASH
from coreto.core.settings import COUNTER_AHEAD_MAX
from coreto.wire.log import EPOCH_ZERO, Command, Config, Entry, Epoch, Noop, Position
from coreto.wire.peer import (
    Append,
    AppendAccepted,
    AppendRejected,
    Entries,
    Fetch,
    HandoverRequest,
    Prepare,
    Promise,
    RepairReply,
    RepairRequest,
    StaleEpoch,
    TimeoutNow,
)


class Role(Enum):
    """The state of a server in the replication protocol."""

    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    ESTABLISHING = "establishing"
    COORDINATOR = "coordinator"


class Replica:
    """The epochs, the log and the commit index of one server."""

    is_streamed = False
    """Whether the log is in a stream (see `core.consensus.stream`)."""
    coordinator_state_type = CoordinatorState

    def __init__(self, context: Context, election: Election, promised: Epoch, commit: int, stable: float) -> None:
        """`stable`: seconds to wait before we ask for a handover, as loaded from disk, or 0 for the default."""
        self._context = context
        self.reports = Reports(context)
        """Writes our events to the journal."""
        self._me = context.identity.replica
        self.log = context.log
        self._election = election
        self._outbox = context.outbox
        self._lamport = context.lamport
        self._clock = context.clock
        self._settings = context.settings
        self.promised = promised
        """The newest epoch that this server has promised."""
        self.commit_index = commit
        self.published_index = 0
        """All messages up to this index have been published."""
        self.coordinator_commit_index = commit
        """The commit index of the coordinator."""
        self.awaits_snapshot = False
        """Whether our state is far behind our log. Then we do not ask to take over."""
        self.is_rebuilding = False
        """Whether we derive discarded tables again (D9). Meanwhile we vote, but leave coordinating to others."""
        self.state_hash = NO_STATE_HASH
        """Our latest mark (see `core.consensus.state_hashes`), sent with every ACK."""
        self.is_unverified = False
        """Whether that mark rests on an unconfirmed snapshot."""
        self.role = Role.FOLLOWER
        self.coordinator = ""
        """Replica id of the coordinator, which may be our own. Empty if none is known."""
        self.epoch = EPOCH_ZERO
        """The epoch of the coordinator."""
        self.candidacy: Candidacy | None = None
        self.coordinator_state: CoordinatorState | None = None
        self._given_up = EPOCH_ZERO
        """The latest epoch in which we gave up waiting for answers from a majority."""
        self._given_up_at = 0.0
        self._asker = HandoverTarget(self._settings, stable)
        self._giver: HandoverSource | None = None
        self._last_lamport = self._lamport_of_last()
        self._lamport.value = max(self._lamport.value, self._last_lamport)

    # State.

    def has_live_coordinator(self, now: float) -> bool:
        """Whether this server is the coordinator, or has recently heard from one."""
        return self.role is Role.COORDINATOR or self._election.hears(now)

    def lacks_quorum(self, now: float) -> bool:
        """Whether we cannot reach a majority."""
        return self._election.cut_off if self.coordinator_state is None else not self.coordinator_state.has_quorum(now)

    def unresponsive_voters(self, now: float) -> list[str]:
        """As coordinator or candidate, return the voters that do not answer us. Otherwise return an empty list."""
        if self.coordinator_state is not None:
            heard = self.coordinator_state.recently_active(now)
            return [peer for peer in self.log.voters if peer not in heard and peer != self._me]
        if self.candidacy is not None:
            return [v.replica for v in self.candidacy.config.voters if v.replica not in self.candidacy.promisers]
        return []

    @property
    def missing_entries(self) -> int:
        """How many committed entries our log lacks."""
        return max(0, self.coordinator_commit_index - self.log.last.index)

    @property
    def is_voter(self) -> bool:
        """Whether we are a voter in the current configuration."""
        return self._me in self.log.voters

    @property
    def is_eligible(self) -> bool:
        """Whether we could become the coordinator, so that servers of lower rank should wait for us."""
        return self.is_voter and not self.is_rebuilding

    @property
    def is_coordinating(self) -> bool:
        """Whether this server is the coordinator, or will be once its noop is committed."""
        return self.coordinator_state is not None

    @property
    def is_established(self) -> bool:
        """Whether this server is the coordinator and its noop is committed."""
        return self.role is Role.COORDINATOR

    @property
    def noop_position(self) -> Position:
        """The first entry of this coordinator's epoch. It inherited all entries before this one."""
        assert self.coordinator_state is not None
        return self.coordinator_state.noop_position

    @property
    def accepts_commands(self) -> bool:
        """Whether this server accepts new commands. Only the coordinator does, and not during a handover."""
        return self.coordinator_state is not None and (self._giver is None or not self._giver.successor)

    def deadline(self) -> float:
        if self.candidacy is not None:
            return min(self.candidacy.next_ask(), self.candidacy.expires)
        if self.coordinator_state is not None:
            return self.coordinator_state.next_send_at()
        return self._asker.deadline() if self._outranks_coordinator() else float("inf")

    # Changes of state.

    def become_candidate(self, now: float, *, handover: bool = False) -> None:
        """Start a candidacy for a new epoch (P1)."""
        counter = max(self._election.max_epoch_counter, self.promised.counter) + 1
        self._promise(Epoch(counter, self._me))
        self.coordinator = ""
        self._change(Role.CANDIDATE, self.promised, "handover" if handover else "unopposed")
        self._election.stop_pre_voting()
        self.candidacy = Candidacy(self._context, self.promised, now, self.commit_index, handover=handover)
        self._advance_candidacy(now)

    def _become_establishing(self, now: float) -> None:
        epoch = self.promised
        backers = self.candidacy.promisers if self.candidacy is not None else []
        self.candidacy = None
        self._change(Role.ESTABLISHING, epoch, "promised", backers=backers, index=self.log.last.index + 1)
        self._last_lamport = self._lamport_of_last()
        self._append(epoch, now, [Noop()])
        self.coordinator_state = self.coordinator_state_type(self._context, epoch, now, self.commit_index)
        self._follow_coordinator_state(now)

    def become_follower(self, now: float, reason: str) -> None:
        """Stop being a candidate or the coordinator; `reason` is a code for the journal."""
        if self.role is Role.FOLLOWER:
            return
        if self.candidacy is not None and self.candidacy.handover:
            self._asker.failed()
            self._remember_stable()
        self._giver = None
        self.candidacy = None
        self.coordinator_state = None
        self.coordinator = ""
        self._change(Role.FOLLOWER, self.promised, reason)
        self._election.forget_coordinator(now, at_once=False)

    def _follow(self, message: Append, now: float) -> None:
        if self.role is not Role.FOLLOWER:
            self.become_follower(now, "newer_coordinator")
        if (self.coordinator, self.epoch) != (message.sender, message.epoch):
            self.coordinator, self.epoch = message.sender, message.epoch
            self._asker.follow()
            self._change(Role.FOLLOWER, message.epoch, "heard_coordinator", coordinator=message.sender)
        self._election.ranks[message.sender] = message.rank
        self._election.hear(now, message.sender)

    def _promise(self, epoch: Epoch) -> None:
        assert epoch > self.promised, (epoch, self.promised)
        self.promised = epoch
        self._outbox.set_persistent("promised", tuple(epoch))

    def _change(
        self,
        role: Role,
        epoch: Epoch,
        reason: str,
        *,
        coordinator: str = "",
        backers: Sequence[str] = (),
        index: int = 0,
    ) -> None:
        self.role = role
        self.reports.role_changed(
            role.value, epoch, reason, coordinator=coordinator, backers=list(backers), index=index
        )

    # As a voter.

    def on_prepare(self, message: Prepare, now: float) -> None:
        """Promise an epoch to a candidate, or refuse it (P2)."""
        if message.epoch < self.promised:
            self.reports.promise_refused(message, "older_epoch")
            self._outbox.send_after_persist(message.sender, StaleEpoch(promised=self.promised))
            return
        if message.epoch > self.promised:
            if not self._believable(message.epoch):
                self.reports.promise_refused(message, "not_believable")
                return
            if not message.handover and self.has_live_coordinator(now):
                self.reports.promise_refused(message, "hears_coordinator")
                return
            self._promise(message.epoch)
            self.reports.promised(message)
            self.coordinator = ""
            if self.role is Role.FOLLOWER:
                self._election.forget_coordinator(now, at_once=False)
            else:
                self.become_follower(now, "newer_promise")
        index, config = self.log.config_after(message.commit)
        self._outbox.send_after_persist(
            message.sender,
            Promise(
                epoch=message.epoch, last=self.log.last, commit=self.commit_index, config=config, config_index=index
            ),
        )

    def on_append(self, message: Append, now: float) -> None:
        """Append the entries that the coordinator sends (A2 to A6)."""
        if message.epoch < self.promised:
            self._outbox.send_after_persist(message.sender, StaleEpoch(promised=self.promised))
            return
        if message.epoch > self.promised:
            if not self._believable(message.epoch):
                return
            self._promise(message.epoch)
        self._follow(message, now)
        self.coordinator_commit_index = message.commit
        if not self.log.matches(message.prev):
            self._mismatch(message)
            return
        match = message.prev.index
        for batch in message.batches:
            match = adopt_batch(self.log, batch, self.commit_index)
        ack = AppendAccepted(
            epoch=message.epoch,
            match=match,
            seq=message.seq,
            state_hash=self.state_hash,
            is_unverified=self.is_unverified,
        )
        self._outbox.send_after_persist(message.sender, ack)
        self.commit_index = max(self.commit_index, min(message.commit, match))
        self.published_index = max(self.published_index, message.published)
        self._asker.heard(now, equal=self.log.last.index >= message.commit and not self.awaits_snapshot)
        if self._settings.preempt and self._outranks_coordinator() and self._asker.begins_to_wait():
            step = "waits_longer" if self._asker.stable > self._settings.stable else "waits"
            self.reports.handover(self._me, self.epoch, step, self._asker.stable)

    def _mismatch(self, message: Append) -> None:
        """Reply to the coordinator that our log lacks the entry before the new ones (A3).

        The reply contains the last index up to which the two logs may be equal (`hint`).
        """
        short = message.prev.index > self.log.last.index
        hint = self.log.last.index if short else max(self.commit_index, self.log.batch_start(message.prev.index) - 1)
        self._outbox.send_after_persist(message.sender, AppendRejected(epoch=message.epoch, hint=hint, seq=message.seq))

    def on_fetch(self, message: Fetch, now: float) -> None:
        """Send a range of our log to the candidate whose epoch we promised; refuse all other candidates."""
        if message.epoch != self.promised:
            self._outbox.send_after_persist(message.sender, StaleEpoch(promised=self.promised))
            return
        self._election.wait_for_candidate(now)
        after = min(message.after, self.log.last.index)
        batches = self.log.read_range(after, min(message.upto, self.log.last.index))
        self._outbox.send(
            message.sender, Entries(epoch=message.epoch, prev=self.log.position_at(after), batches=batches)
        )

    def on_repair_request(self, message: RepairRequest, now: float) -> None:
        """Send entries of our log, and our commit index, to a server that is repairing its log."""
        upto = min(message.upto, self.log.last.index)
        batches = self.log.read_range(max(0, message.after), upto)
        self._outbox.send(message.sender, RepairReply(batches=batches, commit=self.commit_index))

    # As a candidate and as the coordinator.

    def on_promise(self, message: Promise, now: float) -> None:
        """Count a promise for our candidacy."""
        self._notice_late(message.epoch, now)
        if self.candidacy is not None:
            self.candidacy.on_promise(message, now)
            self._advance_candidacy(now)

    def on_entries(self, message: Entries, now: float) -> None:
        """As a candidate, adopt the next entries of the best log."""
        if self.candidacy is not None:
            self.candidacy.on_entries(message, now)
            self._advance_candidacy(now)

    def on_stale_epoch(self, message: StaleEpoch, now: float) -> None:
        """Step down, because a voter promised a newer epoch (C4)."""
        if self._believable(message.promised):
            self._election.max_epoch_counter = max(self._election.max_epoch_counter, message.promised.counter)
        if self.role is not Role.FOLLOWER and message.promised > self.promised:
            self.become_follower(now, "voter_promised_newer")

    def on_append_accepted(self, message: AppendAccepted, now: float) -> None:
        """Count an answer to one of our APPENDs."""
        self._notice_late(message.epoch, now)
        if self.coordinator_state is not None and message.epoch == self.coordinator_state.epoch:
            self.coordinator_state.on_append_accepted(message, now)
            self._follow_coordinator_state(now)

    def on_append_rejected(self, message: AppendRejected, now: float) -> None:
        """Send earlier entries to a peer whose log differs from ours."""
        if self.coordinator_state is not None and message.epoch == self.coordinator_state.epoch:
            self.coordinator_state.on_append_rejected(message, now)

    def on_handover_request(self, message: HandoverRequest, now: float) -> None:
        """Start a handover to a follower of higher rank, if the rules allow it (H2)."""
        if self._giver is None or self.coordinator_state is None or message.epoch != self.coordinator_state.epoch:
            return
        if self.coordinator_state.is_voter(message.sender):
            behind = self.log.last.index - self.coordinator_state.match_index(message.sender)
            if self._giver.start_if_allowed(message.sender, behind, now):
                self.reports.handover(message.sender, message.epoch, "agreed")

    def on_timeout_now(self, message: TimeoutNow, now: float) -> None:
        """Become a candidate, because our coordinator is handing over to us (H3)."""
        if self.role is Role.FOLLOWER and message.epoch == self.epoch and message.sender == self.coordinator:
            self.become_candidate(now, handover=True)

    def propose(self, now: float, commands: list[Command]) -> int:
        """Append commands to the log; return the index of the first one."""
        assert self.coordinator_state is not None
        first = self.log.last.index + 1
        self._append(self.coordinator_state.epoch, now, commands)
        return first

    def start_read_index(self, now: float) -> int:
        """Ask all peers whether we are still the coordinator (ReadIndex). Return a number to pass to `is_confirmed`."""
        assert self.coordinator_state is not None
        before = self.coordinator_state.seq
        self.coordinator_state.broadcast_heartbeat(now)
        return before

    def is_read_confirmed(self, question: int) -> bool:
        """Whether a majority has confirmed that we are still the coordinator. `question`: the number that
        `ask_majority` returned."""
        return self.coordinator_state is not None and (
            not self.coordinator_state.has_peers or self.coordinator_state.quorum_acked_seq > question
        )

    def propose_config(self, now: float, config: Config) -> int:
        """Append a membership change to the log; return its index."""
        assert self.coordinator_state is not None
        self._append(self.coordinator_state.epoch, now, [config])
        return self.log.last.index

    def tick(self, now: float) -> None:
        """Run the timers of a follower, candidate or coordinator (P6, C3)."""
        if self.coordinator_state is None and not self._election.heard_coordinator:
            self.coordinator = ""
        if self.candidacy is not None:
            if self.candidacy.gave_up or now >= self.candidacy.expires:
                self._give_up(now, "no_promises")
            else:
                self.candidacy.tick(now)
        elif self.coordinator_state is not None:
            if self.coordinator_state.is_stalled(now) or not self.coordinator_state.has_quorum(now):
                self._give_up(now, "no_majority")
            elif self._giver is not None:
                if successor := self._giver.tick(now):
                    self.reports.handover(successor, self.coordinator_state.epoch, "in_vain")
                if self._asker.has_lasted(now):
                    self._remember_stable()
        elif self._outranks_coordinator() and self._asker.wants(now):
            self.reports.handover(self._me, self.epoch, "asked")
            self._outbox.send(self.coordinator, HandoverRequest(epoch=self.epoch, last=self.log.last))

    def flush(self, now: float) -> None:
        """Send the followers the entries that they lack. Call this at the end of each iteration of the driver's
        loop."""
        if self.coordinator_state is not None:
            self._hand_over_if_due()
            self.coordinator_state.rank = self._election.rank
            self.coordinator_state.published_index = self.published_index
            self.coordinator_state.flush(now)

    def persisted(self, now: float) -> None:
        """After a disk write, count this server among those that have the written entries on disk."""
        if self.coordinator_state is not None:
            self.coordinator_state.advance_commit_index()
            self._follow_coordinator_state(now)
        self._advance_candidacy(now)

    # Helpers.

    def _give_up(self, now: float, reason: str) -> None:
        self._given_up, self._given_up_at = self.promised, now
        self.become_follower(now, reason)

    def _notice_late(self, epoch: Epoch, now: float) -> None:
        """Use longer time-outs if an answer arrives after we gave up waiting for it (E7)."""
        if epoch == self._given_up:
            self._given_up = EPOCH_ZERO
            self._context.timeouts.on_late_reply(self._given_up_at, now)

    def _advance_candidacy(self, now: float) -> None:
        if self.candidacy is not None and not self.candidacy.gave_up and self.candidacy.is_complete:
            self._become_establishing(now)

    def _hand_over_if_due(self) -> None:
        giver, coordinator_state = self._giver, self.coordinator_state
        if giver is None or coordinator_state is None or not giver.successor:
            return
        if giver.is_due(coordinator_state.match_index(giver.successor), self.log.last.index):
            self.reports.handover(giver.successor, coordinator_state.epoch, "told")
            self._outbox.send(giver.successor, TimeoutNow(epoch=coordinator_state.epoch))

    def _outranks_coordinator(self) -> bool:
        if not self.coordinator or self.coordinator_state is not None or not self.is_eligible:
            return False
        return (self._election.rank, self._me) > (self._election.ranks.get(self.coordinator, 0), self.coordinator)

    def _follow_coordinator_state(self, now: float) -> None:
        coordinator_state = self.coordinator_state
        assert coordinator_state is not None
        self.commit_index = max(self.commit_index, coordinator_state.commit_index)
        if not self.is_voter and not self.log.config_after(self.commit_index)[0]:
            self._outbox.send(coordinator_state.most_up_to_date_voter(), TimeoutNow(epoch=coordinator_state.epoch))
            self.become_follower(now, "not_counted")
        elif self.role is Role.ESTABLISHING and coordinator_state.is_established:
            self.coordinator, self.epoch = self._me, coordinator_state.epoch
            self._asker.established(now)
            self._remember_stable()
            self._giver = HandoverSource(self._settings, now)
            self._change(
                Role.COORDINATOR,
                coordinator_state.epoch,
                "established",
                coordinator=self._me,
                index=coordinator_state.noop_index,
            )

    def _remember_stable(self) -> None:
        self._outbox.set_persistent("stable", (self._asker.stable,))

    def _append(self, epoch: Epoch, now: float, bodies: Sequence[Noop | Command | Config]) -> None:
        """Append entries. They share one timestamp, but each has its own Lamport value (replication.md §11)."""
        time = self._clock.read(now)
        self.log.append(epoch, [Entry(self._next_lamport(), time, body) for body in bodies])

    def _next_lamport(self) -> int:
        lamport = self._lamport.send()
        if lamport <= self._last_lamport:
            lamport = self._lamport.value = self._last_lamport + 1
        self._last_lamport = lamport
        return lamport

    def _lamport_of_last(self) -> int:
        last = self.log.entry(self.log.last.index) if self.log.last.index else None
        return last.lamport if last else 0

    def _believable(self, epoch: Epoch) -> bool:
        return epoch.counter <= max(self.promised.counter, self._election.max_epoch_counter) + COUNTER_AHEAD_MAX
