"""`exercises.project_files` from 0.14.0, which copied a project to the scratch folder."""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import TypeVar

from coreto.exercises.student_code.helper_files import PARENTS_MAX
from coreto.exercises.student_code.source_files import PYTHON_ENDINGS

ProjectFiles = Mapping[Path, bytes | None]
File = TypeVar("File")
FILE_BYTES_MAX = 64 * 1024
COPIES_MAX = 200
"""Maximum files and folders in a scratch folder."""
LISTED_MAX = 5000
"""Maximum entries read from the folders around a file, which may be somebody's whole home folder."""


def project_files(
    folders: Iterable[Path],
    list_below: Callable[[Path], Iterable[Path]],
    read: Callable[[Path], bytes | None],
    source: str,
) -> ProjectFiles:
    """Choose what to copy. A student may start Python in the solution's folder or in one above it, so all of `folders`
    are laid over each other, and the first wins. `list_below` yields the files and folders worth copying.

    If there are too many, those that the source code mentions come first, and then those nearest to the top.
    """
    paths: dict[Path, Path] = {}
    for folder in folders:
        for path in list_below(folder):
            paths.setdefault(path.relative_to(folder), path)
    names = sorted(paths, key=lambda name: (name.name not in source, len(name.parts), name))
    files = {}
    for name in names[:COPIES_MAX]:
        with suppress(OSError):
            files[name] = read(paths[name])
    return files


def project_files_on_disk(path: Path, source: str) -> ProjectFiles:
    """Return the files around a solution that the user has named by itself, up to the current folder."""
    parents = list(Path(os.path.abspath(path)).parents)[: PARENTS_MAX + 1]  # noqa: PTH100 -- it follows no link
    height = parents.index(Path.cwd()) if Path.cwd() in parents else 0
    return project_files(
        parents[: height + 1],
        lambda folder: filter(_is_worth_copying, islice(_entries_below(folder), LISTED_MAX)),
        lambda entry: None if entry.is_dir() else entry.read_bytes(),
        source,
    )


def is_small_file(path: Path) -> bool:
    try:
        return path.is_file() and path.stat().st_size <= FILE_BYTES_MAX
    except OSError:
        return False


def _is_worth_copying(path: Path) -> bool:
    """Workers get the Python files as text."""
    return os.path.isdir(path) or (not path.name.endswith(PYTHON_ENDINGS) and is_small_file(path))  # noqa: PTH112 -- it raises no error


def _entries_below(top: Path) -> Iterator[Path]:
    """Yield the entries that aren't hidden, level by level. Links, virtual environments and other file systems are not
    entered: in a container, the current folder is often `/`, and reading a file in `/proc` may never end."""
    folders = deque([top])
    while folders:
        with suppress(OSError), os.scandir(folders.popleft()) as listing:
            entries = sorted(islice(listing, LISTED_MAX), key=lambda entry: entry.name)
            if any(entry.name == "pyvenv.cfg" for entry in entries):
                continue
            for entry in entries:
                if not entry.name.startswith((".", "__pycache__")):
                    yield Path(entry)
                    if entry.is_dir(follow_symlinks=False) and not os.path.ismount(entry):
                        folders.append(Path(entry))


def without_folders(files: Iterable[File]) -> list[File]:
    """A class's list of files has no entries for folders."""
    return list(files)
