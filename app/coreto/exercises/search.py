"""Looks for a run in which a solution fails, and makes that run as short as it can."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import zip_longest
from typing import NamedTuple

from coreto.exercises.catalogue import EXERCISES, Exercise
from coreto.exercises.counterexample import SHORT_STEPS, relevant_steps
from coreto.exercises.schedule import NODE_COUNTS, Crash, Fault, LinkFault, Schedule
from coreto.exercises.simulation import simulate
from coreto.exercises.solution import Solution
from coreto.exercises.trace import Failure, FailureError, Run
from coreto.texts import _

REPEATED_SEEDS = 2
"""The first seeds of each level run twice, to see whether the solution is repeatable."""
EXTRA_SEEDS, FAILURES_MAX = 30, 4
"""After a failure, further seeds are tried, because another failure may be shorter."""
SHRINK_STEPS_MAX = 30_000
"""Shrinking one schedule stops after it has simulated this many steps."""
COSTLY_RULES = ("endless-loop", "flood")
"""A run that breaks one of these is slow, and its line says all. It is not shrunk."""


class FailedRun(NamedTuple):
    """A shrunk schedule, and its inspected run."""

    schedule: Schedule
    run: Run
    failure: Failure


def exercise_of(solution: Solution) -> Exercise:
    """Return the exercise that the solution's class names."""
    name = getattr(solution.node_class, "exercise", None)
    if isinstance(name, str) and name in EXERCISES:
        return EXERCISES[name]
    sentence = _(
        'The class must name its exercise, as in exercise = "lamport". The exercises are: {names}.',
        names=", ".join(EXERCISES),
    )
    line = solution.line_of("exercise") or solution.line_of(solution.node_class.__name__)
    raise FailureError(Failure("exercise", sentence, line=line))


class Search:
    """Tests one solution. Its methods raise `FailureError` if the nodes share state, or a run cannot be repeated."""

    def __init__(self, solution: Solution) -> None:
        self.solution = solution
        self.exercise = exercise_of(solution)

    def test_level(self, level: int, seeds: range, on_seed: Callable[[int], None] | None = None) -> FailedRun | None:
        """Return the shortest failure that was found, or None if all seeds pass."""
        failed_runs: list[FailedRun] = []
        for seed in seeds:
            if on_seed is not None:
                on_seed(seed)
            schedule = self.exercise.draw_schedule(level, seed)
            run = self._run(schedule)
            if run.failure is not None or seed < seeds.start + REPEATED_SEEDS:
                _check_repeatable(self.solution, run, self._run(schedule, is_inspected=True))
            if run.failure is not None:
                failed_runs.append(self._shrink(schedule, run.failure))
            if failed_runs and _has_searched_enough(failed_runs, seed):
                break
        return min(failed_runs, key=_length, default=None)

    def debug(self, schedule: Schedule) -> None:
        """Run a schedule once more, with her `print` and `breakpoint` working."""
        self.solution.is_debugging = True
        try:
            self._run(schedule)
        finally:
            self.solution.is_debugging = False

    def _run(self, schedule: Schedule, *, is_inspected: bool = False) -> Run:
        return simulate(self.solution, self.exercise.judge(schedule), is_inspected=is_inspected)

    def _shrink(self, schedule: Schedule, failure: Failure) -> FailedRun:
        """Take any simpler schedule that breaks the same rule, until there is none."""
        steps_left = 0 if failure.rule in COSTLY_RULES else SHRINK_STEPS_MAX
        candidates = _simpler_schedules(schedule)
        while steps_left > 0 and (candidate := next(candidates, None)):
            run = self._run(candidate)
            steps_left -= len(run.steps)
            if run.failure is not None and run.failure.rule == failure.rule:
                schedule = candidate
                candidates = _simpler_schedules(schedule)
        run = self._run(schedule, is_inspected=True)
        if run.failure is None:
            raise _not_repeatable(self.solution)
        return FailedRun(schedule, run, run.failure)


def _length(failed_run: FailedRun) -> int:
    return len(relevant_steps(failed_run.run))


def _has_searched_enough(failed_runs: list[FailedRun], seed: int) -> bool:
    newest = failed_runs[-1]
    if len(failed_runs) >= FAILURES_MAX or seed >= failed_runs[0].schedule.seed + EXTRA_SEEDS:
        return True
    return newest.failure.rule in COSTLY_RULES or _length(newest) <= SHORT_STEPS


def _simpler_schedules(schedule: Schedule) -> Iterator[Schedule]:
    """Yield schedules with less in them, the boldest cuts first."""
    if schedule.node_count > min(NODE_COUNTS):
        yield _without_highest_node(schedule)
    for start, stop in _slices(len(schedule.faults)):
        yield replace(schedule, faults=schedule.faults[:start] + schedule.faults[stop:])
    for start, stop in _slices(len(schedule.requests)):
        yield replace(schedule, requests=schedule.requests[:start] + schedule.requests[stop:])


def _slices(length: int) -> Iterator[tuple[int, int]]:
    """Yield the bounds of the whole, of its halves, of its quarters, and so on; the later parts first."""
    size = length
    while size > 0:
        for stop in range(length, 0, -size):
            yield max(stop - size, 0), stop
        size //= 2


def _without_highest_node(schedule: Schedule) -> Schedule:
    node = schedule.node_count
    faults = tuple(fault for fault in schedule.faults if not _involves(fault, node))
    requests = tuple(request for request in schedule.requests if node not in (request.node, request.content.get("to")))
    smaller = Schedule(schedule.seed, node - 1, faults, requests)
    # A cluster of fewer nodes tolerates fewer permanent crashes, and Berkeley's coordinator would be another node.
    return replace(smaller, faults=tuple(fault for fault in faults if not _is_permanent(fault)))


def _involves(fault: Fault, node: int) -> bool:
    if isinstance(fault, Crash):
        return fault.node == node
    if isinstance(fault, LinkFault):
        return node in (fault.sender, fault.receiver)
    return node in fault.side


def _is_permanent(fault: Fault) -> bool:
    return isinstance(fault, Crash) and fault.downtime == float("inf")


def _check_repeatable(solution: Solution, first_run: Run, second_run: Run) -> None:
    for first_step, second_step in zip(first_run.steps, second_run.steps, strict=False):
        for first_action, second_action in zip_longest(first_step.actions, second_step.actions):
            if repr(first_action) != repr(second_action):
                raise _not_repeatable(solution, (first_action or second_action).line)
    if len(first_run.steps) != len(second_run.steps):
        raise _not_repeatable(solution)


def _not_repeatable(solution: Solution, action_line: int | None = None) -> FailureError:
    """Blame the line that takes the chance, or else that of the first action that differed."""
    line = solution.line_of_unseeded_chance() or action_line
    sentence = _(
        "Two runs with the same seed went differently, so a failure could not be repeated. Take chance only from "
        "functions such as random.uniform(), and not from random.Random(), id() or hash(). Do not call "
        "random.seed(): Coreto sets the seed."
    )
    return FailureError(Failure("not-repeatable", sentence, line=line))
