"""`coreto backup`, `restore`, `reset`, `recover`, `move-log`: work on the files of servers that are not running."""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from coreto.cli.launch.role_options import cluster_folder, server_folder
from coreto.cli.printing import say, show_data
from coreto.cli.statuses import DONE, CommandError
from coreto.launcher.data.folder import DataFolder, cluster_around
from coreto.launcher.data.folder_contents import read_contents, read_single
from coreto.launcher.data.start_decision import UsableServer, lab_without_servers
from coreto.launcher.offline.backup import absent_voters, back_up, read_manifest, restore
from coreto.launcher.offline.locked_folder import OfflineFolder
from coreto.launcher.offline.move_log import move_to_disk, move_to_stream
from coreto.launcher.offline.recovery import recover, survivor
from coreto.launcher.offline.reset import REFERENCE, chosen_folders, refuse_too_few, reset
from coreto.output.control_characters import write_lines
from coreto.store.server import BootstrapRecord
from coreto.texts import _

PROGRESS_SECONDS = 1.0
"""Seconds between two progress reports."""


def run_data(options: argparse.Namespace) -> int:
    doing = {"backup": _back_up, "restore": _restore, "reset": _reset, "recover": _recover, "move-log": _move_log}
    data = cluster_folder(options.data)
    names = getattr(options, "names", [])
    if options.data is None and len(names) == 1 and not DataFolder(data).server(names[0]).exists():
        alone = server_folder(names[0])  # a server that joined with `coreto server`
        data = alone if alone.exists() else data
    if found := cluster_around(data):  # `--data D/servers/s1` means the server s1 of the cluster in D
        data, name = found
        options.names = names or [name]
        options.survivor = getattr(options, "survivor", None) or name
    return doing[options.command](options, data)


def _back_up(options: argparse.Namespace, data: Path) -> int:
    target = Path(options.target)
    manifest, problems = back_up(data, target, Progress())
    for problem in problems:
        say(problem)
    found: dict[str, object] = {
        "backup": str(target.absolute()),
        "cluster": manifest.cluster,
        "servers": [server.name for server in manifest.servers],
        "last": manifest.best.last,
    }
    names = ", ".join(server.name for server in manifest.servers)
    sentence = _(
        "{target} holds {names} of cluster {cluster}, up to entry {last}.",
        target=target,
        names=names,
        cluster=manifest.cluster,
        last=manifest.best.last,
    )
    alone = _("This is a copy of one server: messages that only the other servers had stored are missing.")
    if absent := absent_voters(manifest, data, is_restored=False):
        return done(options, found | {"absent": absent}, [sentence, _may_lack(absent)])
    return done(options, found, [sentence, *([alone] if manifest.single else [])])


def _may_lack(absent: Sequence[str]) -> str:
    return _(
        "This copy may lack acknowledged messages: those that {names} stored while the copied machine was off or cut "
        "off. It lacks none if /status showed no missing entries there, and nobody wrote afterwards.",
        names=", ".join(absent),
    )


def _stop_the_old_cluster() -> str:
    return _(
        "Before you start the new cluster, stop every server of the old one, on every machine. While both run, each "
        "stores messages that the other never gets."
    )


def _restore(options: argparse.Namespace, data: Path) -> int:
    _insist_on_new_cluster(options)
    identities, last = restore(Path(options.source), data, Progress())
    if absent := absent_voters(read_manifest(Path(options.source)), data, is_restored=True):
        say(_may_lack(absent))
    say(_stop_the_old_cluster())
    return _founded(options, data, identities, last)


def _recover(options: argparse.Namespace, data: Path) -> int:
    _insist_on_new_cluster(options)
    with OfflineFolder(data) as offline:
        found = survivor(offline, options.survivor)
        for problem in found.problems:
            say(problem)
        if found.needless:
            say(
                _(
                    "A majority of the servers in {folder} are intact: just start the cluster with `coreto up --data "
                    '"{folder}"`.',
                    folder=data,
                )
            )
        if offline.has_stream:
            say(
                _(
                    "The new cluster keeps its log on the disks of its servers, and does not read the NATS stream. If "
                    'the stream still works, `coreto move-log --to disk --data "{folder}"` loses nothing.',
                    folder=data,
                )
            )
        chosen = found.chosen
        warning = _(
            "This makes a NEW cluster from the data of {name}, up to entry {last}. Messages that only other servers "
            "of the old cluster {cluster} had stored are LOST, even acknowledged ones, and those servers can never "
            "join the new cluster. The old files are kept in {folder}.",
            name=chosen.bootstrap_record.name,
            last=chosen.last.index,
            cluster=chosen.bootstrap_record.cluster,
            folder=data,
        )
        confirm(options, warning, "recover")
        identities, last = recover(offline, chosen, Progress())
    say(_stop_the_old_cluster())
    return _founded(options, data, identities, last)


