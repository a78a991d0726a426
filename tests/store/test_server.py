"""The stored data of a server: its identity, its starts, its promises and its log."""

import errno
import shutil
import sqlite3
import struct
from contextlib import closing

import pytest

from coreto.core.effects import Persist, SnapshotWrite, TableWrite
from coreto.core.interfaces import DamageError
from coreto.store.server import FILE_NAME, ServerStore, read_bootstrap_record
from coreto.wire.log import Epoch
from coreto.wire.snapshot import TableRows
from tests.support.logs import batches, bootstrap_record, bootstrapped_store, logged

WAL_HEADER, FRAME_HEADER = 32, 24
FREE_PAGES_OFFSET = 36
"""Where the header of an SQLite file counts the unused pages."""
EVERYTHING = Persist(
    1,
    log=tuple(batches(2, 1)),
    meta=(("promised", (3, "id-s1")), ("commit", (2,)), ("checkpoint", (2, 99))),
    tables=(TableWrite("messages", ("geral", 1), (2,)),),
)


@pytest.fixture
def store(tmp_path):
    with closing(bootstrapped_store(tmp_path / "s1", "s1", "s2")) as opened:
        yield opened


def reopened(folder):
    return closing(ServerStore(folder))


def after_a_crash(folder):
    """Return a copy of the files, as a crash at this moment would leave them."""
    copy = folder.with_name("crashed")
    shutil.rmtree(copy, ignore_errors=True)
    return shutil.copytree(folder, copy, ignore=shutil.ignore_patterns("*-shm"))


def commits(folder):
    """Count the transactions in the write-ahead log: the last frame of each has the size of the file."""
    raw = (folder / (FILE_NAME + "-wal")).read_bytes()
    (page_size,) = struct.unpack_from(">I", raw, 8)
    frames = range(WAL_HEADER, len(raw), FRAME_HEADER + page_size)
    return sum(struct.unpack_from(">I", raw, at + 4) != (0,) for at in frames)


def assert_everything(store):
    stored = store.begin_incarnation()
    assert stored.promised == Epoch(3, "id-s1")
    assert (stored.commit, stored.checkpoint, stored.digest) == (2, 2, 99)
    assert store.log.last_batch() == batches(2, 1)[-1]
    assert store.tables.get("messages", ("geral", 1)) == (2,)


def assert_nothing(store):
    stored = store.begin_incarnation()
    assert stored.promised == Epoch(0, "")
    assert (stored.commit, stored.checkpoint) == (0, 0)
    assert store.log.last_batch() is None
    assert store.tables.get("messages", ("geral", 1)) is None


def test_persisted_data_survives_reopening(tmp_path):
    with closing(bootstrapped_store(tmp_path)) as store:
        store.persist(EVERYTHING)
    with reopened(tmp_path) as store:
        assert_everything(store)


def test_persisted_data_survives_a_crash(store, tmp_path):
    store.persist(EVERYTHING)
    with reopened(after_a_crash(tmp_path / "s1")) as copy:
        assert_everything(copy)


def test_disk_test_writes_to_disk_without_changing_data(store, tmp_path):
    before = commits(tmp_path / "s1")
    for number in (1, 2):
        store.persist(Persist(number, tests_disk=True))
    assert commits(tmp_path / "s1") == before + 2
    assert_nothing(store)


def test_a_disk_write_is_one_transaction(store, tmp_path):
    before = commits(tmp_path / "s1")
    store.persist(EVERYTHING)
    assert commits(tmp_path / "s1") == before + 1


@pytest.mark.parametrize(
    "broken",
    [
        Persist(1, log=(*EVERYTHING.log, batches(1)[0]), meta=EVERYTHING.meta, tables=EVERYTHING.tables),
        Persist(1, EVERYTHING.log, EVERYTHING.meta, (*EVERYTHING.tables, TableWrite("messages", ("geral",), (1,)))),
        Persist(1, EVERYTHING.log, (*EVERYTHING.meta, ("bad", (2**65,))), EVERYTHING.tables),
    ],
    ids=["log", "tables", "meta"],
)
def test_disk_write_that_fails_changes_nothing(tmp_path, broken):
    with closing(bootstrapped_store(tmp_path)) as store, pytest.raises(Exception):  # noqa: B017 -- whatever fails
        store.persist(broken)
    with reopened(tmp_path) as store:
        assert_nothing(store)


def test_successive_disk_writes_extend_and_truncate_the_log(store):
    one, two = batches(2, 3)
    store.persist(logged(one))
    store.persist(logged(two, number=2))
    store.persist(logged(4, number=3))
    assert store.log.last_batch().last == 3


def test_each_start_increases_the_incarnation_number(tmp_path):
    bootstrapped_store(tmp_path).close()
    lives = []
    for _ in range(3):
        with reopened(tmp_path) as store:
            lives.append(store.begin_incarnation().identity.incarnation)
    assert lives == [1, 2, 3]


def test_incarnation_number_is_on_disk_before_the_server_starts(store, tmp_path):
    assert store.begin_incarnation().identity.incarnation == 1
    with reopened(after_a_crash(tmp_path / "s1")) as copy:
        assert copy.begin_incarnation().identity.incarnation == 2


