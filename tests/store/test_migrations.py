"""An older file is migrated completely or not at all."""

import sqlite3
from contextlib import closing

import pytest

from coreto.core.chat.tables import TABLES
from coreto.store import server
from coreto.store.database import StoreError, open_database
from coreto.store.log import StoredLog
from coreto.store.migrations import Migration, newest_format
from coreto.store.server import FILE_NAME, ServerStore
from tests.support.logs import batches, bootstrap_record, bootstrapped_store, logged

OLD = ("CREATE TABLE things (name)",)
NEW = ("CREATE TABLE things (name, size)", "CREATE TABLE places (name)")


def measure(connection):
    connection.execute("UPDATE things SET size = length(name)")


MIGRATIONS = (
    Migration(2, "things have a size", ("ALTER TABLE things ADD COLUMN size", measure)),
    Migration(3, "there are places", ("CREATE TABLE places (name)",)),
)


@pytest.fixture
def path(tmp_path):
    """A file of the first format."""
    with closing(open_database(tmp_path / "things.db", OLD)) as connection:
        connection.execute("INSERT INTO things VALUES ('drum')")
    return tmp_path / "things.db"


def version(path):
    with closing(sqlite3.connect(path)) as connection:
        return connection.execute("PRAGMA user_version").fetchone()[0]


@pytest.mark.parametrize("known", [1, 2])
def test_old_file_gets_all_missing_migrations(path, known):
    open_database(path, (), MIGRATIONS[: known - 1]).close()
    assert version(path) == known
    with closing(open_database(path, NEW, MIGRATIONS)) as connection:
        assert connection.execute("SELECT name, size FROM things").fetchall() == [("drum", 4)]
        assert connection.execute("SELECT * FROM places").fetchall() == []
    assert version(path) == 3


def test_new_file_has_the_newest_format(tmp_path):
    open_database(tmp_path / "new.db", NEW, MIGRATIONS).close()
    assert version(tmp_path / "new.db") == 3


def test_failed_migration_leaves_the_file_unchanged(path):
    broken = (*MIGRATIONS[:1], Migration(3, "broken", ("CREATE TABLE places (name)", "NONSENSE")))
    with pytest.raises(StoreError, match="cannot be used"):
        open_database(path, NEW, broken)
    assert version(path) == 1
    with closing(sqlite3.connect(path)) as connection:
        assert connection.execute("SELECT * FROM things").fetchall() == [("drum",)]
        assert connection.execute("SELECT name FROM sqlite_schema").fetchall() == [("things",)]


def test_a_file_of_a_newer_format_is_refused(path):
    open_database(path, NEW, MIGRATIONS).close()
    with pytest.raises(StoreError, match="newer version"):
        open_database(path, NEW, MIGRATIONS[:1])


def test_missing_migration_number_raises_an_assertion_error():
    with pytest.raises(AssertionError):
        newest_format(MIGRATIONS[1:])


FIRST_TABLES = {
    "topics",
    "messages",
    "conversations",
    "starts",
    "outcomes",
    "sessions",
    "session_outcomes",
    "ids",
    "id_order",
}


def make_old(folder):
    """Convert the file of a server to the first format."""
    with closing(sqlite3.connect(folder / FILE_NAME)) as connection:
        for table in ("log_end", *TABLES.keys() - FIRST_TABLES):
            connection.execute(f"DROP TABLE {table}")
        connection.execute("UPDATE meta SET value = substr(value, 1, length(value) - 4)")
        connection.execute("PRAGMA user_version = 1")
        connection.commit()


def test_migrated_server_detects_a_missing_end_of_its_log(tmp_path):
    one, two = batches(2, 1)
    with closing(bootstrapped_store(tmp_path)) as store:
        store.persist(logged(one))
    make_old(tmp_path)
    with closing(ServerStore(tmp_path)) as store:
        assert store.bootstrap_record() == bootstrap_record()
        assert store.log.damages() == ()
        store.persist(logged(two, number=2))
        assert store.log.damages() == ()
    with closing(sqlite3.connect(tmp_path / FILE_NAME)) as connection:
        connection.execute("DELETE FROM log WHERE first = 3")
        assert [damaged.first for damaged in StoredLog(connection).damages()] == [3]


def test_a_migrated_server_has_the_schema_of_a_new_one(tmp_path):
    def schema(path):
        with closing(sqlite3.connect(path)) as connection:
            return sorted(connection.execute("SELECT type, name, sql FROM sqlite_schema"))

    ServerStore(tmp_path / "new").close()
    ServerStore(tmp_path / "old").close()
    make_old(tmp_path / "old")
    ServerStore(tmp_path / "old").close()
    assert schema(tmp_path / "old" / FILE_NAME) == schema(tmp_path / "new" / FILE_NAME)


def test_reading_an_old_database_without_upgrading_shows_the_new_schema_and_keeps_the_file(path):
    with closing(open_database(path, NEW, MIGRATIONS, upgrade=False)) as connection:
        assert connection.execute("SELECT size FROM things").fetchall() == [(4,)]
    assert version(path) == 1


def test_version_1_database_without_a_commit_index_is_not_treated_as_damaged(tmp_path):
    bootstrapped_store(tmp_path).close()
    make_old(tmp_path)
    with closing(sqlite3.connect(tmp_path / FILE_NAME)) as connection, connection:
        assert connection.execute("DELETE FROM meta WHERE key = 'commit'").rowcount == 1
    with closing(ServerStore(tmp_path)) as store:
        assert store.begin_incarnation().commit == 0


def test_adding_a_column_in_a_future_migration_does_not_break_earlier_migrations(tmp_path, monkeypatch):
    bootstrapped_store(tmp_path).close()
    make_old(tmp_path)
    monkeypatch.setitem(TABLES, "machines", (("user",), ("address", "port")))
    later = Migration(server.FORMAT + 1, "machines have a port", ("ALTER TABLE machines ADD COLUMN port",))
    monkeypatch.setattr(server, "MIGRATIONS", (*server.MIGRATIONS, later))
    with closing(ServerStore(tmp_path)) as store:
        assert store.format() == later.number
        assert store.tables.get("machines", ("ana",)) is None
