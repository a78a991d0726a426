"""What `status` tells people who replace one disk after the other (replication.md M5)."""

import pytest

from coreto.launcher.monitoring.server_messages import FIRST_REMINDER_SECONDS, ServerMessages
from coreto.simulator.cluster.disk import Disk
from coreto.wire.log import POSITION_ZERO, Config, Voter, make_batch
from coreto.wire.peer import Append, Join
from tests.support.machines import CLUSTER, Server, config_of, entry, epoch, from_peer, request

VOTERS = ("a", "b", "c")
GENESIS = config_of(VOTERS)
ADDED = Config((*GENESIS.voters, Voter("r-a2", "a")))
REPLACED = Config(ADDED.voters[1:])


def copy_log(server, *configs, commit):
    batch = make_batch(1, epoch(1, "c"), [entry(config) for config in configs], 0)
    append = Append(epoch=epoch(1, "c"), prev=POSITION_ZERO, batches=(batch,), commit=commit, published=0, seq=1)
    server.receive(from_peer("c", append))


def join(server, replica, name):
    server.receive(from_peer(replica, Join(name=name, address=f"at {replica}")))


def status(server):
    return server.ask(request("status")) | {"missing": 0}


def complaint(server):
    messages = ServerMessages(server.name, [5601])
    messages.on_status(status(server), 0.0)
    (sentence,) = messages.on_status(status(server), FIRST_REMINDER_SECONDS)
    return sentence


@pytest.fixture
def wiped():
    """The server a, with a new disk."""
    server = Server("a", VOTERS, rank=1, disk=Disk("a", "r-a2", CLUSTER, GENESIS))
    server.turn()
    return server


@pytest.mark.parametrize(
    ("configs", "commit", "role"),
    [
        ((ADDED,), 0, "learner"),
        ((ADDED,), 1, "learner"),
        ((ADDED, REPLACED), 1, "learner"),
        ((ADDED, REPLACED), 2, "follower"),
    ],
)
def test_wiped_server_stays_a_learner_until_both_membership_changes_are_committed(wiped, configs, commit, role):
    copy_log(wiped, *configs, commit=commit)
    assert (status(wiped)["role"], sorted(status(wiped)["voters"])) == (role, list(VOTERS))
    announcement = ServerMessages("a", [5601]).on_status(status(wiped), 0.0)[0]
    assert ("is one of 3 voters" if role == "follower" else "does not vote yet") in announcement


def test_no_quorum_warning_names_two_wiped_servers_instead_of_suggesting_a_firewall():
    survivor = Server("b", VOTERS, rank=2)
    copy_log(survivor, ADDED, commit=0)
    survivor.wait(5.0)
    assert "are running: a, c." in complaint(survivor), "c may only be down"
    join(survivor, "c2", "c")
    assert "came back without their data: a, c." in complaint(survivor)
    assert "firewall" not in complaint(survivor)


def test_followers_list_of_lost_disks_is_cleared_once_it_hears_from_a_coordinator():
    follower = Server("b", VOTERS, rank=2)
    join(follower, "a2", "a")
    assert status(follower)["lost_disks"] == ["a"]
    copy_log(follower, GENESIS, commit=1)
    assert "lost_disks" not in status(follower)


def test_wiped_server_without_a_coordinator_reports_that_it_lost_its_data(wiped):
    wiped.wait(5.0)
    assert "came back without its data" in complaint(wiped)
