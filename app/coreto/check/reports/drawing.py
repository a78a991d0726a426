"""Converts the record of a check into journal events, and draws diagrams of failures."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from coreto.check.programs.exchange import Ended, Message, body_of, number_at
from coreto.check.programs.report import CheckReport
from coreto.check.rules.judging import ProgramVerdict
from coreto.journal.event import Event
from coreto.journal.events import RoleEnded
from coreto.journal.traffic import Received, Sent
from coreto.views.picture.choice import DiagramFilter, Window
from coreto.views.picture.draw import draw_svg
from coreto.wire.limits import CLOCK_MAX
from coreto.wire.names import printable

CLIENTS = "clients"
"""The name that stands for all clients in events."""
TRIP_SECONDS = 0.0002
"""Seconds between sending and receiving a message in a diagram."""
AROUND_SECONDS = 0.02
"""Seconds that a diagram shows before and after the messages of a failure."""
EVENTS_MAX = 40


def events_of(report: CheckReport) -> list[Event]:
    """Return the events to draw: each message sent or received, and each unexpected exit of a program."""
    return list(_events(report))


def draw_failure(report: CheckReport, verdict: ProgramVerdict, title: str) -> str:
    """Draw a space-time diagram of the messages around a failure, and return it as SVG. If the failure has no messages,
    return an empty string."""
    if not verdict.messages:
        return ""
    times = [report.began + message.time for message in verdict.messages]
    window = Window(min(times) - AROUND_SECONDS, max(times) + AROUND_SECONDS)
    return draw_svg(events_of(report), DiagramFilter(window=window, most=EVENTS_MAX), title)


def _events(report: CheckReport) -> Iterator[Event]:
    for number, happening in enumerate(report.exchange.happenings):
        moment = report.began + happening.time
        if isinstance(happening, Message):
            yield from _ends(happening, number, moment)
        elif isinstance(happening, Ended) and happening.reason:
            reason, name = happening.reason, happening.program
            yield RoleEnded(role="cluster", lane="cluster", time=moment, name=name, reason="crashed", detail=reason)


def _ends(message: Message, number: int, moment: float) -> Iterator[Event]:
    content = body_of(message)
    clock = number_at(content) or 0
    stamp = clock if 0 < clock <= CLOCK_MAX else 0
    kind = printable(content.service or "?")
    checker = message.hop
    program = CLIENTS if message.program == "client" else message.program  # the lane of all clients
    source, target = (program, checker) if message.sent else (checker, program)
    roles = {checker: checker, program: program if program in (CLIENTS, "reference") else "server"}
    shared: dict[str, Any] = {"kind": kind, "message": f"m{number}", "stamp": stamp}
    name = f"{source}:1:{number}"
    yield Sent(role=roles[source], lane=source, peer=target, time=moment, id=name, clock=stamp, **shared)
    if not message.withheld:
        name = f"{target}:1:{number}"
        yield Received(role=roles[target], lane=target, peer=source, time=moment + TRIP_SECONDS, id=name, **shared)
