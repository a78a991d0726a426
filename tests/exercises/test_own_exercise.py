"""A teacher's own exercise: its file, its judge, and the commands that take it."""

import ast
import json
import shlex
from pathlib import Path

import pytest

from coreto.cli.teaching.own_exercise import OwnExercise
from coreto.exercises.catalogue import FAULT_NAMES
from coreto.exercises.engine.simulation import simulate
from coreto.exercises.explaining.counterexample import describe_steps, summary_lines
from coreto.exercises.explaining.summary import key_events
from coreto.exercises.planning.schedule import LinkFault, Partition, Request, Schedule
from coreto.exercises.search import Search
from coreto.exercises.student_code.solution import Solution
from coreto.exercises.tasks.exercise_file import EXERCISE_MISTAKE, FORMS, ExerciseFile
from coreto.exercises.tasks.levels import LEVEL_KEYS
from coreto.exercises.tasks.loader import load_exercise
from coreto.exercises.tasks.observed_network import ObservedFault, ObservedMessage
from coreto.exercises.tasks.observed_run import ObservedEvent, ObservedRun
from coreto.exercises.trace import FAULT_KINDS, FailureError
from coreto.exercises.workers.limits import Limits
from coreto.exercises.workers.worker_pool import WorkerPool
from coreto.texts import LANGUAGES
from tests.support.exercises import ROOT, edited

TASK = (ROOT / "docs/en/exercises/two_phase_commit.py").read_text("utf-8")
RIGHT = (ROOT / "tests/exercises/two_phase_commit_node.py").read_text("utf-8")
OBSERVED = {"run": ObservedRun, "event": ObservedEvent, "message": ObservedMessage, "fault": ObservedFault}
HASTY = edited(RIGHT, {") > len(": ") >= len("})
CHECK_REPORT, CHECK_END = "def check_report(run, report):\n", "def check_end(run):\n"
LENIENT_TASK = edited(TASK, {check: f"{check}    return\n" for check in (CHECK_REPORT, CHECK_END)})


def search(solution=RIGHT, task=TASK):
    return Search(Solution(Path("mine.py"), solution), ExerciseFile(Path("task.py"), task))


def line_with(text, source):
    return source[: source.index(text)].count("\n") + 1


def in_check_report(code):
    return {CHECK_REPORT: f"{CHECK_REPORT}    {code}\n"}


