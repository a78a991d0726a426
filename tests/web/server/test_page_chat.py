"""The prompts behind the route /run, without a browser."""

import asyncio
import threading
from typing import cast

import pytest

from coreto.launcher.admin.control_client import ControlClient
from coreto.web.server.prompt_route import TabPrompts
from tests.commands.conftest import FakeChat, FakeControl

pytestmark = pytest.mark.processes

TABS = [f"{number:016}" for number in range(20)]
"""More than the threads that Python has for short work on any machine with up to 15 processors."""


@pytest.fixture
def chats():
    return []


@pytest.fixture
def gate():
    """Closed while the servers do not answer."""
    return threading.Event()


@pytest.fixture
def people(chats, gate):
    """The prompts of tabs, with a chat each."""

    def connect(_machine):
        chats.append(FakeChat(people=["bia"], rooms={"geral": []}, gate=gate))
        return chats[-1]

    control = FakeControl()
    control.ask = lambda _heal: gate.set()  # type: ignore[method-assign]
    made = TabPrompts(connect, cast(ControlClient, control))
    yield made
    made.close()


def test_heal_command_is_executed_while_messages_from_all_tabs_are_waiting(people, chats, gate):
    async def scene():
        for tab in TABS:
            await people.run(tab, "chat", "/login ana", "en", "1")
        gate.clear()
        stuck = [asyncio.create_task(people.run(tab, "chat", "oi", "en", "2")) for tab in TABS]
        while not all(chat.waits for chat in chats):
            await asyncio.sleep(0.01)
        healed = await people.run(TABS[0], "teach", "/heal", "en", "3")
        return healed["done"], [answer["done"] for answer in await asyncio.gather(*stuck)]

    healed, sent = asyncio.run(scene())
    assert healed == "All programs can reach each other again: all network faults are cleared."
    assert sent == ["Published in geral as message 1."] * len(TABS)


def test_messages_visible_in_a_browser_tab_count_as_read(people, chats):
    entered = asyncio.run(people.run(TABS[0], "chat", "/login ana", "en", "1"))
    assert (entered["user"], entered["place"]) == ("ana", "geral")
    asyncio.run(people.run(TABS[0], "chat", "oi", "en", "2"))
    chats[0].publish("bia", "geral", "oi, ana")
    assert [message["message"] for message in people.received(TABS[0])] == ["oi", "oi, ana"]
    people.sync_tabs()
    assert chats[0].marks["ana"]["geral"].read == chats[0].rooms["geral"][-1].index


def test_command_sent_again_after_a_broken_connection_is_executed_once(people, chats, gate):
    async def scene():
        await people.run(TABS[0], "chat", "/login ana", "en", "1")
        gate.clear()
        first = asyncio.create_task(people.run(TABS[0], "chat", "oi", "en", "2"))
        second = asyncio.create_task(people.run(TABS[0], "chat", "tudo bem?", "en", "3"))
        while not chats[0].waits:
            await asyncio.sleep(0.01)
        first.cancel()
        second.cancel()
        gate.set()
        return [await people.run(TABS[0], "chat", "oi", "en", number) for number in ("3", "3", "2")]

    answers = asyncio.run(scene())
    assert [answer["done"][-2:] for answer in answers] == ["2.", "2.", "1."]
    assert [message.message for message in chats[0].rooms["geral"]] == ["oi", "tudo bem?"]


def test_answers_that_contain_messages_are_not_cached(people, chats):
    """Every phone reads hundreds of messages when it reconnects: cached answers would take megabytes."""

    async def scene():
        await people.run(TABS[0], "chat", "/login ana", "en", "1")
        answers = []
        for text in ("oi, ana", "tudo bem?"):
            chats[0].publish("bia", "geral", text)
            answers.append(await people.run(TABS[0], "chat", "/history geral", "en", "2"))
        return [[message["message"] for message in answer["messages"]] for answer in answers]

    assert asyncio.run(scene()) == [["oi, ana"], ["oi, ana", "tudo bem?"]]
