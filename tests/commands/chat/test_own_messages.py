"""The person's own messages are shown once, whatever comes first."""

import pytest

from coreto.commands.chat import own_messages as own
from coreto.commands.chat.own_messages import REMEMBERED_MAX, Origin, OwnMessages
from coreto.output.results import ChatMessage

OI = ChatMessage("geral", "ana", "oi", 0.0, is_own=True)


@pytest.fixture
def mine():
    return OwnMessages()


def test_own_message_is_recognised_if_the_answer_arrives_before_its_publication(mine):
    mine.begin("geral", "oi")
    mine.end("geral", 7, OI, follows=True)
    assert mine.recognise("geral", 7, "oi") is Origin.THIS_PROMPT
    assert mine.recognise("geral", 8, "oi") is Origin.OTHER_PROMPT


def test_own_message_is_marked_as_stored_if_its_publication_arrives_before_the_answer(mine, monkeypatch):
    monkeypatch.setattr(own, "ARRIVAL_TIMEOUT", 0.0)
    mine.begin("geral", "oi")
    assert mine.recognise("geral", 6, "from another window") is Origin.OTHER_PROMPT
    assert mine.recognise("geral", 7, "oi") is Origin.THIS_PROMPT
    mine.end("geral", 7, OI, follows=True)
    assert mine.overdue() == []


def test_own_message_is_recognised_after_an_earlier_message_with_the_same_text(mine, monkeypatch):
    monkeypatch.setattr(own, "ARRIVAL_TIMEOUT", 0.0)
    mine.begin("geral", "oi")
    assert mine.recognise("geral", 6, "oi") is Origin.THIS_PROMPT
    mine.end("geral", 7, OI, follows=True)
    assert mine.recognise("geral", 7, "oi") is Origin.THIS_PROMPT


def test_own_message_is_reported_only_once_if_its_publication_is_overdue(mine, monkeypatch):
    monkeypatch.setattr(own, "ARRIVAL_TIMEOUT", 0.0)
    mine.begin("geral", "oi")
    mine.end("geral", 7, OI, follows=True)
    assert mine.overdue() == [OI]
    assert mine.overdue() == []
    assert mine.recognise("geral", 7, "oi") is Origin.ALREADY_SHOWN


def test_own_message_with_an_unknown_outcome_is_recognised_when_it_is_published(mine):
    mine.begin("geral", "oi")
    mine.abandon(unknown=True)
    assert mine.recognise("geral", 7, "oi") is Origin.THIS_PROMPT
    assert mine.recognise("geral", 8, "oi") is Origin.OTHER_PROMPT


def test_publication_of_a_refused_message_is_not_awaited(mine):
    mine.begin("geral", "oi")
    mine.abandon(unknown=False)
    assert mine.recognise("geral", 7, "oi") is Origin.OTHER_PROMPT


def test_cache_of_the_users_own_sent_messages_is_bounded(mine):
    for seq in range(REMEMBERED_MAX + 1):
        mine.end("geral", seq, OI, follows=False)
    assert mine.recognise("geral", 0, "oi") is Origin.OTHER_PROMPT
    assert mine.recognise("geral", REMEMBERED_MAX, "oi") is Origin.ALREADY_SHOWN
