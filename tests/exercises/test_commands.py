"""A learner's way through an exercise on the command line."""

import json
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from coreto.exercises.workers.limits import Limits
from tests.support.browser import serious_accessibility_problems
from tests.support.exercises import solution_text, starter_path
from tests.support.program import run
from tests.support.tabs import tab

pytestmark = pytest.mark.processes

UNSTORED_CLOCK = {"self.store(clock=clock)": "pass"}


@pytest.fixture(autouse=True)
def _own_folders(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def coreto(*arguments, commands="", language="en"):
    return run(*arguments, "--lang", language, "--data", "data", commands=commands)


@pytest.fixture
def here(run_cli):
    """Like `coreto`, but without a new interpreter. It can type nothing, and misses what a solution prints."""
    return lambda *arguments: run_cli(*arguments, "--data", "data")


def test_learn_writes_the_starter_in_the_users_language_and_never_overwrites_it():
    assert coreto("learn", "bully-election", language="pt").returncode == 0
    file = Path("bully_election.py")
    assert file.read_bytes() == starter_path("bully-election", "pt").read_bytes()
    file.write_text("my work")
    assert "already exists" in coreto("learn", "bully-election").stdout
    assert file.read_text() == "my work"


def test_exercise_is_marked_solved_only_after_all_levels_and_seeds_pass(here):
    Path("mine.py").write_text(solution_text("lamport"))
    assert here("simulate", "mine.py", "--seeds", "0-9").returncode == 0
    assert here("simulate", "mine.py", "--level", "1").returncode == 0
    assert json.loads(here("learn", "--json").stdout)["solved_exercises"] == []
    finished = here("simulate", "mine.py")
    assert finished.returncode == 0
    assert "1040 runs" in finished.stdout
    assert "not a proof" in finished.stdout
    assert "Write a Lamport clock (solved)" in here("learn").stdout


def test_printed_command_reproduces_the_failure_with_prints_and_breakpoints():
    debugging = {'self.load("clock", 0)': 'self.load("clock", 0); print("hello")\n        breakpoint()\n        pass'}
    Path("my clock.py").write_text(solution_text("lamport", UNSTORED_CLOCK | debugging))
    search = coreto("simulate", "my clock.py", "--json")
    failure = json.loads(search.stdout)["failure"]
    assert (search.returncode, search.stderr, failure["level"]) == (1, "", 3)
    repeated = coreto(*shlex.split(failure["repeat"])[1:], commands="p self.id + 40\n" + "c\n" * 10)
    assert repeated.returncode == 1
    assert "[0.000 s, node 1] hello" in repeated.stdout
    assert "(Pdb) 41" in repeated.stdout
    assert failure["sentence"] in repeated.stdout
    assert all(step["sentence"] in repeated.stdout for step in failure["steps"])


@pytest.mark.parametrize("language", ["en", "pt"])
def test_sample_output_in_the_manual_matches_the_starter_codes_real_output(language):
    starter = starter_path("lamport", language)
    shown = starter.with_name("README.md").read_text("utf-8").partition("```text\n")[2].partition("```")[0]
    assert shown
    output = coreto("simulate", starter, language=language).stdout
    assert shown in output
    assert output.count(shown.splitlines()[2]) == 1
    assert "omit" not in output


def test_long_failure_report_repeats_its_summary_and_mentions_omitted_steps(here):
    edits = {"self.store(clock=clock)": "self.store(clock=clock); self.set_timer('idle', 0.01); assert clock < 9"}
    Path("mine.py").write_text(solution_text("lamport", edits))
    above, _legend, below = here("simulate", "mine.py").stdout.partition("and omits ")
    assert "Your code raised AssertionError" in above
    assert "Your code raised AssertionError" in below


def test_report_of_a_stalled_simulation_shows_the_last_steps_and_pending_timers(here):
    Path("mine.py").write_text("""
from coreto import Node
class Stuck(Node):
    exercise = "bully-election"
    def on_start(self):
        if self.id == 1:
            self.send(2, {"type": "election"})
            self.set_timer("answer", 200)
""")
    output = here("simulate", "mine.py", "--page", "failure.html").stdout
    marked_lines = [line for line in output.splitlines() if line.startswith("!")]
    assert any('node 2 receives {"type": "election"}' in line for line in marked_lines)
    assert 'node 1 waits for its timer "answer", which was set to 200 s' in output
    assert "node 2 has no running timer" in output
    assert "mine.py:" not in output
    assert Path("failure.html").exists()


def test_lesson_plan_begins_with_its_exercise(here):
    assert here("learn", "bully").stdout.splitlines()[0].endswith("coreto learn bully-election")


@pytest.mark.parametrize(
    ("limits", "seconds"),
    [(Limits(handler_seconds=0.3), "0.3"), pytest.param(Limits(), "3", marks=pytest.mark.nightly("the real limit"))],
)
def test_endless_loop_inside_a_builtin_is_reported_with_its_line(limits, seconds, here, monkeypatch):
    monkeypatch.setattr("coreto.cli.teaching.exercises.DEFAULT_LIMITS", limits)
    Path("mine.py").write_text("import itertools\nsum(itertools.count())\n")
    finished = here("simulate", "mine.py")
    assert finished.returncode == 1
    assert f"mine.py:2: sum(itertools.count())\nYour code ran here for more than {seconds} s" in finished.stdout


def test_passing_the_chat_exercise_suggests_the_election_exercise(here):
    Path("mine.py").write_text(solution_text("replicated-chat"))
    assert (
        "majority-election exercise tests elections"
        in here("simulate", "mine.py", "--level", "1", "--seeds", "0").stdout
    )


@pytest.mark.parametrize("commands", ["q\n", ""])
def test_quitting_the_debugger_ends_the_command_without_a_verdict(commands):
    Path("mine.py").write_text(
        solution_text("lamport", {"self.clock = clock": "breakpoint()\n        self.clock = clock"})
    )
    finished = coreto("simulate", "mine.py", "--seeds", "0", commands=commands)
    assert (finished.returncode, finished.stderr) == (130, "")


def test_debugger_sets_a_breakpoint_by_the_path_that_it_prints():
    path = Path("mine.py").absolute()
    source = solution_text("lamport", {'self.load("clock", 0)': 'self.load("clock", 0); breakpoint()'})
    path.write_text(source)
    line = source.partition("self.clock = clock")[0].count("\n") + 1
    finished = coreto("simulate", "mine.py", "--seeds", "0", "--level", "1", commands=f"b {path}:{line}\n" + "c\n" * 6)
    assert f"> {path}({line})" in finished.stdout


def test_failure_seen_only_under_the_debugger_is_reported():
    Path("mine.py").write_text(
        solution_text("lamport", {"self.clock = clock": "breakpoint()\n        self.clock = clock"})
    )
    finished = coreto("simulate", "mine.py", "--seeds", "0", "--level", "1", commands="!self.store = None\nc\n")
    assert finished.returncode == 1
    assert "Your code raised TypeError" in finished.stdout


def test_file_from_an_old_windows_editor_is_read_and_its_line_is_quoted(here):
    source = solution_text("lamport", {"self.clock = clock": "self.clock = relógio"})
    Path("relógio.py").write_bytes(source.replace("    ", "\t").replace("\n", "\r\n").encode("cp1252"))
    finished = here("simulate", "relógio.py")
    line = source.partition("relógio")[0].count("\n") + 1
    assert finished.returncode == 1
    assert f"relógio.py:{line}: self.clock = relógio\nYour code raised NameError" in finished.stdout


@pytest.mark.parametrize(
    ("arguments", "advice"),
    [
        (["simulate", "berkeley"], "To create berkeley.py, run `coreto learn berkeley`"),
        (["simulate", "mine.py", "--level", "4"], "levels 1 to 3"),
        (["simulate", "mine.py", "--page", "failure.txt"], "ends in .html"),
        (["simulate", "--level", "1"], "coreto simulate FILE"),
        (["simulate", "mine.py", "--seed", "3"], "(did you mean --seeds?). See coreto simulate --help"),
        (["learn", "mine.py"], "coreto simulate mine.py"),
    ],
)
def test_invalid_exercise_command_gives_a_usage_error_with_advice(arguments, advice, here):
    Path("mine.py").write_text(solution_text("lamport"))
    finished = here(*arguments)
    assert finished.returncode == 2
    assert advice in finished.stderr


def test_html_failure_report_shows_each_steps_variables_with_markup_escaped(browser, here):
    markup = "</script><img src=x>"
    edits = UNSTORED_CLOCK | {'self.load("clock", 0)': f"0; self.note = {markup!r}"}
    Path("mine.py").write_text(solution_text("lamport", edits))
    failure = json.loads(here("simulate", "mine.py", "--json", "--page", "failure.html").stdout)["failure"]
    with tab(browser, Path("failure.html").resolve().as_uri()) as page:
        assert page.inner_text("h1") == failure["sentence"]
        for step in failure["steps"]:
            page.wait_for_selector(f"h2:text('Step {step['number']} of')")
            for number, node in enumerate(step["nodes"], 1):
                card = page.inner_text(f"[data-node='{number}']")
                assert ("down" in card) != node["is_up"]
                assert all(f"{name} = {value}" in card for name, value in node["variables"].items())
            page.keyboard.press("ArrowDown")
        assert markup in page.inner_text(".nodes")
        assert serious_accessibility_problems(page) == []


def test_guide_of_an_exercise_ends_with_its_solution():
    guide = run("guide", "bully-election", "--lang", "pt").stdout
    assert guide.split()[-40:] == solution_text("bully-election").split()[-40:]


def test_student_code_always_runs_with_python_hash_seed_0(monkeypatch):
    expression = "''.join(set('abcdefghijklmnop'))"
    monkeypatch.setenv("PYTHONHASHSEED", "0")
    order = subprocess.check_output([sys.executable, "-c", f"print({expression})"], text=True)
    monkeypatch.setenv("PYTHONHASHSEED", "1")
    Path("mine.py").write_text(f"raise ValueError({expression})")
    assert order in coreto("simulate", "mine.py").stdout
