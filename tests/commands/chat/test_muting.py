"""A mute silences other names only if the teacher says so, and a command that will be refused asks nothing."""

import asyncio
from contextlib import closing
from functools import partial
from unittest.mock import MagicMock

import pytest

from coreto.client.errors import RefusedError
from coreto.commands.errors import ChatError
from coreto.commands.interpreter.execute import execute
from coreto.commands.session import ChatSession, Mode
from coreto.web.server.prompt_route import TabPrompts
from coreto.web.teaching.lesson_cluster import LessonCluster
from tests.core.chat.classes import ACCEPTED, ANAS_MACHINE, BIAS_MACHINE, ModeratedChat


@pytest.fixture
def room():
    """ana and bia have written from one address."""
    made = ModeratedChat()
    for user in ("ana", "bia"):
        made.write(user, ANAS_MACHINE)
    return made


def typist(room, mode=Mode.TERMINAL):
    chat = MagicMock(moderate=room.decide, users=lambda: ["ana", "bia"])
    return partial(execute, ChatSession(chat, mode))


def rules(room):
    return [room.write(user, ANAS_MACHINE) for user in ("ana", "bia")]


@pytest.mark.parametrize(
    ("answer", "expected"),
    [("name", ["muted", ACCEPTED]), ("Máquina", ["muted", "muted"]), ("no", [ACCEPTED, ACCEPTED])],
)
def test_mute_lists_the_other_names_at_the_address_and_asks(room, answer, expected):
    types = typist(room)
    assert f"shares the address {ANAS_MACHINE} with: bia." in types("/class mute ana").text
    with pytest.raises(ChatError, match="only this name"):
        types("yes")
    assert rules(room) == [ACCEPTED, ACCEPTED]
    types(answer)
    assert rules(room) == expected


def test_scripts_mute_takes_only_the_name_if_the_address_is_shared(room):
    typist(room, Mode.SCRIPT)("/class mute ana")
    assert rules(room) == ["muted", ACCEPTED]


@pytest.mark.processes
def test_lesson_cards_mute_takes_only_the_name_if_the_address_is_shared(room):
    chat = MagicMock(moderate=room.decide, users=lambda: ["ana", "bia"])
    with closing(TabPrompts(lambda _machine: chat, MagicMock())) as prompts:
        result = asyncio.run(LessonCluster(prompts, chat).run_line("/class mute ana", "prof", "en"))
    assert (result.error, rules(room)) == ("", ["muted", ACCEPTED])


@pytest.mark.parametrize("line", ["/class hide @ana", "/class mute ana"])
def test_later_decision_leaves_a_muted_machine_muted(room, line):
    room.decide("mute", user="ana")
    assert "neither can anybody else" in typist(room, Mode.SCRIPT)(line).text
    assert rules(room) == ["muted", "muted"]


@pytest.mark.parametrize("mode", [Mode.TERMINAL, Mode.SCRIPT])
def test_mute_takes_the_machine_without_a_question_if_nobody_else_is_there(room, mode):
    room.write("bia", BIAS_MACHINE)
    assert "neither can anybody else" in typist(room, mode)("/class mute ana").text
    assert rules(room) == ["muted", "muted"]


def test_unmute_says_what_still_blocks_the_student(room):
    room.decide("mute", user="ana")
    room.decide("close")
    types = typist(room)
    text = types("/class unmute bia").text
    assert "/class unmute ana" in text
    assert "/class open" in text
    room.decide("open")
    assert types("/class unmute ana").text == "ana can write again."


@pytest.mark.parametrize("line", ["/class hide @ana", '/class hide "oi"', "/class code ana", "/class free-all"])
def test_student_is_refused_without_a_question(room, line):
    chat = MagicMock(users=lambda: ["ana"], current_status=dict, address="tcp://127.0.0.1:5555")
    with pytest.raises(RefusedError, match="Only the teacher"):
        execute(ChatSession(chat, Mode.TERMINAL), line)


def test_deleting_somebody_elses_channel_is_refused_without_a_question(chat):
    chat.create_channel("sala", "bia")
    chat.publish("bia", "sala", "oi")
    session = ChatSession(chat, Mode.TERMINAL)
    session.user = "ana"
    with pytest.raises(RefusedError, match="Only the user who created"):
        execute(session, "/delete sala")
