"""The broker sends copies of a request, and gives the client one answer (replication.md §7, "Copies")."""

import pytest

from coreto.core.broker.dispatch import ROUTES_MAX
from coreto.core.settings import DEFAULTS
from coreto.wire.services import MEMBERSHIP_CHANGES
from tests.core.broker.dispatching import READ, WRITE, Broker, opened_broker
from tests.support.machines import request


@pytest.fixture
def broker():
    return opened_broker("a", "b", "c")


DEFINITE = ["no_quorum", "no_coordinator", "overloaded"]


@pytest.mark.parametrize("code", ["ok", "refused"])
def test_client_gets_the_first_definite_answer(broker, code):
    broker.request(WRITE)
    broker.answer("a", 1, code, 9)
    assert broker.take_reply_codes() == [("x", code)]


def test_answer_that_arrives_after_the_first_definite_one_is_ignored(broker):
    broker.request(WRITE)
    broker.answer("a", 1, "ok", 9)
    broker.answer("a", 1, "ok", 9)
    broker.answer("b", 1, "no_quorum")
    assert broker.take_reply_codes() == [("x", "ok")]


@pytest.mark.parametrize("code", ["no_quorum", "no_coordinator", "unknown"])
def test_request_refused_for_lack_of_a_coordinator_is_sent_to_another_server(broker, code):
    broker.request(WRITE)
    broker.copies()
    broker.answer("a", 1, code)
    assert len(broker.copies()) == 1
    assert broker.take_reply_codes() == []


def test_broker_ignores_duplicate_refusals_of_one_forwarding_attempt():
    """The only remaining server refused the first copy, and has received the second one."""
    broker = opened_broker("a")
    broker.request(WRITE)
    for copy in range(1, DEFAULTS.copies_max + 1):
        broker.answer("a", 1, "no_quorum", copy=min(copy, DEFAULTS.copies_max - 1))
        broker.answer("a", 1, "no_quorum", copy=1)
    assert len(broker.copies()) == DEFAULTS.copies_max
    assert broker.take_reply_codes() == []
    broker.answer("a", 1, "ok", 9)
    assert broker.take_reply_codes() == [("x", "ok")]


def test_request_refused_because_of_overload_is_not_sent_to_another_server(broker):
    broker.request(WRITE)
    broker.copies()
    broker.answer("a", 1, "overloaded")
    assert broker.copies() == []
    assert broker.take_reply_codes() == [("x", "overloaded")]


def test_request_is_sent_to_another_server_as_soon_as_the_link_to_the_first_breaks(broker):
    broker.request(WRITE)
    broker.copies()
    broker.broken("a")
    ((link, number),) = broker.copies()
    assert link in ("b", "c")
    assert number == 1


def test_request_is_sent_to_another_server_if_the_first_sends_no_heartbeats(broker):
    broker.request(WRITE)
    broker.copies()
    broker.wait(DEFAULTS.broker_silent + 0.2, "b")
    assert broker.copies() == [("b", 1)]


def test_requests_sent_before_a_server_reconnected_count_as_lost(broker):
    broker.request(WRITE)
    broker.copies()
    broker.ready("a", leads=True, incarnation=2, link="a again")
    assert broker.copies() == [("a again", 1)]


def test_unanswered_request_is_sent_to_another_server_after_a_while(broker):
    """Copies are sent 1.5 s and 3 s after the first one, at most 3 in total."""
    broker.request(WRITE)
    moments = []
    for _ in range(44):
        moments += [round(broker.now - 10.0, 1)] * len(broker.copies())
        broker.wait(0.1, "a", "b", "c")
    assert moments == pytest.approx([0.0, 1.5, 3.0], abs=0.15)


def test_at_most_three_copies_of_a_request_are_sent(broker):
    broker.request(WRITE)
    for link in ("a", "b", "c", "a", "b"):
        broker.answer(link, 1, "unknown")
        broker.ready("a", leads=True)
    assert len(broker.copies()) <= DEFAULTS.copies_max


def test_broker_does_not_resend_a_request_shortly_before_its_deadline(broker):
    broker.request(WRITE)
    broker.copies()
    broker.wait(DEFAULTS.broker_budget - DEFAULTS.copy_left_min + 0.1, "a", "b", "c")
    sent = len(broker.copies())
    broker.answer("a", 1, "unknown")
    broker.broken("a")
    assert (sent, broker.copies()) == (2, [])


