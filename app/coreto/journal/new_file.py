"""Creates files with names that the user chose, and never overwrites an existing file.

Journals, pictures and exports are written through this module. If the name is taken by an earlier file of the same
*kind*, as its first bytes show, that file is renamed with a number: `run.jsonl` becomes `run.1.jsonl`. If it is of
another kind, the user has probably mistyped the name, so the command fails and leaves the file alone.
"""

from __future__ import annotations

import errno
import filecmp
import itertools
import os
import shutil
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import BinaryIO

from coreto.texts import _

KIND_BYTES = 16
"""Two files are of the same kind if this many of their first bytes are equal."""
_PUBLIC = 0o666
_PRIVATE = 0o600
"""Permissions of a new file, before the user's umask is applied."""
PICTURE = ".svg"
PICTURE_BEGIN = b'<svg xmlns="http'
"""The first bytes of each picture that Coreto draws."""
_OTHER_PICTURES = frozenset({".png", ".jpg", ".jpeg", ".gif", ".webp", ".pdf", ".eps", ".ps"})

Notify = Callable[[str], None]
"""Shows the user a sentence about a file that got another name."""


def open_new(path: Path, first_bytes: bytes, notify: Notify, *, private: bool = False) -> BinaryIO:
    """Open a new file whose content will start with `first_bytes`.

    If a file with this name exists, it is renamed. If its first bytes differ from `first_bytes`, raise
    `FileExistsError` instead. Raise `OSError` if the new file cannot be opened. Only the owner can read a `private`
    file.
    """
    _refuse_another_kind(path, first_bytes)
    if path.is_file() and path.stat().st_size:
        notify(_("The previous contents of {file} are now in {kept}.", file=path, kept=keep_beside(path)))
    path.touch(_PRIVATE if private else _PUBLIC)
    return path.open("wb")


def write_new(path: Path, text: str, notify: Notify) -> None:
    """Write a file as `open_new` does, unless the file already has this content."""
    content = text.encode()
    if path.is_file() and path.stat().st_size == len(content) and path.read_bytes() == content:
        return
    with open_new(path, content, notify) as file:
        file.write(content)


def write_new_parts(path: Path, parts: Iterable[str], notify: Notify, *, private: bool = True) -> None:
    """Like `write_new`, for a file that is too long for the memory. It gets its name when it is complete, so if
    `parts` raises an error, nothing has changed."""
    if path.exists() and not path.is_file():  # a pipe or a device cannot be replaced
        with path.open("wb") as file:
            file.writelines(part.encode() for part in parts)
        return
    descriptor, name = tempfile.mkstemp(prefix=".coreto-", suffix=".part", dir=path.parent)
    unfinished = Path(name)
    try:
        with os.fdopen(descriptor, "wb") as file:
            for part in parts:
                if not file.tell():
                    _refuse_another_kind(path, part.encode())
                file.write(part.encode())
        if not (path.is_file() and filecmp.cmp(path, unfinished, shallow=False)):
            # `open_new` renames an earlier file, and creates an empty one with the right permissions in its place.
            with unfinished.open("rb") as written:
                open_new(path, written.read(KIND_BYTES), notify, private=private).close()
            if not private:
                shutil.copymode(path, unfinished)
            unfinished.replace(path.resolve())
    finally:
        unfinished.unlink(missing_ok=True)


def check_picture(path: Path) -> None:
    """Raise `OSError` if a picture cannot be written to `path`. Existing files are not changed."""
    _refuse_another_kind(path, PICTURE_BEGIN)
    was_there = path.exists()
    path.open("ab").close()
    if not was_there:
        path.unlink()


def _refuse_another_kind(path: Path, first_bytes: bytes) -> None:
    if not path.is_file():
        return
    with path.open("rb") as file:
        existing_bytes = file.read(KIND_BYTES)
    if existing_bytes and existing_bytes != first_bytes[:KIND_BYTES]:
        raise FileExistsError(errno.EEXIST, _("a file with this name already exists; it was left unchanged"), str(path))


def keep_beside(path: Path) -> Path:
    """Rename a file by adding the next free number to its name; return its new path."""
    for number in itertools.count(1):
        numbered_path = path.with_name(f"{path.stem}.{number}{path.suffix}")
        try:
            # Create it, so that no other program takes the name.
            os.close(os.open(numbered_path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, _PRIVATE))
        except FileExistsError:
            continue
        break
    path.replace(numbered_path)
    return numbered_path


def is_picture(name: str) -> bool:
    """Whether a file name has the extension of a picture format."""
    return Path(name).suffix.lower() in {PICTURE, *_OTHER_PICTURES}


def picture_path(name: str, notify: Notify) -> Path:
    """Return the path for a picture. Coreto only draws SVG, so `.png` and the like become `.svg`."""
    path = Path(name)
    if path.suffix.lower() not in _OTHER_PICTURES:
        return path
    svg_path = path.with_suffix(PICTURE)
    notify(_("Coreto draws pictures only as SVG, so this one is saved as {file}.", file=svg_path))
    return svg_path
