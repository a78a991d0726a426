"""Snapshots under all faults of the simulator. `TEST_REPEAT=250` runs 500 seeds."""

import pytest

from coreto.core.chat.tables import Tables, _no_changes
from coreto.simulator.cluster.fault_profile import draw_profile, with_snapshots
from coreto.simulator.cluster.virtual_time import Scheduler
from coreto.simulator.random_runs.run import Simulation
from tests.support.repetitions import repetitions


def simulation(seed):
    return Simulation(seed, 3, profile=with_snapshots(draw_profile(Scheduler(seed).stream("profile"))))


@pytest.mark.parametrize("seed", range(repetitions(2)))
def test_random_run_with_snapshots_violates_no_invariant(seed):
    run = simulation(seed)
    assert run.violation() == ""
    assert run.cluster.checkers.snapshots > 0


def test_simulator_detects_a_snapshot_that_omits_changed_rows(monkeypatch):
    monkeypatch.setattr(Tables, "track", lambda self: _no_changes())
    assert any(simulation(seed).violation().startswith("I19") for seed in range(20))
