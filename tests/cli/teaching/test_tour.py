"""`coreto tour`, without pauses."""

import json
import re

import pytest

from coreto.cli.teaching.tour import verdict_lines
from coreto.teaching.scenarios.evidence import RuleResult, ScenarioReport
from coreto.teaching.tour.chapters import Narrator, correction_sentence
from tests.support.program import run

pytestmark = pytest.mark.processes

SECONDS = 180.0
CHAPTERS = 7


@pytest.mark.parametrize(
    ("language", "word"),
    [("pt", "Nada se perde"), pytest.param("en", "Nothing is lost", marks=pytest.mark.nightly("the second language"))],
)
def test_tour_prints_its_chapters_and_a_verdict(language, word, tmp_path):
    finished = run("tour", "--fast", "--lang", language, "--out", tmp_path / "tour", seconds=SECONDS)
    assert finished.returncode == 0, finished.stdout + finished.stderr
    assert finished.stderr == ""
    assert [line[:5] for line in finished.stdout.splitlines() if line.startswith("[")] == [
        f"[{number}/{CHAPTERS}]" for number in range(1, CHAPTERS + 1)
    ]
    assert word in finished.stdout
    assert "noop" in finished.stdout
    assert {"stored", "happened", "clocks"} <= set(re.findall(r"(?m)^ok +(\w+)", finished.stdout))
    assert finished.stdout.splitlines()[-1].startswith("tour ")
    assert (tmp_path / "tour/journal.jsonl").stat().st_size > 0
    assert "noop" in (tmp_path / "tour/diagram.svg").read_text(encoding="utf-8")
    assert "Berkeley" in (tmp_path / "tour/plot.svg").read_text(encoding="utf-8")


def test_tour_prints_only_its_verdict_as_json(run_cli, tmp_path, monkeypatch):
    def give_short_tour(_options, narrator):
        narrator.say("A chapter.")
        return ScenarioReport("tour", "valid", "valid", 1.0, (RuleResult("stored", "hold", (), 0),))

    monkeypatch.setattr("coreto.cli.teaching.tour.give_tour", give_short_tour)
    finished = run_cli("tour", "--json", "--out", tmp_path)
    assert finished.returncode == 0, finished.stdout + finished.stderr
    data = json.loads(finished.stdout)
    assert data["verdict"] == "valid"
    assert [row["rule"] for row in data["rules"]] == ["stored"]


def test_tour_reports_an_error_for_an_unusable_output_folder(tmp_path):
    (tmp_path / "file").write_text("")
    finished = run("tour", "--fast", "--out", tmp_path / "file", "--lang", "en")
    assert finished.returncode == 1
    assert finished.stdout == ""
    assert "--out" in finished.stderr


def test_tour_pauses_after_each_text_except_in_fast_mode(monkeypatch):
    waited: list[float] = []
    narrator = Narrator(lambda line: None, fast=False)
    monkeypatch.setattr(narrator._pause, "wait", waited.append)
    narrator.say("one two three four")
    narrator.show(["a line"])
    assert [seconds > 0 for seconds in waited] == [True, True]
    Narrator(lambda line: None, fast=True).say("many words " * 1000)


@pytest.mark.parametrize(
    ("offsets", "words"),
    [((0.0, 0.01), "left the wrong clock out"), ((2.5, 2.51), "on the wrong time"), ((0.0, 5.0), "not synchronized")],
)
def test_clock_summary_matches_the_clock_readings(offsets, words):
    assert words in correction_sentence({f"s{number}": (offset, 0.001) for number, offset in enumerate(offsets)})


def test_tour_summarizes_passed_checks_on_one_line_in_a_terminal():
    rules = RuleResult("stored", "hold", (), 0), RuleResult("once", "break", (), 0)
    report = ScenarioReport("tour", "unknown", "valid", 1.0, rules)
    passed, *rest = verdict_lines(report, is_terminal=False)
    assert passed.startswith("ok   stored")
    assert rest[0].startswith("FAIL once")
    assert verdict_lines(report, is_terminal=True) == ["Checks passed: 1 of 2.", *rest]