def test_new_server_starts_with_the_identity_and_rank_from_genesis(store):
    stored = store.begin_incarnation()
    identity = stored.identity
    assert (identity.name, identity.replica, identity.cluster) == ("s1", "id-s1", "cluster")
    assert stored.initial_config == bootstrap_record("s1", "s2").initial_config
    assert stored.rank == 1


def test_stored_rank_survives_a_restart(store):
    store.persist(Persist(1, meta=(("rank", (7,)),)))
    assert store.begin_incarnation().rank == 7


def test_identity_of_a_server_is_stored_only_once(store):
    with pytest.raises(AssertionError):
        store.store_bootstrap_record(bootstrap_record("other"))
    assert store.bootstrap_record() == bootstrap_record("s1", "s2")


def test_server_in_an_empty_folder_has_no_identity_and_cannot_start(tmp_path):
    with closing(ServerStore(tmp_path)) as store:
        assert store.bootstrap_record() is None
        with pytest.raises(AssertionError):
            store.begin_incarnation()


def test_replica_id_of_a_server_without_a_cluster_is_created_only_once(tmp_path):
    ids = []
    for folder in (tmp_path / "a", tmp_path / "a", tmp_path / "b"):
        with closing(ServerStore(folder)) as store:
            ids.append(store.replica_before_bootstrap())
    assert ids[0] == ids[1] != ids[2]


def test_identity_of_a_server_can_be_read_from_its_folder(tmp_path):
    assert read_bootstrap_record(tmp_path) is None
    (tmp_path / FILE_NAME).touch()
    assert read_bootstrap_record(tmp_path) is None
    bootstrapped_store(tmp_path).close()
    assert read_bootstrap_record(tmp_path) == bootstrap_record()


@pytest.mark.parametrize(
    "loss",
    [
        "DELETE FROM meta WHERE key = 'birth'",
        "DELETE FROM meta WHERE key = 'commit'",
        "UPDATE log SET body = x'00'",
    ],
)
def test_file_with_a_missing_part_is_reported_as_damaged(tmp_path, loss):
    with closing(bootstrapped_store(tmp_path)) as store:
        store.persist(EVERYTHING)
    with closing(sqlite3.connect(tmp_path / FILE_NAME)) as connection, connection:
        connection.execute(loss)

    def read(store):
        store.bootstrap_record()
        store.verify()

    with reopened(tmp_path) as store:
        with pytest.raises((sqlite3.Error, DamageError)) as caught:
            read(store)
        assert store.explain(caught.value).code == "file_damaged"


def test_log_shorter_than_the_commit_index_is_reported_as_damaged(store):
    store.persist(Persist(1, log=tuple(batches(2)), meta=(("commit", (3,)),)))
    with pytest.raises(sqlite3.Error) as caught:
        store.verify()
    assert store.explain(caught.value).code == "file_damaged"


def test_full_disk_is_reported(store):
    assert store.explain(OSError(errno.ENOSPC, "No space")).code == "disk_full"


def test_new_addresses_replace_those_of_the_same_peers_only(store):
    store.store_addresses({"id-s2": "old", "id-s9": "kept"})
    store.store_addresses({"id-s2": "new"})
    voters = store.known_voters(store.begin_incarnation())
    assert [(voter.name, voter.address) for voter in voters[1:]] == [("s2", "new"), ("", "kept")]


def test_last_log_entry_is_the_final_entry_of_the_last_batch(store):
    assert store.log.last_batch() is None
    store.persist(logged(*batches(1, 2)))
    assert store.log.last_batch().entries()[-1] == batches(1, 2)[-1].entries()[-1]


def test_pages_of_an_abandoned_snapshot_do_not_reach_the_next_one(store):
    for seq in (1, 2):
        store.persist(Persist(1, snapshot=SnapshotWrite(clear=True)))
        store.persist(Persist(2, snapshot=SnapshotWrite(rows=(TableRows("messages", [("geral", seq, 5)]),))))
    store.persist(Persist(3, snapshot=SnapshotWrite(install=(5, 99))))
    assert [store.tables.get("messages", ("geral", seq)) for seq in (1, 2)] == [None, (5,)]


def test_verification_detects_a_corrupt_sqlite_freelist(tmp_path):
    bootstrapped_store(tmp_path).close()
    with (tmp_path / FILE_NAME).open("r+b") as file:
        file.seek(FREE_PAGES_OFFSET)
        file.write(struct.pack(">I", 3))
    with reopened(tmp_path) as store:
        with pytest.raises(sqlite3.Error, match=r"(?i)freelist") as caught:
            store.verify()
        assert store.explain(caught.value).code == "file_damaged"


@pytest.mark.parametrize("count", [49, 50, 101])
def test_all_rows_of_a_write_are_stored_however_many_statements_they_take(store, count):
    rows = [(("geral", seq), (seq + 7,)) for seq in range(count)]
    store.persist(Persist(1, tables=tuple(TableWrite("messages", *row) for row in rows)))
    assert store.tables.scan("messages", ("geral",), (), (), 1000, reverse=False) == rows
