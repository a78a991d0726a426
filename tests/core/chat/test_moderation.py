"""The teacher closes a class, slows it down, mutes people and hides messages."""

from types import SimpleNamespace

import pytest

from coreto.core.chat import moderation
from coreto.core.server import teacher_decisions
from coreto.wire.broker_messages import RegisterSession
from coreto.wire.log import RequestKey
from coreto.wire.services import TEACHER
from tests.core.chat.classes import ACCEPTED, ANAS_MACHINE, BIAS_MACHINE, GREETING, ModeratedChat
from tests.support.machines import Server, position, request


@pytest.fixture
def classroom():
    return ModeratedChat()


def test_only_the_teacher_can_moderate(classroom):
    for machine in ("", ANAS_MACHINE):
        assert classroom.decide("close", source=machine)["rule"] == "teacher_only"
    assert classroom.write("ana", ANAS_MACHINE) == ACCEPTED


def test_only_the_teacher_can_write_in_a_closed_class(classroom):
    classroom.decide("close")
    assert classroom.ask(request("publish", user="ana", **GREETING), source=ANAS_MACHINE)["code"] == "refused"
    before = classroom.node.log.last.index
    assert classroom.write("ana", ANAS_MACHINE) == classroom.write("ana") == "class_closed"
    for service, data in {
        "message": {"src": "ana", "dst": "bia", "message": "oi"},
        "channel": {"channel": "fuga"},
        "change_channel": {"user": "ana", "channel": "geral", "topic": "x"},
    }.items():
        assert classroom.ask(request(service, **data), source=ANAS_MACHINE)["rule"] == "class_closed"
    assert classroom.node.log.last.index == before, "a refused write is not stored"
    assert classroom.ask(request("login", user="caio"), source=ANAS_MACHINE)["status"] == "sucesso", (
        "who is late can read"
    )
    assert classroom.write("ana", TEACHER) == ACCEPTED
    classroom.decide("open")
    assert classroom.write("ana", ANAS_MACHINE) == ACCEPTED


@pytest.mark.parametrize("decision", [{"action": "close"}, {"action": "mute", "user": "ana"}])
def test_retry_of_a_stored_message_succeeds_despite_later_moderation(classroom, decision):
    """The client has lost the first answer. If it were refused now, its user would send the message again later."""
    assert classroom.write("ana", ANAS_MACHINE, id="mine") == ACCEPTED
    classroom.decide(**decision)
    assert classroom.write("ana", ANAS_MACHINE, id="other") != ACCEPTED
    assert classroom.write("ana", ANAS_MACHINE, id="mine") == ACCEPTED
    assert classroom.texts() == ["oi"]


@pytest.mark.parametrize(
    ("service", "data", "rule"),
    [("publish", {"user": "ana", **GREETING}, "class_closed"), ("moderate", {"action": "open"}, "teacher_only")],
)
def test_reusing_a_pending_logins_request_id_does_not_bypass_moderation(classroom, service, data, rule):
    classroom.decide("close")
    classroom.slow_disk = True
    assert not classroom.ask(request("login", user="ana", id="same"), source=ANAS_MACHINE), (
        "no answer before the commit"
    )
    answer = classroom.ask(request(service, id="same", **data), source=ANAS_MACHINE)
    assert (answer or classroom.late_answers()[-1])["rule"] == rule


@pytest.mark.parametrize(("before", "decision", "rule"), [("open", "close", "class_closed"), ("close", "open", None)])
def test_uncommitted_moderation_applies_to_new_writes(classroom, before, decision, rule):
    classroom.decide(before)
    classroom.slow_disk = True
    classroom.decide(decision)
    classroom.write("ana", ANAS_MACHINE)
    assert [answer.get("rule") for answer in classroom.late_answers()] == [None, rule]
    assert classroom.texts() == ([] if rule else ["oi"])


def test_retry_of_an_uncommitted_message_succeeds_although_the_class_was_closed_since(classroom):
    classroom.slow_disk = True
    classroom.write("ana", ANAS_MACHINE, id="mine")
    classroom.decide("close")
    classroom.write("ana", ANAS_MACHINE, id="mine")
    assert [answer["status"] for answer in classroom.late_answers()] == ["OK", "sucesso", "OK"]
    assert classroom.texts() == ["oi"]


