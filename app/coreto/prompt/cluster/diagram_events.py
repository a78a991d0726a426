"""Reads the events for a diagram of the running cluster."""

from __future__ import annotations

from coreto.journal.event import Event
from coreto.journal.events import RoleChanged
from coreto.launcher.admin.control_client import JournalClient
from coreto.launcher.admin.requests import EVENTS_PER_REPLY_MAX
from coreto.prompt.errors import ChatError
from coreto.texts import _
from coreto.views.picture.event_selection import (
    MARGIN_AFTER,
    NothingToShowError,
    Window,
    window_around,
    window_of_last_events,
)

MESSAGE_SECONDS = 1.0
"""The events of a message are read from this many seconds before its log entry."""
PAGES_MAX = 10
"""Maximum requests for the events of one diagram."""


def events_around(journal: JournalClient, story: str) -> tuple[list[Event], Window]:
    """Return the events around the latest election (if `story` is `coordinator`) or around the latest kill or crash (if
    it is `kill`). Also return all earlier events except messages, and the time span to show.

    Raise `ChatError` if the journal has no such election, kill or crash.
    """
    without_messages = journal.events()
    try:
        window = window_around(without_messages, story)
    except NothingToShowError as error:
        raise ChatError(str(error)) from None
    before = [event for event in without_messages if event.time < window.since]
    inside = _between(journal, window.since, window.until + MARGIN_AFTER)
    return [*before, *inside], window


def events_of_entry(journal: JournalClient, entry: int) -> tuple[list[Event], Window]:
    """Return the events from the first to the last message that contained this log entry, and the time span to show.

    Raise `ChatError` if no message in the journal contained the entry.
    """
    about = [event.time for event in journal.events(index=entry) if not isinstance(event, RoleChanged)]
    if not about:
        raise ChatError(_("The journal has no message about entry {index}.", index=entry))
    window = Window(min(about) - MESSAGE_SECONDS, max(about) + MARGIN_AFTER, _("path of entry {index}", index=entry))
    return _between(journal, window.since, window.until), window


def last_events(journal: JournalClient, count: int) -> tuple[list[Event], Window]:
    """Return the latest events, all earlier events except messages, and a `Window` that shows the last `count`
    events."""
    without_messages = journal.events()
    events = journal.events(traffic=True)
    begun = events[0].time if events else 0.0
    before = [event for event in without_messages if event.time < begun]
    return [*before, *events], window_of_last_events(events, count)


def _between(journal: JournalClient, since: float, until: float) -> list[Event]:
    """Return the events between two times, oldest first.

    This may need several requests, because a reply contains at most `EVENTS_PER_REPLY_MAX` events.
    """
    found: dict[str, Event] = {}
    for _page in range(PAGES_MAX):
        events = journal.events(traffic=True, since=since, until=until)
        found = {event.id: event for event in events} | found
        if len(events) < EVENTS_PER_REPLY_MAX or events[0].time == until:
            break
        until = events[0].time
    return sorted(found.values(), key=lambda event: event.time)
