"""`coreto erase`: removes message text from every file of a stopped cluster.

A log cannot be changed in place, so the result is a new cluster, made from the most complete log in the folder (that of
`best_server`) without the selected texts. Earlier copies of the data and the input histories are deleted too.
"""

import argparse
from pathlib import Path

from coreto.cli.launch.role_options import cluster_folder, default_folder
from coreto.cli.operate.backup_and_recovery import (
    confirm,
    print_report,
    reporting_moved_files,
    require_default_folder,
)
from coreto.cli.printing import say
from coreto.cli.statuses import CommandError
from coreto.cli.working_line import WorkingLine
from coreto.launcher.data.deletion import delete_file, has_other_files, has_own_files
from coreto.launcher.data.folder import cluster_around
from coreto.launcher.data.ownership import is_own_file
from coreto.launcher.offline.erase import best_log, erase
from coreto.launcher.offline.locked_folder import OfflineFolder, change_failed
from coreto.store.copies import FileSummary
from coreto.store.erasure import Selects, containing, copies_of, selected, written_by
from coreto.texts import _
from coreto.wire.names import printable

PREVIEW_TEXTS_MAX = 10
"""Maximum texts that are shown before the confirmation."""
PREVIEW_CHARACTERS = 60
"""Maximum characters of each."""


def run_erase(options: argparse.Namespace) -> int:
    selectors = [options.words, options.erased_entry, options.erased_user]
    if sum(selector is not None for selector in selectors) != 1:
        raise CommandError(
            _(
                "Specify what to erase in exactly one way: words from the message in quotes, --entry NUMBER, or "
                "--user NAME."
            )
        )
    data = cluster_folder(options.data)
    if options.data is None:
        require_default_folder(data)
    if cluster_and_role := cluster_around(data):
        data, _role_name = cluster_and_role
    with OfflineFolder(data) as offline, reporting_moved_files(data), WorkingLine() as working_line:
        best_server, problems = best_log(offline)
        for problem in problems:
            working_line.say(problem)
        selects = _selection(options, best_server)
        count, preview_lines = _preview(best_server, selects)
        if offline.cluster.has_finished_erasing:
            working_line.say(
                _("Completed an interrupted `coreto erase`: the old files in {folder} were deleted.", folder=data)
            )
            # The user has repeated the interrupted command, and nothing is left to erase.
            if not count:
                names = [voter.name for voter in best_server.config.voters]
                report = _json_report(
                    data,
                    count=0,
                    cluster=best_server.bootstrap_record.cluster,
                    names=names,
                    last_index=best_server.last.index,
                    deleted_paths=[],
                )
                working_line.end()
                return print_report(options, report, [])
        if not count:
            raise CommandError(_no_match_error(offline))
        histories = [
            path for path in (offline.cluster.prompt_history, default_folder("chat") / "history") if is_own_file(path)
        ]
        deleted_paths = [*_copies_with_data(offline), *histories]
        with working_line.paused():
            if not options.yes:
                for line in preview_lines:
                    say(line)
            confirm(options, _warning(offline, best_server, count, deleted_paths), "erase")
        _delete_histories(histories)
        bootstrap_records, last_index = erase(offline, best_server, selects, working_line.report)
    names = [bootstrap_record.name for bootstrap_record in bootstrap_records]
    report = _json_report(data, count, bootstrap_records[0].cluster, names, last_index, deleted_paths)
    summary_lines = [
        _("Messages and topics erased in {folder}: {count}.", folder=data, count=count),
        _(
            "The erased text remains in earlier backups, in exported files, and on other machines. On those machines, "
            "wipe each server with `coreto reset --data FOLDER` so that it can rejoin."
        ),
    ]
    return print_report(options, report, summary_lines)


def _json_report(
    folder: Path, count: int, cluster: str, names: list[str], last_index: int, deleted_paths: list[Path]
) -> dict[str, object]:
    return {
        "data": str(folder.absolute()),
        "erased": count,
        "cluster": cluster,
        "servers": names,
        "last": last_index,
        "deleted": [str(path) for path in deleted_paths],
    }


def _selection(options: argparse.Namespace, best_server: FileSummary) -> Selects:
    """Return the function that decides whether a text in the log is erased. With --entry, it also selects the
    duplicates that retries of the same request have left in the log."""
    if options.erased_user is not None:
        return written_by(options.erased_user)
    if options.erased_entry is not None:
        return copies_of(best_server.folder, options.erased_entry)
    return containing(options.words)


def _preview(best_server: FileSummary, selects: Selects) -> tuple[int, list[str]]:
    """Return the number of selected texts, and a line for each of the first ones."""
    count = 0
    lines = []
    for count, (index, command) in enumerate(selected(best_server.folder, selects), 1):
        if count <= PREVIEW_TEXTS_MAX:
            lines.append(
                f"{index:>7}  {command.user} → {command.target}: {printable(command.text, PREVIEW_CHARACTERS)}"
            )
    return count, lines


def _copies_with_data(offline: OfflineFolder) -> list[Path]:
    """Return the copies of the data that earlier commands have set aside. Leave out a folder that has such a name, but
    holds none of Coreto's files."""
    return [copy for copy in offline.cluster.earlier_copies() if has_own_files(copy)]


def _no_match_error(offline: OfflineFolder) -> str:
    error_text = _("Nothing was erased: no message or topic in {folder} matches.", folder=offline.path)
    if earlier_copies := _copies_with_data(offline):
        copies_notice = _("These older copies were not searched: {paths}.", paths=", ".join(map(str, earlier_copies)))
        return f"{error_text} {copies_notice}"
    return error_text


def _warning(offline: OfflineFolder, best_server: FileSummary, count: int, deleted_paths: list[Path]) -> str:
    sentences = [
        _(
            "Messages and topics to be erased for good: {count}. All other messages are kept in a NEW cluster, which "
            "the servers on other machines will have to join.",
            count=count,
        )
    ]
    if offline.is_single and len(best_server.config.voters) > 1:
        sentences.append(
            _(
                "{name}'s log ends at entry {last}: messages that only the other servers have stored are LOST. Run "
                "this command on the most recent coordinator.",
                name=best_server.bootstrap_record.name,
                last=best_server.last.index,
            )
        )
    if deleted_paths:
        paths = ", ".join(map(str, deleted_paths))
        sentences.append(
            _("These files and folders may also contain the text, and will be deleted: {paths}.", paths=paths)
        )
    if any(map(has_other_files, deleted_paths)):
        sentences.append(_("Your own files in these folders are kept."))
    return " ".join(sentences)


def _delete_histories(files: list[Path]) -> None:
    """Delete the lines typed at the prompts. A text can be there in parts, as in `/class hide "…"`, so all must go."""
    for file in files:
        try:
            delete_file(file)
        except OSError as error:
            raise change_failed(file.parent, error) from None
