"""Her code runs in child processes. A limit names her line, and the number of processes changes nothing."""

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from coreto.exercises.trace import FailureError
from coreto.exercises.workers.limits import Limits
from coreto.exercises.workers.worker_pool import WorkerPool
from tests.exercises.attempts import BLAMED, source_with
from tests.support.exercises import first_failure, solution_text
from tests.support.program import COMMAND, environment
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

SHORT = Limits(handler_seconds=0.4)
SMALL = Limits(memory_mib=100)
NEXT = "\n        "
CASES = {
    "while around slower loops": f"while True: # blamed{NEXT}    for n in range(10**5): abs(n)",
    "while around a call": f"def wait(): return any(n < 0 for n in range(999)){NEXT}while not wait(): pass # blamed",
    "for that extends its list": "for peer in self.peers: self.peers.append(sum(range(99))) # blamed",
    "generator inside a for": f"for peer in self.peers:{NEXT}    any(n < 0 for n in itertools.count()) # blamed",
    "while inside a bare except": f"try:{NEXT}    while True: pass # blamed{NEXT}except: pass",
    "loop inside a builtin": "sum(itertools.count()) # blamed",
    "list that doubles": f"log = [1]{NEXT}while True: log += log # blamed",
    "list inside a builtin": "list(itertools.repeat(1)) # blamed",
    "allocation inside a bare except": f"try: [0] * 10**10 # blamed{NEXT}except: pass",
}
MEMORY_CASES = ("list that doubles", "list inside a builtin", "allocation inside a bare except")


def failed_run_of(source, limits):
    with WorkerPool(Path("relógio.py"), source, limits=limits) as pool:
        return pool.test_level(1, range(3))


def blamed_line(source):
    return source.partition(BLAMED)[0].count("\n") + 1


@pytest.mark.parametrize("case", CASES)
def test_time_or_memory_limit_error_points_to_the_students_line(case):
    if case == "list inside a builtin" and sys.platform == "darwin":
        pytest.skip("macOS cannot limit memory")
    source = source_with({"outside": "import itertools", "on_start": CASES[case]})
    limits, rule = (SMALL, "memory") if case in MEMORY_CASES else (SHORT, "endless-loop")
    failure = failed_run_of(source, limits).failure
    assert (failure.rule, failure.line) == (rule, blamed_line(source)), failure.sentence


def test_parent_process_memory_does_not_count_towards_the_solutions_limit():
    ballast = bytearray(2 * SMALL.memory_mib << 20)
    source = source_with({"on_start": f"for n in range(3 * 10**6): pass{NEXT}1 / 0"})
    assert failed_run_of(source, SMALL).failure.rule == "exception"
    del ballast


def test_run_stopped_by_a_resource_limit_keeps_its_steps_up_to_the_offending_handler():
    source = source_with({"on_start": "self.send(1, {})", "on_message": "while sender == 2: pass"})
    steps = failed_run_of(source, SHORT).run.steps
    assert (steps[-1].node, steps[-1].cause.node) == (1, 2)


def test_endless_loop_that_swallows_an_api_error_is_reported_as_that_error():
    source = source_with({"on_start": f"while True:{NEXT}    try: self.send(0, {{}}) # blamed{NEXT}    except: pass"})
    failure = failed_run_of(source, SHORT).failure
    assert (failure.rule, failure.line) == ("receiver", blamed_line(source))


@pytest.mark.parametrize(
    ("parts", "limits", "expected"),
    [
        ({"outside": "while True: pass"}, SHORT, ("endless-loop", 2)),
        ({"on_start": "while True: pass"}, Limits(total_seconds=1), ("too-slow", None)),
    ],
)
def test_resource_limit_hit_outside_a_simulated_run_aborts_the_check(parts, limits, expected):
    with pytest.raises(FailureError) as raised:
        failed_run_of(source_with(parts), limits)
    assert (raised.value.failure.rule, raised.value.failure.line) == expected


def test_work_limit_is_hit_at_the_same_seed_regardless_of_handler_speed():
    def last_seed(delay):
        source = solution_text("lamport", {"self.clock = clock": f"self.clock = clock; sum(range({delay}))"})
        seeds = []
        with (
            WorkerPool(Path("mine.py"), source, limits=Limits(total_steps=200)) as pool,
            pytest.raises(FailureError, match="after 200 handler calls"),
        ):
            pool.test_level(1, range(200), seeds.append)
        return seeds[-1]

    assert 0 < last_seed(0) == last_seed(50_000)


@pytest.mark.parametrize(
    ("exercise", "edits"),
    [
        ("lamport", {"self.store(clock=clock)": "pass"}),
        pytest.param(
            "majority-election",
            {"def on_start(self):": "def on_start(self):\n        self.store(epoch=0)"},
            marks=pytest.mark.nightly("a longer search"),
        ),
    ],
)
def test_failure_is_the_same_in_this_process_and_with_any_number_of_workers(exercise, edits):
    source = solution_text(exercise, edits)
    level, expected = first_failure(source, levels=[3])
    for jobs in (1, 3):
        with WorkerPool(Path("solution.py"), source, jobs) as pool:
            failed_run = pool.test_level(level, range(200))
        assert failed_run.schedule == expected.schedule
        assert failed_run.failure.sentence == expected.failure.sentence


def test_time_in_the_debugger_does_not_count_towards_the_handler_time_limit(tmp_path):
    program = """
import sys
from pathlib import Path
from coreto.exercises.workers.limits import Limits
from coreto.exercises.workers.worker_pool import WorkerPool
with WorkerPool(Path("mine.py"), sys.argv[1], limits=Limits(handler_seconds=0.3)) as pool:
    print(pool.debug(pool.exercise.draw_schedule(1, 0), sys.stdout).failure.sentence)
"""
    source = source_with({"outside": "import sys", "on_start": f"breakpoint(){NEXT}self.send(1, {{}}){NEXT}1 / 0"})
    busy = "clock = sys.modules['time'].process_time\nend = clock() + 1\nwhile clock() < end: pass\n"
    command = [sys.executable, "-c", program, source]
    output = subprocess.run(command, input=f"{busy}s\ns\nc\n", capture_output=True, text=True, check=True).stdout
    assert "-> 1 / 0" in output, "`s` stays in her file"
    assert "ZeroDivisionError" in output.splitlines()[-1]


@pytest.mark.skipif(sys.platform == "win32", reason="signals a process group")
def test_ctrl_c_ends_the_command_and_its_workers_despite_a_bare_except(tmp_path):
    file = tmp_path / "mine.py"
    file.write_text(
        solution_text("lamport", {"self.clock = clock": f"try: breakpoint(); self.clock = clock{NEXT}except: pass"})
    )
    pipe = subprocess.PIPE
    command = [*COMMAND, "simulate", str(file), "--seeds", "0"]
    with subprocess.Popen(
        command, stdin=pipe, stdout=pipe, stderr=pipe, env=environment(), start_new_session=True
    ) as process:
        next(line for line in process.stdout if line.startswith(b"->"))
        os.killpg(process.pid, signal.SIGINT)
        assert (process.wait(), process.stderr.read()) == (130, b"")
        wait_until(lambda: not has_processes(process.pid), "the kernel has ended the sandbox's processes")


def has_processes(group):
    try:
        os.killpg(group, 0)
    except ProcessLookupError:
        return False
    return True
