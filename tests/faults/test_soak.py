"""Kills and suspensions under load, checked from outside."""

import pytest

from tests.faults.soak import soak, told
from tests.support.repetitions import repetitions
from tests.support.variants import nightly_unless_repeated

pytestmark = pytest.mark.processes

SECONDS = max(30, repetitions(10))
SEED = 1
SERVERS = 5


@nightly_unless_repeated("eight processes and twelve clients need half a minute to meet the random faults")
@pytest.mark.timeout(SECONDS * 2 + 300)
def test_acknowledged_writes_survive_repeated_kills_and_shutdowns(record_property):
    summary, folder = soak(SECONDS, SEED, SERVERS)
    for line in told(summary):
        record_property("soak", line)
    assert not summary["violations"], f"the evidence is in {folder}"
    assert summary["kills"]["coordinator"] > 0
    assert summary["acknowledged"] > 0
    assert summary["class"]["moderate"] > 0
