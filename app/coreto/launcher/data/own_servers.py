"""Prepares the servers in a data folder for a start."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from coreto.launcher.config.description import ClusterDescription
from coreto.launcher.data.folder import DataFolder
from coreto.launcher.data.folder_contents import read_contents
from coreto.launcher.data.start_decision import (
    FolderContents,
    Found,
    FoundFromCopy,
    Refuse,
    Resume,
    TakeOver,
    UpFlags,
    decide_up,
)
from coreto.launcher.offline.locked_folder import change_failed
from coreto.launcher.offline.new_cluster import populate
from coreto.launcher.offline.upgrade import upgrade
from coreto.launcher.supervision.runner import StartError
from coreto.store.server import FILE_NAME, BootstrapRecord
from coreto.texts import _


class OwnServers(NamedTuple):
    """The servers in a folder, and the voters that are in other folders."""

    identities: tuple[BootstrapRecord, ...]
    elsewhere: tuple[str, ...] = ()
    """Their names, or some words for all of them if no log here has the names."""


def prepare_servers(folder: DataFolder, wanted: ClusterDescription, say: Callable[[str], None]) -> OwnServers:
    """Carry out what `decide_up` decides for a locked folder. Raise `StartError` for a refusal."""
    contents = read_contents(folder)
    match decide_up(contents, UpFlags(wanted.servers, wants_stream=bool(wanted.log))):
        case Found():
            return OwnServers(tuple(folder.bootstrap_cluster(wanted.servers)))
        case FoundFromCopy():
            return OwnServers(tuple(_found_from_copy(folder, wanted.servers)))
        case Resume() as resume:
            identities = _resume(folder, contents, resume, say)
        case Refuse(reason=reason):
            raise StartError(reason)
        case TakeOver():
            raise AssertionError("`with_lab` has taken over already")
    if len(identities) > wanted.servers:
        say(
            _(
                "This folder has a cluster of {count} servers: starting all of them, not {asked}.",
                count=len(identities),
                asked=wanted.servers,
            )
        )
    if not contents.knows_voters and contents.needs_other_machines:
        return OwnServers(tuple(identities), (_("servers on other machines"),))
    return OwnServers(tuple(identities), tuple(voter.name for voter in contents.voters_elsewhere))


def _found_from_copy(folder: DataFolder, count: int) -> list[BootstrapRecord]:
    try:
        identities, _last = populate(
            folder.clear_staging(), folder.path / FILE_NAME, lambda share: None, single=False, count=count
        )
        folder.replace_servers()
        folder.retire_single_server()
    except OSError as error:
        raise change_failed(folder.path, error) from None
    finally:
        folder.clear_staging()
    return identities


def _resume(
    folder: DataFolder, contents: FolderContents, resume: Resume, say: Callable[[str], None]
) -> list[BootstrapRecord]:
    for warning in resume.warnings:
        say(warning)
    if contents.has_restored_copy:  # `_found_from_copy` was interrupted before its last step
        folder.retire_single_server()
    upgrade(folder.path, say)
    identities = contents.identities
    for name, rank in resume.new_servers:
        identities.append(folder.create_identity(name, rank, contents.relative))
        say(_("{name} has no data here: it is copying everything from the other servers.", name=name))
    return sorted(identities, key=lambda bootstrap_record: bootstrap_record.rank)
