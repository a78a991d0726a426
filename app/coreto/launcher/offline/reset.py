"""Deletes the data of a server, which then returns as a new replica and copies everything (replication.md D6, M5)."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from coreto.launcher.data.folder import (
    FolderError,
    delete_copy,
    upgrade_copies,
)
from coreto.launcher.data.folder_contents import read_contents
from coreto.launcher.data.lab_state import LAB_FILE
from coreto.launcher.data.start_decision import lab_without_servers
from coreto.launcher.offline.locked_folder import (
    OfflineFolder,
    change_failed,
    nothing_usable,
    surveys,
)
from coreto.store.database import StoreError, delete_database
from coreto.store.reference import FILE_NAME as REFERENCE_FILE
from coreto.store.server import FILE_NAME, read_bootstrap_record
from coreto.texts import _
from coreto.wire.log import is_majority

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
    if not names:
        is_left_of_lab = not offline.is_single and (offline.path / LAB_FILE).exists()
        return offline.cluster.server_folders() if is_left_of_lab else offline.server_folders()
    if offline.is_single:
        # A damaged file cannot tell its name, and there is no other server that could be meant.
        by_name = {_name_in(offline.path) or (offline.path.name if offline.is_reference else names[0]): offline.path}
    else:
        by_name = {folder.name: folder for folder in offline.server_folders()} | {REFERENCE: offline.cluster.reference}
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
    contents = read_contents(offline.cluster)
    if not found:
        if problems and contents.has_lab_files:
            raise FolderError(" ".join([*problems.values(), lab_without_servers(offline.path)]))
        if problems:
            raise nothing_usable(offline.path, problems)
        return
    if offline.has_stream:
        _refuse_furthest(offline, wiped)
    config = found[0].config
    here = contents.own_names
    left = {each.bootstrap_record.replica for each in found if each.folder.name not in wiped}
    left |= {voter.replica for voter in config.voters if voter.name not in here}  # on other machines, probably intact
    if wiped & {voter.name for voter in config.voters} and not is_majority(left, config):
        raise FolderError(
            _(
                "Nothing was wiped: without {names}, only {count} of {voters} voters would be left, and the cluster "
                "could not continue. Wipe one server at a time, and start the cluster in between; if the others are "
                'lost, run `coreto recover --new-cluster --data "{folder}"`.',
                folder=offline.path,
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
                'move-log --to disk --data "{folder}"`.',
                folder=offline.path,
                names=", ".join(ahead),
            )
        )


def _name_in(folder: Path) -> str:
    """Return the name of the server in a folder, or an empty string if its file does not tell."""
    try:
        bootstrap_record = read_bootstrap_record(folder)
    except StoreError:
        bootstrap_record = None
    return bootstrap_record.name if bootstrap_record is not None else ""
