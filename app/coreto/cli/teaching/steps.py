"""For `coreto learn`: lists the learning path, runs one of its steps, or opens a teacher's own lesson or exercise.

A *step* is the tour, a lesson, a scenario, a script, a puzzle or an exercise (see `teaching.learning_path`). Most steps
are run by another command: `coreto learn split-brain` means `coreto scenario run split-brain`.
"""

import argparse
import os
import sys
from collections.abc import Iterator
from pathlib import Path

import msgspec

from coreto.cli.launch.role_options import cluster_folder
from coreto.cli.parser import parse
from coreto.cli.printing import show_data, show_lines
from coreto.cli.statuses import DONE, USAGE, CommandError
from coreto.cli.teaching.exercises import offer_exercises, show_own_exercise, solved_exercises, write_starter
from coreto.cli.teaching.own_exercise import open_exercise, open_lab, read_exercise_file
from coreto.cli.teaching.project import PROJECT_WORDS
from coreto.client.errors import ClientError
from coreto.commands.interpreter.name_suggestions import nearest
from coreto.exercises.catalogue import EXERCISES, LAB_NAMES
from coreto.exercises.student_code.source_clues import may_have_node
from coreto.exercises.student_code.source_files import PYTHON_ENDINGS
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.data.folder import DataFolder
from coreto.output.results import ALL_WORDS
from coreto.teaching.learning_path import KINDS, Step, main_steps, steps
from coreto.teaching.lesson import LETTERS, TABS, Card, Plan
from coreto.teaching.lesson_roles import VOTERS_MIN
from coreto.texts import _, choose_language
from coreto.texts.user_text import excerpt, with_home
from coreto.web.teaching.lesson_fit import USUAL_PROGRAMS, obstacles
from coreto.web.teaching.own_lessons import LessonError, read_own, warnings_of

COMMANDS = {
    "tour": (),
    "lesson": ("guide",),
    "scenario": ("scenario", "run"),
    "script": ("play",),
    "puzzle": ("play",),
    "exercise": ("learn",),
}
"""For each kind of step, the command that runs it: the words between `coreto` and the step's name."""


def run_step(options: argparse.Namespace) -> int:
    language = choose_language(options.lang, os.environ)
    # These need no list of all steps, which takes as long as the rest of the command.
    name = (options.step or "").lower()
    if name in LAB_NAMES:
        return show_own_exercise(open_lab(name), _only_language(options), as_json=options.json)
    if name in EXERCISES:
        return write_starter(name, _only_language(options), as_json=options.json)
    if options.step is None and not options.json and sys.stdout.isatty():
        show_lines(_first_screen(main_steps(language)))
        return DONE
    path = steps(language)
    wants_all = name in ALL_WORDS and not os.path.isfile(options.step)  # noqa: PTH113 -- never raises
    is_list = options.step is None or wants_all
    if is_list and options.json:
        listed = [_data(step, order) for order, step in enumerate(path, 1)]
        show_data({"steps": listed, "solved_exercises": sorted(solved_exercises(options.data))})
        return DONE
    if is_list:
        show_lines(_listed(path, solved_exercises(options.data)))
        return DONE
    step = next((step for step in path if step.name == name), None)
    if step is None:
        return _read_file(options, [*PROJECT_WORDS, *(step.name for step in path)])
    if step.kind == "lesson" and not options.json:
        offer_exercises(step.name)
    chosen = parse([*_command(step), "--lang", language, *(["--json"] * options.json)])
    return int(chosen.run(chosen))


def _only_language(options: argparse.Namespace) -> str:
    if len(options.programming_languages) > 1:
        raise CommandError(_("An exercise has one language. Only `coreto learn project` takes several."), USAGE)
    return str(options.programming_languages[0])


def _command(step: Step) -> tuple[str, ...]:
    return (*COMMANDS[step.kind], step.name)


def _data(step: Step, order: int) -> dict[str, object]:
    """Return a step for --json. `order` is its position on the path."""
    return {**step._asdict(), "command": _command(step), "order": order}


def _first_screen(path: list[Step]) -> Iterator[str]:
    tour, *lessons = path
    longest = max(len(step.name) for step in lessons)
    yield _("To begin, run `coreto learn tour`.")
    yield f"  {tour.name:{longest}}  {tour.title}"
    yield _("Then take the lessons, in this order:")
    yield from (f"  {step.name:{longest}}  {step.title}" for step in lessons)
    yield ""
    yield _("This command shows lesson plans. To take or teach a lesson, open Learn in the web interface.")
    yield _("To start your group's project: `coreto learn project --in python,java`.")
    yield _("For the puzzles, scenarios and exercises of each lesson, run `coreto learn all`.")


