"""One attempt to become coordinator: collects promises and adopts the best log (replication.md §6.2).

Theory of operation. The candidate asks the voters to promise its epoch. Each promise contains the epoch and the index
of the last entry in the voter's log. Every committed entry is on the disks of a majority, and two majorities share at
least one server. So the best log among a majority of promises has every committed entry. The candidate fetches its
missing entries from that log (Paxos phase 1; VR Revisited §4.2; Zab phases 1 and 2). Unlike in Raft, the highest rank
can win even with an old log.

The majority is counted in the configuration of the best log, because the candidate's own may be old. The server with
the best log, the *lender*, sends entries only while it still promises our epoch. Its log cannot change during that
time.
"""

from __future__ import annotations

from coreto.core.consensus.context import Context
from coreto.core.consensus.log import ReplicatedLog, TruncationError
from coreto.wire.log import Batch, Config, Epoch, Position, is_majority
from coreto.wire.peer import Entries, Fetch, Prepare, Promise


class Candidacy:
    """Tries to make this server the coordinator of `epoch`."""

    def __init__(self, context: Context, epoch: Epoch, now: float, commit: int, *, handover: bool) -> None:
        self._me = context.identity.replica
        self.epoch = epoch
        self._log = context.log
        self._outbox = context.outbox
        factor = context.timeouts.factor(now)
        self._ask_again = context.settings.prepare_again * factor
        self._patience = context.settings.quorum_timeout * factor
        self._commit = commit
        self.handover = handover
        """Whether a coordinator is handing over to us."""
        self.expires = now + self._patience
        """When to give up if there is no progress."""
        self._promises: dict[str, Promise] = {}
        self._lender: Promise | None = None
        self._equal_upto = commit
        self._asked_at = now
        self.gave_up = False
        """Whether the best log has changed since its server promised our epoch."""
        self._ask(now)

    @property
    def is_complete(self) -> bool:
        """Whether a majority has promised our epoch, and our log equals the best of their logs."""
        best = self._best()
        return best is not None and (best.sender == self._me or self._log.last == best.last)

    @property
    def config(self) -> Config:
        """The configuration of the best log so far. A majority of its voters must promise our epoch."""
        return self._config_of(self._lender or self._largest())

    @property
    def promisers(self) -> list[str]:
        """Replica ids of the servers that promised our epoch, including this server."""
        return [self._me, *self._promises]

    def next_ask(self) -> float:
        """Return the time at which PREPARE (or FETCH) is due again."""
        return self._asked_at + self._ask_again

    def tick(self, now: float) -> None:
        """Repeat the unanswered requests if they are due (P6)."""
        if now >= self.next_ask():
            self._ask(now)

    def on_promise(self, message: Promise, now: float) -> None:
        """Count a promise. Once there is a majority, fetch the entries that we lack."""
        if message.epoch != self.epoch or message.sender in self._promises:
            return
        self._promises[message.sender] = message
        best = self._best()
        if best is None:
            self._ask_missing(now)
        elif self._lender is None and best.sender != self._me and self._log.last != best.last:
            if best.last.index < self._commit:  # an older copy of a disk has taken part (D6)
                raise TruncationError(best.last.index + 1, self._commit)
            self._lender = best
            self._equal_upto = self._shared_with(best.last)
            self._fetch(now)

    def on_entries(self, message: Entries, now: float) -> None:
        """Adopt the next entries of the best log."""
        lender = self._lender
        if message.epoch != self.epoch or lender is None or message.sender != lender.sender:
            return
        if message.prev.index != self._equal_upto:
            return
        if not message.batches or not self._log.matches(message.prev):
            self.gave_up = True
            return
        for batch in message.batches:
            self._equal_upto = adopt_batch(self._log, batch, self._commit)
        self.expires = now + self._patience
        if self._equal_upto < lender.last.index:
            self._fetch(now)
        elif self._log.last != lender.last:
            self.gave_up = True

    # Counting.

    def _own(self) -> Promise:
        index, config = self._log.config_after(self._commit)
        return Promise(
            sender=self._me, epoch=self.epoch, last=self._log.last, commit=self._commit, config=config,
            config_index=index,
        )  # fmt: skip

    def _best(self) -> Promise | None:
        if self._lender is not None:
            return self._lender
        best = self._largest()
        return best if is_majority({*self._promises, self._me}, self._config_of(best)) else None

    def _largest(self) -> Promise:
        best = self._own()
        for promise in self._promises.values():
            if promise.last > best.last:
                best = promise
        return best

    def _config_of(self, promise: Promise) -> Config:
        return promise.config or self._log.config_at(self._commit)

    # Asking.

    def _ask(self, now: float) -> None:
        self._asked_at = now
        if self._lender is not None:
            self._fetch(now)
        else:
            self._ask_missing(now)

    def _ask_missing(self, now: float) -> None:
        self._asked_at = now
        asked = {voter.replica for config in self._configs() for voter in config.voters}
        for peer in sorted(asked - {self._me, *self._promises}):
            self._outbox.send_after_persist(
                peer, Prepare(epoch=self.epoch, commit=self._commit, handover=self.handover)
            )

    def _configs(self) -> list[Config]:
        return [self._log.config, self._config_of(self._largest())]

    def _fetch(self, now: float) -> None:
        lender = self._lender
        assert lender is not None
        self._asked_at = now
        self._outbox.send(lender.sender, Fetch(epoch=self.epoch, after=self._equal_upto, upto=lender.last.index))

    def _shared_with(self, theirs: Position) -> int:
        """Return the index up to which our log is known to equal the best log.

        If the last entries of two logs have the same epoch, the logs are equal up to the end of the shorter one (log
        matching). All logs are equal up to the commit index.
        """
        if self._log.last.epoch != theirs.epoch:
            return self._commit
        return max(self._commit, min(self._log.last.index, theirs.index))


def adopt_batch(log: ReplicatedLog, batch: Batch, commit: int) -> int:
    """Put `batch` into `log` (A4) and return the batch's last index.

    Skip entries that the log already contains, and truncate the log at the first entry that differs.
    """
    at = batch.first
    while at <= min(batch.last, log.last.index) and log.position_at(at).epoch == batch.epoch:
        at += 1
    if at > batch.last:
        return batch.last  # a delayed message must not shorten the log
    if at <= log.last.index:
        log.truncate(at, commit)
    log.append_batch(log.part(batch, at))
    return batch.last
