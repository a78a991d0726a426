"""Writes the files that commands create. A file gets its name only when it is complete (`complete_file`).

A report replaces the earlier one. Journals, pictures and exports never replace a file: if the name is taken by an
earlier file of the same *kind*, as its first bytes show, that file is renamed with a number: `run.jsonl` becomes
`run.1.jsonl`. If it is of another kind, the user has probably mistyped the name, so the command fails and leaves the
file alone.
"""

from __future__ import annotations

import errno
import filecmp
import itertools
import os
import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

from coreto.journal.leftovers import leftovers_in, owner_tag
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
    """Open a new file that others may read while it grows, and whose content will start with `first_bytes`.

    If a file with this name exists, it is renamed. If its first bytes differ from `first_bytes`, raise
    `FileExistsError` instead. Raise `OSError` if the new file cannot be opened. Only the owner can read a `private`
    file.
    """
    _refuse_another_kind(path, first_bytes)
    if path.is_file() and path.stat().st_size:
        notify(_("The previous contents of {file} are now in {kept}.", file=path, kept=keep_beside(path)))
    path.touch(_PRIVATE if private else _PUBLIC)
    return path.open("wb")


@contextmanager
def complete_file(path: Path, *, private: bool = False, keeps_earlier: Notify | None = None) -> Iterator[BinaryIO]:
    """Yield a file that takes the place of `path` once the block has ended without an error. Otherwise nothing changes.
    Any `OSError` names `path`.

    With `keeps_earlier`, a different earlier file is renamed as in `open_new`, and that function is told its new name.
    """
    try:
        if path.exists() and not path.is_file():  # a pipe or a device cannot be replaced
            with path.open("wb") as device:
                yield device
            return
        target = Path(os.path.realpath(path))
        with _unfinished_file(target.parent, private=private) as unfinished:
            with unfinished.open("wb") as file:
                yield file
                file.flush()
                os.fsync(file.fileno())  # a network share may report a full disk only now
            if keeps_earlier is None:
                _replace(unfinished, target)
            elif not (path.is_file() and filecmp.cmp(path, unfinished, shallow=False)):
                with unfinished.open("rb") as written:
                    open_new(path, written.read(KIND_BYTES), keeps_earlier, private=private).close()
                unfinished.replace(os.path.realpath(path))
    except OSError as error:
        if error.errno is not None and not isinstance(error, BrokenPipeError):
            error.filename, error.filename2 = str(path), None
        raise


def write_replacing(path: Path, content: str | bytes) -> None:
    """Write a whole file in place of any earlier one; raise `OSError` if that fails."""
    with complete_file(path) as file:
        file.write(content.encode(errors="replace") if isinstance(content, str) else content)


def write_new(path: Path, text: str, notify: Notify) -> None:
    """Write a whole file, and keep a different earlier one under another name; raise `OSError` if that fails."""
    write_new_parts(path, [text], notify, private=False)


def write_new_parts(path: Path, parts: Iterable[str | bytes], notify: Notify, *, private: bool = True) -> None:
    """Like `write_new`, for a file that is too long for the memory. If `parts` raises an error, nothing has changed."""
    with complete_file(path, private=private, keeps_earlier=notify) as file:
        for number, part in enumerate(parts):
            content = part.encode() if isinstance(part, str) else part
            if number == 0:
                _refuse_another_kind(path, content)
            file.write(content)


@contextmanager
def _unfinished_file(folder: Path, *, private: bool) -> Iterator[Path]:
    """Yield the path of a new hidden file, and remove it afterwards if it is still there."""
    for leftover in leftovers_in(folder):
        with suppress(OSError):
            leftover.unlink()
    path = folder / f".coreto-{owner_tag()}{os.urandom(4).hex()}.part"
    path.touch(_PRIVATE if private else _PUBLIC, exist_ok=False)
    try:
        yield path
    finally:
        path.unlink(missing_ok=True)


def _replace(finished: Path, target: Path) -> None:
    if target.exists():
        target.open("ab").close()  # raises an error if the user has made it read-only
        with suppress(OSError):  # some file systems have no modes
            shutil.copymode(target, finished)
    try:
        finished.replace(target)
    except OSError as error:
        if error.errno != errno.EBUSY:
            raise
        shutil.copyfile(finished, target)  # a file that is mounted into a container can only be rewritten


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
