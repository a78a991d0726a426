"""Solutions of several files, tested through `assert_passes`."""

import bdb
import linecache
import logging
import random
import re
import sys
from pathlib import Path

import pytest

from coreto import Node, assert_passes
from coreto.exercises.student_code.helper_files import find_helpers
from coreto.exercises.student_code.source_files import read_source
from coreto.exercises.workers.limits import Limits
from coreto.exercises.workers.worker_pool import WorkerPool
from coreto.texts import LANGUAGES
from tests.exercises.attempts import source_with
from tests.exercises.two_part_lab import STUDENT, TEACHER, write_files
from tests.support.exercises import ROOT, solution_text

SLOW_RETRY = {"second.py": STUDENT["second.py"] + "    retry_seconds = 150\n"}


@pytest.fixture(autouse=True)
def _lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("CORETO_LANG", "en")
    write_files(TEACHER, Path("teacher"))
    write_files(STUDENT)


def judge(files, seeds=range(4), **options):
    write_files(files)
    assert_passes("second.py", "teacher/task.py", seeds=seeds, **options)


def explanation_of(files, **options):
    with pytest.raises(AssertionError) as raised:
        judge(files, **options)
    return str(raised.value).replace("\\", "/")


def helper(body, top=""):
    return {"util/ids.py": f"{top}\ndef new_id():\n    {body}\n"}


def test_solution_can_import_an_earlier_part_a_helper_package_and_the_teachers_library(capsys):
    with pytest.warns(UserWarning, match="changes in links.py are ignored"):
        judge({"links.py": "1 / 0", **helper("print('started')")}, seeds=0, level=1)
    assert "[0.000 s, node 2] started" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("top", "body", "line", "words"),
    [
        ("", "1 / 0", 3, "ZeroDivisionError"),
        ("", "if:", 3, "cannot parse this"),
        ("import time", "time.time()", 3, "self.now()"),
        ("", "open('x')", 3, "cannot use files"),
        ("from first import Last", "pass", 1, "'Last' from 'first'"),
        ("import links", "links.missing", 3, "module 'links' has no attribute"),
        ("import task", "pass", 1, "cannot use task"),
        ("from ... import x", "pass", 1, "cannot use"),
        ("seen = []", "seen.append(1)", 1, "share the variable seen"),
        ("import queue; jobs = queue.Queue()", "jobs.put(1)", 1, "share the variable jobs"),
        ("import array; cells = array.array('i', [0])", "cells[0] = 1", 1, "share the variable cells"),
        ("import queue", "queue.PriorityQueue().get()", 3, "wait forever"),
    ],
)
def test_failure_in_a_helper_module_is_reported_with_its_file_and_line(top, body, line, words):
    text = explanation_of(helper(body, top))
    assert f"util/ids.py:{line}: " in text
    assert words in text


def test_teachers_library_overrides_the_students_copy_inside_a_package():
    package = {f"lab/{name}": source for name, source in STUDENT.items()} | {"lab/links.py": "1 / 0"}
    write_files({name: re.sub(r"from (links|first|util)", r"from lab.\1", text) for name, text in package.items()})
    with pytest.warns(UserWarning, match="links.py are ignored"):
        assert_passes("lab/second.py", "teacher/task.py", seeds=0)


def test_students_log_file_goes_to_a_scratch_folder_and_does_not_overwrite_exercise_data():
    write_files(
        {"grades.txt": "oi", "teacher/task.py": TEACHER["task.py"] + "assert open('grades.txt').close() is None"}
    )
    judge(helper("pass", "import logging; logging.FileHandler('grades.txt', 'w').close()"))
    assert Path("grades.txt").read_text("utf-8") == "oi"


def test_copy_of_the_teachers_library_that_differs_only_in_comments_gets_no_warning(recwarn):
    judge({"links.py": "# mine\n" + TEACHER["links.py"]}, seeds=0)
    assert not recwarn


