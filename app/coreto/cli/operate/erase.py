"""`coreto erase`: removes texts from every file of a stopped cluster."""

from __future__ import annotations

import argparse
from pathlib import Path

from coreto.cli.launch.role_options import cluster_folder, default_folder
from coreto.cli.operate.backup_and_recovery import Progress, confirm, done
from coreto.cli.printing import say
from coreto.cli.statuses import CommandError
from coreto.launcher.data.folder import cluster_around
from coreto.launcher.offline.erase import best_log, erase
from coreto.launcher.offline.locked_folder import OfflineFolder, change_failed
from coreto.store.copies import FileSummary
from coreto.store.erasure import Selects, containing, copies_of, selected, written_by
from coreto.texts import _
from coreto.wire.names import printable

SHOWN_MAX = 10
"""Maximum texts that are shown before the confirmation."""
SHOWN_CHARACTERS = 60
"""Maximum characters of each."""


def run_erase(options: argparse.Namespace) -> int:
    if [options.words, options.erased_entry, options.erased_user].count(None) != 2:
        raise CommandError(
            _("Say what to erase, in one way: some words of the text in quotes, --entry NUMBER, or --user NAME.")
        )
    data = cluster_folder(options.data)
    data = (cluster_around(data) or (data,))[0]
    with OfflineFolder(data) as offline:
        best, problems = best_log(offline)
        for problem in problems:
            say(problem)
        selects = _selection(options, best)
        count, lines = _preview(best, selects)
        if offline.cluster.has_finished_erasing:
            say(_("An interrupted `coreto erase` was finished: the old files in {folder} are deleted.", folder=data))
            if not count:
                names = [voter.name for voter in best.config.voters]
                return done(options, _data(data, 0, best.bootstrap_record.cluster, names, best.last.index, []), [])
        if not count:
            raise CommandError(_nothing_found(offline))
        histories = [
            path for path in (offline.cluster.prompt_history, default_folder("chat") / "history") if path.is_file()
        ]
        deleted = [*offline.cluster.earlier_copies(), *histories]
        for line in [] if options.yes else lines:
            say(line)
        confirm(options, _warning(offline, best, count, deleted), "erase")
        _delete_histories(histories)
        identities, last = erase(offline, best, selects, Progress())
    found = _data(
        data, count, identities[0].cluster, [bootstrap_record.name for bootstrap_record in identities], last, deleted
    )
    sentences = [
        _("Texts erased in {folder}: {count}.", folder=data, count=count),
        _(
            "They are still in earlier backups, in exported files, and on other machines. Wipe each server on another "
            "machine with `coreto reset --data FOLDER`; then it can join again."
        ),
    ]
    return done(options, found, sentences)


def _data(
    folder: Path, count: int, cluster: str, names: list[str], last: int, deleted: list[Path]
) -> dict[str, object]:
    found: dict[str, object] = {"data": str(folder.absolute()), "erased": count, "cluster": cluster}
    return found | {"servers": names, "last": last, "deleted": [str(path) for path in deleted]}


def _selection(options: argparse.Namespace, best: FileSummary) -> Selects:
    if options.erased_user is not None:
        return written_by(options.erased_user)
    return containing(options.words) if options.erased_entry is None else copies_of(best.folder, options.erased_entry)


def _preview(best: FileSummary, selects: Selects) -> tuple[int, list[str]]:
    """Return the number of selected texts, and a line for each of the first ones."""
    count, lines = 0, []
    for count, (index, command) in enumerate(selected(best.folder, selects), 1):
        if count <= SHOWN_MAX:
            lines.append(f"{index:>7}  {command.user} → {command.target}: {printable(command.text, SHOWN_CHARACTERS)}")
    return count, lines


def _nothing_found(offline: OfflineFolder) -> str:
    sentence = _("Nothing was erased: no message or topic in {folder} matches.", folder=offline.path)
    if kept := offline.cluster.earlier_copies():
        older = _("These older copies were not searched: {paths}.", paths=", ".join(map(str, kept)))
        return f"{sentence} {older}"
    return sentence


def _warning(offline: OfflineFolder, best: FileSummary, count: int, deleted: list[Path]) -> str:
    sentences = [
        _(
            "Texts that will be erased for good: {count}. All other messages stay, in a NEW cluster that servers on "
            "other machines must join again.",
            count=count,
        )
    ]
    if offline.is_single and len(best.config.voters) > 1:
        sentences.append(
            _(
                "The log of {name} ends at entry {last}: messages that only the other servers have stored are LOST. "
                "Erase on the server that was the coordinator last.",
                name=best.bootstrap_record.name,
                last=best.last.index,
            )
        )
    if deleted:
        paths = ", ".join(map(str, deleted))
        sentences.append(_("These may contain the texts too, and will be deleted: {paths}.", paths=paths))
    return " ".join(sentences)


def _delete_histories(files: list[Path]) -> None:
    """Delete the lines typed at the prompts. A text can be there in parts, as in `/class hide "…"`, so all must go."""
    for file in files:
        try:
            file.unlink()
        except OSError as error:
            raise change_failed(file.parent, error) from None
