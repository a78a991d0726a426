"""Reads a journal for `coreto diagram`, `plot`, `export` and `open`, and shows the progress of each reading."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from coreto.cli.working_line import WorkingLine
from coreto.journal.event import Event
from coreto.journal.file import Header, JournalError, open_journal
from coreto.texts import _


def read_as_far_as_possible(path: Path, progress_line: WorkingLine) -> tuple[Header, Sequence[Event]]:
    """Read a journal. If it is damaged at some line, warn, and return the events before that line. Raise `JournalError`
    if there are none."""

    def show_progress(share: float) -> None:
        progress_line.text = _("Going through {file}: {percent} %", file=path.name, percent=int(100 * share))

    try:
        return open_journal(path, show_progress)
    except JournalError as error:
        if not error.events or error.header is None:
            raise
        progress_line.say(_("{reason} All events before that line are shown.", reason=error))
        return error.header, error.events
