"""Sorts one student's Python files into solutions, helpers and tests, and gives each solution its helpers.

Imports are resolved only among the files passed in, so nobody can import a classmate's file or the teacher's solution.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

from coreto.cli.teaching.class_files import ClassFile, Content
from coreto.exercises.catalogue import EXERCISES, Exercise
from coreto.exercises.source_map import NO_HELPERS, Helper, Helpers
from coreto.exercises.student_code.helper_files import Reader, find_helpers
from coreto.exercises.student_code.source_clues import declared_exercise, inherits_node
from coreto.texts import _

_TEST_NAME = re.compile(r"^test|_test$", re.IGNORECASE)
_TEST_CODE = re.compile(r"\b(def test|pytest\b|unittest\b|assert_passes\b)")
_TEST_TOOL = re.compile(r"^(from|import) (pytest|unittest)\b|\bassert_passes\b", re.MULTILINE)


def is_test(file: ClassFile) -> bool:
    has_test_name = _TEST_NAME.search(file.name.stem) or file.name.parent.name in ("tests", "testes")
    return file.name.name == "conftest.py" or bool(has_test_name and _TEST_CODE.search(file.source))


def reader_of(own_files: Collection[ClassFile], class_names: Collection[Path] = ()) -> Reader:
    """Serve only a student's own files. Importing any other file of the class fails with the reason."""
    helpers = {file.name: Helper(file.name, file.source, file.problem) for file in own_files}

    def read(path: Path) -> Helper | None:
        if path in helpers or path not in class_names:
            return helpers.get(path)
        problem = _(
            "{file} is not part of this hand-in. Put each student's files in a folder or zip of their own.",
            file=path.name,
        )
        return Helper(path, "", problem)

    return read


def helper_paths(file: ClassFile, *, only_importable: bool = False) -> set[Path]:
    helpers = [helper for helper in file.helpers.values() if not helper.is_library]
    return {helper.path for helper in helpers if not (only_importable and helper.problem)}


class ProjectRules(NamedTuple):
    """What the teacher has asked for, and has given to the class."""

    due: Exercise | None = None
    library: Helpers = NO_HELPERS

    @property
    def starter_stems(self) -> set[str]:
        return {Path(exercise.file_name).stem for exercise in (*EXERCISES.values(), self.due) if exercise}

    def solutions(self, files: list[ClassFile], read: Reader) -> list[ClassFile]:
        """Return the files to judge, including unreadable ones."""
        linked = [self._with_helpers(file, read) for file in files if not self.is_library_copy(file)]
        candidates = [file for file in linked if file.content in (Content.NODE, Content.UNREADABLE)]
        programs = [file for file in candidates if not is_test(file)] or list(filter(_stands_alone, candidates))
        solutions = [file for file in programs if not any(self.is_helper_of(file, other) for other in programs)]
        return solutions or programs

    def is_one_project(self, files: list[ClassFile]) -> bool:
        """Whether these files are one student's work. In a class, several files solve the same exercise."""
        programs = [file for file in files if not self.is_library_copy(file) and not is_test(file)]
        exercises = [declared_exercise(file.source) for file in programs if file.content is Content.NODE]
        if len(set(exercises)) < len(exercises):
            return False
        read = reader_of(files)
        linked = (self._with_helpers(file, read) for file in programs)
        nodes = [file for file in linked if file.content is Content.NODE]
        return any(all(self._is_part_of(other, main) for other in nodes if other is not main) for main in nodes)

    def is_library_copy(self, file: ClassFile) -> bool:
        for name, helper in self.library.items():
            depth = name.count(".") + 1 + helper.is_package
            if file.name.parts[-depth:] == helper.path.parts[-depth:]:
                return True
        return False

    def _with_helpers(self, file: ClassFile, read: Reader) -> ClassFile:
        helpers = find_helpers(file.name, file.source, self.library, read)
        if file.content is not Content.NODE and inherits_node(file.source, [h.source for h in helpers.values()]):
            file = file._replace(content=Content.NODE)
        return file._replace(helpers=helpers)

    def _is_part_of(self, file: ClassFile, main: ClassFile) -> bool:
        exercise = declared_exercise(file.source)
        if exercise is None:
            return file.name in helper_paths(main)
        main_exercise = self.due.name if self.due else declared_exercise(main.source)
        return main_exercise not in (None, exercise)

    def is_helper_of(self, file: ClassFile, importer: ClassFile) -> bool:
        """An imported file still gets a row if it is a solution in its own right, such as part 1 when that is due."""
        if file.name not in helper_paths(importer):
            return False
        exercise = declared_exercise(file.source)
        if exercise not in ([self.due.name] if self.due else EXERCISES):
            return True
        is_circular = importer.name in helper_paths(file)
        is_base = declared_exercise(importer.source) in (None, exercise)
        return is_base and not is_circular and file.name.stem not in self.starter_stems


def _stands_alone(test: ClassFile) -> bool:
    """Whether a file that looks like a test is a whole solution, with a few test functions added."""
    return bool(declared_exercise(test.source)) and not helper_paths(test) and not _TEST_TOOL.search(test.source)
