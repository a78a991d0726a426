"""`coreto selftest`, as users and scripts run it."""

import argparse
import json

import pytest

from coreto.cli.about import selftest
from coreto.net.zap_handler import ZapHandler
from tests.support.program import run

pytestmark = pytest.mark.processes

SECONDS = 90.0


def test_selftest_prints_its_checks_and_the_result():
    finished = run("selftest", "--lang", "en", seconds=SECONDS)
    assert finished.returncode == 0, finished.stdout + finished.stderr
    *checks, verdict = finished.stdout.splitlines()
    assert any(line.startswith("ok   stored") for line in checks)
    assert not any(line.startswith("FAIL") for line in checks)
    assert "works on this machine" in verdict
    assert finished.stderr == ""


@pytest.mark.nightly("the second language")
def test_selftest_is_translated_into_portuguese():
    finished = run("selftest", "--lang", "pt", seconds=SECONDS)
    assert finished.returncode == 0
    assert finished.stdout.splitlines()[-1].endswith("funciona nesta máquina.")


@pytest.mark.nightly("CI runs the self-test on threads, and the build runs it in the packaged programs")
def test_selftest_that_runs_servers_as_processes_prints_its_result_as_json():
    finished = run("selftest", "--processes", "--json", seconds=SECONDS)
    assert finished.returncode == 0, finished.stdout + finished.stderr
    data = json.loads(finished.stdout)
    assert data["passed"] is True
    assert all(rule["passed"] for rule in data["rules"])


def test_machine_without_encryption_fails_the_selftest_before_a_cluster_starts(monkeypatch, capsys):
    monkeypatch.setattr(ZapHandler, "start", lambda _keeper: None)
    monkeypatch.setattr(ZapHandler, "stop", lambda _keeper: None)
    monkeypatch.setattr(selftest, "KEY_MS", 300)
    assert selftest.run(argparse.Namespace(json=True, lang="en", processes=False)) == 1
    data = json.loads(capsys.readouterr().out)
    assert data["passed"] is False
    assert "Encryption does not work" in data["missing"]
