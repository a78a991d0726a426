"""`coreto selftest`, as users and scripts run it."""

import argparse
import json

import pytest

from coreto.cli import main
from coreto.cli.about import selftest
from coreto.net.zap_handler import ZapHandler
from coreto.teaching.scenarios.evidence import RuleResult, ScenarioReport
from tests.support.program import run

pytestmark = pytest.mark.processes

SECONDS = 90.0


@pytest.mark.parametrize(
    "flags",
    [(), pytest.param(("--processes",), marks=pytest.mark.nightly("CI runs it on threads"))],
    ids=["threads", "processes"],
)
def test_selftest_prints_its_checks_and_the_result(flags):
    finished = run("selftest", *flags, "--lang", "en", seconds=SECONDS)
    assert finished.returncode == 0, finished.stdout + finished.stderr
    *checks, verdict = finished.stdout.splitlines()
    assert any(line.startswith("ok   stored") for line in checks)
    assert not any(line.startswith("FAIL") for line in checks)
    assert "works on this machine" in verdict
    assert finished.stderr == ""


@pytest.fixture
def scenarios(monkeypatch):
    """The scenarios that the self-test has asked for. Each passes without being run."""
    asked = []

    def run_scenario(scenario, _options):
        asked.append(scenario)
        return ScenarioReport(selftest.SCENARIO, "valid", "valid", 1.0, (RuleResult("stored", "hold", (), 0),))

    monkeypatch.setattr(selftest, "run_scenario", run_scenario)
    return asked


@pytest.mark.usefixtures("scenarios")
def test_selftest_is_translated_into_portuguese(capsys):
    assert main(["selftest", "--lang", "pt"]) == 0
    assert capsys.readouterr().out.splitlines()[-1].endswith("funciona nesta máquina.")


def test_selftest_that_runs_servers_as_processes_prints_its_result_as_json(run_cli, scenarios):
    finished = run_cli("selftest", "--processes", "--json")
    assert finished.returncode == 0, finished.stdout + finished.stderr
    assert [scenario.cluster.processes for scenario in scenarios] == [True]
    data = json.loads(finished.stdout)
    assert data["passed"] is True
    assert [(rule["rule"], rule["passed"]) for rule in data["rules"]] == [("stored", True)]


def test_machine_without_encryption_fails_the_selftest_before_a_cluster_starts(monkeypatch, capsys):
    monkeypatch.setattr(ZapHandler, "start", lambda _keeper: None)
    monkeypatch.setattr(ZapHandler, "stop", lambda _keeper: None)
    monkeypatch.setattr(selftest, "KEY_MS", 300)
    assert selftest.run(argparse.Namespace(json=True, lang="en", processes=False)) == 1
    data = json.loads(capsys.readouterr().out)
    assert data["passed"] is False
    assert "Encryption does not work" in data["missing"]
