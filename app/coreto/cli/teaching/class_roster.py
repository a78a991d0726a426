"""For `coreto simulate FOLDER`: decides who submitted which files, and which of them get a row in the teacher's table.

A *submission* is one entry of the class's folder: a student's folder, archive or file. Each gets at least one
row. `ours` are the files whose code, apart from comments and layout, is Coreto's own: the *starter* of an exercise, or
its worked solution. They appear if a student has copied one, or has submitted the manual that `coreto guide --save`
wrote.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from coreto.cli.teaching.class_files import ClassFile, Content, in_order
from coreto.cli.teaching.class_projects import ProjectRules, helper_paths, is_test, reader_of
from coreto.exercises.catalogue import Exercise
from coreto.exercises.our_files import OurFile, OurFiles
from coreto.exercises.source_map import (
    NO_HELPERS,
    Helpers,
)
from coreto.exercises.student_code.helper_files import Reader, read_from_disk
from coreto.exercises.student_code.source_files import other_language_sentence
from coreto.texts import _
from coreto.tools.check.classes.archives import archive_ending
from coreto.tools.compose.folders import name_list, natural_sort_key

NO_NODE, OUR_SOLUTION = "no-node", "our-solution"
"""The values of `Entry.rule` for a row that has nothing to judge: no solution was found, or only Coreto's own."""
MANUAL_FOLDER = "exercises"
"""The folder of our files in a saved manual."""


class Entry(NamedTuple):
    """A row of the teacher's results table, before its solution is tested."""

    hand_in: str
    name: str
    file: ClassFile | None = None
    """What is to be judged, if anything."""
    remark: str = ""
    rule: str | None = None
    """Why there is nothing to judge: `NO_NODE` or `OUR_SOLUTION`."""


def roster(
    files_by_root: dict[Path, list[ClassFile]],
    our_files: OurFiles,
    due: Exercise | None = None,
    library: Helpers = NO_HELPERS,
    *,
    is_one_student: bool = False,
) -> list[Entry]:
    """Return the rows in the order of their names."""
    rules = ProjectRules(due, library)
    all_files = [file for files in files_by_root.values() for file in files]
    class_names = {file.name for file in all_files}
    entries: list[Entry] = []
    for root, files in files_by_root.items():
        nodes = [file for file in files if file.content is Content.NODE]
        ours = {file.name: kind for file in nodes if (kind := our_files.recognize(file.source))}
        own_files = [file for file in files if not _is_from_manual(file.name, ours)]
        # A spare starter is nobody's work, so it doesn't make a student's folder a class.
        work = [file for file in own_files if ours.get(file.name) is not OurFile.STARTER]
        project_reader = _project_reader(root, work, all_files, rules)
        if is_one_student and project_reader is None:
            project_reader = reader_of(all_files)
        if project_reader:
            nodes = rules.nodes(own_files)
        nodes = [file for file in nodes if not _is_from_manual(file.name, ours) and not is_test(file)]
        for hand_in, its_files in _hand_ins(root, files, _students_folder(nodes, rules), is_one_student).items():
            if project_reader:
                solutions = rules.solutions(in_order(its_files), project_reader)
            else:
                solutions = _isolated_solutions(in_order(its_files), class_names, ours, rules)
            is_loose = all(file.name.parent == hand_in.parent for file in its_files)
            if solutions or not is_loose or not all(is_test(file) or rules.is_library_copy(file) for file in its_files):
                entries += _entries(hand_in, in_order(its_files), solutions, ours)
    return sorted(_without_loose_helpers(entries, rules), key=lambda entry: natural_sort_key(entry.name))


def _isolated_solutions(
    files: list[ClassFile], class_names: set[Path], ours: dict[Path, OurFile], rules: ProjectRules
) -> list[ClassFile]:
    """Return the solutions in one submission of a class, with no access to classmates' files."""
    solutions = rules.solutions(files, reader_of(files, class_names))
    borrowed = rules.borrowed_solutions([file for file in solutions if file.name not in ours])
    if not borrowed:
        return solutions
    importable = [file for file in files if file.name not in borrowed]
    return rules.solutions(files, reader_of(importable, class_names))


def _project_reader(
    root: Path, files: list[ClassFile], all_files: list[ClassFile], rules: ProjectRules
) -> Reader | None:
    """If one of the command's arguments is a single student's work, return the files that it may import."""
    if [file.name for file in files] != [root]:
        own_files = [file for file in all_files if file.name.is_relative_to(root)]
        return reader_of(own_files) if rules.is_one_project(files) else None
    # A file that is named by itself imports from its folder, unless that is the class's folder.
    neighbours = [file for file in all_files if root.absolute().parent in file.name.absolute().parents]
    return read_from_disk if len(neighbours) == 1 or rules.is_one_project(neighbours) else None


