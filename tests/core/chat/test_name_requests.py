"""A device without the code asks for a name, the teacher answers, and senders are warned."""

import pytest

from coreto.core.chat import name_requests, protected_names
from coreto.wire.name_codes import new_code
from coreto.wire.services import TEACHER
from tests.core.chat.classes import ACCEPTED, ANAS_MACHINE, BIAS_MACHINE, OTHER_CODE, OWN_CODE, PRIVATE, ProtectedChat
from tests.support.machines import request

THIRD_CODE = "xyz2-wvu3-tsr4-qpn5"


class Semester(ProtectedChat):
    def claim(self, user, code, source=BIAS_MACHINE):
        return self.ask(request("claim", user=user, name_code=code), source=source)

    def admit(self, code):
        self.claim("ana", code)
        return self.decide("admit")["admitted"]

    def requests(self):
        return [(one["user"], one["contested"]) for one in self.send("status").get("requests", ())]

    def warning(self, source=BIAS_MACHINE):
        """Send ana a message as people's programs do; return the rule that holds it back."""
        return self.ask(request("message", src="bia", dst="ana", message="oi", warn=True), source=source).get("rule")

    def send_anyway(self):
        self.ask(request("message", src="bia", dst="ana", message="mesmo assim"), source=BIAS_MACHINE)


@pytest.fixture
def classroom():
    """ana has protected her name, and got a private message."""
    made = Semester()
    made.protect("ana")
    made.message("bia", "ana", "nota 7")
    return made


def test_pending_claim_on_a_user_name_does_not_affect_its_current_owner(classroom):
    digits = classroom.claim("ana", OTHER_CODE)["digits"]
    assert classroom.claim("ana", OTHER_CODE)["digits"] == digits
    assert classroom.send("status")["requests"] == [
        {"user": "ana", "digits": digits, "machine": BIAS_MACHINE, "contested": False}
    ]
    assert "requests" not in classroom.ask(request("status"), source=ANAS_MACHINE)
    assert classroom.write("ana", BIAS_MACHINE, name_code=OTHER_CODE) == "name_protected"
    assert classroom.mail("ana", name_code=OWN_CODE) == ["nota 7"]
    assert classroom.warning() is None
    assert classroom.decide("mute", user="ana")["machine"] == ANAS_MACHINE


def test_claim_confirmed_by_the_teacher_transfers_the_name_and_its_private_messages(classroom):
    digits, rivals = (classroom.claim("ana", code)["digits"] for code in (OTHER_CODE, THIRD_CODE))
    assert classroom.decide("confirm", BIAS_MACHINE, user="ana", number=digits)["rule"] == "teacher_only"
    assert classroom.decide("confirm", user="bia", number=digits)["rule"] == "request_unknown"
    classroom.restart()
    classroom.decide("confirm", user="ana", number=digits)
    assert classroom.mail("ana", name_code=OTHER_CODE) == ["nota 7"]
    assert classroom.protect("ana", OWN_CODE) == classroom.protect("ana", THIRD_CODE) == "name_protected"
    assert classroom.decide("confirm", user="ana", number=rivals)["rule"] == "request_unknown"
    assert classroom.warning() is None


def test_provisional_name_owner_cannot_read_old_messages_and_can_be_ousted_by_the_original(classroom):
    assert classroom.admit(OTHER_CODE) == classroom.send("users")["admitted"] == ["ana"]
    assert classroom.admit(THIRD_CODE) == ["ana"]
    classroom.send_anyway()
    classroom.restart()
    assert classroom.mail("ana", name_code=THIRD_CODE) == [PRIVATE, "mesmo assim"]
    assert classroom.found("ana", name_code=THIRD_CODE) == []
    assert classroom.write("ana", ANAS_MACHINE, name_code=OWN_CODE) == "name_admitted"
    assert classroom.protect("ana", OWN_CODE) == ACCEPTED
    assert classroom.mail("ana", name_code=OWN_CODE) == ["nota 7", "mesmo assim"]
    assert classroom.protect("ana", OTHER_CODE) == classroom.protect("ana", THIRD_CODE) == "name_protected"
    assert "admitted" not in classroom.send("users")


