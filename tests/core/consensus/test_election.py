"""The bully election, which is also a pre-vote (replication.md §6.1).

Sources: Garcia-Molina 1982, Raft thesis §9.6, Omni-Paxos §2.
"""

import msgspec
import pytest

from coreto.core.consensus.readiness import HIGHER_RANK_WAIT
from coreto.core.consensus.replica import Role
from coreto.core.settings import COUNTER_AHEAD_MAX, DEFAULTS
from coreto.wire.log import POSITION_ZERO, Epoch
from coreto.wire.peer import Append, Fetch, Prepare, PreVote, PreVoteReply
from tests.core.consensus.server_group import ServerGroup
from tests.support.machines import Server, Time, epoch, from_peer

VOTERS = ("a", "b", "c")
NOBODY = PreVoteReply(round=1, rank=1, eligible=True, coordinator_is_alive=False, max_epoch_counter=0)


@pytest.fixture
def b():
    """The middle of three, which knows its rank and has called."""
    server = Server("b", VOTERS, rank=2)
    server.turn()
    return server


def answer(name, **changes):
    return from_peer(name, msgspec.structs.replace(NOBODY, **changes))


def heartbeat(name="c", counter=1):
    return from_peer(
        name,
        Append(epoch=epoch(counter, name), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1),
    )


def calls(server):
    return [to for to, _ in server.take_sent(PreVote)]


def test_voter_sends_one_pre_vote_when_it_starts(b):
    """E1: as soon as its rank is known."""
    assert calls(b) == ["a", "c"]
    b.turn(0.01)
    assert calls(b) == []


def test_server_without_a_rank_sends_no_pre_vote():
    server = Server("b", VOTERS)
    server.wait(3.0)
    assert calls(server) == []
    server.node.on_rank(2, server.time.now)
    server.turn()
    assert calls(server) == ["a", "c"]


def test_answering_a_pre_vote_does_not_change_persistent_state(b):
    """E1 and thesis §9.6: a pre-vote does not raise terms."""
    before = dict(b.disk.meta), b.node.replica.promised
    b.receive(from_peer("a", PreVote(round=1, rank=1, max_epoch_counter=77)))
    assert (b.disk.meta, b.node.replica.promised) == before
    assert len(b.take_sent(PreVoteReply)) == 1


def test_election_round_ends_after_the_last_answer(b):
    """E1: a fresh cluster is up in milliseconds."""
    b.receive(answer("a"), answer("c", eligible=False))
    assert b.plays(Role.CANDIDATE)


def test_election_round_with_missing_answers_ends_at_its_time_limit(b):
    b.receive(answer("a"))
    assert b.plays(Role.FOLLOWER)
    b.turn(DEFAULTS.call_round)
    assert b.plays(Role.CANDIDATE)


@pytest.mark.parametrize("from_c", [[], [{"rank": 0, "eligible": False}]], ids=["silent", "without a rank"])
def test_server_delays_its_candidacy_briefly_for_an_expected_higher_ranked_server(b, from_c):
    """E8."""
    b.node.election.readiness.expect_higher_rank(b.time.now)
    b.receive(answer("a"), *(answer("c", **fields) for fields in from_c))
    b.wait(HIGHER_RANK_WAIT - 0.1)
    assert b.take_sent(Prepare) == []
    b.wait(0.1 + 2 * DEFAULTS.call_round)
    assert b.plays(Role.CANDIDATE)


def test_server_does_not_delay_its_candidacy_for_an_ineligible_higher_ranked_server(b):
    b.node.election.readiness.expect_higher_rank(b.time.now)
    b.receive(answer("a"), answer("c", rank=3, eligible=False))
    assert b.plays(Role.CANDIDATE)


def test_server_waits_for_a_higher_ranked_peer_only_in_the_first_election(b):
    b.node.election.readiness.expect_higher_rank(b.time.now)
    b.receive(heartbeat())
    b.node.on_disconnected("r-c", b.time.now)
    b.turn()
    b.receive(answer("a", round=2))
    b.turn(DEFAULTS.call_round)
    assert b.plays(Role.CANDIDATE)


