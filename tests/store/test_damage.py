"""A damaged row is never taken for the end of the log."""

import sqlite3
from contextlib import closing

import pytest

from coreto.core.interfaces import DamageError
from coreto.store.damage import end_checksum
from coreto.store.server import FILE_NAME, ServerStore
from coreto.wire.log import make_batch
from tests.support.logs import after, batches, bootstrapped_store, config_entry, entry, logged


@pytest.fixture
def folder(tmp_path):
    """The folder of a server with two batches in its log."""
    one = after(None, [config_entry("s1"), entry("two"), entry("three")])
    with closing(bootstrapped_store(tmp_path)) as store:
        store.persist(logged(one, after(one, [entry("four"), config_entry("s1", "s2")])))
    return tmp_path


def damage(folder, first, column, change):
    """Change one column of one row directly in the database."""
    with closing(sqlite3.connect(folder / FILE_NAME)) as connection:
        (value,) = connection.execute(f"SELECT {column} FROM log WHERE first = ?", (first,)).fetchone()
        connection.execute(f"UPDATE log SET {column} = ? WHERE first = ?", (change(value), first))
        connection.commit()


def flip(place):
    """Return a change that flips one bit."""

    def change(body):
        at = place % len(body)
        return body[:at] + bytes([body[at] ^ 1]) + body[at + 1 :]

    return change


def more(value):
    return value + 1 if isinstance(value, int) else value + "x"


def length(store):
    """The index of the last entry."""
    return store.log.last_batch().last


def readers(store):
    return {
        "last_batch": store.log.last_batch,
        "batch_at": lambda: store.log.batch_at(5),
        "configs": store.log.configs,
    }


@pytest.mark.parametrize("reader", ["last_batch", "batch_at", "configs"])
@pytest.mark.parametrize("place", [0, 1, 17, -1])
def test_flipped_bit_in_a_body_is_detected_as_damage(folder, place, reader):
    damage(folder, 4, "body", flip(place))
    with closing(ServerStore(folder)) as store, pytest.raises(DamageError, match="4 to 5"):
        readers(store)[reader]()


@pytest.mark.parametrize("column", ["count", "counter", "replica", "chain", "checksum"])
def test_changed_column_is_detected_as_damage(folder, column):
    damage(folder, 4, column, more)
    with closing(ServerStore(folder)) as store, pytest.raises(DamageError):
        store.log.last_batch()


def test_damaged_row_in_the_middle_of_the_log_is_found_when_it_is_read(folder):
    damage(folder, 1, "body", flip(3))
    with closing(ServerStore(folder)) as store:
        assert length(store) == 5
        with pytest.raises(DamageError, match="1 to 3"):
            store.log.batch_at(2)


@pytest.mark.parametrize("cut", [2, 3])
def test_truncating_a_damaged_row_raises_an_error(folder, cut):
    damage(folder, 1, "body", flip(3))
    with closing(ServerStore(folder)) as store, pytest.raises(DamageError):
        store.persist(logged(cut, batches(1)[0]))
    with closing(ServerStore(folder)) as store:
        assert length(store) == 5


def test_scrub_of_a_server_verifies_its_log(folder):
    damage(folder, 1, "body", flip(3))
    with closing(ServerStore(folder)) as store, pytest.raises(DamageError, match="1 to 3"):
        store.scrub(1)


def test_start_of_a_server_verifies_the_end_of_its_log(folder):
    damage(folder, 4, "body", flip(3))
    with closing(ServerStore(folder)) as store:
        assert [(found.first, found.last) for found in store.log.damages(tail_only=True)] == [(4, 5)]


def test_intact_but_unexpected_last_row_counts_as_damage(folder):
    with closing(sqlite3.connect(folder / FILE_NAME)) as connection, connection:
        connection.execute("UPDATE log_end SET chain = 7, checksum = ?", (end_checksum(5, 7),))
    with closing(ServerStore(folder)) as store:
        assert [(found.first, found.last, found.chain) for found in store.log.damages()] == [(4, 5, 7)]


def test_adjacent_damaged_ranges_are_merged(tmp_path):
    """The second row ends the damage of the first, and is then itself in doubt, because the third does not fit it."""
    one, two, _three = batches(1, 1, 1)
    stranger = make_batch(3, two.epoch, [entry("other")], two.chain ^ 1)
    with closing(bootstrapped_store(tmp_path)) as store:
        store.persist(logged(one, two, stranger))
    damage(tmp_path, 1, "body", flip(0))
    with closing(ServerStore(tmp_path)) as store:
        assert [(found.first, found.last) for found in store.log.damages()] == [(1, 3)]
