"""The folders of the one-file program are deleted only if no program uses them."""

import os
import subprocess
import sys
import time

import pytest

from coreto.launcher.program import unpacked
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

HOLDER = """
import sys
from pathlib import Path
from coreto.launcher.program.unpacked import hold
hold(Path(sys.argv[1]))
print("held", flush=True)
sys.stdin.read()
"""
SHORT_COMMAND = """
import sys, threading
from coreto.launcher.program import unpacked
remove = unpacked._remove
unpacked._remove = lambda folder: (threading.main_thread().join(), remove(folder))
sys._MEIPASS = sys.argv[1]
unpacked.manage_unpacked_folder()
"""
"""A one-file program whose command ends before the deletion has begun."""


@pytest.fixture
def left_behind(tmp_path):
    """A folder whose program was killed."""
    folder = tmp_path / "_MEIours"
    (folder / "python").mkdir(parents=True)
    (folder / "python" / "zlib.so").write_bytes(b"code")
    (folder / "inside").symlink_to(folder / "python", target_is_directory=True)
    (folder / unpacked.LOCK).touch()
    (folder / unpacked.HELD).touch()
    return folder


def test_folder_of_a_killed_program_is_deleted(left_behind, tmp_path):
    assert unpacked.sweep(tmp_path) == [left_behind]
    assert list(tmp_path.iterdir()) == []


def test_short_lived_command_finishes_deleting_leftover_temp_folders_before_it_exits(left_behind, tmp_path):
    own = tmp_path / "_MEIshort"
    own.mkdir()
    (own / unpacked.LOCK).touch()
    subprocess.run([sys.executable, "-c", SHORT_COMMAND, own], check=True)
    assert list(tmp_path.iterdir()) == [own]


@pytest.mark.skipif(sys.platform == "win32", reason="only other systems have a cleaner that respects this lock")
def test_temp_file_cleaner_cannot_lock_the_folder_of_a_running_program(left_behind):
    lock_folder = "import fcntl, os, sys; fcntl.flock(os.open(sys.argv[1], os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)"
    with subprocess.Popen(
        [sys.executable, "-c", HOLDER, left_behind], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as owner:
        assert owner.stdout.readline() == b"held\n"
        cleaner = subprocess.run([sys.executable, "-c", lock_folder, left_behind], capture_output=True, check=False)
        owner.kill()
    assert b"BlockingIOError" in cleaner.stderr


def test_folder_of_a_running_program_is_kept(left_behind, tmp_path):
    with subprocess.Popen(
        [sys.executable, "-c", HOLDER, left_behind], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as owner:
        assert owner.stdout is not None
        assert owner.stdout.readline() == b"held\n"
        assert unpacked.sweep(tmp_path) == []
        assert (left_behind / "python" / "zlib.so").exists()
        owner.kill()
    assert unpacked.sweep(tmp_path) == [left_behind]


@pytest.mark.parametrize("name", ["_MEIother", "other"])
def test_folders_of_other_programs_are_not_removed(tmp_path, name):
    folder = tmp_path / name
    folder.mkdir()
    (folder / "file").touch()
    assert unpacked.sweep(tmp_path) == []
    assert (folder / "file").exists()


def test_symbolic_link_to_our_folder_is_not_followed(left_behind, tmp_path):
    place = tmp_path / "elsewhere"
    place.mkdir()
    (place / "_MEIlink").symlink_to(left_behind, target_is_directory=True)
    assert unpacked.sweep(place) == []
    assert (left_behind / unpacked.LOCK).exists()


def test_half_unpacked_folder_is_deleted_after_a_while(left_behind, tmp_path):
    (left_behind / unpacked.HELD).unlink()
    assert unpacked.sweep(tmp_path) == []
    long_ago = time.time() - 2 * unpacked.UNPACK_SECONDS
    os.utime(left_behind, (long_ago, long_ago))
    assert unpacked.sweep(tmp_path) == [left_behind]


def test_leftover_temp_folders_are_deleted_only_by_the_single_file_executable(monkeypatch, tmp_path):
    for folder in ("", str(tmp_path / "_internal")):
        monkeypatch.setattr(sys, "_MEIPASS", folder, raising=False)
        unpacked.manage_unpacked_folder()
    assert list(tmp_path.iterdir()) == []


@pytest.mark.skipif(sys.platform != "linux", reason="asks the system for processes the Linux way")
def test_program_exits_when_the_process_that_unpacked_it_is_killed(tmp_path):
    """Three processes: this test, a stand-in for the boot program, and the program."""
    program = """
import sys, pathlib
sys._MEIPASS = sys.argv[1]
from coreto.launcher.program.signals import install
from coreto.launcher.program.stop_request import StoppableEvent, StopRequested
from coreto.launcher.program.unpacked import manage_unpacked_folder
install()
manage_unpacked_folder()
try:
    pathlib.Path(sys.argv[1], "runs").touch()
    StoppableEvent().wait(60)
except StopRequested:
    pathlib.Path(sys.argv[1], "stopped").touch()
"""
    boot = "import subprocess, sys; subprocess.run([sys.executable, '-c', *sys.argv[1:]])"
    folder = tmp_path / "_MEIours"
    folder.mkdir()
    (folder / unpacked.LOCK).touch()
    with subprocess.Popen([sys.executable, "-c", boot, program, str(folder)]) as parent:
        wait_until((folder / "runs").exists, "the program runs")
        parent.kill()
    wait_until((folder / "stopped").exists, "the program stops")
