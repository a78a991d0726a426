"""Members are read and changed at a server's own port (replication.md §9)."""

import pytest

from coreto.core.consensus.replica import Role
from coreto.core.server.admin_requests import CHANGES_MAX
from coreto.core.settings import DEFAULTS
from coreto.wire.envelope import read_reply
from coreto.wire.log import POSITION_ZERO, Noop, make_batch
from coreto.wire.peer import Append, Forward, StaleEpoch
from coreto.wire.services import TEACHER
from tests.core.consensus.coordinator import Coordinator
from tests.support.machines import ROUTE, Server, entry, epoch, from_peer, request

VOTERS = ("a", "b", "c")


@pytest.fixture
def lead():
    """The coordinator of three; `x` is a learner."""
    made = Coordinator("c", VOTERS)
    made.learn("x")
    return made


def take_replies(server):
    """Return the answers to waiting requests."""
    found, server.replies = server.replies, []
    return [read_reply(reply.body)[1] for reply in found]


# Reading.


def test_list_of_members_contains_voters_learners_and_coordinator(lead):
    answer = lead.change("members", "")
    assert (answer["status"], answer["cluster"], answer["coordinator"]) == ("OK", "c1", "c")
    assert (answer["voters"], answer["learners"]) == (["a", "b", "c"], ["x"])


def test_list_of_members_contains_the_founding_voters_of_the_cluster(lead):
    lead.change("promote", "x")
    lead.settle()
    answer = lead.change("members", "")
    assert answer["genesis"] == [["r-a", "a"], ["r-b", "b"], ["r-c", "c"]]
    assert answer["voters"] == ["a", "b", "c", "x"]


def test_list_of_members_from_a_follower_contains_voters_but_no_learners():
    server = Server("b", VOTERS)
    answer = server.ask(request("members"))
    assert (answer["voters"], answer["learners"], answer["coordinator"]) == (["a", "b", "c"], [], "")


def test_every_answer_contains_the_name_of_the_server_that_sent_it(lead):
    assert lead.change("members", "")["server"] == "c"


@pytest.mark.parametrize("service", ["rank", "list", "heartbeat"])
def test_request_meant_for_the_reference_is_refused_and_the_error_names_the_reference(lead, service):
    answer = lead.ask(request(service, user="s9"))
    assert answer["rule"] == "reference_only"
    assert f"Only the reference offers '{service}'" in answer["description"]


# Changing.


def test_membership_change_is_answered_when_its_entry_is_committed(lead):
    alive, lead.alive = lead.alive, set()
    assert lead.change("promote", "x") == {}
    lead.turn(DEFAULTS.heartbeat)
    assert take_replies(lead) == []
    lead.alive = alive
    lead.turn(DEFAULTS.heartbeat)
    lead.settle()
    lead.turn()
    (answer,) = take_replies(lead)
    assert (answer["status"], answer["voters"]) == ("OK", ["a", "b", "c", "x"])


def test_outcome_of_a_membership_change_is_unknown_if_the_coordinator_steps_down(lead):
    """The next coordinator may commit or replace it."""
    lead.alive = set()
    lead.change("promote", "x")
    lead.receive(from_peer("a", StaleEpoch(promised=epoch(9, "a"))))
    (answer,) = take_replies(lead)
    assert (answer["status"], answer["code"]) == ("erro", "unknown")


def test_membership_change_is_not_confirmed_if_its_log_entry_was_replaced(lead):
    """An entry with the same index in another epoch is a different entry."""
    lead.alive = set()
    lead.change("promote", "x")
    log = lead.node.log
    before = log.position_at(log.last.index - 1)
    other = make_batch(log.last.index, epoch(9, "a"), [entry(Noop(), 99)], log.chain_at(before.index))
    lead.receive(
        from_peer(
            "a",
            Append(epoch=epoch(9, "a"), prev=before, batches=(other,), commit=other.last, published=0, seq=1),
        )
    )
    assert [answer["code"] for answer in take_replies(lead)] == ["unknown"]