def test_provisional_name_owner_can_read_old_messages_once_the_teacher_confirms(classroom):
    classroom.admit(OTHER_CODE)
    digits = classroom.claim("ana", OTHER_CODE)["digits"]
    assert classroom.decide("admit")["admitted"] == []
    classroom.decide("confirm", user="ana", number=digits)
    assert classroom.mail("ana", name_code=OTHER_CODE) == ["nota 7"]
    assert classroom.protect("ana", OWN_CODE) == "name_protected"


def test_original_name_code_still_works_after_a_name_changes_hands_many_times(classroom, monkeypatch):
    monkeypatch.setattr(protected_names, "DISPLACED_OWNERS_MAX", 2)
    for code in (OTHER_CODE, THIRD_CODE, new_code()):
        classroom.admit(code)
    assert classroom.protect("ana", OTHER_CODE) == "name_protected"
    assert classroom.protect("ana", THIRD_CODE) == classroom.protect("ana", OWN_CODE) == ACCEPTED


def test_provisional_name_owner_cannot_delete_the_original_owners_channels(classroom):
    classroom.send("channel", channel="grupo", user="ana", name_code=OWN_CODE)
    classroom.admit(OTHER_CODE)
    removal = request("change_channel", user="ana", channel="grupo", remove=True, name_code=OTHER_CODE)
    assert classroom.ask(removal, source=BIAS_MACHINE)["rule"] == "not_creator"


@pytest.mark.parametrize("by_owner", [True, False], ids=["the owner writes", "another device asks"])
def test_contested_claim_on_a_user_name_is_not_granted(classroom, by_owner):
    classroom.claim("ana", OTHER_CODE)
    if by_owner:
        classroom.write("ana", ANAS_MACHINE, name_code=OWN_CODE)
    else:
        classroom.claim("ana", THIRD_CODE, ANAS_MACHINE)
    assert classroom.admit(OTHER_CODE) == []
    assert set(classroom.requests()) == {("ana", True)}


def test_pending_claim_on_a_user_name_expires(classroom, monkeypatch):
    monkeypatch.setattr(name_requests, "REQUEST_SECONDS", 2)
    digits = classroom.claim("ana", OTHER_CODE)["digits"]
    classroom.wait(3)
    assert classroom.requests() == classroom.decide("admit")["admitted"] == []
    assert classroom.decide("confirm", user="ana", number=digits)["rule"] == "request_unknown"
    assert classroom.admit(THIRD_CODE) == ["ana"]


def test_claims_on_user_names_are_limited_per_machine_and_in_total(classroom, monkeypatch):
    monkeypatch.setattr(name_requests, "REQUESTS_PER_MACHINE", 2)
    monkeypatch.setattr(name_requests, "REQUESTS_MAX", 3)
    rules = [
        classroom.claim("ana", new_code(), source).get("rule")
        for source in (BIAS_MACHINE, BIAS_MACHINE, BIAS_MACHINE, ANAS_MACHINE, ANAS_MACHINE)
    ]
    assert rules == [None, None, "requests_many", None, "requests_many"]


def test_claim_on_an_unprotected_name_or_the_teachers_name_is_refused(classroom):
    classroom.protect("prof", THIRD_CODE, TEACHER)
    assert [classroom.claim(name, OTHER_CODE)["rule"] for name in ("bia", "prof")] == [
        "request_needless",
        "request_teacher",
    ]


def test_sender_is_warned_each_time_the_recipients_name_moves_to_a_new_device(classroom):
    for code in (OTHER_CODE, THIRD_CODE):
        classroom.admit(code)
        before = classroom.node.log.last.index
        assert classroom.warning() == classroom.warning() == "receiver_admitted"
        assert classroom.node.log.last.index == before
        classroom.send_anyway()
        assert classroom.warning() is None
    assert classroom.warning(ANAS_MACHINE) == "receiver_admitted", "somebody else may have answered under the name bia"
    classroom.protect("ana", OWN_CODE)
    assert classroom.warning(ANAS_MACHINE) is None


