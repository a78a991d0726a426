"""Protected names on one server: the guard, private messages, and the teacher's help."""

import pytest

from coreto.core.chat import protected_names
from coreto.wire.name_codes import code_in, has_stray_code, hash_of, new_code
from coreto.wire.publication import read_publication
from coreto.wire.services import TEACHER
from tests.core.chat.classes import ANAS, BIAS, MINE, OTHER, PRIVATE, Room
from tests.support.machines import request


@pytest.fixture
def room():
    """ana has protected her name, and bia has not."""
    made = Room()
    assert not made.protect("ana")
    return made


def test_new_codes_differ_and_are_recognised():
    codes = {new_code() for _number in range(100)}
    assert len(codes) == 100
    assert all(code_in(f"é {code}!") == code for code in codes)
    assert not code_in("para-cada-casa-nada")


@pytest.mark.parametrize(
    "text", ["msg1 msg2 msg3 msg4 msg5", "msg2-msg3-msg4-msg5", "cap2-sec3-tab4-pag5", "srv2, srv3, tcp4, udp6"]
)
def test_numbered_list_is_not_mistaken_for_a_code(text):
    assert not has_stray_code(text)


def test_new_or_known_code_is_found_in_a_text():
    assert all(has_stray_code(f"é {new_code()}!") for _number in range(100))
    assert has_stray_code(MINE.replace("-", " ").upper(), {MINE})


@pytest.mark.parametrize(
    "typed", [MINE, MINE.upper(), f" {MINE}\n", *(MINE.replace("-", by) for by in ("", " ", "\u2013"))]
)
def test_code_is_accepted_as_people_type_it(room, typed):
    assert not room.write("ana", BIAS, name_code=typed)


@pytest.mark.parametrize("code", [None, "", OTHER, MINE[:-1], 7, hash_of(MINE)])
@pytest.mark.parametrize("source", [ANAS, "", TEACHER])
def test_wrong_code_is_refused_without_an_entry_and_the_owner_goes_on(room, code, source):
    before = room.node.log.last.index
    refusal = room.ask(request("publish", user="ana", channel="geral", message="oi", name_code=code), source=source)
    assert (refusal["rule"], refusal["fields"]) == ("name_protected", {"user": "ana"})
    assert room.node.log.last.index == before
    assert not room.write("ana", source, name_code=MINE)


def test_user_chosen_password_is_not_accepted_as_a_code(room):
    assert room.protect("bia", "senha123") == room.decide("code", user="ana")["rule"] == "name_code_form"


def test_name_of_a_channel_cannot_be_protected(room):
    assert room.protect("geral") == "name_is_channel"
    assert room.tell("users")["protected"] == ["ana"]


def test_code_does_not_affect_requests_without_a_user(room):
    assert room.tell("history", channel="geral", name_code=MINE)["status"] == "OK"


def test_first_of_two_concurrent_protection_requests_wins(room):
    room.slow_disk = True
    room.protect("bia", MINE)
    room.protect("bia", OTHER)
    room.write("bia", TEACHER)
    assert [answer.get("rule") for answer in room.late_answers()] == [None, "name_protected", "name_protected"]


def test_private_message_is_read_only_with_the_code(room):
    assert room.tell("message", src="bia", dst="ana", message="nota 7", id="secret-id")["private"]
    hint = room.published[-1]
    assert read_publication(hint.topic, hint.body).seq == 1
    assert not any(word in hint.body for word in (b"nota", b"bia", b"secret-id"))
    assert not room.protect("ana"), "protecting it again changes nothing"
    assert room.mail("ana", name_code=MINE) == room.found("ana", name_code=MINE) == ["nota 7"]
    assert (room.mail("bia", peer="ana"), room.found("bia")) == ([PRIVATE], []), "anybody can read as bia"
    assert "secret-id" not in str(room.tell("history", user="bia", peer="ana"))


def test_protected_sender_can_read_messages_sent_since_protection(room):
    room.message("bia", "ana", "antes")
    room.protect("bia", OTHER)
    room.tell("message", src="bia", dst="ana", message="depois", name_code=OTHER)
    assert room.mail("bia", peer="ana", name_code=OTHER) == [PRIVATE, "depois"]


