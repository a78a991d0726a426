"""The end of the tap's summary: what happened, where the senders of a message differ, and the findings.

It must fit one terminal screen, because that is all that a reader sees when the tap has ended. If it would be longer,
its full form comes first, and a shortened form follows.
"""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from coreto.journal.episode_events import Episode
from coreto.journal.episode_sentences import describe_episode, write_names
from coreto.journal.message_table_sentences import describe_differences
from coreto.journal.table_events import Table
from coreto.journal.table_sentences import describe_cell
from coreto.output.line_wrapping import fit_line
from coreto.projects.tap.coverage_sentences import describe_examined, describe_no_finding
from coreto.projects.tap.crash_logs import is_error
from coreto.projects.tap.summary import FindingSummary, Summary
from coreto.projects.tap.table.row import GONE_SECONDS
from coreto.texts import _

INFERRED = "≈"
SCREEN_LINES = 23
"""A terminal has 24 lines, and the shell's prompt takes the last."""
SCREEN_COLUMNS = 80
FULL_ENTRIES_MAX = 40
"""Maximum entries of one section in the full form."""
OTHER_CASES_MAX = 3
"""Maximum sentences for the further findings of one kind, apart from crashes."""
ERROR_CHARACTERS_MAX = 140
INDENT = " " * 12


class _Entry(NamedTuple):
    """An episode, a difference, or all findings of one kind."""

    line: str
    details: Sequence[str] = ()
    """Advice, further cases and log lines. They are the first to be left out."""
    gist: Sequence[str] = ()
    """What takes their place then: the error of a program that has crashed."""
    routine: int = 0
    """The higher it is, the sooner the entry is left out."""


class _Section(NamedTuple):
    title: str
    entries: list[_Entry]


def conclusion_lines(summary: Summary, width: int) -> Iterator[str]:
    """`width` is that of the terminal, or 0 if there is none."""
    sections = [
        _Section(_("What happened:"), _episode_entries(summary)),
        _Section(_("Messages that their senders write differently:"), _difference_entries(summary)),
        _Section(_findings_title(summary), _finding_entries(summary)),
    ]
    closing = [] if summary.findings else list(_no_finding_lines(summary))
    full = [line for section in sections for line in _section_lines(section, FULL_ENTRIES_MAX, FULL_ENTRIES_MAX)]
    room = SCREEN_LINES - _height(closing, width)
    yield ""
    yield from full
    if _height(full, width) > room:
        yield ""
        yield _("In short:")
        yield from _shortened(sections, room - 1, width)
    yield from closing


def relative_time(time: float, summary: Summary) -> str:
    """Return the time since the capture began, such as `+2.5s`, which `coreto diagram --from` and `--to` accept."""
    return f"+{max(time - summary.began, 0.0):.1f}s".rjust(8)


def _episode_entries(summary: Summary) -> list[_Entry]:
    entries = []
    for episode in _with_shared_ends(summary.episodes):
        line = f"  {relative_time(episode.start, summary)}  {describe_episode(episode, is_over=True)}"
        still_differs = episode.kind == "differed" and episode.end is None
        details = _differing_cells(summary.table, episode.detail) if still_differs else []
        entries.append(_Entry(line, details, routine=_routine_of(episode)))
    return entries


def _differing_cells(table: Table, row_name: str) -> list[str]:
    """Repeat a row's marked cells, because the table may have scrolled off the screen."""
    cells = []
    for row in table.rows:
        if row.name == row_name:
            cells = [f"{name}: {describe_cell(row, name)}" for name, cell in row.cells.items() if cell and cell.differs]
    return [INDENT + write_names(tuple(cells))] if cells else []


def _routine_of(episode: Episode) -> int:
    """Readers know which programs they have stopped, and expect the others to recover."""
    if episode.end is None or episode.lost:
        return 0
    if episode.ended_by in ("agreed", "elected"):
        return 3
    return 2 if episode.kind == "down" or episode.detail == "paused" else 1


def _with_shared_ends(episodes: Sequence[Episode]) -> list[Episode]:
    """Join the episodes of programs that were stopped together, and never came back."""
    joined: list[Episode] = []
    for episode in episodes:
        if joined and _is_final_stop(joined[-1]) and _is_final_stop(episode):
            previous = joined[-1]
            if episode.start - previous.start < GONE_SECONDS:
                joined[-1] = replace(previous, names=(*previous.names, *episode.names))
                continue
        joined.append(episode)
    return joined


