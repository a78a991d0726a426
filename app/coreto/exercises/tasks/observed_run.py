"""What the checks of an exercise file see of a run. Its attributes are public, so their names never change."""

from __future__ import annotations

import sys
from dataclasses import dataclass, field
from typing import Any, NoReturn

from coreto.exercises.trace import Report, Step
from coreto.texts import _


@dataclass(frozen=True, slots=True, eq=False)
class ObservedEvent:
    """A "request", "report", "crash" or "restart" at one node. `data` is the dict of a request or a report."""

    kind: str
    time: float
    node: int
    data: dict[str, Any]
    _step: Step = field(repr=False)
    _report: Report | None = field(repr=False)


class CheckFailed(BaseException):
    """Ends a check. It is a `BaseException`, so that the teacher's `except Exception` does not catch it."""

    def __init__(self, sentence: str, events: tuple[ObservedEvent, ...], line: int) -> None:
        super().__init__(sentence)
        self.events = events
        self.line = line


@dataclass(frozen=True, slots=True)
class ObservedRun:
    """The run so far. Each check gets lists of its own, with the events in their order."""

    nodes: list[int]
    up: list[int]
    has_faults: bool
    events: list[ObservedEvent]
    requests: list[ObservedEvent]
    reports: list[ObservedEvent]

    def fail(self, sentence: object, *events: ObservedEvent) -> NoReturn:
        """End the check: the solution is wrong, as these events show."""
        has_only_events = all(isinstance(event, ObservedEvent) for event in events)
        if not isinstance(sentence, str) or not sentence.strip() or not has_only_events:
            raise TypeError(_('run.fail takes a sentence, and then events: run.fail("…", report, *others)'))
        raise CheckFailed(sentence, events, sys._getframe(1).f_lineno)
