"""Voters are changed one at a time, on request or automatically (replication.md §9, M1 to M5)."""

import msgspec
import pytest

from coreto.core.consensus.handover import LAG_MAX
from coreto.core.consensus.membership import AUTOMATIC_VOTERS_MAX, MISSING_AFTER, REPLACE_AFTER
from coreto.core.consensus.replica import Role
from coreto.core.settings import DEFAULTS
from coreto.journal.events import MembersChanged, VoterMissing
from coreto.wire.log import Config, Voter
from coreto.wire.peer import Append, AppendAccepted, HandoverRequest, PreVote, PreVoteReply, TimeoutNow
from tests.core.consensus.coordinator import Coordinator
from tests.core.server.chat_server import ChatServer
from tests.support.machines import Server, acknowledge, become_candidate, establish, from_peer, promise, request

VOTERS = ("a", "b", "c")


@pytest.fixture
def lead():
    """The coordinator of three; the other two are alive."""
    return Coordinator("c", VOTERS)


def ask(server, service, name):
    return server.ask(request(service, name=name))


# On request.


def test_learner_becomes_a_voter_when_the_membership_change_is_committed(lead):
    lead.learn("x")
    lead.alive = {"a", "b"}
    assert lead.change("promote", "x") == {}, "no answer before the commit"
    assert lead.names == ["a", "b", "c", "x"]
    lead.settle()
    assert [event.voters for event in lead.events if isinstance(event, MembersChanged)] == [["a", "b", "c", "x"]]


def test_promoted_learner_keeps_its_address(lead):
    lead.learn("x")
    lead.change("promote", "x")
    assert lead.config.voters[-1] == Voter("r-x", "x", "at x")


def test_new_voter_counts_towards_the_majority_as_soon_as_its_entry_is_logged(lead):
    """The configuration applies before its commit: the coordinator needs two of the three other voters."""
    lead.learn("x")
    lead.alive = {"a"}
    lead.change("promote", "x")
    lead.settle()
    assert lead.node.replica.commit_index == lead.node.log.last.index - 1
    lead.alive = {"a", "x"}
    lead.turn(DEFAULTS.heartbeat)
    lead.settle()
    assert lead.node.replica.commit_index == lead.node.log.last.index


def test_removed_voter_no_longer_counts_towards_the_majority():
    lead = Coordinator("d", ("a", "b", "c", "d"))
    lead.pass_time(0.1)
    lead.change("remove", "a")
    lead.alive = {"a", "b"}
    lead.turn(DEFAULTS.spare_delay)
    lead.settle()
    assert lead.names == ["b", "c", "d"]
    assert lead.node.replica.commit_index == lead.node.log.last.index, "b and itself are two of three"


def test_removed_voter_gets_no_more_entries(lead):
    lead.change("remove", "a")
    lead.settle()
    lead.turn(DEFAULTS.heartbeat)
    assert [to for to, _ in lead.take_sent(Append)] == ["b"]


def test_repeated_promotion_or_removal_succeeds_immediately(lead):
    lead.learn("x")
    lead.change("promote", "x")
    lead.settle()
    last = lead.node.log.last.index
    assert lead.change("promote", "x")["status"] == "OK"
    assert lead.change("remove", "nobody")["status"] == "OK"
    assert lead.node.log.last.index == last


@pytest.mark.parametrize("service", ["promote", "remove"])
def test_repeated_request_to_change_members_is_answered_after_the_commit(lead, service):
    lead.learn("x")
    name = "x" if service == "promote" else "a"
    alive, lead.alive = lead.alive, set()
    assert lead.change(service, name) == {}
    assert lead.change(service, name) == {}
    lead.alive = alive
    lead.turn(DEFAULTS.heartbeat)
    lead.settle()
    lead.turn()
    assert len(lead.replies) == 2


def test_unknown_server_is_not_promoted(lead):
    assert lead.change("promote", "x")["rule"] == "learner_unknown"


def test_a_learner_that_is_far_behind_is_not_promoted(lead):
    lead.write(LAG_MAX + 1)
    lead.lag("x")
    answer = lead.change("promote", "x")
    assert (answer["rule"], answer["code"]) == ("learner_behind", "bad_request")
    assert str(lead.node.log.last.index) in answer["description"]


def test_a_learner_that_never_answered_is_not_promoted(lead):
    """Even if the log is short, the learner would be one more dead voter."""
    lead.lag("x")
    assert lead.change("promote", "x")["rule"] == "learner_behind"


