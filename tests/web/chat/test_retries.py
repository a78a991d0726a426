"""A phone's retry shares the work of its first attempt."""

import asyncio
import json
import threading
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from coreto.client.errors import RefusedError
from coreto.web.chat.routes import ChatRoutes
from coreto.web.chat.tab_connections import PENDING_MAX
from coreto.web.server.routes import RouteCall

pytestmark = pytest.mark.processes


@pytest.fixture
def web_chat():
    """The route for messages, whose servers answer when `gate` is open. `stored` lists what reached them."""
    chat = SimpleNamespace(stored=[], gate=threading.Event(), failures=[])

    def ask(_service, **fields):
        chat.gate.wait()
        if chat.failures:
            raise chat.failures.pop()
        chat.stored.append(fields["message"])
        return {"index": len(chat.stored)}

    def send(text, number):
        body = {"lang": "en", "user": "ana", "place": "geral", "text": text, "id": text, "number": number}
        return handler(RouteCall("chat", "10.0.0.7", {}, json.dumps(body).encode(), "t" * 16))

    routes = ChatRoutes(lambda _machine: MagicMock(ask=ask), MagicMock())
    handler = next(route.handler for route in routes.routes() if route.path == "/chat/send")
    chat.send = send
    yield chat
    chat.gate.set()
    routes.close()


def test_retries_of_a_slow_write_share_its_answer_without_reaching_a_server(web_chat):
    async def send_copies():
        copies = [asyncio.create_task(web_chat.send("oi", "1")) for _ in range(3 * PENDING_MAX)]
        await asyncio.sleep(0)
        copies.pop(0).cancel()  # the connection of the first attempt breaks
        web_chat.gate.set()
        return [*await asyncio.gather(*copies), await web_chat.send("oi", "1")]

    assert asyncio.run(send_copies()) == [{"index": 1}] * 3 * PENDING_MAX
    assert web_chat.stored == ["oi"]


def test_retry_of_a_failed_write_is_forwarded_to_the_servers(web_chat):
    web_chat.gate.set()
    web_chat.failures.append(RefusedError("busy", "overloaded"))
    answers = [asyncio.run(web_chat.send("oi", "1")) for _ in range(2)]
    assert (answers[0]["code"], answers[1]) == ("overloaded", {"index": 1})


@pytest.mark.parametrize("requests", [[("a", "1"), ("a", "2")], [("a", "1"), ("b", "1")], [("a", None), ("a", None)]])
def test_requests_that_are_not_retries_all_reach_the_servers(web_chat, requests):
    web_chat.gate.set()
    for text, number in requests:
        asyncio.run(web_chat.send(text, number))
    assert web_chat.stored == [text for text, _number in requests]
