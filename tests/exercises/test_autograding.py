"""`coreto simulate --junit --gradescope`."""

import json
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from coreto.cli import main
from coreto.cli.teaching import exercises
from coreto.exercises.workers.limits import Limits
from tests.exercises.two_part_lab import STUDENT, TEACHER, write_files
from tests.support.exercises import own_version, solution_text
from tests.support.systems import not_on_windows

pytestmark = pytest.mark.processes

RIGHT = own_version(solution_text("lamport"))


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(exercises, "unattended_limits", lambda _seeds: Limits(handler_seconds=0.3))


def simulate(*arguments):
    return main(["simulate", "--junit", "out.xml", *arguments, "--seeds", "0-3", "--jobs", "1", "--lang", "en"])


def outcomes():
    suites = ET.parse("out.xml").getroot()
    return [" ".join(case[0].tag if len(case) else "ok" for case in suite) for suite in suites]


def grade(*arguments):
    status = simulate(*arguments, "--gradescope", "out.json")
    results = json.loads(Path("out.json").read_text("utf-8"))
    scores = [test.get("score") for test in results["tests"]]
    assert (results["score"], "output" in results) == (sum(filter(None, scores)), None in scores)
    return status, *outcomes(), scores


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("self.clock = clock", (0, "ok ok ok", [1, 1, 1])),
        ("if:", (1, "failure failure failure", [0, 0, 0])),
        ("while True: pass  # <&\x1b", (1, "failure skipped skipped", [0, 0, 0])),
    ],
)
def test_autograder_reports_a_result_for_every_level_even_if_the_solution_misbehaves(line, expected):
    write_files({"mine.py": solution_text("lamport", {"self.clock = clock": line})})
    assert grade("mine.py") == expected


def test_autograder_gives_partial_credit_and_includes_the_failure_diagram():
    write_files(TEACHER)
    write_files({**STUDENT, "second.py": STUDENT["second.py"] + "    retry_seconds = 150", "a.md": ""}, Path("ana"))
    assert grade("ana", "--exercise", "task.py") == (1, "ok failure", [1, 0])
    assert "(lost)" in Path("out.json").read_text("utf-8")


def test_autograder_overwrites_stale_results_if_the_solution_file_is_missing():
    write_files({"out.json": '{"score": 3}'})
    assert grade("mine.py", "--exercise", "lamport") == (2, "error error error", [None] * 3)
    assert "no such file" in Path("out.xml").read_text("utf-8")


def test_interrupted_autograder_keeps_the_results_of_levels_already_passed(monkeypatch):
    def interrupt(_pool, level, *_arguments):
        if level == 2:
            raise KeyboardInterrupt

    monkeypatch.setattr(exercises.WorkerPool, "test_level", interrupt)
    write_files({"mine.py": RIGHT})
    assert grade("mine.py") == (130, "ok error error", [1, None, None])


def test_class_junit_report_has_one_suite_per_submission_and_no_overall_grade():
    write_files({"ana.py": RIGHT, "bia.py": RIGHT + "if:"})
    assert (simulate("."), outcomes()) == (1, ["ok ok ok", "failure failure failure"])
    assert grade(".") == (2, "error error error", [None] * 3)


def test_flag_without_its_value_does_not_overwrite_a_solution():
    write_files({"ana.py": RIGHT})
    assert (simulate("--gradescope", "ana.py", "bia.py"), Path("ana.py").read_text("utf-8")) == (2, RIGHT)


@pytest.mark.parametrize("language", ["javascript", "go", "java"])
def test_unchanged_starter_in_another_language_does_not_rival_the_solution(language, monkeypatch):
    write_files({"ana/mine.py": RIGHT, "ana/site/app.js": 'function show() {\n  exercise = "lamport";\n}'})
    with monkeypatch.context() as patch:
        patch.chdir("ana")
        assert main(["learn", "lamport", "--in", language]) == 0
    assert grade("ana", "--exercise", "lamport") == (0, "ok ok ok", [1, 1, 1])


@not_on_windows("Windows has no /dev/fd")
def test_descriptor_gets_one_report_with_the_final_result():
    write_files({"mine.py": RIGHT})
    with Path("out.json").open("wb") as file:
        assert simulate("mine.py", "--gradescope", f"/dev/fd/{file.fileno()}") == 0
    assert json.loads(Path("out.json").read_text("utf-8"))["score"] == 3
