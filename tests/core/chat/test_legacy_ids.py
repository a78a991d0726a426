"""Commands of version 1: ids without a session keep the rules under which they were logged."""

import pytest

from coreto.core.chat.legacy_ids import OLD_ID_EVICTIONS, OLD_ID_WINDOW
from coreto.core.chat.outcome import content_digest
from coreto.wire.log import Command, OldCommand, RequestKey
from tests.core.chat.applying import Log, outcome_summary

ONCE, AGAIN = ("ok", "", True), ("ok", "", False)


@pytest.fixture
def log():
    made = Log(command=OldCommand)
    made.login("ana")
    made.login("bia")
    made.channel("geral")
    return made


def test_request_id_makes_a_retry_idempotent(log):
    assert outcome_summary(log.publish("oi", "mine")) == ONCE
    assert outcome_summary(log.publish("oi", "mine")) == AGAIN
    assert len(log.rows("messages")) == 1


def test_request_repeated_without_an_id_is_a_new_request(log):
    assert outcome_summary(log.publish("oi")) == ONCE
    assert outcome_summary(log.publish("oi")) == ONCE


def test_two_users_can_use_the_same_request_id(log):
    log.publish("oi", "mine")
    assert outcome_summary(log.publish("oi", "mine", user="bia")) == ONCE


def test_request_id_reused_with_different_content_is_refused(log):
    log.publish("oi", "mine")
    assert outcome_summary(log.publish("other", "mine")) == ("refused", "id_reused", True)


def test_digest_of_a_command_depends_only_on_its_content():
    one = Command("publish", RequestKey(1, 1, 1), "x", "ana", "geral", "oi")
    two = Command("publish", RequestKey(1, 9, 4), "y", "ana", "geral", "oi")
    other = Command("publish", RequestKey(1, 1, 1), "x", "ana", "geral", "oi!")
    assert content_digest(one) == content_digest(two) != content_digest(other)
    assert 0 <= content_digest(one) < 2**62


def row(index, user="ana", text="oi"):
    command = Command("publish", RequestKey(1, 1, 1), "", user, "geral", text)
    return content_digest(command), "ok", "", index, 1


def later_log(ids, at):
    """A log at this index, with these ids remembered since their positions, and users and a channel."""
    rows: dict[str, dict[tuple[object, ...], tuple[object, ...]]] = {
        "topics": {("user", "ana"): (0, 1, 0), ("channel", "geral"): (len(ids), 2, 0)},
        "ids": {("ana", name): row(position) for name, position in ids.items()},
        "id_order": {(position,): ("ana", name) for name, position in ids.items()},
    }
    return Log(rows=rows, at=at, command=OldCommand)


def test_request_id_is_remembered_for_a_fixed_number_of_log_entries():
    """A retry after exactly that many entries is a new request; one entry earlier it is not."""
    inside = later_log({"mine": 10}, at=10 + OLD_ID_WINDOW - 3)
    assert outcome_summary(inside.publish("oi", "mine")) == AGAIN
    beyond = later_log({"mine": 10}, at=10 + OLD_ID_WINDOW - 2)
    assert outcome_summary(beyond.publish("oi", "mine")) == ONCE


def test_each_new_request_id_removes_a_few_expired_ones():
    ids = {f"old {position}": position for position in range(10, 15)}
    log = later_log(ids, at=OLD_ID_WINDOW + 1000)
    log.publish("oi", "new")
    assert len(log.rows("ids")) == len(ids) - OLD_ID_EVICTIONS + 1
    assert list(log.rows("id_order"))[:1] == [(12,)]


def test_request_id_that_has_not_expired_is_not_removed():
    log = later_log({"old": 10, "young": 2000}, at=OLD_ID_WINDOW + 1000)
    log.publish("oi", "new")
    assert sorted(log.rows("ids")) == [("ana", "new"), ("ana", "young")]


def test_expired_request_id_is_remembered_again_if_it_is_reused():
    log = later_log({"mine": 10}, at=OLD_ID_WINDOW + 1000)
    assert outcome_summary(log.publish("oi", "mine")) == ONCE
    assert outcome_summary(log.publish("oi", "mine")) == AGAIN
    log.publish("oi", "other")
    assert outcome_summary(log.publish("oi", "mine")) == AGAIN