def test_membership_change_sent_to_a_follower_is_refused_with_the_coordinators_name():
    server = Server("b", VOTERS)
    heartbeat = Append(epoch=epoch(1, "c"), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    server.receive(from_peer("c", heartbeat))
    answer = server.ask(request("promote", name="x"))
    assert (answer["code"], answer["rule"]) == ("bad_request", "not_coordinator")
    assert "'c'" in answer["description"]


@pytest.mark.parametrize("service", ["promote", "remove"])
def test_only_the_teacher_can_change_members_through_the_broker(lead, service):
    """Users of the chat must not remove voters."""
    answers = {}
    for source in ("192.168.0.23", TEACHER):
        lead.work(-1, request(service, name="b"), source=source)
        answers[source] = [answer.data.get("rule") for answer in lead.answers()]
    assert answers["192.168.0.23"] == ["teacher_only"]
    assert "teacher_only" not in answers[TEACHER]


def test_follower_without_a_coordinator_refuses_a_membership_change():
    follower = Server("a", VOTERS, rank=1)
    follower.turn()
    follower.work(-1, request("remove", name="b"), source=TEACHER)
    assert [answer.code for answer in follower.answers()] == ["no_coordinator"]


def test_list_of_members_can_be_read_through_the_broker(lead):
    lead.work(-1, request("members"))
    ((_, code, _, data),) = lead.answers()
    assert (code, data["voters"]) == ("ok", ["a", "b", "c"])


def test_number_of_waiting_membership_changes_is_limited(lead):
    lead.alive = set()
    for _ in range(CHANGES_MAX):
        assert lead.change("promote", "x") == {}
    assert lead.change("promote", "x")["rule"] == "overloaded"


@pytest.mark.parametrize("data", [{}, {"name": 7}, {"name": ""}])
def test_membership_change_without_a_valid_name_is_refused(lead, data):
    answer = lead.ask(request("remove", **data))
    assert (answer["status"], answer["code"]) == ("erro", "bad_request")
    assert answer["description"]
    assert lead.plays(Role.COORDINATOR)


# The lag of followers.


def test_status_of_the_coordinator_contains_the_lag_and_last_answer_of_each_voter(lead):
    lead.change("promote", "x")
    copies = {name: (behind, silent) for name, behind, silent in lead.ask(request("status"))["copies"]}
    assert copies["a"][0] == 1
    assert copies["a"][1] == pytest.approx(0.0)
    assert "c" not in copies


def test_status_of_an_isolated_server_says_that_it_has_no_quorum():
    server = Server("b", VOTERS, rank=2)
    server.turn()
    assert server.ask(request("status"))["no_quorum"] is False
    server.wait(6)
    assert server.ask(request("status"))["no_quorum"] is True


# The clock.


def set_clock(server, *, trusted, source="10.0.0.7", **data):
    """Set the clock at the server's own port; return the answer, and the change of the clock."""
    now = server.time.now
    before = server.node.clock.read(now)
    server.node.on_request(ROUTE, request("clock", **data), now, trusted=trusted, source=source)
    server.end_turn()
    return take_replies(server)[-1], round(server.node.clock.read(now) - before)


def test_without_the_cluster_key_only_the_teacher_can_set_a_clock(lead):
    """Messages get the time of their coordinator's clock."""
    for change in ({"adjust": 1.0}, {"time": 0.0}):
        answer, moved = set_clock(lead, trusted=False, **change)
        assert (answer["code"], answer["rule"], moved) == ("refused", "clock_needs_key", 0)
    assert set_clock(lead, trusted=False, source=TEACHER, adjust=500.0)[1] == 500


def test_sender_with_the_cluster_key_can_set_a_clock_to_any_time(lead):
    answer, moved = set_clock(lead, trusted=True, adjust=-86_400.0)
    assert (answer["status"], moved) == ("OK", -86_400)


def test_follower_forwards_a_teachers_membership_change_without_the_key():
    follower = Server("b", VOTERS)
    append = Append(epoch=epoch(1, "c"), prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    follower.receive(from_peer("c", append))
    change = request("promote", name="x", level="linear")
    follower.node.on_request(ROUTE, change, follower.time.now, trusted=False, source=TEACHER)
    follower.turn()
    assert ([to for to, _forward in follower.take_sent(Forward)], take_replies(follower)) == (["c"], [])
