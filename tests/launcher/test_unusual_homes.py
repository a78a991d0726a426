"""Homes on a network, and full ones."""

import errno
from pathlib import Path

import pytest

from coreto.cli.about.doctor import FAIL, check_folder
from coreto.launcher.data.folder import DataFolder, FolderError
from coreto.launcher.monitoring.host_monitor import HostMonitor
from coreto.prompt.input_history import typed_history
from coreto.store.copies import sqlite_uri


def test_startup_and_doctor_report_a_disk_without_locking(tmp_path, monkeypatch):
    def refuse(*_):
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr("fcntl.flock", refuse)
    with pytest.raises(FolderError, match="cannot lock files"):
        DataFolder(tmp_path).take()
    (finding,) = check_folder(tmp_path)
    assert (finding.level, "cannot lock files" in finding.found) == (FAIL, True)


@pytest.mark.parametrize(
    ("usual", "uri"),
    [
        ("file://lab/ana/a%20b.db", "file:////lab/ana/a%20b.db"),
        ("file:///C:/ana/a.db", "file:///C:/ana/a.db"),
        ("file:///ana/a%3F.db", "file:///ana/a%3F.db"),
    ],
)
def test_uri_for_sqlite_has_no_host(usual, uri):
    assert sqlite_uri(usual) == uri


def test_unwritable_history_file_causes_only_one_warning(tmp_path):
    (tmp_path / "history").mkdir()
    warnings = []
    history = typed_history(tmp_path / "history", warnings.append)
    for line in ("um", "dois"):
        history.append_string(line)
    assert (len(warnings), history.get_strings()) == (1, ["um", "dois"])


def test_disk_full_warning_shows_the_latest_free_space():
    free = [0, 35 * 2**20]
    around = HostMonitor("cluster", Path(), "127.0.0.1", follows=False, find_free=lambda _: free.pop())
    for now in (1.0, 3.0):
        around.poll(now)
    assert around.warnings["disk"].free == 0


def test_history_replaces_invalid_bytes_and_joins_surrogate_pairs(tmp_path):
    history = typed_history(tmp_path / "history", print)
    history.store_string("caf\udce9")
    history.store_string("\ud83d\udc4b")
    assert list(history.load_history_strings()) == ["👋", "caf?"]
