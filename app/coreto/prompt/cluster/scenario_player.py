"""Plays a built-in scenario (`coreto.teaching.scenarios`) at the prompt, step by step, on the user's own cluster."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from pathlib import Path

import msgspec

from coreto.journal.traffic_events import Traffic
from coreto.launcher.admin.control_client import JournalClient
from coreto.prompt.cluster.diagram_events import events_around, last_events
from coreto.prompt.cluster.state import ClusterView
from coreto.prompt.errors import ChatError
from coreto.prompt.written_files import write_file
from coreto.teaching.scenarios.command_runner import named, names_of
from coreto.teaching.scenarios.model import Scenario
from coreto.teaching.scenarios.reading import names, read
from coreto.texts import _, language
from coreto.views.event_descriptions import describe_event
from coreto.views.experiment_report import LabReport, write_report
from coreto.views.picture.draw import draw_svg
from coreto.views.picture.event_selection import LAST_EVENTS, DiagramFilter

HAPPENED_MAX = 60
"""Maximum events listed on the web page about a lesson."""


class Part(msgspec.Struct, frozen=True):
    """A part of a lesson: a title, sentences, and commands that the prompt executes for the user."""

    title: str
    sentences: tuple[str, ...]
    commands: tuple[str, ...] = ()


class _AnyLine:
    """Accepts every command: tests have already checked the commands of the built-in scenarios."""

    def check(self, _line: str, _roles: Sequence[str]) -> str:
        return ""

    open = nullcontext


FIRST = ("coordinator-killed", "no-majority", "clocks-and-a-liar")
"""The scenarios that have the numbers 1 to 3, which a release showed."""


def lessons() -> dict[str, Scenario]:
    """Return the scenarios that contain commands; the keys are their names."""
    found = {name: read(name, _AnyLine()) for name in dict.fromkeys([*FIRST, *names()])}  # type: ignore[arg-type]  # nothing is executed by it
    return {name: scenario for name, scenario in found.items() if any(step.do for step in scenario.steps)}


class ScenarioPlayer:
    """A lesson in progress."""

    def __init__(self, wanted: str) -> None:
        """Begin the lesson with this name or number; raise `ChatError` if there is none."""
        known = lessons()
        by_number = {str(number): name for number, name in enumerate(known, 1)}
        self._name = by_number.get(wanted, wanted)
        if self._name not in known:
            raise ChatError(_("There is no step {name}: type /learn to see all steps.", name=wanted))
        self._scenario = known[self._name]
        self._steps = [step.do for step in self._scenario.steps if step.do]
        self._servers: dict[str, str] = {}
        self._began = time.time()
        self._done: list[str] = []
        self._parts = self._tell()
        self.cluster = ClusterView()

    def go_on(self, cluster: ClusterView) -> Part | None:
        """Return the next part, or None after the last one."""
        self.cluster = cluster
        return next(self._parts, None)

    def _tell(self) -> Iterator[Part]:
        scenario, lang = self._scenario, language()
        watch = (_("Watch:"), *(f"- {text}" for text in scenario.watch.in_language(lang)))
        begin = _(
            "During the scenario, send messages to the channel and watch what happens to them. To begin the first "
            "step, type /learn."
        )
        yield Part(scenario.title.in_language(lang), (scenario.explanation.in_language(lang), *watch, begin))
        for number, lines in enumerate(self._steps, 1):
            self._servers = self._servers or names_of(tuple(self.cluster.voters or ()), self.cluster.coordinator)
            servers = self._servers | {"coordinator": self.cluster.coordinator}
            commands = tuple(str(named(line, servers)) for line in lines)
            self._done += commands
            title = _("Step {number} of {total}", number=number, total=len(self._steps))
            typed = _("The scenario now types this for you: {commands}", commands="   ".join(commands))
            go_on = _("Write a message and see what happens. Then type /learn to continue.")
            yield Part(title, (typed, go_on), commands)
        questions = (*scenario.questions.in_language(lang), _("Think first. To see the answers, type /learn."))
        yield Part(_("Questions"), questions)
        end = _("Type /learn again to get a web page with a diagram of what happened here.")
        yield Part(_("Answers"), (*scenario.answers.in_language(lang), end))

    def write_page(self, journal: JournalClient) -> list[str]:
        """Save the page about this lesson in the current folder; return a message with its path."""
        lang, name = language(), f"lab-{self._name}"
        state_events = [event for event in journal.events() if event.time >= self._began]
        try:
            events, window = events_around(journal, "coordinator")
        except ChatError:
            events, window = last_events(journal, LAST_EVENTS)
        if window.until < self._began:
            events, window = last_events(journal, LAST_EVENTS)
        report = LabReport(
            name,
            self._scenario.title.in_language(lang),
            self._scenario.explanation.in_language(lang),
            self._done,
            [describe_event(event) for event in state_events if not isinstance(event, Traffic)][-HAPPENED_MAX:],
            self._scenario.questions.in_language(lang),
            self._scenario.answers.in_language(lang),
            draw_svg(events, DiagramFilter(window=window)),
        )
        file = Path(f"{name}.html").absolute()
        told = write_file(file, write_report(report, lang))
        return [*told, _("The page is {file}: open it in a browser, print it, or save its picture.", file=file)]
