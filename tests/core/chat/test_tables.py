"""Derived tables: rows on disk and newer changes in memory, compared with a dictionary."""

import itertools

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, precondition, rule, run_state_machine_as_test

from coreto.core.chat.checksums import TableCursor
from coreto.core.chat.tables import CACHED, CACHED_ROWS_MAX, GROWING, RESIDENT, TABLES, Tables
from coreto.core.effects import Persist, TableWrite
from coreto.simulator.cluster.disk import Disk
from tests.support.machines import config_of
from tests.support.variants import marked

SETTINGS = settings(max_examples=150, stateful_step_count=40)
rows = st.tuples(st.sampled_from(["x", "y"]), st.integers(1, 6))
bounds = st.just(()) | rows


@pytest.fixture
def disk():
    return Disk("a", "r-a", "c1", config_of("a"))


def put(topic, seq, position):
    return TableWrite("messages", (topic, seq), (position,))


def start(number, floor):
    return TableWrite("starts", (number,), floor if floor is None else (floor, 1))


def change(tables, *writes):
    """Apply an entry that changes these rows."""
    for write in writes:
        if write.table in GROWING:
            tables.replace(write.table, write.key, tables.get(write.table, write.key), write.value)
        else:
            tables.put(write.table, write.key, write.value)
    tables.changes.clear()


def without_checksums(writes):
    return tuple(write for write in writes if write.table != "checksums")


def save(tables, disk, number, applied):
    disk.sync(Persist(number, tables=tables.take_writes(number, applied, 0)))
    tables.persisted(number)


def test_change_can_be_read_before_and_after_it_is_written_to_disk(disk):
    tables = Tables(disk, 0, 0)
    change(tables, put("x", 1, 1))
    assert tables.get("messages", ("x", 1)) == (1,)
    save(tables, disk, 1, 1)
    assert tables.get("messages", ("x", 1)) == (1,)
    assert disk.get("messages", ("x", 1)) == (1,)


def test_disk_write_includes_all_changes_and_the_last_applied_index(disk):
    """replication.md §10: the checkpoint is an index whose changes are all on disk."""
    tables = Tables(disk, 0, 0)
    change(tables, *(put("x", seq, 1) for seq in range(5)))
    change(tables, put("y", 1, 2))
    assert (tables.checkpoint, tables.digest) == (0, 0)
    assert [write.table for write in tables.take_writes(1, 9, 22)] == ["messages"] * 6 + ["checksums"]
    assert (tables.checkpoint, tables.digest) == (9, 22)


def test_row_changed_twice_is_written_once(disk):
    tables = Tables(disk, 0, 0)
    change(tables, put("x", 1, 1))
    change(tables, put("x", 1, 2))
    assert without_checksums(tables.take_writes(1, 2, 0)) == (put("x", 1, 2),)


def test_a_late_disk_write_does_not_hide_a_newer_change(disk):
    tables = Tables(disk, 0, 0)
    change(tables, put("x", 1, 1))
    first = Persist(1, tables=tables.take_writes(1, 1, 0))
    change(tables, TableWrite("messages", ("x", 1), None))
    disk.sync(first)
    tables.persisted(1)
    assert tables.get("messages", ("x", 1)) is None
    assert tables.scan("messages", ("x",), limit=5) == []


def test_newest_of_several_unwritten_changes_is_read(disk):
    tables = Tables(disk, 0, 0)
    for number in (1, 2):
        change(tables, put("x", 1, number))
        tables.take_writes(number, number, 0)
    assert tables.get("messages", ("x", 1)) == (2,)
    assert tables.scan("messages", ("x",), limit=5) == [(("x", 1), (2,))]


def test_small_tables_are_kept_in_memory_and_survive_a_restart(disk):
    tables = Tables(disk, 0, 0)
    change(tables, start(1, 0))
    save(tables, disk, 1, 1)
    again = Tables(disk, 1, 1)
    assert again.resident("starts") == {(1,): (0, 1)}
    change(again, start(1, None))
    assert again.resident("starts") == {}
    assert set(RESIDENT) <= TABLES.keys()


