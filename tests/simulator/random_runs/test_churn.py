"""Changes of members and disk failures in random runs, and the checkers for them (replication.md §9, §13)."""

import msgspec
import pytest

from coreto.core.consensus.replica import Role
from coreto.core.effects import Persist
from coreto.simulator.cluster.checkers import Checkers, ViolationError
from coreto.simulator.cluster.clients import PlainClient
from coreto.simulator.cluster.disk import Disk
from coreto.simulator.cluster.virtual_time import Scheduler
from coreto.simulator.random_runs.random_cluster import SeededCluster
from coreto.simulator.random_runs.run import run
from coreto.wire.log import Config, make_batch
from tests.simulator.random_runs.profiles import QUIET
from tests.support.machines import config_of, entry, epoch, replica
from tests.support.variants import marked

SEEDS = (0, 2)
"""Seeds with changes of members: servers that are added, promoted and removed."""


# Runs.


@pytest.mark.parametrize("seed", marked(SEEDS, pytest.mark.nightly("a further seed"), only=["0"]))
def test_members_can_be_changed_during_faults(seed):
    report = run(seed, 3)
    assert report.violation == ""
    assert report.faults["members changed"] > 0


class Stage:
    """A cluster of three with a client, without random faults."""

    def __init__(self, *, looks_up_peers: bool = False) -> None:
        self.cluster = SeededCluster(1, 3, profile=msgspec.structs.replace(QUIET, looks_up_peers=looks_up_peers))
        self.cluster.start()
        self.run(2.0)
        self.client = PlainClient(self.cluster, "p")
        for _ in range(20):
            self.client.next_request()
            self.run(0.2)

    def run(self, seconds: float) -> None:
        self.cluster.scheduler.run_until(self.cluster.scheduler.now + seconds)

    def follower(self):
        return next(
            s for s in self.cluster.servers.values() if s.node is not None and s.node.replica.role is Role.FOLLOWER
        )

    def logs(self) -> set[int]:
        """Return the final chain of every log; equal logs have one."""
        self.client.stopped = True
        self.run(1.0)
        return {server.node.log.chain if server.node else -1 for server in self.cluster.servers.values()}


@pytest.fixture
def stage():
    return Stage()


FURTHER_DAMAGE = pytest.mark.nightly("CI damages two places, one with its header and one without")


@pytest.mark.parametrize(
    ("place", "header"),
    [
        pytest.param(0, True, id="first-h intact"),
        pytest.param(0, False, id="first-h damaged", marks=FURTHER_DAMAGE),
        pytest.param(3, True, id="middle-h intact", marks=FURTHER_DAMAGE),
        pytest.param(3, False, id="middle-h damaged", marks=FURTHER_DAMAGE),
        pytest.param(-1, True, id="last-h intact", marks=FURTHER_DAMAGE),
        pytest.param(-1, False, id="last-h damaged"),
    ],
)
def test_server_with_a_damaged_disk_repairs_its_log_and_runs_again(stage, place, header):
    """Scenario S24: the log is repaired, not truncated."""
    victim = stage.follower()
    before = list(victim.disk.batches)
    victim.crash()
    victim.disk.damaged[before[place].first] = header
    victim.start()
    assert victim.node is None, "while its log is damaged it is no server"
    stage.run(5.0)
    assert victim.node is not None
    assert victim.disk.damaged == {}
    assert victim.disk.batches[: len(before)] == before
    assert len(stage.logs()) == 1


def test_damaged_voter_at_a_new_address_is_repaired_when_the_majority_needs_it():
    stage = Stage(looks_up_peers=True)
    stage.client.stopped = True
    victim, survivor, coordinator = stage.cluster.servers.values()
    victim.crash()
    coordinator.crash()
    stage.run(3.0)
    victim.disk.damaged[victim.disk.batches[3].first] = True
    victim.start()
    stage.run(5.0)
    assert victim.disk.damaged == {}
    assert victim.node.replica.is_established or survivor.node.replica.is_established
    assert victim.address in survivor.disk.meta["addresses"]


@pytest.mark.parametrize(
    "looks_up_peers",
    [pytest.param(False, marks=pytest.mark.nightly("CI does the same with machines of their own")), True],
    ids=["one program", "machines of their own"],
)
def test_servers_that_lose_their_disks_one_by_one_can_vote_again(looks_up_peers):
    """Scenario S11 and M5, until no founder of the cluster is left; then one more server joins."""
    stage = Stage(looks_up_peers=looks_up_peers)
    for server in list(stage.cluster.servers.values()):
        old = server.disk.replica
        server.crash()
        stage.cluster.replace_disk(server)
        server.start()
        for _second in range(9):
            stage.run(1.0)
            if server.node is not None and server.node.replica.is_voter:
                break
        stage.run(1.0)  # its former self leaves the voters
        assert server.node is not None
        assert server.node.replica.is_voter
        voters = {voter.replica for voter in server.node.log.config.voters}
        assert (server.disk.replica in voters, old in voters, len(voters)) == (True, False, 3)
    stage.cluster.add_server().start()
    stage.run(3.0)
    assert len(stage.logs()) == 1


def test_added_server_copies_the_whole_log_and_does_not_vote(stage):
    server = stage.cluster.add_server()
    server.start()
    stage.run(3.0)
    assert not server.node.replica.is_voter
    assert len(stage.logs()) == 1


# The checker of I11.


GENESIS = config_of("abc")


@pytest.fixture
def disk():
    """A disk that the checkers watch."""
    return Checkers(Scheduler(1), GENESIS).watch(Disk("a", replica("a"), "sim", GENESIS))


def write(disk, *configs: Config):
    """Append these configurations in one batch."""
    last = disk.batches[-1] if disk.batches else None
    first, chain = (last.last + 1, last.chain) if last else (1, 0)
    disk.sync(Persist(1, (make_batch(first, epoch(1), [entry(config) for config in configs], chain),)))


@pytest.mark.parametrize("names", ["abcd", "ab"], ids=["added", "removed"])
def test_changing_one_voter_is_not_reported_as_a_violation(disk, names):
    write(disk, config_of(names))


@pytest.mark.parametrize("names", ["abcde", "a", "abd", "abc"], ids=["two added", "two removed", "swapped", "none"])
def test_changing_several_voters_together_is_reported_as_a_violation(disk, names):
    with pytest.raises(ViolationError) as caught:
        write(disk, config_of(names))
    assert caught.value.invariant == "I11"


@pytest.mark.parametrize("earlier", [[], ["abcd"]], ids=["one batch", "two batches"])
def test_overlapping_membership_changes_are_reported_as_a_violation(disk, earlier):
    for names in earlier:
        write(disk, config_of(names))
    later = [config_of(names) for names in ("abcd", "abcde")[len(earlier) :]]
    with pytest.raises(ViolationError) as caught:
        write(disk, *later)
    assert caught.value.invariant == "I11"
