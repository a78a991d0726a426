"""Prepares the servers in a data folder for a start."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from coreto.launcher.description import ClusterDescription
from coreto.launcher.folder import DataFolder
from coreto.launcher.offline.upgrade import upgrade
from coreto.launcher.runner import StartError
from coreto.store.server import Birth
from coreto.texts import _


class OwnServers(NamedTuple):
    """The servers in a folder, and the voters that are in other folders."""

    births: tuple[Birth, ...]
    elsewhere: tuple[str, ...] = ()


def prepare_servers(folder: DataFolder, wanted: ClusterDescription, say: Callable[[str], None]) -> OwnServers:
    """Found a cluster in a locked folder, or upgrade and complete the one that is there."""
    births = folder.births(say)
    if not births:
        return OwnServers(tuple(folder.genesis(wanted.servers)))
    if wanted.log and not folder.stream.exists() and folder.has_run():
        raise StartError(
            _(
                "The servers in {folder} keep the log on their own disks: leave out --log, move the log with "
                "`coreto move-log`, or choose another folder with --data.",
                folder=folder.path,
            )
        )
    upgrade(folder.path, say)
    complete = folder.complete(births, wanted.servers)
    if len(complete) > wanted.servers:
        say(
            _(
                "This folder has a cluster of {count} servers: starting all of them, not {asked}.",
                count=len(complete),
                asked=wanted.servers,
            )
        )
    for birth in complete:
        if birth not in births:
            say(_("{name} has no data here: it is copying everything from the other servers.", name=birth.name))
    return OwnServers(tuple(complete), tuple(voter.name for voter in folder.voters_elsewhere(complete)))