def test_every_copy_of_a_request_states_the_remaining_time(broker):
    broker.request(WRITE)
    assert broker.work["a"][0].left_ms == 4500
    broker.wait(1.5, "a", "b")
    broker.answer("a", 1, "unknown")
    assert [item.left_ms for items in broker.work.values() for item in items][-1] <= 3000


def test_client_gets_success_if_one_copy_succeeds_and_another_is_refused(broker):
    """Scenario S29: copy A is refused while copy B commits; the client gets the success."""
    broker.request(WRITE)
    broker.wait(1.6, "a", "b", "c")
    assert len(broker.copies()) == 2
    broker.answer("a", 1, "no_quorum")
    assert broker.take_reply_codes() == []
    broker.answer("a", 1, "ok", 9)
    assert broker.take_reply_codes() == [("x", "ok")]


def test_outcome_is_unknown_if_one_copy_of_a_request_is_lost_and_another_is_refused(broker):
    """Scenario S29: the client never gets a definite failure."""
    broker.request(WRITE)
    broker.broken("a")
    broker.answer(broker.copies()[-1][0], 1, "overloaded")
    assert broker.take_reply_codes() == []
    broker.wait(5.0, "b", "c")
    assert broker.take_reply_codes() == [("x", "unknown")]


def test_client_gets_the_refusal_if_every_copy_is_refused(broker):
    broker.request(WRITE)
    for _ in range(DEFAULTS.copies_max):
        ((link, _),) = broker.copies()
        broker.answer(link, 1, "no_quorum")
    assert broker.take_reply_codes() == [("x", "no_quorum")]


def test_write_outcome_stays_unknown_if_the_same_server_later_refuses_it(broker):
    """The server may have answered another copy, or in another run."""
    broker.request(WRITE)
    broker.answer("a", 1, "unknown")
    broker.answer("a", 1, "no_quorum")
    broker.wait(5.0, "a")
    assert broker.take_reply_codes() == [("x", "unknown")]


def test_outcome_of_a_sent_write_is_unknown_if_no_server_is_alive(broker):
    """Scenario S33: a plain REQ client gets its answer within 5 s."""
    broker.request(WRITE)
    broker.wait(DEFAULTS.broker_budget - 0.2)
    assert broker.take_reply_codes() == []
    broker.wait(0.3)
    assert broker.take_reply_codes() == [("x", "unknown")]


def test_unsent_write_is_refused_if_no_server_is_alive():
    """Scenario S33: nothing was sent, so the failure is definite."""
    broker = Broker()
    broker.request(WRITE)
    broker.wait(4.6)
    assert broker.take_reply_codes() == [("x", "no_coordinator")]
    broker.ready("a", leads=True)
    broker.register_session()
    assert broker.copies() == [], "never logged afterwards"


def test_unanswered_read_fails_with_no_coordinator_instead_of_an_unknown_outcome(broker):
    """§8: the answer is no_quorum or no_coordinator."""
    broker.request(READ)
    broker.broken("a")
    broker.broken("b")
    broker.broken("c")
    broker.wait(4.6)
    assert broker.take_reply_codes() == [("x", "no_coordinator")]


@pytest.mark.parametrize("service", sorted(MEMBERSHIP_CHANGES))
def test_forwarded_membership_change_has_an_unknown_outcome_if_no_server_answers(broker, service):
    """The coordinator may have made the change before it stopped."""
    broker.request(request(service, name="s1"))
    broker.broken("a")
    broker.wait(4.6)
    assert broker.take_reply_codes() == [("x", "unknown")]


def test_read_refused_by_every_server_is_answered_with_the_last_refusal(broker):
    broker.request(READ)
    for _ in range(DEFAULTS.copies_max):
        ((link, _),) = broker.copies()
        broker.answer(link, -1, "no_quorum")
    assert broker.take_reply_codes() == [("x", "no_quorum")]


@pytest.mark.parametrize("raw", [WRITE, READ])
def test_every_request_is_answered_once_whatever_the_servers_answer(raw):
    for code in [*DEFINITE, "unknown", "ok"]:
        broker = opened_broker("a", "b")
        broker.request(raw)
        for _ in range(5):
            for link, number in broker.copies():
                broker.answer(link, number, code, 5)
            broker.wait(1.0, "a", "b")
        assert len(broker.take_reply_codes()) == 1, code


def test_only_servers_with_unanswered_requests_are_probed(broker):
    """§7: a bound ROUTER's monitor does not name the peer."""
    broker.request(WRITE)
    broker.machine.on_disconnected(broker.now)
    broker.machine.tick(broker.now)
    broker.flush()
    assert broker.probes == ["a"]
    broker.answer("a", 1, "ok", 9)
    broker.probes.clear()
    broker.wait(0.5, "a", "b", "c")
    assert broker.probes == []