def test_solution_may_inherit_the_exercise_name_of_an_earlier_part():
    judge({"second.py": STUDENT["second.py"].replace('exercise = "second"', "")}, seeds=0)
    write_files({"links.py": "from coreto import Node as Stubborn"})
    with pytest.raises(AssertionError, match=r"^second.py:3: class Second"):
        assert_passes("second.py")


def test_failure_report_names_the_file_of_each_executed_line_in_a_multi_file_solution():
    override = "    def on_timer(self, text):\n        super().on_timer(text)\n"
    text = explanation_of({"second.py": SLOW_RETRY["second.py"] + override})
    assert "lines run: first.py:5; second.py:9; links.py:6-7" in text


def test_unseeded_randomness_in_a_helper_names_its_line():
    files = helper("return random.Random().random()", "import random")
    files["second.py"] = STUDENT["second.py"] + "        self.set_timer('oi', new_id())"
    assert re.match(r"util/ids.py:3: .*\nTwo runs", explanation_of(files))


def test_module_imported_inside_a_handler_is_deterministic_and_checked_for_shared_state():
    late = {"util/late.py": "import random, second\nseen = [random.random()]"}
    late["second.py"] = STUDENT["second.py"] + "        self.set_timer('oi', new_id())"
    judge(late | helper("from . import late; return random.random()", "import random"))
    assert "util/late.py:2: " in explanation_of(helper("import util.late as late; late.seen.append(1); return 1"))


def test_uuids_in_a_simulation_are_unique_and_determined_by_the_seed(capsys):
    outputs = []
    for seed in (0, 0, 1):
        judge(helper("random.seed(1); print(uuid.uuid4(), uuid.uuid1())", "import random, uuid"), seed, level=1)
        outputs.append(re.findall(r"\S{36}", capsys.readouterr().out))
    assert outputs[0] == outputs[1]
    assert len({*outputs[0], *outputs[2]}) == len(outputs[0] + outputs[2]) >= 12


@pytest.mark.parametrize("line", ["1 / 0", "if:", "import numpy"])
def test_bug_in_the_teachers_library_is_reported_as_an_exercise_error(line):
    with pytest.raises(ValueError, match=r"links.py:1: the exercise has a mistake"):
        judge({"teacher/links.py": f"{line}\n{TEACHER['links.py']}"})


def test_failure_report_points_to_an_overlong_timer_and_lists_executed_lines_per_file():
    text = explanation_of(SLOW_RETRY)
    assert 'timer "oi", which was set to 150 s. Is the delay on line links.py:7' in text
    assert "lines run: first.py:5; links.py:6-7" in text
    level, seed = map(int, re.search(r"level=(\d+), seeds=(\d+)", text).groups())
    assert explanation_of({}, level=level, seeds=seed) == text


def test_breakpoint_triggers_only_in_the_replay_of_the_failing_run():
    times, skipped_code = [], set()

    class Debugger(bdb.Bdb):
        def dispatch_call(self, frame, arg):
            """Remember the functions without a breakpoint, as pydevd does."""
            if self.botframe and not self.get_file_breaks(frame.f_code.co_filename):
                skipped_code.add(frame.f_code)
            return None if frame.f_code in skipped_code else super().dispatch_call(frame, arg)

        def user_line(self, frame):
            if self.break_here(frame):
                times.append(frame.f_locals["self"]._driver.monitor.step.time)
            self.set_continue()

    debugger = Debugger()
    debugger.set_break(str(Path("first.py").absolute()), 5)
    try:
        text = debugger.runcall(explanation_of, SLOW_RETRY, level=2)
    finally:
        debugger.clear_all_breaks()
    assert [f"{time:.3f}" for time in times] == re.findall(r"(\d\.\d{3}) .* gets the request", text) != []


