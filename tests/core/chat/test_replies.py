"""Outcomes and refusals in the words and keys of the course protocol (protocol.md §2)."""

import pytest

from coreto.core.chat.outcome import Outcome
from coreto.core.chat.replies import error_data, message_id, outcome_data, refusal_data
from coreto.texts import Catalogue
from coreto.wire.log import Command, RequestKey
from coreto.wire.services import Refused

ENGLISH = Catalogue("en")
KEY = RequestKey(1, 2, 3)


def command(kind, request_id=""):
    return Command(kind, KEY, request_id, "ana", "geral", "oi")


def test_login_returns_the_stored_name_and_the_number_of_direct_messages():
    data = outcome_data(Outcome("ok", "", 7, 3), command("login"), ENGLISH)
    assert data == {"status": "sucesso", "description": "", "index": 7, "user": "ana", "seq": 3}


def test_creating_a_channel_returns_its_stored_name():
    data = outcome_data(Outcome("ok", "", 7, 0), command("channel"), ENGLISH)
    assert data == {"status": "sucesso", "description": "", "index": 7, "channel": "geral"}


@pytest.mark.parametrize("kind", ["publish", "message"])
def test_successful_send_returns_ok_and_an_empty_message_field(kind):
    data = outcome_data(Outcome("ok", "", 7, 3), command(kind), ENGLISH)
    assert data == {"status": "OK", "message": "", "index": 7, "seq": 3, "id": "7"}


def test_message_keeps_the_id_chosen_by_its_client():
    assert message_id(command("publish", "mine"), 7) == "mine"
    assert message_id(command("publish"), 7) == "7"


@pytest.mark.parametrize(
    ("rule", "name"),
    [
        ("channel_exists", "geral"),
        ("channel_unknown", "geral"),
        ("user_unknown", "geral"),
        ("name_is_user", "geral"),
        ("sender_unknown", "ana"),
        ("name_is_channel", "ana"),
    ],
)
def test_refusal_text_contains_the_name_that_caused_it(rule, name):
    data = outcome_data(Outcome("refused", rule, 7, 0), command("publish"), ENGLISH)
    assert (data["status"], data["code"], data["index"]) == ("erro", "refused", 7)
    assert name in data["description"] == data["message"]


@pytest.mark.parametrize("code", ["no_quorum", "no_coordinator", "overloaded", "unknown"])
def test_every_failure_is_explained_in_every_language(code):
    for language in ("en", "pt"):
        data = error_data(code, code, Catalogue(language))
        assert (data["status"], data["code"]) == ("erro", code)
        assert data["description"] == data["message"] != code


def test_reply_status_field_is_not_translated():
    refusal = Refused("name_long", {"limit": 32})
    english, portuguese = (refusal_data(refusal, Catalogue(language)) for language in ("en", "pt"))
    assert english["status"] == portuguese["status"] == "erro"
    assert english["description"] != portuguese["description"]


def test_error_shows_text_from_the_request_in_printable_form():
    data = error_data("refused", "channel_unknown", ENGLISH, name="\x1b[2J" + "x" * 500)
    assert data["description"].isprintable()
    assert len(data["description"]) < 200
