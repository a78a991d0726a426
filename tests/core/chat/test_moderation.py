"""The teacher closes a class, slows it down, mutes people and hides messages."""

from types import SimpleNamespace

import pytest

from coreto.core.chat import moderation
from coreto.core.server import teacher_decisions
from coreto.wire.broker_messages import RegisterSession
from coreto.wire.log import RequestKey
from coreto.wire.services import TEACHER
from tests.core.chat.classes import ANAS, BIAS, OI, Class
from tests.support.machines import Server, position, request


@pytest.fixture
def lesson():
    return Class()


def test_only_the_teacher_can_moderate(lesson):
    for machine in ("", ANAS):
        assert lesson.decide("close", source=machine)["rule"] == "teacher_only"
    assert not lesson.write("ana", ANAS)


def test_only_the_teacher_can_write_in_a_closed_class(lesson):
    lesson.decide("close")
    assert lesson.ask(request("publish", user="ana", **OI), source=ANAS)["code"] == "refused"
    before = lesson.node.log.last.index
    assert lesson.write("ana", ANAS) == lesson.write("ana") == "class_closed"
    for service, data in {
        "message": {"src": "ana", "dst": "bia", "message": "oi"},
        "channel": {"channel": "fuga"},
        "change_channel": {"user": "ana", "channel": "geral", "topic": "x"},
    }.items():
        assert lesson.ask(request(service, **data), source=ANAS)["rule"] == "class_closed"
    assert lesson.node.log.last.index == before, "a refused write is not stored"
    assert lesson.ask(request("login", user="caio"), source=ANAS)["status"] == "sucesso", "who is late can read"
    assert not lesson.write("ana", TEACHER)
    lesson.decide("open")
    assert not lesson.write("ana", ANAS)


@pytest.mark.parametrize("decision", [{"action": "close"}, {"action": "mute", "user": "ana"}])
def test_retry_of_a_stored_message_succeeds_despite_later_moderation(lesson, decision):
    """The client has lost the first answer. If it were refused now, its user would send the message again later."""
    assert not lesson.write("ana", ANAS, id="mine")
    lesson.decide(**decision)
    assert lesson.write("ana", ANAS, id="other")
    assert not lesson.write("ana", ANAS, id="mine")
    assert lesson.texts() == ["oi"]


@pytest.mark.parametrize(
    ("service", "data", "rule"),
    [("publish", {"user": "ana", **OI}, "class_closed"), ("moderate", {"action": "open"}, "teacher_only")],
)
def test_forbidden_write_with_the_id_of_an_uncommitted_login_is_refused(lesson, service, data, rule):
    lesson.decide("close")
    lesson.slow_disk = True
    assert not lesson.ask(request("login", user="ana", id="same"), source=ANAS), "no answer before the commit"
    answer = lesson.ask(request(service, id="same", **data), source=ANAS)
    assert (answer or lesson.late_answers()[-1])["rule"] == rule


@pytest.mark.parametrize(("before", "decision", "rule"), [("open", "close", "class_closed"), ("close", "open", None)])
def test_uncommitted_moderation_applies_to_new_writes(lesson, before, decision, rule):
    lesson.decide(before)
    lesson.slow_disk = True
    lesson.decide(decision)
    lesson.write("ana", ANAS)
    assert [answer.get("rule") for answer in lesson.late_answers()] == [None, rule]
    assert lesson.texts() == ([] if rule else ["oi"])


def test_retry_of_an_uncommitted_message_succeeds_although_the_class_was_closed_since(lesson):
    lesson.slow_disk = True
    lesson.write("ana", ANAS, id="mine")
    lesson.decide("close")
    lesson.write("ana", ANAS, id="mine")
    assert [answer["status"] for answer in lesson.late_answers()] == ["OK", "sucesso", "OK"]
    assert lesson.texts() == ["oi"]


def test_machine_mute_still_applies_after_a_coordinator_change(lesson):
    lesson.write("ana", ANAS)
    again = Server("a", ("a",), lesson.time, rank=1, disk=lesson.disk)
    again.wait(3.0)
    assert again.ask(request("moderate", action="mute", user="ana"))["machine"] == ANAS
    assert again.ask(request("publish", user="bia", **OI), source=ANAS)["rule"] == "muted"


def test_login_records_the_machine_only_if_the_user_has_none(lesson):
    for machine in (ANAS, BIAS):
        lesson.ask(request("login", user="caio"), source=machine)
    assert lesson.decide("mute", user="caio")["machine"] == ANAS


def test_hiding_a_user_hides_their_topics_and_mentions_and_lists_their_channels(lesson):
    lesson.tell("channel", channel="hers", user="bia")
    lesson.tell("place", user="ana", place="geral", joined=True)
    lesson.write("bia", message="@ana rude")
    for channel in ("geral", "hers"):
        lesson.tell("change_channel", user="bia", channel=channel, topic="rude")
    assert lesson.decide("hide", user="bia")["channels"] == ["hers"]
    assert "topics" not in lesson.tell("channels")
    assert "topic" not in lesson.tell("history", channel="geral")
    assert lesson.tell("places", user="ana")["places"][0]["mentions"] == 0
    lesson.tell("change_channel", user="ana", channel="hers", topic="kind")
    assert lesson.tell("channels")["topics"] == {"hers": "kind"}