def test_machine_mute_still_applies_after_a_coordinator_change(classroom):
    classroom.write("ana", ANAS_MACHINE)
    again = Server("a", ("a",), classroom.time, rank=1, disk=classroom.disk)
    again.wait(3.0)
    assert again.ask(request("moderate", action="mute", user="ana"))["machine"] == ANAS_MACHINE
    assert again.ask(request("publish", user="bia", **GREETING), source=ANAS_MACHINE)["rule"] == "muted"


def test_users_ip_address_is_recorded_only_at_the_first_login(classroom):
    for machine in (ANAS_MACHINE, BIAS_MACHINE):
        classroom.ask(request("login", user="caio"), source=machine)
    assert classroom.decide("mute", user="caio")["machine"] == ANAS_MACHINE


def test_hiding_a_user_also_hides_their_channel_topics_and_mentions(classroom):
    classroom.send("channel", channel="hers", user="bia")
    classroom.send("place", user="ana", place="geral", joined=True)
    classroom.write("bia", message="@ana rude")
    for channel in ("geral", "hers"):
        classroom.send("change_channel", user="bia", channel=channel, topic="rude")
    assert classroom.decide("hide", user="bia")["channels"] == ["hers"]
    assert "topics" not in classroom.send("channels")
    assert "topic" not in classroom.send("history", channel="geral")
    assert classroom.send("places", user="ana")["places"][0]["mentions"] == 0
    classroom.send("change_channel", user="ana", channel="hers", topic="kind")
    assert classroom.send("channels")["topics"] == {"hers": "kind"}


def test_muted_user_cannot_come_back_under_another_name(classroom):
    assert classroom.write("ana", ANAS_MACHINE) == ACCEPTED
    assert classroom.decide("mute", user="ana")["machine"] == ANAS_MACHINE
    assert classroom.write("ana", BIAS_MACHINE) == "muted", "from another machine"
    assert classroom.write("bia", ANAS_MACHINE) == "muted", "under another name"
    assert classroom.ask(request("login", user="new"), source=ANAS_MACHINE)["rule"] == "muted"
    assert classroom.ask(request("login", user="ana"), source=ANAS_MACHINE)["status"] == "sucesso", "to read"
    assert classroom.write("bia", BIAS_MACHINE) == ACCEPTED
    classroom.decide("unmute", user="ana")
    assert classroom.write("ana", ANAS_MACHINE) == ACCEPTED


def test_user_without_a_known_machine_is_muted_by_name(classroom):
    assert classroom.decide("mute", user="ana")["machine"] == ""
    assert classroom.write("ana") == classroom.write("ana", ANAS_MACHINE) == "muted"
    assert classroom.write("bia") == ACCEPTED


@pytest.mark.parametrize("action", ["mute", "hide"])
def test_moderating_an_unknown_user_is_an_error(classroom, action):
    assert classroom.decide(action, user="nobody")["rule"] == "user_unknown"


def test_slow_mode_limits_each_user_and_each_machine(classroom):
    classroom.decide("slow", number=10)
    assert classroom.write("ana", ANAS_MACHINE) == ACCEPTED
    assert classroom.write("ana", BIAS_MACHINE) == "slow_mode", "the same person at another machine"
    assert classroom.write("bia", ANAS_MACHINE) == "slow_mode", "another name at the same machine"
    assert classroom.write("bia", BIAS_MACHINE) == ACCEPTED
    classroom.turn(10.0)
    assert classroom.write("ana", ANAS_MACHINE) == ACCEPTED
    classroom.decide("slow", number=0)
    assert classroom.write("ana", ANAS_MACHINE) == ACCEPTED


def test_request_without_a_user_name_does_not_delay_others_in_slow_mode(classroom):
    classroom.decide("slow", number=10)
    for name, machine in (("one", ANAS_MACHINE), ("two", BIAS_MACHINE)):
        assert classroom.ask(request("channel", channel=name), source=machine)["status"] == "sucesso"


