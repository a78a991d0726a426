"""Damage in the derived tables of a real file is found, and intact tables are not suspected (replication.md D9)."""

import sqlite3
import tarfile
from contextlib import closing
from pathlib import Path

import pytest

from coreto.core.chat import chat as chat_module
from coreto.core.chat import deduplication
from coreto.core.chat.chat import Chat
from coreto.core.chat.checksums import WrongTablesError
from coreto.core.chat.tables import CHECKED, TABLES, Tables
from coreto.core.effects import Persist
from coreto.core.server.table_scrub import TableScrub
from coreto.store.server import opened
from coreto.store.tables import StoredTables

FILES = Path(__file__).parents[1] / "compatibility/files"
ARCHIVES = sorted(path.name for path in FILES.glob("data*.tar.xz"))


def server_folder(archive, tmp_path):
    with tarfile.open(FILES / archive) as packed:
        for member in packed:
            if "/s3/server.db" in member.name:
                (tmp_path / Path(member.name).name).write_bytes(packed.extractfile(member).read())
    return tmp_path


def verify(view):
    TableScrub(Tables(view, 0, 0), "s1")


def rebuild(store, last):
    store.discard_tables()
    chat = Chat(Tables(store.tables, 0, 0))
    for index in range(1, last + 1):
        batch = store.log.batch_at(index)
        chat.apply(index, batch.entries()[index - batch.first])
        if index % (2 + last // 20) == 0 or index == last:
            store.persist(Persist(index, tables=chat.tables.take_writes(index, index, chat.digest)))
            chat.tables.persisted(index)
    return chat.digest


def rows(store):
    return {table: store.tables.scan(table, (), (), (), 10**6, False) for table in CHECKED}


@pytest.mark.parametrize("archive", ARCHIVES)
def test_tables_of_every_format_pass_their_check_and_can_be_rebuilt(archive, tmp_path):
    with opened(server_folder(archive, tmp_path)) as store:
        verify(store.tables)
        stored, before = store.begin_incarnation(), rows(store)
        assert (rebuild(store, stored.checkpoint), rows(store)) == (stored.digest, before)
        verify(store.tables)
        assert store.begin_incarnation().rebuilds_to == stored.checkpoint


def test_expired_request_ids_are_removed_from_the_checksum(tmp_path, monkeypatch):
    monkeypatch.setattr(deduplication, "ID_WINDOW", 3)
    monkeypatch.setattr(deduplication, "FORGET_EVERY", 3)
    monkeypatch.setattr(chat_module, "FORGET_EVERY", 3)
    with opened(server_folder("data-dcca0175.tar.xz", tmp_path)) as store:
        before = len(rows(store)["requests"])
        rebuild(store, store.log.last_batch().last)
        assert len(rows(store)["requests"]) < before
        verify(store.tables)


def test_table_verification_detects_any_changed_column_or_missing_row(tmp_path):
    with opened(server_folder("data-dcca0175.tar.xz", tmp_path)) as store:
        filled = [table for table, found in rows(store).items() if found]
    assert {"messages", "topics", "owners", "moderation"} <= set(filled)
    with closing(sqlite3.connect(store.path)) as file:
        for table in (*filled, "checksums"):
            key = ", ".join(TABLES[table][0])
            columns = [column for columns in TABLES[table] for column in columns]
            updates = [f"UPDATE {table} SET {name} = {cell}" for name in columns for cell in ("-7", "'?'", "x'00'")]
            for damage in (f"DELETE FROM {table}", *updates):
                file.execute(f"{damage} WHERE ({key}) = (SELECT {key} FROM {table} LIMIT 1)")
                with pytest.raises(WrongTablesError):
                    verify(StoredTables(file))
                file.rollback()
