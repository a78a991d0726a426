"""Reads a journal for `coreto diagram`, `plot`, `export` and `open`, and shows the progress of each reading.

If a journal is damaged at some line, these functions warn, and return the events before that line. They raise
`JournalError` if there are none. They add each such warning to `losses`, for an export, which must say it too.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

from coreto.cli.statuses import USAGE, CommandError
from coreto.cli.working_line import WorkingLine
from coreto.journal.event import Event
from coreto.journal.file import EXPORTED_INCOMPLETE, REPLAY, Header, JournalError, JournalReader, open_journal
from coreto.journal.leftovers import is_owner_visible
from coreto.texts import _


def replay_or_file(path: Path) -> Path:
    """Return the journal in the folder of a check's results, or `path` if it is no folder."""
    if not path.is_dir():
        return path
    if not (path / REPLAY).is_file():
        sentence = _(
            "The folder {folder} has no {file}. Give a journal, a capture, or the folder with one group's results from "
            "`coreto check system`.",
            folder=path,
            file=REPLAY,
        )
        raise CommandError(sentence, USAGE)
    return path / REPLAY


def read_as_far_as_possible(
    path: Path, progress_line: WorkingLine, losses: list[str], *, in_place: bool = False
) -> tuple[Header, Sequence[Event]]:
    try:
        header, events = open_journal(path, partial(_show_progress, path, progress_line), in_place=in_place)
    except JournalError as error:
        if not error.events or error.header is None:
            raise
        _warn(_damage_sentence(error), progress_line, losses)
        return error.header, error.events
    _warn(_cut_off_sentence(path, header), progress_line, losses)
    return header, events


def stream_as_far_as_possible(
    path: Path, reader: JournalReader, progress_line: WorkingLine, losses: list[str]
) -> Iterator[list[Event]]:
    """Yield the events in blocks, none of which is empty."""
    has_events = False
    try:
        for block in reader.blocks():
            _show_progress(path, progress_line, reader.share_read)
            if block.events:
                has_events = True
                yield block.events
    except JournalError as error:
        if not has_events:
            raise
        _warn(_damage_sentence(error), progress_line, losses)
        return
    if not has_events:
        raise no_events_error(path)
    _warn(_cut_off_sentence(path, reader.header), progress_line, losses)


def no_events_error(path: Path) -> CommandError:
    return CommandError(_("The journal {file} has no events yet.", file=path), USAGE)


def _show_progress(path: Path, progress_line: WorkingLine, share: float) -> None:
    progress_line.text = _("Going through {file}: {percent} %", file=path.name, percent=int(100 * share))


def _warn(sentence: str, progress_line: WorkingLine, losses: list[str]) -> None:
    if sentence:
        progress_line.say(sentence)
        losses.append(sentence)


def _damage_sentence(error: JournalError) -> str:
    return _("{reason} All events before that line are shown.", reason=error)


def _cut_off_sentence(path: Path, header: Header) -> str:
    if not header.is_cut_off:
        return ""
    if header.unfinished == EXPORTED_INCOMPLETE or is_owner_visible(header.unfinished):
        return _("The journal {file} was cut off: it lacks the last events.", file=path)
    return _(
        "The journal {file} is unfinished: its program was interrupted, or may still be running elsewhere.", file=path
    )