@pytest.fixture
def coreto(run_cli, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("my task.py").write_text(TASK, "utf-16", newline="\r\n")
    return lambda *arguments: run_cli(*arguments, "--data", "data")


@pytest.mark.parametrize("language", LANGUAGES)
def test_manual_documents_every_public_name_and_has_a_working_example(language):
    folder = ROOT / "docs" / language / "exercises"
    page, task = ((folder / name).read_text("utf-8") for name in ("own-exercise.md", "two_phase_commit.py"))
    names = [*FORMS, *LEVEL_KEYS, *FAULT_NAMES, *(f"run.{name}" for name in dir(ObservedRun))]
    names += [f"{prefix}.{name}" for prefix, kind in OBSERVED.items() for name in kind.__annotations__]
    pages = page + (folder / "larger-exercises.md").read_text("utf-8")
    assert [name for name in names if "._" not in name and f"`{name}" not in pages] == []
    assert task in page
    assert task.count("\n") <= 80
    assert [search(task=task).test_level(level, range(10)) for level in (1, 2, 3)] == [None] * 3


@pytest.mark.parametrize(
    ("edits", "level", "sentence", "named_count"),
    [
        ({") > len(": ") >= len("}, 1, "not all voted True", 3),
        ({"(name, 1.0)": "(name, 0)"}, 1, "aborted for no reason", 1),
        ({"self.store(decisions=self.decisions)": "pass"}, 3, "both committed and aborted", 3),  # with the restart
        ({"self.store(votes=self.votes)": "pass"}, 3, "has not decided", 1),
    ],
)
def test_failing_run_of_a_custom_exercise_is_minimized_and_explained_with_steps_and_lines(
    edits, level, sentence, named_count
):
    source = edited(RIGHT, edits)
    failed = search(source).test_level(level, range(30))
    summary = summary_lines(failed.run, key_events(failed.run, source))
    assert sentence in failed.failure.sentence
    assert len(failed.schedule.requests) <= failed.schedule.node_count == 3
    assert len(summary) == named_count
    assert all(event.number and "lines run" in event.sentence for event in summary)


@pytest.mark.parametrize(
    ("fault", "expected"),
    [
        ("losses", {"LOSE"}),
        ("delays", {"DELAY"}),
        ("duplicates", {"DUPLICATE"}),
        ("partitions", {"NETWORK"}),
        ("long-partitions", {"NETWORK"}),
        ("restarts", {"CRASH", "RESTART"}),
        ("permanent-crashes", {"CRASH"}),
    ],
)
def test_custom_exercise_level_injects_only_the_fault_it_declares(fault, expected):
    tested = search(task=f"{LENIENT_TASK}LEVELS |= {{'fourth': [], 'fifth': ['{fault}']}}")
    schedules = [schedule for seed in range(5, 10) for schedule in tested.exercise.draw_schedules(5, seed)]
    schedules += [tested.exercise.short_schedule(5, seed, 1) for seed in range(20)]
    runs = [simulate(tested.solution, tested.exercise.judge(schedule)) for schedule in schedules]
    faults = [step for each in runs for step in each.steps if step.kind in FAULT_KINDS]
    assert {(step.subject.effect if type(step.subject) is LinkFault else step.kind).name for step in faults} == expected


def test_custom_checks_see_each_request_once_and_a_restart_for_each_crash():
    task = f"""{TASK}
{CHECK_END}
    kinds = [event.kind for event in run.events]
    assert kinds.count("request") == 3 * len(run.nodes)
    assert kinds.count("crash") == kinds.count("restart") and run.up == run.nodes
"""
    assert search(task=task).test_level(3, range(10)) is None


def test_requests_cited_by_a_failed_check_survive_shrinking_and_mutation_by_the_solution():
    task = f"""{TASK}
def requests(nodes, random):
    return [(time, 1, {{"text": [nodes[-1]]}}) for time in (1, 2)]
{CHECK_END}
    run.fail("nothing was reported", *run.requests)
"""
    source = "from coreto import Node\nclass A(Node):\n def on_request(self, request): request['text'].pop()"
    failed = search(source, task).test_seed(1, 0)
    assert [step.sentence for step in describe_steps(failed.run, 3)] == ['node 1 gets the request {"text": [3]}'] * 2


@pytest.mark.parametrize(
    ("edits", "place", "words"),
    [
        ({CHECK_END: "def check_end(run)\n"}, "def check_end", "cannot parse"),
        ({CHECK_END: "def check_ends(run):\n"}, '"""', "is missing `def check_end(run)`"),
        ({CHECK_END: "def check_end():\n"}, "def check_end", "like this: `def check_end(run)`"),
        ({'"""Write': 'TEXT = """Write'}, "TEXT", "task description"),
        ({'"two-phase-commit"': '"../x"'}, "NAME", "letters"),
        ({'"two-phase-commit"': '"lamport"'}, "NAME", "another name"),
        ({": bool": ": set"}, "REPORTS", "The types are"),
        ({'"restarts"]': '"crashes"]'}, '"crashes"]', 'Unknown fault "crashes"'),
        ({"node, request\n": "0, request\n"}, "def requests", "(seconds, node, dict)"),
        ({"random.random() < 0.9": "{1}"}, "def requests", "(seconds, node, dict)"),
        ({'("t1", "t2", "t3")': "iter(str, 0)"}, "def requests", "up to 200"),
        ({"random.uniform(0, 4)": "type(random)().random()"}, "def requests", "different requests"),
        (in_check_report("import time"), "import time", "may import only"),
        (in_check_report("report.data['x']"), "['x']", "['x']`: KeyError"),
        (in_check_report("run.seen = 1"), "run.seen", "read-only"),
        (in_check_report("len(report.data['commit'])"), "len(report", f"on line {line_with('self.report', RIGHT)}"),
        ({": bool": ": list[set]"}, "REPORTS", "The types are"),
        ({": [],": ': {"node": 3},'}, '"node"', 'Unknown level key "node"'),
        ({": [],": ': {"nodes": 26},'}, '"nodes"', "from 2 to 25"),
        ({": [],": ': {"nodes": [3, 4.0]},'}, '"nodes"', "from 2 to 25"),
        ({": [],": ': {"never_crash": [4]},'}, "never_", "from 1 to 3"),
        ({": [],": ': {"max_permanent_crashes": 3},'}, "max_", "from 1 to 2"),
        ({": [],": ': ["lossy-crashes"],'}, "lossy", "also needs"),
        ({": [],": ': {"nodes": 2, "faults": ["permanent-crashes"]},'}, "permanent", ") is zero here"),
        ({": [],": ': {"nodes": 2, "never_crash": [1, 2], "faults": ["restarts"]},'}, "never_", "every node"),
        ({"start + random.uniform(0, 0.2)": '"end"'}, "def requests", '"setup" or "final"'),
        (in_check_report("raise SystemExit"), "raise", "SystemExit"),
        (in_check_report("return False"), "def check_report", "must not return a value"),
        (in_check_report("run.fail('x', 1)"), "run.fail", "followed by events"),
        (in_check_report("SEEN.append(1); run.fail('x')") | {"NAME": "SEEN = []\nNAME"}, "SEEN", "variable SEEN"),
    ],
)
def test_error_in_a_custom_exercise_file_is_reported_with_its_line_number(edits, place, words):
    task = edited(TASK, edits)
    with pytest.raises(FailureError) as raised:
        search(task=task).test_seed(1, 0)
    assert raised.value.failure.rule == EXERCISE_MISTAKE
    assert str(raised.value).startswith(f"task.py:{line_with(place, task)}: ")
    assert words in str(raised.value)


@pytest.mark.processes
@pytest.mark.parametrize("loop", ["while True: pass", "sum(iter(int, 1))"])
def test_infinite_loop_in_a_custom_check_is_reported_as_an_exercise_error(loop):
    file = ExerciseFile(Path("task.py"), edited(TASK, in_check_report(loop)))
    pool = WorkerPool(Path("mine.py"), RIGHT, limits=Limits(handler_seconds=0.3), exercise_file=file)
    with pool, pytest.raises(FailureError, match=rf"task.py:{line_with(loop, file.source)}: .* infinite loop"):
        pool.test_level(1, range(1))


def test_message_in_flight_when_a_partition_starts_is_shown_as_dropped():
    vote = Request(time=1.0, node=2, content={"transaction": "t1", "vote": True})
    partition = Partition(time=1.001, duration=1.0, side=frozenset({1}))
    tested = search(edited(RIGHT, {'self.set_timer("retry", 0.4)': "pass"}))
    failed = tested.inspect(Schedule(seed=0, node_count=3, faults=(partition,), requests=(vote,)))
    step = describe_steps(failed.run, 3)[0]
    assert step.lost_receivers == [1]
    assert "dropped in transit" in step.actions[-1]


def test_node_that_floods_reports_fails_at_the_line_of_the_report_call():
    source = edited(RIGHT, {"self.report(": "for _ in range(1000): self.report("})
    assert search(source, LENIENT_TASK).test_seed(1, 0).failure.line == line_with("self.report", source)


@pytest.mark.processes
def test_grader_suggests_testing_the_exercise_if_all_submissions_fail_the_same_way(coreto):
    Path("typo.py").write_text(edited(TASK, {'"commit": bool': '"comit": bool'}))
    for name in ("ana.py", "bia.py"):
        Path(name).write_text(RIGHT)
    assert "Test the exercise typo.py" in coreto("simulate", "ana.py", "bia.py", "--exercise", "typo.py").stdout


def test_quotes_in_an_exercise_description_are_escaped_in_the_starter_file():
    text = 'C:\\new """" {x}'
    file = ExerciseFile(Path("task.py"), f"{text!r}\n{TASK}")
    assert ast.get_docstring(ast.parse(OwnExercise(file, load_exercise(file)).starter())).startswith(text)


@pytest.mark.processes
def test_commands_suggested_for_a_custom_exercise_test_it_and_reproduce_the_failure(coreto):
    shown = coreto("learn", "my task.py")
    assert "Node 1 coordinates." in shown.stdout
    assert "a bad network (lost messages, late messages, duplicated messages)" in shown.stdout
    assert shown.stderr == ""
    tested = coreto(*shlex.split(shown.stdout.partition("To test it: coreto ")[2].splitlines()[0]), "--json")
    failure = json.loads(tested.stdout)["failure"]
    repeated = coreto(*shlex.split(failure["repeat"])[1:], "--page", "failure.html")
    assert (tested.returncode, repeated.returncode) == (1, 1)
    assert failure["sentence"] in Path("failure.html").read_text("utf-8")


@pytest.mark.processes
def test_custom_exercise_gets_a_warning_if_a_node_that_does_nothing_passes_it(coreto):
    Path("easy.py").write_text(LENIENT_TASK)
    assert "a node that does nothing passes easy.py" in coreto("learn", "easy.py").stderr


@pytest.mark.processes
def test_bug_in_the_teachers_exercise_file_fails_no_student(coreto):
    files = {
        "task.py": edited(TASK, in_check_report("report.data['transaction'][0]")),
        "ana/mine.py": RIGHT,
        "bia/mine.py": HASTY,
        "bia/task.py": LENIENT_TASK,
        "caio/mine.py": edited(RIGHT, {"transaction=name": "transaction=''"}),
        "dora/node.rb": "class Node; end",
    }
    for name, text in files.items():
        Path("class", name).parent.mkdir(parents=True, exist_ok=True)
        Path("class", name).write_text(text)
    finished = coreto("simulate", "class", "--exercise", "class/task.py", "--seeds", "0-1", "--json")
    rows = json.loads(finished.stdout)["files"]
    assert [row["result"] for row in rows] == ["passed", "failed", "no verdict", "no solution"]
    assert rows[1]["line"] == line_with("self.report", HASTY)
    assert "written in Ruby" in rows[-1]["sentence"]
    assert (finished.returncode, finished.stderr.count("IndexError")) == (2, 1)


@pytest.mark.processes
def test_file_in_another_programming_language_is_reported_as_such():
    with WorkerPool(Path("node.js"), "console.log(1)") as pool, pytest.raises(FailureError, match="in JavaScript"):
        pool.test_level(1, range(1))
