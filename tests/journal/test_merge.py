"""Journals of several machines whose clocks differ."""

import msgspec
import pytest

from coreto.journal.event import incarnation_of
from coreto.journal.file import read_journal
from coreto.journal.merge import merge
from coreto.journal.traffic_events import Message, Received, Sent
from tests.support.journals import PICTURES

AHEAD = {"s1": 0.0, "s2": 90.0, "s3": -45.0}
"""Seconds by which the clock of each machine is ahead."""
WAY_SECONDS = 0.02
"""Longest time that messages of this journal are on their way in both directions, at their fastest."""


@pytest.fixture(scope="module")
def events():
    """Return the journal of a killed coordinator; all roles used one clock."""
    return read_journal(PICTURES / "kill-3.jsonl")[1]


@pytest.fixture(scope="module")
def apart(events):
    """The same run as three machines would have recorded it, each with its own clock."""

    def machine(name):
        return name if name in AHEAD else "s1"

    return [
        [msgspec.structs.replace(event, time=event.time + seconds) for event in events if machine(event.lane) == name]
        for name, seconds in AHEAD.items()
    ]


def test_times_from_machines_with_different_clocks_are_corrected(events, apart):
    right = {event.id: event.time for event in events}
    merged = merge(apart)
    assert len(merged) == len(events)
    assert max(abs(event.time - right[event.id]) for event in merged) < WAY_SECONDS


def test_no_message_arrives_before_it_is_sent(apart):
    merged = merge(apart)
    sent = {event.message: event.time for event in merged if isinstance(event, Sent) and event.message}
    early = [
        sent[event.message] - event.time
        for event in merged
        if isinstance(event, Received) and event.message in sent and event.time < sent[event.message]
    ]
    assert max(early, default=0.0) < WAY_SECONDS


def test_event_recorded_in_two_journals_appears_once(events, apart):
    """Servers that joined report to `coreto up`, which does not record all of their messages."""
    reported = [event for event in events if event.lane != "s2" or not isinstance(event, Message)]
    merged = merge([reported, apart[1]])
    assert sorted(event.id for event in merged) == sorted(event.id for event in events)
    right = {event.id: event.time for event in events}
    assert all(event.time == pytest.approx(right[event.id]) for event in merged)


def test_journal_that_shares_no_messages_with_the_others_keeps_its_times(apart):
    lonely = [event for event in apart[1] if not isinstance(event, Message)]
    merged = merge([apart[0], lonely])
    assert [event for event in merged if incarnation_of(event) in set(map(incarnation_of, lonely))] == lonely


def test_single_journal_is_returned_unchanged(events):
    assert merge([events]) == events