def test_row_added_and_deleted_between_writes_is_never_written(disk):
    tables = Tables(disk, 0, 0)
    change(tables, start(1, 0), start(2, 0))
    change(tables, start(1, 5))
    change(tables, start(1, None))
    assert without_checksums(tables.take_writes(1, 3, 0)) == (start(2, 0),)


def test_deleting_a_row_of_a_small_table_also_deletes_any_copy_on_disk(disk):
    tables = Tables(disk, 0, 0)
    change(tables, start(1, 0))
    tables.take_writes(1, 1, 0)
    change(tables, start(1, None), start(1, 3))
    change(tables, start(1, None))
    assert without_checksums(tables.take_writes(2, 3, 0)) == (start(1, None),)


def test_number_of_cached_rows_is_limited(disk):
    tables = Tables(disk, 0, 0)
    for number in range(CACHED_ROWS_MAX + 1):
        tables.get(CACHED[0], ("user", str(number)))
    assert len(tables._cache[CACHED[0]]) == 1


@pytest.mark.parametrize(
    "table",
    marked(
        ["messages", "topics", "channels", "outcomes"],
        pytest.mark.nightly("the same model for a further table"),
        but=["messages"],
    ),
)
def test_tables_behave_like_dictionaries(table):
    """Some tables are read from disk, one has a cache, and some are kept completely in memory."""
    run_state_machine_as_test(type("Against", (TablesAgainstADict,), {"table": table}), settings=SETTINGS)


class TablesAgainstADict(RuleBasedStateMachine):
    table = ""

    def __init__(self):
        super().__init__()
        self.disk = Disk("a", "r-a", "c1", config_of("a"))
        self.tables = Tables(self.disk, 0, 0)
        self.model: dict[tuple[str, int], tuple[int]] = {}
        self.waiting: list[Persist] = []
        self.numbers = itertools.count(1)
        self.index = 0
        self.cursors = {}
        self.history: dict[int, dict[tuple[str, int], tuple[int]]] = {0: {}}

    @rule(changes=st.lists(st.tuples(rows, st.booleans()), min_size=1, max_size=4))
    def apply_an_entry(self, changes):
        self.index += 1
        writes = []
        for key, kept in changes:
            value = (self.index,) if kept else None
            writes.append(TableWrite(self.table, key, value))
            self.model.pop(key, None)
            if value:
                self.model[key] = value
        change(self.tables, *writes)
        self.history[self.index] = dict(self.model)

    @rule()
    def persist(self):
        number = next(self.numbers)
        self.waiting.append(Persist(number, tables=self.tables.take_writes(number, self.index, 0)))

    @precondition(lambda self: self.waiting)
    @rule()
    def disk_is_done(self):
        persist = self.waiting.pop(0)
        self.disk.sync(persist)
        self.tables.persisted(persist.number)
        if not self.waiting:
            assert dict(self.disk.scan(self.table, (), (), (), 1 << 40, False)) == self.history[self.tables.checkpoint]

    @rule(limit=st.integers(1, 3))
    def rows_that_change_while_they_are_read_add_up_to_the_checksum(self, limit):
        cursor = self.cursors.setdefault(self.tables, TableCursor(self.table))
        assert dict(self.tables.read_next(cursor, limit)).items() <= self.history[self.tables.checkpoint].items()
        if cursor.is_done:
            self.cursors.clear()

    @rule(key=rows)
    def get(self, key):
        assert self.tables.get(self.table, key) == self.model.get(key)

    @rule(
        prefix=st.sampled_from([(), ("x",), ("y",)]),
        after=bounds,
        before=bounds,
        limit=st.integers(1, 8),
        back=st.booleans(),
    )
    def scan(self, prefix, after, before, limit, back):
        wanted = sorted(
            (
                item
                for item in self.model.items()
                if item[0][: len(prefix)] == prefix
                and (not after or item[0] > after)
                and (not before or item[0] < before)
            ),
            reverse=back,
        )[:limit]
        assert self.tables.scan(self.table, prefix, after=after, before=before, limit=limit, reverse=back) == wanted