def test_learner_with_a_replaced_disk_is_promoted_with_its_new_replica_id(lead):
    """The old replica is still on the coordinator's list, but it will never answer again."""
    lead.learn("x")
    lead.alive.remove("x")
    lead.pass_time(2 * DEFAULTS.heartbeat)
    lead.learn("x2", name="x")
    lead.change("promote", "x")
    assert lead.replicas == ["a", "b", "c", "x2"]


def test_learner_that_no_longer_answers_is_not_promoted(lead):
    lead.learn("x")
    lead.alive.remove("x")
    lead.pass_time(DEFAULTS.quorum_timeout + 0.2)
    assert lead.change("promote", "x")["rule"] == "learner_unknown"


def test_voter_is_not_removed_if_the_others_have_no_live_majority(lead):
    lead.alive = {"a"}
    lead.pass_time(DEFAULTS.quorum_timeout + 0.2)
    assert lead.change("remove", "a")["rule"] == "too_few_left"
    assert lead.names == list(VOTERS)


def test_new_coordinator_refuses_a_removal_if_the_majority_would_depend_on_a_silent_voter():
    server = Server("c", VOTERS)
    establish(server, "a")
    assert ask(server, "remove", "a")["rule"] == "too_few_left"
    assert ask(server, "remove", "b") == {}, "proposed, and answered after the commit"


def test_promoting_an_existing_voter_succeeds_only_if_it_has_answered_the_new_coordinator():
    server = Server("c", VOTERS)
    establish(server, "a")
    assert ask(server, "promote", "a")["status"] == "OK"
    assert ask(server, "promote", "b").get("rule") == "learner_unknown"


def test_coordinator_reports_how_long_each_voter_and_learner_has_been_silent(lead):
    lead.learn("x")
    lead.alive = {"a", "b"}
    lead.pass_time(0.5)
    *voters, learner = lead.ask(request("status"))["silences"]
    assert max(voters) < 0.25 < 0.45 < learner


def test_a_dead_voter_may_be_removed(lead):
    lead.alive = {"a"}
    lead.pass_time(DEFAULTS.quorum_timeout + 0.2)
    lead.change("remove", "b")
    assert lead.names == ["a", "c"]


def test_the_last_voter_is_not_removed():
    assert ChatServer().send("remove", name="a")["rule"] == "too_few_left"


def test_last_voter_can_be_removed_after_a_learner_is_promoted():
    lead = Coordinator("a", ("a", "b"))
    lead.change("remove", "b")
    lead.settle()
    lead.learn("b")
    answer = lead.change("remove", "a")
    assert answer["rule"] == "promote_first"
    assert "promote a learner first" in answer["description"]
    lead.change("promote", "b")
    lead.settle()
    lead.change("remove", "a")
    assert lead.names == ["b"]


@pytest.mark.parametrize(("service", "name"), [("promote", "y"), ("remove", "b")])
def test_no_membership_change_begins_while_another_is_uncommitted(lead, service, name):
    """M2."""
    lead.learn("x")
    lead.learn("y")
    lead.alive = set()
    lead.change("promote", "x")
    assert lead.change(service, name)["rule"] == "change_under_way"
    assert lead.names == ["a", "b", "c", "x"]


def test_new_coordinator_does_not_change_members_before_an_entry_of_its_epoch_is_committed():
    """M2, with the correction of 2015."""
    server = Server("c", VOTERS)
    become_candidate(server, "a")
    server.receive(promise(server, "a"), promise(server, "b"))
    assert server.plays(Role.ESTABLISHING)
    assert ask(server, "remove", "a")["rule"] == "change_under_way"
    acknowledge(server, "a", "b")
    assert server.plays(Role.COORDINATOR)
    assert ask(server, "remove", "a") == {}


# The coordinator itself.


def test_removed_coordinator_hands_over_after_its_removal_is_committed(lead):
    """C4: the others need not wait until they suspect it."""
    alive, lead.alive = lead.alive, set()
    lead.change("remove", "c")
    assert lead.plays(Role.COORDINATOR)
    lead.alive = alive
    lead.turn(DEFAULTS.heartbeat)
    lead.settle()
    assert lead.plays(Role.FOLLOWER)
    ((to, _),) = lead.take_sent(TimeoutNow)
    assert to in "ab"


def test_removed_coordinator_hands_over_to_the_voter_with_the_longest_log():
    lead = Coordinator("f", "abcdef")
    lead.alive = {"b", "c", "d"}
    lead.change("remove", "f")
    lead.turn(DEFAULTS.spare_delay)
    lead.settle()
    ((to, _),) = lead.take_sent(TimeoutNow)
    assert to in "bcd"


