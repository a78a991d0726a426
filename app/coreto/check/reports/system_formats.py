"""Writes the report on a system: as text, HTML, JUnit, and for Gradescope."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from html import escape
from itertools import groupby
from typing import Any

import msgspec

from coreto.check.reports.formats import points, xml_text
from coreto.check.reports.text_report import INDENT, MARKS
from coreto.check.rules.rule import PASSED, RESULTS
from coreto.check.system.report import Exhibit, SystemReport, SystemVerdict
from coreto.texts import _

REPLAY = "replay.jsonl"
STYLE = (
    "<style>.wide{overflow-x:auto}.wide td{text-align:center}.wrong{color:#a4161a;font-weight:600}.ok{color:#1b5e20}"
    ".fragile,.differs{color:#7a4b00}.no-verdict,.not-reached{color:#555}td.wrong{background:#fde7e7}"
    "details{border-bottom:1px solid #8884;padding:.3rem 0}summary{cursor:pointer}"
    "details p{margin:.4rem 0 .4rem 1.2rem}"
    "details pre{margin-left:1.2rem;white-space:pre-wrap;overflow-wrap:anywhere}p,li{overflow-wrap:anywhere}</style>"
)


def summary(report: SystemReport) -> str:
    if report.trouble:
        return _("There is no verdict: {reason}", reason=report.trouble)
    return _(
        "Assignment {edition}: {ok} ok, {wrong} wrong, {fragile} fragile, {differs} done differently, {blocked} not "
        "tested, {unknown} without a verdict.",
        edition=report.edition,
        ok=report.count("ok"),
        wrong=report.count("wrong"),
        fragile=report.count("fragile"),
        differs=report.count("differs"),
        blocked=report.count("not reached"),
        unknown=report.count("no verdict"),
    )


def system_lines(report: SystemReport) -> Iterator[str]:
    for part, verdicts in groupby(report.verdicts, lambda verdict: verdict.part):
        yield part
        for verdict in verdicts:
            yield f"{MARKS[verdict.result]} {verdict.rule:<4}{verdict.title}"
            if verdict.result != "ok":
                yield from (f"{INDENT}{line}" for line in _explanation(verdict))
        yield ""
    if report.beyond:
        yield _("Beyond the assignment, and in no grade")
        yield from (f"  {line}" for line in report.beyond)
        yield ""
    yield from report.remarks
    yield summary(report)
    yield from (f"{INDENT}{line}" for line in report.trouble_lines)


def _explanation(verdict: SystemVerdict) -> Iterator[str]:
    yield verdict.cause
    if verdict.result == "wrong":
        yield verdict.demand
    yield from _evidence(verdict)


def _evidence(verdict: SystemVerdict) -> Iterator[str]:
    for message in verdict.messages:
        yield f"  {_moment(message.time)}  {message.sender} → {message.receiver}  {_content(message)}"
    yield from (f"  {line}" for line in verdict.lines)


def _content(message: Exhibit) -> str:
    return (f"[{message.topic}] " if message.topic else "") + (message.content or message.hex)


def _moment(seconds: float) -> str:
    tenths = max(0, round(seconds * 10))
    return f"{tenths // 600}:{tenths % 600 / 10:04.1f}"


# HTML.


def system_html(name: str, report: SystemReport, notes: Sequence[str] = ()) -> str:
    """Return the body of a group's page; it needs `STYLE`."""
    parts = [f"<h1>{escape(name)}</h1>", f"<p><b>{escape(summary(report))}</b></p>"]
    causes = {f"{verdict.rule}: {verdict.cause}" for verdict in report.verdicts}
    shown = [note for note in (*notes, *report.remarks) if note not in causes and not report.trouble]
    parts += [f"<p>{escape(note)}</p>" for note in shown]
    if report.trouble:
        return "".join([*parts, _block(report.trouble_lines)])
    for part, verdicts in groupby(report.verdicts, lambda verdict: verdict.part):
        parts += [_heading(part), *map(_verdict_html, verdicts)]
    if report.beyond:
        parts.append(_heading(_("Beyond the assignment, and in no grade")))
        parts += [f"<p>{escape(line)}</p>" for line in report.beyond]
    replay = _("To see every message, run this in the folder of this page. The times above count from its beginning.")
    parts += [
        _heading(_("What happened")),
        _block([f"{_moment(time)}  {what}" for time, what in report.events]),
    ]
    parts += [f"<p>{escape(replay)}</p>", _block([f"coreto open {REPLAY}"])]
    guess = _("The roles are inferred from the sockets. If one is wrong, correct it in the table [tap] of check.toml.")
    parts += [f"<p>{escape(guess)}</p>", _block([f"{name}: {role}" for name, role in report.roles.items()])]
    return "".join(parts)


