"""The log of a server: the entries on disk, and those that are still being written.

Appending and truncating take effect immediately, and the disk follows later (replication.md D2). Memory has all entries
that are not on disk yet, and some more for fast reads.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence

from coreto.core.interfaces import LogView
from coreto.core.settings import DEFAULTS, Settings
from coreto.wire.log import (
    EPOCH_ZERO,
    POSITION_ZERO,
    Batch,
    Config,
    Entry,
    Epoch,
    Position,
    chain_at,
    make_batch,
    may_hold_config,
    slice_batch,
)


class TruncationError(RuntimeError):
    """Raised if a message would remove committed entries."""

    def __init__(self, index: int, commit: int) -> None:
        super().__init__(f"truncate at {index}, commit {commit}")
        self.index = index
        self.commit = commit


class ReplicatedLog:
    """The log of a server: appends, reads and removes entries."""

    def __init__(self, view: LogView, initial_config: Config, settings: Settings = DEFAULTS) -> None:
        self._view = view
        self.initial_config = initial_config
        self._settings = settings
        self._configs = view.configs()
        self.config = initial_config
        """The current configuration: the latest in the log, committed or not."""
        self.voters = frozenset(voter.replica for voter in initial_config.voters)
        """Replica ids of the current voters."""
        self._follow_configs()
        last = view.last_batch()
        self.last: Position = last.position if last else POSITION_ZERO
        self.chain = last.chain if last else 0
        self.durable_index = self.last.index
        """This log is on disk up to this index."""
        self._window: list[Batch] = []
        self._size = 0
        """Total bytes of the batches in `_window`."""
        self._firsts: list[int] = []
        self._writes: list[int | Batch] = []
        self._in_flight: list[tuple[int, int]] = []

    # Writing.

    def append(self, epoch: Epoch, entries: Sequence[Entry]) -> Batch:
        batch = make_batch(self.last.index + 1, epoch, entries, self.chain)
        self._push(batch)
        self._note_configs(batch.first, entries)
        return batch

    def append_batch(self, batch: Batch) -> None:
        """Append a received batch that begins right after the last entry."""
        assert batch.first == self.last.index + 1, (batch.first, self.last)
        self._push(batch)
        if may_hold_config(batch):
            self._note_configs(batch.first, batch.entries())

    def truncate(self, index: int, commit: int) -> None:
        """Remove the entries from `index` on; raise `TruncationError` if one of them is committed."""
        if index <= commit:
            raise TruncationError(index, commit)
        before = index - 1
        self.last, self.chain = self.position_at(before), self.chain_at(before)
        self.durable_index = min(self.durable_index, before)
        # The disk writes under way no longer make the removed entries durable (S25).
        self._in_flight = [(number, min(last, before)) for number, last in self._in_flight]
        self._writes.append(index)
        self._cut_window(index)
        self._configs = [(at, config) for at, config in self._configs if at < index]
        self._follow_configs()

    def part(self, batch: Batch, first: int) -> Batch:
        """Return the entries of `batch` from index `first` on. `first` must be the next index of this log."""
        return slice_batch(batch, first, batch.last, self.chain)

    def take_writes(self, number: int) -> tuple[int | Batch, ...]:
        """Return the changes for disk write `number`, in order."""
        writes, self._writes = tuple(self._writes), []
        if writes:
            self._in_flight.append((number, self.last.index))
        return writes

    def persisted(self, number: int) -> None:
        """Record that all disk writes up to `number` are done."""
        while self._in_flight and self._in_flight[0][0] <= number:
            self.durable_index = self._in_flight.pop(0)[1]
        self._trim_window()

    @property
    def has_writes(self) -> bool:
        """Whether `take_writes` would return anything."""
        return bool(self._writes)

    # Reading.

    def name_of(self, replica: str) -> str:
        """Return the name of a voter, or the replica id of any other server."""
        named = {voter.replica: voter.name for voter in (*self.initial_config.voters, *self.config.voters)}
        return named.get(replica, replica)

    def was_voter(self, replica: str) -> bool:
        """Whether any configuration in this log contains this replica."""
        configs = [self.initial_config, *(config for _, config in self._configs)]
        return any(voter.replica == replica for config in configs for voter in config.voters)

    def config_at(self, index: int) -> Config:
        """Return the configuration that applied at `index`."""
        found = [config for at, config in self._configs if at <= index]
        return found[-1] if found else self.initial_config

    def config_after(self, index: int) -> tuple[int, Config | None]:
        """Find the latest configuration after `index`. Return its log index and the configuration, or (0, None) if
        there is none."""
        if self._configs and self._configs[-1][0] > index:
            return self._configs[-1]
        return 0, None

    def position_at(self, index: int) -> Position:
        """Return the epoch and the index of the entry at `index`. Index 0 stands for the start of the log, before the
        first entry."""
        if index == self.last.index:
            return self.last
        batch = self._batch_at(index)
        return Position(batch.epoch if batch else EPOCH_ZERO, index)

    def batch_start(self, index: int) -> int:
        batch = self._batch_at(index)
        return batch.first if batch else 1

    def chain_at(self, index: int) -> int:
        """Return the chain hash h(index), which covers the log up to this index."""
        if index == self.last.index:
            return self.chain
        batch = self._batch_at(index)
        if batch is None:
            return 0
        return batch.chain if index == batch.last else chain_at(batch, index, self.chain_at(batch.first - 1))

    def matches(self, position: Position) -> bool:
        """Whether the log contains an entry with this epoch and this index."""
        return position.index <= self.last.index and self.position_at(position.index) == position

    def entry(self, index: int) -> Entry | None:
        batch = self._batch_at(index)
        return batch.entries()[index - batch.first] if batch else None

    def entries_in_batch_of(self, index: int) -> dict[int, Entry]:
        """Return the entries of the batch that contains `index`, as a dict from index to entry."""
        batch = self._batch_at(index)
        return dict(enumerate(batch.entries(), batch.first)) if batch else {}

    def entries(self, first: int, last: int) -> Iterator[tuple[int, Entry]]:
        at = first
        while at <= last:
            batch = self._batch_at(at)
            assert batch is not None, at
            yield from enumerate(batch.entries()[at - batch.first : last + 1 - batch.first], at)
            at = batch.first + batch.count

    def read_range(self, after: int, upto: int) -> tuple[Batch, ...]:
        """Return the entries after index `after`, up to index `upto`. Stop earlier if they reach `batch_bytes`
        bytes."""
        batches: list[Batch] = []
        size, at = 0, after + 1
        while at <= upto and size < self._settings.batch_bytes:
            batch = self._part(at, upto)
            batches.append(batch)
            size += len(batch.body)
            at = batch.last + 1
        return tuple(batches)

    def _part(self, first: int, upto: int) -> Batch:
        batch = self._batch_at(first)
        assert batch is not None, first
        if first == batch.first and upto >= batch.last:
            return batch
        return slice_batch(batch, first, min(upto, batch.last), self.chain_at(first - 1))

    # The window.

    def _batch_at(self, index: int) -> Batch | None:
        if self._firsts and index >= self._firsts[0]:
            batch = self._window[bisect_right(self._firsts, index) - 1]
            return batch if index <= batch.last else None
        if not 0 < index <= self.durable_index:
            return None
        stored = self._view.batch_at(index)
        if stored is not None and stored.last > self.durable_index:
            return slice_batch(stored, stored.first, self.durable_index, self.chain_at(stored.first - 1))
        return stored

    def _push(self, batch: Batch) -> None:
        self._window.append(batch)
        self._size += len(batch.body)
        self._firsts.append(batch.first)
        self._writes.append(batch)
        self.last, self.chain = batch.position, batch.chain

    def _cut_window(self, index: int) -> None:
        keep = bisect_right(self._firsts, index - 1)
        cut = self._window[keep - 1] if keep else None
        del self._window[keep:], self._firsts[keep:]
        if cut is not None and cut.last >= index:
            before = self._before(keep - 1)
            self._window[-1] = slice_batch(cut, cut.first, index - 1, before)
        self._size = sum(len(batch.body) for batch in self._window)

    def _before(self, place: int) -> int:
        if place:
            return self._window[place - 1].chain
        return self.chain_at(self._firsts[0] - 1)

    def _trim_window(self) -> None:
        """Remove old batches from memory if there are too many or if they are too large."""
        most, most_bytes = self._settings.window_batches, self._settings.window_bytes
        if len(self._window) <= most * 5 // 4 and self._size <= most_bytes * 5 // 4:
            return
        disk_holds = bisect_right(self._firsts, self.durable_index) - 1
        drop = 0
        while drop < disk_holds and (len(self._window) - drop > most or self._size > most_bytes):
            self._size -= len(self._window[drop].body)
            drop += 1
        del self._window[:drop], self._firsts[:drop]

    def _note_configs(self, first: int, entries: Sequence[Entry]) -> None:
        for index, entry in enumerate(entries, first):
            if isinstance(entry.body, Config):
                self._configs.append((index, entry.body))
        self._follow_configs()

    def _follow_configs(self) -> None:
        config = self._configs[-1][1] if self._configs else self.initial_config
        if config is not self.config:
            self.config = config
            self.voters = frozenset(voter.replica for voter in config.voters)
