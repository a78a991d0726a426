"""Finds the groups in what a learning platform delivers, and the project in each group's hand-in."""

from __future__ import annotations

import hashlib
import os
import re
from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from coreto.check.classes.archives import archive_ending, is_litter, unpack
from coreto.check.programs.submission import FILE, SubmissionError
from coreto.compose.project import NAMES
from coreto.texts import _
from coreto.wire.names import printable

RESULTS_MARKER = ".coreto-results"
"""A file in each folder of results, so that it is not taken for a group."""
DEPTH_MAX = 6
"""How many folders down a project is looked for."""
NESTING_MAX = 2
"""Maximum archives inside each other."""
FOLDERS_MAX = 20_000
NAMES_SHOWN = 5

_OTHER_COMPOSE = re.compile(r"(docker|podman)?[-_. ]?compose.*\.ya?ml(\.txt)?", re.IGNORECASE)
_NO_PROJECT = frozenset({"node_modules", "venv", "site-packages", "__pycache__", "vendor", "target"})


class HandIn(NamedTuple):
    """What one group handed in: a folder or an archive."""

    name: str
    path: Path


class Project(NamedTuple):
    """What can be checked in a hand-in."""

    root: Path
    compose: Path | None
    """The compose file, relative to `root`."""
    programs: Path | None
    """The folder with a `check.toml`."""
    notes: list[str]
    """What was chosen or left out."""


def find_hand_ins(folder: Path) -> tuple[list[HandIn], list[str]]:
    """Return the hand-ins in a folder, and the names of what else it holds, except the litter of operating systems."""
    try:
        paths = sorted(folder.iterdir(), key=lambda path: _natural(path.name))
    except OSError:
        raise SubmissionError(_("{folder} is not a folder. Choose the one that has a subfolder for each group.",
                                folder=folder)) from None  # fmt: skip
    found, others = [], []
    for path in paths:
        if is_litter(path.name) or path.name in (".git", RESULTS_MARKER):
            continue
        is_folder = os.path.isdir(path) and not os.path.exists(path / RESULTS_MARKER)  # noqa: PTH110, PTH112 -- no errors
        ending = archive_ending(path) if os.path.isfile(path) else ""  # noqa: PTH113
        if (is_folder or ending) and not path.name.startswith("."):
            found.append(HandIn(_text(path.name[: len(path.name) - len(ending)]), path))
        else:
            others.append(_text(path.name))
    if not found:
        raise SubmissionError(_("{folder} has no subfolder for a group.", folder=folder))
    counts = Counter(one.name for one in found)
    return [one if counts[one.name] == 1 else HandIn(_text(one.path.name), one.path) for one in found], others


def open_project(path: Path, scratch: Path, part: int | None = None) -> Project:
    """Find the project in a folder or an archive. Archives are unpacked into `scratch`; raise `ArchiveError` if that
    fails. Among folders for several parts of the assignment, prefer that of `part`."""
    notes: list[str] = []
    for level in range(NESTING_MAX + 1):
        if not path.is_dir():
            if links := unpack(path, scratch / str(level) / "project"):
                notes.append(_("Links in the archive were left out: {names}.", names=listed(links)))
            path = scratch / str(level) / "project"
        files = list(_files(path))
        composes = [file for file in files if file.name in NAMES]
        composes = composes or [
            one for one in files if _OTHER_COMPOSE.fullmatch(one.name) and "override" not in one.name
        ]
        settings = [file for file in files if file.name == FILE]
        archives = [file for file in files if archive_ending(file)]
        if composes or settings or not archives or level == NESTING_MAX:
            break
        path = path / _choose(archives, path, part, notes)
    compose = _choose(composes, path, part, notes) if composes else None
    programs = path / _choose(settings, path, part, notes).parent if settings else None
    return Project(path, compose, programs, notes)


def fingerprint(path: Path) -> str:
    """Return a text that changes if a file of a hand-in does."""
    digest = hashlib.sha256()
    for file in [path / one for one in _files(path, depth=100)] if path.is_dir() else [path]:
        with suppress(OSError):
            status = file.lstat()
            digest.update(os.fsencode(f"{file.relative_to(path)} {status.st_size} {status.st_mtime_ns}\n"))
    return digest.hexdigest()


def listed(names: Collection[str]) -> str:
    shown = [printable(name, 80) for name in names][:NAMES_SHOWN]
    return ", ".join(shown) + (", …" if len(names) > NAMES_SHOWN else "")


def _files(folder: Path, depth: int = DEPTH_MAX) -> Iterator[Path]:
    """Yield the regular files below a folder, relative to it. Links are not followed."""
    for count, (place, folders, files) in enumerate(os.walk(folder)):
        here = Path(place).relative_to(folder)
        is_open = len(here.parts) < depth and count < FOLDERS_MAX and RESULTS_MARKER not in files
        folders[:] = sorted(
            one for one in folders if is_open and not (one[0] == "." or is_litter(one) or one in _NO_PROJECT)
        )
        if RESULTS_MARKER not in files:
            yield from (here / one for one in sorted(files) if not is_litter(one) and _is_regular(Path(place, one)))


def _is_regular(path: Path) -> bool:
    return os.path.isfile(path) and not os.path.islink(path)  # noqa: PTH113, PTH114 -- they raise no error


def _choose(files: list[Path], folder: Path, part: int | None, notes: list[str]) -> Path:
    """Prefer the file for the part, then the one nearest to the top, then the one with the most services, then the
    last. A folder with the teacher's skeleton has fewer services than the project."""

    def order(file: Path) -> tuple[object, ...]:
        is_due = part is not None and re.search(rf"(parte?|pt|entrega)[-_ ]?0?{part}(?!\d)", file.as_posix().lower())
        preference = -NAMES.index(file.name) if file.name in NAMES else 0
        return bool(is_due), -len(file.parts), _services(folder / file), _natural(file.parent.as_posix()), preference

    chosen = max(sorted(files, key=lambda file: _natural(file.name), reverse=True), key=order)
    if others := [file.as_posix() for file in files if file != chosen]:
        notes.append(
            _("{file} was used, and not {others}.", file=printable(chosen.as_posix(), 100), others=listed(others))
        )
    return chosen


def _services(file: Path) -> int:
    """Count the lines at the first level of indentation after `services:`."""
    if archive_ending(file):
        return 0
    with suppress(OSError), file.open("rb") as opened:
        text = opened.read(1 << 20).replace(b"\0", b"").decode("latin-1")
        if found := re.search(r"^(?:ï»¿|ÿþ)?services:.*\n((?:[ \t#].*\n?|\r?\n)*)", text, re.MULTILINE):
            indents = re.findall(r"^([ \t]+)[^\s#]", found[1], re.MULTILINE)
            return indents.count(indents[0]) if indents else 0
    return 0


def _natural(name: str) -> str:
    """Return a key that sorts g2 before g10."""
    return re.sub(r"[0-9]+", lambda digits: digits[0].zfill(12), name.casefold())


def _text(name: str) -> str:
    """A file's name need not be valid text."""
    return name.encode("utf-8", "replace").decode()