def test_muted_user_cannot_come_back_under_another_name(lesson):
    assert not lesson.write("ana", ANAS)
    assert lesson.decide("mute", user="ana")["machine"] == ANAS
    assert lesson.write("ana", BIAS) == "muted", "from another machine"
    assert lesson.write("bia", ANAS) == "muted", "under another name"
    assert lesson.ask(request("login", user="new"), source=ANAS)["rule"] == "muted"
    assert lesson.ask(request("login", user="ana"), source=ANAS)["status"] == "sucesso", "to read"
    assert not lesson.write("bia", BIAS)
    lesson.decide("unmute", user="ana")
    assert not lesson.write("ana", ANAS)


def test_user_without_a_known_machine_is_muted_by_name(lesson):
    assert lesson.decide("mute", user="ana")["machine"] == ""
    assert lesson.write("ana") == lesson.write("ana", ANAS) == "muted"
    assert not lesson.write("bia")


@pytest.mark.parametrize("action", ["mute", "hide"])
def test_moderating_an_unknown_user_is_an_error(lesson, action):
    assert lesson.decide(action, user="nobody")["rule"] == "user_unknown"


def test_slow_mode_limits_each_user_and_each_machine(lesson):
    lesson.decide("slow", number=10)
    assert not lesson.write("ana", ANAS)
    assert lesson.write("ana", BIAS) == "slow_mode", "the same person at another machine"
    assert lesson.write("bia", ANAS) == "slow_mode", "another name at the same machine"
    assert not lesson.write("bia", BIAS)
    lesson.turn(10.0)
    assert not lesson.write("ana", ANAS)
    lesson.decide("slow", number=0)
    assert not lesson.write("ana", ANAS)


def test_request_without_a_user_name_does_not_delay_others_in_slow_mode(lesson):
    lesson.decide("slow", number=10)
    for name, machine in (("one", ANAS), ("two", BIAS)):
        assert lesson.ask(request("channel", channel=name), source=machine)["status"] == "sucesso"


def test_copy_of_a_request_without_an_id_does_not_count_as_a_second_message_in_slow_mode(lesson):
    lesson.decide("slow", number=10)
    (start,) = lesson.node.chat.tables.resident("starts")
    for _copy in range(2):
        lesson.work(500, request("publish", user="ana", **OI), RequestKey(int(start[0]), 500, 1), source=ANAS)
    assert lesson.texts() == ["oi"]
    assert [answer.code for answer in lesson.answers()] == ["ok", "ok"]


def test_repeated_request_does_not_count_as_a_second_message_in_slow_mode(lesson):
    lesson.decide("slow", number=10)
    for _attempt in range(2):
        assert not lesson.write("ana", ANAS, id="a1")
    assert lesson.texts() == ["oi"]


def test_another_text_with_the_same_id_counts_as_a_second_message_in_slow_mode(lesson):
    lesson.decide("slow", number=10)
    assert not lesson.write("ana", ANAS, id="a1")
    assert lesson.write("ana", ANAS, id="a1", message="more") == "slow_mode"


def test_text_of_a_hidden_message_is_replaced_in_every_answer(lesson):
    index = lesson.publish("rude")["index"]
    lesson.publish("kind")
    lesson.decide("hide", number=index)
    hidden = "(hidden by the teacher)"
    assert lesson.texts() == [hidden, "kind"]
    lesson.decide("hide", user="ana")
    lesson.publish("later")
    assert lesson.texts() == [hidden, hidden, "later"]


def test_decisions_of_the_teacher_survive_a_restart(lesson):
    lesson.write("ana", ANAS)
    lesson.decide("close")
    lesson.decide("slow", number=5)
    lesson.decide("mute", user="ana")
    again = Server("a", ("a",), lesson.time, rank=1, disk=lesson.disk)
    again.wait(3.0)
    told = again.ask(request("status"))["moderation"]
    assert told == {"closed": True, "slow": 5, "muted": {"ana": ANAS}}
    assert again.ask(request("publish", user="bia", **OI), source=BIAS)["rule"] == "class_closed"


@pytest.mark.parametrize("source", [BIAS, ANAS, ""])
def test_only_the_teacher_sees_a_muted_users_machine(lesson, source):
    lesson.write("ana", ANAS)
    lesson.decide("mute", user="ana")
    assert lesson.ask(request("status"), source=source)["moderation"]["muted"] == {"ana": ""}
    for service in ("status", "users", "channels", "members", "places", "history", "search"):
        assert ANAS not in str(lesson.ask(request(service, user="ana", text="oi"), source=source))
    assert ANAS not in str(lesson.node.status(lesson.time.now))


def test_number_of_remembered_writers_is_limited(lesson, monkeypatch):
    monkeypatch.setattr(moderation, "WRITERS_MAX", 1)
    lesson.decide("slow", number=10)
    assert not lesson.write("ana")
    assert not lesson.write("bia")
    assert not lesson.write("ana")


def test_retry_of_a_stored_message_succeeds_after_the_user_is_muted():
    room = Class()
    room.from_broker(RegisterSession(nonce="x.1"))
    key = RequestKey(room.node.log.last.index, 1, 1)
    room.work(1, request("publish", user="ana", **OI), key)
    room.decide("mute", user="ana")
    assert room.write("ana") == "muted"
    room.work(1, request("publish", user="ana", **OI), key)
    assert ([answer.code for answer in room.answers()], room.texts()) == (["ok", "ok"], ["oi"])


def test_new_coordinator_applies_a_long_backlog_before_accepting_writes(monkeypatch):
    monkeypatch.setattr(teacher_decisions, "INSPECTED_MAX", 1)
    log, chat = SimpleNamespace(last=position(1, 9)), SimpleNamespace(applied=2)
    decisions = teacher_decisions.TeacherDecisions(SimpleNamespace(noop_position=log.last), log, chat)
    assert not decisions.are_applied()
    chat.applied = 9
    assert decisions.are_applied()