def _verdict_html(verdict: SystemVerdict) -> str:
    is_open = " open" if verdict.result not in ("ok", "not reached") else ""
    head = f'<span class="{verdict.result.replace(" ", "-")}">{MARKS[verdict.result]} {verdict.rule}</span> '
    head += escape(verdict.title) + ("" if verdict.result == "ok" else f" ({escape(_(RESULTS[verdict.result]))})")
    lines = [
        line
        for message in verdict.messages
        for line in (
            f"{_moment(message.time)}  {message.sender} → {message.receiver}",
            f"  {_content(message)}",
            f"  {message.hex}",
        )
    ]
    body = f"<p>{escape(verdict.cause)}</p><p><i>{escape(verdict.demand)}</i></p>{_block([*lines, *verdict.lines])}"
    return f"<details{is_open}><summary>{head}</summary>{body}</details>"


def _heading(text: str) -> str:
    return f"<h2>{escape(text)}</h2>"


def _block(lines: Sequence[str]) -> str:
    return f"<pre>{escape(chr(10).join(lines))}</pre>" if lines else ""


# For programs.


def system_suite(group: str, report: SystemReport) -> str:
    """Return one JUnit suite. A broken rule is a failure, and a rule without a verdict is an error."""
    name, troubles = xml_text(f"{group} {report.kind}".strip()), int(bool(report.trouble))
    counts = f'tests="{len(report.verdicts) + troubles}" failures="{report.count("wrong")}"'
    counts += f' errors="{report.count("no verdict") + troubles}" skipped="{report.count("not reached")}"'
    lines = [f'<testsuite name="{name}" {counts} time="{report.seconds:g}">']
    for verdict in report.verdicts:
        tag = {"wrong": "failure", "no verdict": "error", "not reached": "skipped"}.get(verdict.result)
        words = xml_text("\n".join(_explanation(verdict)))
        inner = (
            f'<{tag} message="{xml_text(verdict.cause)}">{words}</{tag}>'
            if tag
            else f"<system-out>{words}</system-out>"
        )
        lines.append(
            f'<testcase classname="{name}" name="{xml_text(f"{verdict.rule} {verdict.title}")}">{inner}</testcase>'
        )
    if report.trouble:
        lines.append(
            f'<testcase classname="{name}" name="system"><error message="{xml_text(report.trouble)}"/></testcase>'
        )
    return "\n".join([*lines, "</testsuite>", ""])


def system_junit(report: SystemReport) -> str:
    return f'<?xml version="1.0" encoding="UTF-8"?>\n<testsuites>\n{system_suite("", report)}</testsuites>\n'


def system_gradescope(report: SystemReport, weights: Mapping[str, float]) -> str:
    """Gradescope rejects a file without a total, so an incomplete total says that it is."""
    tests: list[dict[str, Any]] = []
    for verdict in (one for one in report.verdicts if one.rule in weights):
        test = {"number": verdict.rule, "name": verdict.title, "max_score": weights[verdict.rule]}
        if (passed := PASSED.get(verdict.result)) is not None:
            test |= {"score": weights[verdict.rule] if passed else 0.0, "status": "passed" if passed else "failed"}
        tests.append(test | {"output": "\n".join(_explanation(verdict))})
    data = {"score": sum(test.get("score", 0.0) for test in tests), "tests": tests, "execution_time": report.seconds}
    if points(report.results(), weights) is None:
        warning = _("This score is incomplete: not every rule got a verdict. A person must look at this submission.")
        data["output"] = f"{warning}\n{report.trouble}".strip()
    return msgspec.json.format(msgspec.json.encode(data)).decode()
