"""The worked solutions, the starters and the mistakes of the exercises, and a search without the command line."""

from collections.abc import Sequence
from pathlib import Path

from coreto.exercises.catalogue import DEFAULT_SEEDS, EXERCISES
from coreto.exercises.engine.simulation import simulate
from coreto.exercises.explaining.counterexample import describe_steps, summary_lines
from coreto.exercises.explaining.drawing import draw
from coreto.exercises.explaining.summary import key_events
from coreto.exercises.search import Search
from coreto.exercises.shrinking import FailedRun
from coreto.exercises.student_code.solution import Solution
from coreto.exercises.tasks.exercise_file import ExerciseFile
from coreto.exercises.trace import FailureError

ROOT = Path(__file__).parents[2]
SOLUTIONS = ROOT / "docs/exercises"
OTHER_DESIGNS = ROOT / "tests/exercises/other_designs"


def solution_text(exercise: str, edits: dict[str, str] | None = None) -> str:
    return edited((SOLUTIONS / EXERCISES[exercise].file_name).read_text("utf-8"), edits or {})


def own_version(source: str) -> str:
    """Return the same program, changed enough that a class's table does not take it for ours."""
    return f"{source}\nAUTHOR = 'a student'\n"


def edited(text: str, edits: dict[str, str]) -> str:
    for old, new in edits.items():
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    return text


def starter_path(exercise: str, language: str = "en") -> Path:
    return ROOT / "docs" / language / "exercises" / EXERCISES[exercise].file_name


def correct_programs() -> dict[str, str]:
    """Return the source of every program that must pass, by a name for it."""
    programs = {name: solution_text(name) for name in EXERCISES}
    programs["lamport, by the course's rule"] = solution_text("lamport", {'["clock"]) + 1': '["clock"])'})
    for path in sorted(OTHER_DESIGNS.glob("*.py")):
        name = path.stem.replace("_", "-")
        programs[f"{name}, another design" if name in EXERCISES else name] = path.read_text("utf-8")
    return programs


def task_search(solution: str, task: str) -> Search:
    return Search(Solution(Path("mine.py"), solution), ExerciseFile(Path("task.py"), task))


def diagram_of(failed: FailedRun, source: str, columns: int = 0) -> list[str]:
    summary = key_events(failed.run, source)
    return list(
        draw(
            describe_steps(failed.run, failed.schedule.node_count, summary), columns, summary_lines(failed.run, summary)
        )
    )


def first_broken_rule(source: str, seeds: Sequence[int] = DEFAULT_SEEDS) -> str | None:
    """Make the same runs as `first_failure`, but the hardest level first, and without shrinking. That is faster."""
    try:
        search = Search(Solution(Path("solution.py"), source))
    except FailureError as error:
        return error.failure.rule
    exercise = search.exercise
    for seed in seeds:
        for level in range(len(exercise.levels), 0, -1):
            for schedule in exercise.draw_schedules(level, seed):
                if failure := simulate(search.solution, exercise.judge(schedule)).failure:
                    return failure.rule
    return None


def first_failure(
    source: str, seeds: range = DEFAULT_SEEDS, levels: Sequence[int] = ()
) -> tuple[int, FailedRun] | None:
    """Test the levels in order, as `coreto simulate FILE` does. Return the first level that fails, and its run."""
    search = Search(Solution(Path("solution.py"), source))
    for level in levels or range(1, len(search.exercise.levels) + 1):
        if failed_run := search.test_level(level, seeds):
            return level, failed_run
    return None
