"""What becomes of a check if the engine fails, or the system does next to nothing."""

import threading
from unittest.mock import MagicMock

import pytest

from coreto.projects.check.classes.group import GroupResults
from coreto.projects.check.editions import read_edition
from coreto.projects.check.system import engine_run
from coreto.projects.check.system.report import SystemReport, SystemVerdict
from coreto.projects.compose.engine import ComposeError


@pytest.mark.parametrize(("step", "trouble", "told"), [("start", "It failed.", []), ("__exit__", "", ["It failed."])])
def test_finished_check_is_kept_even_if_its_containers_cannot_be_removed(monkeypatch, tmp_path, step, trouble, told):
    run = MagicMock(folder=tmp_path, containers={})
    run.__enter__.return_value = run
    getattr(run, step).side_effect = ComposeError("It failed.")
    for name, made in (("ProjectRun", run), ("Engine", None), ("SystemSteps", MagicMock())):
        monkeypatch.setattr(engine_run, name, MagicMock(return_value=made))
    lines = []
    record = engine_run.record_system(
        tmp_path, engine_run.SystemSetup(edition=read_edition("2026")), lines.append, threading.Event()
    )
    assert (record.error_text, lines) == (trouble, told)


def test_submission_that_passes_only_the_zeromq_usage_rule_gets_no_grade():
    results: dict = {"P1": "no verdict", "P2": "ok", "P4": "no verdict"}
    verdicts = [
        SystemVerdict(rule=rule, result=results[rule], title="", part="", requirement="", cause="") for rule in results
    ]
    assert GroupResults("g", system=SystemReport(edition="2026", verdicts=tuple(verdicts))).count("wrong") is None
