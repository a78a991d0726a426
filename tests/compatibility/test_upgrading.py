"""Only a start changes the format of a data folder, and it keeps a backup that the older program can restore."""

import shutil
import sqlite3
from contextlib import closing
from types import SimpleNamespace

import pytest

from coreto.cli import main
from coreto.launcher.offline import backup
from coreto.launcher.offline.backup import read_manifest
from coreto.launcher.offline.upgrade import upgrade
from coreto.store.database import StoreError
from coreto.store.server import FORMAT, ServerStore
from tests.compatibility.released_files import unpacked

FOLDERS = {"data": 2, "data-048bf916": 6, "data-format-7-early": 7, "data-4b4d2ac1": 7}


def content(file):
    """Return the number of the format, and every table with its rows."""
    with closing(sqlite3.connect(file)) as connection:
        return connection.execute("PRAGMA user_version").fetchone()[0], list(connection.iterdump())


def contents(folder):
    return {path.parent.name: content(path) for path in folder.glob("servers/s*/server.db")}


def formats(folder):
    return {number for number, _rows in contents(folder).values()}


def upgraded(folder):
    said = []
    upgrade(folder, said.append)
    return said


@pytest.fixture
def data(tmp_path):
    return unpacked("data-048bf916", tmp_path)


@pytest.mark.parametrize("name", FOLDERS)
def test_backup_of_an_old_data_folder_does_not_upgrade_its_format(name, tmp_path):
    before = contents(unpacked(name, tmp_path / "untouched"))
    data = unpacked(name, tmp_path)
    assert main(["backup", str(tmp_path / "copy"), "--data", str(data)]) == 0
    assert contents(data) == contents(tmp_path / "copy") == before
    assert formats(data) == {FOLDERS[name]}


@pytest.mark.parametrize(
    "command", ["erase nowhere --yes", "erase ofensa", "reset s1", "reset s1 s2 --yes", "recover --new-cluster"]
)
def test_refused_or_unconfirmed_command_does_not_upgrade_the_data_format(data, command, monkeypatch):
    monkeypatch.setattr("sys.stdin.readline", lambda: "no")
    assert main([*command.split(), "--data", str(data)]) == 1
    assert formats(data) == {6}


def test_recovery_keeps_the_old_files_in_their_format(data):
    assert main(["recover", "--new-cluster", "--yes", "--data", str(data)]) == 0
    assert (formats(data), content(data / "servers.old-1/s1/server.db")[0]) == ({FORMAT}, 6)


@pytest.mark.parametrize("name", FOLDERS)
def test_upgrade_backs_up_the_most_up_to_date_server_and_prints_one_notice(name, tmp_path):
    before = contents(unpacked(name, tmp_path / "untouched"))
    data = unpacked(name, tmp_path)
    (said,) = upgraded(data)
    kept = data / f"before-upgrade-{FOLDERS[name]}"
    assert f'coreto restore "{kept}" --new-cluster' in said
    best = read_manifest(kept).best.folder
    assert contents(kept) == {best: before[best]}
    assert formats(data) == {FORMAT}
    assert upgraded(data) == []


def test_standalone_server_keeps_its_upgrade_backup_until_it_is_wiped(data, tmp_path):
    alone = shutil.copytree(data / "servers/s1", tmp_path / "alone")
    assert len(upgraded(alone)) == 1
    assert read_manifest(alone / "before-upgrade-6").single
    assert main(["reset", "--yes", "--data", str(alone)]) == 0
    assert list(alone.rglob("server.db")) == []


def test_interrupted_upgrade_resumes_and_keeps_its_backup(data, tmp_path):
    old = shutil.copytree(data / "servers/s2", tmp_path / "s2")
    upgraded(data)
    kept = contents(data / "before-upgrade-6")
    shutil.copytree(old, data / "servers/s2", dirs_exist_ok=True)
    assert upgraded(data) == []
    assert (formats(data), contents(data / "before-upgrade-6")) == ({FORMAT}, kept)


def test_nothing_is_upgraded_if_the_backup_cannot_be_written(data, monkeypatch):
    def full(*_arguments):
        raise StoreError("full")

    monkeypatch.setattr(backup, "copy_file", full)
    with pytest.raises(StoreError):
        upgraded(data)
    assert (formats(data), list(data.glob("*before*"))) == ({6}, [])


@pytest.mark.parametrize("command", ["erase ofensa", "reset"])
def test_upgrade_backup_does_not_keep_erased_text(data, command, monkeypatch):
    upgraded(data)
    terminal = SimpleNamespace(isatty=lambda: True, readline=lambda: command.split()[0])
    monkeypatch.setattr("sys.stdin", terminal)
    assert main([*command.split(), "--data", str(data)]) == 0
    assert [file for file in data.rglob("*") if file.is_file() and b"ofensa" in file.read_bytes()] == []


@pytest.mark.parametrize("name", [*FOLDERS, "data-format-7", "data-format-8"])
def test_every_upgraded_file_has_the_schema_of_a_new_one(name, tmp_path):
    def schema(folder):
        ServerStore(folder).close()
        with closing(sqlite3.connect(folder / "server.db")) as connection:
            return sorted(connection.execute("SELECT name, sql FROM sqlite_schema"))

    assert schema(unpacked(name, tmp_path) / "servers/s1") == schema(tmp_path / "new")
