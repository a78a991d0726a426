"""One minute of kills and suspensions under load, checked from outside."""

import time

import pytest

from tests.faults.soak import soak, told

pytestmark = pytest.mark.long

SECONDS = 60.0
SERVERS = 5


@pytest.mark.timeout(400)
def test_acknowledged_writes_survive_repeated_kills_and_shutdowns(record_property):
    summary, folder = soak(SECONDS, int(time.time()), SERVERS)
    for line in told(summary):
        record_property("soak", line)
    assert not summary["violations"], f"the evidence is in {folder}"
    assert summary["kills"]["coordinator"] > 0
    assert summary["acknowledged"] > 0
    assert summary["class"]["moderate"] > 0