def test_server_without_answers_from_a_majority_does_not_become_a_candidate(b):
    """E2 (a), E4: an isolated server does not raise the epoch."""
    b.wait(10.0)
    assert b.plays(Role.FOLLOWER)
    assert b.node.replica.promised.counter == 0
    assert b.take_sent(Prepare) == []


def test_server_does_not_become_a_candidate_if_a_majority_hears_from_a_coordinator(b):
    """E2 (a) and thesis §9.6: a server that lost its own links does not depose a healthy coordinator."""
    b.receive(answer("a", coordinator_is_alive=True), answer("c", coordinator_is_alive=True))
    assert b.plays(Role.FOLLOWER)
    assert b.take_sent(Prepare) == []


def test_answers_from_an_earlier_election_round_are_ignored(b):
    b.receive(answer("a", round=0), answer("c", round=0))
    b.turn(DEFAULTS.call_round)
    assert b.plays(Role.FOLLOWER)


def test_server_that_sends_a_pre_vote_yields_to_a_server_of_higher_rank_that_answers(b):
    """E2 (b), the bully algorithm (Garcia-Molina 1982): the highest live rank wins."""
    b.receive(answer("a"), answer("c", rank=3))
    assert b.plays(Role.FOLLOWER)


@pytest.mark.parametrize("changes", [{"rank": 3, "eligible": False}, {"rank": 1}, {"rank": 0}])
def test_server_does_not_yield_to_an_ineligible_server_or_one_of_lower_rank(b, changes):
    b.receive(answer("a"), answer("c", **changes))
    assert b.plays(Role.CANDIDATE)


def test_server_yields_to_a_server_of_equal_rank_with_a_larger_replica_id(b):
    """§2: ties go to the larger replica id."""
    b.receive(answer("a"), answer("c", rank=2))
    assert b.plays(Role.FOLLOWER)
    other = Server("b", VOTERS, rank=2)
    other.turn()
    other.receive(answer("a", rank=2), answer("c"))
    assert other.plays(Role.CANDIDATE)


def test_server_starts_an_election_round_if_a_server_of_lower_rank_sends_a_pre_vote():
    """Garcia-Molina 1982: a live server that is called by a lower one starts a round itself."""
    server = Server("c", VOTERS, rank=3)
    server.turn()
    server.wait(DEFAULTS.call_round + 0.1)
    calls(server)
    server.receive(from_peer("a", PreVote(round=1, rank=1, max_epoch_counter=0)))
    assert calls(server) == ["a", "b"]


def test_pre_vote_from_a_higher_ranked_server_is_answered_without_starting_an_election(b):
    b.wait(DEFAULTS.call_round + 0.1)
    calls(b)
    b.receive(from_peer("c", PreVote(round=1, rank=3, max_epoch_counter=0)))
    assert calls(b) == []
    assert [to for to, _ in b.take_sent(PreVoteReply)] == ["c"]


def test_server_starts_only_one_round_if_a_server_of_lower_rank_sends_many_pre_votes(b):
    """E1: at most once in each round."""
    calls(b)
    for _ in range(5):
        b.receive(from_peer("a", PreVote(round=1, rank=1, max_epoch_counter=0)))
    assert calls(b) == []


def test_server_yields_only_twice_to_a_server_that_never_becomes_coordinator(b):
    """E3 and Omni-Paxos §2 (partial connectivity): the caller yields twice, then becomes a candidate."""
    for number in (1, 2):
        b.receive(answer("a", round=number), answer("c", round=number, rank=3))
        assert b.plays(Role.FOLLOWER), f"round {number}"
        b.wait(DEFAULTS.yield_time + 0.1)
    b.receive(answer("a", round=3), answer("c", round=3, rank=3))
    assert b.plays(Role.CANDIDATE)


def test_server_yields_to_a_higher_rank_again_after_hearing_from_a_coordinator(b):
    b.receive(answer("a"), answer("c", rank=3))
    b.receive(heartbeat("c"))
    b.wait(3.0)
    number = b.take_sent(PreVote)[-1][1].round
    b.receive(answer("a", round=number), answer("c", round=number, rank=3))
    assert b.plays(Role.FOLLOWER)


