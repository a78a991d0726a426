"""No damage in a backup is restored silently, and none hides an intact copy."""

import random
import shutil
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from coreto.core.chat.tables import TABLES
from coreto.launcher.data.folder import FolderError
from coreto.launcher.offline.backup import back_up, read_manifest, restore
from coreto.launcher.offline.locked_folder import OfflineFolder
from coreto.launcher.offline.recovery import recover, survivor
from coreto.store.server import FILE_NAME, opened

ARCHIVE = Path(__file__).parents[1] / "compatibility/files/data-format-11.tar.xz"
MANY = pytest.mark.nightly("more flips of the same kind")


def quiet(_share):
    """Ignore the progress."""


@pytest.fixture
def data(tmp_path):
    shutil.unpack_archive(ARCHIVE, tmp_path / "archive")
    return next((tmp_path / "archive").rglob("s3/server.db")).parents[2]


@pytest.fixture
def backup(data, tmp_path):
    back_up(data, tmp_path / "backup", quiet)
    return tmp_path / "backup"


def best_file(backup):
    return backup / "servers" / read_manifest(backup).best.folder / FILE_NAME


def flipped(content, bit):
    changed = bytearray(content)
    changed[bit // 8] ^= 1 << bit % 8
    return changed


def damage_table(file):
    with closing(sqlite3.connect(file)) as database, database:
        assert database.execute("UPDATE messages SET position = position + 1 WHERE seq = 1").rowcount


def tables_of(data):
    """Return the checkpoint and the derived rows of a cluster's last server."""
    with opened(data / "servers/s3") as store:
        rows = {table: store.tables.scan(table, (), (), (), 10**6, False) for table in TABLES}
        return store.begin_incarnation().checkpoint, rows


def restored(backup):
    """Return the length of the restored log, its tables, and the notices."""
    target, notices = backup.with_name("new"), []
    _servers, last = restore(backup, target, quiet, notices.append)
    tables = tables_of(target)
    shutil.rmtree(target)
    return last, tables, " ".join(notices)


@pytest.mark.parametrize("count", [10, pytest.param(300, marks=MANY)])
def test_flipped_bit_in_one_copy_is_reported_and_another_copy_is_restored(backup, count):
    *expected, no_notices = restored(backup)
    assert not no_notices
    file = best_file(backup)
    content = file.read_bytes()
    used_bits = [bit for bit in range(8 * len(content)) if content[bit // 8]]
    chance = random.Random(count)
    for bit in [*chance.sample(used_bits, count), *chance.sample(range(8 * len(content)), count // 3)]:
        file.write_bytes(flipped(content, bit))
        *result, notices = restored(backup)
        assert result == expected, bit
        assert str(file) in notices, bit


@pytest.mark.parametrize("name", ["backup.json", "SHA256SUMS"])
@pytest.mark.parametrize("step", [797, pytest.param(19, marks=MANY)])
def test_flipped_bit_beside_the_copies_does_not_change_what_is_restored(backup, step, name):
    *expected, _notices = restored(backup)
    content = (backup / name).read_bytes()
    format_bit = 8 * content.index(b"1") + 1
    for bit in [format_bit, *range(0, 8 * len(content), step)]:
        (backup / name).write_bytes(flipped(content, bit))
        assert list(restored(backup)[:2]) == expected, bit


def test_damaged_manifest_with_a_minority_of_copies_warns_about_lost_messages(backup):
    (backup / "backup.json").write_bytes(b"")
    for name in ("s1", "s2"):
        (backup / "servers" / name / FILE_NAME).write_bytes(b"\0" * 9000)
    notices = restored(backup)[2]
    assert "found without it: s3." in notices
    assert "Acknowledged messages may be missing" in notices


def test_damaged_table_in_a_backup_without_checksums_is_found(backup):
    (backup / "SHA256SUMS").unlink()
    *expected, no_notices = restored(backup)
    damage_table(best_file(backup))
    *result, notices = restored(backup)
    assert (result, no_notices) == (expected, "")
    assert str(best_file(backup)) in notices


def test_tables_are_rebuilt_if_every_copy_has_damaged_ones(backup):
    expected_last, (checkpoint, _rows), _notices = restored(backup)
    for file in backup.rglob(FILE_NAME):
        damage_table(file)
    last, tables, notices = restored(backup)
    assert checkpoint
    assert (last, tables) == (expected_last, (0, {table: [] for table in TABLES}))
    assert "its log is intact" in notices


def test_recovery_does_not_spread_a_damaged_table(data):
    damage_table(data / "servers/s1" / FILE_NAME)
    with OfflineFolder(data) as offline:
        recover(offline, survivor(offline, "s1").chosen, quiet)
    assert tables_of(data) == (0, {table: [] for table in TABLES})


@pytest.mark.processes
@pytest.mark.parametrize("exists", [True, False])
def test_backup_after_a_killed_one_succeeds_and_deletes_only_the_leftover(data, tmp_path, exists):
    target = tmp_path / "disk/copy"
    users_folder = tmp_path / "disk/.copy-20260101"
    users_folder.mkdir(parents=True)
    if exists:
        target.mkdir()
    code = "import os, sys, pathlib; from coreto.launcher.offline.backup import back_up; "
    code += "back_up(*map(pathlib.Path, sys.argv[1:]), lambda share: os._exit(9))"
    assert subprocess.run([sys.executable, "-c", code, data, target], check=False).returncode == 9
    assert len(list(tmp_path.rglob(".copy-*"))) == 2
    back_up(data, target, quiet)
    assert list(tmp_path.rglob(".copy-*")) == [users_folder]


def test_backup_whose_temporary_folder_was_deleted_by_another_one_fails(data, tmp_path):
    def delete_staging(_share):
        for mark in tmp_path.glob(".copy-*/.unfinished"):
            mark.unlink()

    with pytest.raises(FolderError, match="cannot be used"):
        back_up(data, tmp_path / "copy", delete_staging)
    assert not (tmp_path / "copy").exists()


@pytest.mark.parametrize(
    ("old", "new"), [(b"\n", b"\r\n"), (b"  ", b"\t"), (b'"format"', b'"note": "week 3", "format"')], ids=repr
)
def test_manifest_with_another_layout_is_not_called_damaged(backup, old, new):
    expected, manifest = restored(backup), read_manifest(backup)
    file = backup / "backup.json"
    file.write_bytes(file.read_bytes().replace(old, new))
    assert read_manifest(backup) == manifest
    assert restored(backup) == expected
