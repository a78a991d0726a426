"""One epoch of a coordinator: replicates its log and commits entries (replication.md §6.3, §6.4).

Theory of operation. Before a tenure begins, the server has adopted the best log and appended a noop. For every peer it
keeps `next`, the next index to send, and `match`, the last index of *this* log on the peer's disk. An entry is
committed when a majority of the current configuration has it on disk. Only entries of our own epoch are counted; older
ones are committed together with the noop (Raft §5.4.2, Figure 8).

New entries are sent immediately to just enough followers to form a majority with us. Each other follower gets new
entries at most once every `spare_delay` seconds, unless it lacks more entries than fit into one APPEND (A7).

Every APPEND has a nonce, which its answer repeats. The nonce shows which APPENDs are still unanswered, and whether a
majority still followed us *after* a read arrived (ReadIndex, Raft thesis §6.4). If a coordinator receives no answers
from a majority for `quorum_timeout` seconds, it must step down, because it may have been replaced (check-quorum).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from math import inf
from operator import attrgetter

from coreto.core.consensus.context import Context
from coreto.core.consensus.state_hashes import NO_STATE_HASH
from coreto.core.settings import IN_FLIGHT_MAX
from coreto.wire.log import Batch, Config, Epoch, Position, is_majority
from coreto.wire.peer import Append, AppendAccepted, AppendRejected

_MATCH, _ACKED_NONCE = attrgetter("match"), attrgetter("acked_nonce")


class Progress:
    """The state of the replication to one peer."""

    def __init__(self, upto: int, now: float) -> None:
        self.next = upto + 1
        self.match = 0
        """The peer has our log on disk up to this index."""
        self.acked_at = now
        """The value of `answered_at`, plus the time for which our own process was suspended (E6)."""
        self.last_reply_at = now
        """When the peer last answered in this epoch."""
        self.is_extended = False
        self.acked_nonce = 0
        self.in_flight: deque[int] = deque()
        """Nonces of the unanswered APPENDs with entries."""
        self.sent_commit = 0
        self.sent_at = -inf
        """When the latest APPEND was sent. A new peer gets the first one immediately."""
        self.is_behind = False
        """Whether the latest APPEND could not carry all entries that the peer lacked."""


class CoordinatorState:
    """Replicates the log in one epoch, and commits its entries."""

    def __init__(self, context: Context, epoch: Epoch, now: float, commit: int) -> None:
        self._me = context.identity.replica
        self.epoch = epoch
        self._log = context.log
        self._outbox = context.outbox
        self._settings = context.settings
        self._timeouts = context.timeouts
        self.noop_index = self._log.last.index
        """Index of our noop. When it is committed, we are the coordinator."""
        self.noop_position = Position(epoch, self.noop_index)
        self.commit_index = commit
        self._committed = commit, now
        """The latest commit index that `flush` has seen, and when it first saw it."""
        self.published_index = 0
        self.rank = 0
        """Our rank, sent with every APPEND."""
        self.agreed_state_hash = NO_STATE_HASH
        """The latest mark of a majority (see `core.consensus.state_hashes`), sent with every APPEND."""
        self.is_disputed = False
        """Whether the voters differ at a later mark; sent with it."""
        self.learners: tuple[str, ...] = ()
        """Replica ids of the learners."""
        self.since = now
        self._progress_at = now
        """When a voter last acknowledged more entries."""
        self._nonce = 0
        self._confirmed = 0
        self._peers: dict[str, Progress] = {}
        self._next_due = now
        self._prompt: set[str] = set()
        """The followers that get new entries immediately."""
        self._quorum: tuple[Config | None, float] = (None, -inf)
        """A configuration, and the time until which the answers so far are a quorum in it."""
        self._built_for: tuple[Config | None, tuple[str, ...]] = (None, ())
        """The configuration and the learners for which `_peers` was built."""
        self._follow_config(now, self.noop_index - 1)

    @property
    def is_established(self) -> bool:
        """Whether our noop is committed."""
        return self.commit_index >= self.noop_index

    @property
    def seq(self) -> int:
        """The nonce of the latest APPEND."""
        return self._nonce

    @property
    def quorum_acked_seq(self) -> int:
        """The nonce of the latest APPEND that a majority has answered. An answer to a later APPEND counts too."""
        return self._confirmed

    @property
    def has_peers(self) -> bool:
        """Whether there are other voters or learners."""
        return bool(self._peers)

    def is_voter(self, peer: str) -> bool:
        """Whether a peer counts towards a majority."""
        return peer in self._log.voters

    def match_index(self, peer: str) -> int:
        """Return the last index of our log that a peer is known to have on disk."""
        progress = self._peers.get(peer)
        return progress.match if progress else 0

    def most_up_to_date_voter(self) -> str:
        """Return the voter that has stored the most entries of our log."""
        return max((v.replica for v in self._log.config.voters), key=self.match_index, default="")

    def match_indexes(self) -> dict[str, int]:
        return {peer: progress.match for peer, progress in self._peers.items()}

    def voter_lags(self, now: float) -> dict[str, tuple[int, float]]:
        """Return, for each voter, how many entries it lacks on disk, and the seconds since its last answer."""
        return {
            peer: (self._log.last.index - progress.match, now - progress.last_reply_at)
            for peer, progress in self._peers.items()
            if self.is_voter(peer)
        }

    def has_quorum(self, now: float) -> bool:
        """Whether a majority, including us, has answered in the last `quorum_timeout` seconds."""
        config, until = self._quorum
        if now < until and config is self._log.config:
            return True
        heard = self.recently_active(now)
        if not is_majority(heard | {self._me}, self._log.config):
            return False
        oldest = min((self._peers[peer].acked_at for peer in heard), default=now)
        self._quorum = self._log.config, min(oldest, now) + self._settings.quorum_timeout
        return True

    def is_stalled(self, now: float) -> bool:
        """Whether our noop is not committed, and the voters make no progress."""
        return not self.is_established and now >= self._progress_at + self._quorum_timeout(now)

    def recently_active(self, now: float) -> set[str]:
        """Return the peers that have answered in the last `quorum_timeout` seconds."""
        return self.active_within(self._quorum_timeout(now), now)

    def has_replied(self, peer: str) -> bool:
        """Whether a peer has answered in this epoch. `heard` gives a new peer some time for its first answer."""
        return peer in self._peers and self._peers[peer].acked_nonce > 0

    def active_within(self, seconds: float, now: float) -> set[str]:
        """Return the peers that have answered, or were added, in the last `seconds`."""
        return {peer for peer, progress in self._peers.items() if now - progress.acked_at < seconds}

    def _quorum_timeout(self, now: float) -> float:
        return self._settings.quorum_timeout * self._timeouts.factor(now)

    def last_reply_at(self, peer: str) -> float:
        """Return the time of a server's last answer, or infinity if the server is not our peer."""
        progress = self._peers.get(peer)
        return progress.last_reply_at if progress else inf

    def extend_timers(self, gap: float) -> None:
        """Extend the timers by `gap` seconds, because this process was suspended."""
        for progress in self._peers.values():
            if not progress.is_extended:
                progress.is_extended = True
                progress.acked_at += gap

    # Answers.

    def on_append_accepted(self, message: AppendAccepted, now: float) -> None:
        """Record that a peer has our log on disk up to the index `match` (A5)."""
        progress = self._answered(message.sender, message.seq, now)
        if progress is None:
            return
        match = min(message.match, self._log.last.index)
        if match > progress.match and self.is_voter(message.sender):
            self._progress_at = now
        progress.match = max(progress.match, match)
        progress.next = max(progress.next, progress.match + 1)
        self.advance_commit_index()

    def on_append_rejected(self, message: AppendRejected, now: float) -> None:
        """Send earlier entries to a peer whose log differs from ours (A3)."""
        progress = self._answered(message.sender, message.seq, now)
        if progress is None:
            return
        progress.in_flight.clear()
        progress.next = max(progress.match + 1, min(progress.next, message.hint + 1))

    def _answered(self, peer: str, nonce: int, now: float) -> Progress | None:
        progress = self._peers.get(peer)
        if progress is None:
            return None
        progress.acked_at = progress.last_reply_at = now
        progress.is_extended = False
        progress.acked_nonce = max(progress.acked_nonce, nonce)
        while progress.in_flight and progress.in_flight[0] <= nonce:
            progress.in_flight.popleft()
        if progress.acked_nonce > self._confirmed:
            self._confirm()
        return progress

    def _confirm(self) -> None:
        """Find the newest APPEND that a majority has answered, or a later one."""
        self._confirmed = max(self._confirmed, self._of_majority(self._nonce, _ACKED_NONCE))

    def _of_majority(self, own: int, of_peer: Callable[[Progress], int]) -> int:
        """Return the greatest value that a majority of the voters has reached; `own` is ours."""
        peers = self._peers
        values = [own if v == self._me else of_peer(peers[v]) if v in peers else 0 for v in self._log.voters]
        values.sort()
        return values[(len(values) - 1) // 2]

    def advance_commit_index(self) -> None:
        """Move the commit index to the last entry of our epoch that a majority has on disk (C1, D2)."""
        if self.commit_index >= self._log.last.index:
            return
        held = self._of_majority(self._log.durable_index, _MATCH)
        if held >= self.noop_index and held > self.commit_index:
            self.commit_index = held

    # Sending.

    def flush(self, now: float) -> None:
        """Send every peer the APPENDs that are due."""
        self._follow_config(now, self._log.last.index)
        self._choose_prompt()
        if self.commit_index > self._committed[0]:
            self._committed = self.commit_index, now
        self._next_due = inf
        for peer, progress in self._peers.items():
            while now >= (due := self._due(peer, progress)):
                self._send(peer, progress, now)
            self._next_due = min(self._next_due, due)

    def broadcast_heartbeat(self, now: float) -> None:
        """Send an APPEND to every peer now, so that a read can be confirmed."""
        for peer, progress in self._peers.items():
            self._send(peer, progress, now)

    def next_send_at(self) -> float:
        """Return the time at which the next APPEND is due, as of the latest `flush`."""
        return self._next_due

    def _choose_prompt(self) -> None:
        """Choose the followers that get new entries immediately: just enough to form a majority with us. Prefer those
        that answer, then those that have the most entries."""
        voters = self._log.voters
        ahead = [(p.acked_nonce > 0, p.match, p.next, peer) for peer, p in self._peers.items() if peer in voters]
        needed = len(voters) // 2 + (self._me not in voters)
        self._prompt = {peer for *_, peer in sorted(ahead, reverse=True)[:needed]}

    def _due(self, peer: str, progress: Progress) -> float:
        """Return the time at which the next APPEND to a peer is due. A new commit index does not wait for the next
        heartbeat, because reads at a follower need it (C2b)."""
        if progress.next <= self._log.last.index and len(progress.in_flight) < IN_FLIGHT_MAX:
            is_spare = peer not in self._prompt and not progress.is_behind
            return progress.sent_at + (self._settings.spare_delay if is_spare else 0.0)
        heartbeat = progress.sent_at + self._settings.heartbeat
        if self.commit_index > progress.sent_commit and not progress.in_flight:
            return min(heartbeat, self._committed[1] + self._settings.commit_delay)
        return heartbeat

    def _send(self, peer: str, progress: Progress, now: float) -> None:
        """Send a peer an APPEND with the next entries that it lacks, or without entries if there are none to send."""
        self._nonce += 1
        batches = self._next_entries(progress)
        message = Append(
            epoch=self.epoch,
            prev=self._log.position_at(progress.next - 1),
            batches=batches,
            commit=self.commit_index,
            published=self.published_index,
            seq=self._nonce,
            rank=self.rank,
            state_hash=self.agreed_state_hash,
            is_disputed=self.is_disputed,
        )
        if batches:
            progress.next = batches[-1].last + 1
            progress.in_flight.append(self._nonce)
            progress.is_behind = progress.next <= self._log.last.index
        progress.sent_at = now
        progress.sent_commit = self.commit_index
        self._outbox.send(peer, message)

    def _next_entries(self, progress: Progress) -> tuple[Batch, ...]:
        """Return the next entries that a peer lacks, or an empty tuple while too many APPENDs with entries are
        unanswered."""
        if len(progress.in_flight) >= IN_FLIGHT_MAX:
            return ()
        return self._log.read_range(progress.next - 1, self._log.last.index)

    def _follow_config(self, now: float, upto: int) -> None:
        """Add and remove peers to match the current voters and learners. New peers are assumed to have the log up to
        the index `upto`."""
        if self._built_for[0] is self._log.config and self._built_for[1] is self.learners:
            return
        self._built_for = (self._log.config, self.learners)
        wanted = [voter.replica for voter in self._log.config.voters if voter.replica != self._me]
        wanted.extend(self.learners)
        if list(self._peers) == wanted:
            return
        self._peers = {peer: self._peers.get(peer) or Progress(upto, now) for peer in wanted}
