"""The exact reach of the teacher's decisions."""

from types import SimpleNamespace

import pytest

from coreto.core.chat import moderation
from coreto.texts import Catalogue
from coreto.wire.log import ERASED
from tests.core.chat.classes import ANAS, BIAS, OI, OTHER, Class, Room
from tests.support.machines import request


@pytest.fixture
def lesson():
    return Class()


def test_user_is_hidden_up_to_and_including_the_stored_index():
    decisions = {("hidden_until", "ana"): (7,)}
    assert [moderation.is_hidden(decisions, index, "ana") for index in (7, 8)] == [True, False]
    assert not moderation.is_hidden(decisions, 1, "bia")


def test_erased_text_is_shown_as_a_note(lesson):
    assert moderation.visible_text(lesson.node.chat.tables, 1, "ana", ERASED + "1", Catalogue("en")) == "(erased)"


def test_new_class_has_no_limits(lesson):
    assert lesson.ask(request("status"))["moderation"] == {"closed": False, "slow": 0, "muted": {}}


def test_refusal_in_slow_mode_names_the_delay(lesson):
    lesson.decide("slow", number=10)
    lesson.write("ana", ANAS)
    assert lesson.ask(request("publish", user="ana", **OI), source=ANAS)["fields"] == {"seconds": "10"}


def test_no_writer_is_forgotten_while_there_is_room(lesson, monkeypatch):
    monkeypatch.setattr(moderation, "WRITERS_MAX", 2)
    lesson.decide("slow", number=10)
    assert [lesson.write(user) for user in ("ana", "bia", "ana")] == ["", "", "slow_mode"]


@pytest.mark.parametrize(("hides_newcomers", "index", "listed_until"), [(False, 9, 0), (True, 2, 2)])
def test_close_command_in_an_old_log_closes_the_class_without_hiding_newcomers(
    lesson, hides_newcomers, index, listed_until
):
    tables = lesson.node.chat.tables
    command = SimpleNamespace(action="close", target="", hides_newcomers=hides_newcomers)
    for row in moderation.rows_for_decision(command, index, tables):
        tables.put(row.table, row.key, row.value)
    assert moderation.silencing_rule(tables, ANAS) == "class_closed"
    assert moderation.listed_until(tables) == listed_until


def test_text_of_a_hidden_user_is_shown_as_a_note(lesson):
    lesson.decide("hide", user="ana")
    assert moderation.visible_text(lesson.node.chat.tables, 1, "ana", "oi", Catalogue("en")) != "oi"


def test_muted_computer_cannot_claim_a_name():
    room = Room()
    room.protect("bia", source=BIAS)
    room.write("ana", ANAS)
    room.decide("mute", user="ana")
    assert room.ask(request("claim", user="bia", name_code=OTHER), source=ANAS)["rule"] == "muted"


def test_slow_mode_does_not_delay_a_change_of_a_channel(lesson):
    lesson.ask(request("channel", channel="minha", user="ana"), source=ANAS)
    lesson.decide("slow", number=10)
    lesson.write("ana", ANAS)
    assert "rule" not in lesson.ask(request("change_channel", user="ana", channel="minha", topic="t"), source=ANAS)
