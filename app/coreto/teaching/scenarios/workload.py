"""The clients of a scenario (writers, readers and subscribers), each with its own thread."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from coreto.client.client import Client
from coreto.client.direct_requests import subscribed_socket
from coreto.client.errors import ClientError, ProtocolError
from coreto.client.inbox import InboxWorker, Received
from coreto.core.settings import Settings
from coreto.journal.events import PublicationsReceived
from coreto.journal.recorder import Recorder
from coreto.journal.sink import Sink
from coreto.net.sockets import Context, receive_all
from coreto.net.threads import ThreadGroup
from coreto.teaching.scenarios.evidence import OK, Listened, Operation, Page
from coreto.wire.codec import UndecodableError
from coreto.wire.publication import Publication, read_history_row, read_publication, topic_and_body

NAMES = ("ana", "bia", "caio", "duda", "enzo", "flor", "gil", "hugo")
"""Names of the writers."""
OPERATIONS_MAX = 20_000
"""Maximum messages of one writer."""
PAGES_MAX = 2_000
READ_PAUSE = 0.1
"""Seconds between two requests of a reader."""
PAGE_ROWS = 50
AFTER_FAILURE = 0.2
"""Seconds that a writer waits after an error."""


class _Person:
    """A thread that repeats an action until `stop`."""

    def __init__(self, name: str, context: Context, broker: str, settings: Settings) -> None:
        self.name = name
        # A scenario shows the architecture of the course, in which nobody can write without the broker.
        self._client = Client(broker, context=context, settings=settings, through="broker")
        self._stop = threading.Event()
        self._thread = ThreadGroup()
        self._thread_name = name

    def start(self) -> None:
        self._thread.start(self._thread_name, self._run)

    def stop(self) -> None:
        """Stop after the current request."""
        self._stop.set()

    def join(self, seconds: float) -> None:
        """Wait for the thread to end. If it is still running after `seconds`, cancel its current request."""
        if not self._thread.join(seconds):
            self._client.give_up(for_good=True)
            self._thread.close(None)

    def _run(self) -> None:
        try:
            self._act()
        finally:
            self._client.close()

    def _act(self) -> None:
        raise NotImplementedError


class Writer(_Person):
    """Publishes unique messages, to each channel in turn."""

    def __init__(
        self,
        name: str,
        context: Context,
        broker: str,
        settings: Settings,
        channels: tuple[str, ...],
        rate: float,
        acknowledged: Callable[[], None],
    ) -> None:
        """`acknowledged` is called after each acknowledged message."""
        super().__init__(name, context, broker, settings)
        self._channels = channels
        self._pause = 1.0 / rate
        self._told = acknowledged
        self.operations: list[Operation] = []
        self.stored = 0
        """Number of acknowledged messages."""

    def _act(self) -> None:
        while not self._stop.is_set() and len(self.operations) < OPERATIONS_MAX:
            number = len(self.operations)
            operation = self._publish(self._channels[number % len(self._channels)], f"{self.name} {number + 1}")
            self.operations.append(operation)
            if operation.code == OK:
                self.stored += 1
                self._told()
            spent = operation.end - operation.start
            self._stop.wait(max(0.0, self._pause - spent) if operation.code == OK else AFTER_FAILURE)

    def _publish(self, channel: str, text: str) -> Operation:
        start = time.monotonic()
        told: dict[str, Any] = {}
        code = OK
        try:
            told = self._client.publish(self.name, channel, text)
        except ClientError as error:
            code = error.code or "unknown"
        known = {key: told[key] for key in ("seq", "index", "id") if key in told}
        return Operation(self.name, channel, text, start, time.monotonic(), code, **known)


class Reader(_Person):
    """Reads the channels in turn, page by page."""

    def __init__(self, name: str, context: Context, broker: str, settings: Settings, channels: tuple[str, ...]) -> None:
        super().__init__(name, context, broker, settings)
        self._after = dict.fromkeys(channels, 0)
        self.pages: list[Page] = []

    def _act(self) -> None:
        while not self._stop.is_set() and len(self.pages) < PAGES_MAX:
            for channel in self._after:
                self._read(channel)
            self._stop.wait(READ_PAUSE)

    def _read(self, channel: str) -> None:
        after = self._after[channel]
        try:
            told = self._client.ask("history", channel=channel, after=after, limit=PAGE_ROWS)
            rows = tuple(read_history_row(channel, row, direct=False) for row in told["messages"])
        except (ClientError, UndecodableError, ProtocolError):
            return  # without an answer there is nothing to check
        self.pages.append(Page(self.name, channel, after, int(told.get("index", 0)), rows))
        if len(rows) == PAGE_ROWS:
            self._after[channel] = rows[-1].seq


def enter(client: Client, names: tuple[str, ...], channels: tuple[str, ...]) -> None:
    """Log the writers in, and create the channels; raise `ClientError` if a request fails."""
    for name in names:
        client.login(name)
    for channel in channels:
        client.create_channel(channel)


BARE_MAX = 100_000
"""Maximum messages kept from the bare socket."""
DRAIN_MAX = 256
LOOK_MS = 20
"""Milliseconds between two checks for new messages."""
BARE = "-bare"
"""Suffix of a listener's name for its bare socket."""


