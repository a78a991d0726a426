"""Looks at the files around a solution in a class: those for its scratch folder, and modules that it may have lost."""

from __future__ import annotations

import re
import sys
from collections import defaultdict
from itertools import takewhile
from pathlib import Path

from coreto.exercises.project_files import project_files, project_files_on_disk
from coreto.exercises.scratch_folder import ProjectFiles
from coreto.exercises.student_code.imports import is_reserved
from coreto.exercises.student_code.source_clues import imported_names
from coreto.texts import _
from coreto.tools.check.classes.solution_files import ClassFile, Content
from coreto.tools.compose.folders import name_list

_FOLDERS = (Content.FOLDER, Content.EMPTY_FOLDER)


class Neighbours:
    """An index of a class's files by folder."""

    def __init__(self, files_by_root: dict[Path, list[ClassFile]]) -> None:
        self._roots = files_by_root.keys()
        self._outside = {folder for root in files_by_root for folder in root.parents}
        """The folders above the command's arguments. A path from one of them may begin with `..`."""
        self._below: dict[Path, list[ClassFile]] = defaultdict(list)
        for files in files_by_root.values():
            for file in files:
                for folder in file.name.parents:
                    self._below[folder].append(file)

    def with_project_files(self, solutions: list[ClassFile], own_files: list[ClassFile]) -> list[ClassFile]:
        """`own_files` are all that the student handed in."""
        own_names = {file.name for file in own_files}
        return [file._replace(project_files=self._project_files(file, own_names)) for file in solutions]

    def _project_files(self, solution: ClassFile, own_names: set[Path]) -> ProjectFiles:
        def is_own(folder: Path) -> bool:
            return all(file.name in own_names or file.content in _FOLDERS for file in self._below[folder])

        if solution.name in self._roots and is_own(solution.name.parent):
            return project_files_on_disk(solution.name, solution.source)
        folders = list(takewhile(lambda folder: folder not in self._outside and is_own(folder), solution.name.parents))
        files = self._below[folders[-1]] if folders else []
        contents = {file.name: file.data for file in files if file.data is not None or file.content is Content.FOLDER}
        return project_files(
            folders,
            lambda folder: (file.name for file in self._below[folder] if file.name in contents),
            contents.__getitem__,
            solution.source,
        )

    def layout_warning(self, solution: ClassFile) -> str:
        """For a solution that lies directly in the class's folder: name the files there that may be its missing
        modules, renamed by a platform that Coreto doesn't know. Return an empty string if there are none."""
        found = {name.partition(".")[0] for name in solution.helpers}
        missing = [
            name for name in imported_names(solution.source) - found - sys.stdlib_module_names if not is_reserved(name)
        ]
        if not missing:
            return ""
        pattern = re.compile(rf"(?<![^\W_])({'|'.join(missing)})(?![^\W_])")
        names = [
            file.shown.name
            for file in self._below[solution.name.parent]
            if file.name.parent == solution.name.parent
            and file.name != solution.name
            and file.content in (Content.NODE, Content.NO_NODE)
            and pattern.search(file.name.stem)
        ]
        if not names:
            return ""
        return _(
            "Not graded, because Coreto can't tell whose these files are: {files}. Put each student's files in a "
            "folder or zip, under their original names.",
            files=name_list(names),
        )
