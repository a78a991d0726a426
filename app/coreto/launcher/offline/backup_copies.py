"""Chooses which of a backup's copies of the log to restore."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from coreto.launcher.data.deletion import delete_database
from coreto.launcher.data.folder import FolderError
from coreto.store.copies import FileSummary, copy_file, summarize_file, try_start
from coreto.store.database import DamagedFileError, StoreError
from coreto.store.server import FILE_NAME
from coreto.texts import _
from coreto.wire.log import Position, is_majority


class ChosenCopy(NamedTuple):
    """The file to restore, and what to tell the user about it."""

    file: Path
    notices: list[str]


def choose_copy(expected_ends: Mapping[Path, Position], scratch: Path) -> ChosenCopy:
    """Return the intact file with the best log. Raise `FolderError` or `StoreError` if there is none.

    `expected_ends`: each file of the backup, and where its log ended when the backup was made. Files are verified in
    the folder `scratch`, because a backup may be read-only.
    """
    best_end = max(expected_ends.values())
    intact: dict[Path, FileSummary] = {}
    unusable: list[Path] = []
    other_error: StoreError | None = None
    """An error that may not be the file's fault, such as a full disk."""
    for file in sorted(expected_ends, key=expected_ends.__getitem__, reverse=True):
        try:
            summary = _verify(file, scratch)
        except StoreError as error:
            summary = None
            other_error = other_error or error
        # A file that has lost its last writes may look intact. It must not count towards the majority below.
        if summary is None or summary.last < expected_ends[file]:
            unusable.append(file)
            continue
        intact[file] = summary
        if summary.last >= best_end:
            break
    files = ", ".join(map(str, unusable))
    if not intact:
        raise other_error or FolderError(
            _("Every copy of the log is damaged or missing ({files}): choose another backup.", files=files)
        )
    chosen_file = next(iter(intact))
    if not unusable:
        return ChosenCopy(chosen_file, [])
    chosen = intact[chosen_file]
    name = chosen.bootstrap_record.name
    notices = [
        _("Damaged, missing or unreadable: {files}. {name}'s copy was restored instead.", files=files, name=name)
    ]
    # The best log of any majority has every acknowledged write (docs/design/replication.md, P3).
    replicas = {summary.bootstrap_record.replica for summary in intact.values()}
    if chosen.last < best_end and not is_majority(replicas, chosen.config):
        notices.append(
            _(
                "Acknowledged messages may be missing: {name}'s copy ends at entry {last}, but the backup went up to "
                "entry {best}.",
                name=name,
                last=chosen.last.index,
                best=best_end.index,
            )
        )
    return ChosenCopy(chosen_file, notices)


def _verify(file: Path, scratch: Path) -> FileSummary | None:
    """Return a file's summary, or None if it is missing, empty or damaged."""
    if not file.is_file():
        return None
    try:
        copy_file(file, scratch / FILE_NAME, lambda fraction: None)
        summary = summarize_file(scratch)
        if summary is not None:
            try_start(scratch)
    except (DamagedFileError, UnicodeDecodeError):  # SQLite's error message may quote a damaged name
        return None
    else:
        return summary
    finally:
        delete_database(scratch / FILE_NAME)