def test_removed_coordinator_does_not_count_towards_the_majority(lead):
    lead.alive = {"b"}
    lead.change("remove", "c")
    lead.settle()
    assert lead.node.replica.commit_index == lead.node.log.last.index - 1
    assert lead.plays(Role.COORDINATOR)


def test_coordinator_answers_the_request_that_removed_it(lead):
    lead.change("remove", "c")
    lead.settle()
    lead.turn()
    assert len(lead.replies) == 1


def test_a_removed_coordinator_does_not_call_an_election(lead):
    lead.change("remove", "c")
    lead.settle()
    promised = lead.node.replica.promised
    lead.wait(5.0)
    assert (lead.plays(Role.FOLLOWER), lead.node.replica.promised) == (True, promised)


def test_removed_coordinator_cannot_be_elected(lead):
    lead.change("remove", "c")
    lead.settle()
    lead.receive(from_peer("a", PreVote(round=1, rank=1, max_epoch_counter=0)))
    assert [message.eligible for _, message in lead.take_sent(PreVoteReply)] == [False]


# Automatic changes.


def test_voter_with_a_new_disk_replaces_its_old_replica(lead):
    """M5: the old replica is removed first, and the new one added after the commit."""
    lead.alive.discard("a")
    lead.pass_time(DEFAULTS.quorum_timeout + 0.2)
    lead.alive.discard("b")
    lead.learn("a2", name="a")
    lead.pass_time(0.1)
    assert lead.replicas == ["b", "c"]
    lead.alive.add("b")
    lead.pass_time(0.3)
    assert lead.replicas == ["b", "c", "a2"]
    assert lead.names == ["b", "c", "a"]


def test_coordinator_keeps_its_majority_if_a_replacement_replica_goes_silent_midway(lead):
    lead.alive.discard("a")
    lead.pass_time(DEFAULTS.quorum_timeout + 0.2)
    lead.lag("a2", name="a")
    lead.alive = set()
    lead.receive(
        from_peer("a2", AppendAccepted(epoch=lead.node.replica.epoch, match=lead.node.log.last.index, seq=10**6))
    )
    lead.pass_time(0.1)
    assert lead.replicas == ["b", "c"]
    lead.alive = {"b"}
    lead.pass_time(2 * DEFAULTS.quorum_timeout)
    assert lead.replicas == ["b", "c", "a2"]
    assert (lead.node.replica.role, lead.node.replica.commit_index) == (Role.COORDINATOR, lead.node.log.last.index)


def test_coordinator_does_not_hand_over_in_the_middle_of_a_replacement(lead):
    lead.alive.discard("a")
    lead.pass_time(DEFAULTS.min_tenure + 1)
    lead.alive.discard("b")
    lead.learn("a2", name="a")
    lead.pass_time(0.1)
    assert lead.replicas == ["b", "c"]
    lead.receive(from_peer("b", HandoverRequest(epoch=lead.node.replica.epoch, last=lead.node.log.last)))
    assert lead.node.replica.accepts_commands


def test_old_replica_left_over_from_an_unfinished_replacement_is_removed(lead):
    lead.alive.discard("a")
    lead.learn("a2", name="a")
    lead.node.replica.propose_config(lead.time.now, Config((*lead.config.voters, Voter("r-a2", "a", "at a2"))))
    lead.pass_time(0.5)
    assert lead.replicas == ["b", "c", "a2"]


def test_live_voter_is_not_replaced(lead):
    lead.learn("a2", name="a")
    lead.pass_time(1.0)
    assert lead.replicas == list(VOTERS)


def test_newcomer_that_has_not_copied_the_log_does_not_replace_a_voter(lead):
    lead.alive.discard("a")
    lead.pass_time(DEFAULTS.quorum_timeout + 0.2)
    lead.lag("a2", name="a")
    lead.pass_time(DEFAULTS.quorum_timeout + 0.2)
    assert lead.replicas == list(VOTERS)


def test_full_cluster_does_not_promote_learners_automatically(lead):
    """M1: ten laptops may join and leave without an effect on the quorum."""
    for name in "uvwxyz":
        lead.learn(name)
    lead.pass_time(1.0)
    assert lead.replicas == list(VOTERS)


def test_new_learner_is_promoted_automatically_after_a_voter_is_removed(lead):
    lead.change("remove", "a")
    lead.settle()
    lead.learn("x")
    lead.pass_time(0.3)
    assert lead.replicas == ["b", "c", "x"]


