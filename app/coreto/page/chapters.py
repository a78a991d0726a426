"""Divides a finished journal into chapters, and chooses the one at which its page opens."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from coreto.journal import events as ev
from coreto.journal.event import Event
from coreto.journal.stored import state_events, time_span
from coreto.journal.tapped import is_tapped
from coreto.page.frames import tell
from coreto.texts import LANGUAGES, _, speaking

CHAPTERS_MAX = 40
TITLE_MAX = 120
"""Maximum characters in the title of a journal."""
ONE_COMMAND_SECONDS = 0.25
"""Faults that begin within this time are one chapter, like the cuts of one partition."""
CLOCK_FAULTS = ("skew", "drift")


class Chapter(msgspec.Struct, frozen=True):
    """A moment that is worth a look, and the tab of the page that shows it best."""

    time: float
    words: dict[str, str]
    tab: str


class Recording(msgspec.Struct, frozen=True):
    """What the page says about a journal."""

    title: str
    chapters: list[Chapter]
    opening: int
    """The index of the chapter at which the page opens: the first violation of a rule, or else the first fault."""
    frames: int


def describe(events: Sequence[Event], title: str, frames: int) -> Recording:
    """Describe a journal that has this number of frames."""
    ordered = sorted(state_events(events), key=lambda event: event.time)
    violation = next((event for event in ordered if isinstance(event, ev.Violated)), None)
    marks = _marks(ordered)[:CHAPTERS_MAX]
    if violation is not None and violation not in marks:
        marks[-1] = violation
    opening = violation or next((event for event in marks if _is_fault(event)), None)
    chapters = [
        Chapter(event.time, _words(event), "overview" if is_tapped(events) else _tab_for(event)) for event in marks
    ]
    if opening is None and events:
        chapters.append(Chapter(time_span(events)[1], _the_end(), "overview"))
    place = marks.index(opening) if opening is not None else len(chapters) - 1
    return Recording(title[:TITLE_MAX], chapters, place, frames)


def _marks(events: Sequence[Event]) -> list[Event]:
    """Return the events that begin a chapter."""
    marks: list[Event] = []
    for event in events:
        if _is_fault(event):
            if not (marks and _is_fault(marks[-1]) and event.time - marks[-1].time < ONE_COMMAND_SECONDS):
                marks.append(event)
        elif isinstance(event, ev.Violated | ev.Explained | ev.RoleStarted) or _is_new_coordinator(event):
            marks.append(event)
    return marks


def _is_fault(event: Event) -> bool:
    if isinstance(event, ev.FaultChanged):
        return event.on and event.fault != "restart"
    return isinstance(event, ev.RoleEnded | ev.Halted)


def _is_new_coordinator(event: Event) -> bool:
    return isinstance(event, ev.RoleChanged) and event.state == "coordinator"


def _tab_for(event: Event) -> str:
    if isinstance(event, ev.FaultChanged) and event.fault in CLOCK_FAULTS:
        return "clocks"
    if isinstance(event, ev.Violated):
        return {"offset": "clocks", "lamport": "lamport", "rising": "lamport"}.get(event.rule, "log")
    return "election" if _is_fault(event) or _is_new_coordinator(event) else "log"


def _words(event: Event) -> dict[str, str]:
    if isinstance(event, ev.Explained):
        return dict.fromkeys(LANGUAGES, event.title)
    if not isinstance(event, ev.RoleChanged):
        return tell(event).words
    words = {}
    for language in LANGUAGES:
        with speaking(language):
            words[language] = _("{who} coordinates epoch {epoch}", who=event.name, epoch=event.epoch)
    return words


def _the_end() -> dict[str, str]:
    words = {}
    for language in LANGUAGES:
        with speaking(language):
            words[language] = _("the end of the journal")
    return words
