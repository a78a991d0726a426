"""Writes the results of a class: as text, CSV, JSON, JUnit and HTML."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from html import escape
from typing import Any
from urllib.parse import quote

import msgspec

from coreto.check.classes.group import Group
from coreto.check.programs.report import ALL_RULES, CheckReport
from coreto.check.reports.formats import junit, page, report_data, table_csv
from coreto.check.reports.system_formats import STYLE, system_html, system_suite
from coreto.check.reports.text_report import MARKS
from coreto.check.rules.rule import PASSED, RESULTS, Result
from coreto.check.rules.system.catalogue import SYSTEM_RULES
from coreto.output.visible import visible, width
from coreto.texts import _

SUBJECT_SHARE = 1 / 3
"""A rule is a subject for a lesson if at least this share of the groups with a verdict on it broke it."""
SUBJECT_GROUPS = 2
NAME_COLUMNS = 24
RULE_NUMBERS = (*ALL_RULES, *SYSTEM_RULES)


def folder_lines(groups: Sequence[Group]) -> Iterator[str]:
    """Yield the table of all groups, their remarks, and the rules that many groups broke."""
    rules = _rules(groups)
    rows = [[_("group"), *rules, _("wrong"), _("fragile"), _("no verdict")]]
    for group in groups:
        results = group.results()
        counts = ["" if count is None else str(count) for count in _counts(group)]
        rows.append(
            [_shortened(group.name), *(MARKS[results[rule]] if rule in results else "" for rule in rules), *counts]
        )
    widths = [max(width(row[column]) for row in rows) for column in range(len(rows[0]))]
    for row in rows:
        yield " ".join(cell + " " * (size - width(cell)) for cell, size in zip(row, widths, strict=True)).rstrip()
    yield ""
    yield from _legend(groups)
    for group in groups:
        yield from (f"{group.name}: {note}" for note in _remarks(group))
    yield from _subject_lines(groups)


def subjects(groups: Sequence[Group]) -> list[tuple[str, int, int]]:
    """Return the rules that many groups broke, most frequent first: each with the number of groups that broke it, and
    of those that got a verdict on it."""
    found = []
    for rule in _rules(groups):
        results = [result for group in groups if (result := group.results().get(rule)) in PASSED]
        if results.count("wrong") >= max(SUBJECT_GROUPS, SUBJECT_SHARE * len(results)):
            found.append((rule, results.count("wrong"), len(results)))
    return sorted(found, key=lambda row: -row[1])


def folder_csv(groups: Sequence[Group], weights: Mapping[str, float], *, excel: bool = False) -> str:
    """Return the table as CSV. With `excel` it is for people, and its headings are in their language."""
    rules = _rules(groups)
    heads = (_("group"), _("wrong"), _("fragile"), _("points"), _("remarks"))
    first, *last = heads if excel else ("group", "wrong", "fragile", "points", "note")
    rows: list[Sequence[str | float | None]] = [[first, *rules, *last]]
    for group in groups:
        results = group.results()
        numbers = group.count("wrong"), group.count("fragile"), group.points(weights)
        rows.append([group.name, *(results.get(rule, "") for rule in rules), *numbers, "; ".join(_remarks(group))])
    return table_csv(rows, excel=excel)


def folder_data(groups: Sequence[Group], weights: Mapping[str, float]) -> dict[str, Any]:
    rows = [
        {
            "group": group.name,
            "notes": list(group.notes),
            "reports": [report_data(report) for report in group.reports],
            "system": msgspec.to_builtins(group.system),
            "judged": group.is_judged(),
            "points": group.points(weights),
            "page": group.page,
        }
        for group in groups
    ]
    return {"groups": rows, "subjects": [{"rule": rule, "groups": count} for rule, count, _judged in subjects(groups)]}


def folder_junit(groups: Sequence[Group]) -> str:
    """A group of which nothing could be run is a suite with one error."""
    reports = [(group.name, report) for group in groups for report in group.reports]
    empty = [group for group in groups if not group.is_whole or not (group.reports or group.system)]
    reports += [(group.name, CheckReport("client", 0, trouble=" ".join(group.notes))) for group in empty]
    suites = "".join(system_suite(group.name, group.system) for group in groups if group.system)
    before, end, after = junit(reports).rpartition("</testsuites>")
    return before + suites + end + after


def folder_page(groups: Sequence[Group]) -> str:
    """Return one HTML document: the table, then every report."""
    systems = [system_html(group.name, group.system) for group in groups if group.system]
    return page(
        [(group.name, report) for group in groups for report in group.reports], "".join([_table(groups), *systems])
    )


def index_page(groups: Sequence[Group]) -> str:
    """Return the table, with a link to each group's page."""
    return page([], _table(groups, has_links=True))


