"""Which events the teacher is told about, and when events are passed on."""

import time

import pytest

from coreto.journal.events import BrokerOpened, Sent, VoterMissing
from coreto.journal.sink import EventRing, nowhere
from coreto.launcher.admin.requests import Events
from coreto.launcher.monitoring.cluster_events import BATCH_EVENTS, ClusterEvents


@pytest.mark.parametrize(("age", "count"), [(-600, 1), (30, 0)], ids=["new", "held up by a pulled cable"])
def test_missing_voter_is_announced_only_if_the_report_is_recent(age, count):
    notices, ring = [], EventRing()
    event = VoterMissing(role="server", name="lab-02", voter="s1", answering=2, voters=3, time=time.time() - age)
    ClusterEvents(ring, nowhere, notices.append).record(event)
    assert (len(notices), ring.events()) == (count, [event])


def sent(number):
    return Sent(role="server", lane="s1", peer="s2", kind="append", time=float(number))


@pytest.mark.parametrize("read", [ClusterEvents.latest, lambda events: events.select(Events(9, traffic=True))])
def test_question_about_the_journal_gets_the_messages_of_an_incomplete_batch(read):
    events = ClusterEvents(EventRing(), nowhere, print)
    events.record_soon(sent(1))
    assert read(events) == [sent(1)]


def test_messages_are_passed_on_when_their_batch_is_full_and_before_any_later_event():
    passed_on = []
    events = ClusterEvents(EventRing(), passed_on.append, print)
    messages = [sent(number) for number in range(BATCH_EVENTS + 1)]
    for message in messages:
        events.record_soon(message)
    assert passed_on == messages[:-1]
    later = BrokerOpened(role="broker", start=2)
    events.record(later)
    assert passed_on == [*messages, later]
