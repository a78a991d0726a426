"""A server that lacks many entries gets them over a slow link (replication.md R1 to R3)."""

from collections import Counter

import msgspec
import pytest

from coreto.core.consensus.retransmission import MessageSize
from coreto.simulator.cluster.fault_profile import Profile
from coreto.simulator.cluster.removed_rules import without
from coreto.simulator.cluster.server_inputs import DirectRequest
from coreto.simulator.random_runs import slow_links
from coreto.simulator.random_runs.random_cluster import SeededCluster
from coreto.simulator.random_runs.slow_links import SlowLinkCheck
from coreto.wire.peer import Append, Entries, RepairReply
from tests.support.machines import request

BANDWIDTH = 30_000.0
"""Bytes per second."""


class CountingCluster(SeededCluster):
    """Three servers. Counts how often each entry is sent over a slow link."""

    def __init__(self, delay=0.001):
        super().__init__(1, 3, profile=Profile(delay_low=delay, delay_high=delay))
        self.copies = Counter()
        self.start()
        self.wait(2 + 20 * delay)

    def wait(self, seconds):
        self.scheduler.run_until(self.scheduler.now + seconds)

    def write_and_slow_down(self):
        """Commit one batch that takes about three seconds on a slow link."""
        for _ in range(90):
            raw = request("publish", user="ana", channel="geral", message="x" * 1000)
            self.servers["s3"].receive(DirectRequest((b"ana",), raw))
        self.wait(3)
        self.profile = msgspec.structs.replace(self.profile, bandwidth=BANDWIDTH)

    def send_peer(self, source, target, message):
        if (
            self.profile.bandwidth
            and self.servers[target].is_up
            and isinstance(message, Append | Entries | RepairReply)
        ):
            for batch in message.batches:
                self.copies.update(
                    (type(message), source, target, index) for index in range(batch.first, batch.last + 1)
                )
        super().send_peer(source, target, message)

    def most_copies(self, kind):
        return max(count for (message_type, *_), count in self.copies.items() if message_type is kind)


@pytest.fixture
def highest_rank_lags(monkeypatch):
    monkeypatch.setattr(slow_links, "HIGHEST_RANK_LAGS", 1.0)


@pytest.mark.usefixtures("highest_rank_lags")
def test_candidate_on_a_slow_link_fetches_each_entry_once():
    cluster = CountingCluster()
    SlowLinkCheck(cluster, BANDWIDTH).run()
    assert cluster.most_copies(Entries) == 1


@pytest.mark.usefixtures("highest_rank_lags")
def test_candidate_on_a_slow_link_is_elected_even_if_a_voter_sends_only_large_messages():
    """So does a voter of release 0.5.0. At 2 Mbit/s such a message takes longer than the candidate waits at first."""
    cluster = CountingCluster()
    with without("R3 messages fit the link"):
        SlowLinkCheck(cluster, 250_000.0).run()
    assert cluster.servers["s3"].node.replica.is_established


def test_follower_on_a_slow_and_distant_link_gets_the_missing_entries_without_an_election():
    """Several heartbeats are on their way when the follower returns, and it rejects them all."""
    cluster = CountingCluster(delay=0.15)
    follower = cluster.servers["s1"]
    follower.crash()
    cluster.write_and_slow_down()
    follower.start()
    cluster.wait(10)
    assert follower.node.log.last == cluster.servers["s3"].node.log.last
    assert (cluster.most_copies(Append), cluster.checkers.coordinators) == (1, 1)


def test_damaged_server_on_slow_links_gets_each_entry_once_from_a_peer():
    cluster = CountingCluster()
    damaged = cluster.servers["s1"]
    cluster.write_and_slow_down()
    damaged.crash()
    damaged.disk.damaged[damaged.disk.batches[-1].first] = True
    damaged.start()
    cluster.wait(6)
    assert (damaged.disk.damaged, cluster.most_copies(RepairReply)) == ({}, 1)


@pytest.mark.parametrize(("seconds_per_byte", "kibibytes"), [(0.0, 256), (1 / BANDWIDTH, 16)], ids=["fast", "slow"])
def test_message_size_grows_to_the_link_capacity_regardless_of_latency(seconds_per_byte, kibibytes):
    size = MessageSize(256 * 1024, is_local=False)
    now = 0.0
    for index in range(1, 10):
        size.on_full_message_sent(index, now)
        now += 2.0 + size.limit * seconds_per_byte
        size.on_received(index, now)
    assert size.limit == kibibytes * 1024


def test_first_message_to_a_peer_on_this_computer_has_the_full_size():
    assert MessageSize(256 * 1024, is_local=True).limit == 256 * 1024
