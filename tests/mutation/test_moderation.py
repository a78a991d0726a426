"""The exact reach of the teacher's decisions."""

from types import SimpleNamespace

import pytest

from coreto.core.chat import moderation
from coreto.texts import Catalogue
from coreto.wire.log import ERASED
from tests.core.chat.classes import ANAS_MACHINE, BIAS_MACHINE, GREETING, OTHER_CODE, ModeratedChat, ProtectedChat
from tests.support.machines import request


@pytest.fixture
def classroom():
    return ModeratedChat()


def test_hiding_a_user_hides_only_their_messages_up_to_that_log_index():
    decisions = {("hidden_until", "ana"): (7,)}
    assert [moderation.is_hidden(decisions, index, "ana") for index in (7, 8)] == [True, False]
    assert not moderation.is_hidden(decisions, 1, "bia")


def test_erased_text_is_shown_as_a_note(classroom):
    assert moderation.visible_text(classroom.node.chat.tables, 1, "ana", ERASED + "1", Catalogue("en")) == "(erased)"


def test_new_classroom_has_no_moderation_restrictions(classroom):
    assert classroom.ask(request("status"))["moderation"] == {"closed": False, "slow": 0, "muted": {}}


def test_refusal_in_slow_mode_names_the_delay(classroom):
    classroom.decide("slow", number=10)
    classroom.write("ana", ANAS_MACHINE)
    assert classroom.ask(request("publish", user="ana", **GREETING), source=ANAS_MACHINE)["fields"] == {"seconds": "10"}


def test_slow_mode_tracks_every_writer_until_its_table_is_full(classroom, monkeypatch):
    monkeypatch.setattr(moderation, "WRITERS_MAX", 2)
    classroom.decide("slow", number=10)
    assert [classroom.write(user) for user in ("ana", "bia", "ana")] == ["", "", "slow_mode"]


@pytest.mark.parametrize(("hides_newcomers", "index", "listed_until"), [(False, 9, 0), (True, 2, 2)])
def test_legacy_close_command_closes_the_classroom_without_hiding_new_users(
    classroom, hides_newcomers, index, listed_until
):
    tables = classroom.node.chat.tables
    command = SimpleNamespace(action="close", target="", hides_newcomers=hides_newcomers)
    for row in moderation.rows_for_decision(command, index, tables):
        tables.put(row.table, row.key, row.value)
    assert moderation.silencing_rule(tables, ANAS_MACHINE) == "class_closed"
    assert moderation.listed_until(tables) == listed_until


def test_text_of_a_hidden_user_is_shown_as_a_note(classroom):
    classroom.decide("hide", user="ana")
    assert moderation.visible_text(classroom.node.chat.tables, 1, "ana", "oi", Catalogue("en")) != "oi"


def test_muted_computer_cannot_claim_a_name():
    classroom = ProtectedChat()
    classroom.protect("bia", source=BIAS_MACHINE)
    classroom.write("ana", ANAS_MACHINE)
    classroom.decide("mute", user="ana")
    assert classroom.ask(request("claim", user="bia", name_code=OTHER_CODE), source=ANAS_MACHINE)["rule"] == "muted"


def test_slow_mode_does_not_delay_a_change_of_a_channel(classroom):
    classroom.ask(request("channel", channel="minha", user="ana"), source=ANAS_MACHINE)
    classroom.decide("slow", number=10)
    classroom.write("ana", ANAS_MACHINE)
    assert "rule" not in classroom.ask(
        request("change_channel", user="ana", channel="minha", topic="t"), source=ANAS_MACHINE
    )
