"""A wiped server's messages stay in some file until another one is known to have them."""

import sqlite3
from contextlib import closing

import pytest

from coreto.launcher.data.folder import DataFolder
from coreto.launcher.offline.locked_folder import OfflineFolder
from coreto.launcher.offline.reset import reset
from coreto.launcher.offline.set_aside import blank_disk, copies_by_number, fuller_copy_advice_for
from coreto.store.database import ForeignFileError
from coreto.store.server import FILE_NAME, opened
from coreto.wire.log import Config, Entry, Voter
from tests.support.logs import after, logged


@pytest.fixture
def folder(tmp_path):
    """The folder of a stopped cluster whose only server has a log."""
    folder = DataFolder(tmp_path)
    assert folder.take()
    (identity,) = folder.bootstrap_cluster(1)
    store_voters(folder, identity.initial_config)
    folder.release()
    return folder


def store_voters(folder, config):
    with opened(folder.server("s1")) as store:
        store.persist(logged(after(None, [Entry(1, 1.5, config)])))


@pytest.mark.parametrize(("has_its_vote_back", "kept_numbers"), [(True, [2]), (False, [1, 2])])
def test_copy_of_a_wiped_disk_is_kept_until_the_new_replica_becomes_a_voter(folder, has_its_vote_back, kept_numbers):
    with opened(folder.server("s1")) as store:
        former = store.bootstrap_record()
    blank_disk(folder, "s1")
    new = folder.create_identity("s1", 1, former)
    store_voters(folder, Config((Voter(new.replica if has_its_vote_back else former.replica, "s1"),)))
    blank_disk(folder, "s1")
    assert sorted(copies_by_number(folder.path, "s1")) == kept_numbers
    assert set(copies_by_number(folder.path, "s1").values()) == set(folder.earlier_copies()), "erase must find them"


def test_damaged_file_is_set_aside_as_it_is(folder):
    (folder.server("s1") / FILE_NAME).write_bytes(b"damaged" * 1000)
    blank_disk(folder, "s1")
    assert (folder.path / "servers.old-s1-1/servers/s1" / FILE_NAME).read_bytes() == b"damaged" * 1000
    assert [file.name for file in folder.server("s1").iterdir()] == ["server.1.db"], "nothing shows that it is ours"


def test_confirmed_reset_also_deletes_saved_copies_of_wiped_disks(folder):
    blank_disk(folder, "s1")
    with OfflineFolder(folder.path) as offline:
        reset(offline, [], keeps_last_copy=False)
    assert [entry.name for entry in folder.path.iterdir()] == ["lock"]


def test_database_of_another_program_is_not_reset(tmp_path):
    with closing(sqlite3.connect(tmp_path / FILE_NAME)) as database:
        database.execute("CREATE TABLE messages (text)")
    with OfflineFolder(tmp_path) as offline, pytest.raises(ForeignFileError):
        reset(offline, [])
    assert (tmp_path / FILE_NAME).exists()


def test_restoring_an_old_copy_is_suggested_only_if_it_has_more_data_than_the_servers(folder):
    with opened(folder.server("s1")) as store:
        former = store.bootstrap_record()
    blank_disk(folder, "s1")
    folder.create_identity("s1", 1, former)
    assert f'coreto restore "{folder.path / "servers.old-s1-1"}"' in fuller_copy_advice_for(folder)
    store_voters(folder, former.initial_config)
    assert fuller_copy_advice_for(folder) == ""