def test_slow_mode_does_not_count_a_broker_retry_as_a_second_message(classroom):
    classroom.decide("slow", number=10)
    (start,) = classroom.node.chat.tables.resident("starts")
    for _copy in range(2):
        classroom.work(
            500, request("publish", user="ana", **GREETING), RequestKey(int(start[0]), 500, 1), source=ANAS_MACHINE
        )
    assert classroom.texts() == ["oi"]
    assert [answer.code for answer in classroom.answers()] == ["ok", "ok"]


def test_repeated_request_does_not_count_as_a_second_message_in_slow_mode(classroom):
    classroom.decide("slow", number=10)
    for _attempt in range(2):
        assert classroom.write("ana", ANAS_MACHINE, id="a1") == ACCEPTED
    assert classroom.texts() == ["oi"]


def test_slow_mode_cannot_be_bypassed_by_reusing_a_request_id(classroom):
    classroom.decide("slow", number=10)
    assert classroom.write("ana", ANAS_MACHINE, id="a1") == ACCEPTED
    assert classroom.write("ana", ANAS_MACHINE, id="a1", message="more") == "slow_mode"


def test_text_of_a_hidden_message_is_replaced_in_every_answer(classroom):
    index = classroom.publish("rude")["index"]
    classroom.publish("kind")
    classroom.decide("hide", number=index)
    hidden = "(hidden by the teacher)"
    assert classroom.texts() == [hidden, "kind"]
    classroom.decide("hide", user="ana")
    classroom.publish("later")
    assert classroom.texts() == [hidden, hidden, "later"]


def test_decisions_of_the_teacher_survive_a_restart(classroom):
    classroom.write("ana", ANAS_MACHINE)
    classroom.decide("close")
    classroom.decide("slow", number=5)
    classroom.decide("mute", user="ana")
    again = Server("a", ("a",), classroom.time, rank=1, disk=classroom.disk)
    again.wait(3.0)
    told = again.ask(request("status"))["moderation"]
    assert told == {"closed": True, "slow": 5, "muted": {"ana": ANAS_MACHINE}}
    assert again.ask(request("publish", user="bia", **GREETING), source=BIAS_MACHINE)["rule"] == "class_closed"


@pytest.mark.parametrize("source", [BIAS_MACHINE, ANAS_MACHINE, ""])
def test_only_the_teacher_sees_a_muted_users_machine(classroom, source):
    classroom.write("ana", ANAS_MACHINE)
    classroom.decide("mute", user="ana")
    assert classroom.ask(request("status"), source=source)["moderation"]["muted"] == {"ana": ""}
    for service in ("status", "users", "channels", "members", "places", "history", "search"):
        assert ANAS_MACHINE not in str(classroom.ask(request(service, user="ana", text="oi"), source=source))
    assert ANAS_MACHINE not in str(classroom.node.status(classroom.time.now))


def test_slow_mode_tracks_a_bounded_number_of_users(classroom, monkeypatch):
    monkeypatch.setattr(moderation, "WRITERS_MAX", 1)
    classroom.decide("slow", number=10)
    assert classroom.write("ana") == ACCEPTED
    assert classroom.write("bia") == ACCEPTED
    assert classroom.write("ana") == ACCEPTED


def test_retry_of_a_stored_message_succeeds_after_the_user_is_muted():
    classroom = ModeratedChat()
    classroom.from_broker(RegisterSession(nonce="x.1"))
    key = RequestKey(classroom.node.log.last.index, 1, 1)
    classroom.work(1, request("publish", user="ana", **GREETING), key)
    classroom.decide("mute", user="ana")
    assert classroom.write("ana") == "muted"
    classroom.work(1, request("publish", user="ana", **GREETING), key)
    assert ([answer.code for answer in classroom.answers()], classroom.texts()) == (["ok", "ok"], ["oi"])


def test_new_coordinator_applies_a_long_backlog_before_accepting_writes(monkeypatch):
    monkeypatch.setattr(teacher_decisions, "INSPECTED_MAX", 1)
    log, chat = SimpleNamespace(last=position(1, 9)), SimpleNamespace(applied=2)
    decisions = teacher_decisions.TeacherDecisions(SimpleNamespace(noop_position=log.last), log, chat)
    assert not decisions.are_applied()
    chat.applied = 9
    assert decisions.are_applied()
