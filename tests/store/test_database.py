"""Which database files are opened, and which are refused."""

import sqlite3
import struct
from contextlib import closing

import pytest

from coreto.store.database import APPLICATION_ID, StoreError, open_database
from coreto.store.migrations import FIRST_FORMAT as FORMAT

SCHEMA = ("CREATE TABLE things (name)",)
APPLICATION_ID_AT = 68
USER_VERSION_AT = 60
"""Offsets in the header of an SQLite file."""


@pytest.fixture
def path(tmp_path):
    return tmp_path / "folder" / "things.db"


def create(path, *statements):
    """Create an SQLite file of another program."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with closing(sqlite3.connect(path)) as connection:
        for statement in statements:
            connection.execute(statement)
        connection.commit()


def refusal(path):
    """Return the error text for a refused file; the file and its folder must be unchanged."""
    before = path.read_bytes()
    with pytest.raises(StoreError) as caught:
        open_database(path, SCHEMA)
    assert path.read_bytes() == before
    assert list(path.parent.iterdir()) == [path]
    sentence = str(caught.value)
    assert str(path) in sentence
    assert sentence.endswith(".")
    return sentence


def test_new_file_has_our_application_id_and_format_version(path):
    open_database(path, SCHEMA).close()
    header = path.read_bytes()[:100]
    assert struct.unpack_from(">I", header, APPLICATION_ID_AT) == (APPLICATION_ID,)
    assert struct.unpack_from(">I", header, USER_VERSION_AT) == (FORMAT,)


def test_opening_an_existing_file_does_not_create_its_tables_again(path):
    with closing(open_database(path, SCHEMA)) as connection:
        connection.execute("INSERT INTO things VALUES ('one')")
    with closing(open_database(path, SCHEMA)) as connection:
        assert connection.execute("SELECT name FROM things").fetchall() == [("one",)]


def test_database_is_opened_in_wal_mode_with_full_fsync(path):
    with closing(open_database(path, SCHEMA)) as connection:
        pragmas = [connection.execute(f"PRAGMA {name}").fetchone()[0] for name in ("journal_mode", "synchronous")]
        assert pragmas == ["wal", 2]
        assert connection.execute("PRAGMA fullfsync").fetchone() == (1,)


def test_open_database_needs_no_shared_memory_file(path):
    open_database(path, SCHEMA).close()
    with closing(open_database(path, SCHEMA)) as connection:
        assert connection.execute("SELECT name FROM things").fetchall() == []
        assert not path.with_name(f"{path.name}-shm").exists()


def test_database_of_another_program_is_refused_and_left_unchanged(path):
    create(path, "CREATE TABLE grades (name)", "INSERT INTO grades VALUES ('ana')")
    assert "not made by Coreto" in refusal(path)


def test_database_with_another_application_id_is_refused_and_left_unchanged(path):
    create(path, "PRAGMA application_id = 7", "CREATE TABLE grades (name)")
    assert "not made by Coreto" in refusal(path)


def test_newer_format_is_refused_and_left_unchanged(path):
    create(
        path,
        f"PRAGMA application_id = {APPLICATION_ID}",
        f"PRAGMA user_version = {FORMAT + 1}",
        "CREATE TABLE things (name)",
    )
    assert "newer version" in refusal(path)


def test_file_that_is_not_a_database_is_refused_and_left_unchanged(path):
    path.parent.mkdir()
    path.write_bytes(b"Dear diary, " * 1000)
    assert "cannot be used" in refusal(path)


def test_folder_in_place_of_the_database_file_is_refused(path):
    path.mkdir(parents=True)
    with pytest.raises(StoreError, match="cannot be used"):
        open_database(path, SCHEMA)


def test_folder_that_cannot_be_created_is_refused(tmp_path):
    (tmp_path / "file").write_text("not a folder")
    with pytest.raises(StoreError, match="cannot be used"):
        open_database(tmp_path / "file" / "things.db", SCHEMA)
    assert (tmp_path / "file").read_text() == "not a folder"


def test_old_sqlite_is_refused_with_the_version_that_is_needed(tmp_path, monkeypatch):
    monkeypatch.setattr("sqlite3.sqlite_version_info", (3, 7, 0))
    with pytest.raises(StoreError, match="use a newer Python"):
        open_database(tmp_path / "new.db", ())
