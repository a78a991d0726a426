"""A restore uses the best intact copy of the log, and a backup fills any empty folder."""

import itertools
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from coreto.launcher.data.folder import DataFolder, FolderError
from coreto.launcher.offline.backup import back_up, restore
from coreto.store.copies import summarize_file
from coreto.store.server import FILE_NAME, ServerStore
from tests.support.logs import batches, logged

NAMES = ("s1", "s2", "s3")
LOG = batches(1, 1, 1)


def with_flipped_bit(content, part):
    return content.replace(part, part[:-1] + bytes([part[-1] ^ 1]))


def change_promise(file):
    with closing(sqlite3.connect(file)) as database, database:
        database.execute("UPDATE meta SET value = (SELECT value FROM meta WHERE key = 'rank') WHERE key = 'promised'")


DAMAGES = {
    "missing": Path.unlink,
    "empty": lambda file: file.write_bytes(b""),
    "not UTF-8": lambda file: file.write_bytes(file.read_bytes().replace(b"TABLE meta", b"T\xc1BLE meta")),
    "truncated": lambda file: file.write_bytes(file.read_bytes()[:9000]),
    "flipped bit": lambda file: file.write_bytes(with_flipped_bit(file.read_bytes(), LOG[0].body)),
    "column name": lambda file: file.write_bytes(with_flipped_bit(file.read_bytes(), b"address")),
    "stored value": change_promise,
}


def quiet(_share):
    """Ignore the progress."""


def cluster_with_logs(path, lengths):
    folder = DataFolder(path)
    assert folder.take()
    for server, length in zip(folder.bootstrap_cluster(len(lengths)), lengths, strict=True):
        with closing(ServerStore(folder.server(server.name))) as store:
            store.persist(logged(*LOG[:length]))
    folder.release()
    return path


def damaged_backup(tmp_path, lengths, names, damage):
    back_up(cluster_with_logs(tmp_path / "data", lengths), tmp_path / "backup", quiet)
    for name in names:
        DAMAGES[damage](tmp_path / "backup/servers" / name / FILE_NAME)
    return tmp_path / "backup"


SOME_NAMES = [names for count in (1, 2) for names in itertools.combinations(NAMES, count)]


@pytest.mark.parametrize("lengths", [(3, 3, 3), (3, 2, 1)], ids=str)
@pytest.mark.parametrize(("names", "damage"), list(zip(SOME_NAMES, itertools.cycle(DAMAGES))), ids=str)
def test_restore_uses_the_best_intact_copy_and_warns_if_it_may_lack_messages(tmp_path, lengths, names, damage):
    intact = {name: length for name, length in zip(NAMES, lengths, strict=True) if name not in names}
    best_name = max(intact, key=intact.get)
    notices = []
    servers, last = restore(damaged_backup(tmp_path, lengths, names, damage), tmp_path / "new", quiet, notices.append)
    assert last == intact[best_name]
    assert [summarize_file(tmp_path / "new/servers" / server.name).last.index for server in servers] == [last + 1] * 3
    is_first_choice = best_name == NAMES[lengths.index(3)]
    may_lack_messages = last < 3 and len(intact) == 1
    assert len(notices) == (not is_first_choice) + may_lack_messages
    assert all(f"{best_name}'s copy" in notice for notice in notices)


@pytest.mark.parametrize(("damage", "exists"), list(zip(DAMAGES, itertools.cycle([False, True]))))
def test_restore_without_an_intact_copy_changes_nothing(tmp_path, damage, exists):
    backup = damaged_backup(tmp_path, (3, 3, 3), NAMES, damage)
    if exists:
        (tmp_path / "new").mkdir()
    before = sorted(tmp_path.rglob("*"))
    with pytest.raises(FolderError, match="Every copy of the log is damaged"):
        restore(backup, tmp_path / "new", quiet)
    assert sorted(tmp_path.rglob("*")) == before


def test_backup_fills_an_empty_mount_point_without_replacing_it(tmp_path):
    mount_point = tmp_path / "disk"
    (mount_point / "lost+found").mkdir(parents=True)
    inode = mount_point.stat().st_ino
    back_up(cluster_with_logs(tmp_path / "data", (3, 3, 3)), mount_point, quiet)
    assert mount_point.stat().st_ino == inode
    assert sorted(entry.name for entry in mount_point.iterdir()) == [
        "SHA256SUMS",
        "backup.json",
        "lost+found",
        "servers",
    ]
    assert restore(mount_point, tmp_path / "new", quiet)[1] == 3
