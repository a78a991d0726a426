"""Learners that join and leave, and servers of other versions (replication.md §9)."""

import itertools

import pytest

from coreto.core.consensus.bootstrap import JOIN_TIMEOUT, JOIN_TIMEOUT_WITHOUT_REFERENCE, ClusterDiscovery
from coreto.journal.events import ClusterRefused
from coreto.wire.log import POSITION_ZERO, Epoch
from coreto.wire.peer import PEER_VERSION, Append, Hello, HelloReply, Join, JoinRefused, Leave, StaleEpoch
from tests.support.machines import Server, establish, from_peer

VOTERS = ("a", "b", "c")
OTHER = PEER_VERSION + 1


@pytest.fixture
def c():
    server = Server("c", VOTERS)
    establish(server, "a", "b")
    return server


def learners(server):
    return server.node.status(server.time.now)["learners"]


def join(name="d", **fields):
    return from_peer(name, Join(name=name, address=f"at {name}", **fields))


def test_learner_receives_the_log(c):
    c.receive(join())
    assert learners(c) == ["d"]
    c.turn(c.settings.heartbeat)
    assert "d" in dict(c.take_sent(Append))


def test_learner_that_stops_normally_is_removed_immediately(c):
    c.receive(join())
    c.receive(from_peer("d", Leave()))
    assert learners(c) == []
    c.take_sent(Append)
    c.turn(c.settings.heartbeat)
    assert "d" not in dict(c.take_sent(Append))


def test_leave_message_from_a_voter_is_ignored(c):
    c.receive(from_peer("a", Leave()))
    assert c.node.status(c.time.now)["voters"] == list(VOTERS)


def test_stopping_learner_sends_a_leave_message():
    learner = Server("d", VOTERS)
    learner.receive(
        from_peer("c", Append(epoch=Epoch(1, "r-c"), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1))
    )
    learner.node.leave()
    learner.turn()
    assert [to for to, _ in learner.take_sent(Leave)] == ["c"]


def test_stopping_voter_does_not_send_a_leave_message(c):
    c.node.leave()
    c.turn()
    assert c.take_sent(Leave) == []


def test_learner_of_a_different_version_is_refused(c):
    c.receive(join(peer_version=OTHER))
    assert [(to, message.rule) for to, message in c.take_sent(JoinRefused)] == [("d", "other_version")]
    assert learners(c) == []


def test_refused_learner_of_a_different_version_halts_and_reports_the_reason():
    learner = Server("d", VOTERS)
    learner.receive(from_peer("c", JoinRefused(rule="other_version")))
    learner.turn(1.0)
    assert "coreto --version" in learner.halted


def test_voter_halts_if_its_peers_have_a_different_version():
    server = Server("a", VOTERS, greeted=False)
    answer = HelloReply(nonce=0, accepted=True, promised=Epoch(0, ""), match=0, peer_version=OTHER)
    server.receive(from_peer("b", answer, incarnation=0))
    assert "coreto --version" in server.halted


def test_voter_that_was_not_upgraded_does_not_halt_the_majority(c):
    c.receive(
        from_peer(
            "b", HelloReply(nonce=0, accepted=True, promised=Epoch(0, ""), match=0, peer_version=PEER_VERSION - 1)
        )
    )
    assert not c.halted


def test_running_voter_of_an_older_version_is_ignored_until_it_is_upgraded(c):
    def greet(version, incarnation):
        hello = Hello(promised=c.node.replica.promised, last=9, nonce=incarnation, peer_version=version)
        c.receive(from_peer("b", hello, incarnation=incarnation))
        c.receive(from_peer("b", StaleEpoch(promised=Epoch(9, "r-b")), incarnation=incarnation))

    greet(PEER_VERSION - 1, 5)
    greet(PEER_VERSION - 1, 6)
    assert c.node.status(c.time.now)["role"] == "coordinator"
    assert [reply.peer_version for _to, reply in c.take_sent(HelloReply)] == [PEER_VERSION] * 2
    assert [event.older for event in c.events if isinstance(event, ClusterRefused)] == [True]
    greet(PEER_VERSION, 7)
    assert c.node.status(c.time.now)["role"] != "coordinator"


def members(**fields):
    return {"cluster": "c1", "genesis": [["r-a", "a"]], "apply": PEER_VERSION, **fields}


def test_newcomer_joins_a_cluster_of_the_same_version():
    newcomer = ClusterDiscovery(0.0)
    newcomer.on_members(members(apply=PEER_VERSION))
    assert newcomer.cluster == "c1"
    assert not newcomer.has_other_version


def test_newcomer_does_not_join_a_cluster_of_a_different_version():
    newcomer = ClusterDiscovery(0.0)
    newcomer.on_members(members(apply=OTHER))
    assert newcomer.has_other_version
    assert newcomer.initial_config is None


def test_newcomer_waits_longer_after_each_unanswered_request():
    """Otherwise it would never join over a slow network or on a busy machine: each request replaces the one before."""
    newcomer = ClusterDiscovery(0.0)
    newcomer.on_list([{"name": "a", "rank": 1, "addr": "tcp://10.0.0.1:5601"}])
    asked, now = [], 0.0
    while not newcomer.has_timed_out(now):
        assert newcomer.begin_round_if_due(now)
        asked.append(now)
        now = newcomer.deadline()
    waited = [later - earlier for earlier, later in itertools.pairwise(asked)]
    assert waited == sorted(waited)
    assert waited[-1] > 10 * waited[0]


def gives_up_at(*, reaches_broker, reference_from):
    """Return when a newcomer gives up, if the reference answers from this time on, and lists a server that is down."""
    newcomer, now = ClusterDiscovery(0.0), 0.0
    while not newcomer.has_timed_out(now):
        if newcomer.begin_round_if_due(now, reaches_broker=reaches_broker) and now >= reference_from:
            newcomer.on_list([{"name": "a", "rank": 1, "addr": "tcp://10.0.0.1:5601"}])
        now += 0.1
    return now


@pytest.mark.parametrize(
    ("reaches_broker", "reference_from", "expected"),
    [
        (False, 1e9, JOIN_TIMEOUT),
        (True, 0.0, JOIN_TIMEOUT),
        (True, 100.0, 100 + JOIN_TIMEOUT),
        (True, 1e9, JOIN_TIMEOUT_WITHOUT_REFERENCE),
    ],
)
def test_newcomer_connected_to_the_broker_survives_a_reference_outage(reaches_broker, reference_from, expected):
    assert gives_up_at(reaches_broker=reaches_broker, reference_from=reference_from) == pytest.approx(expected, abs=1)
