"""Chooses the solution to grade when a student has handed in several, for a class's table and for Gradescope alike."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Collection
from itertools import takewhile
from pathlib import Path

from coreto.exercises.class_download import is_in_backup_folder
from coreto.exercises.student_code.source_clues import declared_exercise, fingerprint
from coreto.tools.check.classes.solution_files import ClassFile, Content
from coreto.tools.check.classes.solution_projects import ProjectRules, has_backup_name

SECTION_SIZE = 4
"""A folder with this many different solutions to one exercise is a section of the class, whatever lies beside it."""
_VERSION = re.compile(r"(?<![a-z])(v|vers(ion|[aã]o)|attempt|tentativa|draft|rascunho|final)(?![a-z])", re.IGNORECASE)


def choices_by_exercise(files: list[ClassFile], rules: ProjectRules, ours: Collection[Path]) -> list[list[ClassFile]]:
    """Return, for each exercise that one student has solved, the files that may be the one to grade. `ours` names the
    unchanged starters and worked solutions."""
    files = _preferring(files, lambda file: file.name not in ours)
    backups = _backups(files)
    if any(file.content is Content.NODE and file.name not in {*ours, *backups} for file in files):
        files = [file for file in files if file.content is Content.NODE or rules.has_main_name(file)]
    due_name = rules.due.name if rules.due else None
    if rules.due is None or rules.due.is_ours:  # only a teacher's own task lets a solution omit the exercise's name
        files = _preferring(files, lambda file: bool(_exercise_of(file)) or file.content is not Content.NODE)
    by_exercise: dict[str | None, list[ClassFile]] = defaultdict(list)
    for file in files:
        by_exercise[_exercise_of(file) or due_name].append(file)
    groups = [by_exercise[due_name]] if rules.due and due_name in by_exercise else by_exercise.values()
    return [_likeliest(_preferring(group, lambda file: file.name not in backups), rules) for group in groups]


def rival_count(files: list[ClassFile], rules: ProjectRules, ours: Collection[Path]) -> int:
    """Return the most solutions to one exercise that may belong to different students."""
    starters = [file.name for file in files if file.name in ours and rules.has_main_name(file)]
    spares = {*_backups(files), *starters[:1]}
    depth = common_depth([file.name for file in files])
    rivals = [file for file in files if file.content is Content.NODE and file.name not in spares]
    exercises = [_exercise_of(file) for file in rivals if not _VERSION.search(str(Path(*file.name.parts[depth:])))]
    return max(map(exercises.count, set(exercises)), default=0)


def is_section(rivals: int, single_solution_count: int) -> bool:
    """Whether a folder holds several students' solutions, and not one student's attempts. The more of its neighbours
    have a single solution, the likelier it is that each folder is a student's."""
    return rivals >= min(single_solution_count + 2, SECTION_SIZE)


def _likeliest(files: list[ClassFile], rules: ProjectRules) -> list[ClassFile]:
    if len(files) == 1:
        return files
    first, *others = sorted(files, key=lambda file: (not rules.has_main_name(file), len(str(file.name))))
    if rules.has_main_name(first):
        others = [file for file in others if not file.name.is_relative_to(first.name.parent)]
    code = _code_of(first)
    return [first, *(file for file in others if _code_of(file) != code)]


def _backups(files: list[ClassFile]) -> set[Path]:
    depth = common_depth([file.name for file in files])
    return {file.name for file in files if has_backup_name(file) or is_in_backup_folder(Path(*file.name.parts[depth:]))}


def common_depth(paths: list[Path]) -> int:
    """Return how many leading folders all paths share."""
    levels = zip(*(path.parent.parts for path in paths), strict=False)
    return len(list(takewhile(lambda names: len(set(names)) == 1, levels)))


def _exercise_of(file: ClassFile) -> str | None:
    """Return the exercise that a file names, or else inherits."""
    sources = [file.source, *(helper.source for helper in file.helpers.values())]
    return next(filter(None, map(declared_exercise, sources)), None)


def _code_of(file: ClassFile) -> set[str]:
    sources = [file.source, *(helper.source for helper in file.helpers.values())]
    return {fingerprint(source) or source for source in sources} | {file.problem}


def _preferring(files: list[ClassFile], is_preferred: Callable[[ClassFile], bool]) -> list[ClassFile]:
    return list(filter(is_preferred, files)) or files
