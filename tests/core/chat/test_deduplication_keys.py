"""At most once by the request key (session_id, seq, first_unanswered): replication.md §7."""

import pytest

from coreto.core.chat.chat import Chat
from coreto.core.chat.deduplication import SESSIONS_MAX
from coreto.core.chat.tables import Tables
from coreto.wire.log import Command, RequestKey
from tests.core.chat.applying import Applied, Log, outcome, outcome_summary
from tests.support.machines import entry

IGNORED = Applied(None, is_new=False)


@pytest.fixture
def log():
    made = Log()
    made.login("ana", key=RequestKey(made.session_id, 1, 1))
    made.channel("geral", key=RequestKey(made.session_id, 2, 1))
    return made


def key(log, seq, first_unanswered=1):
    return RequestKey(log.session_id, seq, first_unanswered)


def test_second_copy_of_a_command_gets_the_outcome_of_the_first_and_has_no_effect(log):
    """G2, and scenario S20: two log copies, one effect."""
    first = log.publish("oi", key=key(log, 3))
    second = log.publish("oi", key=key(log, 3))
    assert outcome_summary(first) == ("ok", "", True)
    assert second == Applied(first.outcome, is_new=False)
    assert list(log.rows("messages")) == [("geral", 1)]


def test_repeated_command_always_returns_the_same_index(log):
    """I8."""
    first = outcome(log.publish("oi", key=key(log, 3)))
    log.skip(3)
    assert outcome(log.publish("oi", key=key(log, 3))).position == first.position


def test_state_hash_does_not_depend_on_the_order_in_which_outcomes_are_removed(log):
    """I12: a restarted server has the outcomes in order of n, the other servers in order of arrival."""
    log.publish("late", key=key(log, 9))
    log.publish("early", key=key(log, 5))
    log.save()
    again = Chat(Tables(log.disk, log.chat.applied, log.chat.digest))
    for _ in range(SESSIONS_MAX):
        log.open()
        again.apply(again.applied + 1, entry(Command("open", RequestKey(0, 0, 0), text="b.1"), time=1.5))
    assert log.rows("outcomes") == {}
    assert again.digest == log.chat.digest


def test_late_copy_of_an_already_answered_command_changes_nothing(log):
    """Rule (1), and scenario S30: a copy that arrives a million commands late."""
    log.publish("newer", key=key(log, 9, first_unanswered=8))
    tables = {name: log.rows(name) for name in ("starts", "outcomes", "messages", "ids", "sessions")}
    assert log.publish("late", "some id", key=key(log, 7, first_unanswered=1)) == IGNORED
    assert {name: log.rows(name) for name in tables} == tables


def test_retry_of_a_dropped_command_is_executed_once(log):
    """A dropped entry changes nothing, so a retry (new n, same id) is executed exactly once."""
    log.publish("newer", key=key(log, 9, first_unanswered=8))
    log.publish("late", "some id", key=key(log, 7))
    assert outcome_summary(log.publish("late", "some id", key=key(log, 10, first_unanswered=8))) == ("ok", "", True)
    assert outcome_summary(log.publish("late", "some id", key=key(log, 11, first_unanswered=8))) == ("ok", "", False)


def test_command_exactly_at_the_deduplication_watermark_is_still_executed(log):
    log.publish("newer", key=key(log, 9, first_unanswered=8))
    assert outcome_summary(log.publish("late", key=key(log, 8))) == ("ok", "", True)


def test_late_duplicate_does_not_lower_the_deduplication_watermark(log):
    log.publish("newer", key=key(log, 9, first_unanswered=8))
    log.publish("at the floor", key=key(log, 8, first_unanswered=1))
    assert log.publish("late", key=key(log, 5, first_unanswered=1)) == IGNORED


def test_stored_outcomes_below_the_deduplication_watermark_are_removed(log):
    log.publish("newer", key=key(log, 9, first_unanswered=2))
    assert list(log.rows("outcomes")) == [(log.session_id, 2), (log.session_id, 9)]


def test_command_from_an_unknown_session_has_no_effect(log):
    assert log.publish("oi", key=RequestKey(99, 1, 1)) == IGNORED
    assert log.rows("messages") == {}


def test_same_command_number_from_another_session_is_a_separate_command(log):
    log.publish("oi", key=key(log, 3))
    other = log.open()
    assert outcome_summary(log.publish("oi", key=RequestKey(other, 3, 1))) == ("ok", "", True)


def test_deduplication_checks_the_broker_sequence_number_before_the_client_request_id(log):
    """Rule (2) before rule (3): the same n is the same request, whatever its id says."""
    first = log.publish("oi", "one", key=key(log, 3))
    assert log.publish("other", "two", key=key(log, 3)) == Applied(first.outcome, is_new=False)


def test_outcome_of_a_repeated_command_is_also_stored_under_the_new_request_key(log):
    """Outcomes of 3 and 4 are stored under both keys."""
    first = outcome(log.publish("oi", "one", key=key(log, 3)))
    log.publish("oi", "one", key=key(log, 4))
    assert log.rows("outcomes")[(log.session_id, 4)] == first


def test_repeated_command_that_was_refused_gets_the_same_refusal(log):
    first = log.channel("geral", key=key(log, 3))
    assert outcome_summary(first) == ("refused", "channel_exists", True)
    assert log.channel("geral", key=key(log, 3)) == Applied(first.outcome, is_new=False)


def test_least_recently_active_session_is_removed_with_its_outcomes():
    log = Log()
    log.login(key=RequestKey(log.session_id, 1, 1))
    second = log.open()
    log.login(key=RequestKey(second, 1, 1))
    log.login(key=RequestKey(log.session_id, 2, 1))
    for _ in range(SESSIONS_MAX - 1):
        log.open()
    starts = log.rows("starts")
    assert len(starts) == SESSIONS_MAX
    assert (log.session_id,) in starts
    assert (second,) not in starts
    assert all(start != second for start, _ in log.rows("outcomes"))
    assert log.login(key=RequestKey(second, 2, 1)) == IGNORED