def test_interpreter_state_is_restored_after_testing_a_solution_in_process():
    def state():
        modules = {name: module for name, module in sys.modules.items() if name.startswith(("__", "util", "links"))}
        logs = list(logging.root.handlers), logging.root.level
        system = sys.stdout, sys.stderr, sys.gettrace(), list(sys.path), sys.getrecursionlimit()
        return modules, logs, system, random.getstate(), dict(vars(Node)), set(linecache.cache)

    top = "import coreto, logging, statistics, sys; logging.basicConfig(level=1); sys.path.append('x')"
    before = state()
    explanation_of(SLOW_RETRY | helper("sys.setrecursionlimit(5000)", top + "; coreto.Node.extra = 1"))
    assert state() == before


def test_keyboard_interrupt_in_a_solution_propagates_to_the_caller():
    with pytest.raises(KeyboardInterrupt):
        judge(helper("raise KeyboardInterrupt"))


@pytest.mark.parametrize("options", [{"seeds": []}, {"seeds": "0-9"}, {"seeds": -1}, {"level": 3}, {"level": 0}])
def test_assert_passes_raises_value_error_for_invalid_seeds_or_level(options):
    with pytest.raises(ValueError, match=r"seeds must|levels 1 to 2"):
        judge({}, **options)


@pytest.mark.parametrize(
    ("value", "advice"),
    [
        ("{'a': [{1}]}", "{1} is of type set. Convert it with sorted()"),
        ("{(1, 2): 3}", "key (1, 2) is a tuple"),
        ("enum.Enum('Kind', 'PUT').PUT", "with .name"),
        ("dataclasses.make_dataclass('Entry', ['term'])(1)", "with dataclasses.asdict()"),
        ("[2**64 - 1, 2**64]", f"{2**64} needs more than 64 bits"),
        ("uuid.uuid4()", "with str()"),
        ("{}.keys()", "with list()"),
        ("(loop := []).append(loop) or loop", "contains itself"),
    ],
)
def test_sending_an_unserializable_value_gives_advice_specific_to_its_type(value, advice):
    assert advice in explanation_of(helper(f"return {value}", "import dataclasses, enum, uuid"), seeds=0)


def test_non_breaking_spaces_in_source_are_replaced_only_if_it_does_not_parse():
    intended = "SPACE = '\u00a0'"
    write_files({"pasted.py": STUDENT["first.py"].replace(" ", "\u00a0"), "intended.py": intended})
    assert (read_source(Path("pasted.py")), read_source(Path("intended.py"))) == (STUDENT["first.py"], intended)


@pytest.mark.parametrize("language", LANGUAGES)
def test_example_tests_in_the_manual_pass_for_a_correct_solution_and_fail_for_a_buggy_one(language, monkeypatch):
    page = (ROOT / f"docs/{language}/exercises/projects.md").read_text("utf-8")

    def load_tests(source):
        write_files({"lamport.py": source})
        monkeypatch.setitem(sys.modules, "lamport", type(sys)("lamport"))
        exec(source, vars(sys.modules["lamport"]))
        names = {}
        exec("".join(re.findall(r"```python\n(.*?)```", page, re.DOTALL)[1:]), names)
        return names["test_first_seeds"], names["test_receiving_advances_the_clock"]

    for test in load_tests(solution_text("lamport")):
        test()
    for test in load_tests(solution_text("lamport", {"max(": "min("})):
        with pytest.raises(AssertionError):
            test()


@pytest.mark.processes
@pytest.mark.parametrize("body", ["while True: pass", "sum(itertools.count())"])
def test_endless_loop_in_a_helper_names_its_line(body):
    write_files(helper(body, "import itertools"))
    path, source = Path("mine.py"), source_with({"outside": "import util", "on_start": "util.new_id()"})
    with WorkerPool(path, source, limits=Limits(handler_seconds=0.3), helpers=find_helpers(path, source)) as pool:
        failure = pool.test_level(1, range(1)).failure
    assert (failure.rule, str(failure.line)) == ("endless-loop", "util/ids.py:3")
