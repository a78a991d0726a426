"""The messages of an ignored user use up no limit."""

import pytest
from msgspec.structs import replace

from coreto.client.inbox import ChannelChange
from coreto.commands.chat.ignoring import SCANNED_MAX
from coreto.commands.interpreter.execute import execute
from coreto.output.render import render

READING_LINES = ["/history", "/history 1", "/search exam", "/join geral"]


@pytest.fixture
def run(session):
    for line in ("/login ana", "/join geral", "/ignore caio"):
        execute(session, line)
    return lambda line: " ".join(render(execute(session, line)))


def flood(chat, count):
    chat.publish("bia", "geral", "the exam is on Friday")
    for _ in range(count):
        chat.publish("caio", "geral", "exam noise")


@pytest.mark.parametrize("line", READING_LINES)
def test_message_sent_before_a_flood_from_an_ignored_user_is_still_shown(run, chat, line):
    flood(chat, SCANNED_MAX - 2)
    shown = run(line)
    assert "on Friday" in shown
    assert "noise" not in shown
    assert "Only the latest" not in shown


@pytest.mark.parametrize("line", READING_LINES)
def test_history_warns_when_skipping_ignored_messages_hits_the_scan_limit(run, chat, line):
    flood(chat, SCANNED_MAX)
    assert run(line).startswith(f"Only the latest {SCANNED_MAX} messages were checked")


def test_channel_topic_set_by_an_ignored_user_is_hidden(run, session, chat, monkeypatch):
    chat.about["geral"] = "noise"
    monkeypatch.setattr(chat, "topic_authors", lambda: {"geral": "caio"})
    chat.arrived.append(ChannelChange("geral", "topic", "noise", author="caio"))
    assert "noise" not in run("/topic") + run("/channels")
    assert session.notices.take_news() == []


@pytest.mark.parametrize("is_partial", [True, False])
def test_login_warns_if_unread_counts_are_incomplete(session, chat, monkeypatch, is_partial):
    session.opens_conversations, session.start_channel = True, "geral"
    places = chat.places
    monkeypatch.setattr(chat, "places", lambda user, **query: replace(places(user, **query), partial=is_partial))
    execute(session, "/login ana")
    assert ("may not be counted" in " ".join(session.notices.take_news())) == is_partial
