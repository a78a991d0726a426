"""Standard streams that are closed, silent, or redirected to a full disk."""

import io
import json
import math
import sys
from pathlib import Path

import pytest

from coreto.cli import main
from coreto.cli.operate import backup_and_recovery
from coreto.cli.statuses import DONE, FAILED, INTERNAL, USAGE
from coreto.launcher.data.folder import DataFolder

FULL = Path("/dev/full")
"""Linux refuses every write to this file, as if the disk were full."""


@pytest.fixture
def folder(tmp_path):
    folder = DataFolder(tmp_path / "data")
    assert folder.take()
    folder.bootstrap_cluster(1)
    folder.release()
    return folder


def test_reset_changes_nothing_if_there_is_no_stdin_for_confirmation(folder, monkeypatch, capsys):
    monkeypatch.setattr(sys, "stdin", None)
    assert main(["reset", "--data", str(folder.path)]) == FAILED
    sys.stdin.close()
    assert "Nothing was changed" in capsys.readouterr().err


def test_confirmation_prompt_on_piped_stdin_mentions_the_yes_flag_and_has_no_timeout(folder, monkeypatch, capsys):
    limits = []
    monkeypatch.setattr(sys, "stdin", io.StringIO())
    monkeypatch.setattr(backup_and_recovery, "read_line", lambda _stream, seconds: limits.append(seconds) or "reset")
    assert main(["reset", "--data", str(folder.path), "--lang", "en"]) == DONE
    assert "(a script can use --yes):" in capsys.readouterr().err
    assert limits == [math.inf]


def test_command_runs_without_stdout(monkeypatch):
    monkeypatch.setattr(sys, "stdout", None)
    assert main(["scenario", "list"]) == DONE
    sys.stdout.close()


@pytest.mark.skipif(not FULL.exists(), reason="needs Linux")
@pytest.mark.parametrize("command", [["scenario", "list"], ["reset", "--json", "--data", "nowhere"]])
def test_output_to_a_full_disk_gives_a_clear_error(command, monkeypatch, capsys):
    monkeypatch.setattr(sys, "stdout", FULL.open("w"))
    assert main(command) == FAILED
    assert "disk is full" in capsys.readouterr().err


def json_in_ascii(monkeypatch, *arguments):
    """Run a command with --json and an output that takes only ASCII. Return its status, and what it has printed."""
    output = io.TextIOWrapper(io.BytesIO(), "ascii", "backslashreplace", write_through=True)
    monkeypatch.setattr(sys, "stdout", output)
    try:
        status = main([*arguments, "--json", "--lang", "en"])
    except SystemExit as end:
        status = end.code
    return status, json.loads(output.buffer.getvalue())


def test_json_usage_error_keeps_accented_text_when_stdout_is_ascii(monkeypatch):
    status, data = json_in_ascii(monkeypatch, "status", "--relógio")
    assert status == USAGE
    assert "--relógio" in data["error"]


def test_json_crash_report_keeps_accented_text_when_stdout_is_ascii(monkeypatch):
    def crash(_arguments):
        raise RuntimeError("relógio")

    monkeypatch.setattr("coreto.cli.parse", crash)
    monkeypatch.setattr("coreto.cli.explain", str)  # the real one writes to the log of crashes
    assert json_in_ascii(monkeypatch, "status") == (INTERNAL, {"error": "relógio", "status": INTERNAL})
