"""The log of a machine: entries on disk, and entries whose write is not finished."""

import pytest

from coreto.core.consensus.log import ReplicatedLog, TruncationError
from coreto.core.effects import Persist
from coreto.core.settings import DEFAULTS
from coreto.simulator.cluster.disk import Disk
from coreto.wire.log import Command, Config, Noop, RequestKey, make_batch
from tests.support.machines import config_of, entry, epoch, position

GENESIS = config_of("abc")
NEWER = config_of("abcd")


@pytest.fixture
def disk():
    return Disk("a", "r-a", "c1", GENESIS)


@pytest.fixture
def log(disk):
    return ReplicatedLog(disk, GENESIS)


def save(log, disk, number):
    disk.sync(Persist(number, log.take_writes(number)))
    log.persisted(number)


def noops(count):
    return [entry(Noop(), lamport) for lamport in range(count)]


def test_empty_log_has_last_index_zero_and_no_entries(log):
    assert (log.last.index, log.durable_index, log.chain, log.config) == (0, 0, 0, GENESIS)
    assert log.entry(1) is None
    assert log.read_range(0, 0) == ()


def test_entry_can_be_read_immediately_and_is_durable_after_its_disk_write(log, disk):
    log.append(epoch(1), noops(2))
    writes = log.take_writes(1)
    assert (log.last, log.durable_index) == (position(1, 2), 0)
    disk.sync(Persist(1, writes))
    log.persisted(1)
    assert log.durable_index == 2


def test_entries_truncated_during_their_disk_write_do_not_count_as_durable(log):
    """D2 and scenario S25: the log is truncated during its own earlier write."""
    log.append(epoch(1), noops(5))
    log.take_writes(1)
    log.truncate(3, 0)
    log.append(epoch(2, "b"), noops(2))
    log.take_writes(2)
    log.persisted(1)
    assert log.durable_index == 2
    log.persisted(2)
    assert log.durable_index == 4


def test_disk_write_of_replaced_entries_does_not_make_the_new_ones_durable(log):
    """D2: the entry must have the same epoch; the length of the stored log is not enough."""
    log.append(epoch(1), noops(5))
    log.take_writes(1)
    log.truncate(1, 0)
    log.append(epoch(2, "b"), noops(5))
    log.persisted(1)
    assert log.durable_index == 0


def test_earlier_disk_write_does_not_make_later_entries_durable(log):
    log.append(epoch(1), noops(1))
    log.take_writes(1)
    log.append(epoch(1), noops(1))
    log.persisted(1)
    assert log.durable_index == 1
    assert log.has_writes


@pytest.mark.parametrize("index", [1, 3])
def test_a_committed_entry_is_never_truncated(log, index):
    """A4: truncating at or below commit breaks an invariant."""
    log.append(epoch(1), noops(5))
    with pytest.raises(TruncationError):
        log.truncate(index, 3)
    assert log.last.index == 5


def test_first_uncommitted_entry_can_be_truncated(log):
    log.append(epoch(1), noops(5))
    log.truncate(4, 3)
    assert log.last == position(1, 3)


def test_log_changes_are_written_to_disk_in_order(log):
    first = log.append(epoch(1), noops(3))
    log.truncate(2, 0)
    second = log.append(epoch(2), noops(1))
    assert log.take_writes(1) == (first, 2, second)
    assert log.take_writes(2) == ()


def test_entries_on_disk_are_in_the_log_after_a_restart(log, disk):
    log.append(epoch(1), [entry(NEWER), entry(Noop())])
    save(log, disk, 1)
    log.append(epoch(1), noops(1))
    again = ReplicatedLog(disk, GENESIS)
    assert (again.last, again.durable_index, again.config) == (position(1, 2), 2, NEWER)
    assert again.chain == log.chain_at(2)


def test_latest_configuration_applies_before_it_is_committed(log):
    """Raft thesis §4.1."""
    log.append(epoch(1), [entry(Noop()), entry(NEWER)])
    assert log.config == NEWER
    assert (log.config_at(1), log.config_at(2)) == (GENESIS, NEWER)
    assert log.config_after(1) == (2, NEWER)
    assert log.config_after(2) == (0, None)


