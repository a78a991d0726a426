"""Tells whether a program's actions depend on the real clock, which has nothing to do with the simulated time.

Reading that clock is no mistake: a log line may show it. So a program that mentions it is replayed with a few real
pauses, long enough for its deadlines to pass, and is only told if it then acts differently.
"""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path

from coreto.exercises.judges.judge import Judge
from coreto.exercises.programs.languages import (
    Language,
    bare_code,
    is_library_copy,
    is_test_program,
    language_of,
    real_clock_line,
)
from coreto.exercises.programs.program_solution import ProgramSolution
from coreto.exercises.programs.shared_memory import REPEATS, lives_in, replay_alone
from coreto.exercises.source_map import SourceMap, locate
from coreto.exercises.trace import Run, Step, StepKind
from coreto.texts import _

PAUSE_SECONDS = 1.1
"""Longer than the timeouts of most solutions."""
_VALUE = re.compile(r"[-.\w]+")


def _own_files(sources: SourceMap, main_source: str) -> Iterator[tuple[Language, Path, str]]:
    files = [(sources.path, main_source), *((file.path, file.source) for file in sources.helpers.values())]
    for path, source in files if language_of(sources.path) else ():
        if (language := language_of(path)) and not is_library_copy(path, source) and not is_test_program(path, source):
            yield language, path, source


def clock_sentence(sources: SourceMap, main_source: str) -> str:
    """Return what to say if a replay differs, or an empty text if the solution never reads the real clock."""
    for language, path, source in _own_files(sources, main_source):
        if number := real_clock_line(language, source):
            location = locate(sources.line(sources.file_name(path), number), sources.path, main_source)
            return _(
                "Your nodes act differently when a run is replayed, and {place} reads the real clock. Time is "
                "simulated, so that clock measures only how busy this computer is. Use the node's own time and timers.",
                place=f"{location.path.name}:{location.number}",
            )
    return ""


def has_own_randomness(sources: SourceMap, main_source: str) -> bool:
    files = _own_files(sources, main_source)
    return any(re.search(language.own_randomness, bare_code(source)) for language, _path, source in files)


def depends_on_real_time(solution: ProgramSolution, judge: Judge, run: Run, *, is_random: bool) -> bool:
    lives = lives_in(run)
    if not lives:
        return False
    # The node with the lowest number is usually a follower, whose deadlines matter most.
    life = max(lives, key=lambda life: (life.steps[0].kind is StepKind.START, -life.steps[0].node, len(life.steps)))
    # A deadline is usually checked when a timer fires.
    candidates = [step for step in life.steps if step.kind is StepKind.TIMER] or life.steps[1:]
    paused_steps = candidates[:1] + candidates[len(candidates) // 2 :][:1]

    def replay(pauses: Mapping[Step, float]) -> object:
        """Leave out what may vary without the clock: the order of a step's actions and of the values in them, as
        after a loop over a Go map, and in a random program the values themselves."""
        steps = replay_alone(solution, judge, life, pauses)
        return [len(effects) if is_random else sorted(_VALUE.findall(repr(effects))) for effects in steps]

    quick = replay({})
    if replay(dict.fromkeys(paused_steps, PAUSE_SECONDS)) == quick:
        return False
    return not is_random or all(replay({}) == quick for _repeat in range(REPEATS))
