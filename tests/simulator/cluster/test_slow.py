"""Servers whose messages take long: an overloaded machine, or a network across an ocean (replication.md §6.1, E7)."""

import random
from itertools import permutations

import msgspec
import pytest

from coreto.core.consensus.replica import Role
from coreto.simulator.cluster.fault_profile import Profile, draw_profile
from coreto.simulator.random_runs.random_cluster import SeededCluster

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
    cluster.scheduler.run_until(FIRST_MINUTE)
    first = coordinators(cluster)
    assert len(first) == 1, "no coordinator in a minute"
    cluster.scheduler.run_until(LATER)
    assert coordinators(cluster)[0].counter - first[0].counter <= 1, "elections do not end"


def cut_all(cluster):
    for one, other in permutations(cluster.servers, 2):
        cluster.cut(one, other)


def cut_off(cluster, name):
    for other in cluster.servers:
        cluster.cut(name, other)
        cluster.cut(other, name)


OUTAGES = {
    "every link is cut": cut_all,
    "a follower is cut off": lambda cluster: cut_off(cluster, "s2"),
    "the coordinator is cut off": lambda cluster: cut_off(cluster, "s3"),
    "the followers are paused": lambda cluster: [cluster.servers[name].pause() for name in ("s1", "s2")],
    "all but one follower are paused": lambda cluster: [cluster.servers[name].pause() for name in ("s1", "s3")],
}


@pytest.mark.parametrize("outage", OUTAGES)
def test_failover_after_three_outages_is_as_quick_as_in_a_new_cluster(outage):
    cluster = SeededCluster(1, 3, profile=Profile(delay_low=0.001, delay_high=0.001))
    cluster.start()
    scheduler, servers = cluster.scheduler, cluster.servers.values()
    scheduler.run_until(3.0)
    for _ in range(3):
        OUTAGES[outage](cluster)
        scheduler.run_until(scheduler.now + 7)
        cluster.heal()
        for server in servers:
            server.resume()
        scheduler.run_until(scheduler.now + 4)
    followers = [server.node for server in servers if server.node.replica.role is Role.FOLLOWER]
    assert max(node.election.failure_detector.election_timeout for node in followers) < 2
    next(server for server in servers if server.node not in followers).pause()
    scheduler.run_until(scheduler.now + 2.2)
    assert Role.COORDINATOR in [node.replica.role for node in followers]