class Listener:
    """A subscriber. Its thread reports the received messages to `sink`."""

    def __init__(
        self, name: str, context: Context, proxy: str, broker: str, topics: tuple[str, ...], sink: Sink
    ) -> None:
        self._name = name
        self._topics = topics
        self._context = context
        self._proxy = proxy
        self._inbox = InboxWorker(context, proxy, broker)
        self._shown: list[Received] = []
        self._bare: list[Publication] = []
        self._shown_to = Recorder(name, sink)
        self._bare_to = Recorder(name + BARE, sink)
        self._ended = threading.Event()
        self._standing = threading.Event()
        self._thread = ThreadGroup()

    def start(self) -> None:
        """Subscribe to the channels, from their first message on."""
        self._inbox.start()
        for topic in self._topics:
            self._inbox.follow(topic, direct=False, after=0)
        self._thread.start(self._name, self._listen)
        self._standing.wait()

    def last(self, topic: str) -> int:
        """Return the seq of the latest delivered message, or 0 if there is none."""
        return max((item.seq for item in self._shown if item.topic == topic), default=0)

    def stop(self) -> None:
        """Unsubscribe, and wait for the thread to end."""
        self._ended.set()
        self._thread.close(None)
        self._inbox.stop()
        self._inbox.join()
        self._see_shown()

    def result(self, *, complete: bool) -> Listened:
        """Return the received messages. If `complete` is false, some may be missing, because the computer was too
        slow."""
        return Listened(self._name, self._topics, tuple(self._shown), tuple(self._bare), complete)

    def _listen(self) -> None:
        try:
            socket = subscribed_socket(self._context, self._proxy, self._topics)
        except ClientError:
            socket = None  # the proxy refuses the connection, so nothing is received
        finally:
            self._standing.set()
        try:
            while not self._ended.is_set():
                if socket is None:
                    self._ended.wait(LOOK_MS / 1000)
                elif socket.poll(LOOK_MS):
                    self._take(receive_all(socket, DRAIN_MAX))
                self._see_shown()
        finally:
            if socket is not None:
                socket.close()

    def _see_shown(self) -> None:
        shown = self._inbox.received()
        self._shown += shown
        self._tell(self._name, self._shown_to, ((item.topic, item.seq) for item in shown))

    def _take(self, arrived: list[list[bytes]]) -> None:
        known = len(self._bare)
        for frames in arrived:
            try:
                item = read_publication(*topic_and_body(frames))
            except UndecodableError:
                continue
            if len(self._bare) < BARE_MAX:
                self._bare.append(item)
        self._tell(self._name + BARE, self._bare_to, ((item.topic, item.seq) for item in self._bare[known:]))

    def _tell(self, name: str, recorder: Recorder, heard: Iterable[tuple[str, int]]) -> None:
        for topic, first, last in stretches(heard):
            recorder.note(PublicationsReceived(role="listener", name=name, topic=topic, first=first, last=last))


def stretches(heard: Iterable[tuple[str, int]]) -> Iterator[tuple[str, int, int]]:
    """Yield the received messages in order, as ranges of consecutive seqs: (topic, first, last)."""
    run: tuple[str, int, int] | None = None
    for topic, seq in heard:
        if run is not None and (topic, seq) == (run[0], run[2] + 1):
            run = topic, run[1], seq
            continue
        if run is not None:
            yield run
        run = topic, seq, seq
    if run is not None:
        yield run
