"""Random runs of the simulator, with every kind of fault."""

from functools import cache

import pytest

from coreto.simulator.random_runs.run import run
from tests.support.repetitions import repetitions
from tests.support.variants import nightly_unless_repeated

SEEDS = {3: sorted({*range(repetitions(8)), 22, 43, 197}), 5: range(1000, 1000 + max(8, repetitions(2)))}
"""Seeds by number of servers. With fewer than eight, a kind of fault may be missing. In seed 22 most requests bypass
the broker, as few do in the first eight. In seed 197 the computers go to sleep during a clock round. In seed 43
a coordinator enters the slow-link check with lengthened timeouts."""
OPERATIONS_MIN = 200
"""The median run must have at least this many client operations."""
COMMON_FAULTS = {"crash", "partition", "pause", "broker crash", "proxy crash", "change", "move", "slowdown"}
ALL_FAULTS = COMMON_FAULTS | {"disk failure", "reference crash", "members changed", "broken connection", "table damage"}
SLOW_SEEDS = {3: (0, 2, 5, 6, 22, 43, 197), 5: (1000, 1001, 1003, 1004, 1005, 1006, 1007)}
FURTHER = nightly_unless_repeated("a long run; CI has short ones with three and with five servers")
RUNS = [
    pytest.param(servers, seed, marks=FURTHER if seed in SLOW_SEEDS[servers] else ())
    for servers in SEEDS
    for seed in SEEDS[servers]
]

run_once = cache(run)


@pytest.mark.parametrize(("servers", "seed"), RUNS)
def test_random_run_violates_no_invariant(servers, seed):
    """One test for each seed, so that the time limit holds for one run, however busy the machine is."""
    assert not run_once(seed, servers).violation


@pytest.mark.timeout(repetitions(300))
@pytest.mark.parametrize(
    ("servers", "seeds", "expected_kinds"),
    [
        pytest.param(3, (1, 3, 4, 7), COMMON_FAULTS, id="short runs"),
        *(
            pytest.param(servers, SEEDS[servers], ALL_FAULTS, id=f"{servers} servers", marks=FURTHER)
            for servers in SEEDS
        ),
    ],
)
def test_random_runs_have_enough_operations_and_every_kind_of_fault(servers, seeds, expected_kinds):
    found = [run_once(seed, servers) for seed in seeds]
    counts = sorted(report.operations for report in found)
    assert counts[len(counts) // 2] >= OPERATIONS_MIN
    kinds = {kind for report in found for kind, count in report.faults.items() if count}
    assert kinds == expected_kinds
    assert sum(report.direct for report in found) > sum(counts) / 20
