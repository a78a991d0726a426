"""Which events the teacher is told about."""

import time

import pytest

from coreto.journal.events import VoterMissing
from coreto.journal.sink import EventRing, nowhere
from coreto.launcher.monitoring.cluster_events import ClusterEvents


@pytest.mark.parametrize(("age", "count"), [(-600, 1), (30, 0)], ids=["new", "held up by a pulled cable"])
def test_missing_voter_is_announced_only_if_the_report_is_recent(age, count):
    notices, ring = [], EventRing()
    event = VoterMissing(role="server", name="lab-02", voter="s1", answering=2, voters=3, time=time.time() - age)
    ClusterEvents(ring, nowhere, notices.append).record(event)
    assert (len(notices), ring.events()) == (count, [event])
