"""Two machines use one folder, and don't see each other's locks."""

import errno
import os
import shutil
import sqlite3
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from unittest import mock

import pytest

from coreto.launcher.data import folder_lease
from coreto.launcher.data.folder import DataFolder
from coreto.launcher.data.folder_lease import FolderLease, PendingTakeoverError
from coreto.store import lease_file
from coreto.store.database import DiskError, StoreError, TakenOverError, open_database, transaction
from coreto.store.files import replace_by_copy
from coreto.store.lease_file import Lease, load_lease
from coreto.store.server import ServerStore
from tests.support.ports import free_base_port
from tests.support.program import COMMAND, END_SECONDS, environment
from tests.support.tools import needs

pytestmark = pytest.mark.processes

RELEASED_LEASE = Path(__file__).parents[1] / "compatibility/files/lease-1"


@pytest.fixture
def become(monkeypatch):
    """Returns a function that makes this process act as another machine. All waits are short."""

    held_by_machine = {}

    def become(machine):
        monkeypatch.setattr("socket.gethostname", lambda: machine)
        for module in (folder_lease, lease_file):
            monkeypatch.setattr(module, "held_leases", held_by_machine.setdefault(machine, {}))
            monkeypatch.setattr(module, "lock_table", lambda _folder: machine)

    monkeypatch.setattr(folder_lease, "WATCH_SECONDS", 0.01)
    monkeypatch.setattr(folder_lease, "SETTLE_SECONDS", 0.02)
    monkeypatch.setattr(lease_file, "CONFIRMED_SECONDS", 0.01)
    become("lab01")
    return become


@pytest.fixture
def asleep(tmp_path, monkeypatch, become):
    """The lease of a machine that has stopped beating, with a database open."""
    monkeypatch.setattr(folder_lease, "BEAT_SECONDS", 3600)
    monkeypatch.setattr(folder_lease, "SILENCE_SECONDS", 0.05)
    lease = FolderLease(tmp_path / "server.lock.lease")
    assert lease.take()
    connection = open_database(tmp_path / "server.db", ["CREATE TABLE rows (text)"])
    yield lease, connection
    lease.release()
    sqlite3.Connection.close(connection)


def test_newcomer_is_refused_with_the_live_holders_name_and_changes_nothing(tmp_path, monkeypatch, become):
    monkeypatch.setattr(folder_lease, "BEAT_SECONDS", 0.01)
    holder = DataFolder(tmp_path)
    assert holder.take()
    holder.control.write_text('{"address": 1, "token": 2, "pid": 3}')
    token = load_lease(tmp_path / "lock.lease").token
    become("lab02")
    monkeypatch.setattr("coreto.launcher.data.folder_lock.try_lock", lambda _file: True)
    newcomer = DataFolder(tmp_path)
    assert not newcomer.take()
    assert newcomer.in_use_elsewhere() == "lab01"
    assert holder.control.exists()
    assert load_lease(tmp_path / "lock.lease").token == token
    holder.release()
    assert newcomer.take()
    newcomer.release()


def test_folder_starts_while_the_mount_still_lists_the_former_holders_control_file(tmp_path, monkeypatch):
    folder, is_file = DataFolder(tmp_path), Path.is_file
    monkeypatch.setattr(Path, "is_file", lambda path: path == folder.control or is_file(path))
    assert folder.take()
    folder.release()


def test_restart_after_a_crash_on_the_same_mount_does_not_wait(tmp_path, asleep, monkeypatch):
    monkeypatch.setattr(folder_lease, "_sleep", lambda _seconds: pytest.fail("it waits"))
    restarted = FolderLease(tmp_path / "server.lock.lease")
    assert restarted.take()
    restarted.release()


@pytest.mark.parametrize("has_newcomer_left", [False, True])
def test_holder_that_wakes_up_after_a_takeover_writes_nothing_more(tmp_path, asleep, become, has_newcomer_left):
    _lease, connection = asleep
    with transaction(connection):
        connection.execute("INSERT INTO rows VALUES ('acknowledged')")
    become("lab02")
    newcomer = FolderLease(tmp_path / "server.lock.lease")
    assert newcomer.take()
    if has_newcomer_left:
        newcomer.release()
    become("lab01")
    files = {file: file.read_bytes() for file in tmp_path.glob("server.db*")}
    with pytest.raises(TakenOverError, match="lab02"), transaction(connection):
        connection.execute("INSERT INTO rows VALUES ('late')")
    connection.close()
    assert {file: file.read_bytes() for file in tmp_path.glob("server.db*")} == files
    if not has_newcomer_left:
        with pytest.raises(StoreError, match="lab02"):  # nor does a role that it restarts
            open_database(tmp_path / "other.db", [])
        newcomer.release()