def _listed(path: list[Step], solved_names: set[str]) -> Iterator[str]:
    kinds = {kind: _(word) for kind, word in KINDS.items()}
    room, longest, part = max(map(len, kinds.values())), max(len(step.name) for step in path), ""
    for step in path:
        if step.part != part:
            yield (part := step.part)
        title = "" if step.kind == "lesson" else step.title
        if step.name in solved_names:
            title = _("{title} (solved)", title=title)
        yield f"  {kinds[step.kind]:{room}}  {step.name:{longest}}  {title}".rstrip()
    yield ""
    yield _("This command shows lesson plans. To take or teach a lesson, open Learn in the web interface.")
    yield _("A scenario runs on a real cluster. A script plays the protocol message by message.")
    yield _("In a puzzle, one rule is off and you control the network: see Learn in the browser.")
    yield _("In an exercise you write the algorithm, and Coreto looks for its bugs: `coreto learn lamport`.")
    yield _("To start your group's project: `coreto learn project --in python,java`.")
    yield _("To begin, run `coreto learn tour`.")


def _read_file(options: argparse.Namespace, step_names: list[str]) -> int:
    """Check a teacher's own lesson, and print how Coreto has understood it. This also handles an exercise file, and a
    mistyped name of a step."""
    wanted = options.step
    file = Path(with_home(wanted))
    if not (os.path.lexists(file) or file.suffix or len(file.parts) > 1):
        if near := nearest(wanted, step_names):
            raise CommandError(_("There is no step {name}. Did you mean {near}?", name=wanted, near=near), USAGE)
        raise CommandError(_("There is no step {name}. To see all steps, run `coreto learn all`.", name=wanted), USAGE)
    if file.name.lower().endswith(PYTHON_ENDINGS):
        exercise_file = read_exercise_file(file)
        if may_have_node(exercise_file.source) and not exercise_file.seems_exercise:
            raise CommandError(_("To test an exercise, run `coreto simulate {file}`.", file=wanted), USAGE)
        return show_own_exercise(open_exercise(exercise_file), _only_language(options), as_json=options.json)
    try:
        plan = read_own(file)
    except LessonError as error:
        raise CommandError(str(error), USAGE) from None
    _check_against_cluster(plan, cluster_folder(options.data))
    if options.json:
        remarks = {"notes": plan.notes, "warnings": plan.warnings, "dead_links": plan.dead_links}
        lesson = msgspec.to_builtins(plan.lesson)
        for card in filter(None, [*lesson["cards"], lesson["challenge"]]):
            card["lens"] = card.pop("tab")  # the key that scripts read
        show_data(lesson | remarks)
    else:
        show_lines(_understood(plan))
        fine = _("The lesson has no errors. To teach it, add the file in the web interface, under Learn.")
        show_lines(["", *(warnings_of(plan) or [fine])])
    return DONE


def _check_against_cluster(plan: Plan, folder: Path) -> None:
    """Raise `CommandError` if a command or a check of the lesson does not fit the running cluster. If none runs, assume
    the default cluster of `coreto up`."""
    try:
        control = ControlClient(DataFolder(folder).control)
        control.info()  # fails soon if a cluster has only left its file behind
        programs = [role.name for role in control.in_force().roles]
        remark = ""
    except ClientError:
        programs = list(USUAL_PROGRAMS)
        remark = _(
            "No cluster is running in {folder}, so the lesson was checked against the default cluster.", folder=folder
        )
    if found := obstacles(plan, programs, VOTERS_MIN):
        raise CommandError(f"{plan.lesson.name}, {found[0].rstrip('.')}. {remark}".strip(), USAGE)


def _understood_card(card: Card) -> Iterator[str]:
    yield from (f"   {text}" for text in card.explanation)
    for place, choice in enumerate(card.choices):
        yield f"   {'✓' if place == card.answer else ' '} {LETTERS[place]}: {choice}"
        yield from (f"        {reason}" for reason in card.reasons[place : place + 1] if reason)
    yield from (f"   {line}" for line in (*card.shown.splitlines(), *card.moves, card.script) if line)
    yield from (f"   > {line}" for line in card.action)
    for fact in card.facts:
        letter = "" if fact.choice is None else f"{LETTERS[fact.choice]}: "
        yield f"   ? {letter}{fact.kind} {fact.value}".rstrip()
    yield f"   [{TABS[card.tab][0]}] {card.result}"
    yield from (f"   {text}" for text in (card.why, *card.steps) if text)


def _understood(plan: Plan) -> Iterator[str]:
    """Yield the parsed lesson as text, so that its author can see how each part was read."""
    lesson = plan.lesson
    yield from filter(None, (lesson.title, lesson.goal))
    for number, card in enumerate(lesson.cards, 1):
        yield from ("", f"{number}. {card.sentence}", *_understood_card(card))
    for sentence in lesson.summary:
        yield from ("", f"- {sentence}")
    if lesson.challenge:
        yield from ("", _("Challenge: {task}", task=lesson.challenge.sentence), *_understood_card(lesson.challenge))
    if lesson.code:
        yield from ("", f"{lesson.code.meaning} {lesson.code.code}: {lesson.code.name}")
    for number, (question, answer) in enumerate(lesson.sheet, 1):
        yield from ("", f"{number}) {question}", f"   {answer}")
    for term in lesson.terms:
        yield from ("", f"{term.name}: {term.meaning} {term.code}".rstrip())
    if plan.notes:
        yield from ("", _("Notes for you, which the class does not see:"))
    for line, note in plan.notes:
        yield "   " + _("line {line}: {reason}", line=line, reason=excerpt(" ".join(note.split())))
