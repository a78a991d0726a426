"""Commands of version 1: their ids `<session>:<n>` keep the rules that they were logged under."""

import pytest

from coreto.core.chat.legacy_ids import OLD_SESSION_OUTCOMES_MAX, OLD_SESSIONS_MAX, OldId, split_old_id
from coreto.wire.log import OldCommand
from tests.core.chat.applying import Applied, Log, outcome, outcome_summary

SESSION = "abcdefghijklmnopqrstuv"
EXPIRED = ("expired_key", "expired_key", True)


@pytest.fixture
def log():
    made = Log(command=OldCommand)
    made.login("ana")
    made.channel("geral")
    return made


def session_id(n, session=SESSION):
    return f"{session}:{n}"


@pytest.mark.parametrize(
    ("text", "key"),
    [
        (f"{SESSION}:0", OldId(SESSION, 0)),
        (f"{SESSION}:999999999", OldId(SESSION, 999_999_999)),
        (f"{SESSION}:1000000000", OldId(f"{SESSION}:1000000000", -1)),
        (f"{SESSION}:-1", OldId(f"{SESSION}:-1", -1)),
        (f"{SESSION}:", OldId(f"{SESSION}:", -1)),
        (f"{SESSION}:²", OldId(f"{SESSION}:²", -1)),
        (f"{SESSION}", OldId(SESSION, -1)),
        (f"{SESSION}x:1", OldId(f"{SESSION}x:1", -1)),
        ("short:1", OldId("short:1", -1)),
    ],
)
def test_legacy_request_id_is_parsed_into_a_session_and_a_sequence_number(text, key):
    assert split_old_id(text) == key


def test_a_request_retried_with_its_id_is_executed_once(log):
    """Thesis §6.3: the state machine filters duplicates and returns the stored outcome."""
    first = log.publish("oi", session_id(0))
    again = log.publish("oi", session_id(0))
    assert outcome_summary(first) == ("ok", "", True)
    assert again == Applied(first.outcome, is_new=False)
    assert len(log.rows("messages")) == 1


def test_same_id_with_different_content_is_refused(log):
    log.publish("oi", session_id(0))
    assert outcome_summary(log.publish("other", session_id(0))) == ("refused", "id_reused", True)


def test_unknown_session_with_a_nonzero_request_number_is_refused_as_expired(log):
    """It may be a late copy from a session that was evicted."""
    assert outcome_summary(log.publish("oi", session_id(1))) == EXPIRED
    assert log.rows("sessions") == {}
    assert log.rows("messages") == {}


def test_second_copy_of_an_expired_request_gets_the_same_outcome_as_the_first(log):
    key = log.key()
    log.publish("oi", session_id(1), key=key)
    assert outcome_summary(log.publish("oi", session_id(1), key=key)) == (*EXPIRED[:2], False)
    assert len([row for row in log.rows("outcomes").values() if row[0] == "expired_key"]) == 1


def test_request_numbers_of_an_open_session_may_arrive_in_any_order(log):
    log.publish("a", session_id(0))
    assert outcome_summary(log.publish("c", session_id(2))) == ("ok", "", True)
    assert outcome_summary(log.publish("b", session_id(1))) == ("ok", "", True)
    assert outcome_summary(log.publish("c", session_id(2))) == ("ok", "", False)


def test_only_the_last_256_outcomes_of_a_session_are_kept(log):
    for n in range(OLD_SESSION_OUTCOMES_MAX):
        log.publish(str(n), session_id(n))
    assert outcome_summary(log.publish("0", session_id(0))) == ("ok", "", False), (
        "256 outcomes: number 0 is still known"
    )
    log.publish("256", session_id(OLD_SESSION_OUTCOMES_MAX))
    assert outcome_summary(log.publish("0", session_id(0))) == EXPIRED
    assert outcome_summary(log.publish("1", session_id(1))) == ("ok", "", False)
    assert len(log.rows("session_outcomes")) == OLD_SESSION_OUTCOMES_MAX


def test_jump_in_the_request_numbers_of_a_session_drops_older_outcomes(log):
    log.publish("0", session_id(0))
    log.publish("400", session_id(400))
    assert list(log.rows("session_outcomes")) == [(SESSION, 400)]
    assert outcome_summary(log.publish("144", session_id(144))) == EXPIRED
    assert outcome_summary(log.publish("145", session_id(145))) == ("ok", "", True)


def test_expired_request_number_has_no_effect(log):
    log.publish("0", session_id(0))
    log.publish("400", session_id(400))
    before = log.rows("messages")
    log.publish("3", session_id(3))
    assert log.rows("messages") == before


def test_session_is_opened_even_if_its_first_request_is_refused(log):
    assert outcome_summary(log.publish("oi", session_id(0), user="nobody")) == ("refused", "sender_unknown", True)
    assert outcome_summary(log.publish("oi", session_id(1))) == ("ok", "", True)


def session_name(number):
    return f"{number:022d}"


def test_least_recently_used_session_is_evicted(log):
    """Thesis §6.3: eviction must be the same on every server, so it depends on the log only."""
    for number in range(OLD_SESSIONS_MAX):
        log.login("ana", session_id(0, session_name(number)))
    log.login("ana", session_id(1, session_name(0)))
    log.login("ana", session_id(0, session_name(OLD_SESSIONS_MAX)))
    sessions = log.rows("sessions")
    assert len(sessions) == OLD_SESSIONS_MAX
    assert (session_name(0),) in sessions
    assert (session_name(1),) not in sessions
    assert all(session != session_name(1) for session, _ in log.rows("session_outcomes"))
    assert outcome_summary(log.login("ana", session_id(2, session_name(1)))) == EXPIRED


def test_repeated_request_of_an_old_session_gets_the_log_index_of_the_original_request(log):
    first = outcome(log.publish("oi", session_id(0)))
    log.skip(2)
    assert outcome(log.publish("oi", session_id(0))) == first