def _is_final_stop(episode: Episode) -> bool:
    return episode.detail == "disconnected" and episode.end is None and not episode.lost


def _difference_entries(summary: Summary) -> list[_Entry]:
    return [_Entry(f"  {line}") for line in describe_differences(summary.kinds)]


def _findings_title(summary: Summary) -> str:
    return _("Findings: {count}. Begin with the first, since it may cause the others.", count=len(summary.findings))


def _finding_entries(summary: Summary) -> list[_Entry]:
    findings_by_code: dict[str, list[FindingSummary]] = {}
    for finding in summary.findings:
        findings_by_code.setdefault(finding.code, []).append(finding)
    entries = []
    for first, *others in findings_by_code.values():
        line = f"  {relative_time(first.time, summary)}  {f'{INFERRED} ' * first.inferred}{first.text}"
        # A finding's further names may be blameless, as is the reference that gets no heartbeat.
        names = tuple(dict.fromkeys(name for other in others for name in other.names[:1]))
        if names:
            line += " " + _("More of this kind: {count} ({names}).", count=len(others), names=write_names(names))
        elif others:
            line += " " + _("More of this kind: {count}.", count=len(others))
        details = [f"      │ {text}" for text in first.lines]
        if first.cure:
            details.append(f"{INDENT}→ {first.cure}")
        details += [f"{INDENT}{other.text}" for other in _different_cases(first, others)[:OTHER_CASES_MAX]]
        for other in others:
            if other.lines:  # each crash has an error of its own
                details += [f"{INDENT}{other.text}", *(f"      │ {text}" for text in other.lines)]
        errors = [f"      │ {text[:ERROR_CHARACTERS_MAX]}" for text in first.lines if is_error(text)]
        entries.append(_Entry(line, details, errors[-1:]))
    return entries


def _different_cases(first: FindingSummary, others: Sequence[FindingSummary]) -> list[FindingSummary]:
    """Return the findings that may be other mistakes than the first, such as another request without a reply."""
    by_wording = {_wording(first): first}
    for other in others:
        if not other.lines:
            by_wording.setdefault(_wording(other), other)
    return list(by_wording.values())[1:]


def _wording(finding: FindingSummary) -> str:
    """Return a finding's sentence without its programs' names and its numbers."""
    names = sorted(finding.names, key=len, reverse=True)
    return re.sub("|".join([*map(re.escape, names), r"\d+"]), "", finding.text)


def _no_finding_lines(summary: Summary) -> Iterator[str]:
    yield describe_no_finding(summary)
    yield from describe_examined(summary)
    yield _("The tap does not judge the assignment; only `coreto check system` does.")


def _section_lines(section: _Section, count: int, detailed_count: int) -> list[str]:
    """Return at most `count` entries, the least routine ones. The first `detailed_count` have details."""
    entries = section.entries
    if not entries:
        return []
    chosen = sorted(sorted(range(len(entries)), key=lambda index: entries[index].routine)[:count])
    lines = [section.title]
    for place, index in enumerate(chosen):
        lines.append(entries[index].line)
        lines += entries[index].details if place < detailed_count else entries[index].gist
    if len(chosen) < len(entries):
        lines.append("  " + _("… and {count} more; --json lists all.", count=len(entries) - len(chosen)))
    return lines


def _shortened(sections: Sequence[_Section], room: int, width: int) -> list[str]:
    """Leave out the details, and then the last entries of whichever section is the tallest, until all fit."""
    counts = [min(len(section.entries), room) for section in sections]
    detailed_count = 1
    while True:
        parts = [_section_lines(one, count, detailed_count) for one, count in zip(sections, counts, strict=True)]
        heights = [_height(part, width) for part in parts]
        shrinkable = [index for index, count in enumerate(counts) if count > 1]
        if sum(heights) <= room or not (detailed_count or shrinkable):
            return [line for part in parts for line in part]
        if detailed_count:
            detailed_count = 0
        else:
            counts[max(shrinkable, key=heights.__getitem__)] -= 1


def _height(lines: Sequence[str], width: int) -> int:
    return sum(len(fit_line(line, width or SCREEN_COLUMNS)) for line in lines)
