"""The journal that a failed check leaves in the current folder."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from coreto.cli.projects import check_program
from coreto.cli.viewing.journal_output import header
from coreto.journal.events import RoleStarted
from coreto.journal.file import JournalFile


@pytest.mark.parametrize(("command", "kept"), [("check", []), ("tap", ["check-1.1.jsonl"])])
def test_failed_check_replaces_only_the_journal_of_an_earlier_check(command, kept, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(check_program, "events_of", lambda report: [RoleStarted(role="cluster", name="server")])
    JournalFile(Path("check-1.jsonl"), header(command), print).close()
    assert check_program._save_journal(SimpleNamespace(seed=1, problems=["S2"])) == "check-1.jsonl"
    assert sorted(path.name for path in tmp_path.iterdir()) == [*kept, "check-1.jsonl"]