def test_previous_configuration_applies_again_after_a_truncation(log, disk):
    """Raft thesis §4.1, and replication.md §2."""
    log.append(epoch(1), [entry(Noop()), entry(NEWER)])
    save(log, disk, 1)
    log.truncate(2, 1)
    assert log.config == GENESIS


def test_replica_in_any_logged_configuration_counts_as_a_former_voter(log):
    assert [log.was_voter(f"r-{name}") for name in "ad"] == [True, False]
    log.append(epoch(1), [entry(NEWER), entry(config_of("bcd"))])
    assert [log.was_voter(f"r-{name}") for name in "adx"] == [True, True, False]
    log.truncate(1, 0)
    assert not log.was_voter("r-d")


def test_configuration_from_another_server_applies_immediately(log):
    log.append_batch(make_batch(1, epoch(1), [entry(NEWER)], 0))
    assert log.config == NEWER


def test_batch_that_does_not_continue_the_log_raises_an_assertion_error(log):
    with pytest.raises(AssertionError):
        log.append_batch(make_batch(2, epoch(1), noops(1), 0))


def test_log_contains_an_entry_only_if_index_and_epoch_match(log):
    log.append(epoch(1), noops(2))
    assert log.matches(position(1, 2))
    assert not log.matches(position(2, 2))
    assert not log.matches(position(1, 3))


def test_entries_read_together_are_limited_in_bytes_but_include_at_least_one_batch(log):
    text = "x" * 4000
    big = [entry(Command("publish", RequestKey(1, n, 1), text=text)) for n in range(64)]
    log.append(epoch(1), big)
    log.append(epoch(1), big)
    log.append(epoch(1), big)
    first, *rest = log.read_range(0, log.last.index)
    assert (first.last, len(rest)) == (64, 1)
    assert sum(len(batch.body) for batch in (first, *rest)) >= DEFAULTS.batch_bytes


def test_old_entries_are_read_from_disk_and_new_ones_from_memory(log, disk):
    for number in range(1, 2 * DEFAULTS.window_batches):
        log.append(epoch(1), noops(1))
        save(log, disk, number)
    reads: list[int] = []
    lookup = disk.batch_at

    def noted(index):
        reads.append(index)
        return lookup(index)

    disk.batch_at = noted
    assert log.entry(1) is not None
    assert log.entry(log.last.index) is not None
    assert reads == [1], "the oldest entries come from disk, the newest from memory"


def test_genesis_configuration_needs_no_log_entry(disk):
    assert ReplicatedLog(disk, Config(())).config == Config(())


def test_fewer_batches_are_kept_in_memory_if_they_are_large(disk):
    log = ReplicatedLog(disk, GENESIS)
    text, at_once = "x" * 1000, 100
    for number in range(1, 101):
        bodies = [Command("publish", RequestKey(1, n, 1), "", "ana", "geral", text) for n in range(at_once)]
        log.append(epoch(1), [entry(body) for body in bodies])
        save(log, disk, number)
    assert sum(len(batch.body) for batch in log._window) <= DEFAULTS.window_bytes * 5 / 4
    assert log._window_bytes == sum(len(batch.body) for batch in log._window)
    assert len(list(log.entries(1, log.last.index))) == 100 * at_once, "the disk has the others"
    log.truncate(log.last.index - at_once - 3, 0)
    assert log._window_bytes == sum(len(batch.body) for batch in log._window)


def test_truncated_entries_are_not_read_from_a_disk_that_still_has_them(disk):
    disk.batches = [make_batch(1, epoch(1), noops(5), 0)]
    log = ReplicatedLog(disk, GENESIS)
    log.truncate(3, 0)
    log.append(epoch(2, "b"), noops(2))
    assert [(batch.first, batch.last, batch.epoch) for batch in log.read_range(0, 4)] == [
        (1, 2, epoch(1)),
        (3, 4, epoch(2, "b")),
    ]