def test_answer_in_an_election_round_says_whether_the_server_hears_from_a_coordinator(b):
    """E1: live means heard within suspect_min."""
    b.receive(heartbeat("c"))
    b.receive(from_peer("a", PreVote(round=1, rank=1, max_epoch_counter=0)))
    b.wait(DEFAULTS.suspect_min)
    b.receive(from_peer("a", PreVote(round=2, rank=1, max_epoch_counter=0)))
    assert [message.coordinator_is_alive for _, message in b.take_sent(PreVoteReply)] == [True, False]


def test_coordinator_that_sends_nothing_is_suspected_after_a_timeout(b):
    """E1: the timeout is random, and longer for lower ranks."""
    b.receive(heartbeat("c"))
    calls(b)
    b.wait(DEFAULTS.suspect_low - 0.1)
    assert calls(b) == []
    b.wait(DEFAULTS.suspect_high - DEFAULTS.suspect_low + DEFAULTS.suspect_place + 0.2)
    assert calls(b) == ["a", "c"]


def test_broken_link_to_the_coordinator_immediately_triggers_an_election(b):
    """E5: the hint saves the wait for suspect_min."""
    b.receive(heartbeat("c"))
    calls(b)
    b.node.on_disconnected("r-c", b.time.now)
    b.turn()
    assert calls(b) == ["a", "c"]


def test_broken_link_to_a_server_other_than_the_coordinator_does_not_trigger_an_election(b):
    b.receive(heartbeat("c"))
    calls(b)
    b.node.on_disconnected("r-a", b.time.now)
    b.turn()
    assert calls(b) == []


@pytest.mark.parametrize("size", [3, 5])
def test_election_does_not_depend_on_who_notices_the_broken_link_first(size):
    """The highest rank calls while the others still hear the coordinator. They notice the failure 10 ms later."""
    group = ServerGroup(*[f"s{number}" for number in range(1, size + 1)])
    group.pass_time(8.0)
    (former,) = group.coordinators()
    group.cut.add(former)
    for name in sorted(set(group.servers) - {former}, reverse=True):
        group[name].node.on_disconnected(f"r-{former}", group.time.now)
        group[name].turn()
        group.deliver()
        group.time.now += 0.01
    group.pass_time(DEFAULTS.call_round + 0.05)
    assert len(set(group.coordinators()) - {former}) == 1


def test_voter_sends_no_pre_vote_while_the_candidate_copies_its_log(b):
    b.receive(from_peer("c", Prepare(epoch=epoch(1, "c"), commit=0)))
    calls(b)
    for _ in range(10):
        b.receive(from_peer("c", Fetch(epoch=epoch(1, "c"), after=0, upto=1)))
        b.turn(DEFAULTS.yield_time / 2)
    assert calls(b) == []
    b.wait(DEFAULTS.yield_time + 0.1)
    assert calls(b) == ["a", "c"]


def test_server_resuming_from_a_pause_does_not_immediately_start_an_election(b):
    """E6: the time between two iterations does not count, and messages are handled before timers."""
    b.receive(heartbeat("c"))
    calls(b)
    b.turn(60.0)
    assert calls(b) == []
    assert b.node.replica.has_live_coordinator(b.time.now)
    b.wait(1.6)
    assert calls(b) == ["a", "c"], "real silence still counts"


def test_next_epoch_has_a_greater_counter_than_any_answer_in_the_election_round(b):
    """P1: max(max_epoch_counter, promised.counter) + 1."""
    b.receive(answer("a", max_epoch_counter=41), answer("c", max_epoch_counter=7))
    assert b.node.replica.promised == Epoch(42, "r-b")


def test_forged_epoch_counter_is_ignored(b):
    """§4: counters are accepted up to 10^6 above ours."""
    b.receive(answer("a", max_epoch_counter=COUNTER_AHEAD_MAX + 1), answer("c", max_epoch_counter=7))
    assert b.node.replica.promised == Epoch(8, "r-b")


def test_a_server_outside_the_configuration_never_sends_a_pre_vote():
    """E4: a removed server does not disturb the others."""
    server = Server("x", VOTERS, rank=9)
    server.wait(5.0)
    assert calls(server) == []


def test_single_voter_becomes_coordinator_alone():
    server = Server("a", ("a",), Time(), rank=1)
    server.turn()
    server.turn()
    assert server.plays(Role.COORDINATOR)
