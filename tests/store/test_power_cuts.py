"""Power cuts at any write of a server's store: afterwards it opens with all stored data."""

import random
import shutil
from contextlib import closing

import pytest

from coreto.store import wal
from coreto.store.database import StoreError
from coreto.store.server import ServerStore
from tests.support.logs import after, bootstrap_record, entry, logged
from tests.support.recorded_disk import RecordedDisk, cut_power
from tests.support.repetitions import repetitions

LIVES = 12
WRITES_OF_A_LIFE = (1, 120)
BATCHES_OF_A_LIFE = 12
SIZES = (1, 100, 3000, 9000)
"""Size of the texts, so that some transactions have two frames and others many."""


class Machine:
    """A folder, its certainly stored entries, and the power cuts."""

    def __init__(self, folder, seed):
        self.folder = folder
        self.chance = random.Random(seed)
        self.stored = self.written = 0
        """The last certainly stored entry, and the last written one."""
        self._writes = 0
        self._cut = None

    def live(self):
        """Write until the power cut, and continue with what it left."""
        self._writes = self.chance.randint(*WRITES_OF_A_LIFE)
        self._cut = None
        live, synced = self.folder / "live", self.folder / "synced"
        with RecordedDisk(live, synced, self._on_write), closing(ServerStore(live)) as store:
            self._check(store)
            if store.bootstrap_record() is None:
                store.store_bootstrap_record(bootstrap_record())
            store.begin_incarnation()
            for number in range(BATCHES_OF_A_LIFE):
                self._append(store, number + 1)
        if self._cut is not None:
            self.stored, self.written = self._cut
            shutil.rmtree(live)
            (self.folder / "cut").rename(live)
        shutil.rmtree(synced)

    def _check(self, store):
        assert store.log.damages() == ()
        last = store.log.last_batch()
        last = last.last if last is not None else 0
        assert self.stored <= last <= self.written
        self.stored = self.written = last

    def _append(self, store, number):
        texts = [entry("x" * self.chance.choice(SIZES)) for _ in range(self.chance.choice((1, 2, 5)))]
        batch = after(store.log.last_batch(), texts)
        self.written = batch.last
        store.persist(logged(batch, number=number))
        self.stored = batch.last

    def _on_write(self):
        self._writes -= 1
        if self._writes == 0:
            (self.folder / "cut").mkdir()
            cut_power(self.folder / "live", self.folder / "synced", self.folder / "cut", self.chance)
            self._cut = self.stored, self.written


def lose_power(folder, *seeds):
    """For each seed, start a server several times, and cut the power each time."""
    for seed in seeds:
        machine = Machine(folder / str(seed), seed)
        for _life in range(LIVES):
            machine.live()
        shutil.rmtree(folder / str(seed))


@pytest.mark.parametrize("seed", range(repetitions(2)))
def test_store_keeps_its_data_after_repeated_power_cuts(tmp_path, seed):
    lose_power(tmp_path, seed)


def test_power_cut_test_catches_a_store_that_treats_unsynced_data_as_damage(tmp_path, monkeypatch):
    monkeypatch.setattr(wal, "_is_commit", lambda offset, database_size: True)
    with pytest.raises(StoreError, match="frame"):
        lose_power(tmp_path, *range(20))
