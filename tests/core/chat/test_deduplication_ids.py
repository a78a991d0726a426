"""Request ids: a repeated request is recognised by its id and its content (replication.md §7, "The client key")."""

import pytest

from coreto.core.chat.deduplication import FORGET_EVERY, ID_WINDOW
from coreto.core.chat.legacy_ids import OLD_SESSIONS_MAX
from coreto.wire.log import Command, OldCommand, RequestKey
from tests.core.chat.applying import Log, outcome, outcome_summary

ONCE, AGAIN = ("ok", "", True), ("ok", "", False)


@pytest.fixture
def log():
    made = Log()
    made.login("ana")
    made.login("bia")
    made.channel("geral")
    return made


def test_retry_with_the_same_id_takes_effect_once(log):
    first = log.publish("oi", "mine")
    log.skip(2)
    again = log.publish("oi", "mine")
    assert (outcome_summary(first), outcome_summary(again)) == (ONCE, AGAIN)
    assert outcome(again) == outcome(first)
    assert len(log.rows("messages")) == 1


def test_request_repeated_without_an_id_is_a_new_request(log):
    assert outcome_summary(log.publish("oi")) == ONCE
    assert outcome_summary(log.publish("oi")) == ONCE


def test_reusing_the_request_ids_of_another_user_does_not_block_that_user(log):
    """Every message shows its id, and some clients number theirs consecutively."""
    for n in range(300):
        log.publish("mine now", f"abcdefghijklmnopqrstuv:{n}")
        log.publish("mine now", f"abcdefghijklmnopqrstuv:{n}", user="bia")
    assert outcome_summary(log.publish("oi", "abcdefghijklmnopqrstuv:7")) == ONCE


@pytest.mark.parametrize("request_id", ["mine", "abcdefghijklmnopqrstuv:0"])
def test_retry_after_a_server_upgrade_takes_effect_once(log, request_id):
    log.command = OldCommand
    first = log.publish("oi", request_id)
    log.command = Command
    assert outcome(log.publish("oi", request_id)) == outcome(first)
    assert outcome_summary(log.publish("other", request_id)) == ONCE
    assert len(log.rows("messages")) == 2


def test_two_clients_that_use_the_same_request_id_each_create_their_channel(log):
    assert outcome_summary(log.channel("redes", "1")) == ONCE
    assert outcome_summary(log.channel("lab", "1")) == ONCE


def test_retry_is_recognised_after_requests_of_many_other_clients(log):
    log.publish("oi", "abcdefghijklmnopqrstuv:0")
    for number in range(OLD_SESSIONS_MAX + 104):
        log.publish("oi", f"{number:022d}:0")
    assert outcome_summary(log.publish("oi", "abcdefghijklmnopqrstuv:0")) == AGAIN


def test_refused_request_may_succeed_when_it_is_repeated(log):
    def publish():
        return outcome_summary(log.apply(Command("publish", log.key(), "1", "ana", "redes", "oi")))

    assert publish() == ("refused", "channel_unknown", True)
    log.channel("redes")
    assert publish() == ONCE
    assert publish() == AGAIN


def test_late_copy_of_a_refused_command_has_no_effect(log):
    """Its sender has already received the answer that nothing was stored."""
    floor = log.n + 1
    early, late = RequestKey(log.session_id, floor, floor), RequestKey(log.session_id, floor + 1, floor)
    assert outcome_summary(log.apply(Command("publish", late, "1", "ana", "redes", "oi")))[0] == "refused"
    log.apply(Command("channel", RequestKey(log.session_id, floor + 2, floor), target="redes"))
    assert outcome_summary(log.apply(Command("publish", early, "1", "ana", "redes", "oi")))[0] == "refused"
    assert not any(topic == "redes" for topic, _ in log.rows("messages"))


@pytest.mark.parametrize("is_direct_first", [True, False])
def test_refused_request_is_reevaluated_when_retried_between_broker_and_direct_connections(log, is_direct_first):
    older, newer = log.open(), log.open()
    first, second = RequestKey(newer, 1, 1 + is_direct_first), RequestKey(older, 1, 2 - is_direct_first)
    assert outcome_summary(log.apply(Command("publish", first, "1", "ana", "redes", "oi")))[0] == "refused"
    log.channel("redes")
    assert outcome_summary(log.apply(Command("publish", second, "1", "ana", "redes", "oi")))[0] == "ok"


def later(at, *positions):
    """A log at this index that knows requests of these positions, each called by its position."""
    made = Log()
    made.login("ana")
    made.channel("geral")
    for position in positions:
        made.chat.applied = position - 1
        made.publish("oi", str(position))
    made.chat.applied = at
    return made


@pytest.mark.parametrize("position", [ID_WINDOW + 7, 2 * ID_WINDOW - 7])
def test_request_id_is_remembered_for_the_documented_number_of_entries(position):
    log = later(position + ID_WINDOW - 1, position)
    assert outcome_summary(log.publish("oi", str(position))) == AGAIN


def test_expired_request_ids_are_removed():
    log = later(3 * ID_WINDOW - 1, 10, ID_WINDOW + 10, 2 * ID_WINDOW + 10)
    log.skip(1)
    assert (3 * ID_WINDOW) % FORGET_EVERY == 0
    assert [key[1] for key in log.rows("requests")] == [str(2 * ID_WINDOW + 10)]


def test_login_returns_the_number_of_direct_messages(log):
    assert outcome(log.login("ana")).seq == 0
    log.message("bia", "ana")
    log.message("bia", "ana")
    assert outcome(log.login("ana")).seq == 2
