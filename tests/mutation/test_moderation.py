"""The exact reach of the teacher's decisions."""

import pytest

from coreto.core.chat import moderation
from coreto.texts import Catalogue
from coreto.wire.log import ERASED
from tests.core.chat.classes import ANAS, OI, Class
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
