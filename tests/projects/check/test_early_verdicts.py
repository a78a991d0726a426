"""A check prints each verdict when its steps are done."""

import sys
from pathlib import Path

import pytest

from coreto.projects.check.reports.early_verdicts import EarlyVerdicts
from coreto.projects.check.rules.rule import Verdict
from tests.support.program import start

CLIENT = Path(__file__).parents[3] / "docs/protocol/starters/client.py"


def test_verdict_is_printed_once_and_again_if_it_changes():
    early = EarlyVerdicts()
    passed = [Verdict(rule=rule, result="ok") for rule in ("C1", "C2")]
    assert list(early.news(passed)) == ["so far: ✓ C1, C2"]
    assert list(early.news(passed)) == []
    assert list(early.news([passed[0], Verdict(rule="C2", result="wrong", cause="No user.")])) == [
        "so far: ✗ C2 No user."
    ]


@pytest.mark.processes
def test_verdicts_appear_while_the_check_still_waits_for_a_slow_rule(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with start("check", "client", "--only", "C1,C13", "--", sys.executable, CLIENT, "{user}", "{channel}") as check:
        try:
            first_line = check.stderr.readline()
            assert check.poll() is None
        finally:
            check.terminate()
    assert first_line == "so far: ✓ C1\n"
