"""For `coreto simulate FOLDER`: decides who handed in which files, and which of them get a row in the teacher's table.

A *hand-in* is one entry of the class's folder: a student's folder, archive or file. Each gets at least one row. `ours`
are the files whose code, apart from comments and layout, is Coreto's own: the *starter* of an exercise, or its worked
solution. They appear if a student has copied one, or has handed in the manual that `coreto guide --save` wrote.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from coreto.cli.teaching.class_files import ClassFile, Content, in_order
from coreto.exercises.catalogue import EXERCISES, Exercise
from coreto.exercises.our_files import OurFile, OurFiles
from coreto.exercises.student_code.source_clues import imported_names
from coreto.exercises.student_code.source_files import other_language_sentence
from coreto.texts import _
from coreto.tools.check.classes.archives import archive_ending
from coreto.tools.compose.folders import name_list, natural_sort_key

NO_NODE, OUR_SOLUTION = "no-node", "our-solution"
"""The values of `Entry.rule` for a row that has nothing to judge: no solution was found, or only Coreto's own."""
MANUAL_FOLDER = "exercises"
"""The folder of our files in a saved manual."""


class Entry(NamedTuple):
    """A row of the table, before any file has run."""

    hand_in: str
    name: str
    file: ClassFile | None = None
    """What is to be judged, if anything."""
    remark: str = ""
    rule: str | None = None
    """Why there is nothing to judge: `NO_NODE` or `OUR_SOLUTION`."""


def roster(files_by_root: dict[Path, list[ClassFile]], our_files: OurFiles, due: Exercise | None = None) -> list[Entry]:
    """Return the rows in the order of their names."""
    starter_stems = {Path(exercise.file_name).stem for exercise in (*EXERCISES.values(), due) if exercise}
    entries: list[Entry] = []
    for root, files in files_by_root.items():
        solutions = [file for file in files if file.content is Content.NODE]
        ours = {file.name: kind for file in solutions if (kind := our_files.recognize(file.source))}
        own_names = [file.name for file in solutions if not _is_from_manual(file.name, ours)]
        for hand_in, own_files in _hand_ins(root, files, own_names, starter_stems).items():
            entries += _entries(hand_in, in_order(own_files), ours)
    # A module that a solution imports from its folder is no hand-in of its own.
    helpers = _helper_names([entry.file for entry in entries if entry.file])
    entries = [entry for entry in entries if entry.file or entry.name not in helpers]
    return sorted(entries, key=lambda entry: natural_sort_key(entry.name))


def _hand_ins(
    root: Path, files: list[ClassFile], solution_names: list[Path], starter_stems: set[str]
) -> dict[Path, list[ClassFile]]:
    """Group the files by their hand-in.

    A learning platform may have wrapped the class in further folders or archives. So descend while a folder has only
    one child. In the first folder with several, each child is a hand-in. If the descent reaches a single file, or a
    folder with one student's solutions, everything is one hand-in.
    """
    folder = root
    while files and all(file.name != folder for file in files):
        if _is_one_students(folder, solution_names, starter_stems):
            break
        children = {file.name: folder / file.name.relative_to(folder).parts[0] for file in files}
        if len(set(children.values())) == 1:
            folder = children[files[0].name]
            continue
        files_by_stem = defaultdict(list)  # ana.py and ana.pdf are one hand-in
        for file in files:
            # A loose file lies directly in the class's folder, and not in a student's folder or archive.
            is_loose = children[file.name] == file.name and file.content is not Content.EMPTY_FOLDER
            child = children[file.name]
            files_by_stem[_without_ending(child) if is_loose or archive_ending(child) else child].append(file)
        return files_by_stem
    is_file = archive_ending(folder) or any(
        file.name == folder and file.content is not Content.EMPTY_FOLDER for file in files
    )
    return {_without_ending(folder) if is_file else folder: files} if files else {}


def _is_one_students(folder: Path, solution_names: list[Path], starter_stems: set[str]) -> bool:
    """Whether all solutions lie directly in the folder, and are named after an exercise and not after a student."""
    is_hers = [name.parent == folder and _without_ending(name).name in starter_stems for name in solution_names]
    return bool(is_hers) and all(is_hers)


def _without_ending(path: Path) -> Path:
    ending = archive_ending(path) or (".py.txt" if path.name.lower().endswith(".py.txt") else path.suffix)
    return path.with_name(path.name[: len(path.name) - len(ending)] or path.name)


def _is_from_manual(name: Path, ours: dict[Path, OurFile]) -> bool:
    """Whether a file is part of a saved manual: it is Coreto's own, and lies in a folder `exercises` with at least one
    other such file."""
    return name in ours and name.parent.name == MANUAL_FOLDER and sum(other.parent == name.parent for other in ours) > 1


def _entries(path: Path, files: list[ClassFile], ours: dict[Path, OurFile]) -> Iterator[Entry]:
    """Yield the rows of one hand-in: one for each possible solution, or else one that says why there is none."""
    hand_in = path.name or path.resolve().name
    candidates = [file for file in files if file.content in (Content.NODE, Content.UNREADABLE)]
    own_candidates = [file for file in candidates if not _is_from_manual(file.name, ours)]
    for file in own_candidates:
        if ours.get(file.name) is OurFile.SOLUTION:
            yield Entry(hand_in, str(file.name), None, _("This is Coreto's worked solution."), OUR_SOLUTION)
        else:
            remark = _("This is Coreto's starter, unchanged.") if file.name in ours else ""
            yield Entry(hand_in, str(file.name), file, remark)
    if own_candidates:
        return
    name = str(files[0].name if len(files) == 1 else path)
    if candidates:
        yield Entry(hand_in, name, None, _("The only solutions here are those of Coreto's manual."), OUR_SOLUTION)
    else:
        yield Entry(hand_in, name, None, _what_was_found(files), NO_NODE)


def _what_was_found(files: list[ClassFile]) -> str:
    files = [file for file in files if file.content is not Content.EMPTY_FOLDER]
    if not files:
        return _("The folder is empty.")
    if problems := [file.problem for file in files if file.problem]:
        return problems[0]
    if other_language := other_language_sentence(file.name for file in files):
        return other_language
    if len(files) == 1 and files[0].content is Content.NO_NODE and not files[0].source.strip():
        return _("{file} is empty.", file=files[0].name.name)
    return _("No subclass of Node was found in: {files}.", files=name_list([file.name.name for file in files]))


def _helper_names(judged_files: list[ClassFile]) -> set[str]:
    """Return the names of the modules that the judged files would import from their own folders."""
    return {str(file.name.with_name(f"{name}.py")) for file in judged_files for name in imported_names(file.source)}
