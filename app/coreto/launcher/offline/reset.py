"""Deletes the data of a server, which then returns as a new replica and copies everything (replication.md D6, M5)."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from coreto.launcher.folder import (
    FolderError,
    delete_copy,
    upgrade_copies,
)
from coreto.launcher.offline.locked_folder import (
    OfflineFolder,
    change_failed,
    nothing_usable,
    surveys,
)
from coreto.store.database import StoreError, delete_database
from coreto.store.reference import FILE_NAME as REFERENCE_FILE
from coreto.store.server import FILE_NAME, read_birth
from coreto.texts import _
from coreto.wire.log import majority

REFERENCE = "reference"
"""The name that stands for the reference in `reset`. No server can have it."""


def reset(offline: OfflineFolder, names: Sequence[str]) -> list[str]:
    """Delete the data of the servers with these names, or of all servers if no name is given. Return the names of their
    folders."""
    folders = chosen_folders(offline, names)
    try:
        if offline.is_single:
            for copy in upgrade_copies(offline.path):
                delete_copy(copy)
            delete_database(offline.path / (REFERENCE_FILE if offline.is_reference else FILE_NAME))
        elif names:
            for folder in folders:
                offline.cluster.wipe_role(folder)
        else:
            offline.cluster.wipe()
    except OSError as error:
        raise change_failed(offline.path, error) from None
    return [folder.name for folder in folders]


def chosen_folders(offline: OfflineFolder, names: Sequence[str]) -> list[Path]:
    """Return the folders of the servers with these names, or of all servers if no name is given. Raise `FolderError`
    for an unknown name."""
    folders = offline.server_folders()
    if not names:
        return folders
    by_name = {_name_in(folder) if offline.is_single else folder.name: folder for folder in folders}
    if not offline.is_single:
        by_name[REFERENCE] = offline.cluster.reference
    for name in names:
        if name not in by_name:
            raise FolderError(
                _(
                    "No server in {folder} is called {name}: choose from {names}.",
                    folder=offline.path,
                    name=name,
                    names=", ".join(by_name),
                )
            )
    return [by_name[name] for name in dict.fromkeys(names)]


def refuse_too_few(offline: OfflineFolder, names: Sequence[str]) -> None:
    """Raise `FolderError` if a reset of these servers would leave the data on less than a majority of the voters."""
    wiped = set(names) - {REFERENCE}
    if offline.is_single or not wiped:
        return
    found, problems = surveys(offline)
    if not found:
        if problems:
            raise nothing_usable(offline.path, problems)
        return
    if offline.has_stream:
        _refuse_furthest(offline, wiped)
    config = found[0].config
    # The first voters were created in this folder. If one of them has no folder now, its data is lost.
    here = {folder.name for folder in offline.server_folders()} | {one.name for one in found[0].birth.genesis.voters}
    left = {each.birth.replica for each in found if each.folder.name not in wiped}
    left |= {voter.replica for voter in config.voters if voter.name not in here}  # on other machines, probably intact
    if wiped & {voter.name for voter in config.voters} and not majority(left, config):
        raise FolderError(
            _(
                "Nothing was wiped: without {names}, only {count} of {voters} voters would be left, and the cluster "
                "could not continue. Wipe one server at a time, and start the cluster in between; or see `coreto "
                "recover`.",
                names=", ".join(sorted(wiped)),
                count=len(left & {voter.replica for voter in config.voters}),
                voters=len(config.voters),
            )
        )


def _refuse_furthest(offline: OfflineFolder, wiped: set[str]) -> None:
    """Raise `FolderError` if only these servers have read the last messages. The stream may have lost them."""
    places = {name: mark.place for name, mark in offline.cluster.bookmarks().items()}
    left = max((place for name, place in places.items() if name not in wiped), default=0)
    if ahead := sorted(name for name in wiped if places.get(name, 0) > left):
        raise FolderError(
            _(
                "Nothing was wiped: {names} may have the only copy of the last messages. Start the cluster once, so "
                "that the other servers read them from the NATS stream; if the stream has lost them, run `coreto "
                "move-log --to disk`.",
                names=", ".join(ahead),
            )
        )


def _name_in(folder: Path) -> str:
    """Return the name of the server in a folder, or the name of the folder if the server's file is unreadable."""
    try:
        birth = read_birth(folder)
    except StoreError:
        birth = None
    return birth.name if birth is not None else folder.name
