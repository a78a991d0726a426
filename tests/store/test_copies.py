"""A copied server belongs to a new cluster. It keeps the log, but nothing else that belongs to the old cluster."""

import shutil
from contextlib import closing

import pytest

from coreto.core.effects import Persist, TableWrite
from coreto.store.copies import copy_file, enter_new_cluster, epoch_above, has_wal, summarize_file
from coreto.store.database import StoreError
from coreto.store.server import FILE_NAME, BootstrapRecord, ServerStore, opened
from coreto.wire.log import Config, Epoch, Voter
from tests.support.logs import after, batches, bootstrapped_store, config_entry, entry, logged

PROMISED = 9
NEW = BootstrapRecord("n1", "new-1", "new cluster", Config((Voter("new-1", "n1"), Voter("new-2", "n2"))), 1)


def silent(share):
    assert 0 <= share <= 1


@pytest.fixture
def old(tmp_path):
    """A server with a promise newer than its log, and with changed voters."""
    one = after(batches(2)[0], [config_entry("s1", "s2", "s4"), entry("after")], Epoch(4, "id-s1"))
    with closing(bootstrapped_store(tmp_path / "old", "s1", "s2", "s3")) as store:
        store.begin_incarnation()
        meta = (("promised", (PROMISED, "id-s2")), ("commit", (3,)), ("published", (2,)), ("checkpoint", (3, 77)))
        rows = (TableWrite("messages", ("geral", 1), (2,)),)
        store.persist(Persist(1, (*batches(2), one), (*meta, ("of a peer", ("id-s2", 4))), rows))
    return tmp_path / "old"


@pytest.fixture
def new(old, tmp_path):
    copy_file(old / FILE_NAME, tmp_path / "new" / FILE_NAME, silent)
    enter_new_cluster(tmp_path / "new", NEW, epoch_above(old, NEW.cluster))
    return tmp_path / "new"


def test_copied_server_has_its_new_name_at_its_first_start(new):
    with closing(ServerStore(new)) as store:
        stored = store.begin_incarnation()
    identity = stored.identity
    assert (identity.name, identity.replica, identity.cluster, identity.incarnation) == (
        "n1",
        "new-1",
        "new cluster",
        1,
    )
    assert (stored.initial_config, stored.rank) == (NEW.initial_config, 1)


def test_whole_log_of_a_copied_server_is_committed(old, new):
    with closing(ServerStore(old)) as before, closing(ServerStore(new)) as store:
        assert [store.log.batch_at(index) for index in (1, 2, 3, 4)] == [before.log.batch_at(i) for i in (1, 2, 3, 4)]
        assert store.begin_incarnation().commit == 5
        assert store.log.batch_at(6) is None
        assert store.log.damages() == ()


def test_copied_server_has_only_the_new_voters(new):
    with closing(ServerStore(new)) as store:
        assert store.log.configs()[-1] == (5, NEW.initial_config)
    found = summarize_file(new)
    assert found is not None
    assert found.config == NEW.initial_config


def test_copied_server_gets_a_higher_epoch_than_any_in_the_original(old, new):
    with closing(ServerStore(new)) as store:
        before, last = store.log.batch_at(4), store.log.batch_at(5)
        assert before is not None
        assert last is not None
        assert last.epoch == store.promised() == Epoch(PROMISED + 1, NEW.cluster)
        assert last.entries()[-1].lamport > before.entries()[-1].lamport


def test_copied_server_keeps_derived_tables_but_no_data_about_its_peers(new):
    with closing(ServerStore(new)) as store:
        stored = store.begin_incarnation()
        assert (stored.checkpoint, stored.digest, stored.published) == (3, 77, 2)
        assert store.tables.get("messages", ("geral", 1)) == (2,)
        assert store._meta.get("of a peer") is None


def test_copied_server_with_an_empty_log_gets_a_configuration(tmp_path):
    bootstrapped_store(tmp_path / "old").close()
    copy_file(tmp_path / "old" / FILE_NAME, tmp_path / "new" / FILE_NAME, silent)
    enter_new_cluster(tmp_path / "new", NEW, epoch_above(tmp_path / "old", NEW.cluster))
    with closing(ServerStore(tmp_path / "new")) as store:
        assert store.log.configs() == [(1, NEW.initial_config)]
        assert store.begin_incarnation().commit == 1


def test_copy_is_refused_if_the_file_is_still_open(tmp_path):
    with closing(bootstrapped_store(tmp_path / "old")), pytest.raises(StoreError, match="locked"):
        copy_file(tmp_path / "old" / FILE_NAME, tmp_path / "new" / FILE_NAME, silent)


def test_copy_includes_a_write_ahead_log_that_was_left_behind(tmp_path):
    with closing(bootstrapped_store(tmp_path / "running")) as store:
        store.persist(logged(*batches(2, 3)))
        shutil.copytree(tmp_path / "running", tmp_path / "killed")
    assert has_wal(tmp_path / "killed" / FILE_NAME)
    copy_file(tmp_path / "killed" / FILE_NAME, tmp_path / "new" / FILE_NAME, silent)
    found = summarize_file(tmp_path / "new")
    assert found is not None
    assert found.last.index == 5


def test_copy_that_fails_gives_a_clear_error(tmp_path):
    bootstrapped_store(tmp_path / "old").close()
    (tmp_path / "file").write_text("no folder")
    with pytest.raises(StoreError, match="cannot be copied"):
        copy_file(tmp_path / "old" / FILE_NAME, tmp_path / "file" / FILE_NAME, silent)


def test_write_to_a_full_disk_gives_an_error_that_says_so(old):
    def fill():
        with opened(old) as store:
            store._connection.execute("PRAGMA max_page_count = 1")  # the file may not grow
            store.persist(Persist(9, tables=tuple(TableWrite("messages", ("geral", n), (n,)) for n in range(5000))))

    with pytest.raises(StoreError, match=r"The disk that holds .*server\.db is full"):
        fill()


def test_summary_of_a_folder_without_server_data_is_none(tmp_path):
    assert summarize_file(tmp_path) is None
    ServerStore(tmp_path).close()
    assert summarize_file(tmp_path) is None
