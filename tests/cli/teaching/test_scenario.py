"""`coreto scenario`, as users and scripts run it."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from coreto.cli import main
from coreto.journal.new_file import PICTURE_BEGIN
from coreto.launcher.supervision.runner import StartError
from coreto.teaching.scenarios.reading import names
from coreto.teaching.scenarios.stage import ScenarioCluster
from tests.support.program import run

pytestmark = pytest.mark.processes

SECONDS = 120.0
FINISHED = tuple[int, str, str]
BUILT_IN = Path(__file__).parents[3] / "app/coreto/teaching/scenarios/builtin"


@pytest.fixture
def called(capsys) -> Callable[..., FINISHED]:
    """Runs the command in this process; returns its status and what it printed."""

    def call(*arguments: object) -> FINISHED:
        status = main(["scenario", *map(str, arguments)])
        printed = capsys.readouterr()
        return status, printed.out, printed.err

    return call


@pytest.mark.parametrize(("language", "word"), [("en", "The first election"), ("pt", "A primeira eleição")])
def test_list_of_scenarios_gives_the_title_of_each(language, word, called):
    status, told, _ = called("list", "--lang", language)
    assert status == 0
    assert all(name in told for name in names())
    assert word in told


def test_scenarios_are_listed_as_json(called):
    assert [row["name"] for row in json.loads(called("list", "--json")[1])["rows"]] == names()


def test_scenario_run_prints_each_check_result_and_the_verdict(tmp_path):
    journal = tmp_path / "run.jsonl"
    picture = tmp_path / "run.svg"
    files = ("--journal", journal, "--svg", picture)
    finished = run("scenario", "run", "first-election", "--lang", "en", *files, seconds=SECONDS)
    assert finished.returncode == 0, finished.stdout + finished.stderr
    *rules, figures, _times, verdict = finished.stdout.splitlines()
    assert all(line.startswith("ok ") for line in rules)
    assert "acknowledged" in figures
    assert verdict.startswith("first-election after")
    assert "valid" in verdict
    assert "bully" in finished.stderr
    assert json.loads(journal.read_text("utf-8").splitlines()[0])["command"] == "scenario"
    assert '"event":"heard"' in journal.read_text("utf-8")
    assert all(words in picture.read_text("utf-8") for words in ("The first election", ">announces itself<"))


def test_unwritable_svg_path_is_reported_before_the_scenario_runs(tmp_path, called, monkeypatch):
    monkeypatch.setattr(ScenarioCluster, "_start", lambda self: pytest.fail("it ran"))
    status, told, complaint = called("run", "first-election", "--svg", tmp_path / "none" / "x.svg")
    assert (status, told) == (1, "")
    assert len(complaint.splitlines()) == 1
    assert "--svg" in complaint


def test_scenario_refuses_the_same_path_for_svg_and_journal_output(tmp_path, called):
    both = tmp_path / "run.jsonl"
    both.write_text("old", "utf-8")
    status, _told, complaint = called("run", "first-election", "--journal", both, "--svg", tmp_path / "." / "run.jsonl")
    assert status == 1
    assert "--svg" in complaint
    assert both.read_text("utf-8") == "old"


def test_scenario_that_fails_to_start_keeps_the_existing_svg_file(tmp_path, called, monkeypatch):
    def fail(self):
        raise StartError("no room")

    monkeypatch.setattr(ScenarioCluster, "_start", fail)
    picture = tmp_path / "x.svg"
    old = PICTURE_BEGIN.decode()
    picture.write_text(old, "utf-8")
    assert called("run", "first-election", "--svg", picture)[0] == 3
    assert [file.read_text("utf-8") for file in tmp_path.iterdir()] == [old]


def test_scenario_svg_output_does_not_overwrite_an_unrelated_file(tmp_path, called):
    thesis = tmp_path / "x.svg"
    thesis.write_text("words", "utf-8")
    status, told, complaint = called("run", "first-election", "--svg", thesis)
    assert (status, told) == (1, "")
    assert "--svg" in complaint
    assert thesis.read_text("utf-8") == "words"


def test_verdict_names_the_rule_that_a_scenario_violated(tmp_path):
    file = tmp_path / "mine.toml"
    good = (BUILT_IN / "first-election.toml").read_text("utf-8")
    file.write_text(good.replace('event = "announced"\nname = "{first}"', 'event = "halted"'), "utf-8")
    finished = run("scenario", "run", file, "--json", seconds=SECONDS)
    assert finished.returncode == 1
    data = json.loads(finished.stdout)
    assert (data["verdict"], data["expected"]) == ("invalid", "valid")
    [row] = [row for row in data["rules"] if not row["passed"]]
    assert row["rule"] == "happened"
    assert "halted" in row["findings"][0]["what"]


def test_cluster_that_cannot_start_gives_the_verdict_unknown(called, monkeypatch):
    def fail(self):
        raise StartError("no room")

    monkeypatch.setattr(ScenarioCluster, "_start", fail)
    status, told, _ = called("run", "first-election")
    assert status == 3
    assert "no room" in told


def test_scenario_check_command_reports_the_line_and_name_of_a_misspelled_key(tmp_path, called):
    file = tmp_path / "mine.toml"
    good = (BUILT_IN / "first-election.toml").read_text("utf-8")
    file.write_text(good, "utf-8")
    assert called("check", file)[0] == 0
    file.write_text(good.replace("acknowledged = 30", "acknowledgde = 30"), "utf-8")
    status, told, _ = called("check", file)
    assert status == 1
    line = good.splitlines().index("acknowledged = 30") + 1
    assert told == f"{file}:{line}: steps[1].acknowledgde: there is no such key: did you mean acknowledged?\n"
    data = json.loads(called("check", file, "--json")[1])
    assert not data["correct"]
    assert data["problems"][0]["line"] == line


@pytest.mark.parametrize("wanted", ["first-electoin", "./nothing.toml"])
def test_malformed_scenario_is_a_usage_error(wanted, called):
    status, told, complaint = called("run", wanted)
    assert (status, told) == (2, "")
    assert len(complaint.splitlines()) == 1
    assert json.loads(called("run", wanted, "--json")[1])["status"] == 2