DATA_FILES = ["reference/reference.db", "servers/s1/server.db", "servers/s1/server.db-wal"]
STREAM_FILE = "servers/stream/n1/jetstream/$G/streams/chat/msgs/1.blk"


@pytest.mark.skipif(os.name == "nt", reason="Windows can't replace an open file")
@pytest.mark.parametrize(
    ("lock", "name", "is_covered"),
    [
        *(("lock", name, True) for name in (*DATA_FILES, STREAM_FILE)),
        ("server.lock", "server.db", True),
        ("server.lock", "reference.db", False),
    ],
)
def test_late_write_of_the_former_holder_misses_the_file(tmp_path, monkeypatch, become, lock, name, is_covered):
    monkeypatch.setattr(folder_lease, "SILENCE_SECONDS", 0.05)
    (tmp_path / f"{lock}.lease").write_bytes(Lease(1, "former", "lab02", "lab02").encode())
    file = tmp_path / name
    file.parent.mkdir(parents=True, exist_ok=True)
    file.with_name("server.db").touch()
    file.write_bytes(b"good")
    newcomer = FolderLease(tmp_path / f"{lock}.lease")
    with file.open("rb+") as former_holder:
        assert newcomer.take()
        former_holder.write(b"late")
    newcomer.release()
    assert file.read_bytes() == (b"good" if is_covered else b"late")


@needs("sshfs")
@pytest.mark.skipif(not os.access("/dev/fuse", os.W_OK) or os.getuid() != 0, reason="mounting needs root and FUSE")
def test_copy_includes_what_was_written_since_sshfs_saw_the_size(tmp_path):
    from tests.networks.mishaps.imperfect_machines import mounted  # only for Linux

    file = tmp_path / "share/server.db-wal"
    file.parent.mkdir()
    file.write_bytes(b"early")
    with mounted(file.parent, tmp_path / "home"):
        seen_from_here = tmp_path / "home" / file.name
        assert seen_from_here.stat().st_size == len(b"early")
        file.write_bytes(b"early, late")
        replace_by_copy(seen_from_here)
    assert file.read_bytes() == b"early, late"


def test_takeover_on_a_full_disk_stays_pending_and_leaves_the_data_alone(tmp_path, asleep, become):
    become("lab02")
    files = {file: file.stat().st_ino for file in tmp_path.iterdir()}
    newcomer = FolderLease(tmp_path / "server.lock.lease")
    with mock.patch("shutil.copyfile", side_effect=OSError(errno.ENOSPC, "No space left")):
        for _attempt in range(2):  # the second finds this machine's lease, and must not take it for a local crash
            with pytest.raises(PendingTakeoverError, match="No space left"):
                newcomer.take()
            newcomer.release()
    assert {file: file.stat().st_ino for file in tmp_path.iterdir()} == files
    assert newcomer.take()
    assert (tmp_path / "server.db").stat().st_ino != files[tmp_path / "server.db"]
    assert load_lease(tmp_path / "server.lock.lease").locks == "lab02"  # so a local crash restarts at once
    newcomer.release()


def test_holder_recognises_its_lease_after_a_remount_and_a_new_host_name(tmp_path, asleep, monkeypatch):
    monkeypatch.setattr("socket.gethostname", lambda: "renamed")
    monkeypatch.setattr(lease_file, "lock_table", lambda _folder: "remounted")
    with closing(open_database(tmp_path / "other.db", ["CREATE TABLE rows (text)"])) as restarted:
        assert restarted.execute("SELECT * FROM rows").fetchall() == []


def test_holder_that_finds_another_token_ends_its_program(tmp_path, asleep):
    lease, _connection = asleep
    with mock.patch.object(folder_lease.signals, "fail") as fail:
        lease._beat()
        assert not fail.called
        (tmp_path / "server.lock.lease").write_bytes(Lease(1, "newcomer", "lab02", "lab02").encode())
        lease._beat()
    assert "lab02" in str(fail.call_args.args[0])


