"""Prefetching from a real log gives the same entries with far fewer queries."""

import sqlite3
from contextlib import closing

import pytest

from coreto.core.chat.entry_reader import EntryReader
from coreto.core.chat.work import WorkMeter
from coreto.core.consensus.log import ReplicatedLog
from coreto.core.interfaces import DamageError
from coreto.store.log import LOG_SCHEMA, StoredLog
from coreto.wire.log import Config, Entry, Epoch, Noop


@pytest.fixture
def connection():
    """A log of 310 entries, whose Lamport timestamps are their indexes. All batches but one have a single entry."""
    with closing(sqlite3.connect(":memory:")) as connection:
        for statement in LOG_SCHEMA:
            connection.execute(statement)
        log = cold_log(connection)
        for size in [1] * 150 + [10] + [1] * 150:
            log.append(Epoch(1, "a"), [Entry(log.last.index + 1 + offset, 0.0, Noop()) for offset in range(size)])
        StoredLog(connection).write(log.take_writes(1))
        yield connection


def cold_log(connection):
    return ReplicatedLog(StoredLog(connection), Config(()))


def lamports(log, indexes):
    return [entry.lamport for _index, entry in EntryReader(log, WorkMeter()).entries(indexes)]


@pytest.mark.parametrize("indexes", [range(1, 311), range(310, 0, -3)])
def test_reading_uncached_log_entries_takes_only_a_few_sql_queries(connection, indexes):
    log, queries = cold_log(connection), []
    connection.set_trace_callback(queries.append)
    assert lamports(log, indexes) == list(indexes)
    assert len(queries) <= 6


def test_replaced_entry_that_is_still_on_disk_is_not_returned(connection):
    log = cold_log(connection)
    log.truncate(310, commit_index=309)
    log.append(Epoch(2, "b"), [Entry(999, 0.0, Noop())])
    assert lamports(log, range(308, 311)) == [308, 309, 999]


def test_reading_a_corrupt_log_entry_raises_an_error(connection):
    connection.execute("UPDATE log SET body = x'00' WHERE first = 5")
    with pytest.raises(DamageError):
        lamports(cold_log(connection), range(1, 9))