def _without_loose_helpers(entries: list[Entry], rules: ProjectRules) -> Iterator[Entry]:
    """Each file in the top folder has become a submission, even one that a solution there imports."""
    judged = [entry.file for entry in entries if entry.file]
    imported = {path for file in judged for path in helper_paths(file)}
    imported |= {package for path in imported for package in path.parents}
    for entry in entries:
        if entry.file is not None:
            importers = [file for file in judged if entry.file.name in helper_paths(file, only_importable=True)]
            is_helper = any(
                rules.is_helper_of(entry.file, f) and f.name not in helper_paths(entry.file) for f in importers
            )
        else:
            is_helper = entry.rule == NO_NODE and Path(entry.name) in imported
        if not is_helper:
            yield entry


def _hand_ins(
    root: Path, files: list[ClassFile], students_folder: Path | None, is_one_student: bool
) -> dict[Path, list[ClassFile]]:
    """Group the files by their submission.

    A learning platform may have wrapped the class in further folders or archives. So descend while a folder has only
    one child. In the first folder with several, each child is a submission. If the descent reaches a single file, or a
    folder with one student's solutions, everything is one submission.
    """
    folder = root
    while files and all(file.name != folder for file in files):
        if folder == students_folder:
            break
        children = {file.name: folder / file.name.relative_to(folder).parts[0] for file in files}
        if len(set(children.values())) == 1:
            folder = children[files[0].name]
            continue
        if is_one_student:
            break
        files_by_stem = defaultdict(list)  # ana.py and ana.pdf are one submission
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


def _students_folder(solutions: list[ClassFile], rules: ProjectRules) -> Path | None:
    """Return the folder of the solutions, if their names show that it is one student's.

    Either all are named after their exercises, or one is and has helpers. At this point, files have helpers only if
    they form a single project.
    """
    named = list(filter(rules.is_named_after_exercise, solutions))
    folders = {file.name.parent for file in named}
    is_one_student = named == solutions or any(map(helper_paths, named))
    return folders.pop() if len(folders) == 1 and is_one_student else None


def _without_ending(path: Path) -> Path:
    ending = archive_ending(path) or (".py.txt" if path.name.lower().endswith(".py.txt") else path.suffix)
    return path.with_name(path.name[: len(path.name) - len(ending)] or path.name)


def _is_from_manual(name: Path, ours: dict[Path, OurFile]) -> bool:
    """Whether a file is part of a saved manual: it is Coreto's own, and lies in a folder `exercises` with at least one
    other such file."""
    return name in ours and name.parent.name == MANUAL_FOLDER and sum(other.parent == name.parent for other in ours) > 1


def _entries(
    path: Path, files: list[ClassFile], candidates: list[ClassFile], ours: dict[Path, OurFile]
) -> Iterator[Entry]:
    """Yield the rows of one submission: one for each possible solution, or else one that says why there is none."""
    hand_in = path.name or path.resolve().name
    own_candidates = [file for file in candidates if not _is_from_manual(file.name, ours)]
    for file in own_candidates:
        if ours.get(file.name) is OurFile.SOLUTION:
            yield Entry(hand_in, str(file.name), None, _("This is Coreto's worked solution."), OUR_SOLUTION)
        else:
            remark = _("This is Coreto's starter file, unchanged.") if file.name in ours else ""
            yield Entry(hand_in, str(file.name), file, f"{remark} {file.warning}".strip())
    if own_candidates:
        return
    name = str(files[0].name if len(files) == 1 else path)
    if candidates:
        yield Entry(hand_in, name, None, _("The only solutions here are the ones from Coreto's manual."), OUR_SOLUTION)
    else:
        yield Entry(hand_in, name, None, _what_was_found(files), NO_NODE)


def _what_was_found(files: list[ClassFile]) -> str:
    folder_problems = [file.problem for file in files if file.content is Content.EMPTY_FOLDER and file.problem]
    files = [file for file in files if file.content is not Content.EMPTY_FOLDER]
    if not files:
        return folder_problems[0] if folder_problems else _("The folder is empty.")
    if problems := [file.problem for file in files if file.problem]:
        return problems[0]
    if other_language := other_language_sentence(file.name for file in files):
        return other_language
    if len(files) == 1 and files[0].content is Content.NO_NODE and not files[0].source.strip():
        return _("{file} is empty.", file=files[0].name.name)
    return _("No subclass of Node was found in: {files}.", files=name_list([file.name.name for file in files]))
