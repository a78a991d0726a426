"""Measures the chat in the browser: a long channel on a slow phone, and a class that chats.

Run by `scripts/measure chat`. The long channel is opened in Chromium. The class is made of programs that send the same
requests as the page, because one machine cannot run 60 browsers.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import random
import secrets
import statistics
import sys
import time
from typing import Any
from urllib.parse import urlsplit

import aiohttp
import zmq

from coreto import Client
from coreto.wire.envelope import write_request
from tests.support.browser import chromium
from tests.support.classroom import taught_cluster, windows
from tests.support.pages import headers_of

CHANNEL = "longo"
IN_FLIGHT = 500
SLOWER = 4
OPENINGS = 5
PAGES_BACK = 60
PAUSE_SECONDS = 10.0
"""Mean time between two messages of one phone."""
LATE_SECONDS = 30.0
"""Maximum wait for the last messages."""


def main() -> int:
    """Measure and print; return 1 if a goal is missed."""
    parser = argparse.ArgumentParser(prog="scripts/measure chat", description=__doc__)
    parser.add_argument("--messages", type=int, default=100_000, help="in the long channel; 0 leaves it out")
    parser.add_argument("--phones", type=int, default=60, help="in the class; 0 leaves it out")
    parser.add_argument("--seconds", type=float, default=300.0, help="for which the class chats")
    options = parser.parse_args()
    is_good = not options.messages or long_channel(options.messages)
    if options.phones:
        with taught_cluster() as (cluster, address):
            is_good &= asyncio.run(_class(address, cluster.broker, options.phones, options.seconds))
    return 0 if is_good else 1


def _say(what: str, *, is_good: bool) -> bool:
    print(f"{'ok  ' if is_good else 'MISS'} {what}", flush=True)
    return is_good


def _fill(broker: str, count: int) -> None:
    with Client(broker) as client:
        client.login("davi")
        client.create_channel(CHANNEL)
    with zmq.Context() as context, context.socket(zmq.DEALER) as dealer:
        dealer.rcvtimeo, dealer.linger = int(1000 * LATE_SECONDS), 0
        dealer.connect(broker)
        for number in range(count + IN_FLIGHT):
            if number < count:
                data = {"user": "davi", "channel": CHANNEL, "message": f"mensagem {number}"}
                dealer.send_multipart([b"", write_request("publish", data, number + 1, time.time(), "float")])
            if number >= IN_FLIGHT:
                dealer.recv_multipart()


def long_channel(count: int) -> bool:
    """Measure from loading the page to the last message on the screen, and the memory while scrolling back."""
    with taught_cluster() as (cluster, address), chromium() as browser, windows(browser) as window:
        _fill(cluster.broker, count)
        phone = window(address).enter("ana")
        phone.type(f"/join {CHANNEL}")
        phone.sees(f"mensagem {count - 1}")
        page = phone.page
        tools = page.context.new_cdp_session(page)
        tools.send("Emulation.setCPUThrottlingRate", {"rate": SLOWER})
        is_shown = f"document.querySelector('.chat-said:last-child')?.textContent.includes('mensagem {count - 1}')"
        timed = f"""async tap => {{
            const began = tap ? performance.now() : 0;
            if (tap) document.querySelector('[data-place={CHANNEL}]').click();
            while (!{is_shown}) await new Promise(requestAnimationFrame);
            await new Promise(requestAnimationFrame);
            return performance.now() - began;
        }}"""
        taps, loads, memory = [], [], []
        for _opening in range(OPENINGS):
            phone.open("geral")
            phone.show_places()
            taps.append(page.evaluate(timed, arg=True))
            page.reload(wait_until="commit")
            loads.append(page.evaluate(timed, arg=False))
        tools.send("Emulation.setCPUThrottlingRate", {"rate": 1})
        for _page in range(PAGES_BACK):
            page.evaluate("""async () => {
                const first = () => document.querySelector('[data-index]').dataset.index, before = first();
                document.querySelector('.chat-messages').scrollTop = 0;
                while (first() === before) await new Promise(requestAnimationFrame);
            }""")
            tools.send("HeapProfiler.collectGarbage")
            memory.append(tools.send("Runtime.getHeapUsage")["usedSize"] / 1e6)
        reached = phone.texts()[0]
    tap, load, early = statistics.median(taps), statistics.median(loads), memory[9]
    opened = f"a channel of {count} messages opens in {tap:.0f} ms, goal 1000 ({load:.0f} ms with the whole page)"
    flat = f"heap after 10 and {PAGES_BACK} pages back (at '{reached}'): {early:.2f} and {memory[-1]:.2f} MB"
    return _say(opened, is_good=tap <= 1000) & _say(flat, is_good=memory[-1] <= 1.2 * early)


class Phone:
    """Sends the requests of one phone, and notes when each message arrives."""

    def __init__(self, session: aiohttp.ClientSession, address: str, user: str) -> None:
        self._session, self._user = session, user
        self._base = f"http://{urlsplit(address).netloc}"
        self._headers = headers_of(address, secrets.token_hex(16))
        self.heard: list[tuple[str, float]] = []

    async def ask(self, name: str, **data: object) -> dict[str, Any]:
        body = {"lang": "en", "user": self._user, **data}
        async with self._session.post(f"{self._base}/chat/{name}", json=body, headers=self._headers) as answer:
            return dict(await answer.json())

    async def listen(self) -> None:
        async with self._session.get(f"{self._base}/live", headers=self._headers) as answer:
            async for line in answer.content:
                for news in json.loads(line).get("chat", ()):
                    if "message" in news:
                        self.heard.append((news["message"]["text"], time.monotonic()))

    async def talk(self, until: float, sent: dict[str, float]) -> None:
        """Write now and then; after every third message, compare with the servers, as the page does."""
        chance, count = random.Random(self._user), 0
        while time.monotonic() + (pause := chance.uniform(0, 2 * PAUSE_SECONDS)) < until:
            await asyncio.sleep(pause)
            count += 1
            sent[text := f"{self._user} {count}"] = time.monotonic()
            told = await self.ask("send", place="geral", text=text, id=secrets.token_hex(16))
            if count % 3 == 0:
                await self.ask("mark", place="geral", read=told.get("index", 0))
                await self.ask("places")
                await self.ask("history", place="geral")


async def _class(address: str, broker: str, count: int, seconds: float) -> bool:
    connector, patience = aiohttp.TCPConnector(limit=0), aiohttp.ClientTimeout(total=None)
    sent: dict[str, float] = {}
    async with aiohttp.ClientSession(connector=connector, timeout=patience) as session:
        phones = [Phone(session, address, f"aluno{number}") for number in range(count)]
        streams = [asyncio.create_task(phone.listen()) for phone in phones]
        for phone in phones:
            await phone.ask("enter")
            await phone.ask("places")
        until = time.monotonic() + seconds
        await asyncio.gather(*(phone.talk(until, sent) for phone in phones))
        for _look in range(int(LATE_SECONDS)):
            if all(len(phone.heard) >= len(sent) for phone in phones):
                break
            await asyncio.sleep(1)
        for stream in streams:
            stream.cancel()
    stored: list[str] = []
    with Client(broker) as client:
        while rows := client.history(channel="geral", after=len(stored), limit=500):
            stored += [row.message for row in rows]
    whole = sum([text for text, _time in phone.heard] == stored for phone in phones)
    delays = [moment - sent[text] for phone in phones for text, moment in phone.heard]
    told = (
        f"{count} phones for {seconds:g} s: {len(sent)} messages sent, {len(stored)} stored; {whole} phones got each "
        f"once, in log order; 95 % arrived within {1000 * statistics.quantiles(delays, n=20)[-1]:.0f} ms"
    )
    return _say(told, is_good=whole == count and sorted(stored) == sorted(sent))


if __name__ == "__main__":
    sys.exit(main())
