"""Somebody comes back: every client of theirs, on any machine, knows what they missed and what was read meanwhile."""

import asyncio
from contextlib import ExitStack, closing

import pytest

from coreto import Client
from coreto.client.chat import NetworkChat
from coreto.commands.chat.saved_users import FileMemory
from coreto.commands.interpreter.execute import execute
from coreto.commands.session import ChatSession
from coreto.launcher.admin.control_client import ControlClient
from coreto.output.render import render
from coreto.web.server.prompt_route import TabPrompts
from tests.support.waiting import wait_until

MISSED = "While you were away: geral 4 (mentions: 1), @bia 1. Recently active: bia."

TAB = "0123456789abcdef"


@pytest.fixture
def chat_cluster(new_cluster):
    """A running cluster in which ana was in geral and left."""
    cluster = new_cluster()
    cluster.begin()
    cluster.wait_ready()
    with ExitStack() as stack:
        ana, _greeting = window(cluster, stack, None)
        ana.stop_syncing()
    with Client(cluster.broker) as bia:
        bia.login("bia")
    return cluster


def window(cluster, stack, folder):
    """Let ana log in at a prompt of a machine with this folder; return its session and the greeting."""
    places = {"broker": cluster.broker, "proxy": cluster.proxy, "reference": cluster.reference}
    session = ChatSession(stack.enter_context(closing(NetworkChat(**places))))
    session.memory = stack.enter_context(closing(FileMemory(folder))) if folder else None
    session.opens_conversations = True
    return session, render(execute(session, "/login ana"))[0]


def unread(session):
    """Exchange what was read, and return what this window has not."""
    session.take_received()
    session.sync_read_positions()
    return {
        item.place: item.count for item in session.unread_counts.unread() if item.place != session.open_conversation
    }


def test_missed_messages_are_reported_in_every_client_until_one_client_has_read_them(chat_cluster, connect, tmp_path):
    with Client(chat_cluster.broker) as bia:
        for text in ("one", "two", "ana, three", "four"):
            bia.publish("bia", "geral", text)
        bia.message("bia", "ana", "five")
    for _kill in range(2):
        with ExitStack() as stack:
            greetings = [window(chat_cluster, stack, tmp_path / name)[1] for name in ("laptop", "lab")]
            assert all(MISSED in greeting for greeting in greetings), greetings
        plain = connect(chat_cluster.broker)
        plain.write("login", user="ana")
        rows = plain.ask("places", user="ana")["places"]
        assert {row["place"]: (row["unread"], row["mentions"]) for row in rows} == {"geral": (4, 1), "@bia": (1, 1)}
        chat_cluster.kill()
        chat_cluster.begin()
        chat_cluster.wait_ready()
    with ExitStack() as stack:
        laptop, lab = (window(chat_cluster, stack, tmp_path / name)[0] for name in ("laptop", "lab"))
        execute(lab, "/join outro")
        assert unread(lab) == {"@bia": 1}
        execute(laptop, "/join @bia")
        execute(laptop, "/read @bia")
        laptop.sync_read_positions()
        wait_until(lambda: unread(lab) == {}, "what was read on the laptop is read in the lab")
        laptop.stop_syncing()
    chat_cluster.kill()
    chat_cluster.begin()
    chat_cluster.wait_ready()
    with Client(chat_cluster.broker) as client:
        assert not any(place.unread for place in client.places("ana").places)


def test_web_chat_shows_missed_messages_and_syncs_their_read_state_to_other_clients(chat_cluster, tmp_path):
    places = {"broker": chat_cluster.broker, "proxy": chat_cluster.proxy, "reference": chat_cluster.reference}
    with ExitStack() as stack:
        laptop, _greeting = window(chat_cluster, stack, tmp_path)
        execute(laptop, "/join outro")
        with Client(chat_cluster.broker) as bia:
            bia.publish("bia", "geral", "ana, one")
        wait_until(lambda: unread(laptop) == {"geral": 1}, "the message arrives on the laptop")
        page = stack.enter_context(closing(TabPrompts(lambda _machine: NetworkChat(**places), ControlClient(tmp_path))))
        greeting = asyncio.run(page.run(TAB, "chat", "/login ana", "en", "1"))
        assert "While you were away: geral 1 (mentions: 1)." in greeting["greeting"]
        asyncio.run(page.run(TAB, "chat", "/join geral", "en", "2"))
        asyncio.run(page.run(TAB, "chat", "/read", "en", "3"))
        page.sync_tabs()
        wait_until(lambda: unread(laptop) == {}, "what was read on the page is read on the laptop")
