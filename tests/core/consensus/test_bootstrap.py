"""One blank server that waits for the founding set of servers (replication.md M0)."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.core.consensus.bootstrap import ANNOUNCEMENT_REPEATS, RETRY_INTERVAL, ClusterBootstrap, ClusterDiscovery
from coreto.wire.log import Config, Voter
from coreto.wire.peer import PEER_VERSION
from coreto.wire.services import RankRequest

ROWS = [["r-a", "a"], ["r-b", "b"], ["r-c", "c"]]


@pytest.fixture
def bootstrap():
    return ClusterBootstrap("a", "r-a", 3, "tcp://h:1")


def test_new_server_repeats_its_request_until_it_has_the_set_of_founding_servers(bootstrap):
    assert bootstrap.take_due_request(5.0) == RankRequest("a", "tcp://h:1", "r-a", 0, 3)
    assert bootstrap.take_due_request(5.0) is None
    assert bootstrap.deadline() == 5.0 + RETRY_INTERVAL
    assert bootstrap.take_due_request(5.0 + RETRY_INTERVAL) is not None


def test_only_the_first_set_of_founding_servers_is_accepted(bootstrap):
    bootstrap.on_answer({"rank": 2, "genesis": ROWS})
    bootstrap.on_answer({"rank": 9, "genesis": [["r-a", "a"], ["r-x", "x"]]})
    assert bootstrap.config == Config((Voter("r-a", "a"), Voter("r-b", "b"), Voter("r-c", "c")))
    assert bootstrap.rank == 2
    assert bootstrap.take_due_request(99.0) is None


def test_all_members_compute_the_same_cluster_id():
    ids = set()
    for rows in (ROWS, ROWS[::-1]):
        member = ClusterBootstrap("b", "r-b", 3, "")
        member.on_answer({"genesis": rows})
        ids.add(member.cluster)
    assert len(ids) == 1


def test_different_sets_of_founding_servers_have_different_cluster_ids(bootstrap):
    bootstrap.on_answer({"genesis": ROWS})
    other = ClusterBootstrap("a", "r-a", 2, "")
    other.on_answer({"genesis": ROWS[:2]})
    assert bootstrap.cluster != other.cluster


def test_server_missing_from_the_set_of_founding_servers_is_excluded_from_the_cluster(bootstrap):
    bootstrap.on_answer({"genesis": ROWS[1:]})
    assert bootstrap.is_excluded
    assert bootstrap.config is None
    assert bootstrap.take_due_request(99.0) is None


@pytest.mark.parametrize("data", [{}, {"genesis": 5}, {"genesis": None}, {"waiting": 2}])
def test_answer_without_a_set_of_founding_servers_changes_nothing(bootstrap, data):
    bootstrap.on_answer(data)
    assert (bootstrap.config, bootstrap.is_excluded) == (None, False)


# Behind an external reference.


def blank(names, count):
    """Servers that have a rank from a reference without genesis."""
    servers = [ClusterBootstrap(name, f"r-{name}", count, f"tcp://{name}:1") for name in names]
    for rank, server in enumerate(servers, 1):
        server.on_answer({"rank": rank})
    return servers


def converse(servers, rounds=3 * ANNOUNCEMENT_REPEATS, lost=lambda: False):
    """Let the servers publish one after the other; a message may be lost on its way to another server."""
    for _round in range(rounds):
        for server in servers:
            said = server.next_announcement()
            for other in servers:
                if other is not server and other.config is None and not lost():
                    other.on_announcement(said)


def test_servers_with_an_external_reference_find_each_other():
    servers = blank("cab", 3)
    converse(servers)
    assert {server.cluster for server in servers} == {servers[0].cluster}
    assert servers[0].config == Config((Voter("r-a", "a"), Voter("r-b", "b"), Voter("r-c", "c")))
    assert servers[0].addresses == ("r-a", "tcp://a:1", "r-b", "tcp://b:1", "r-c", "tcp://c:1")
    assert [server.rank for server in servers] == [1, 2, 3]


@given(st.randoms(use_true_random=False), st.floats(0.0, 0.5))
def test_lost_messages_never_lead_to_two_new_clusters(random, share):
    servers = blank("abcd", 4)
    converse(servers, 200, lambda: random.random() < share)
    assert len({server.cluster for server in servers if server.config is not None}) <= 1


def test_fourth_server_is_excluded_when_a_cluster_of_three_is_created():
    servers = blank("abcd", 3)
    converse(servers)
    assert [server.is_excluded for server in servers] == [False, False, False, True]


def test_servers_wait_until_there_are_enough_to_found_a_cluster():
    servers = blank("ab", 3)
    converse(servers)
    assert [server.config for server in servers] == [None, None]


def test_server_that_expects_a_different_number_of_founders_is_ignored():
    (one,), (other,) = blank("a", 2), blank("b", 3)
    converse([one, other])
    assert (one.config, other.config) == (None, None)


@pytest.mark.parametrize("wrong", [{"cluster": ""}, {"cluster": 7}, {"genesis": 7}])
def test_joining_server_ignores_a_member_list_without_a_cluster_id_or_founding_voters(wrong):
    members = {"cluster": "c1", "genesis": [["r-a", "a"]], "apply": PEER_VERSION}
    discovery = ClusterDiscovery(0.0)
    discovery.on_members(members | wrong)
    assert discovery.initial_config is None
    discovery.on_members(members)
    assert discovery.cluster == "c1"
