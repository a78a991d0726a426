"""Servers whose messages take long: an overloaded machine, or a network across an ocean (replication.md §6.1, E7)."""

import random

import msgspec
import pytest

from coreto.core.consensus.replica import Role
from coreto.simulator.fault_profile import draw_profile
from coreto.simulator.random_cluster import SeededCluster

QUIET = msgspec.structs.replace(draw_profile(random.Random(0)), loss=0.0, duplication=0.0, straggle=0.0)
FIRST_MINUTE, LATER = 60.0, 240.0
"""Seconds."""


def cluster_with_delay(seconds, seed=1):
    profile = msgspec.structs.replace(QUIET, delay_low=0.7 * seconds, delay_high=seconds)
    cluster = SeededCluster(seed, 3, profile=profile)
    cluster.start()
    return cluster


def coordinators(cluster):
    return [s.node.replica.epoch for s in cluster.servers.values() if s.node.replica.role is Role.COORDINATOR]


@pytest.mark.parametrize("seconds", [0.1, 0.3, 0.6], ids=lambda s: f"{s} s a message")
def test_slow_servers_elect_a_coordinator_and_keep_it(seconds):
    cluster = cluster_with_delay(seconds)
    cluster.world.run_until(FIRST_MINUTE)
    first = coordinators(cluster)
    assert len(first) == 1, "no coordinator in a minute"
    cluster.world.run_until(LATER)
    assert coordinators(cluster)[0].counter - first[0].counter <= 1, "elections do not end"
