"""Power cuts during writes of a whole cluster: every server starts, and no acknowledged write is lost."""

import pytest

from coreto.store import wal
from tests.faults.power_cuts import PowerCuts
from tests.support.repetitions import repetitions

pytestmark = pytest.mark.processes


@pytest.mark.parametrize("cuts", [repetitions(10)])
def test_acknowledged_writes_survive_power_cuts_during_writes(tmp_path, cuts):
    lives = PowerCuts(tmp_path, seed=1)
    lives.run(cuts)
    assert lives.problems == []
    assert lives.cuts == cuts


@pytest.mark.nightly("few random cuts expose this bug, so it takes hundreds of them")
def test_power_cut_simulation_catches_a_bug_that_treats_unsynced_data_as_corruption(tmp_path, monkeypatch):
    monkeypatch.setattr(wal, "_is_commit", lambda offset, database_size: True)
    lives = PowerCuts(tmp_path, seed=1)
    lives.run(1000)
    assert any(wal.WAL_SUFFIX in problem for problem in lives.problems), lives.problems
