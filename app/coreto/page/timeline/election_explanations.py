"""Follows the elections of a journal, and explains each one as `/why coordinator` does."""

from __future__ import annotations

import msgspec

from coreto.journal import events as ev
from coreto.journal.event import Event
from coreto.views.why import ELECTION_EVENTS, latest_election

EVENTS_MAX = 600
"""Maximum events that are kept since the election before the latest one."""
FIRST_KEPT, LAST_KEPT = 15, 45
"""A story that is longer than these together loses its middle, but never its cause or its conclusion."""
_CONCERNED = (
    *ELECTION_EVENTS,
    ev.PromiseRefused,
    ev.Announced,
    ev.FirstAcknowledged,
    ev.HandoverChanged,
    ev.FaultChanged,
)


class Story(msgspec.Struct, frozen=True):
    """The explanation of one election. It replaces an earlier story about the same election."""

    times: list[float]
    """The times of its events; the browser has the events themselves."""
    winner: str
    """An empty string while nobody has won."""
    epoch: int


class ElectionExplanations:
    """Collects state events, and returns the stories that they have changed."""

    def __init__(self) -> None:
        self._events: list[Event] = []
        self._stories: list[Story] = []
        self._latest: Story | None = None
        self._has_news = False

    def add(self, event: Event) -> None:
        if not isinstance(event, _CONCERNED):
            return
        if _begins_trouble(event):  # the story so far must be complete before the next one hides it
            self._explain()
        self._events.append(event)
        self._has_news = True
        if _is_established(event):
            begins = [place for place, known in enumerate(self._events) if _is_established(known)]
            del self._events[: begins[-2] if len(begins) > 2 else 0]
        if len(self._events) > EVENTS_MAX:
            middle = EVENTS_MAX // 2
            del self._events[middle + _is_established(self._events[middle])]

    def take(self) -> list[Story]:
        """Return the stories that have changed since the previous call."""
        self._explain()
        stories, self._stories = self._stories, []
        return stories

    def _explain(self) -> None:
        if not self._has_news:
            return
        self._has_news = False
        election = latest_election(sorted(self._events, key=lambda event: event.time))
        if election is None:
            return
        times = [event.time for event in election.chain]
        del times[FIRST_KEPT:-LAST_KEPT]
        story = Story(times, "" if election.is_vacant else election.last.name, election.last.epoch)
        if story != self._latest:
            self._latest = story
            self._stories.append(story)


def _is_established(event: Event) -> bool:
    return isinstance(event, ev.RoleChanged) and event.state == "coordinator"


def _begins_trouble(event: Event) -> bool:
    return isinstance(event, ev.RoleEnded | ev.Halted | ev.FaultChanged | ev.Suspected)
