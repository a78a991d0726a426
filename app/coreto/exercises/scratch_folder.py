"""Runs a solution in a temporary folder with a copy of its project's small files.

Relative paths such as `logs/node.log` and `logging.conf` then work, and a log file replaces none of the user's files.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import chdir, contextmanager, suppress
from pathlib import Path
from types import MappingProxyType
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tempfile import TemporaryDirectory

ProjectFiles = Mapping[Path, bytes | None]
"""The content of each file, by its path in the scratch folder. None stands for a folder."""
NO_FILES: ProjectFiles = MappingProxyType({})

_users_folders: list[Path] = []
"""The current folder before `working_in`, while that is in effect."""


def new_scratch_folder(files: ProjectFiles = NO_FILES) -> TemporaryDirectory[str]:
    from tempfile import TemporaryDirectory  # slow to load, and a worker is given its folder

    scratch = TemporaryDirectory(prefix="coreto-solution-", ignore_cleanup_errors=True)
    for name, content in files.items():
        assert not name.is_absolute(), name
        assert ".." not in name.parts, name
        path = Path(scratch.name, name)
        with suppress(OSError):  # for example, a name that this file system doesn't allow
            (path if content is None else path.parent).mkdir(parents=True, exist_ok=True)
            if content is not None:
                path.write_bytes(content)
    return scratch


@contextmanager
def working_in(folder: str) -> Iterator[None]:
    _users_folders.append(Path.cwd())
    try:
        with chdir(folder):
            yield
    finally:
        _users_folders.pop()


def absolute(path: Path) -> Path:
    """Return the absolute form of a path that the user typed, even while a solution runs."""
    return _users_folders[0] / path if _users_folders else path.absolute()
