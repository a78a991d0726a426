"""The web server, which runs in a separate thread.

Each tab keeps one request to `/live` open, which is its stream of updates.

While a scenario plays, the web interface shows that scenario's own cluster, with a separate feed. aiohttp is imported
inside the methods, because it is slow to load.
"""

import asyncio
import socket
import threading
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Generator, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol

import msgspec

from coreto.commands.chat.read_position_sync import SYNC_SECONDS
from coreto.net.crash_log import log_crash
from coreto.net.own_address import EVERY_INTERFACE, LOOPBACK, has_address, is_address
from coreto.net.threads import ThreadGroup
from coreto.texts import _
from coreto.web.hosting.process_pipes import CONNECTIONS_MAX, listen
from coreto.web.server.access_keys import AccessLevel, Keys
from coreto.web.server.connection_limit import ConnectionLimiter
from coreto.web.server.invitation import Invitation
from coreto.web.server.routes import (
    Answer,
    Language,
    Route,
    RouteCall,
    ServerPart,
    StatusError,
    json_line,
    lines_on_change,
)
from coreto.web.server.streams import Stream
from coreto.web.server.view_routes import ViewRoutes
from coreto.web.timeline.feed import Feed
from coreto.web.timeline.frames import FRAME_SECONDS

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
UNDO_SECONDS = 8.0
FAILURES_MAX = 5
"""The web server starts again after a crash, and stops for good after this many. A failed request is no crash."""


class RunRequest(msgspec.Struct):
    """A request to execute a REPL line."""

    line: str
    lang: Language
    number: str
    """Chosen by the browser. A retry has the same number."""
    undo: str = ""
    """For a brief fault that the page injects by itself: the line that ends it. The browser sends that line soon, but
    its tab may close first, so the server executes it after `UNDO_SECONDS` at the latest."""


class Prompts(Protocol):
    """Executes the lines that browser tabs send to `/run` (see `prompt_route.TabPrompts`)."""

    async def run(
        self, tab: str, access_level: AccessLevel, line: str, lang: str, number: str, machine: str
    ) -> dict[str, Any]: ...

    def received(self, tab: str) -> list[dict[str, Any]]: ...

    def sync_tabs(self) -> None: ...

    def close(self) -> None: ...


