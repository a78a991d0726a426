"""Random runs with the log in a stream instead of on the disks of the servers."""

import msgspec
import pytest

from coreto.simulator.cluster.cluster import Cluster
from coreto.simulator.cluster.fault_profile import draw_profile
from coreto.simulator.cluster.virtual_time import Scheduler
from coreto.simulator.random_runs.run import Simulation
from tests.support.repetitions import repetitions


def violation(seed):
    profile = msgspec.structs.replace(draw_profile(Scheduler(seed).stream("profile")), is_streamed=True)
    return Simulation(seed, 3, profile=profile).violation()


@pytest.mark.parametrize("seed", range(repetitions(1)))
def test_random_run_with_the_log_in_nats_violates_no_invariant(seed):
    assert violation(seed) == ""


def test_simulator_detects_a_stream_that_stores_two_messages_at_one_position(monkeypatch):
    def append(cluster, _after, batches):
        original(cluster, len(cluster.stream), batches)

    original = Cluster.append_stream
    monkeypatch.setattr(Cluster, "append_stream", append)
    assert any(map(violation, range(1, 20)))  # it takes a run in which a deposed coordinator appends