def group_page(group: Group) -> str:
    """Return a page that names no other group."""
    notes = "".join(f"<p>{escape(note)}</p>" for note in group.notes if not group.system or not group.system.trouble)
    system = (
        system_html(group.name, group.system, group.notes) if group.system else f"<h1>{escape(group.name)}</h1>{notes}"
    )
    return page([(group.name, report) for report in group.reports], STYLE + system)


def _table(groups: Sequence[Group], *, has_links: bool = False) -> str:
    rules = _rules(groups)
    heads = [f'<th scope="col"><abbr title="{escape(_title(rule))}">{rule}</abbr>' for rule in rules]
    ends = [f'<th scope="col">{escape(head)}' for head in (_("wrong"), _("fragile"), _("no verdict"))]
    rows = ['<tr><th scope="col">' + escape(_("group")) + "".join(ends + heads)]
    for group in groups:
        name, results = escape(group.name), group.results()
        link = f'<a href="{quote(group.page)}">{name}</a>' if has_links and group.page else name
        counts = "".join(f"<td>{'' if count is None else count}" for count in _counts(group))
        rows.append(f'<tr><th scope="row">{link}{counts}' + "".join(_cell(rule, results.get(rule)) for rule in rules))
    remarks = [f"<li><b>{escape(group.name)}</b>: {escape(note)}" for group in groups for note in _remarks(group)]
    lines = [f"<p>{escape(line)}</p>" for line in (*_legend(groups), *_subject_lines(groups)) if line]
    title = escape(_("The class"))
    table = f'<div class="wide" role="region" aria-label="{title}" tabindex="0"><table>{"".join(rows)}</table></div>'
    return f"{STYLE}<h1>{title}</h1>{table}{''.join(lines)}" + (f"<ul>{''.join(remarks)}</ul>" if remarks else "")


def _cell(rule: str, result: Result | None) -> str:
    if result is None:
        return "<td>"
    hint = escape(f"{_title(rule)}: {_(RESULTS[result])}")
    return f'<td class="{result.replace(" ", "-")}" title="{hint}">{MARKS[result]}'


def _legend(groups: Sequence[Group]) -> Iterator[str]:
    used = {result for group in groups for result in group.results().values()}
    if used:
        yield from (f"{MARKS[result]} {_(meaning)}" for result, meaning in RESULTS.items() if result in used)
        yield ""


def _remarks(group: Group) -> Sequence[str]:
    return group.notes if group.is_judged() else (group.summary(), *group.notes[1:])


def _subject_lines(groups: Sequence[Group]) -> Iterator[str]:
    for rule, count, judged in subjects(groups):
        yield _(
            "{count} of {groups} groups broke {rule}. A subject for the next lesson: {title}",
            rule=rule,
            count=count,
            groups=judged,
            title=_title(rule),
        )


def _counts(group: Group) -> list[int | None]:
    return [group.count("wrong"), group.count("fragile"), group.count("no verdict")]


def _rules(groups: Sequence[Group]) -> list[str]:
    there = {rule for group in groups for rule in group.results()}
    return [rule for rule in RULE_NUMBERS if rule in there]


def _title(rule: str) -> str:
    return _(ALL_RULES[rule].title if rule in ALL_RULES else SYSTEM_RULES[rule].title)


def _shortened(name: str) -> str:
    shown = visible(name)
    return shown if len(shown) <= NAME_COLUMNS else shown[: NAME_COLUMNS - 1] + "…"
