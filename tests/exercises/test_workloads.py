"""Heavy workloads fail no correct solution, and idle or slow nodes hide no bug."""

from dataclasses import replace
from pathlib import Path

import pytest

from coreto.exercises.engine.simulation import simulate
from coreto.exercises.tasks.exercise_file import ExerciseFile
from coreto.exercises.trace import FailureError
from coreto.exercises.workers.limits import Limits
from coreto.exercises.workers.worker_pool import WorkerPool
from tests.exercises import workload_nodes as nodes
from tests.exercises.example_tasks import SOLUTIONS, TASKS, task_with
from tests.exercises.workload_nodes import source_of
from tests.support.exercises import edited, task_search

FINAL_READ = "yield 'final', 1, {}"


def first_run(source, task, **changes):
    search = task_search(source, task)
    return simulate(search.solution, search.exercise.judge(replace(search.draw_schedule(1, 0), **changes)))


HEAVY = {
    nodes.TrafficGrowsWithEachRequest: "for time in range(15): yield time, 1, {'id': time}",
    nodes.NewsSpreadsForNineSeconds: "yield 0, 1, {}",
    nodes.SetsManyTimers: "for _ in range(100): yield 1, 1, {}",
    nodes.LogsAllRequests: "for _ in range(200): yield 1, 1, {'text': 'x' * 100}",
}
"""The task's requests for each solution."""


@pytest.mark.parametrize("node_class", HEAVY)
def test_correct_solution_with_25_nodes_passes_a_heavy_workload(node_class):
    assert first_run(source_of(node_class), task_with({"nodes": 25}, HEAVY[node_class])).failure is None


def test_many_reports_per_request_from_every_node_do_not_fail_the_run():
    source = source_of(nodes.ReportsOften)
    assert first_run(source, task_with({"nodes": 5}, client="for _ in range(900): yield 0, 1, {}")).failure is None


@pytest.mark.parametrize("count", [3, 25])
def test_traffic_that_keeps_growing_after_the_last_request_is_reported_as_a_flood(count):
    source = source_of(nodes.TrafficGrowsForever)
    task = task_with({"nodes": count}, "for time in range(5): yield time + 0.1, 1, {}")
    assert first_run(source, task).failure.rule == "flood"


@pytest.mark.processes
def test_simulation_whose_trace_exceeds_the_memory_limit_gives_no_verdict():
    source = source_of(nodes.FillsTheTrace)
    task = ExerciseFile(Path("task.py"), task_with(requests=FINAL_READ))
    pool = WorkerPool(Path("mine.py"), source, limits=Limits(memory_mib=100), exercise_file=task)
    with pool, pytest.raises(FailureError, match="No verdict: this run has more traffic"):
        pool.test_level(1, range(1))


def test_gossip_solution_stays_within_its_message_budget_in_the_longest_running_seed():
    source = edited(SOLUTIONS["gossip"], {"if numbers:": "if True:", "0.8": "1.5"})
    assert task_search(source, TASKS["gossip"]).test_level(1, range(9, 12)) is None


def test_simulator_skips_idle_heartbeats_without_moving_the_final_read():
    source, task = source_of(nodes.Heartbeats), task_with(requests=FINAL_READ)
    full, quick = first_run(source, task), first_run(source, task, skips_idling=True)
    assert len(quick.steps) < len(full.steps) / 4
    assert len(quick.steps) + quick.skipped_steps == pytest.approx(len(full.steps), rel=0.1)
    assert [step.time for run in (full, quick) for step in run.steps if step.is_client_request] == [10.25, 10.25]


