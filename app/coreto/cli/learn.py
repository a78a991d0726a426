"""`coreto learn`: everything that teaches, as one numbered path. Each step runs the command that does the work."""

from __future__ import annotations

import argparse
import os
from collections.abc import Iterator
from typing import NamedTuple

from coreto.cli.parser import parse
from coreto.cli.printing import show_data
from coreto.cli.statuses import DONE, USAGE, CommandError
from coreto.lab.guide import chapters, documents
from coreto.lab.scenarios.reading import built_in
from coreto.output.visible import visible
from coreto.prompt.near import nearest
from coreto.simulator.lessons import read_lessons
from coreto.texts import _, choose_language


class Step(NamedTuple):
    """One step of the path."""

    part: str
    name: str
    title: str
    command: tuple[str, ...]
    """The words after `coreto`."""


def run_learn(options: argparse.Namespace) -> int:
    language = choose_language(options.lang, os.environ)
    path = list(_steps(language))
    if options.step is not None:
        chosen = parse([*_find(options.step, path).command, "--lang", language, *(["--json"] * options.json)])
        return int(chosen.run(chosen))
    if options.json:
        show_data({"steps": [{"number": number, **step._asdict()} for number, step in enumerate(path, 1)]})
        return DONE
    longest, part = max(len(step.name) for step in path), ""
    for number, step in enumerate(path, 1):
        if step.part != part:
            print(part := step.part)
        print(visible(f"  {number:2}  {step.name:{longest}}  {step.title}"))
    print(_("To begin, run `coreto learn 1`. A step can also be chosen by its name."))
    return DONE


def _steps(language: str) -> Iterator[Step]:
    part = _("First look")
    yield Step(part, "tour", _("Everything in three minutes"), ("tour",))
    for chapter in chapters(documents(), language):
        if chapter.path.endswith("/ten-minutes.md"):
            yield Step(part, chapter.name, chapter.title, ("guide", chapter.name))
        elif "/lessons/" in chapter.path and not chapter.path.endswith("README.md"):
            yield Step(_("Lessons of 50 minutes"), chapter.name, chapter.title, ("guide", chapter.name))
    for name, scenario in built_in().items():
        title = scenario.title.in_language(language)
        yield Step(_("Experiments on a real cluster"), name, title, ("scenario", "run", name))
    for lesson in read_lessons():
        if lesson.is_lesson:
            title = lesson.title.in_language(language)
            yield Step(_("The protocol, message by message"), lesson.name, title, ("play", lesson.name))


def _find(wanted: str, path: list[Step]) -> Step:
    for number, step in enumerate(path, 1):
        if wanted.lower() in (str(number), step.name):
            return step
    if near := nearest(wanted, [step.name for step in path]):
        raise CommandError(_("There is no step {name}. Did you mean {near}?", name=wanted, near=near), USAGE)
    raise CommandError(_("There is no step {name}. To see all steps, run `coreto learn`.", name=wanted), USAGE)
