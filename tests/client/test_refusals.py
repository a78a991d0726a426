"""Errors of servers are shown in the user's language."""

import pytest

from coreto.client.refusals import error_text_of
from coreto.core.chat.replies import error_data
from coreto.texts import Catalogue


def test_refusal_from_a_server_set_to_portuguese_is_shown_in_english():
    told = error_data("bad_request", "text_long", Catalogue("pt"), limit=4096)
    assert told["message"].startswith("A mensagem é longa demais")
    assert error_text_of(told) == "The message is too long: use at most 4096 bytes of UTF-8."


@pytest.mark.parametrize(
    "told",
    [
        {"message": "não"},
        {"description": "não", "message": "outra"},
        {"message": "não", "rule": "text_long"},
        {"message": "não", "rule": "of a newer version", "fields": {}},
        {"message": "não", "rule": "text_long", "fields": [1]},
    ],
)
def test_refusal_with_an_unknown_rule_is_shown_in_the_servers_own_words(told):
    assert error_text_of(told) == "não"