def test_commit_during_which_the_folder_is_taken_over_is_not_acknowledged(tmp_path, asleep, become):
    _lease, connection = asleep
    newcomer = FolderLease(tmp_path / "server.lock.lease")

    def stall(statement):
        if statement == "COMMIT":
            become("lab02")
            newcomer.take()

    connection.set_trace_callback(stall)
    with pytest.raises(TakenOverError), transaction(connection):
        connection.execute("INSERT INTO rows VALUES ('late')")
    newcomer.release()


def failing_reads(number):
    return mock.patch.object(Path, "open", side_effect=OSError(number, "the mount is reconnecting"))


def test_newcomer_that_fails_to_read_the_lease_leaves_it_alone(tmp_path, asleep, become):
    become("lab02")
    with failing_reads(errno.EIO), pytest.raises(OSError, match="the mount"):
        FolderLease(tmp_path / "server.lock.lease").take()
    assert load_lease(tmp_path / "server.lock.lease").machine == "lab01"


@pytest.mark.parametrize("number", [errno.EMFILE, errno.EACCES], ids=["crowd", "virus scanner"])
def test_holder_keeps_writing_while_it_cannot_open_the_lease(asleep, monkeypatch, number):
    _lease, connection = asleep
    monkeypatch.setattr(lease_file, "CONFIRMED_SECONDS", 0)
    with failing_reads(number), transaction(connection):
        connection.execute("INSERT INTO rows VALUES ('later')")
    assert connection.execute("SELECT text FROM rows").fetchall() == [("later",)]


def test_server_outlasts_a_failing_mount_while_idle_and_can_be_restarted_after_it(tmp_path, monkeypatch, become):
    monkeypatch.setattr(lease_file, "CONFIRMED_SECONDS", 0)
    lease = FolderLease(tmp_path / "server.lock.lease")
    assert lease.take()
    store = ServerStore(tmp_path)
    with failing_reads(errno.EIO):
        store.check_files()
        store.close()
    with ThreadPoolExecutor() as restarted_role:
        restarted_role.submit(lambda: ServerStore(tmp_path).close()).result()
    lease.release()


def test_holder_that_fails_to_read_its_lease_does_not_take_the_folder_back(tmp_path, asleep, become):
    lease, connection = asleep
    become("lab02")
    newcomer = FolderLease(tmp_path / "server.lock.lease")
    assert newcomer.take()

    with failing_reads(errno.EIO):
        lease._beat()
        with pytest.raises(DiskError, match="the mount"), transaction(connection):
            connection.execute("INSERT INTO rows VALUES ('late')")
        lease.release()
    assert load_lease(tmp_path / "server.lock.lease").machine == "lab02"
    with pytest.raises(TakenOverError):
        connection.require_folder()
    newcomer.release()


def test_deleted_lease_file_does_not_stop_its_holder(tmp_path, asleep):
    _lease, connection = asleep
    (tmp_path / "server.lock.lease").unlink()
    with transaction(connection):
        connection.execute("INSERT INTO rows VALUES ('later')")
    assert connection.execute("SELECT text FROM rows").fetchall() == [("later",)]


def test_lease_of_format_1_is_read_and_written_unchanged(tmp_path):
    lease = load_lease(Path(shutil.copy(RELEASED_LEASE, tmp_path)))
    assert lease == Lease(7, "ab" * 16, "disk", "lab-01")
    assert lease.encode() == RELEASED_LEASE.read_bytes()


def test_file_that_a_viewer_has_open_gets_advice_to_close_that_program(tmp_path, monkeypatch):
    monkeypatch.setattr("coreto.store.database.BUSY_SECONDS", 0.01)
    open_database(tmp_path / "server.db", ["CREATE TABLE rows (text)"]).close()
    with closing(sqlite3.connect(tmp_path / "server.db")) as viewer:
        viewer.execute("SELECT * FROM rows").fetchall()
        with pytest.raises(StoreError, match="open in another program"):
            open_database(tmp_path / "server.db", [])


def test_replaced_program_ends_with_an_ordinary_error(tmp_path):
    flags = ["--data", tmp_path, "--no-repl", "--no-page", "--ready-json", "--base-port", str(free_base_port())]
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen([*COMMAND, "up", *flags, "--lang", "en"], env=environment(), **streams) as process:
        try:
            assert "ready" in process.stdout.readline()
            with (tmp_path / "lock.lease").open("rb+") as lease:
                lease.write(Lease(0, "newcomer", "unknown", "lab-02").encode())
            _output, errors = process.communicate(timeout=END_SECONDS)
        finally:
            process.kill()
    assert (process.returncode, "lab-02 took over" in errors) == (1, True), errors
