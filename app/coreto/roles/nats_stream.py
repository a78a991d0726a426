"""Connects one server to the NATS stream that holds its log.

The client library of NATS needs an event loop, so it runs in a separate thread. This thread passes each message of the
stream, in order, to the server's thread through an inproc socket. It also sends the entries that the server appends.

As soon as a message is stored, NATS publishes it to all servers. So they receive it immediately, and fetch only the
messages that they have missed. If an append fails, the server's entries do not appear in the stream, so the server
tries again.

Once a second, unless messages arrive, the thread compares the stream with what the server has read. It reports a
problem that lasts, and its end, through the same socket.
"""

from __future__ import annotations

import asyncio
import itertools
import json
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress

import msgspec
import zmq
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.errors import MaxPayloadError
from nats.js import JetStreamContext

from coreto.core.consensus.stream import STREAM_PATIENCE, Bookmark
from coreto.net.sockets import Context, Socket
from coreto.net.threads import ThreadGroup
from coreto.net.worker import Worker
from coreto.roles import nats_api as api
from coreto.roles.nats_api import AGAIN_SECONDS, ANSWER_SECONDS, FETCHED_MAX, TROUBLE
from coreto.roles.role import DRAIN_MAX
from coreto.texts import Sentence
from coreto.wire.log import Batch

PING_SECONDS = 1
"""Connect to another NATS server if three pings at this interval get no reply: a suspended server keeps its
connections."""
QUIET_SECONDS = 1.0
"""After this many seconds without a message, check whether this server has missed one."""
SOON_SECONDS = 0.005
"""Pause before a missed message is fetched again, or while the server's queue is full."""
STOP_SECONDS = 2.0
"""Maximum wait for the end of the thread."""
LASTING_SECONDS = {
    "stream_differs": 0.0,
    "stream_refused": 0.0,
    "stream_gap": 5.0,
    "stream_unreachable": 5.0,
    "stream_silent": STREAM_PATIENCE,
}
"""How long a problem must last until it is reported. While NATS elects a leader it does not answer, and for a moment
its new leader may lack the last messages."""
LASTING_DEFAULT = 2.0
REFUSAL_SECONDS = 30.0
"""A refusal is over when NATS stores a message as long as the refused one, or any message after this many seconds. A
full account may still accept short messages."""
_NO_MESSAGE = 0
"""Stands in for the number of a message in front of a problem. Messages are numbered from 1."""

_numbers = itertools.count(1)


