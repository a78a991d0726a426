"""The judge of a teacher's own exercise. It makes her requests, and calls her two checks with an `ObservedRun`."""

from __future__ import annotations

from collections.abc import Generator
from copy import deepcopy
from itertools import islice
from random import Random
from types import ModuleType
from typing import ClassVar

import msgpack

from coreto.exercises.judges.judge import Judge
from coreto.exercises.planning.schedule import Request, Schedule
from coreto.exercises.student_code.node_driver import unpack
from coreto.exercises.student_code.shared_state import Snapshot
from coreto.exercises.tasks.exercise_file import SENTENCE_CHARACTERS_MAX, ExerciseFile
from coreto.exercises.tasks.observed_run import CheckFailed, ObservedEvent, ObservedRun
from coreto.exercises.trace import TOO_MANY_REPORTS, Failure, FailureError, Report, Step, StepKind
from coreto.exercises.variables import describe
from coreto.texts import _
from coreto.texts.user_text import excerpt

REQUESTS_MAX, REQUEST_SECONDS_MAX = 200, 60
REPORTS_MAX = 5000
"""Maximum reports in one run. A check reads all earlier ones, so a node that never stops reporting would use up the
time of the teacher's code."""


class FileJudge(Judge):
    """`loader` makes a subclass for each exercise file."""

    file: ClassVar[ExerciseFile]
    module: ClassVar[ModuleType]
    global_state: ClassVar[Snapshot]
    has_requests_in_aimed_runs = True

    def __init__(self, schedule: Schedule) -> None:
        super().__init__(schedule)
        self._check_global_state()
        self._events: list[ObservedEvent] = []
        self._request_events: list[ObservedEvent] = []
        self._report_events: list[ObservedEvent] = []
        self._waiting_requests = {id(request.content): request for request in schedule.requests}
        self._unmet_goal: Failure | None = None
        self._is_goal_checked = False
        """Whether `check_end` has seen all events."""

    # The requests

    @classmethod
    def draw_requests(cls, random: Random, schedule: Schedule) -> list[Request]:  # noqa: ARG003 -- see `_draw`
        requests = cls._draw(schedule)
        if repr(requests) != repr(cls._draw(schedule)):
            problem = _("One seed gave different requests. Take chance only from the parameter random.")
            cls.file.reject(problem, cls.file.line_of("requests"))
        return requests

    @classmethod
    def requests_for_fewer_nodes(cls, schedule: Schedule) -> list[Request]:
        """Draw them anew, because any value in a request may be the number of a node."""
        return cls._draw(schedule)

    @classmethod
    def can_omit_requests(cls, schedule: Schedule) -> bool:
        """A goal that is unmet before any request takes the requests for granted: without them, any solution fails."""
        judge = cls(schedule)
        judge.up_since = dict.fromkeys(schedule.nodes, 0.0)
        try:
            return judge.unmet_goal() is None
        except FailureError:
            return False

    def periodic_requests(self, now: float) -> list[Request]:
        """A client whose node was down tries again."""
        return [request for request in self._waiting_requests.values() if request.time < now]

    @classmethod
    def _draw(cls, schedule: Schedule) -> list[Request]:
        """The chance depends only on the seed, so that a run with one node fewer gets similar requests."""
        items = cls.file.call(cls.module.requests, list(schedule.nodes), Random(f"{schedule.seed}/requests"))
        if isinstance(items, Generator):
            items = cls.file.call(list, islice(items, REQUESTS_MAX + 1))
        if not isinstance(items, list | tuple) or len(items) > REQUESTS_MAX:
            problem = _("requests must yield up to {count} requests, or return a list of them.", count=REQUESTS_MAX)
            cls.file.reject(problem, cls.file.line_of("requests"))
        return sorted((cls._request(item, schedule) for item in items), key=lambda request: request.time)

    @classmethod
    def _request(cls, item: object, schedule: Schedule) -> Request:
        match item:
            case (int() | float() as time, int(node), dict(content)):
                if 0 <= time <= REQUEST_SECONDS_MAX and node in schedule.nodes and _is_plain(content):
                    return Request(round(float(time), 3), int(node), unpack(msgpack.packb(content)))
        problem = _(
            "A request is (seconds, node, dict): 0 to {seconds} s, one of the nodes, and a dict that a node could "
            "send. This one is {value}.",
            seconds=REQUEST_SECONDS_MAX,
            value=excerpt(describe(item)),
        )
        return cls.file.reject(problem, cls.file.line_of("requests"))

    # The events

    def on_request(self, step: Step) -> None:
        del self._waiting_requests[id(step.subject)]
        self._request_events.append(self._record(_event(step)))

    def on_crash(self, step: Step) -> None:
        self._record(_event(step))

    def on_restart(self, step: Step) -> None:
        self._record(_event(step))

    def on_report(self, step: Step, report: Report) -> None:
        if len(self._report_events) >= REPORTS_MAX:
            sentence = _("The nodes made more than {count} reports in one run. Report only news.", count=REPORTS_MAX)
            raise FailureError(Failure(TOO_MANY_REPORTS, sentence, (step,), report.line))
        event = ObservedEvent("report", step.time, step.node, deepcopy(report.result), step, report)
        if failure := self._check("check_report", event):
            raise FailureError(failure)
        self._report_events.append(self._record(event))

    def _record(self, event: ObservedEvent) -> ObservedEvent:
        self._events.append(event)
        self._is_goal_checked = False
        return event

    # The checks

    def unmet_goal(self) -> Failure | None:
        if not self._is_goal_checked:
            failure = self._check("check_end")
            self._unmet_goal = failure and failure._replace(sentence=failure.sentence.rstrip("."), is_late=True)
            self._is_goal_checked = True
        return self._unmet_goal

    def _check(self, name: str, *new_events: ObservedEvent) -> Failure | None:
        run = ObservedRun(
            nodes=list(self.schedule.nodes),
            up=sorted(self.up_since),
            has_faults=bool(self.schedule.faults or self.schedule.strikes),
            events=list(self._events),
            requests=list(self._request_events),
            reports=list(self._report_events),
        )
        try:
            result = self.file.call(getattr(self.module, name), run, *new_events)
        except CheckFailed as failed:
            self._check_global_state()
            named_events = {*failed.events, *new_events}
            events = [event for event in (*self._events, *new_events) if event in named_events]
            # Each call of `fail` is a rule of its own, so that a shrunk run fails for the same reason.
            return Failure(
                rule=f"{name}:{failed.line}",
                sentence=excerpt(" ".join(str(failed).split()), SENTENCE_CHARACTERS_MAX),
                evidence=tuple(event._step for event in events),
                reports=tuple(event._report for event in events),
            )
        if result is not None:  # ignoring a `return False` would pass every solution
            problem = _("{name} must return nothing. To fail a solution, call run.fail.", name=name)
            self.file.reject(problem, self.file.line_of(name))
        return None

    def _check_global_state(self) -> None:
        if name := self.global_state.changed_name():
            problem = _(
                "It changes the variable {name}, so one run would affect the next. Compute that from run.events.",
                name=name,
            )
            self.file.reject(problem, self.file.line_of(name))


def _event(step: Step) -> ObservedEvent:
    data = deepcopy(step.subject) if step.kind is StepKind.REQUEST else {}
    return ObservedEvent(step.kind.value, step.time, step.node, data, step, _report=None)


def _is_plain(content: object) -> bool:
    try:
        unpack(msgpack.packb(content))
    except (TypeError, ValueError, OverflowError):
        return False
    return True
