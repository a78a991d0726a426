"""A person's chat behind a student's server, which has no `history`, numbers no messages and names no rules."""

import pytest

from coreto.client.errors import RefusedError
from coreto.prompt.chat import own_messages
from coreto.prompt.chat.open_conversation import join
from coreto.prompt.interpreter.execute import execute
from coreto.prompt.session import Mode


@pytest.fixture
def person(session, chat, monkeypatch):
    monkeypatch.setattr(chat, "login", lambda _user: {"status": "sucesso"})
    session.mode = Mode.PAGE
    execute(session, "/login ana")
    return session


def test_messages_appear_once_and_without_a_warning(person, chat, message, monkeypatch):
    monkeypatch.setattr(chat, "publish", lambda *_fields: {"status": "OK"})
    join(person, "geral")
    sent = execute(person, "oi")
    for user in ("ana", "bia"):
        chat.deliver(message("geral", user, "oi", confirmed=False))
    shown = [(one.user, one.confirmed, one.is_own) for one in person.take_received()]
    assert shown == [("ana", True, True), ("bia", True, False)]
    assert sent.arrives_by_subscription


def test_channel_that_somebody_else_has_just_created_is_entered(person, chat, monkeypatch):
    def lose_the_race(channel, _user):
        chat.rooms[channel] = []
        raise RefusedError("canal já existe", "refused", "")

    monkeypatch.setattr(chat, "create_channel", lose_the_race)
    join(person, "sala")
    assert person.open_conversation == "sala"


@pytest.mark.parametrize("published", [(), ("dois",), ("um", "dois", "três")])
def test_pasted_lines_appear_once_whichever_of_them_the_server_publishes(person, chat, message, monkeypatch, published):
    monkeypatch.setattr(chat, "publish", lambda *_fields: {"status": "OK"})
    monkeypatch.setattr(own_messages, "ARRIVAL_TIMEOUT", 0)
    join(person, "geral")
    lines = ["um", "dois", "três"]
    for line in lines:
        execute(person, line)
    for line in published:
        chat.deliver(message("geral", "ana", line, confirmed=False))
    shown = [(one.message, one.is_own) for one in person.take_received()]
    assert sorted(shown) == sorted((line, True) for line in lines)
