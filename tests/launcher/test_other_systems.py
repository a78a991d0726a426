"""What other systems do to folders, files and clocks."""

import errno
import os
import sqlite3
import stat
from pathlib import Path

import pytest

from coreto.cli.about.doctor import check_folder, check_versions
from coreto.journal import file as journal_file
from coreto.launcher.data.folder import DataFolder
from coreto.launcher.data.key_file import KEY_FILE, KeyFileError, key_exposure_warning, own_key, read_key
from coreto.launcher.data.own_servers import prepare_servers
from coreto.launcher.jetstream import nats_server
from coreto.launcher.offline.backup import back_up
from coreto.store.database import StoreError
from coreto.store.files import make_folder, write_whole
from coreto.store.server import ServerStore
from coreto.teaching.manual import documents
from tests.support.running import plan

pytestmark = pytest.mark.processes


def test_every_new_folder_gets_its_own_access_list(tmp_path, monkeypatch):
    """On Windows, the mode alone would give an elevated process's folder only to the administrators."""
    made_private = []
    monkeypatch.setattr("coreto.store.files.make_private", made_private.append)
    make_folder(tmp_path / "coreto-roles/running")
    assert made_private == [tmp_path / "coreto-roles", tmp_path / "coreto-roles/running"]


def test_file_manager_files_are_not_mistaken_for_servers_or_foreign_data(tmp_path):
    folder = DataFolder(tmp_path / "data")
    (folder.path / "lost+found").mkdir(parents=True)
    (folder.path / ".DS_Store").touch()
    assert folder.take()
    identities = folder.bootstrap_cluster(3)
    for name in (".DS_Store", "desktop.ini", "._s1", "notes.txt", "s1.zip"):
        (folder.path / "servers" / name).touch()
    for name in ("@eaDir", ".stfolder", "New folder"):
        (folder.path / "servers" / name).mkdir()
    assert prepare_servers(folder, plan(), pytest.fail).identities == tuple(identities)
    folder.release()
    manifest, problems = back_up(folder.path, tmp_path / "copy", lambda share: None)
    assert (sorted(server.name for server in manifest.servers), problems) == (["s1", "s2", "s3"], [])


@pytest.mark.skipif(os.name != "posix", reason="Windows has no modes")
@pytest.mark.parametrize("refusal", [None, errno.ENOTSUP])
def test_key_on_a_disk_without_permissions_keeps_working_with_a_warning(tmp_path, monkeypatch, refusal):
    key = own_key(tmp_path)
    (tmp_path / KEY_FILE).chmod(0o644)
    with pytest.raises(KeyFileError, match="chmod 600"):
        read_key(tmp_path)
    assert not key_exposure_warning(tmp_path)

    def chmod(*_arguments):
        if refusal:
            raise OSError(refusal, "not supported")

    real = Path.stat
    monkeypatch.setattr(Path, "chmod", chmod)
    monkeypatch.setattr(
        Path, "stat", lambda path, **how: os.stat_result((real(path, **how)[0] | 0o777, *real(path, **how)[1:]))
    )
    assert own_key(tmp_path) == key
    assert "does not support file permissions" in key_exposure_warning(tmp_path)
    assert next(check_folder(tmp_path)).level != "ok"


def test_file_can_be_written_on_a_filesystem_without_directory_fsync(tmp_path, monkeypatch):
    def fsync(handle):
        if stat.S_ISDIR(os.fstat(handle).st_mode):
            raise OSError(errno.EINVAL, "invalid")

    monkeypatch.setattr(os, "fsync", fsync)
    write_whole(tmp_path / "file", b"kept")
    assert (tmp_path / "file").read_bytes() == b"kept"


def test_outdated_sqlite_gives_a_version_error_instead_of_a_corruption_error(tmp_path, monkeypatch):
    monkeypatch.setattr(sqlite3, "sqlite_version_info", (3, 31, 1))
    assert "SQLite 3.33" in next(check_versions()).advice
    with pytest.raises(StoreError, match=r"needs 3\.33"):
        ServerStore(tmp_path)


@pytest.mark.parametrize("grows", [False, True])
def test_journal_file_over_the_size_limit_is_refused(tmp_path, monkeypatch, grows):
    path = tmp_path / "run.jsonl"
    path.write_bytes(b'{"journal":"coreto","version":1,"program":"1","command":"up","started":1}' + b"\n" * 200)
    assert journal_file.read_journal(path)[1] == []
    monkeypatch.setattr(journal_file, "READ_BYTES_MAX", 200)
    if grows:
        monkeypatch.setattr(Path, "stat", lambda _path, **_how: os.stat_result((0,) * 10))
    with pytest.raises(journal_file.JournalError, match="is larger than"):
        journal_file.read_journal(path)


@pytest.mark.skipif(os.name != "posix", reason="the folders are those of Debian and Homebrew")
def test_debian_nats_server_is_found_without_sbin_in_the_path(monkeypatch):
    monkeypatch.setenv("PATH", "/usr/bin:/bin")
    program = "/usr/sbin/nats-server"
    monkeypatch.setattr(os.path, "exists", lambda path: path == program)
    monkeypatch.setattr(os, "access", lambda path, _mode: path == program)
    assert nats_server.find_program() == program


@pytest.mark.parametrize("language", ["en", "pt"])
def test_manual_explains_how_to_run_a_download_that_the_system_blocks(language):
    page = documents()[f"{language}/running.md"].decode()
    assert [cure for cure in ("chmod +x", "com.apple.quarantine") if cure not in page] == []


def test_no_workflow_uses_a_deprecated_runner():
    workflows = list(Path(__file__).parents[2].glob(".github/workflows/*.yml"))
    assert workflows
    assert [path.name for path in workflows if "ubuntu-22.04" in path.read_text("utf-8")] == []