class StreamLink:
    """Reads a cluster's stream and appends to it. Call its public methods only from the server's thread."""

    def __init__(self, worker: Worker, context: Context, urls: Sequence[str], cluster: str, read: Bookmark) -> None:
        """Read a cluster's stream, beginning after the message in `read`."""
        address = f"inproc://stream/{next(_numbers)}"
        self._worker = worker
        self._socket = context.socket(zmq.PULL)
        self._socket.rcvhwm = FETCHED_MAX
        self._socket.bind(address)
        worker.listen(self._socket, reports_sends=True)
        self._urls = list(urls)
        self._name = api.name_of(cluster)
        self._after = read.place
        """The sequence number of the last message that was handed to the server."""
        self._first, self._last_body = read, b""
        self._appends: asyncio.Queue[tuple[int, bytes]] = asyncio.Queue(1)
        """The next message for the stream. A newer one replaces it, because the server repeats entries that are
        missing."""
        self._connection: Client | None = None
        self._errors = api.Errors()
        self._troubles = Troubles()
        self._compared: object = None
        """Identifies the stream, the connection and the message of the latest comparison of contents."""
        self._is_direct = True
        self._over = asyncio.Event()
        self._loop = asyncio.new_event_loop()
        self._thread = ThreadGroup(worker.fail)
        self._thread.start("stream", lambda: self._run(context, address))

    def messages(self) -> Iterator[tuple[int, tuple[Batch, ...]] | Sentence | None]:
        """Yield the sequence number of each message that has arrived, and a tuple of its entries. The tuple is empty if
        the entries cannot be read. Yield a sentence when a problem begins, and None when it is over."""
        for head, body in self._worker.receive(self._socket, DRAIN_MAX):
            if (number := int.from_bytes(head)) != _NO_MESSAGE:
                yield number, api.batches_of(body)
            else:
                yield msgspec.msgpack.decode(body, type=Sentence) if body else None

    def append(self, after: int, batches: tuple[Batch, ...]) -> None:
        """Append a message with these entries, if message `after` is the last one in the stream."""
        self._loop.call_soon_threadsafe(self._send_next, after, msgspec.msgpack.encode(batches))

    def close(self) -> None:
        """Close the connection and stop its thread."""
        with suppress(RuntimeError):  # the thread has failed, and closed its loop
            self._loop.call_soon_threadsafe(self._over.set)
        self._thread.close(STOP_SECONDS)
        self._worker.drop(self._socket)

    # In the library's thread.

    def _send_next(self, after: int, body: bytes) -> None:
        if self._appends.full():
            self._appends.get_nowait()
        self._appends.put_nowait((after, body))

    def _run(self, context: Context, address: str) -> None:
        with closing(self._loop), context.socket(zmq.PUSH) as inside:
            inside.sndhwm = FETCHED_MAX
            inside.connect(address)
            self._loop.run_until_complete(self._live(inside))

    async def _live(self, inside: Socket) -> None:
        ours = {asyncio.create_task(self._work(inside)), asyncio.create_task(self._watch(inside))}
        over = asyncio.create_task(self._over.wait())
        ended, _running = await asyncio.wait({over, *ours}, return_when=asyncio.FIRST_COMPLETED)
        inside.close()  # the context cannot end while it is open, and the library may need seconds to stop
        # The library sometimes swallows a cancellation, and may leave tasks of its own.
        while left := {task for task in ours if not task.done()} or asyncio.all_tasks() - {asyncio.current_task()}:
            for task in left:
                task.cancel()
            await asyncio.wait(left, timeout=ANSWER_SECONDS + AGAIN_SECONDS)
        for task in ended:
            task.result()  # raises the error that has ended it

    async def _work(self, inside: Socket) -> None:
        """Read messages from the stream, and append the server's entries to it. Reconnect if the library gives up on a
        connection."""
        while True:
            connection = self._connection = await self._connect()
            try:
                await self._check(inside)  # before the first append
                async with asyncio.TaskGroup() as tasks:
                    tasks.create_task(self._send(connection))
                    tasks.create_task(self._read(connection, inside))
            except* TROUBLE:
                await asyncio.sleep(AGAIN_SECONDS)
            finally:
                await api.close(connection)

    async def _connect(self) -> Client:
        options = {"max_reconnect_attempts": -1, "reconnect_time_wait": AGAIN_SECONDS, "ping_interval": PING_SECONDS}
        while True:
            try:
                return await api.connect(self._urls, self._errors, **options)
            except TROUBLE as error:
                self._errors.latest = error
            await asyncio.sleep(AGAIN_SECONDS)

    # Appending.

    async def _send(self, connection: Client) -> None:
        """Send the server's entries to the stream. Only a refusal matters in the reply, so nothing waits for it."""
        inbox = connection.new_inbox()
        await connection.subscribe(f"{inbox}.*", cb=self._on_reply)
        while True:
            after, body = await self._appends.get()
            headers = {"Nats-Expected-Last-Sequence": str(after)}
            try:
                # Only a coordinator whose majority has read nothing appends after 0, so no history is replaced.
                if after == 0:
                    await api.create(connection.jetstream(timeout=ANSWER_SECONDS), self._name)
                await connection.publish(self._name, body, f"{inbox}.{len(body)}", headers)
            except TROUBLE as error:
                if (why := api.not_answered(self._name, error, self._errors)).code == "stream_refused":
                    self._troubles.refuse(why, len(body) if isinstance(error, MaxPayloadError) else 0)

    async def _on_reply(self, reply: Msg) -> None:
        if b'"error"' in reply.data:
            with suppress(ValueError, LookupError, TypeError):
                error = json.loads(reply.data)["error"]
                if error["err_code"] not in api.NOT_NOW:
                    self._troubles.refuse(api.refused(error["description"]), int(reply.subject.rpartition(".")[2]))

    # Reading.

    async def _read(self, connection: Client, inside: Socket) -> None:
        """Pass each message to the server's thread as soon as the stream has stored it."""
        stream = connection.jetstream(timeout=ANSWER_SECONDS)
        stored = await connection.subscribe(api.stored_subject(self._name))
        behind_until = 0.0
        while True:
            await self._fetch(stream, inside)
            with suppress(TimeoutError):
                while True:
                    message = await stored.next_msg(SOON_SECONDS if time.monotonic() < behind_until else QUIET_SECONDS)
                    newest = int((message.headers or {}).get("Nats-Sequence", 0))
                    if newest > self._after + 1:
                        behind_until = time.monotonic() + QUIET_SECONDS
                        break
                    if newest == self._after + 1:
                        behind_until = 0.0
                        await self._hand_over(inside, message.data)

    async def _fetch(self, stream: JetStreamContext, inside: Socket) -> None:
        """Fetch all messages that this server has missed, and pass them to the server's thread."""
        count = 1
        with suppress(*TROUBLE):
            while True:
                for body in await api.fetch(stream, self._name, self._after, count, direct=self._is_direct):
                    await self._hand_over(inside, body)
                count = min(2 * count, FETCHED_MAX)

    async def _hand_over(self, inside: Socket, body: bytes) -> None:
        await self._pass(inside, self._after + 1, body)
        self._after, self._last_body = self._after + 1, body
        self._troubles.stored(len(body))

    async def _pass(self, inside: Socket, number: int, body: bytes) -> None:
        """Send something to the server's thread; wait while its queue is full."""
        while not inside.closed:
            try:
                inside.send_multipart([number.to_bytes(8), body], zmq.DONTWAIT)
            except zmq.Again:
                pass
            except zmq.ContextTerminated:  # the process ends without waiting for this thread
                self._over.set()
            else:
                return
            await asyncio.sleep(SOON_SECONDS)

    # Watching.

    async def _watch(self, inside: Socket) -> None:
        while True:
            before = self._after
            await asyncio.sleep(QUIET_SECONDS)
            if self._after == before or self._troubles.suspected:
                await self._check(inside)
            else:
                await self._report(inside, None)

    async def _check(self, inside: Socket) -> None:
        await self._report(inside, await self._diagnose())

    async def _report(self, inside: Socket, found: Sentence | None) -> None:
        if self._troubles.update(found, time.monotonic()):
            reported = self._troubles.reported
            await self._pass(inside, _NO_MESSAGE, msgspec.msgpack.encode(reported) if reported else b"")

    async def _diagnose(self) -> Sentence | None:
        connection = self._connection
        if connection is None or not connection.is_connected:
            return api.not_connected(self._urls, self._errors.latest)
        batches = api.batches_of(self._last_body)
        read = Bookmark(self._after, batches[-1].chain) if batches else self._first
        moment = connection, connection.stats["reconnects"], read
        is_known = moment == self._compared and not self._troubles.suspected
        try:
            stream = connection.jetstream(timeout=ANSWER_SECONDS)
            found, info = await api.inspect(stream, self._name, read, thorough=not is_known)
        except TROUBLE as error:
            return api.not_answered(self._name, error, self._errors)
        if "permissions violation" in str(self._errors.latest).lower():
            self._troubles.refuse(api.refused(self._errors.latest), 0)
        self._compared, self._errors.latest = moment, None
        if info is None:
            return found if read.place else Sentence("stream_absent", {"stream": self._name})
        self._is_direct = bool(info.config.allow_direct)
        return found