class PageServer:
    """Serves the web interface for a cluster or a recorded journal. For a journal, `prompts` is None."""

    def __init__(
        self,
        feed: Feed,
        keys: Keys,
        prompts: Prompts | None,
        *,
        parts: Iterable[ServerPart] = (),
        host_names: Iterable[str] = (),
        folder: Path | None = None,
        refresh: Callable[[], None] = lambda: None,
        on_first_teacher: Callable[[], None] = lambda: None,
        report_error: Callable[[str], None] = lambda sentence: None,
    ) -> None:
        """`parts` add routes and updates. `host_names`: other names under which browsers may reach the web interface.
        `folder` is where the messages of scenarios are kept. `refresh` is called before each frame, in another thread,
        and passes the new events to `feed`. `on_first_teacher` is called when a teacher's page is opened for the first
        time. `report_error` shows an error message to the user."""
        self._feed = feed
        self._keys = keys
        self._prompts = prompts
        self._refresh = refresh
        self._on_first_teacher = on_first_teacher
        self._report_error = report_error
        self._view_routes = ViewRoutes(feed, folder, is_live=prompts is not None)
        self.invitation = Invitation(keys, None if prompts is None else self.share)
        self._parts = [self._view_routes, *parts, self.invitation]
        self._host_names: set[str] = set()
        self.allow(host_names)
        self._own_addresses: set[str] = set()
        """The addresses that the server listens on, with the port."""
        self.bots = 0
        """The number of bots that chat; for the teacher's page."""
        self._streams: dict[Stream, AccessLevel] = {}
        self._undo_tasks: dict[str, asyncio.Task[None]] = {}
        """The pending `RunRequest.undo` lines."""
        self._stop = threading.Event()
        self._sockets: list[socket.socket] = []
        self._loop: asyncio.AbstractEventLoop | None = None
        """The event loop while the HTTP server runs."""
        self._thread = ThreadGroup()
        self._refresher = ThreadPoolExecutor(1, "coreto-refresh")
        """A thread of its own, because all others may be waiting for the cluster."""

    def start(
        self, listener: socket.socket, public_host: str = "", other_listeners: Iterable[socket.socket] = ()
    ) -> int:
        """Start serving on a socket, and `other_listeners` on others with the same port. Return that port.

        `public_host`: the address at which other computers reach this one, or an empty string if they have no access.
        """
        self._sockets += [listener, *other_listeners]
        host, port = listener.getsockname()[:2]
        self._own_addresses |= {f"{name}:{port}" for name in (host, LOOPBACK, "localhost")}
        if public_host:
            self._announce_address(public_host, port)
        self._thread.start("page", self._serve)
        return int(port)

    def show(self, feed: Feed, parts: Iterable[ServerPart]) -> None:
        """Show another recorded journal; browsers connect again. May be called from any thread.

        The routes were registered at the start, so the new `parts` can add only updates to the streams.
        """
        self._parts = [self._view_routes, *parts, self.invitation]
        old_feed, self._feed = self._feed, feed
        self._view_routes.show(feed)
        old_feed.close()

    def allow(self, names: Iterable[str]) -> None:
        """Answer browsers that reach the web interface under these host names too."""
        self._host_names.update(name.lower() for name in names)

    def share(self, host: str) -> str:
        """Also serve the web interface to other computers, on this local address; return the address for phones.

        Raise `OSError` if the local address cannot be bound. May be called from any thread.
        """
        port = int(self._sockets[0].getsockname()[1])
        bound_hosts = {listener.getsockname()[0] for listener in self._sockets}
        if bound_hosts.isdisjoint({host, *EVERY_INTERFACE}) and is_address(host) and has_address(host):
            self._sockets.append(listen(host, port))
            if self._loop is not None:
                asyncio.run_coroutine_threadsafe(self._listen(self._sockets[-1]), self._loop)
        self._announce_address(host, port)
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
    def streams(self) -> Counter[AccessLevel]:
        """The number of open streams for each access level."""
        return Counter(self._streams.values())

    def stop(self) -> None:
        self._stop.set()
        self._thread.close(STOP_SECONDS)
        self._refresher.shutdown(wait=False)
        for listener in self._sockets:
            listener.close()
        for part in self._parts:
            part.close()
        self._feed.close()

    def _announce_address(self, public_host: str, port: int) -> None:
        self.invitation.host_and_port = f"{public_host}:{port}"
        self._own_addresses.add(self.invitation.host_and_port.lower())

    # The thread.

    def _serve(self) -> None:
        failures = 0
        while not self._stop.is_set() and failures < FAILURES_MAX:
            try:
                # On Windows, the default loop cannot use a socket that another process has used.
                with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
                    runner.run(self._run_http_server())
            except Exception as error:  # any error: a display that stands still would be wrong
                failures += 1
                self._report_crash(error)

    def _report_crash(self, error: Exception) -> None:
        while isinstance(error, ExceptionGroup):
            error = error.exceptions[0]
        sentence = _("The web interface is restarting after an error. Please report it: {error}", error=repr(error))
        self._report_error(f"{sentence} {log_crash(error)}".rstrip())

    def _application(self) -> web.Application:
        from aiohttp import web

        from coreto.web.server.request_filter import Handler, RequestFilter

        self._request_filter = RequestFilter(self._keys, self._own_addresses, self._host_names, self._report_crash)

        @web.middleware
        async def guard(request: web.Request, handler: Handler) -> web.StreamResponse:
            with self._connections.serving(request.protocol):
                response = await self._request_filter.guard(request, handler)
                # aiohttp would do this after we return, and compressing a large reply takes a while.
                with suppress(ConnectionError):
                    await response.prepare(request)
                    await response.write_eof()
                return response

        app = web.Application(client_max_size=REQUEST_BYTES_MAX, middlewares=[guard])
        app.router.add_get("/live", self._stream)
        run_route = Route("POST", "/run", "chat", self._run_line)
        for route in (run_route, *(route for part in self._parts for route in part.routes())):
            add = app.router.add_get if route.method == "GET" else app.router.add_post
            add(route.path, self._request_filter.handler_of(route))
        return app

    async def _run_http_server(self) -> None:
        from aiohttp import web

        from coreto.web.server.request_filter import PARSER_OPTIONS

        # With cancellation, the stream of a closed tab ends immediately, and takes no more of the tab's messages.
        runner = web.AppRunner(
            self._application(),
            access_log=None,
            shutdown_timeout=0.5,
            keepalive_timeout=IDLE_SECONDS,
            handler_cancellation=True,
            **PARSER_OPTIONS,
        )
        await runner.setup()
        assert runner.server is not None
        self._connections = ConnectionLimiter(runner.server)
        self._asyncio_servers: list[asyncio.Server] = []
        self._loop = asyncio.get_running_loop()
        try:
            for listener in self._sockets:
                await self._listen(listener)
            async with asyncio.TaskGroup() as tasks:
                sync_task = tasks.create_task(self._sync_tabs_regularly())
                await self._send_frames()
                sync_task.cancel()
        finally:
            self._loop = None
            for server in self._asyncio_servers:
                server.close()
            await runner.cleanup()
            # The event loop ends only after its threads, and some may be waiting for the cluster: cancel them.
            if self._prompts is not None and self._stop.is_set():
                await asyncio.to_thread(self._prompts.close)

    async def _sync_tabs_regularly(self) -> None:
        while self._prompts is not None:
            await asyncio.sleep(SYNC_SECONDS)
            await asyncio.to_thread(self._prompts.sync_tabs)

    async def _listen(self, listener: socket.socket) -> None:
        """Accept connections on a socket. The socket stays open if the server stops after an error."""
        loop = asyncio.get_running_loop()
        # asyncio calls `listen` again, by default with a backlog of 100.
        server = await loop.create_server(
            self._connections.create_protocol, sock=listener.dup(), backlog=CONNECTIONS_MAX
        )
        self._asyncio_servers.append(server)

    async def _send_frames(self) -> None:
        while not self._stop.is_set():
            await asyncio.get_running_loop().run_in_executor(self._refresher, self._refresh)
            cpu_time_before = time.thread_time()
            # The two differ while a scenario plays. The cluster's feed still turns its state events into frames.
            for feed in {self._feed, self._view_routes.feed}:
                feed.collect()
            for stream in self._streams:
                stream.push()
            await asyncio.sleep(seconds_to_next_frame(time.thread_time() - cpu_time_before))

    # The requests.

    async def _run_line(self, call: RouteCall) -> Answer:
        tab = call.tab
        request = call.body(RunRequest)
        if self._prompts is None:
            raise StatusError(400)
        run = partial(self._prompts.run, tab, call.access_level, lang=request.lang, machine=call.machine)
        if request.undo:  # before the fault is injected: a closed tab cancels this handler
            if call.access_level != "teach":
                raise StatusError(403)
            self._cancel_undo(request.undo)
            undo = partial(run, request.undo, number=f"undo {request.number}")
            self._undo_tasks[request.undo] = asyncio.create_task(self._undo_later(request.undo, undo))
        answer = await run(request.line, number=request.number)
        if "error" not in answer:
            self._cancel_undo(request.line)
        return answer

    async def _undo_later(self, line: str, undo: Callable[[], Awaitable[object]]) -> None:
        await asyncio.sleep(UNDO_SECONDS)
        await undo()
        del self._undo_tasks[line]

    def _cancel_undo(self, line: str) -> None:
        if task := self._undo_tasks.pop(line, None):
            task.cancel()

    async def _stream(self, request: web.Request) -> web.StreamResponse:
        """Send the stream of a tab. It ends when the web interface switches to another cluster or scenario; the browser
        then connects again."""
        from aiohttp import web

        from coreto.web.server.request_filter import HEADERS

        call = await self._request_filter.admit(request, "chat")
        scenario = self._view_routes.scenario
        feed = self._view_routes.feed
        updates = self._updates_for_tab(call, call.tab, feed)
        # The last header asks a proxy to pass each line on at once.
        response = web.StreamResponse(
            headers={**HEADERS, "Content-Type": "application/x-ndjson", "X-Accel-Buffering": "no"}
        )
        await response.prepare(request)
        # `right` is the access level, `play` the running scenario, and `show` changes when the feed does.
        hello = {
            "right": call.access_level,
            "live": self._prompts is not None,
            "play": scenario.name if scenario else "",
            "show": id(feed),
        }
        await response.write(json_line({"hello": hello}))
        if request.transport is None:
            raise ConnectionResetError
        stream = Stream(request.transport, updates, is_chunked=request.version >= (1, 1))
        self._streams[stream] = call.access_level
        if call.access_level == "teach":
            # Call it only once.
            on_first_teacher, self._on_first_teacher = self._on_first_teacher, lambda: None
            on_first_teacher()
        try:
            stream.push()
            await stream.ended
        finally:
            del self._streams[stream]
            updates.close()
        return response

    def _updates_for_tab(self, call: RouteCall, tab: str, feed: Feed) -> Generator[bytes]:
        """Yield the data that a tab has not received yet, in parts, until the web interface switches to another cluster
        or scenario, or the server stops."""
        sources: list[Iterator[bytes]] = []
        first_line = b""
        if call.access_level != "chat":
            # `standing`: the state from before the oldest frame that the feed still has.
            first_line = json_line({"standing": feed.standing()})
            sources.append(feed.read(has_all=call.access_level == "teach"))
        if call.access_level == "teach":
            sources.append(lines_on_change("here", self._audience))
        elif call.access_level == "watch" and self._prompts is not None:  # for the turnout of a vote
            sources.append(lines_on_change("here", lambda: {"phones": self.streams["chat"]}))
        sources += [part.stream_updates(call) for part in self._parts]
        while feed is self._view_routes.feed and not self._stop.is_set():
            messages = self._prompts.received(tab) if self._prompts is not None else []
            updates = [next(source, b"") for source in sources]
            yield b"".join([first_line, *updates, json_line({"messages": messages}) if messages else b""])
            first_line = b""
        if feed is not self._view_routes.feed:
            # Tell the browser to connect again, for the new feed.
            yield json_line({"again": True})

    def _audience(self) -> dict[str, Any]:
        """Return the numbers of phones and bots, and the invitation, for the teacher's page."""
        return {"phones": self.streams["chat"], "bots": self.bots, **self.invitation.state()}


def seconds_to_next_frame(cost: float) -> float:
    """Return the seconds until the next frame. `cost`: the processor seconds that the last frame took.

    A cost of 5 ms gives the minimum of 0.1 s, 20 ms give 0.2 s, and 50 ms the maximum of 0.3 s.
    """
    return min(max(FRAME_SECONDS, cost / PROCESSOR_SHARE), FRAME_SECONDS_MAX)
