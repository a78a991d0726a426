"""A server's election is judged on a computer without a sandbox, where the checker can't see packets."""

import sys

import pytest

from coreto.projects.check.programs import runner
from coreto.projects.check.programs.report import CheckJob, Recipe
from tests.projects.check.specimens import PATIENCE, STARTERS, WORDS
from tests.projects.check.students import story

pytestmark = [pytest.mark.processes, pytest.mark.timeout(300)]
ELECTION_REQUEST = 'ask(address, "election")'


@pytest.mark.nightly("waits until real servers miss their dead coordinator, and elect another")
@pytest.mark.parametrize(("call", "result"), [(ELECTION_REQUEST, "ok"), ("pass", "no verdict")])
def test_election_is_ok_only_if_a_request_passes_between_the_copies(call, result, tmp_path, monkeypatch):
    monkeypatch.setattr(runner, "enclosing_command", list)
    source = (STARTERS / "server.py").read_text("utf-8")
    (tmp_path / "server.py").write_text(source.replace(ELECTION_REQUEST, call), "utf-8")
    program = Recipe((sys.executable, "server.py", *WORDS["server"]), str(tmp_path))
    report = runner.run_enclosed(CheckJob("server", program, only=("S9",), timeout_factor=PATIENCE))
    assert {verdict.rule: verdict.result for verdict in report.verdicts} == {"S9": result}, story(report)