@pytest.mark.parametrize(
    ("node_class", "check_end"),
    [
        (nodes.FailsByVariable, "pass"),
        (nodes.FailsByGenerator, "pass"),
        (nodes.FailsByDisk, "pass"),
        (nodes.FailsByClock, "pass"),
        (nodes.FailsByTimer, "pass"),
        (nodes.FailsByMessage, "pass"),
        (nodes.Heartbeats, "if len(run.messages) >= 150: run.fail('too many')"),
    ],
    ids=["variable", "generator", "disk", "clock", "timer", "message", "budget"],
)
def test_skipping_idle_time_does_not_hide_bugs_that_occur_while_idle(node_class, check_end):
    search = task_search(source_of(node_class), task_with({"nodes": 3}, FINAL_READ, check_end=check_end))
    assert search.test_seed(1, 3)


@pytest.mark.parametrize(
    ("node_class", "is_skipped"),
    [(nodes.TimeoutNeverFires, True), (nodes.TimeoutMayFire, False), (nodes.DrawsANumber, False)],
)
def test_idle_time_is_skipped_only_if_no_random_event_could_end_it(node_class, is_skipped):
    run = first_run(source_of(node_class), task_with(requests=FINAL_READ), skips_idling=True)
    assert bool(run.skipped_steps) == is_skipped


def test_simulator_does_not_skip_time_for_nodes_that_only_seem_idle():
    source = source_of(nodes.ReadyByChance)
    assert task_search(source, task_with({"nodes": 2}, FINAL_READ)).test_level(1, range(10)) is None


def test_variable_shared_between_nodes_is_detected_even_if_its_value_is_restored():
    source = source_of(nodes.BorrowsAGlobal, "BOX = []")
    with pytest.raises(FailureError, match="share the variable BOX"):
        task_search(source, task_with(requests=FINAL_READ)).test_level(1, range(1))


@pytest.mark.parametrize(
    ("outside", "change"),
    [
        ("class Box: pass\nbox = Box()", "box.count = 1"),
        ("class Box: pass\nbox = Box()\nbox.count = 0", "box.count += 1"),
        ("class Box: pass\nbox = Box()\nbox.count = 0", "box.__dict__ = {'count': 1}"),
        ("class Box: pass\nbox = Box()\nbox.count = 0", "box.total = vars(box).pop('count')"),
        ("class Box: __slots__ = ['count']\nbox = Box()\nbox.count = 0", "box.count += 1"),
        ("class Box(list): pass\nbox = Box()", "box.append(1)"),
        ("class Box(bytearray): pass\nbox = Box()", "box.append(1)"),
        ("class Box(random.Random): pass\nbox = Box(1)", "box.random()"),
        ("import enum\nRole = enum.Enum('Role', 'box')", "Role.box.count = 1"),
        ("def make(box):\n def add():\n  nonlocal box\n  box += 1\n return add\nadd = make(0)", "add()"),
    ],
)
def test_shared_state_check_detects_a_change_made_after_an_earlier_check_passed(outside, change):
    snapshot = (solution := task_search(source_of(nodes.Idle, outside), task_with()).solution).shared_state
    assert snapshot.changed_name() is None
    exec(change, solution.node_class.store_many.__globals__, {})
    assert snapshot.changed_name() == "box"


def test_slow_starting_solution_gets_faults_after_its_first_report():
    source = source_of(nodes.StartsSlowlyAndCannotRestart)
    search = task_search(source, task_with(["restarts"], "yield 0, 1, {}"))
    search.exercise = search.exercise._replace(aimed_runs=((),))
    assert search.test_level(1, range(3)).failure.rule == "exception"


def test_startup_faults_need_a_level_with_losses_and_restarts_and_spare_never_crash_nodes():
    def crashed_nodes(faults):
        exercise = task_search(source_of(nodes.Idle), task_with({"faults": faults, "never_crash": [1]})).exercise
        return {run.faults[0].node for seed in range(40) for run in exercise.start_up_schedules(1, seed, 0.1)}

    assert [crashed_nodes(faults) for faults in (["losses", "restarts"], ["losses"], ["restarts"])] == [
        {2, 3},
        set(),
        set(),
    ]
