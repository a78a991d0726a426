"""Servers may be wiped only while they are stopped and a majority is left; only damaged ones count as lost."""

import json
import shutil
from contextlib import closing

import pytest

from coreto.launcher.data.folder import SERVER_LOCK, DataFolder, FolderError
from coreto.launcher.data.folder_lock import FolderLock
from coreto.launcher.offline.backup import FORMAT, back_up, read_manifest, restore
from coreto.launcher.offline.locked_folder import REFERENCE_LOCK, OfflineFolder
from coreto.launcher.offline.reset import refuse_too_few
from coreto.store.database import StoreError
from coreto.store.server import FILE_NAME, ServerStore
from coreto.wire.log import Config, Entry, Voter
from tests.support.logs import after, logged


@pytest.fixture
def data(tmp_path):
    """A folder with three servers of a cluster that has two more voters on other machines."""
    folder = DataFolder(tmp_path / "data")
    assert folder.take()
    identities = folder.bootstrap_cluster(3)
    config = Config((*identities[0].initial_config.voters, Voter("id-lab1", "lab1"), Voter("id-lab2", "lab2")))
    for bootstrap_record in identities:
        with closing(ServerStore(folder.server(bootstrap_record.name))) as store:
            store.persist(logged(after(None, [Entry(1, 1.5, config)])))
    folder.release()
    return folder.path


def test_two_servers_may_be_wiped_when_three_of_five_voters_are_left(data):
    with OfflineFolder(data) as offline:
        refuse_too_few(offline, ["s1", "s2"])


def test_three_servers_are_not_wiped_when_two_of_five_voters_are_left(data):
    with OfflineFolder(data) as offline, pytest.raises(FolderError, match="2"):
        refuse_too_few(offline, ["s1", "s2", "s3"])


def test_server_with_a_missing_folder_does_not_count_as_a_surviving_voter(data):
    shutil.rmtree(data / "servers" / "s3")
    with OfflineFolder(data) as offline, pytest.raises(FolderError, match="only 2 of 5"):
        refuse_too_few(offline, ["s1", "s2"])


def test_offline_commands_refuse_a_data_folder_used_by_a_standalone_server(data):
    lock = FolderLock(data / "servers" / "s2" / SERVER_LOCK)
    assert lock.take()
    with pytest.raises(FolderError, match="running"), OfflineFolder(data):
        pass
    lock.release()
    with OfflineFolder(data):
        pass


def test_temporarily_unreadable_servers_are_not_reported_as_lost(data, tmp_path):
    for name in ("s1", "s2", "s3"):
        file = data / "servers" / name / FILE_NAME
        file.rename(file.with_name("aside"))
        file.mkdir()
    with pytest.raises(StoreError) as caught:
        back_up(data, tmp_path / "backup", lambda share: None)
    assert "cannot be used" in str(caught.value)
    assert "restore" not in str(caught.value)


def test_damaged_servers_are_reported_as_lost(data, tmp_path):
    for name in ("s1", "s2", "s3"):
        (data / "servers" / name / FILE_NAME).write_bytes(b"x" * 5000)
    with pytest.raises(FolderError, match=r"No server is left: .*coreto restore"):
        back_up(data, tmp_path / "backup", lambda share: None)


def test_backup_finds_all_servers_despite_a_leftover_reference_lock_file(data, tmp_path):
    (data / REFERENCE_LOCK).touch()
    manifest, _problems = back_up(data, tmp_path / "backup", lambda share: None)
    assert len(manifest.servers) == 3
    (data / "servers" / REFERENCE_LOCK).touch()
    with pytest.raises(FolderError, match="has its own folder"), OfflineFolder(data / "servers"):
        pass


@pytest.mark.parametrize("kept", [slice(9000), slice(100, None), None], ids=["truncated", "no header", "missing"])
def test_unreadable_backup_is_not_blamed_on_a_full_disk(data, tmp_path, kept):
    back_up(data, tmp_path / "backup", lambda share: None)
    for file in (tmp_path / "backup").rglob(FILE_NAME):
        file.write_bytes(file.read_bytes()[kept]) if kept else file.unlink()
    with pytest.raises(FolderError, match="choose another backup"):
        restore(tmp_path / "backup", tmp_path / "new", lambda share: None)


@pytest.mark.parametrize(("number", "cause"), [(FORMAT, "lists no server"), (FORMAT + 1, "newer version")])
def test_backup_without_servers_is_refused_with_its_cause(tmp_path, number, cause):
    manifest = {"format": number, "made": "", "cluster": "abc", "single": False, "servers": []}
    (tmp_path / "backup.json").write_text(json.dumps(manifest))
    with pytest.raises(FolderError, match=cause):
        read_manifest(tmp_path)
