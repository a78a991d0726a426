"""Any majority of the voters elects a coordinator, whichever changes of the voters its servers have missed (D6, M2)."""

import itertools

import msgspec
import pytest

from coreto.simulator.cluster.server_inputs import DirectRequest
from coreto.simulator.random_runs.random_cluster import SeededCluster
from coreto.wire.envelope import write_request
from tests.simulator.random_runs.profiles import QUIET


def run_until(cluster, holds, seconds=20.0):
    end = cluster.scheduler.now + seconds
    while not holds():
        assert cluster.scheduler.now < end, "it never happened"
        cluster.scheduler.run_until(cluster.scheduler.now + 0.05)


def coordinator(cluster):
    living = (server for server in cluster.servers.values() if server.node is not None)
    return next((server for server in living if server.node.replica.is_established), None)


def promote(cluster, name):
    def is_committed():
        if (leader := coordinator(cluster)) is None:
            return False
        leader.receive(
            DirectRequest((b"operator",), write_request("promote", {"name": name}, 1, cluster.scheduler.now))
        )
        return name in {voter.name for voter in leader.node.log.config_at(leader.node.replica.commit_index).voters}

    run_until(cluster, is_committed)


@pytest.mark.parametrize("others", list(itertools.combinations(("s2", "s3", "s4", "s5"), 2)), ids="+".join)
@pytest.mark.parametrize("missed", [("s4", "s5"), ("s5",)], ids=["missed two", "missed one"])
@pytest.mark.parametrize("has_reference", [True, False], ids=["reference", "no reference"])
def test_server_that_missed_membership_changes_can_still_help_form_a_majority(others, missed, has_reference):
    cluster = SeededCluster(1, 3, profile=msgspec.structs.replace(QUIET, looks_up_peers=True))
    cluster.start()
    run_until(cluster, lambda: coordinator(cluster))
    for server in (cluster.add_server(), cluster.add_server()):
        server.start()
    for name in ("s4", "s5"):
        cluster.scheduler.run_until(cluster.scheduler.now + 1.5)  # everybody has greeted everybody
        if name == missed[0]:
            cluster.servers["s1"].crash()
        promote(cluster, name)
    for name in {"s2", "s3", "s4", "s5"} - set(others):
        cluster.servers[name].crash()
    if not has_reference:
        cluster.reference.crash(forgets=False)
        cluster.give_address = lambda _server: None  # at a new address, only the reference could tell where it is
    run_until(cluster, lambda: not coordinator(cluster))
    cluster.servers["s1"].start()
    run_until(cluster, lambda: coordinator(cluster))
    run_until(cluster, lambda: len(cluster.servers["s1"].node.log.voters) == 5)
