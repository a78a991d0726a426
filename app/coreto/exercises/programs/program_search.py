"""Searches for a run in which a program fails. It differs from the search for Python in what it can rely on.

A program's runs need not repeat exactly, because its language may have randomness that no seed controls. A failure
still counts, since it did happen; it only takes more attempts to shrink and record.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from heapq import nlargest
from typing import NamedTuple

from coreto.exercises.catalogue import EXERCISE_NAMES, Exercise, unknown_exercise_sentence
from coreto.exercises.judges.judge import Judge
from coreto.exercises.planning.schedule import Schedule
from coreto.exercises.programs.program_solution import ProgramSolution
from coreto.exercises.programs.real_clock import clock_sentence, depends_on_real_time, has_own_randomness
from coreto.exercises.programs.shared_memory import REPEATS, Life, Outcome, check_life, lives_in, sharing_error
from coreto.exercises.search import REPEATED_SEEDS, BaseSearch, exercise_by_name, require_same_exercise
from coreto.exercises.shrinking import FailedRun, shrink
from coreto.exercises.tasks.exercise_file import EXERCISE_MISTAKE, ExerciseFile
from coreto.exercises.tasks.loader import load_exercise
from coreto.exercises.trace import CONCURRENCY, NO_ANSWER, NOT_JUDGED, Failure, FailureError, Run, StepKind
from coreto.exercises.workers.limits import TOO_SLOW

ATTEMPTS_MAX = 30
"""How often a failed schedule is run to record its failure again."""
LIVES_MAX = 6
"""How many lives of a failed run are replayed. Each needs a new process."""
RESTART_SEEDS = 6
"""Seeds from which restarted lives are chosen. The first two may have no node that had something to forget."""
_KILLING_RULES = ("endless-loop", "memory", NO_ANSWER, CONCURRENCY)
"""Failures that end the process, and so are too slow to shrink."""


class _PlayedLife(NamedTuple):
    life: Life
    judge: Judge
    run: Run
    has_past: bool
    """Whether the node had any input in an earlier life, and so something to forget."""

    def weight(self) -> tuple[bool, bool, int]:
        """What a node has on its disk is what a global variable would most likely hold instead."""
        return self.has_past, bool(self.life.disk), sum(len(step.actions) for step in self.life.steps)


def _most_revealing(restarted_lives: list[_PlayedLife]) -> list[_PlayedLife]:
    """Return the longest two lives, and the longest for each other kind of first input. A message can make up for what
    a node has forgotten, as a higher Lamport timestamp does, where a request or a timer would have shown it."""
    chosen: list[_PlayedLife] = []
    first_inputs: set[StepKind] = set()
    for played in sorted(restarted_lives, key=_PlayedLife.weight, reverse=True):
        first_input = {step.kind for step in played.life.steps[1:2]}
        if len(chosen) < 2 or not first_input <= first_inputs:
            chosen.append(played)
            first_inputs |= first_input
    return chosen


class ProgramSearch(BaseSearch[ProgramSolution]):
    """Tests one program. Its methods raise `FailureError` as those of `Search` do."""

    def __init__(self, solution: ProgramSolution, exercise_file: ExerciseFile | None = None, source: str = "") -> None:
        super().__init__(solution, _exercise_named(solution.exercise_name, exercise_file, source))
        self._has_confirmed_failure = False
        self._clock_sentence = clock_sentence(solution.monitor.sources, source)
        self._is_random = has_own_randomness(solution.monitor.sources, source)
        self._depends_on_real_time: bool | None = None

    def test_seed(self, level: int, seed: int, is_repeated: bool = False) -> FailedRun | None:
        for schedule, run in self._runs(level, seed):
            self._raise_task_mistake(run)
            if run.failure is not None:
                with self._naming_the_clock():
                    failed_run = self._record_failure(schedule, run)
                if run.failure.rule in _KILLING_RULES or not self._is_real_time(schedule, run):
                    return failed_run
                return failed_run._replace(failure=self._with_clock(failed_run.failure))
        return None

    def warnings(self) -> list[str]:
        warnings = super().warnings()
        if not self._clock_sentence:
            return warnings
        schedule = self.draw_schedule(1, 0)
        return [*warnings, self._clock_sentence] if self._is_real_time(schedule, self._run(schedule)) else warnings

    def check_isolation(self, level: int, seeds: Sequence[int]) -> None:
        """Replay the longest life that began with a start, and a few that began with a restart."""
        first_lives: list[_PlayedLife] = []
        later_lives: list[_PlayedLife] = []
        for number, seed in enumerate(seeds[:RESTART_SEEDS]):
            if number == REPEATED_SEEDS and not later_lives:  # this level has no restarts
                break
            for schedule in self.exercise.draw_schedules(level, seed):
                judge = self.exercise.judge(schedule)
                run = self._simulate(judge)
                nodes_with_past: set[int] = set()
                for life in lives_in(run):
                    start, *inputs = life.steps
                    lives = first_lives if start.kind is StepKind.START else later_lives
                    lives.append(_PlayedLife(life, judge, run, start.node in nodes_with_past))
                    if inputs:
                        nodes_with_past.add(start.node)
        chosen = nlargest(1, first_lives, _PlayedLife.weight) + _most_revealing(later_lives)
        with self._naming_the_clock():
            for life, judge, run, _has_past in chosen:
                if check_life(self.solution, judge, run, life) is Outcome.RANDOM:
                    self._require_pass_in_own_processes(judge.schedule)
                    return

    def _is_real_time(self, schedule: Schedule, run: Run) -> bool:
        if self._clock_sentence and self._depends_on_real_time is None:
            judge = self.exercise.judge(schedule)
            self._depends_on_real_time = depends_on_real_time(self.solution, judge, run, is_random=self._is_random)
        return bool(self._depends_on_real_time)

    @contextmanager
    def _naming_the_clock(self) -> Iterator[None]:
        """Surround replays, which raise `FailureError` if they differ. The real clock may be the reason."""
        try:
            yield
        except FailureError as error:
            if error.failure.rule in (NOT_JUDGED, TOO_SLOW, EXERCISE_MISTAKE):
                raise
            raise FailureError(self._with_clock(error.failure)) from None

    def _with_clock(self, failure: Failure) -> Failure:
        return failure._replace(sentence=f"{failure.sentence} {self._clock_sentence}".rstrip())

    def _require_pass_in_own_processes(self, schedule: Schedule) -> None:
        """A replay proves nothing about a program with randomness of its own, but a whole run does."""
        with self.solution.in_new_processes(isolates_nodes=True):
            run = self._run(schedule, is_inspected=True)
        if run.failure is not None:
            raise FailureError(run.failure._replace(evidence=(), reports=()))

    def _record_failure(self, schedule: Schedule, run: Run) -> FailedRun:
        """Shrink a failed run, and run it again to record its variables and lines."""
        failure = run.failure
        assert failure is not None
        if failure.rule in _KILLING_RULES:
            return self.inspect(schedule) or _without_steps(schedule, failure)
        if not self._has_confirmed_failure:
            self._confirm(schedule, run)
        shrunk = shrink(schedule, failure, self._run, len(run.steps), self.exercise.judge)
        for attempt in range(ATTEMPTS_MAX):
            candidate = shrunk if attempt < ATTEMPTS_MAX // 2 else schedule
            if failed_run := self.inspect(candidate, is_traced=True):
                return failed_run
        self._depends_on_real_time = bool(self._clock_sentence)  # no replay has failed again
        return _without_steps(schedule, failure)

    def _confirm(self, schedule: Schedule, run: Run) -> None:
        """Raise `FailureError` if the run failed because its nodes share memory. That would have shown in the first
        failure, so later ones aren't checked."""
        self._has_confirmed_failure = True
        judge = self.exercise.judge(schedule)
        for life in lives_in(run)[-LIVES_MAX:]:
            if check_life(self.solution, judge, run, life) is Outcome.RANDOM:
                self._compare_verdicts(schedule)
                return

    def _compare_verdicts(self, schedule: Schedule) -> None:
        """Raise `FailureError` if a schedule always fails in the shared process, and never in separate ones."""
        for _repeat in range(REPEATS):
            if self._run(schedule).failure is None:
                return
            with self.solution.in_new_processes(isolates_nodes=True):
                if self._run(schedule).failure is not None:
                    return
        raise sharing_error()


def _without_steps(schedule: Schedule, failure: Failure) -> FailedRun:
    failure = failure._replace(evidence=(), reports=())
    return FailedRun(schedule, Run([], failure), failure)


def _exercise_named(name: str, exercise_file: ExerciseFile | None, source: str) -> Exercise:
    if exercise_file is not None:
        exercise = load_exercise(exercise_file)
        require_same_exercise(name, exercise, line=None)
        return exercise
    if name not in EXERCISE_NAMES:
        raise FailureError(Failure("exercise", unknown_exercise_sentence(name)))
    return exercise_by_name(name, source)