def test_demoted_voter_is_not_promoted_automatically(lead):
    lead.change("remove", "a")
    lead.settle()
    lead.learn("a")
    lead.pass_time(1.0)
    assert (lead.replicas, lead.learners) == (["b", "c"], {"a"})


def test_demoted_voter_can_be_promoted_by_command(lead):
    lead.change("remove", "a")
    lead.settle()
    lead.learn("a")
    lead.change("promote", "a")
    lead.pass_time(1.0)
    assert lead.replicas == ["b", "c", "a"]


def test_coordinator_does_not_add_a_sixth_voter_automatically():
    lead = Coordinator("g", "abcdefg")
    for name in "ab":
        lead.change("remove", name)
        lead.settle()
    lead.learn("x")
    lead.pass_time(1.0)
    assert len(lead.replicas) == AUTOMATIC_VOTERS_MAX


def test_voter_that_has_been_down_for_a_long_time_is_replaced_by_a_learner(lead):
    """M3."""
    lead.alive.discard("a")
    lead.learn("x")
    lead.pass_time(2.0)
    lead.sleep(REPLACE_AFTER - 10.0)
    assert lead.replicas == list(VOTERS)
    lead.sleep(10.0)
    lead.learn("x")
    lead.pass_time(1.0)
    assert lead.replicas == ["b", "c", "x"]


@pytest.fixture
def lesson():
    """The coordinator of a cluster on one machine, in which only the teacher decides who votes."""
    return Coordinator("c", VOTERS, msgspec.structs.replace(DEFAULTS, votes_by_hand=True))


def test_dead_voter_is_not_replaced_if_only_the_teacher_may_change_voters(lesson):
    lesson.change("remove", "b")
    lesson.learn("x")
    lesson.alive.discard("a")
    lesson.sleep(REPLACE_AFTER)
    lesson.learn("x")
    lesson.pass_time(1.0)
    assert "x" not in lesson.replicas


def test_promoting_a_learner_with_a_dead_voters_name_replaces_that_voter(lesson):
    lesson.alive.discard("a")
    lesson.pass_time(DEFAULTS.quorum_timeout + 0.2)
    assert lesson.change("promote", "a")["rule"] == "learner_unknown"
    lesson.learn("a2", name="a", address="tcp://lab-07:5610")
    lesson.pass_time(1.0)
    assert lesson.replicas == ["a", "b", "c"]
    lesson.change("promote", "a")
    assert lesson.change("remove", "a")["rule"] == "change_under_way"
    lesson.pass_time(1.0)
    assert lesson.replicas == ["b", "c", "a2"]


@pytest.mark.parametrize(("address", "votes"), [("at a2", True), ("tcp://lab-07:5610", False)])
def test_new_server_replaces_a_voter_of_the_same_name_only_if_it_runs_on_the_same_machine(lesson, address, votes):
    lesson.alive.discard("a")
    lesson.pass_time(DEFAULTS.quorum_timeout + 0.2)
    lesson.learn("a2", name="a", address=address)
    lesson.pass_time(1.0)
    assert ("a2" in lesson.replicas) == votes


def missing(lead):
    return [(event.voter, event.answering) for event in lead.events if isinstance(event, VoterMissing)]


def test_voter_that_does_not_answer_for_a_minute_is_reported_once_as_missing(lead):
    lead.alive.remove("a")
    lead.pass_time(MISSING_AFTER - 1)
    assert missing(lead) == []
    lead.pass_time(MISSING_AFTER)
    assert missing(lead) == [("a", 2)]
    lead.alive.add("a")
    lead.pass_time(1)
    lead.alive.remove("a")
    lead.pass_time(MISSING_AFTER + 1)
    assert missing(lead) == [("a", 2), ("a", 2)]


def test_coordinator_that_was_suspended_does_not_report_missing_voters(lead):
    lead.sleep(10 * MISSING_AFTER)
    assert missing(lead) == []


def test_dead_voter_stays_a_voter_if_there_is_no_learner(lead):
    lead.alive.discard("a")
    lead.pass_time(2.0)
    lead.sleep(REPLACE_AFTER + 10.0)
    assert lead.replicas == list(VOTERS)


def test_replaced_voter_that_is_promoted_again_stays_a_voter(lead):
    lead.alive.discard("a")
    lead.pass_time(2.0)
    lead.sleep(REPLACE_AFTER)
    lead.learn("x")
    lead.pass_time(1.0)
    assert lead.replicas == ["b", "c", "x"]
    lead.learn("a")
    lead.change("promote", "a")
    lead.pass_time(1.0)
    assert lead.replicas == ["b", "c", "x", "a"]
