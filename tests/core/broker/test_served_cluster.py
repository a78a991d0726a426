"""Which cluster a broker or a reference serves (replication.md M7)."""

import pytest

from coreto.core.broker.served_cluster import REPLACE_AFTER, WAITING_MAX, ServedCluster

PATIENCE = 1.0
STEP = 0.5
"""Seconds between two heartbeats of a cluster."""


class Role:
    """A role that hears heartbeats of clusters."""

    def __init__(self, cluster=""):
        self.now = 100.0
        self.machine = ServedCluster(PATIENCE, cluster)

    def receive(self, cluster, *, was_served=False):
        """Return what becomes of a server that sends a heartbeat."""
        if self.machine.on_heartbeat(cluster, self.now, was_served=was_served):
            return "served"
        return "stops" if self.machine.must_stop(cluster) else "waits"

    def wait(self, seconds, *clusters):
        """Let time pass while the servers of these clusters send heartbeats; return what became of each cluster."""
        found = {}
        for _ in range(round(seconds / STEP)):
            self.now += STEP
            found = {cluster: self.receive(cluster) for cluster in clusters}
        return found


@pytest.fixture
def role():
    """A role that has served the cluster `ours` for a minute."""
    made = Role()
    made.receive("ours", was_served=True)
    made.wait(60.0, "ours")
    return made


def test_broker_accepts_the_first_cluster_it_sees_after_a_short_delay():
    role = Role()
    assert role.receive("ours") == "waits"
    assert role.wait(PATIENCE, "ours") == {"ours": "served"}


def test_broker_tells_servers_of_a_second_cluster_to_stop_while_the_first_is_alive(role):
    assert role.receive("other") == "waits"
    assert role.wait(PATIENCE + STEP, "ours", "other") == {"ours": "served", "other": "stops"}


def test_restarted_broker_prefers_the_cluster_it_served_before():
    """Although it hears the other one first."""
    role = Role()
    assert role.receive("other") == "waits"
    assert role.receive("ours", was_served=True) == "served"
    assert role.wait(PATIENCE + STEP, "other", "ours") == {"other": "stops", "ours": "served"}


def test_broker_switches_to_a_new_cluster_after_the_old_one_goes_silent(role):
    assert role.wait(REPLACE_AFTER - STEP, "next") == {"next": "waits"}, "its servers must not stop"
    assert role.wait(PATIENCE, "next") == {"next": "served"}


def test_previously_rejected_cluster_is_told_to_wait_once_the_old_cluster_stops(role):
    assert role.wait(3.0, "next", "ours")["next"] == "stops"
    role.wait(60.0, "ours")
    assert role.wait(REPLACE_AFTER - STEP, "next") == {"next": "waits"}


def test_broker_accepts_its_cluster_immediately_after_all_servers_restart(role):
    role.now += REPLACE_AFTER - STEP
    assert role.receive("other") == "waits"
    assert role.receive("ours") == "served"


def test_broker_pinned_to_a_cluster_id_rejects_all_other_clusters():
    role = Role("ours")
    assert role.wait(3 * REPLACE_AFTER, "other") == {"other": "stops"}
    assert role.receive("other", was_served=True) == "stops"
    assert role.receive("ours") == "served"


def test_brokers_list_of_waiting_clusters_is_bounded(role):
    for number in range(3 * WAITING_MAX):
        role.receive(f"other{number}")
    assert len(role.machine._waiting) == WAITING_MAX
