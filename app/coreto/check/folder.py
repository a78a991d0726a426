"""Checks the programs of all groups of students. Each group has a subfolder with a `check.toml`."""

from __future__ import annotations

import csv
import io
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from html import escape
from pathlib import Path
from typing import Any, get_args

import msgspec

from coreto.check.enclosure import enclosing_command
from coreto.check.formats import PASSED, page, report_data
from coreto.check.report import ALL_RULES, Job, Report
from coreto.check.rule import Result
from coreto.check.runner import run_enclosed
from coreto.check.submission import FILE, Sort, Submission, SubmissionError, read_submission
from coreto.check.text_report import MARKS
from coreto.texts import _

SUBJECT_SHARE = 1 / 3
"""A rule is a subject for a lesson if at least this share of the groups broke it."""
SUBJECT_GROUPS = 2
NAME_COLUMNS = 24

Tell = Callable[[str], None]


class Group(msgspec.Struct, frozen=True):
    """The results of one group."""

    name: str
    reports: tuple[Report, ...] = ()
    notes: tuple[str, ...] = ()
    """Why a program was not judged."""

    def results(self) -> dict[str, Result]:
        """Return the result of each rule."""
        return {verdict.rule: verdict.result for report in self.reports for verdict in report.verdicts}

    def count(self, result: Result) -> int:
        """Return the number of rules with this result."""
        return list(self.results().values()).count(result)


def check_folder(folder: Path, job: Job, tell: Tell) -> list[Group]:
    """Check every group in a folder; `job` contains the settings for all groups. Raise `SubmissionError` if there are
    no groups."""
    places = _places(folder)

    def check(place: Path) -> Group:
        group = _check_group(place, job)
        counts = {"wrong": group.count("wrong"), "fragile": group.count("fragile")}
        sentence = _(
            "{group}: rules broken: {wrong}; rules that hold until something fails: {fragile}",
            group=group.name,
            **counts,
        )
        tell(sentence)
        return group

    with _workers(tell) as workers:
        return list(workers.map(check, places))


# One group.


def _places(folder: Path) -> list[Path]:
    if not folder.is_dir():
        raise SubmissionError(_("{folder} is not a folder. Choose the one that has a subfolder for each group.",
                                folder=folder))  # fmt: skip
    places = sorted(path for path in folder.iterdir() if path.is_dir() and not path.name.startswith("."))
    if not places:
        raise SubmissionError(_("{folder} has no subfolder for a group.", folder=folder))
    return places


def _workers(tell: Tell) -> ThreadPoolExecutor:
    if enclosing_command():
        return ThreadPoolExecutor(os.cpu_count() or 1)
    tell(_("This system cannot give each program its own network: the groups are checked one after the other."))
    return ThreadPoolExecutor(1)


def _check_group(place: Path, job: Job) -> Group:
    submission, notes = _prepared(place)
    reports = []
    for sort in get_args(Sort):
        part = submission.part(sort)
        if part is not None:
            report = run_enclosed(msgspec.structs.replace(job, kind=sort, program=part.recipe(place)))
            reports.append(msgspec.structs.replace(report, command=f"coreto check {sort}"))
            reasons = {verdict.sentence for verdict in report.verdicts if verdict.result == "no verdict"}
            notes += [f"{sort}: {reason}" for reason in sorted(reasons | {report.trouble} - {""})[:1]]
    return Group(place.name, tuple(reports), tuple(notes))


def _prepared(place: Path) -> tuple[Submission, list[str]]:
    """Return the programs of a group, and a description of each problem."""
    try:
        found = read_submission(place)
    except SubmissionError as error:
        return Submission(), [str(error)]
    return (Submission(), [_("there is no {file} in this folder", file=FILE)]) if found is None else (found, [])


# Tables.


def folder_lines(groups: Sequence[Group]) -> Iterator[str]:
    """Yield the table of all groups, then the rules that many groups broke."""
    rules = _rules(groups)
    widths = [max(len(rule), 2) for rule in rules]
    heads = " ".join(f"{rule:<{width}}" for rule, width in zip(rules, widths, strict=True))
    ends = _("wrong"), _("fragile"), _("note")
    group_head = _("group")
    yield f"{group_head:<{NAME_COLUMNS}} {heads}  {ends[0]}  {ends[1]}  {ends[2]}"
    for group in groups:
        results = group.results()
        marks = [_mark(results.get(rule)) for rule in rules]
        row = " ".join(f"{mark:<{width}}" for mark, width in zip(marks, widths, strict=True))
        counts = f"{group.count('wrong'):>{len(ends[0])}}  {group.count('fragile'):>{len(ends[1])}}"
        yield f"{group.name:<{NAME_COLUMNS}} {row}  {counts}  {'; '.join(group.notes)}".rstrip()
    yield ""
    for rule, count in subjects(groups):
        yield _(
            "{count} of {groups} groups broke {rule}. A subject for the next lesson: {title}",
            rule=rule,
            count=count,
            groups=len(groups),
            title=_(ALL_RULES[rule].title),
        )


def subjects(groups: Sequence[Group]) -> list[tuple[str, int]]:
    """Return the rules that many groups broke, each with the number of groups that broke it, most frequent first."""
    counts = {rule: sum(group.results().get(rule) == "wrong" for group in groups) for rule in _rules(groups)}
    least = max(SUBJECT_GROUPS, SUBJECT_SHARE * len(groups))
    return sorted(((rule, count) for rule, count in counts.items() if count >= least), key=lambda row: -row[1])


def folder_csv(groups: Sequence[Group], weights: Mapping[str, float]) -> str:
    """Return the table as CSV. The column `points` adds up the weights of the rules that a group followed."""
    rules, text = _rules(groups), io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    writer.writerow(["group", *rules, "wrong", "fragile", "points", "note"])
    for group in groups:
        results = group.results()
        points = sum(weights.get(rule, 0.0) for rule, result in results.items() if PASSED.get(result))
        row = [results.get(rule, "") for rule in rules]
        counts = group.count("wrong"), group.count("fragile")
        writer.writerow([group.name, *row, *counts, f"{points:g}", "; ".join(group.notes)])
    return text.getvalue()


def folder_page(groups: Sequence[Group]) -> str:
    """Return one HTML document: the table, then the report of each program."""
    table = f"<pre>{escape(chr(10).join(folder_lines(groups)))}</pre>"
    return page([(group.name, report) for group in groups for report in group.reports], table)


def folder_data(groups: Sequence[Group]) -> dict[str, Any]:
    rows = [{"group": g.name, "notes": list(g.notes), "reports": [report_data(r) for r in g.reports]} for g in groups]
    return {"groups": rows, "subjects": [{"rule": rule, "groups": count} for rule, count in subjects(groups)]}


def _rules(groups: Sequence[Group]) -> list[str]:
    there = {rule for group in groups for rule in group.results()}
    return [rule for rule in ALL_RULES if rule in there]


def _mark(result: Result | None) -> str:
    return "" if result is None else "ok" if result == "ok" else MARKS[result]
