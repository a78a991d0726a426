"""The one place that deletes users' data: the files of servers and of the reference, keys, and what the prompt saved.

A data folder may also hold the user's own files, at any depth: a student's program may use `data/servers/` too. So no
folder is deleted as a whole. Only the files that Coreto writes are deleted, and then the folders that have become
empty. A backup that the user has made is the user's own. Whether a deletion is safe for the cluster is the caller's
decision (see `launcher.offline.set_aside`).

The functions raise `OSError` if a file cannot be deleted or moved.
"""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

from coreto.store import reference, server
from coreto.store.files import move, sync_directory
from coreto.store.wal import WAL_SUFFIX

SERVER_NAME = re.compile(r"s\d+")
"""The name of a server of `coreto up`, and of its folder."""
DATABASE_SUFFIXES = ("", WAL_SUFFIX, "-shm", "-journal")
"""A database and the files that SQLite keeps beside it. The database comes first, and must be deleted first: without
its write-ahead log it would be a server that has forgotten acknowledged writes."""

_DATABASES = (server.FILE_NAME, reference.FILE_NAME)
_OWN_PATH = re.compile(
    r"""
    .*/
    (   (server|reference)\.db(-wal|-shm|-journal)?
    |   (server|reference)\.lock(\.machine)?
    |   lock\.machine
    |   (cluster|teacher)(\.\d+)?\.key(\.next)?
    |   lab\.json
    |   people/[0-9a-f]{32}\.(json|lock|code)
    |   servers[^/]*/(erased|stream/addresses)
    |   \.?(before-upgrade-|servers\.old-)[^/]*/backup\.json
    )
    (\.new)?  # `write_whole` was interrupted
    """,
    re.VERBOSE | re.DOTALL,
)
_NATS_FOLDER = re.compile(r".*/servers[^/]*/stream/n\d", re.DOTALL)
"""The folder that Coreto creates for one NATS server. That program chooses the names in it."""
_SYSTEM_FILES = frozenset(
    {".ds_store", ".localized", ".directory", ".spotlight-v100", ".fseventsd", ".trashes", "__macosx", "icon\r"}
    | {"thumbs.db", "desktop.ini", "system volume information", "$recycle.bin", "lost+found", "@eadir"}
)


def is_system_file(name: str) -> bool:
    """Whether systems put this name into any folder, or at the top of any disk."""
    return name.casefold() in _SYSTEM_FILES or name.startswith("._")


def is_own_file(path: Path) -> bool:
    """Whether Coreto writes a file at this path in a data folder."""
    return _OWN_PATH.fullmatch(path.absolute().as_posix()) is not None


def has_own_files(folder: Path) -> bool:
    """Whether `delete_own_files` would delete any data in a folder."""
    return any(_ownership_of_files(folder))


def has_other_files(folder: Path) -> bool:
    """Whether `delete_own_files` would leave any file in a folder."""
    return not all(_ownership_of_files(folder))


def _ownership_of_files(folder: Path) -> Iterator[bool]:
    """Yield, for each file in a folder at any depth, whether it is Coreto's."""
    for entry in folder.iterdir() if folder.is_dir() else ():
        if is_system_file(entry.name):
            continue
        if entry.is_symlink():
            yield SERVER_NAME.fullmatch(entry.name) is not None
        elif _NATS_FOLDER.fullmatch(entry.absolute().as_posix()):
            yield True
        elif entry.is_dir() and not _is_users_backup(entry):
            yield from _ownership_of_files(entry)
        else:
            yield entry.is_file() and is_own_file(entry)


def _is_users_backup(folder: Path) -> bool:
    manifest = folder / "backup.json"
    return manifest.is_file() and (folder / "servers").is_dir() and not is_own_file(manifest)


def delete_file(path: Path) -> None:
    """Delete one file that Coreto has written, if it exists."""
    path.unlink(missing_ok=True)


def delete_database(path: Path) -> None:
    """Delete a database that is not open, and the files that SQLite keeps beside it."""
    for suffix in DATABASE_SUFFIXES:
        delete_file(path.with_name(path.name + suffix))
        sync_directory(path.parent)


def delete_own_files(folder: Path) -> None:
    """Delete the files that Coreto has written in a folder, at any depth. Delete the folder too, if nothing else is in
    it. A folder that does not exist is no error."""
    if not folder.is_dir():
        return
    for name in _DATABASES:
        if (folder / name).is_file():
            delete_database(folder / name)
    for entry in list(folder.iterdir()):
        _delete_if_own(entry)
    must_stay = folder.is_symlink() or os.path.ismount(folder)
    if not must_stay and not any(folder.iterdir()):
        folder.rmdir()


def _delete_if_own(entry: Path) -> None:
    if entry.is_symlink():
        _delete_linked_server(entry)
    elif _NATS_FOLDER.fullmatch(entry.absolute().as_posix()):
        shutil.rmtree(entry)
    elif entry.is_dir() and not is_system_file(entry.name) and not _is_users_backup(entry):
        delete_own_files(entry)
    elif entry.is_file() and (is_own_file(entry) or is_system_file(entry.name)):
        delete_file(entry)


def _delete_linked_server(link: Path) -> None:
    """The folder of a server may be a link to another disk. No other link is followed or deleted."""
    if not SERVER_NAME.fullmatch(link.name):
        return
    if link.is_dir():
        delete_database(link / server.FILE_NAME)
    delete_file(link)


def replace_folder(source: Path, target: Path) -> None:
    """Rename the folder `source` to `target`, and delete Coreto's files in the former `target`. Any other file there
    keeps its path."""
    delete_own_files(target)
    if target.exists():
        _move_contents(target, source)
    move(source, target)
    sync_directory(target.parent)


def _move_contents(source: Path, target: Path) -> None:
    """Move everything in the folder `source` into the folder `target`, and remove `source`. Overwrite nothing."""
    for entry in list(source.iterdir()):
        destination = target / entry.name
        if not os.path.lexists(destination):
            move(entry, destination)
        elif entry.is_dir() and destination.is_dir():
            _move_contents(entry, destination)
    source.rmdir()  # fails if an entry could not be moved
