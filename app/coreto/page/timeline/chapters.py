"""Divides a finished journal into chapters, and chooses the one at which its page opens."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import zip_longest
from textwrap import shorten

import msgspec

from coreto.journal import events as ev
from coreto.journal.event import Event
from coreto.journal.events_on_disk import state_events, time_span
from coreto.journal.tapped_events import is_tapped
from coreto.page.timeline.frames import tell
from coreto.texts import LANGUAGES, _, speaking
from coreto.views.tapped import changes_of_coordinator, findings_of, hosts_of

CHAPTERS_MAX = 40
TITLE_MAX = 120
"""Maximum characters in the title of a journal."""
ONE_COMMAND_SECONDS = 0.25
"""Faults that begin within this time are one chapter, like the cuts of one partition."""
CLOCK_FAULTS = ("skew", "drift")
FINDING_TITLE_MAX = 70
FINDING_TABS = {"two_coordinators": "election", "clock_fell": "lamport", "clock_ignored": "lamport"}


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
    if is_tapped(events):
        return _describe_tapped(ordered, time_span(events)[1], title, frames)
    violation = next((event for event in ordered if isinstance(event, ev.Violated)), None)
    marks = _marks(ordered)[:CHAPTERS_MAX]
    if violation is not None and violation not in marks:
        marks[-1] = violation
    opening = violation or next((event for event in marks if _is_fault(event)), None)
    chapters = [Chapter(event.time, _words(event), _tab_for(event)) for event in marks]
    if opening is None and events:
        chapters.append(Chapter(time_span(events)[1], _the_end(), "overview"))
    place = marks.index(opening) if opening is not None else len(chapters) - 1
    return Recording(title[:TITLE_MAX], chapters, place, frames)


def _describe_tapped(ordered: Sequence[Event], end: float, title: str, frames: int) -> Recording:
    """The page opens at the first fault, or else at the end. If there are too many chapters, faults come first."""
    # The end of the container follows, and is the chapter.
    marks = _marks([event for event in ordered if not (isinstance(event, ev.FaultChanged) and event.fault == "kill")])
    faults = [event for event in marks if _is_fault(event)]
    servers = {host.name for host in hosts_of(ordered).values() if host.role == "server"}
    chapters = [
        Chapter(event.time, _words(event), "election" if _hits(event, servers) else "overview") for event in faults
    ]
    first = chapters[:1]
    elections = [Chapter(named.time, _words(named), "election") for named in changes_of_coordinator(ordered)]
    findings = [
        Chapter(found.at or found.time, _beginning(found), FINDING_TABS.get(found.finding, "overview"))
        for found in findings_of(ordered)
        if found.finding != "exited"  # the end of its container is a chapter already
    ]
    others = [one for pair in zip_longest(elections, findings) for one in pair if one]
    chapters = sorted([*chapters, *others][: CHAPTERS_MAX - 1], key=lambda chapter: chapter.time)
    chapters.append(Chapter(end, _the_end(), "overview"))
    return Recording(title[:TITLE_MAX], chapters, chapters.index(first[0]) if first else len(chapters) - 1, frames)


def _hits(fault: Event, servers: set[str]) -> bool:
    return (fault.target if isinstance(fault, ev.FaultChanged) else getattr(fault, "name", "")) in servers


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


def _beginning(found: ev.Found) -> dict[str, str]:
    """The whole finding would be wider than the row of chapters."""
    return {language: shorten(text, FINDING_TITLE_MAX, placeholder=" …") for language, text in _words(found).items()}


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
