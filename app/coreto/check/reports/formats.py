"""Writes reports as files: JSON, CSV, JUnit, Gradescope, or one HTML page with pictures."""

from __future__ import annotations

import argparse
import csv
import io
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from html import escape
from pathlib import Path
from typing import Annotated, Any

import msgspec

from coreto.check.programs.exchange import Message, body_of, topic_of
from coreto.check.programs.report import ALL_RULES, CheckReport
from coreto.check.reports.drawing import draw_failure
from coreto.check.reports.text_report import MARKS, report_lines, verdict_lines
from coreto.check.rules.judging import ProgramVerdict
from coreto.check.rules.rule import PASSED, RESULTS, Result
from coreto.texts import N_, _, language
from coreto.texts.toml_file import TomlError, read_toml_file
from coreto.texts.written import reason_of
from coreto.wire.names import printable

WEIGHTS_BYTES_MAX = 100_000
POINTS_MAX = 1_000_000
STYLE = (
    "body{font:16px/1.5 system-ui,sans-serif;max-width:70rem;margin:2rem auto;padding:0 1rem}"
    "pre{overflow:auto;font-size:.85rem;background:#8881;padding:1rem}svg{max-width:100%;height:auto}"
    "td,th{padding:.2rem .5rem;text-align:left;border-bottom:1px solid #8884}"
)
_FORMULA = re.compile(r"\s*[=+\-@]")
"""Matches the text of a cell that a spreadsheet would compute."""
_NOT_XML = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\ud800-\udfff\ufffe\uffff]")


class FormatError(Exception):
    """Raised if a report cannot be written."""


def write_files(report: CheckReport, options: argparse.Namespace, tell: Callable[[str], None]) -> None:
    """Write every requested file; raise `FormatError` if one of them cannot be written."""
    makers: dict[str, Callable[[], str]] = {
        "junit": lambda: junit([("", report)]),
        "gradescope": lambda: gradescope(report, read_weights(options.weights)),
        "html": lambda: page([("", report)]),
    }
    for name, make in makers.items():
        if path := getattr(options, name):
            write_file(Path(path), make(), tell)


def write_file(path: Path, text: str, tell: Callable[[str], None]) -> None:
    """Write a report to a file; raise `FormatError` if that fails."""
    try:
        path.write_text(text, "utf-8", "replace", newline="")
    except OSError as error:
        raise FormatError(_("{file} cannot be written: {reason}", file=path, reason=reason_of(error))) from None
    tell(_("Saved in {file}.", file=path))


# JSON.


def report_data(report: CheckReport) -> dict[str, Any]:
    return {
        "kind": report.kind,
        "seed": report.seed,
        "trouble": report.trouble,
        "rules": [_verdict_data(verdict) for verdict in report.verdicts],
        "limits": list(report.in_force),
        "seconds": report.seconds,
        "stalled": report.stalled,
        "again": report.command,
        "dialect": report.dialect,
    }


def _verdict_data(verdict: ProgramVerdict) -> dict[str, Any]:
    rule = ALL_RULES[verdict.rule]
    return {
        "rule": verdict.rule,
        "passed": PASSED.get(verdict.result),
        "result": verdict.result,
        "title": _(rule.title),
        "part": verdict.part,
        "demand": verdict.demand,
        "cause": verdict.cause,
        "help": "" if verdict.result == "ok" else _(rule.do),
        "needs": list(verdict.needs),
        "messages": [_message_data(message) for message in verdict.messages],
    }


def _message_data(message: Message) -> dict[str, Any]:
    content = body_of(message)
    return {
        "time": round(message.time, 4),
        "way": "sent" if message.sent else "got",
        "topic": topic_of(message) if message.hop == "proxy" else "",
        "hex": [frame.hex() for frame in message.frames],
        "decoded": _for_json(content.fields),
    }


