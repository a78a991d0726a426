"""Writes the report of a check as text: the broken rules, the bytes that show the error, and how to correct it."""

from __future__ import annotations

from collections.abc import Iterator

import msgpack

from coreto.check.programs.exchange import Message, body_of
from coreto.check.programs.report import ALL_RULES, CheckReport
from coreto.check.rules.judging import ProgramVerdict
from coreto.check.rules.rule import RESULTS, Result
from coreto.texts import N_, _
from coreto.wire.names import printable

MARKS: dict[Result, str] = {
    "ok": "✓",
    "wrong": "✗",
    "fragile": "!",
    "differs": "~",
    "not reached": "-",
    "no verdict": "?",
}
SHOWN = ("wrong", "fragile", "differs")
"""Results that are explained, the worst first."""
INDENT = "      "
HEADLINE = 70
"""Width of a headline in columns."""
BYTES_SHOWN = 24
BUSY_SHARE = 0.1
"""The computer counts as busy if programs waited for a CPU during more than this share of the check."""

_COUNTS: dict[Result, str] = {
    "ok": N_("{count} ok"),
    "wrong": N_("{count} wrong"),
    "fragile": N_("{count} fragile"),
    "differs": N_("{count} done differently"),
    "not reached": N_("{count} not tested"),
    "no verdict": N_("{count} without a verdict"),
}


def report_lines(report: CheckReport, journal: str = "") -> Iterator[str]:
    """Yield the lines of a report. `journal` is the name of the file with the record of the check."""
    if report.trouble:
        yield _("There is no verdict: {reason}", reason=report.trouble)
        return
    for result in SHOWN:
        for verdict in report.verdicts:
            if verdict.result == result:
                yield from verdict_lines(verdict, report, journal)
                yield ""
    yield from _unknown_lines(report)
    yield from _dialect_lines(report)
    yield _summary(report)
    yield from _conditions(report)


def verdict_lines(verdict: ProgramVerdict, report: CheckReport, journal: str = "") -> Iterator[str]:
    """Yield the lines about one rule whose result is not `ok`."""
    rule = ALL_RULES[verdict.rule]
    headline = _(rule.broken if verdict.result in ("wrong", "fragile") else rule.title)
    yield f"{MARKS[verdict.result]} {rule.number:<4}{headline:<{HEADLINE}} {verdict.part}".rstrip()
    yield f"{INDENT}{verdict.cause}"
    if verdict.demand:
        yield f"{INDENT}{verdict.demand}"
    if verdict.messages:
        yield ""
        yield from (f"{INDENT}{line}" for line in evidence_lines(verdict))
    if verdict.result == "no verdict":
        return
    yield ""
    helps = [(_("Fix:"), _(rule.do)), (_("Retry:"), again(report, verdict.rule))]
    helps += [(_("See:"), f"coreto open {journal}")] if journal else []
    width = max(len(label) for label, _text in helps)
    for label, text in helps:
        yield f"{INDENT}{label:<{width}} {text}"


def _unknown_lines(report: CheckReport) -> Iterator[str]:
    reasons: dict[str, list[str]] = {}
    for verdict in report.verdicts:
        if verdict.result == "no verdict":
            reasons.setdefault(verdict.cause, []).append(verdict.rule)
    for reason, rules in reasons.items():
        yield f"{MARKS['no verdict']} {', '.join(rules)}: {reason}"
        yield ""


def _dialect_lines(report: CheckReport) -> Iterator[str]:
    if report.dialect:
        yield _(
            "The program uses names or formats of its own. With these lines in a file, Coreto can exchange "
            "messages with it:"
        )
        yield ""
        yield from (f"{INDENT}{line}" for line in report.dialect.splitlines())
        yield ""
        yield INDENT + _("Save these lines as ours.toml, then run: coreto up --dialect ours.toml")
        yield ""


def again(report: CheckReport, rule: str) -> str:
    """Return the command that repeats the check for this rule only."""
    before, dashes, command = report.command.partition(" -- ")
    return f"{before} --only {rule} --seed {report.seed}{dashes}{command}"


def evidence_lines(verdict: ProgramVerdict) -> Iterator[str]:
    """Yield the messages that led to a verdict, each with the bytes and the value of the field in question."""
    rows = [(_way(message), _label(message), *_piece(message, verdict.key)) for message in verdict.messages]
    widths = [max(len(row[column]) for row in rows) for column in range(3)]
    for place, (way, label, octets, letters, meaning) in enumerate(rows):
        is_last = place == len(rows) - 1
        sign = "   <- " + _("here") if is_last and verdict.key else ""
        yield f"{way:<{widths[0]}}  {label:<{widths[1]}}  {octets:<{widths[2]}}   {meaning}{sign}".rstrip()
        if is_last and letters.strip():
            yield f"{'':<{widths[0]}}  {'':<{widths[1]}}  {letters}"


def _way(message: Message) -> str:
    return _("sent") if message.sent else _("got")


def _label(message: Message) -> str:
    content = body_of(message)
    service = printable(content.service) or "?"
    if message.hop == "proxy":
        return _("publication")
    is_reply = message.sent == (message.program != "client" and message.hop != "reference")
    return _("reply to {service}", service=service) if is_reply else service


def _piece(message: Message, key: str) -> tuple[str, str, str]:
    """Return a field in three forms: its bytes in hexadecimal, their printable characters, and the decoded value."""
    raw = message.frames[-1] if message.frames else b""
    content = body_of(message)
    value = content.data.get(key, content.fields.get(key))
    meaning = f'"{key}": {printable(value, 60)}' if key and value is not None else _whole(message)
    name = msgpack.packb(key) if key else b""
    place = raw.find(name) if name and content.encoding == "msgpack" else -1
    piece = raw[:BYTES_SHOWN] if place < 0 else raw[place : place + len(name) + _length(raw[place + len(name) :])]
    before, after = "… " if place > 0 else "", " …" if len(piece) > BYTES_SHOWN or place < 0 else ""
    piece = piece[:BYTES_SHOWN]
    letters = "  ".join(chr(byte) if 32 < byte < 127 else " " for byte in piece)
    return f"{before}{piece.hex(' ')}{after}", f"{' ' * len(before)}{letters}".rstrip(), meaning


def _length(raw: bytes) -> int:
    """Return how many bytes the first MessagePack value takes."""
    reader = msgpack.Unpacker(strict_map_key=False)
    reader.feed(raw)
    try:
        reader.skip()
    except (ValueError, msgpack.UnpackException):
        return len(raw)
    return int(reader.tell())


def _whole(message: Message) -> str:
    content = body_of(message)
    return printable(content.fields, 100) if content.fields else ""


def _summary(report: CheckReport) -> str:
    words = []
    for result in RESULTS:
        found = [verdict.rule for verdict in report.verdicts if verdict.result == result]
        if found:
            numbers = f" ({', '.join(found)})" if result != "ok" else ""
            words.append(_(_COUNTS[result], count=len(found)) + numbers)
    summary = ", ".join(words) or _("No rule applies to this program in this part of the assignment")
    return f"{summary}. {report.seconds:g} s."


def _conditions(report: CheckReport) -> Iterator[str]:
    if report.in_force:
        yield _("Limits during the check: {limits}.", limits=", ".join(report.in_force))
    if report.stalled > BUSY_SHARE * report.seconds:
        yield _("The machine was busy: programs waited {seconds} s for a processor.", seconds=report.stalled)
