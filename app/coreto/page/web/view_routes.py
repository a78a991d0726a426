"""The routes for what the page shows: its files, diagrams, the guide, protocol scripts and scenarios."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType

import msgspec

from coreto.page.teaching import scenarios
from coreto.page.teaching.protocol_scripts import Asked, ProtocolScripts
from coreto.page.timeline.diagrams import KINDS, draw
from coreto.page.timeline.feed import Feed
from coreto.page.web.bundle import JOINED, joined
from coreto.page.web.routes import Answer, Call, Content, Language, Part, Route, StatusError
from coreto.page.web.static_files import read_file
from coreto.texts import LANGUAGES


class Start(msgspec.Struct):
    """A request to run a scenario or the tour. An empty `name` stops the current scenario or tour, and shows the user's
    own cluster again."""

    name: str
    lang: Language


class ViewRoutes(Part):
    """Knows whether the page shows the user's cluster or a scenario."""

    def __init__(self, feed: Feed, folder: Path | None, *, is_live: bool) -> None:
        """`folder` is where the messages of scenarios are kept. `is_live` is false for a recorded journal."""
        self._feed = feed
        self._folder = folder
        self._is_live = is_live
        self._lessons = ProtocolScripts()
        self._stopping: set[asyncio.Future[None]] = set()
        self.scenario: scenarios.ScenarioProcess | None = None

    @property
    def feed(self) -> Feed:
        """The frames that the page shows now."""
        return self._feed if self.scenario is None else self.scenario.feed

    def show(self, feed: Feed) -> None:
        self._feed = feed

    def routes(self) -> Iterator[Route]:
        yield Route("GET", "/", None, lambda _call: _file("index.html"))
        yield Route("GET", "/phone", None, lambda _call: _file("phone.html"))
        yield Route("GET", "/files/{name:.+}", None, lambda call: _file(call.names["name"]))
        yield Route("GET", "/drawing/{kind}", "watch", self._drawing)
        yield Route("GET", "/guide", "watch", self._guide)
        yield Route("GET", "/guide/{lang}/{name}", None, _chapter)
        yield Route("POST", "/lesson", "watch", self._lesson)
        yield Route("POST", "/play", "teach", self._play)

    def close(self) -> None:
        if self.scenario is not None:
            self.scenario.stop()
        self._lessons.close()

    async def _drawing(self, call: Call) -> Answer:
        kind = next((kind for kind in KINDS if kind == call.names["kind"]), None)
        lang = call.names.get("lang", "")
        if kind is None or lang not in LANGUAGES:
            raise StatusError(404)
        try:
            since, until = float(call.names["since"]), float(call.names["until"])
        except (KeyError, ValueError):
            raise StatusError(400) from None
        if not (math.isfinite(since) and math.isfinite(until)):
            raise StatusError(400)
        feed = self.feed
        svg = await asyncio.to_thread(lambda: draw(feed.events(since, until), kind, since, until, lang))
        return Content(svg.encode(), "image/svg+xml")

    async def _guide(self, call: Call) -> Answer:
        try:
            asked = msgspec.convert({"lang": call.names.get("lang")}, Asked)
        except msgspec.ValidationError:
            raise StatusError(400) from None
        listed = await asyncio.to_thread(scenarios.guide, asked.lang) if self._is_live else []
        lessons = msgspec.json.decode(await asyncio.to_thread(self._lessons.ask, asked))
        chapters = await asyncio.to_thread(_reading().listed, asked.lang)
        return {"scenarios": listed, "chapters": chapters, "exercises": _reading().exercises(asked.lang), **lessons}

    async def _lesson(self, call: Call) -> Answer:
        return Content(await asyncio.to_thread(self._lessons.ask, call.body(Asked)), "application/json")

    async def _play(self, call: Call) -> Answer:
        asked = call.body(Start)
        known = {str(entry["name"]) for entry in await asyncio.to_thread(scenarios.guide, asked.lang)}
        if not self._is_live or (asked.name and asked.name not in known):
            raise StatusError(400)
        former = self.scenario
        self.scenario = scenarios.ScenarioProcess(asked.name, asked.lang, self._folder) if asked.name else None
        if former is not None:
            stopping = asyncio.get_running_loop().run_in_executor(None, former.stop)
            self._stopping.add(stopping)
            stopping.add_done_callback(self._stopping.discard)
        return {}


async def _file(name: str) -> Answer:
    found = read_file(name)
    if found is None:
        raise StatusError(404)
    body, media_type = found
    return Content(joined(name).encode() if name in JOINED else body, media_type)


async def _chapter(call: Call) -> Answer:
    lang, name = call.names["lang"], call.names["name"]
    text = await asyncio.to_thread(_reading().text, name, lang) if lang in LANGUAGES else ""
    if not text:
        raise StatusError(404)
    return Content(text.encode())


def _reading() -> ModuleType:
    """Import the code for the guide only when it is needed, so that the page opens faster."""
    from coreto.page.teaching import guide_text as reading

    return reading