class Troubles:
    """Decides which problem to report: one that has lasted, or else a recent refusal."""

    def __init__(self) -> None:
        self.suspected = ""
        """The code of the problem that the latest check has found."""
        self.reported: Sentence | None = None
        self._since = 0.0
        self._lasting: Sentence | None = None
        self._refusal: Sentence | None = None
        self._refused_bytes = 0
        self._refused_at = 0.0

    def refuse(self, why: Sentence, size: int) -> None:
        self._refusal, self._refused_at = why, time.monotonic()
        self._refused_bytes = max(self._refused_bytes, size)

    def stored(self, size: int) -> None:
        if self._refusal and (size >= self._refused_bytes or time.monotonic() > self._refused_at + REFUSAL_SECONDS):
            self._refusal, self._refused_bytes = None, 0

    def update(self, found: Sentence | None, now: float) -> bool:
        """Take the result of a check; return whether `reported` has changed."""
        code = found.code if found else ""
        if code != self.suspected:
            self.suspected, self._since = code, now
        if found is None or now >= self._since + LASTING_SECONDS.get(code, LASTING_DEFAULT):
            self._lasting = found
        is_minor = self._lasting is None or self._lasting.code in ("stream_incomplete", "stream_absent")
        due = (self._refusal or self._lasting) if is_minor else self._lasting
        if (due and due.code) == (self.reported and self.reported.code):
            return False
        self.reported = due
        return True
