"""Builds the /log output from the cluster's journal, for `coreto exec`.

A prompt lists the notices that it has collected while it was open (`notices`). `coreto exec` runs one command, so it
has collected none.
"""

from __future__ import annotations

import math

from coreto.journal import events as ev
from coreto.journal.event import Event
from coreto.launcher.admin.control_client import JournalClient
from coreto.launcher.admin.requests import EVENTS_PER_REPLY_MAX
from coreto.prompt.cluster.notices import ClusterNotice
from coreto.views.event_descriptions import describe_event

PAGES_MAX = 50
"""Maximum requests to the journal."""


def notices_from_journal(journal: JournalClient, count: int) -> list[ClusterNotice]:
    """Return the last `count` changes of roles, faults, members and the coordinator, oldest first."""
    changes: list[Event] = []
    until = math.inf
    for _request in range(PAGES_MAX):
        page = journal.events(until=until)
        changes = [event for event in page if _is_change(event)] + changes
        if len(page) < EVENTS_PER_REPLY_MAX or len(changes) >= count:
            break
        until = math.nextafter(page[0].time, -math.inf)  # the next page ends just before this one's oldest event
    return [ClusterNotice(event.time, describe_event(event)) for event in changes[-count:]]


def _is_change(event: Event) -> bool:
    if isinstance(event, ev.FaultChanged):
        return event.fault not in ("kill", "restart")  # `RoleEnded` and `RoleStarted` already report these
    return isinstance(event, ev.RoleEnded | ev.RoleStarted | ev.Halted | ev.MembersChanged | ev.Announced)
