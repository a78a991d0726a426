"""The web server of the page, in a separate thread.

This module runs the loop and the streams. `gate` guards every request, and the routes belong to parts (see `routes`).
"""

from __future__ import annotations

import asyncio
import socket
import threading
import time
from collections import Counter
from collections.abc import Callable, Generator, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

import msgspec

from coreto.net.crash_log import log_crash
from coreto.net.own_address import EVERY_INTERFACE, LOOPBACK, has_address, is_address
from coreto.net.threads import ThreadGroup
from coreto.page.hosting.process_pipes import listen
from coreto.page.timeline.feed import Feed
from coreto.page.timeline.frames import FRAME_SECONDS
from coreto.page.web.access_keys import Keys, Right
from coreto.page.web.connection_limit import Connections
from coreto.page.web.invitation import Invitation
from coreto.page.web.routes import Answer, Call, Language, Part, Route, StatusError, changes, line
from coreto.page.web.streams import Stream
from coreto.page.web.view_routes import ViewRoutes
from coreto.prompt.chat.read_position_sync import SYNC_SECONDS
from coreto.texts import _

if TYPE_CHECKING:
    from aiohttp import web

REQUEST_BYTES_MAX = 16 * 1024
"""Maximum size of a request body: a chat message and its fields."""
IDLE_SECONDS = 15.0
"""A connection without a request is closed after this many seconds."""
PROCESSOR_SHARE = 0.1
"""Share of a processor for frames. If many browsers watch a busy cluster, they get fewer frames."""
FRAME_SECONDS_MAX = 0.3
"""Longest time between two frames."""
STOP_SECONDS = 5.0
FAILURES_MAX = 5
"""After this many errors the web server stops."""


class Line(msgspec.Struct):
    """A request to execute a line of the prompt."""

    line: str
    lang: Language
    number: str
    """Chosen by the browser. A retry has the same number."""


class Prompts(Protocol):
    """Executes the lines that browser tabs send to `/run` (see `people.People`)."""

    async def run(self, tab: str, right: Right, line: str, lang: str, number: str, machine: str) -> dict[str, Any]: ...

    def received(self, tab: str) -> list[dict[str, Any]]: ...

    def attend(self) -> None: ...

    def close(self) -> None: ...


