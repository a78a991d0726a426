"""A device without the code asks for a name, the teacher answers, and senders are warned."""

import pytest

from coreto.core.chat import name_requests, protected_names
from coreto.wire.name_codes import new_code
from coreto.wire.services import TEACHER
from tests.core.chat.classes import ANAS, BIAS, MINE, OTHER, PRIVATE, Room
from tests.support.machines import request

THIRD = "xyz2-wvu3-tsr4-qpn5"


class Semester(Room):
    def claim(self, user, code, source=BIAS):
        return self.ask(request("claim", user=user, name_code=code), source=source)

    def admit(self, code):
        self.claim("ana", code)
        return self.decide("admit")["admitted"]

    def requests(self):
        return [(one["user"], one["contested"]) for one in self.tell("status").get("requests", ())]

    def warning(self, source=BIAS):
        """Send ana a message as people's programs do; return the rule that holds it back."""
        return self.ask(request("message", src="bia", dst="ana", message="oi", warn=True), source=source).get("rule")

    def send_anyway(self):
        self.ask(request("message", src="bia", dst="ana", message="mesmo assim"), source=BIAS)


@pytest.fixture
def room():
    """ana has protected her name, and got a private message."""
    made = Semester()
    made.protect("ana")
    made.message("bia", "ana", "nota 7")
    return made


def test_name_request_does_not_affect_the_owner_and_only_the_teacher_sees_its_digits(room):
    digits = room.claim("ana", OTHER)["digits"]
    assert room.claim("ana", OTHER)["digits"] == digits
    assert room.tell("status")["requests"] == [{"user": "ana", "digits": digits, "machine": BIAS, "contested": False}]
    assert "requests" not in room.ask(request("status"), source=ANAS)
    assert room.write("ana", BIAS, name_code=OTHER) == "name_protected"
    assert room.mail("ana", name_code=MINE) == ["nota 7"]
    assert room.warning() is None
    assert room.decide("mute", user="ana")["machine"] == ANAS


def test_confirmed_device_gets_all_messages_and_the_only_code(room):
    digits, rivals = (room.claim("ana", code)["digits"] for code in (OTHER, THIRD))
    assert room.decide("confirm", BIAS, user="ana", number=digits)["rule"] == "teacher_only"
    assert room.decide("confirm", user="bia", number=digits)["rule"] == "request_unknown"
    room.restart()
    room.decide("confirm", user="ana", number=digits)
    assert room.mail("ana", name_code=OTHER) == ["nota 7"]
    assert room.protect("ana", MINE) == room.protect("ana", THIRD) == "name_protected"
    assert room.decide("confirm", user="ana", number=rivals)["rule"] == "request_unknown"
    assert room.warning() is None


def test_admitted_device_cannot_read_old_messages_and_yields_to_an_earlier_code(room):
    assert room.admit(OTHER) == room.tell("users")["admitted"] == ["ana"]
    assert room.admit(THIRD) == ["ana"]
    room.send_anyway()
    room.restart()
    assert room.mail("ana", name_code=THIRD) == [PRIVATE, "mesmo assim"]
    assert room.found("ana", name_code=THIRD) == []
    assert room.write("ana", ANAS, name_code=MINE) == "name_admitted"
    assert not room.protect("ana", MINE)
    assert room.mail("ana", name_code=MINE) == ["nota 7", "mesmo assim"]
    assert room.protect("ana", OTHER) == room.protect("ana", THIRD) == "name_protected"
    assert "admitted" not in room.tell("users")


def test_admitted_device_gets_the_earlier_messages_once_it_is_confirmed(room):
    room.admit(OTHER)
    digits = room.claim("ana", OTHER)["digits"]
    assert room.decide("admit")["admitted"] == []
    room.decide("confirm", user="ana", number=digits)
    assert room.mail("ana", name_code=OTHER) == ["nota 7"]
    assert room.protect("ana", MINE) == "name_protected"


def test_first_code_stays_valid_after_any_number_of_admissions(room, monkeypatch):
    monkeypatch.setattr(protected_names, "DISPLACED_OWNERS_MAX", 2)
    for code in (OTHER, THIRD, new_code()):
        room.admit(code)
    assert room.protect("ana", OTHER) == "name_protected"
    assert room.protect("ana", THIRD) == room.protect("ana", MINE) == ""


def test_admitted_device_cannot_delete_the_users_channels(room):
    room.tell("channel", channel="grupo", user="ana", name_code=MINE)
    room.admit(OTHER)
    removal = request("change_channel", user="ana", channel="grupo", remove=True, name_code=OTHER)
    assert room.ask(removal, source=BIAS)["rule"] == "not_creator"


@pytest.mark.parametrize("by_owner", [True, False], ids=["the owner writes", "another device asks"])
def test_contested_request_is_not_admitted(room, by_owner):
    room.claim("ana", OTHER)
    if by_owner:
        room.write("ana", ANAS, name_code=MINE)
    else:
        room.claim("ana", THIRD, ANAS)
    assert room.admit(OTHER) == []
    assert set(room.requests()) == {("ana", True)}