def test_failed_sends_do_not_count_towards_the_brokers_retry_limit(broker):
    broker.request(WRITE)
    for _dead in range(DEFAULTS.copies_max):
        ((name, _),) = broker.copies()
        broker.unsent(name)
        broker.ready(name, leads=True)
    ((name, number),) = broker.copies()
    broker.answer(name, number, "ok", 7)
    assert broker.take_reply_codes() == [("x", "ok")]


@pytest.mark.parametrize("turns_first", [True, False])
@pytest.mark.parametrize("still", [0.8, 20.0])
def test_time_while_the_broker_was_suspended_counts_towards_the_request_timeout(broker, still, turns_first):
    broker.wait(0.1, "a")
    broker.now += still
    if turns_first:
        broker.machine.tick(broker.now)
    broker.request(WRITE)
    broker.wait(DEFAULTS.broker_budget - min(still, DEFAULTS.broker_budget - DEFAULTS.copy_left_min) + 0.1, "a")
    assert [name for name, _code in broker.take_reply_codes()] == ["x"]


# Repetitions by the client.


def test_repeated_write_waits_for_the_answer_to_its_first_attempt(broker):
    """Attempts on two connections may overtake each other: as two writes they could get different results."""
    for name in ("old connection", "new connection"):
        broker.request(request("login", user="ana", id="1"), name)
    assert broker.copies() == [("a", 1)]
    broker.answer("a", 1, "refused")
    assert broker.take_reply_codes() == [("old connection", "refused"), ("new connection", "refused")]


def test_write_with_the_same_id_and_different_content_is_a_separate_request(broker):
    for user in ("ana", "bia"):
        broker.request(request("login", user=user, id="1"))
    assert broker.copies() == [("a", 1), ("a", 2)]


def test_write_repeated_after_its_answer_is_a_separate_request(broker):
    for number in (1, 2):
        broker.request(request("login", user="ana", id="1"))
        assert broker.copies() == [("a", number)]
        broker.answer("a", number, "refused")


def test_retries_of_a_pending_write_are_limited(broker):
    for _ in range(ROUTES_MAX + 1):
        broker.request(request("login", user="ana", id="1"))
    assert broker.copies() == [("a", 1), ("a", 2)]


def test_write_without_a_majority_is_refused_by_a_voter_instead_of_waiting_at_a_learner(broker):
    broker.broken("a")
    broker.ready("c", is_stranded=True)
    broker.request(WRITE)
    for _ in range(DEFAULTS.copies_max):
        assert [link for link, _item in broker.copies()] == ["b"]
        broker.answer("b", 1, "no_quorum")
    assert broker.take_reply_codes() == [("x", "no_quorum")]


def test_request_is_not_resent_to_a_server_that_connects_just_before_the_deadline():
    broker = opened_broker("a")
    broker.request(WRITE)
    assert broker.copies() == [("a", 1)]
    broker.broken("a")
    broker.wait(DEFAULTS.broker_budget - DEFAULTS.copy_left_min + 0.1)
    broker.ready("b", leads=True, counter=2)
    assert broker.copies() == []
    broker.wait(DEFAULTS.copy_left_min, "b")
    assert broker.take_reply_codes() == [("x", "unknown")]


def test_broker_does_not_retry_a_failed_send_once_the_request_is_answered():
    broker = opened_broker("a", "b")
    broker.request(WRITE)
    broker.answer("a", 1, "ok", index=3)
    broker.copies()
    broker.unsent("a")
    assert (broker.copies(), broker.take_reply_codes()) == ([], [("x", "ok")])


def test_linear_read_goes_to_the_successor_of_a_hanging_coordinator_even_after_its_last_copy():
    broker = opened_broker("s1", "s2", "s3")
    broker.request(request("users", level="linear"))
    ((_hanging, number),) = broker.copies()
    refusals = 0
    for _step in range(18):
        broker.ready("s2")
        broker.ready("s3")
        broker.wait(0.1)
        for link, _number in broker.copies():
            broker.answer(link, number, "no_coordinator")
            refusals += 1
    assert (refusals, broker.take_reply_codes()) == (DEFAULTS.copies_max - 1, [])
    for _heartbeat in range(2):
        broker.ready("s2", leads=True, counter=2)
    assert broker.copies() == [("s2", number)]
    broker.answer("s2", number, "ok")
    assert broker.take_reply_codes() == [("x", "ok")]