def test_message_to_an_unprotected_name_is_open_even_if_it_is_retried_later(room):
    message = {"src": "ana", "dst": "bia", "message": "aberta", "name_code": MINE, "id": "one"}
    assert "private" not in room.tell("message", **message)
    assert b"aberta" in room.published[-1].body
    room.protect("bia", OTHER)
    assert "private" not in room.tell("message", **message)


@pytest.mark.parametrize(("code", "text", "unread"), [(MINE, "nota 7", 1), (OTHER, PRIVATE, 0)])
def test_freed_name_gives_its_private_messages_only_to_the_former_code(room, code, text, unread):
    room.message("bia", "ana", "nota 7")
    room.decide("free", user="ana")
    room.restart()
    refusal = room.tell("login", user="ana", name_code=MINE)
    assert (refusal["rule"], refusal["fields"]) == ("name_freed", {"user": "ana"})
    assert (room.mail("ana"), room.found("ana")) == ([PRIVATE], [])
    assert not room.protect("ana", code)
    assert room.mail("ana", name_code=code) == [text]
    assert len(room.tell("places", user="ana", name_code=code)["places"]) == unread


def test_new_code_replaces_the_old_one_and_keeps_the_messages(room):
    room.message("bia", "ana", "nota 7")
    assert room.decide("code", BIAS, user="ana", name_code=OTHER)["rule"] == "teacher_only"
    room.decide("code", user="ana", name_code=OTHER)
    room.restart()
    assert room.write("ana", ANAS, name_code=MINE) == "name_protected"
    assert room.mail("ana", name_code=OTHER) == ["nota 7"]


def test_teacher_protects_a_name_for_a_student(room):
    assert room.decide("free", user="bia")["status"] == "sucesso"
    room.decide("code", user="bia", name_code=OTHER)
    assert room.node.chat.tables.get("owners", ("bia",)) == (hash_of(OTHER), room.node.log.last.index, "", 0)
    room.tell("message", src="ana", dst="bia", message="oi", name_code=MINE)
    assert room.write("bia", TEACHER) == "name_protected"
    assert room.mail("bia", name_code=OTHER) == ["oi"]


def test_teachers_name_is_marked_needs_no_code_and_is_not_freed_in_bulk(room):
    room.protect("prof", OTHER, TEACHER)
    room.write("ana", TEACHER, name_code=MINE, by_teacher=True)
    room.decide("free_all")
    assert room.tell("users")["protected"] == room.tell("users")["teachers"] == ["prof"]
    assert room.write("prof", BIAS) == room.protect("prof", MINE, TEACHER) == "name_protected"
    assert not room.write("prof", TEACHER)
    assert not room.write("prof", BIAS, name_code=OTHER)
    room.decide("free", user="prof")
    room.write("prof", BIAS)
    rows = room.tell("history", channel="geral")["messages"]
    assert [row.get("by_teacher") for row in rows] == [None, True, True, None]


@pytest.mark.parametrize(
    ("name", "similar"),
    [
        *(("prof", each) for each in ("Prof", "pr0f", "próf", "prof.", "p r o f", "prof ✓", "prøf", "pr\u043ef")),
        *(("prof", each) for each in ("pr\u0585f", "\U0001d40frof", "\u1d18\u0280\u1d0f\ua730")),
        ("caio", "\u0441\u0430\u0456\u043e"),
        ("alice", "AIice"),
        ("dog", "d\u25cbg"),
    ],
)
def test_new_lookalike_is_refused_while_the_name_is_protected(room, name, similar):
    room.protect(name, OTHER)
    assert room.write(similar, BIAS) == room.protect(similar) == "name_similar"
    assert room.tell("login", user=similar)["fields"] == {"user": similar, "other": name}
    room.decide("free", user=name)
    assert "rule" not in room.tell("login", user=similar)


def test_name_in_use_is_not_locked_out_by_a_protection(room):
    room.protect("Bia", OTHER)
    assert not room.write("bia", BIAS)
    assert room.protect("bia", source=BIAS) == ""
    assert room.tell("login", user="BIA")["rule"] == "name_similar"


def test_distinct_names_are_not_treated_as_lookalikes(room):
    assert not any(map(room.protect, ("ana2", "ana souza", "anna", "王小明", "李小龙", "🙂", "🙃")))


