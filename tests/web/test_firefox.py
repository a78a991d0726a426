"""Every tab in Firefox, driven by WebDriver BiDi: the same sentences as in Chromium, and no error in the console."""

import asyncio
import os
import re
import subprocess
import threading
from contextlib import contextmanager

import aiohttp
import pytest

from coreto.net.own_address import LOOPBACK
from coreto.web.hosting.journal_page import serve_recording
from tests.support.tabs import CHAT_SCRIPT, exported, scripted
from tests.support.tools import needs, require

pytestmark = [needs("firefox"), pytest.mark.timeout(400)]
START_SECONDS = 240
PREFERENCES = 'user_pref("network.dns.disabled", true);\nuser_pref("intl.accept_languages", "en");\n'
"""Without names, Firefox contacts none of its own services."""
SENTENCES = {
    "o": "coordinator",
    "d": "disks and committed",
    "e    ": "s2 has a majority",
    "c   ": "All the readings agree",  # the round with the wrong clock included s3, which has crashed since
    "t": "Textbook rule",
    "s": "coordinator",
}
"""The keys that are pressed at the end of the recording, and the headline after them."""
HEADLINE = "(document.querySelector('h1:not(.unseen)') ?? document.querySelector('main')).textContent"
"""Of a tab without a headline, the labels of its picture."""


@contextmanager
def firefox(profile):
    """Start Firefox, and yield the address of its remote control."""
    profile.mkdir()
    (profile / "user.js").write_text(PREFERENCES, "utf-8")
    command = [require("firefox"), "--headless", "--no-remote", "--remote-debugging-port", "0", "--profile", profile]
    # As root, Firefox refuses a HOME that belongs to another user, as that of a container job on GitHub does.
    variables = os.environ | {"HOME": str(profile)}
    with subprocess.Popen(
        command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, encoding="utf-8", env=variables
    ) as program:
        late = threading.Timer(START_SECONDS, program.kill)
        late.start()
        drain = threading.Thread(target=program.stderr.read)
        try:
            found = next(filter(None, (re.search(r"ws://\S+", line) for line in program.stderr)), None)
            assert found, "Firefox ended before it listened"
            drain.start()
            yield found[0] + "/session"
        finally:
            late.cancel()
            program.terminate()
            if drain.is_alive():
                drain.join()


class Session:
    def __init__(self, socket):
        self.socket, self.errors, self.context = socket, [], ""

    async def ask(self, method, **params):
        await self.socket.send_json({"id": 1, "method": method, "params": params})
        while (answer := await self.socket.receive_json())["type"] == "event":
            if answer["params"]["level"] == "error":
                self.errors.append(answer["params"]["text"])
        assert answer["type"] == "success", answer
        return answer["result"]

    async def evaluate(self, expression):
        target = {"context": self.context}
        found = await self.ask("script.evaluate", expression=expression, target=target, awaitPromise=False)
        return found.get("result", {}).get("value")

    async def press(self, keys):
        actions = [{"type": kind, "value": key} for key in keys for kind in ("keyDown", "keyUp")]
        keyboard = {"type": "key", "id": "keyboard", "actions": actions}
        await self.ask("input.performActions", context=self.context, actions=[keyboard])

    async def headlines(self, address):
        await self.ask("browsingContext.navigate", context=self.context, url=address, wait="complete")
        while not await self.evaluate(
            "Boolean(document.querySelector('.chapters [aria-current]')) && !coreto.app.player.live"
        ):
            assert self.errors == []
            await asyncio.sleep(0.2)
        found = {}
        for keys in SENTENCES:
            await self.evaluate("coreto.app.player.goTo(Infinity), coreto.app.draw()")
            await self.press(keys)
            found[keys] = await self.evaluate(HEADLINE)
        return found


async def visit(remote, addresses):
    async with aiohttp.ClientSession() as client, client.ws_connect(remote) as socket:
        session = Session(socket)
        await session.ask("session.new", capabilities={})
        await session.ask("session.subscribe", events=["log.entryAdded"])
        session.context = (await session.ask("browsingContext.create", type="tab"))["context"]
        return [await session.headlines(address) for address in addresses], session.errors


def test_served_and_exported_page_work_in_firefox(tmp_path):
    events, _ = scripted(3, CHAT_SCRIPT, "clock s1 5", "run 6", "crash s3", "run 4")
    server, address = serve_recording(events, LOOPBACK, 0)
    try:
        with firefox(tmp_path / "profile") as remote:
            pages, errors = asyncio.run(visit(remote, [address, exported(events, tmp_path)]))
    finally:
        server.stop()
    assert errors == []
    for headlines in pages:
        for keys, sentence in SENTENCES.items():
            assert sentence in headlines[keys]
