"""A coordinator sends the log to learners, which never count (replication.md §9, M1 and M5)."""

import pytest

from coreto.core.consensus.joining import JOIN_RETRY_INTERVAL
from coreto.core.consensus.membership import LEARNER_TIMEOUT, LEARNERS_MAX, NAME_GRACE
from coreto.core.consensus.replica import Role
from coreto.core.effects import Connect
from coreto.core.settings import DEFAULTS
from coreto.wire.log import POSITION_ZERO
from coreto.wire.peer import Append, AppendAccepted, AppendRejected, Hello, Join, JoinRedirect, JoinRefused
from tests.core.consensus.coordinator import Coordinator
from tests.support.machines import Server, epoch, from_peer

VOTERS = ("a", "b", "c")


@pytest.fixture
def lead():
    """The coordinator of three; the other two are alive."""
    return Coordinator("c", VOTERS)


def connected(server):
    return [(effect.replica, effect.name, effect.address) for effect in server.others if isinstance(effect, Connect)]


def append():
    message = Append(epoch=epoch(1, "c"), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    return from_peer("c", message)


# Copying.


def test_coordinator_connects_to_a_newcomer_and_sends_it_the_whole_log(lead):
    lead.write(3)
    lead.join("x")
    lead.turn()
    assert ("r-x", "x", "at x") in connected(lead)
    sent = [message for to, message in lead.take_sent(Append) if to == "x"][-1]
    lead.receive(from_peer("x", AppendRejected(epoch=sent.epoch, hint=0, seq=sent.seq)))
    lead.turn(DEFAULTS.spare_delay)
    batches = [batch for to, message in lead.take_sent(Append) if to == "x" for batch in message.batches]
    assert (batches[0].first, batches[-1].last) == (1, lead.node.log.last.index)


def test_join_request_corrects_the_address_given_by_a_delayed_hello(lead):
    lead.join("x")
    lead.receive(from_peer("x", Hello(promised=epoch(0), last=0, nonce=5, name="x", address="earlier")))
    assert connected(lead)[-1] == ("r-x", "x", "earlier")
    lead.join("x")
    assert connected(lead)[-1] == ("r-x", "x", "at x")


def test_learners_do_not_count_towards_a_commit(lead):
    """However many learners there are: three of five voters must have the entry."""
    lead.learn("x")
    lead.learn("y")
    lead.alive = {"x", "y"}
    before = lead.node.replica.commit_index
    lead.write(1)
    assert lead.node.replica.commit_index == before


def test_learners_do_not_count_towards_the_coordinators_quorum(lead):
    lead.learn("x")
    lead.learn("y")
    lead.alive = {"x", "y"}
    lead.pass_time(DEFAULTS.quorum_timeout + 0.2)
    assert lead.plays(Role.FOLLOWER)


def test_learner_that_does_not_answer_does_not_delay_commits(lead):
    lead.lag("x")
    lead.write(3)
    assert lead.node.replica.commit_index == lead.node.log.last.index


def test_ack_of_an_unknown_server_is_ignored(lead):
    lead.alive = set()
    before = lead.node.replica.commit_index
    lead.write(1)
    strangers = (AppendAccepted(epoch=lead.node.replica.epoch, match=10, seq=10**6) for _ in range(2))
    lead.receive(*(from_peer(name, ack) for name, ack in zip("xy", strangers, strict=True)))
    assert lead.node.replica.commit_index == before


def test_coordinator_connects_to_the_new_address_of_a_learner(lead):
    lead.join("x")
    lead.join("x", address="elsewhere")
    assert connected(lead)[-2:] == [("r-x", "x", "at x"), ("r-x", "x", "elsewhere")]


def test_repeated_join_request_does_not_add_a_second_learner(lead):
    lead.join("x")
    lead.join("x")
    assert lead.learners == {"x"}


def test_learner_that_stops_sending_is_removed(lead):
    lead.learn("x")
    lead.alive.discard("x")
    lead.pass_time(LEARNER_TIMEOUT - 0.2)
    assert lead.learners == {"x"}
    lead.pass_time(0.4)
    assert lead.learners == set()
    lead.take_sent(Append)
    lead.pass_time(DEFAULTS.heartbeat)
    assert "x" not in [to for to, _ in lead.take_sent(Append)]


def test_learner_that_keeps_sending_is_not_removed(lead):
    lead.learn("x")
    lead.pass_time(LEARNER_TIMEOUT + 1.0)
    assert lead.learners == {"x"}


def test_number_of_learners_is_limited(lead):
    for number in range(LEARNERS_MAX + 1):
        lead.join(f"x{number}")
    assert len(lead.learners) == LEARNERS_MAX
    assert f"x{LEARNERS_MAX}" not in lead.learners


def test_new_learner_is_accepted_after_unresponsive_learners_are_removed(lead):
    for number in range(LEARNERS_MAX):
        lead.join(f"x{number}")
    lead.pass_time(LEARNER_TIMEOUT + 0.2)
    lead.join("y")
    assert lead.learners == {"y"}


def test_all_learners_are_removed_when_the_coordinator_steps_down(lead):
    lead.join("x")
    lead.alive = set()
    lead.pass_time(DEFAULTS.quorum_timeout + 0.2)
    assert lead.learners == set()


def test_join_request_from_a_voter_is_ignored(lead):
    lead.join("a")
    assert lead.learners == set()


# Names.


def test_newcomer_with_the_name_of_a_live_voter_is_refused_only_after_a_wait(lead):
    """M5: answers that the dead server sent earlier may still arrive."""
    lead.learn("x", name="a")
    lead.pass_time(NAME_GRACE - 0.2)
    lead.join("x", name="a")
    assert (lead.refused(), lead.learners) == ([], {"x"})
    lead.pass_time(0.5)
    lead.join("x", name="a")
    assert (lead.refused(), lead.learners) == ([("x", "name_taken")], set())


def test_second_learner_with_the_same_name_is_refused_after_a_wait(lead):
    lead.learn("x", name="n")
    lead.pass_time(0.5)
    lead.learn("y", name="n")
    lead.pass_time(NAME_GRACE + 0.2)
    for learner in ("x", "y", "x"):
        lead.join(learner, name="n")
    assert (lead.refused(), lead.learners) == ([("y", "name_taken")], {"x"})


def test_a_learner_that_lost_its_disk_keeps_its_name(lead):
    lead.learn("x", name="n")
    lead.pass_time(0.5)
    lead.learn("y", name="n")
    lead.pass_time(NAME_GRACE + 0.2)
    lead.join("y", name="n")
    assert lead.refused() == []


@pytest.mark.parametrize(("has_stopped_too", "is_replaced"), [(False, True), (True, False)])
def test_voter_that_lost_its_disk_is_replaced_only_while_a_majority_is_alive(lead, has_stopped_too, is_replaced):
    lead.alive.discard("a")
    lead.pass_time(DEFAULTS.quorum_timeout / 2)
    if has_stopped_too:
        lead.alive.discard("b")
    lead.pass_time(0.1)
    lead.learn("x", name="a")
    lead.pass_time(2 * DEFAULTS.quorum_timeout)
    assert ("r-a" not in lead.node.log.voters) == is_replaced


def test_newcomer_with_the_name_of_the_coordinator_is_refused_immediately(lead):
    lead.join("x", name="c")
    assert (lead.refused(), lead.learners) == ([("x", "name_taken")], set())


def test_newcomer_may_have_the_name_of_a_dead_voter(lead):
    lead.alive.discard("a")
    lead.pass_time(1.0)
    lead.lag("x", name="a")
    for _ in range(2):
        lead.pass_time(NAME_GRACE - 1.0)
        lead.join("x", name="a")
    assert (lead.refused(), lead.learners) == ([], {"x"})


def test_refused_newcomers_do_not_use_up_learner_slots(lead):
    for number in range(LEARNERS_MAX):
        lead.join(f"x{number}", name="c")
    lead.pass_time(2 * (NAME_GRACE + LEARNER_TIMEOUT))
    lead.join("y")
    assert lead.learners == {"y"}


# Redirections.


def test_follower_answers_a_join_request_with_the_address_of_the_coordinator():
    server = Server("b", VOTERS, look_up=True)
    server.node.on_list([{"name": "c", "address": "at c"}], server.time.now)
    server.receive(append())
    server.receive(from_peer("x", Join(name="x", address="at x")))
    ((to, message),) = server.take_sent(JoinRedirect)
    assert (to, message.replica, message.name, message.address) == ("x", "r-c", "c", "at c")
    assert ("r-x", "x", "at x") in connected(server)


def test_follower_without_a_coordinator_does_not_answer_a_join_request():
    server = Server("b", VOTERS)
    server.receive(append())
    server.wait(DEFAULTS.suspect_min)
    server.receive(from_peer("x", Join(name="x", address="at x")))
    assert (server.take_sent(JoinRedirect), server.take_sent(JoinRefused)) == ([], [])


def test_server_with_no_reachable_voters_asks_a_server_from_the_reference_list_to_join():
    server = Server("x", VOTERS, look_up=True)
    server.node.on_list([{"replica": "r-n", "name": "n", "address": "at n"}], server.time.now)
    server.turn(JOIN_RETRY_INTERVAL)
    assert "n" in [to for to, _message in server.take_sent(Join)]
    assert ("r-n", "n", "at n") in connected(server), "without a connection, the request never arrives"


def test_server_that_keeps_its_log_in_nats_cannot_join_a_disk_based_cluster(lead):
    lead.receive(from_peer("x", Join(name="x", address="at x", is_streamed=True)))
    assert (lead.refused(), lead.learners) == ([("x", "log_on_disk")], set())


def test_late_append_rejection_from_a_dropped_learner_is_ignored(lead):
    lead.learn("x")
    lead.alive.remove("x")
    lead.sleep(LEARNER_TIMEOUT)
    lead.receive(from_peer("x", AppendRejected(epoch=lead.node.replica.epoch, hint=0, seq=1)))
    lead.turn(DEFAULTS.heartbeat)
    assert ({to for to, _message in lead.take_sent(Append)}, lead.learners) == ({"a", "b"}, set())