@pytest.mark.parametrize(
    "names",
    [
        *(("Lara", "Iara"), ("lara", "iara"), ("Liana", "Ilana"), ("Lia", "Ila"), ("Lan", "Ian"), ("Erna", "Ema")),
        *(("Rafaela", "Rafael A."), ("Daniela", "Daniel A"), ("Mariana", "Mari Ana"), ("Lina", "Ilna")),
        *(("विमल", "विमला"), ("कमल", "कोमल"), ("สมชาย", "สมชัย"), ("Hùng", "Hưng"), ("かな", "がな"), ("Юля", "Юлия")),
    ],
)
def test_two_real_names_can_both_be_protected(names):
    for order in (names, names[::-1]):
        assert not any(map(Room().protect, order))


def test_user_can_take_the_name_of_a_deleted_channel_without_its_messages(room):
    room.tell("channel", channel="joao", user="bia")
    room.write("bia", channel="joao")
    assert room.tell("login", user="joao")["rule"] == "name_is_channel"
    room.tell("change_channel", user="bia", channel="joao", remove=True)
    assert room.tell("login", user="joao")["seq"] == 0
    room.message("bia", "joao", "bem-vindo")
    room.restart()
    assert room.mail("joao") == room.mail("joao", peer="bia") == ["bem-vindo"]


def test_user_with_the_former_name_of_a_channel_leaves_its_messages_alone(room):
    room.tell("channel", channel="joao", user="bia")
    room.write("bia", channel="joao", message="nota do canal")
    room.tell("change_channel", user="bia", channel="joao", rename="redes")
    room.protect("joao", OTHER)
    room.message("bia", "joao", "nota direta")
    assert [row["message"] for row in room.tell("history", channel="redes")["messages"]] == ["nota do canal"]
    assert room.mail("joao", name_code=OTHER) == ["nota direta"]
    assert room.found("joao", name_code=OTHER) == ["nota do canal", "nota direta"]
    assert room.found("ana", name_code=MINE) == ["nota do canal"]


def test_name_hoarding_limit_exempts_owners_and_the_teacher(room, monkeypatch):
    monkeypatch.setattr(protected_names, "NAMES_PER_MACHINE", 2)
    monkeypatch.setattr(protected_names, "NAMES_MAX", 6)
    assert not room.protect("caio")
    refusal = room.ask(request("protect", user="duda", name_code=MINE), source=ANAS)
    assert (refusal["rule"], refusal["fields"]) == ("names_many", {"limit": "2"})
    assert not room.protect("bia", source=BIAS)
    assert not any(room.protect(name, source="") for name in ("duda", "eva", "gil"))
    refusal = room.ask(request("protect", user="ivo", name_code=MINE), source=BIAS)
    assert (refusal["rule"], refusal["fields"]) == ("names_full", {"limit": "6"})
    assert not room.protect("ana")
    assert not room.protect("prof", source=TEACHER)


def test_muting_an_impersonator_does_not_mute_the_real_user(room):
    room.write("ana", ANAS, name_code=MINE)
    room.write("bia", ANAS, message="ofensa")
    abuse = room.node.log.last.index
    room.protect("bia", OTHER, BIAS)
    told = room.decide("mute_author", number=abuse)
    assert [told[key] for key in ("user", "machine", "name_muted", "affected")] == ["bia", ANAS, False, ["ana"]]
    assert not room.write("bia", BIAS, name_code=OTHER)
    assert room.protect("bia2") == room.write("ana", ANAS, name_code=MINE) == "muted"
    assert not room.protect("ana"), "a muted owner can still log in and read"
    assert room.tell("status")["moderation"]["muted_authors"] == {"bia": [ANAS]}
    assert room.ask(request("status"), source=BIAS)["moderation"]["muted_authors"] == {"bia": []}
    room.decide("unmute", user="bia")
    assert not room.protect("bia2")


def test_muting_an_author_with_a_protected_name_holds_on_every_machine(room):
    room.write("ana", ANAS, name_code=MINE)
    assert room.decide("mute_author", number=room.node.log.last.index)["name_muted"]
    assert room.write("ana", BIAS, name_code=MINE) == room.write("bia", ANAS) == "muted"


def test_muting_an_author_without_a_machine_mutes_the_name(room):
    room.write("bia")
    room.decide("mute_author", number=room.node.log.last.index)
    assert room.write("bia", BIAS) == room.protect("bia", source=BIAS) == "muted"
    assert not room.write("ana", name_code=MINE)


@pytest.mark.parametrize("index", [1, 3, 10**9])
def test_only_a_message_has_an_author(room, index):
    assert room.decide("mute_author", number=index)["rule"] == "message_unknown"
