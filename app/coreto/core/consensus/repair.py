"""Repairs a damaged log: fetches intact copies of the damaged entries from other servers.

Theory of operation (replication.md §3, D5; Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage",
FAST 2018, §3). The server may have acknowledged a damaged entry, and the majority that committed the entry may depend
on this server. So a server with a damaged log neither votes nor truncates its log. It requests copies of the damaged
entries from all peers, and accepts them in two cases:

- They have the expected chain hash. Then they are the original entries.
- The sender has committed them. Then no other entries can be at these indexes.

Otherwise the server waits until the entries are committed.

Sometimes our log already differs from the committed log at an index below the damaged entries. Then the end of our log
was never committed. So we go back, one batch at a time, to the last batch that both logs have, and replace everything
after it.

The other servers may remember a longer log. Then ours would look like an older copy of the disk (D6).
They compare lengths only within one epoch, and a newer epoch has replaced the end of our log. So we also promise the
smallest newer epoch.

When every range is repaired, the server restarts normally.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import msgspec

from coreto.core.consensus.context import Environment
from coreto.core.consensus.outbox import Outbox, ServerIdentity
from coreto.core.effects import Connect, Effect, Persist, RepairWrite
from coreto.core.interfaces import DamagedRange, LogView
from coreto.journal.events import LogDamaged, LogMended
from coreto.wire.log import Batch, Epoch, Voter, is_intact
from coreto.wire.peer import Join, PeerMessage, RepairReply, RepairRequest
from coreto.wire.request_readers import read_address
from coreto.wire.services import ListServers

RETRY_INTERVAL = 0.2
"""Seconds between two requests to all peers."""


class Repair:
    """Repairs the damaged ranges of the log, one after the other."""

    def __init__(
        self,
        identity: ServerIdentity,
        voters: Sequence[Voter],
        damages: Sequence[DamagedRange],
        log: LogView,
        commit: int,
        promised: Epoch,
        environment: Environment,
    ) -> None:
        """`voters`: the servers that may have copies of the damaged entries. `commit`: the last index that is known to
        be committed. `promised`: the newest epoch that this server has promised."""
        self._identity = identity
        self._log = log
        self._commit_index = commit
        self._promised = promised
        self._peers = [voter for voter in voters if voter.replica != identity.replica]
        self._addresses = {voter.replica: voter.address for voter in self._peers}
        self._asks_reference = environment.looks_up_peers
        self._damaged_ranges = list(damages)
        self._outbox = outbox = Outbox(identity, environment.lamport, environment.clock)
        self._join = Join(name=identity.name, address=environment.address, is_streamed=environment.is_streamed)
        self._next_request_at = float("-inf")
        self._awaited_write = 0
        self._differs_at = 0
        """An index at which our log differs from the committed log, or 0 if none is known."""
        self._begin_range()
        first, last = damages[0].first, damages[-1].last
        outbox.report(LogDamaged(role="server", name=identity.name, first=first, last=last))
        for voter in self._peers:
            outbox.emit(Connect(voter.replica, voter.name, voter.address))

    @property
    def done(self) -> bool:
        """Whether everything is repaired."""
        return not self._damaged_ranges

    def deadline(self) -> float:
        return self._next_request_at

    def tick(self, now: float) -> None:
        """If a request is due, ask all peers for copies of the next damaged entries."""
        if now >= self._next_request_at and self._damaged_ranges:
            self._request_entries(now)

    def on_peer(self, message: PeerMessage, now: float) -> None:
        """Accept entries from a peer if they are provably correct."""
        if message.cluster != self._identity.cluster or not isinstance(message, RepairReply):
            return
        if self._damaged_ranges and not self._awaited_write and self._accept_batches(message.batches, message.commit):
            self._next_request_at = now

    def on_list(self, rows: list[Any]) -> None:
        """Connect to peers whose address in the reference's list is new to us."""
        listed_addresses = {row.get("name"): read_address(row) for row in rows if isinstance(row, dict)}
        for voter in self._peers:
            address = listed_addresses.get(voter.name, "")
            if address not in ("", self._addresses[voter.replica]):
                self._addresses[voter.replica] = address
                self._outbox.emit(Connect(voter.replica, voter.name, address))

    def change_address(self, address: str) -> None:
        """With the next request, send our new address to all peers."""
        self._join = msgspec.structs.replace(self._join, address=address)

    def persisted(self, number: int, now: float) -> None:
        """Request copies of the next damaged entries, now that the repaired ones are on disk."""
        self._outbox.persisted(number)
        if number == self._awaited_write:
            self._awaited_write = 0
            self._next_request_at = now

    def take(self, now: float) -> Iterator[Effect]:
        """Return all effects in order."""
        self._outbox.end_iteration(has_unwritten_changes=False)
        return self._outbox.take(now)

    # One range.

    def _begin_range(self) -> None:
        if self._damaged_ranges:
            self._next_index, self._previous_crc = self._damaged_ranges[0].first, self._damaged_ranges[0].before
        self._unverified_batches: list[Batch] = []

    def _request_entries(self, now: float) -> None:
        self._next_request_at = now + RETRY_INTERVAL
        damage = self._damaged_ranges[0]
        if self._asks_reference:
            self._outbox.ask_reference(ListServers())
        for voter in self._peers:
            self._outbox.send(
                voter.replica, RepairRequest(after=self._next_index + self._unverified_count - 1, upto=damage.last)
            )
            self._outbox.send(voter.replica, self._join)

    @property
    def _unverified_count(self) -> int:
        return sum(batch.count for batch in self._unverified_batches)

    def _accept_batches(self, batches: Sequence[Batch], commit: int) -> bool:
        """Use the received entries if they are the next ones that we need. Return whether the repair has made
        progress."""
        damage, chain = (
            self._damaged_ranges[0],
            self._unverified_batches[-1].chain if self._unverified_batches else self._previous_crc,
        )
        expected = self._next_index + self._unverified_count
        for batch in batches:
            if batch.first != expected or batch.last > damage.last:
                return False
            if not is_intact(batch, chain):
                # The entries received before may be from the end of a log that has been replaced since.
                self._unverified_batches = []
                return expected == damage.first and commit >= batch.last and self._step_back()
            expected, chain = batch.last + 1, batch.chain
        if not batches:
            return False
        self._unverified_batches.extend(batches)
        if self._differs_at:
            return self._replace_diverged_suffix(commit)
        if commit >= expected - 1 or (expected > damage.last and chain == damage.chain):
            self._repair_range(chain)
        elif expected > damage.last:
            self._unverified_batches = []
            return False
        return True

    def _step_back(self) -> bool:
        """Extend the damaged range by the batch before it, and return True. If that batch is committed, change nothing
        and return False."""
        damage = self._damaged_ranges[0]
        batch = self._log.batch_at(damage.first - 1)
        if batch is None or batch.first <= self._commit_index:
            return False
        before = self._log.batch_at(batch.first - 1)
        self._differs_at = damage.first - 1
        self._damaged_ranges[0] = DamagedRange(
            batch.first, damage.last, before.chain if before is not None else 0, damage.chain
        )
        self._begin_range()
        return True

    def _replace_diverged_suffix(self, commit: int) -> bool:
        """Replace our entries with the received ones once these reach the index at which our log differs from the
        committed log. If one of the received entries is not committed, replace nothing and return False."""
        last = self._unverified_batches[-1].last
        if commit < last:
            self._unverified_batches = []
            return False
        if last >= self._differs_at:
            self._persist_repair(last, cut=True)
            self._finish()
        return True

    def _repair_range(self, chain: int) -> None:
        damage, last = self._damaged_ranges[0], self._unverified_batches[-1].last
        ends = last == damage.last
        replaced = ends and damage.chain is not None and chain != damage.chain
        self._persist_repair(last, cut=replaced)
        if ends:
            del self._damaged_ranges[0]
            self._begin_range()
        else:
            self._next_index, self._previous_crc, self._unverified_batches = last + 1, chain, []
        if replaced or not self._damaged_ranges:
            self._finish()

    def _persist_repair(self, last: int, *, cut: bool) -> None:
        """On disk, replace our entries up to `last` with the received ones. If `cut` is true, also remove all entries
        after `last`."""
        if cut:
            self._outbox.set_persistent("promised", (self._promised.counter, self._promised.replica + "\0"))
        self._awaited_write = number = self._outbox.next_write_number
        mend = RepairWrite(self._next_index, last, tuple(self._unverified_batches))
        self._outbox.persist(Persist(number, (last + 1,) if cut else (), repairs=(mend,)))

    def _finish(self) -> None:
        self._damaged_ranges.clear()
        self._outbox.report(LogMended(role="server", name=self._identity.name))
