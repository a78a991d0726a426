"""The learning path: the recommended order of all teaching material.

The tour comes first. Each lesson follows with its puzzles, scenarios, protocol scripts (see `coreto play`) and
exercises. Then come the labs, and last the scenarios and scripts that no lesson names.
`coreto learn`, `/learn` and the web interface all show this list, so they agree.
"""

from typing import Literal, NamedTuple

from coreto.exercises.catalogue import EXERCISES, LAB_NAMES
from coreto.exercises.tasks.labs import lab_title
from coreto.simulator.puzzles.reading import puzzles
from coreto.simulator.scripts.player import read_lessons
from coreto.teaching.lesson import Lesson
from coreto.teaching.lesson_file import lessons
from coreto.teaching.manual import documents
from coreto.teaching.scenarios.reading import built_in
from coreto.texts import N_, _

Kind = Literal["tour", "lesson", "scenario", "script", "puzzle", "exercise"]
KINDS: dict[Kind, str] = {
    "tour": N_("tour"),
    "lesson": N_("lesson"),
    "scenario": N_("scenario"),
    "script": N_("script"),
    "puzzle": N_("puzzle"),
    "exercise": N_("exercise"),
}


class Step(NamedTuple):
    """One item of the learning path, such as a lesson, a puzzle or an exercise."""

    kind: Kind
    name: str
    title: str
    part: str
    """The heading under which the step is listed; usually the title of its lesson."""


def main_steps(language: str) -> list[Step]:
    """Return only the tour and the lessons, without reading every scenario, script and puzzle."""
    return [_tour(), *map(_lesson_step, lessons(documents(), language))]


def _tour() -> Step:
    return Step("tour", "tour", _("Everything in three minutes"), _("First look"))


def _lesson_step(lesson: Lesson) -> Step:
    return Step("lesson", lesson.name, lesson.title, lesson.title)


def steps(language: str) -> list[Step]:
    """Return the path. The headings are in the active language."""
    unassigned_steps: dict[str, Step] = {}
    for name, scenario in built_in().items():
        unassigned_steps[name] = Step("scenario", name, scenario.title.in_language(language), _("Going further"))
    for script in read_lessons():
        # A script without a title is not meant for learners.
        if script.is_lesson:
            unassigned_steps[script.name] = Step(
                "script", script.name, script.title.in_language(language), _("Going further")
            )
    path = [_tour()]
    for lesson in lessons(documents(), language):
        path.append(_lesson_step(lesson))
        for puzzle in puzzles().values():
            if puzzle.lesson == lesson.name:
                path.append(Step("puzzle", puzzle.name, puzzle.title.in_language(language), lesson.title))
        path += [
            unassigned_steps.pop(name)._replace(part=lesson.title)
            for name in lesson.further
            if name in unassigned_steps
        ]
        for exercise in EXERCISES.values():
            if exercise.lesson == lesson.name:
                path.append(Step("exercise", exercise.name, _(exercise.title), lesson.title))
    labs = [Step("exercise", name, lab_title(name), _("Labs")) for name in LAB_NAMES]
    return [*path, *labs, *unassigned_steps.values()]
