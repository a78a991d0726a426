"""A long failure is cut to four screens, which keep the step with the bug and end with what to do next."""

import json
import re
from pathlib import Path

import pytest

from coreto import assert_passes
from coreto.cli.parser import parse
from coreto.cli.teaching.simulate import run_simulate
from coreto.exercises.explaining.counterexample import DescribedStep
from coreto.exercises.explaining.digest import Digest, needs_digest
from coreto.exercises.explaining.drawing import LISTED_ROWS_MAX, draw_list
from coreto.exercises.explaining.explanation import Explanation
from coreto.texts import LANGUAGES, speaking
from tests.cli.fake_terminal import Terminal
from tests.support.exercises import edited, first_failure, solution_text, task_search

TASK = '''"""Count the requests."""
NAME = "count"
REPORTS = [{"count": int}]
LEVELS = {"a perfect network": []}
def requests(nodes, random):
    for number in range(60):
        yield 0, 1, {"number": number}
def check_report(run, report):
    pass
def check_end(run):
    if not run.reports or run.reports[-1].data["count"] != len(run.requests):
        run.fail("The count is wrong.", *run.reports)
'''
COUNTER = """from coreto import Node
class Counter(Node):
    def on_start(self):
        self.count = 0
    def on_request(self, request):
        if request["number"] == 25:
            self.count -= 1
            return
        self.count += 1
        self.report(count=self.count)
"""
FAULTY_STEP = 'gets the request {"number": 25}'


def explain(source, task=TASK):
    failed = task_search(source, task).test_seed(1, 0)
    return Explanation(Path("mine.py"), source, failed.failure, failed)


@pytest.fixture
def simulate(monkeypatch, tmp_path):
    """Write the files, and return a function that tests them in a terminal of 80 by 24."""
    (tmp_path / "mine.py").write_text(COUNTER, "utf-8")
    (tmp_path / "task.py").write_text(TASK, "utf-8")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setenv("LINES", "24")

    def run(*flags):
        monkeypatch.setattr("sys.stdout", terminal := Terminal())
        words = ["simulate", "mine.py", "--exercise", "task.py", "--seeds", "0-1", "--jobs", "1", *flags]
        assert run_simulate(parse(words)) == 1
        return terminal.getvalue()

    return run


@pytest.mark.processes
def test_failure_output_ends_with_the_verdict_the_suspect_line_and_the_replay_command(simulate):
    output = simulate()
    rows = output.splitlines()
    assert len(rows) <= 4 * 24
    assert FAULTY_STEP in output
    assert "--seeds 0 --page failure.html" in output
    assert "The count is wrong." in "".join(rows[-23:])
    assert "mine.py:7: self.count -= 1" in "".join(rows[-23:])
    assert rows[-1].endswith("--level 1 --seeds 0")


@pytest.mark.processes
def test_json_html_and_junit_reports_contain_every_step_of_a_failure(simulate):
    output = simulate("--json", "--page", "failure.html", "--junit", "result.xml")
    assert len(json.loads(output)["failure"]["steps"]) >= 60
    for name in ("failure.html", "result.xml"):
        assert Path(name).read_text("utf-8").count("gets the request") >= 60


@pytest.mark.usefixtures("simulate")
def test_assert_passes_failure_is_short_and_points_to_the_line_in_the_helper_module():
    Path("counting.py").write_text(COUNTER, "utf-8")
    Path("mine.py").write_text("import counting\nclass Mine(counting.Counter): pass\n", "utf-8")
    with pytest.raises(AssertionError, match=r"counting\.py:7: self\.count -= 1") as caught:
        assert_passes("mine.py", "task.py", seeds=0)
    assert len(str(caught.value).splitlines()) <= 4 * 24


@pytest.mark.parametrize("language", LANGUAGES)
def test_failure_summary_shows_the_same_steps_in_a_pipe_and_at_any_terminal_width(language):
    with speaking(language):
        piped, narrow, standard = map(Digest(explain(COUNTER)).text, (0, 50, 80))
    step = re.compile(r"^[! ] *\d+ +0\.000", re.MULTILINE)
    assert step.findall(piped) == step.findall(narrow) == step.findall(standard) != []
    assert max(map(len, standard.splitlines())) <= 80


def test_failure_summary_for_an_exception_shows_the_step_and_line_that_raised_it():
    digest = Digest(explain(edited(COUNTER, {"-= 1": "/= 0"})))
    assert FAULTY_STEP in digest.text(80)
    assert digest.closing_lines(80)[0] == "mine.py:7: self.count /= 0"


def test_failure_summary_shows_the_last_step_in_which_a_suspect_line_changed_state():
    harmless_at_30 = '-= request["number"] == 25; self.report(count=0)'
    source = edited(COUNTER, {"== 25:": "in (25, 30):", "-= 1": harmless_at_30})
    assert FAULTY_STEP in Digest(explain(source)).text(80)


def test_failure_summary_for_a_missed_goal_shows_the_final_state_of_the_nodes():
    text = Digest(explain(COUNTER)).text(80)
    assert re.findall(r"Node (\d) at the end", text)[:3] == ["1", "2", "3"]


@pytest.mark.usefixtures("simulate")
def test_failure_summary_does_not_list_lines_from_the_teachers_library_as_suspects():
    Path("counting.py").write_text(COUNTER, "utf-8")
    Path("task.py").write_text(edited(TASK, {"NAME =": "import counting\nNAME ="}), "utf-8")
    Path("mine.py").write_text("import counting\nclass Mine(counting.Counter): pass\n", "utf-8")
    with pytest.raises(AssertionError, match="This run is long") as caught:
        assert_passes("mine.py", "task.py", seeds=0)
    assert "Rare lines" not in str(caught.value)


def test_short_failing_run_is_shown_as_a_full_diagram_instead_of_a_summary():
    assert not needs_digest(explain(COUNTER, edited(TASK, {"range(60)": "range(22, 28)"})), 80)


def test_failure_summary_lists_all_decisive_steps_and_omits_guessed_source_lines():
    source = solution_text("replicated-chat", {"if is_up_to_date and ": "if "})
    _level, failed = first_failure(source, range(18, 19), [2])
    explanation = Explanation(Path("chat.py"), source, failed.failure, failed)
    text = Digest(explanation).text(80)
    listed = set(map(int, re.findall(r"^[! ] *(\d+) +\d+\.\d{3}", text, re.MULTILINE)))
    assert listed >= {event.number for event in explanation.summary if event.is_decisive and event.number}
    assert "chat.py:" not in text


def test_step_with_many_actions_is_abridged_to_its_first_and_last_ones():
    step = DescribedStep(1, 0, "timer", 1, "fires", None, None, {}, [f"action {n}" for n in range(40)], [], True, [])
    rows = [row.strip() for row in draw_list([step], 80)]
    assert len(rows) == LISTED_ROWS_MAX
    assert {"action 0", "⋮", "action 39"} <= set(rows)
