"""Standard streams that are closed, or redirected to a full disk."""

import sys
from pathlib import Path

import pytest

from coreto.cli import main
from coreto.cli.statuses import DONE, FAILED
from coreto.launcher.data.folder import DataFolder

FULL = Path("/dev/full")
"""Linux refuses every write to this file, as if the disk were full."""


def test_question_without_an_input_is_not_answered(tmp_path, monkeypatch, capsys):
    folder = DataFolder(tmp_path / "data")
    assert folder.take()
    folder.bootstrap_cluster(1)
    folder.release()
    monkeypatch.setattr(sys, "stdin", None)
    assert main(["reset", "--data", str(folder.path)]) == FAILED
    sys.stdin.close()
    assert "Nothing was changed" in capsys.readouterr().err


def test_command_runs_without_an_output(monkeypatch):
    monkeypatch.setattr(sys, "stdout", None)
    assert main(["scenario", "list"]) == DONE
    sys.stdout.close()


@pytest.mark.skipif(not FULL.exists(), reason="needs Linux")
@pytest.mark.parametrize("command", [["scenario", "list"], ["reset", "--json", "--data", "nowhere"]])
def test_output_to_a_full_disk_gives_a_clear_error(command, monkeypatch, capsys):
    monkeypatch.setattr(sys, "stdout", FULL.open("w"))
    assert main(command) == FAILED
    assert "disk is full" in capsys.readouterr().err