def _for_json(value: object) -> object:
    if isinstance(value, Mapping):
        return {printable(key): _for_json(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_for_json(item) for item in value]
    if value is None or isinstance(value, bool | int | str) or (isinstance(value, float) and abs(value) < 1e300):
        return value
    return printable(value)


# CSV.


def table_csv(rows: Iterable[Sequence[str | float | None]], *, excel: bool = False) -> str:
    """Return a table as CSV. None is an empty cell, and text stays text in a spreadsheet.

    With `excel`, the file opens with a double click in a Brazilian spreadsheet: it has a byte order mark, semicolons
    and decimal commas.
    """

    def cell(value: str | float | None) -> str:
        if isinstance(value, str):
            shown = printable(value, len(value))
            return f"'{shown}" if _FORMULA.match(shown) else shown
        return "" if value is None else f"{value:.10g}".replace(".", "," if excel else ".")

    text = io.StringIO()
    writer = csv.writer(text, delimiter=";" if excel else ",", lineterminator="\r\n" if excel else "\n")
    writer.writerows(map(cell, row) for row in rows)
    return ("\ufeff" if excel else "") + text.getvalue()


# JUnit.


def xml_text(text: str) -> str:
    """Return text for an element or attribute of XML. Characters that XML does not allow become `?`."""
    return escape(_NOT_XML.sub("?", text))


def junit(reports: list[tuple[str, CheckReport]]) -> str:
    """Return reports as JUnit XML, each with the name of its group.

    A broken rule becomes a failure. A rule without a verdict becomes an error.
    """
    lines = ['<?xml version="1.0" encoding="UTF-8"?>', "<testsuites>"]
    for group, report in reports:
        name, troubles = xml_text(f"{group} {report.kind}".strip()), int(bool(report.trouble))
        counts = f'tests="{len(report.verdicts) + troubles}" failures="{report.count("wrong")}"'
        counts += f' errors="{report.count("no verdict") + troubles}" skipped="{report.count("not reached")}"'
        lines.append(f'<testsuite name="{name}" {counts} time="{report.seconds:g}">')
        lines += [_case(verdict, report, name) for verdict in report.verdicts]
        if report.trouble:
            error = f'<error message="{xml_text(report.trouble)}"></error>'
            lines.append(f'<testcase classname="{name}" name="{report.kind}">{error}</testcase>')
        lines.append("</testsuite>")
    return "\n".join([*lines, "</testsuites>", ""])


def _case(verdict: ProgramVerdict, report: CheckReport, suite: str) -> str:
    title = xml_text(f"{verdict.rule} {_(ALL_RULES[verdict.rule].title)}")
    tag = {"wrong": "failure", "no verdict": "error", "not reached": "skipped"}.get(verdict.result, "")
    words = xml_text("\n".join(verdict_lines(verdict, report))) if verdict.result not in ("ok", "not reached") else ""
    inner = f'<{tag} message="{xml_text(verdict.cause)}">{words}</{tag}>' if tag else ""
    inner = f"<system-out>{words}</system-out>" if not tag and words else inner
    return f'<testcase classname="{suite}" name="{title}">{inner}</testcase>'


# Points.


def read_weights(path: str | None, also: Collection[str] = ()) -> dict[str, float]:
    """Read the points for each rule from a TOML file; without a file, each rule has 1 point. `also` are the numbers of
    further rules. Raise `FormatError` if the file cannot be used."""
    known = [*ALL_RULES, *also]
    if path is None:
        return dict.fromkeys(known, 1.0)
    try:
        file = read_toml_file(Path(path), WEIGHTS_BYTES_MAX)
        found: dict[str, float] = file.convert(dict[str, Annotated[float, msgspec.Meta(ge=0, le=POINTS_MAX)]])
        numbers = [rule.upper() for rule in found]
        unknown = [rule for rule in found if rule.upper() not in known]
        twice = [rule for rule in found if numbers.count(rule.upper()) > 1]
        lacking = N_("There is no rule {rule}: see `coreto check list`.")
        file.refuse([((rule,), _(lacking, rule=printable(rule))) for rule in unknown])
        file.refuse([((rule,), _("this rule has points twice")) for rule in twice[1:]])
    except TomlError as error:
        raise FormatError(str(error)) from None
    if not any(found.values()):
        raise FormatError(_("{file} gives no rule any points. Write a line for each rule, such as: C6 = 2", file=path))
    return dict(zip(numbers, found.values(), strict=True))


def points(results: Mapping[str, Result], weights: Mapping[str, float]) -> float | None:
    """Return the sum of the points for the rules that a program follows. Return None if a rule with points has no
    verdict, or if no rule was judged: a number would punish the program for what the checker could not do."""
    counted = {rule: result for rule, result in results.items() if weights.get(rule)}
    if "no verdict" in counted.values() or not any(result in PASSED for result in results.values()):
        return None
    return sum(weights[rule] for rule, result in counted.items() if PASSED.get(result))


def gradescope(report: CheckReport, weights: Mapping[str, float]) -> str:
    """Return a report in the format of Gradescope's results.json.

    A rule without a verdict gets no score. Gradescope rejects such a file unless it has a total, so the total is that
    of the other rules, and the output says so.
    """
    tests = [_graded(verdict, report, weights[verdict.rule]) for verdict in report.verdicts if verdict.rule in weights]
    total = sum(test.get("score", 0.0) for test in tests)
    data: dict[str, Any] = {"score": total, "tests": tests, "execution_time": report.seconds}
    if report.trouble or points({verdict.rule: verdict.result for verdict in report.verdicts}, weights) is None:
        warning = _("This score is incomplete: not every rule got a verdict. A person must look at this submission.")
        data["output"] = f"{warning}\n{report.trouble}".strip()
    return msgspec.json.format(msgspec.json.encode(data)).decode()


def _graded(verdict: ProgramVerdict, report: CheckReport, points: float) -> dict[str, Any]:
    passed = PASSED.get(verdict.result)
    score = {} if passed is None else {"score": points if passed else 0.0, "status": "passed" if passed else "failed"}
    words = "" if verdict.result == "ok" else "\n".join(verdict_lines(verdict, report))
    title = _(ALL_RULES[verdict.rule].title)
    return {"number": verdict.rule, "name": title, "max_score": points, "output": words, **score}


# HTML.


def page(reports: list[tuple[str, CheckReport]], before: str = "") -> str:
    """Return one HTML document with all reports. `before` is HTML to put above the reports."""
    parts = [part for group, report in reports for part in _section(group, report)]
    head = (
        f'<!doctype html><html lang="{language()}"><meta charset="utf-8"><title>coreto check</title>'
        f"<style>{STYLE}</style><body>"
    )
    return "\n".join([head, before, *parts, ""])


def _section(group: str, report: CheckReport) -> Iterator[str]:
    yield f"<h1>{escape(f'{group} {report.kind}'.strip())}</h1>"
    if report.trouble:
        yield f"<p>{escape(report.trouble)}</p>"
        return
    rows = "".join(
        f"<tr><td>{verdict.rule}<td>{MARKS[verdict.result]} {escape(_(RESULTS[verdict.result]))}"
        f"<td>{escape(_(ALL_RULES[verdict.rule].title))}"
        for verdict in report.verdicts
    )
    yield f"<table>{rows}</table>"
    for verdict in report.verdicts:
        if verdict.result in ("wrong", "fragile", "differs"):
            yield f"<h2>{verdict.rule}</h2><pre>{escape(chr(10).join(verdict_lines(verdict, report)))}</pre>"
            yield draw_failure(report, verdict, f"{verdict.rule}  {_(ALL_RULES[verdict.rule].broken)}")
    yield f"<pre>{escape(list(report_lines(report))[-1])}</pre>"
