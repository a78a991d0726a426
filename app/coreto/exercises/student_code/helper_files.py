"""Finds the modules that a file imports from its folder, without running anything.

Workers get these files as text and never search the disk. So a solution inside a zip works like any other, and the
caller decides which files it may see.
"""

from __future__ import annotations

import ast
import os
from collections import deque
from collections.abc import Callable, Iterator
from pathlib import Path

from coreto.exercises.source_map import NO_HELPERS, Helper, Helpers
from coreto.exercises.student_code.imports import is_reserved
from coreto.exercises.student_code.module_loader import absolute_name
from coreto.exercises.student_code.source_clues import fingerprint, imported_names, parse_or_none
from coreto.exercises.student_code.source_files import PYTHON_ENDINGS, read_source
from coreto.texts import _
from coreto.texts.user_text import UnreadableError, reason_of

HELPERS_MAX = 100

Reader = Callable[[Path], Helper | None]
"""Returns None if there is no such file."""


def read_from_disk(path: Path) -> Helper | None:
    try:
        # Python's imports are case-sensitive even where the file system isn't.
        if not os.path.isfile(path) or path.name not in os.listdir(path.parent):  # noqa: PTH113, PTH208 -- names only
            return None
        return Helper(path, read_source(path))
    except (OSError, UnreadableError) as error:
        reason = reason_of(error) if isinstance(error, OSError) else error
        return Helper(path, "", _("I can't read {file}: {reason}.", file=path, reason=reason))


def find_helpers(path: Path, source: str, library: Helpers = NO_HELPERS, read: Reader = read_from_disk) -> Helpers:
    """Return the task's library modules, plus the modules that the file imports directly or indirectly. A library
    module takes precedence over a local copy."""
    library_packages = {name.partition(".")[0] for name in library}
    helpers: dict[str, Helper] = {}
    pending = deque(_module_names(source, package=""))
    while pending:
        name = pending.popleft()
        top_name = name.partition(".")[0]
        if name in helpers or top_name in library_packages or is_reserved(top_name):
            continue
        helper = _read_module(path.parent, name, read)
        if helper is None or helper.path == path:
            continue
        if len(helpers) >= HELPERS_MAX:
            helper = Helper(helper.path, "", _("A program may import at most {count} files.", count=HELPERS_MAX))
        helpers[name] = helper
        pending += _module_names(helper.source, package=name if helper.is_package else name.rpartition(".")[0])
    return {**helpers, **library}


def library_warnings(path: Path, library: Helpers, read: Reader = read_from_disk) -> list[str]:
    """Warn if the solution's folder contains a modified copy of one of the task's library files."""
    copies = [(_read_module(path.parent, name, read), original) for name, original in library.items()]
    return [
        _("Warning: the changes in {file} are ignored. The task's own version of that file is used.", file=copy.path)
        for copy, original in copies
        if copy and not copy.problem and fingerprint(copy.source) != fingerprint(original.source)
    ]


def _read_module(folder: Path, name: str, read: Reader) -> Helper | None:
    stem = folder.joinpath(*name.split("."))
    candidates = [stem / "__init__.py", *(stem.with_name(stem.name + ending) for ending in PYTHON_ENDINGS)]
    return next(filter(None, map(read, candidates)), None)


def import_statements(tree: ast.AST) -> Iterator[ast.Import | ast.ImportFrom]:
    """Yield all imports except those under `if __name__ == "__main__"`, which never run."""
    pending = deque([tree])
    while pending:
        match node := pending.popleft():
            case ast.Import() | ast.ImportFrom():
                yield node
            case ast.If(ast.Compare(ast.Name("__name__"), [ast.Eq()], [ast.Constant("__main__")])):
                pending += node.orelse
            case _:
                pending += ast.iter_child_nodes(node)


def _module_names(source: str, package: str) -> Iterator[str]:
    """Yield every name that may be a module: `a`, `a.b` and `a.b.c` for `from a.b import c`."""
    tree = parse_or_none(source)
    if tree is None:  # despite a syntax error, grading a class must distinguish this file's helpers from submissions
        yield from sorted(imported_names(source))
        return
    for statement in import_statements(tree):
        parent = ""
        if isinstance(statement, ast.ImportFrom):
            parent = absolute_name(statement.module or "", package, statement.level)
        for alias in statement.names:
            parts = [part for part in f"{parent}.{alias.name}".split(".") if part.isidentifier()]
            yield from (".".join(parts[:count]) for count in range(1, len(parts) + 1))
