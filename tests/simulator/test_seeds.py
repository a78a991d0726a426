"""Random runs of the simulator, with every kind of fault."""

import pytest

from coreto.simulator.run import run
from tests.support.repetitions import repetitions

pytestmark = pytest.mark.long

SEEDS = {3: range(repetitions(8)), 5: range(1000, 1000 + max(8, repetitions(2)))}
"""Seeds by number of servers. With fewer than eight, a kind of fault may be missing."""
OPERATIONS_MIN = 200
"""The median run must have at least this many client operations."""


@pytest.mark.timeout(repetitions(300))
@pytest.mark.parametrize("servers", SEEDS)
def test_random_runs_violate_no_invariant(servers):
    found = [run(seed, servers) for seed in SEEDS[servers]]
    assert [report for report in found if report.violation] == []
    counts = sorted(report.operations for report in found)
    assert counts[len(counts) // 2] >= OPERATIONS_MIN
    kinds = {kind for report in found for kind, count in report.faults.items() if count}
    assert kinds == {
        "crash", "partition", "pause", "disk failure", "broker crash", "reference crash", "change", "move",
        "members changed", "broken connection", "proxy crash", "table damage",
    }  # fmt: skip
    assert sum(report.direct for report in found) > sum(counts) / 20
