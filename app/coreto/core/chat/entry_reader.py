"""Reads many log entries with few queries."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from coreto.core.chat.work import BATCH_COST, ITEM_COST, PREFETCH_COST, WorkMeter
from coreto.core.consensus.log import ReplicatedLog
from coreto.wire.log import Entry

PREFETCH_MAX = 128


class EntryReader:
    """Reads log entries in batches. Discard it after one iteration of the server's loop, because a cached batch may end
    with uncommitted entries."""

    def __init__(self, log: ReplicatedLog, work: WorkMeter) -> None:
        self._log = log
        self._work = work
        self._batch: dict[int, Entry] = {}
        """The latest batch, which often has the next entry too."""

    def entry(self, index: int) -> Entry:
        if index not in self._batch:
            self._batch = self._log.entries_in_batch_of(index)
            self._work.seconds += BATCH_COST + ITEM_COST * len(self._batch)
        return self._batch[index]

    def entries(self, indexes: Sequence[int]) -> Iterator[tuple[int, Entry]]:
        """Yield each index with its entry.

        Under load, batches are long and few. But people type slowly enough for each message to get its own batch, so
        after such a batch the following entries are prefetched.
        """
        prefetched: dict[int, Entry] = {}
        prefetched_until = 0
        for position, index in enumerate(indexes):
            if position >= prefetched_until and len(self._batch) == 1:
                prefetched_until = position + PREFETCH_MAX
                prefetched = self._log.prefetch(indexes[position:prefetched_until])
                self._work.seconds += PREFETCH_COST * len(prefetched)
            yield index, prefetched.get(index) or self.entry(index)
