"""Groups of threads, and the log of crashes."""

import sys
import threading

import pytest

from coreto.net import crash_log
from coreto.net.crash_log import explain
from coreto.net.threads import ThreadError, ThreadGroup

pytestmark = pytest.mark.processes


@pytest.fixture
def log(tmp_path, monkeypatch):
    file = tmp_path / "logs" / "crashes.log"
    monkeypatch.setattr(crash_log, "_find_file", lambda: file)
    return file


def fail_with(secret):
    try:
        {}[secret]
    except KeyError as error:
        raise ExceptionGroup(secret, [FileNotFoundError(2, secret, secret)]) from error


def test_closed_group_has_stopped_and_joined_its_threads():
    released, late = threading.Event(), []
    with ThreadGroup() as group:
        group.start("waiting", released.wait, released.set)
        group.repeat("repeating", 0.001, list)
        group.after("timer", 600, lambda: late.append(True))
        assert not group.join(0.01)
    assert not group.is_alive()
    assert late == []


@pytest.mark.expects_crash("FileNotFoundError")
def test_crash_report_has_the_log_path_and_every_cause_but_no_user_data(log):
    failures, secret = [], "a private message"
    with ThreadGroup(failures.append) as group:
        group.start("clumsy", lambda: fail_with(secret))
    assert str(*failures).endswith(str(log))
    saved = log.read_text("utf-8")
    assert all(word in saved for word in ("coreto-clumsy", "in fail_with", "KeyError", "FileNotFoundError", "Python 3"))
    assert secret not in saved


@pytest.mark.expects_crash("ValueError")
def test_log_keeps_two_files_of_limited_size(log, monkeypatch):
    monkeypatch.setattr(crash_log, "FILE_BYTES_MAX", 2000)
    for _ in range(50):
        explain(ValueError())
    assert [file.stat().st_size < 2100 for file in log.parent.iterdir()] == [True, True]


@pytest.mark.expects_crash("ValueError")
def test_crash_message_says_that_the_log_file_could_not_be_saved(log):
    log.parent.touch()
    sentence = str(explain(ValueError()))
    assert "ValueError" in sentence
    assert "could not be saved" in sentence


@pytest.mark.expects_crash("PermissionError")
def test_system_failure_is_not_reported_as_a_bug(log):
    failure = ThreadError("s1", PermissionError(13, "Permission denied", "notes"))
    assert "The system refused an operation (notes: Permission denied)" in str(failure)


@pytest.mark.expects_crash("ValueError")
def test_log_that_cannot_be_renamed_prints_no_traceback(log, monkeypatch, capsys):
    explain(ValueError())
    monkeypatch.setattr(crash_log, "FILE_BYTES_MAX", 1)
    log.with_name("crashes.log.1").mkdir()
    assert "could not be saved" in str(explain(ValueError()))
    assert capsys.readouterr().err == ""


@pytest.mark.expects_crash("SystemExit")
def test_thread_that_raises_system_exit_is_reported_to_its_owner(log):
    failures = []
    with ThreadGroup(failures.append) as group:
        group.start("leaving", sys.exit)
    assert "The thread leaving has failed" in str(*failures)