def test_request_expires(room, monkeypatch):
    monkeypatch.setattr(name_requests, "REQUEST_SECONDS", 2)
    digits = room.claim("ana", OTHER)["digits"]
    room.wait(3)
    assert room.requests() == room.decide("admit")["admitted"] == []
    assert room.decide("confirm", user="ana", number=digits)["rule"] == "request_unknown"
    assert room.admit(THIRD) == ["ana"]


def test_name_requests_are_limited_per_machine_and_in_total(room, monkeypatch):
    monkeypatch.setattr(name_requests, "REQUESTS_PER_MACHINE", 2)
    monkeypatch.setattr(name_requests, "REQUESTS_MAX", 3)
    rules = [room.claim("ana", new_code(), source).get("rule") for source in (BIAS, BIAS, BIAS, ANAS, ANAS)]
    assert rules == [None, None, "requests_many", None, "requests_many"]


def test_unprotected_name_and_teachers_name_cannot_be_requested(room):
    room.protect("prof", THIRD, TEACHER)
    assert [room.claim(name, OTHER)["rule"] for name in ("bia", "prof")] == ["request_needless", "request_teacher"]


def test_sender_is_warned_once_for_each_admitted_device_and_nothing_is_stored(room):
    for code in (OTHER, THIRD):
        room.admit(code)
        before = room.node.log.last.index
        assert room.warning() == room.warning() == "receiver_admitted"
        assert room.node.log.last.index == before
        room.send_anyway()
        assert room.warning() is None
    assert room.warning(ANAS) == "receiver_admitted", "somebody else may have answered under the name bia"
    room.protect("ana", MINE)
    assert room.warning(ANAS) is None


@pytest.mark.parametrize(("code", "rule"), [(None, "receiver_changed"), (OTHER, "receiver_changed"), (MINE, None)])
def test_sender_is_warned_after_a_name_was_freed_unless_its_owner_is_back(room, code, rule):
    room.decide("free_all")
    if code:
        room.protect("ana", code)
    assert room.warning() == rule
    room.send_anyway()
    assert room.warning() is None


def test_teachers_topic_is_pinned_and_every_topic_has_an_author(room):
    def set_topic(user, text, source):
        return room.ask(request("change_channel", user=user, channel="geral", topic=text), source=source).get("rule")

    room.tell("login", user="prof")
    assert set_topic("bia", "dúvidas", BIAS) is None
    assert room.tell("channels")["authors"] == {"geral": {"user": "bia", "by_teacher": False}}
    set_topic("prof", "prova na sexta", TEACHER)
    room.restart()
    assert set_topic("bia", "prova cancelada", BIAS) == set_topic("prof", "", BIAS) == "topic_pinned"
    assert room.tell("channels")["authors"] == {"geral": {"user": "prof", "by_teacher": True}}
    assert room.tell("history", channel="geral")["author"] == "prof"
    set_topic("prof", "", TEACHER)
    assert set_topic("bia", "livre", BIAS) is None


@pytest.mark.parametrize("change", [{"rename": "redes"}, {"remove": True}])
def test_members_learn_who_renamed_or_removed_their_channel(room, change):
    created = room.tell("channel", channel="grupo", user="bia")["index"]
    room.tell("change_channel", user="ana", channel="grupo", name_code=MINE, **change)
    assert room.tell("history", channel="grupo", created=created)["author"] == "ana"


def test_two_requests_for_a_name_get_different_digits_also_from_the_same_seed(room, monkeypatch):
    monkeypatch.setattr(name_requests, "crc32", lambda _bytes: 7)
    assert room.claim("ana", OTHER)["digits"] != room.claim("ana", THIRD)["digits"]


def test_sender_who_never_wrote_to_a_freed_name_is_not_warned(room):
    room.tell("login", user="caio")
    room.decide("free", user="ana")
    answer = room.ask(request("message", src="caio", dst="ana", message="oi", warn=True), source=BIAS)
    assert (answer.get("rule"), room.warning()) == (None, "receiver_changed")


def test_each_owner_keeps_the_machine_that_claimed_the_name(room):
    room.admit(OTHER)
    assert room.node.chat.tables.get("owners", ("ana",))[2] == BIAS
    room.restart()
    room.protect("ana", MINE, source=BIAS)
    assert room.node.chat.tables.get("owners", ("ana",))[2] == ANAS


def test_displaced_owner_is_not_admitted_as_a_new_one(room):
    room.admit(OTHER)
    assert room.admit(MINE) == []


def test_revoked_code_stays_revoked_after_a_restart(room):
    room.admit(OTHER)
    room.admit(THIRD)
    room.protect("ana", MINE)
    room.restart()
    assert room.protect("ana", OTHER) == "name_protected"


def test_evicted_displaced_owner_stays_evicted_after_a_restart(room, monkeypatch):
    monkeypatch.setattr(protected_names, "DISPLACED_OWNERS_MAX", 2)
    for code in (OTHER, THIRD, new_code()):
        room.admit(code)
    room.restart()
    assert room.protect("ana", OTHER) == "name_protected"


def test_name_is_not_freed_once_its_owner_has_it_again(room):
    owners = room.node.chat.owners
    room.decide("free", user="ana")
    assert (owners.was_freed("ana"), owners.since("ana")) == (True, 0)
    room.protect("ana", MINE)
    assert not owners.was_freed("ana")