def _reset(options: argparse.Namespace, data: Path) -> int:
    with OfflineFolder(data) as offline:
        names = [folder.name for folder in chosen_folders(offline, options.names)]
        refuse_too_few(offline, options.names)
        if offline.is_reference or names == [REFERENCE]:
            warning = _(
                "This wipes the data of the reference in {folder}. It holds no messages, and the servers will send it "
                "their ranks again.",
                folder=data,
            )
        elif options.names and not offline.is_single:
            warning = _(
                "This wipes the data of {names} in {folder}: messages that are stored nowhere else will be LOST, and "
                "everything must be copied again from the other servers.",
                names=", ".join(names),
                folder=data,
            )
        else:
            warning = _("This wipes all data in {folder}: it will be LOST.", folder=data)
            if offline.is_single and not _is_only_voter(data):
                copied = _(
                    "The server will copy everything again from the others, if most of them are intact: wipe only "
                    "one server at a time."
                )
                warning = f"{warning} {copied}"
        confirm(options, warning, "reset")
        wiped = reset(offline, options.names)
        left = None if offline.is_single or not options.names else read_contents(offline.cluster)
    if left is not None and left.has_lab_files and not left.usable:
        say(lab_without_servers(data))
    shown = ", ".join(options.names or wiped) or data.name
    sentence = _("{folder}: the data of {names} was wiped.", folder=data, names=shown)
    return done(options, {"data": str(data.absolute()), "wiped": wiped}, [sentence])


def _is_only_voter(data: Path) -> bool:
    server = read_single(data).single
    return isinstance(server, UsableServer) and server.is_only_voter


def _move_log(options: argparse.Namespace, data: Path) -> int:
    with OfflineFolder(data) as offline:
        if offline.is_single:
            raise CommandError(_("Only the log of `coreto up` can be moved: this folder belongs to a single server."))
        to_disk = options.to == ("disk",)
        if to_disk != offline.cluster.stream.exists():
            sentence = (
                _(
                    "The servers in {folder} already keep the log on their own disks: there is nothing to move.",
                    folder=data,
                )
                if to_disk
                else _("The log of {folder} is already in a NATS stream: there is nothing to move.", folder=data)
            )
            return done(options, {"data": str(data.absolute())}, [sentence])
        identities, last = (
            move_to_disk(offline, Progress(), say) if to_disk else move_to_stream(offline, options.to, Progress())
        )
    return _founded(options, data, identities, last)


def _insist_on_new_cluster(options: argparse.Namespace) -> None:
    if not options.new_cluster:
        raise CommandError(
            _(
                "The old cluster has changed since these files were saved, so it can no longer use them. To start a "
                "new cluster from them, add --new-cluster."
            )
        )


def confirm(options: argparse.Namespace, warning: str, word: str) -> None:
    if options.yes:
        return
    say(warning)
    say(_("Type {word} to go on:", word=word))
    if sys.stdin.readline().strip() != word:
        raise CommandError(_("Nothing was changed: type {word} when asked, or use --yes.", word=word))


def _founded(options: argparse.Namespace, data: Path, identities: Sequence[BootstrapRecord], last: int) -> int:
    names = [bootstrap_record.name for bootstrap_record in identities]
    found: dict[str, object] = {
        "data": str(data.absolute()),
        "cluster": identities[0].cluster,
        "servers": names,
        "last": last,
    }
    sentence = _(
        "{folder} now holds the new cluster {cluster} with {names}; its log continues after entry {last}.",
        folder=data,
        cluster=identities[0].cluster,
        names=", ".join(names),
        last=last,
    )
    return done(options, found, [sentence, _('Start it with `coreto up --data "{folder}"`.', folder=data)])


def done(options: argparse.Namespace, found: dict[str, object], sentences: Sequence[str]) -> int:
    if options.json:
        show_data(found)
    else:
        write_lines(sys.stdout, list(sentences))
    return DONE


class Progress:
    """Prints how far a long piece of work is, once in a while."""

    def __init__(self) -> None:
        self._said = time.monotonic()

    def __call__(self, share: float) -> None:
        now = time.monotonic()
        if now - self._said >= PROGRESS_SECONDS:
            self._said = now
            say(_("Done so far: {percent}%.", percent=int(share * 100)))
