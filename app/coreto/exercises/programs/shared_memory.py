"""Checks that a program's nodes keep nothing in global variables or static fields, although they share a process.

A *life* is a node's steps from a start to its next crash. A real node's life depends only on its inputs, so it is
replayed in a new process. If the node acts differently there, it has either used shared memory, or its language's own
randomness, such as the order of a Go map. Repeating tells them apart: randomness gives the same variety of results in
both kinds of process, but shared memory gives one result alone, and never that one in company.
"""

import time
from collections.abc import Mapping
from enum import Enum, auto
from itertools import zip_longest
from typing import NamedTuple

from coreto.exercises.engine.isolation import ReplayedComputer
from coreto.exercises.engine.simulation import simulate
from coreto.exercises.judges.judge import Judge
from coreto.exercises.programs.program_solution import ProgramSolution
from coreto.exercises.student_code.driver import unpack
from coreto.exercises.trace import (
    CONCURRENCY,
    Action,
    CancelTimer,
    Failure,
    FailureError,
    Run,
    Send,
    SetTimer,
    Step,
    StepKind,
    Store,
)
from coreto.texts import _

REPEATS = 10
"""Replays of each kind before a program is accused. Chance alone passes both tests once in half a million times."""

Effects = list[object]
"""What a node did in one step."""


class Life(NamedTuple):
    """A node's steps from a start or a restart, up to its next crash."""

    steps: list[Step]
    disk: dict[str, bytes]


class Outcome(Enum):
    """What the replay of a life has shown, if it is no mistake."""

    SAME = auto()
    RANDOM = auto()


def lives_in(run: Run) -> list[Life]:
    lives: list[Life] = []
    current: dict[int, Life] = {}
    disks: dict[int, dict[str, bytes]] = {}
    for step in run.steps:
        if step.kind in (StepKind.CRASH, StepKind.NETWORK) or step.supplied_as:
            continue
        disk = disks.setdefault(step.node, {})
        if step.kind in (StepKind.START, StepKind.RESTART):
            current[step.node] = Life([], dict(disk))
            lives.append(current[step.node])
        current[step.node].steps.append(step)
        for action in step.actions:
            if isinstance(action, Store):
                disk |= action.packed_values
    return lives


def check_life(solution: ProgramSolution, judge: Judge, run: Run, life: Life) -> Outcome:
    """Raise `FailureError` if this life of a run depended on memory outside its node."""
    with solution.in_new_processes(isolates_nodes=True):
        alone = _replay(solution, judge, [life], life.steps)
    position = _first_difference(run, life, alone)
    if position is None:
        return Outcome.SAME
    step = life.steps[position]
    own_steps = life.steps[: position + 1]
    expected = [alone[own_step].effects for own_step in own_steps]
    all_lives = lives_in(run)
    all_steps = run.steps[: run.steps.index(step) + 1]
    for _repeat in range(REPEATS):
        with solution.in_new_processes(isolates_nodes=True):
            again = _replay(solution, judge, [life], own_steps, needs_lines=True)
        with solution.in_new_processes(isolates_nodes=False):
            solution.monitor.begin_run(judge.schedule)
            simulate(solution, type(judge)(judge.schedule))  # leaves what an earlier run would have left
            in_company = _replay(solution, judge, all_lives, all_steps, needs_lines=True)
        if [again[own_step].effects for own_step in own_steps] != expected:
            return Outcome.RANDOM
        if [in_company[own_step].effects for own_step in own_steps] == expected:
            return Outcome.RANDOM
    raise sharing_error(_line_of_difference(in_company[step], again[step]))


def replay_alone(solution: ProgramSolution, judge: Judge, life: Life, pauses: Mapping[Step, float]) -> list[Effects]:
    """Return what a node does in each step, in a new process. `pauses` has the real seconds to wait before a step."""
    with solution.in_new_processes(isolates_nodes=True):
        return [result.effects for result in _replay(solution, judge, [life], life.steps, pauses).values()]


def sharing_error(line: int | None = None) -> FailureError:
    sentence = _(
        "Your nodes act differently when each has a process of its own, so they depend on a global variable or a "
        "static field. Real nodes share no memory, and lose it in a crash: keep all state in the node's own fields."
    )
    return FailureError(Failure("shared-state", sentence, line=line))


class _Result(NamedTuple):
    effects: Effects
    lines: list[int]
    """The line of each effect, or 0."""


def _line_of_difference(one: _Result, other: _Result) -> int | None:
    for position, (effect, other_effect) in enumerate(zip_longest(one.effects, other.effects)):
        if effect != other_effect:
            return (one if position < len(one.effects) else other).lines[position] or None
    return None


def _replay(
    solution: ProgramSolution,
    judge: Judge,
    lives: list[Life],
    steps: list[Step],
    pauses: Mapping[Step, float] = {},
    *,
    needs_lines: bool = False,
) -> dict[Step, _Result]:
    """Give the nodes their recorded inputs for those `steps` that belong to the `lives`, and return what they did."""
    life_by_step = {step: life for life in lives for step in life.steps}
    monitor = solution.monitor
    monitor.begin_run(judge.schedule, is_inspecting=needs_lines)  # which costs a stack trace for each action
    nodes = {}
    results = {}
    for step in filter(life_by_step.__contains__, steps):
        life = life_by_step[step]
        if step is life.steps[0]:
            computer = ReplayedComputer(judge, step.node, life.disk)
            driver = solution.new_driver(computer, judge.schedule, step.node, judge.setup.get(step.node))
            nodes[step.node] = computer, driver
        computer, driver = nodes[step.node]
        computer.time, computer.actions = step.time, []
        if step in pauses:
            time.sleep(pauses[step])
        failure = driver.handle(step)
        lines = [action.line for action in computer.actions] + [failure.line or 0 if failure else 0]
        results[step] = _Result([*map(_effect, computer.actions), *([failure.rule] if failure else [])], lines)
    return results


def _first_difference(run: Run, life: Life, replayed: dict[Step, _Result]) -> int | None:
    for position, (step, next_step) in enumerate(zip_longest(life.steps, life.steps[1:])):
        recorded = list(map(_effect, step.actions))
        effects = replayed[step].effects
        if run.failure and run.failure.rule in ("exception", CONCURRENCY) and step is run.steps[-1]:
            recorded.append(run.failure.rule)
        elif next_step is None:  # a crash or a refusal may have dropped the step's last actions from the record
            effects = effects[: len(recorded)]
        if effects != recorded:
            return position
    return None


def _effect(action: Action) -> object:
    """Return what the node did, whatever the order of a map's keys."""
    match action:
        case Send():
            return action.receiver, unpack(action.packed)
        case SetTimer():
            return action.name, action.seconds
        case CancelTimer():
            return (action.name,)
        case Store():
            return [{name: unpack(packed) for name, packed in action.packed_values.items()}]
    return action.result