class PageServer:
    """Serves the page of one cluster, or of one recorded journal. For a journal, `people` is None."""

    def __init__(
        self,
        feed: Feed,
        keys: Keys,
        people: Prompts | None,
        *,
        parts: Iterable[Part] = (),
        names: Iterable[str] = (),
        folder: Path | None = None,
        refresh: Callable[[], None] = lambda: None,
        on_first: Callable[[], None] = lambda: None,
        trouble: Callable[[str], None] = lambda sentence: None,
    ) -> None:
        """`parts` add routes and news. `names`: other host names under which browsers may reach the page. `folder` is
        where the messages of scenarios are kept. `refresh` is called before each frame, in another thread, and passes
        the new events to `feed`. `on_first` is called when a teacher's page is opened for the first time. `trouble`
        shows an error message to the user."""
        self._feed = feed
        self._keys = keys
        self._people = people
        self._refresh = refresh
        self._on_first = on_first
        self._trouble = trouble
        self._shown = ViewRoutes(feed, folder, is_live=people is not None)
        self.invitation = Invitation(keys, None if people is None else self.share)
        self._parts = [self._shown, *parts, self.invitation]
        self._names: set[str] = set()
        self.allow(names)
        self._places: set[str] = set()
        """The addresses that the server listens on, with the port."""
        self.bots = 0
        """The number of bots that chat; for the teacher's page."""
        self._streams: dict[Stream, Right] = {}
        self._stop = threading.Event()
        self._sockets: list[socket.socket] = []
        self._loop: asyncio.AbstractEventLoop | None = None
        """The event loop while the HTTP server runs."""
        self._thread = ThreadGroup()
        self._refresher = ThreadPoolExecutor(1, "coreto-refresh")
        """A thread of its own, because all others may be waiting for the cluster."""

    def start(self, listening: socket.socket, others: str = "", also: Iterable[socket.socket] = ()) -> int:
        """Start serving on a socket, and `also` on others with the same port. Return that port.

        `others`: the address at which other computers reach this one, or an empty string if they have no access.
        """
        self._sockets += [listening, *also]
        host, port = listening.getsockname()[:2]
        self._places |= {f"{name}:{port}" for name in (host, LOOPBACK, "localhost")}
        if others:
            self._open_for(others, port)
        self._thread.start("page", self._serve)
        return int(port)

    def show(self, feed: Feed, parts: Iterable[Part]) -> None:
        """Replace a recording, and its parts without routes; browsers connect again. May be called from any thread."""
        self._parts = [self._shown, *parts, self.invitation]
        former, self._feed = self._feed, feed
        self._shown.show(feed)
        former.close()

    def allow(self, names: Iterable[str]) -> None:
        """Answer browsers that reach the page under these host names too."""
        self._names.update(name.lower() for name in names)

    def share(self, host: str) -> str:
        """Also serve the page to other computers, on this local address; return the address for phones.

        Raise `OSError` if the local address cannot be bound. May be called from any thread.
        """
        port = int(self._sockets[0].getsockname()[1])
        bound = {listening.getsockname()[0] for listening in self._sockets}
        if bound.isdisjoint({host, *EVERY_INTERFACE}) and is_address(host) and has_address(host):
            self._sockets.append(listen(host, port))
            if self._loop is not None:
                asyncio.run_coroutine_threadsafe(self._listen(self._sockets[-1]), self._loop)
        self._open_for(host, port)
        return self.phone

    @property
    def phone(self) -> str:
        """The address for phones, with the key for chatting; empty if other computers have no access."""
        return self.invitation.phone

    @property
    def is_running(self) -> bool:
        """Whether the server still accepts browsers; after too many errors, it does not."""
        return self._thread.is_alive()

    @property
    def streams(self) -> Counter[Right]:
        """The number of open streams for each access level."""
        return Counter(self._streams.values())

    def stop(self) -> None:
        self._stop.set()
        self._thread.close(STOP_SECONDS)
        self._refresher.shutdown(wait=False)
        for listening in self._sockets:
            listening.close()
        for part in self._parts:
            part.close()
        self._feed.close()

    def _open_for(self, others: str, port: int) -> None:
        self.invitation.place = f"{others}:{port}"
        self._places.add(self.invitation.place.lower())

    # The thread.

    def _serve(self) -> None:
        failures = 0
        while not self._stop.is_set() and failures < FAILURES_MAX:
            try:
                # On Windows, the default loop cannot use a socket that another process has used.
                with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
                    runner.run(self._live())
            except Exception as error:  # any error: a display that stands still would be wrong
                failures += 1
                self._report(error)

    def _report(self, error: Exception) -> None:
        while isinstance(error, ExceptionGroup):
            error = error.exceptions[0]
        sentence = _("The page is restarting after an error. Please report it: {error}", error=repr(error))
        self._trouble(f"{sentence} {log_crash(error)}".rstrip())

    def _application(self) -> web.Application:
        from aiohttp import web

        from coreto.page.web.request_filter import Gate, Handler

        self._gate = Gate(self._keys, self._places, self._names, self._report)

        @web.middleware
        async def guard(request: web.Request, handler: Handler) -> web.StreamResponse:
            self._connections.heard(request.protocol)
            return await self._gate.guard(request, handler)

        app = web.Application(client_max_size=REQUEST_BYTES_MAX, middlewares=[guard])
        app.router.add_get("/live", self._stream)
        own = Route("POST", "/run", "chat", self._run)
        for route in (own, *(route for part in self._parts for route in part.routes())):
            add = app.router.add_get if route.method == "GET" else app.router.add_post
            add(route.path, self._gate.handler_of(route))
        return app

    async def _live(self) -> None:
        from aiohttp import web

        # With cancellation, the stream of a closed tab ends immediately, and takes no more of the tab's messages.
        runner = web.AppRunner(
            self._application(),
            access_log=None,
            shutdown_timeout=0.5,
            keepalive_timeout=IDLE_SECONDS,
            handler_cancellation=True,
        )
        await runner.setup()
        assert runner.server is not None
        self._connections = Connections(runner.server)
        self._listening: list[asyncio.Server] = []
        self._loop = asyncio.get_running_loop()
        try:
            for listening in self._sockets:
                await self._listen(listening)
            async with asyncio.TaskGroup() as tasks:
                attendance = tasks.create_task(self._attend())
                await self._tick()
                attendance.cancel()
        finally:
            self._loop = None
            for server in self._listening:
                server.close()
            await runner.cleanup()
            if self._people is not None and self._stop.is_set():  # the loop waits for threads that wait for the cluster
                await asyncio.to_thread(self._people.close)

    async def _attend(self) -> None:
        while self._people is not None:
            await asyncio.sleep(SYNC_SECONDS)
            await asyncio.to_thread(self._people.attend)

    async def _listen(self, listening: socket.socket) -> None:
        """Accept connections on a socket. The socket stays open if the server stops after an error."""
        loop = asyncio.get_running_loop()
        self._listening.append(await loop.create_server(self._connections.meet, sock=listening.dup()))

    async def _tick(self) -> None:
        while not self._stop.is_set():
            await asyncio.get_running_loop().run_in_executor(self._refresher, self._refresh)
            began = time.thread_time()
            for feed in {self._feed, self._shown.feed}:
                feed.collect()
            for stream in self._streams:
                stream.push()
            await asyncio.sleep(seconds_to_next_frame(time.thread_time() - began))

    # The requests.

    async def _run(self, call: Call) -> Answer:
        tab, asked = call.tab, call.body(Line)
        if self._people is None:
            raise StatusError(400)
        return await self._people.run(tab, call.right, asked.line, asked.lang, asked.number, call.machine)

    async def _stream(self, request: web.Request) -> web.StreamResponse:
        """Send the stream of a tab. It ends when the page switches to another cluster or scenario; the browser then
        connects again."""
        from aiohttp import web

        from coreto.page.web.request_filter import HEADERS

        call = await self._gate.admit(request, "chat")
        scenario, feed = self._shown.scenario, self._shown.feed
        news = self._news(call, call.tab, feed)
        # The last header asks a proxy to pass each line on at once.
        response = web.StreamResponse(
            headers={**HEADERS, "Content-Type": "application/x-ndjson", "X-Accel-Buffering": "no"}
        )
        await response.prepare(request)
        hello = {
            "right": call.right,
            "live": self._people is not None,
            "play": scenario.name if scenario else "",
            "show": id(feed),
        }
        await response.write(line({"hello": hello}))
        if request.transport is None:
            raise ConnectionResetError
        stream = Stream(request.transport, news, is_chunked=request.version >= (1, 1))
        self._streams[stream] = call.right
        if call.right == "teach":
            on_first, self._on_first = self._on_first, lambda: None
            on_first()
        try:
            stream.push()
            await stream.over
        finally:
            del self._streams[stream]
            news.close()
        return response

    def _news(self, call: Call, tab: str, feed: Feed) -> Generator[bytes]:
        """Yield the data that a tab has not received yet, in parts, until the page switches to another cluster or
        scenario, or the server stops."""
        sources: list[Iterator[bytes]] = []
        first = b""
        if call.right != "chat":
            first = line({"standing": feed.standing()})
            sources.append(feed.read(has_all=call.right == "teach"))
        if call.right == "teach":
            sources.append(changes("here", self._here))
        sources += [part.news(call) for part in self._parts]
        while feed is self._shown.feed and not self._stop.is_set():
            messages = self._people.received(tab) if self._people is not None else []
            news = [next(source, b"") for source in sources]
            yield b"".join([first, *news, line({"messages": messages}) if messages else b""])
            first = b""
        if feed is not self._shown.feed:
            yield line({"again": True})

    def _here(self) -> dict[str, Any]:
        streams = self.streams
        addresses = self.invitation.state()
        return {"phones": streams["chat"], "screens": streams["watch"], "bots": self.bots, **addresses}


def seconds_to_next_frame(cost: float) -> float:
    """Return the seconds until the next frame. `cost`: the processor seconds that the last frame took."""
    return min(max(FRAME_SECONDS, cost / PROCESSOR_SHARE), FRAME_SECONDS_MAX)
