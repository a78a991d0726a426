"""Where text goes after a mistake. `tests/page/chat/test_destinations_browser.py` runs the same table in a browser."""

from contextlib import suppress

import pytest

from coreto.output.render import DisplayOptions
from coreto.prompt.errors import FAILURES
from coreto.prompt.interpreter.execute import execute
from coreto.prompt.interpreter.parse import lane_of
from coreto.prompt.session import Mode
from tests.support.typed_inputs import CASES


@pytest.fixture
def ana(session, chat):
    chat.people.append("Rui Lima")
    chat.rooms["grupo"] = []
    execute(session, "/login ana")
    execute(session, "/join geral")
    session.mode = Mode.TERMINAL
    session.refresh()
    return session


def enter(session, *lines):
    result = None
    for line in lines:
        with suppress(*FAILURES):
            result = execute(session, line)
    return result


def outcome_of(session, chat, line):
    def counts():
        return {"P": len(chat.rooms["geral"]) + len(chat.about), "G": len(chat.rooms["grupo"]), "D": len(chat.directs)}

    before = counts()
    enter(session, line)
    letters = "".join(letter for letter, count in counts().items() if count != before[letter])
    return letters + "Q" * bool(session.pending_command) + "C" * (not session.open_conversation) or "."


def shown_texts(session):
    return [message.message for message in session.take_received()]


@pytest.mark.parametrize(("lines", "outcomes"), CASES, ids=[" | ".join(lines) for lines, _ in CASES])
def test_typed_lines_have_the_outcomes_of_the_shared_table(lines, outcomes, ana, chat):
    assert "".join(outcome_of(ana, chat, line) for line in lines) == outcomes


def test_no_keeps_the_hold_and_yes_sends_only_the_latest_text(ana, chat):
    enter(ana, "/jion @bia", "one", "no", "two", "three", "yes")
    assert [message.message for message in chat.rooms["geral"]] == ["three"]


def test_question_names_the_conversation_and_quotes_the_start_of_the_text(ana):
    text = enter(ana, "/vote 2", "um   dois " + "x" * 100).text
    assert text.startswith("'um dois xx")
    assert "…' was not sent. You are still in geral. Type yes" in text
    text = enter(ana, "msg bia oi").text
    assert text.startswith("'msg bia oi' was not sent. This looks like a direct message")
    assert text.endswith("send it to geral.")


@pytest.mark.parametrize("lines", [["/logout", "/login bia", "/join geral"], ["/leave grupo"]])
def test_hold_ends_when_the_prompt_opens_another_conversation(lines, ana, chat):
    enter(ana, "/join grupo", "/jion @bia", *lines)
    assert outcome_of(ana, chat, "oi") == "P"


@pytest.mark.parametrize(("line", "lane"), [("/resme lab-02", "here"), ("/resme", "here"), ("/jion lab-03", "chat")])
def test_only_an_unknown_command_that_starts_a_hold_waits_for_earlier_messages(line, lane):
    assert lane_of(line, ["lab-02"]) == lane


def test_failed_join_says_that_the_chat_closed_and_keeps_showing_its_messages(ana, chat):
    enter(ana, "/join grupo", "/join geral", "/join @nobody")
    assert ana.notices.take_news() == ["No chat is open now. To go back, type /join geral."]
    ana.view = DisplayOptions(all=False)
    chat.publish("bia", "geral", "pergunta")
    chat.publish("bia", "grupo", "longe")
    assert shown_texts(ana) == ["pergunta"]
    enter(ana, "/join @bia")
    assert [(unread.place, unread.count) for unread in ana.unread_counts.unread()] == [("grupo", 1)]


def test_direct_message_from_another_device_appears_once_in_the_open_chat(session, chat):
    chat.people.append("ana")
    chat.message("ana", "bia", "old")
    session.mode, session.start_channel = Mode.TERMINAL, ""
    enter(session, "/login ana", "/join @bia", "typed here")
    chat.message("ana", "bia", "from the phone")
    chat.message("bia", "ana", "reply")
    for _sync in range(2):
        session.sync_read_positions()
    assert sorted(shown_texts(session)) == ["from the phone", "reply"]


@pytest.mark.parametrize(("protected", "erases"), [("", False), ("ana", True), ("bia", True)])
def test_next_login_erases_the_screen_if_any_name_is_protected(protected, erases, ana, chat):
    erasures = []
    ana.on_logout, ana.start_channel = erasures.append, ""
    if protected:
        chat.protect(protected)
    enter(ana, "/login caio")
    assert erasures == [erases]