@pytest.mark.parametrize(
    ("code", "rule"), [(None, "receiver_changed"), (OTHER_CODE, "receiver_changed"), (OWN_CODE, None)]
)
def test_sender_is_warned_if_the_recipients_name_was_released_and_not_reclaimed_by_its_owner(classroom, code, rule):
    classroom.decide("free_all")
    if code:
        classroom.protect("ana", code)
    assert classroom.warning() == rule
    classroom.send_anyway()
    assert classroom.warning() is None


def test_channel_topic_set_by_the_teacher_cannot_be_changed_by_students(classroom):
    def set_topic(user, text, source):
        return classroom.ask(request("change_channel", user=user, channel="geral", topic=text), source=source).get(
            "rule"
        )

    classroom.send("login", user="prof")
    assert set_topic("bia", "dúvidas", BIAS_MACHINE) is None
    assert classroom.send("channels")["authors"] == {"geral": {"user": "bia", "by_teacher": False}}
    set_topic("prof", "prova na sexta", TEACHER)
    classroom.restart()
    assert set_topic("bia", "prova cancelada", BIAS_MACHINE) == set_topic("prof", "", BIAS_MACHINE) == "topic_pinned"
    assert classroom.send("channels")["authors"] == {"geral": {"user": "prof", "by_teacher": True}}
    assert classroom.send("history", channel="geral")["author"] == "prof"
    set_topic("prof", "", TEACHER)
    assert set_topic("bia", "livre", BIAS_MACHINE) is None


@pytest.mark.parametrize("change", [{"rename": "redes"}, {"remove": True}])
def test_members_learn_who_renamed_or_removed_their_channel(classroom, change):
    created = classroom.send("channel", channel="grupo", user="bia")["index"]
    classroom.send("change_channel", user="ana", channel="grupo", name_code=OWN_CODE, **change)
    assert classroom.send("history", channel="grupo", created=created)["author"] == "ana"


def test_two_claims_on_a_name_get_different_confirmation_codes_despite_a_hash_collision(classroom, monkeypatch):
    monkeypatch.setattr(name_requests, "crc32", lambda _bytes: 7)
    assert classroom.claim("ana", OTHER_CODE)["digits"] != classroom.claim("ana", THIRD_CODE)["digits"]


def test_first_time_sender_is_not_warned_that_the_recipients_name_was_released(classroom):
    classroom.send("login", user="caio")
    classroom.decide("free", user="ana")
    answer = classroom.ask(request("message", src="caio", dst="ana", message="oi", warn=True), source=BIAS_MACHINE)
    assert (answer.get("rule"), classroom.warning()) == (None, "receiver_changed")


def test_reclaiming_a_name_restores_the_original_owners_ip_address(classroom):
    classroom.admit(OTHER_CODE)
    assert classroom.node.chat.tables.get("owners", ("ana",))[2] == BIAS_MACHINE
    classroom.restart()
    classroom.protect("ana", OWN_CODE, source=BIAS_MACHINE)
    assert classroom.node.chat.tables.get("owners", ("ana",))[2] == ANAS_MACHINE


def test_displaced_name_owner_is_not_treated_as_a_new_claimant(classroom):
    classroom.admit(OTHER_CODE)
    assert classroom.admit(OWN_CODE) == []


def test_revoked_name_code_stays_revoked_after_a_restart(classroom):
    classroom.admit(OTHER_CODE)
    classroom.admit(THIRD_CODE)
    classroom.protect("ana", OWN_CODE)
    classroom.restart()
    assert classroom.protect("ana", OTHER_CODE) == "name_protected"


def test_name_code_dropped_from_a_names_owner_history_stays_invalid_after_a_restart(classroom, monkeypatch):
    monkeypatch.setattr(protected_names, "DISPLACED_OWNERS_MAX", 2)
    for code in (OTHER_CODE, THIRD_CODE, new_code()):
        classroom.admit(code)
    classroom.restart()
    assert classroom.protect("ana", OTHER_CODE) == "name_protected"


def test_released_name_is_no_longer_marked_as_released_once_its_owner_reclaims_it(classroom):
    owners = classroom.node.chat.owners
    classroom.decide("free", user="ana")
    assert (owners.was_freed("ana"), owners.since("ana")) == (True, 0)
    classroom.protect("ana", OWN_CODE)
    assert not owners.was_freed("ana")
