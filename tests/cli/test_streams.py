"""Standard streams that are closed, silent, or redirected to a full disk."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from coreto.cli import main
from coreto.cli.statuses import DONE, FAILED
from coreto.launcher.data.folder import DataFolder
from tests.support.program import END_SECONDS, PYTHON, environment

FULL = Path("/dev/full")
"""Linux refuses every write to this file, as if the disk were full."""


@pytest.fixture
def folder(tmp_path):
    folder = DataFolder(tmp_path / "data")
    assert folder.take()
    folder.bootstrap_cluster(1)
    folder.release()
    return folder


def test_question_without_an_input_is_not_answered(folder, monkeypatch, capsys):
    monkeypatch.setattr(sys, "stdin", None)
    assert main(["reset", "--data", str(folder.path)]) == FAILED
    sys.stdin.close()
    assert "Nothing was changed" in capsys.readouterr().err


def test_question_on_an_open_and_silent_pipe_ends_the_program_without_a_change(folder):
    impatient = "import coreto.cli.operate.backup_and_recovery as module; module.PIPED_ANSWER_SECONDS = 0.1"
    script = f"{impatient}; import runpy; runpy.run_module('coreto', run_name='__main__')"
    command = [PYTHON, "-c", script, "reset", "--data", folder.path]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, env=environment()) as program:
        assert program.wait(END_SECONDS) == FAILED
        assert program.stderr.read().endswith(f"Use --yes.{os.linesep}".encode())
    assert folder.server("s1").exists()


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
