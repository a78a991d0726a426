"""A journal says whether its writer reached the end."""

import subprocess
import sys

import pytest
from msgspec.structs import replace

from coreto.cli import main
from coreto.cli.viewing.journal_output import header, journal_to
from coreto.journal.events import RoleStarted
from coreto.journal.file import JournalFile, read_journal, write_journal
from coreto.journal.leftovers import owner_tag

EVENT = RoleStarted(role="cluster", name="s1")
KILLED_WRITER = """
import os, sys
from coreto.cli.viewing.journal_output import journal_to
with journal_to(sys.argv[1], "up"):
    os._exit(0)
"""


def test_finished_journal_has_its_plain_header(tmp_path):
    plain = header("up")
    file = JournalFile(tmp_path / "run.jsonl", plain, print)
    file.record(EVENT)
    file.close()
    assert read_journal(tmp_path / "run.jsonl") == (plain, [EVENT])


def test_journal_that_is_still_being_written_is_not_cut_off(tmp_path):
    with journal_to(str(tmp_path / "run.jsonl"), "up") as record:
        record(EVENT)
        assert not read_journal(tmp_path / "run.jsonl")[0].is_cut_off


def test_interrupted_journal_keeps_its_mark(tmp_path):
    with pytest.raises(KeyboardInterrupt), journal_to(str(tmp_path / "run.jsonl"), "tap"):
        raise KeyboardInterrupt
    assert read_journal(tmp_path / "run.jsonl")[0].unfinished


@pytest.mark.processes
def test_journal_of_a_killed_program_is_cut_off(tmp_path):
    subprocess.run([sys.executable, "-c", KILLED_WRITER, tmp_path / "run.jsonl"], check=True, timeout=60)
    assert read_journal(tmp_path / "run.jsonl")[0].is_cut_off


@pytest.mark.parametrize("ending", [KeyboardInterrupt, BrokenPipeError])
def test_recording_is_whole_however_its_command_is_stopped(ending, tmp_path):
    with pytest.raises(ending), journal_to(str(tmp_path / "run.jsonl"), "up", is_recording=True):
        raise ending
    assert not read_journal(tmp_path / "run.jsonl")[0].unfinished


@pytest.mark.parametrize(
    ("writer", "warning"),
    [("~00000000-7~", "may still be running"), (owner_tag().rpartition("-")[0] + "-999999999~", "was cut off")],
    ids=["elsewhere", "here"],
)
def test_reader_says_cut_off_only_if_it_can_see_that_the_writer_is_gone(writer, warning, tmp_path, capsys):
    write_journal(tmp_path / "run.jsonl", replace(header("up"), unfinished=writer), [EVENT])
    assert main(["export", "lines", str(tmp_path / "run.jsonl")]) == 0
    assert warning in capsys.readouterr().err
