"""Connects one running server to the NATS stream that holds its log. `nats_api` explains streams and bookmarks.

Here a *message* is one record of the stream, with batches of log entries; its `seq` counts those records, not entries.
"The server" is Coreto's, and never a NATS server.

The NATS client library needs an event loop, so it runs in a separate thread, which has three tasks:

- Append the server's entries to the stream.
- Read the stream, and pass each message in order to the server's thread, through an inproc socket. NATS publishes a
  message to all servers as soon as it is stored, so they fetch only the messages that they have missed.
- Monitor the stream: once a second, unless messages arrive, compare it with what the server has read. A problem that
  lasts, and its end, are reported through the same socket (see `nats_problems`).
"""

from __future__ import annotations

import asyncio
import itertools
import json
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from typing import NamedTuple

import msgspec
import zmq
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.aio.subscription import Subscription
from nats.errors import MaxPayloadError
from nats.js import JetStreamContext

from coreto.core.consensus.stream import Bookmark
from coreto.net.sockets import Context, Socket
from coreto.net.threads import ThreadGroup
from coreto.net.worker import Worker
from coreto.roles import nats_api as api
from coreto.roles.nats_api import ANSWER_SECONDS, FETCHED_MAX, NATS_ERRORS, RETRY_SECONDS
from coreto.roles.nats_problems import ProblemFilter, ProblemReport
from coreto.roles.role import DRAIN_MAX
from coreto.texts import Sentence
from coreto.wire.log import Batch

PING_SECONDS = 1
"""Connect to another NATS server if three pings at this interval get no reply: a suspended server keeps its
connections."""
QUIET_SECONDS = 1.0
"""After this many seconds without a message, check whether this server has missed one."""
SHORT_PAUSE_SECONDS = 0.005
"""Pause before a missed message is fetched again, or while the server's queue is full."""
STOP_SECONDS = 2.0
"""Maximum wait for the end of the thread."""
_PROBLEM_REPORT = 0
"""Takes the place of a message's sequence number if a problem is reported. Messages are numbered from 1."""

_link_numbers = itertools.count(1)


class StreamMessage(NamedTuple):
    """The next message of the stream."""

    seq: int
    batches: tuple[Batch, ...]
    """Its entries; empty if they cannot be read."""


class StreamLink:
    """Reads a cluster's stream and appends to it. Call its public methods only from the server's thread."""

    def __init__(self, worker: Worker, context: Context, urls: Sequence[str], cluster: str, bookmark: Bookmark) -> None:
        """Read a cluster's stream, beginning after the message in `bookmark`."""
        address = f"inproc://stream/{next(_link_numbers)}"
        self._worker = worker
        self._socket = context.socket(zmq.PULL)
        self._socket.rcvhwm = FETCHED_MAX
        self._socket.bind(address)
        worker.listen(self._socket, reports_sends=True)
        self._urls = list(urls)
        self._name = api.stream_name(cluster)
        self._delivered_seq = bookmark.stream_seq
        """The sequence number of the last message that was handed to the server."""
        self._first_bookmark = bookmark
        self._last_body = b""
        """The last message that was handed to the server. The current bookmark is derived from it."""
        self._appends: asyncio.Queue[tuple[int, bytes]] = asyncio.Queue(1)
        """The next message for the stream, as `(after, body)`. A newer one replaces it. That loses nothing, because the
        coordinator appends its entries again until it has read them from the stream."""
        self._connection: Client | None = None
        self._errors = api.LatestError()
        self._problems = ProblemFilter()
        self._last_comparison: object = None
        """The connection, its number of reconnects, and the bookmark at the latest check of the stream."""
        self._allows_direct_reads = True
        """Whether any NATS server with a copy may answer a fetch, and not only the stream's leader."""
        self._closing = asyncio.Event()
        self._loop = asyncio.new_event_loop()
        self._thread = ThreadGroup(worker.fail)
        self._thread.start("stream", lambda: self._run(context, address))

    def messages(self) -> Iterator[StreamMessage | ProblemReport]:
        """Yield what the library's thread has sent since the last call, in order."""
        for seq_bytes, body in self._worker.receive(self._socket, DRAIN_MAX):
            seq = int.from_bytes(seq_bytes)
            if seq == _PROBLEM_REPORT:
                yield ProblemReport(msgspec.msgpack.decode(body, type=Sentence) if body else None)
            else:
                yield StreamMessage(seq, api.batches_of(body))

    def append(self, after: int, batches: tuple[Batch, ...]) -> None:
        """Append a message with these entries, if message `after` is the last one in the stream."""
        self._loop.call_soon_threadsafe(self._queue_append, after, msgspec.msgpack.encode(batches))

    def close(self) -> None:
        """Close the connection and stop its thread."""
        with suppress(RuntimeError):  # the thread has failed, and closed its loop
            self._loop.call_soon_threadsafe(self._closing.set)
        self._thread.close(STOP_SECONDS)
        self._worker.drop(self._socket)

    # In the library's thread.

    def _queue_append(self, after: int, body: bytes) -> None:
        if self._appends.full():
            self._appends.get_nowait()
        self._appends.put_nowait((after, body))

    def _run(self, context: Context, address: str) -> None:
        with closing(self._loop), context.socket(zmq.PUSH) as to_server:
            to_server.sndhwm = FETCHED_MAX
            to_server.connect(address)
            self._loop.run_until_complete(self._run_until_closed(to_server))

    async def _run_until_closed(self, to_server: Socket) -> None:
        own_tasks = {
            asyncio.create_task(self._stay_connected(to_server)),
            asyncio.create_task(self._monitor_stream(to_server)),
        }
        closing_task = asyncio.create_task(self._closing.wait())
        finished_tasks, _running = await asyncio.wait({closing_task, *own_tasks}, return_when=asyncio.FIRST_COMPLETED)
        to_server.close()  # the context cannot end while it is open, and the library may need seconds to stop
        await _cancel_all_tasks(own_tasks)
        for task in finished_tasks:
            task.result()  # raises the error that has ended it

    async def _stay_connected(self, to_server: Socket) -> None:
        """Read messages from the stream, and append the server's entries to it. Reconnect if the library gives up on a
        connection."""
        while True:
            connection = self._connection = await self._connect()
            try:
                await self._check_stream(to_server)  # before the first append
                async with asyncio.TaskGroup() as tasks:
                    tasks.create_task(self._send_appends(connection))
                    tasks.create_task(self._read_messages(connection, to_server))
            except* NATS_ERRORS:
                await asyncio.sleep(RETRY_SECONDS)
            finally:
                await api.close(connection)

    async def _connect(self) -> Client:
        # -1: the library never stops trying to reconnect.
        options = {"max_reconnect_attempts": -1, "reconnect_time_wait": RETRY_SECONDS, "ping_interval": PING_SECONDS}
        while True:
            try:
                return await api.connect(self._urls, self._errors, **options)
            except NATS_ERRORS as error:
                self._errors.latest = error
            await asyncio.sleep(RETRY_SECONDS)

    # Appending.

    async def _send_appends(self, connection: Client) -> None:
        """Send the server's entries to the stream. Nothing waits for NATS's reply: the server learns of a success when
        it reads the message from the stream, and `_on_append_reply` handles a refusal.

        A full NATS account may refuse a long message and still store a short one. So a refusal counts as over only when
        a message of the refused length is stored (see `ProblemFilter`). A reply does not say that length. So we ask
        NATS to send the reply to a subject (its word for an address) that ends with the length.
        """
        inbox = connection.new_inbox()
        await connection.subscribe(f"{inbox}.*", cb=self._on_append_reply)
        while True:
            after, body = await self._appends.get()
            # With this header, NATS stores the message only if `after` is still the last one. So a replaced coordinator
            # cannot write after its successor.
            headers = {"Nats-Expected-Last-Sequence": str(after)}
            try:
                # The first append also creates the stream. This cannot replace a lost stream with an empty one: a
                # coordinator appends after message 0 only if a majority of the servers has never read a message.
                if after == 0:
                    await api.create(connection.jetstream(timeout=ANSWER_SECONDS), self._name)
                reply_subject = f"{inbox}.{len(body)}"
                await connection.publish(self._name, body, reply_subject, headers)
            except NATS_ERRORS as error:
                reason = api.explain_failed_request(self._name, error, self._errors)
                if reason.code in ("stream_refused", "stream_peers"):
                    is_too_long = isinstance(error, MaxPayloadError)
                    self._problems.on_refused(reason, size=len(body) if is_too_long else 0)

    async def _on_append_reply(self, reply: Msg) -> None:
        if b'"error"' not in reply.data:
            return
        with suppress(ValueError, LookupError, TypeError):
            error = json.loads(reply.data)["error"]
            if error["err_code"] not in api.TRANSIENT_ERRORS:
                body_bytes = int(reply.subject.rpartition(".")[2])  # `_send_appends` has put it into the subject
                self._problems.on_refused(api.explain_refusal(error["description"]), body_bytes)

    # Reading.

    async def _read_messages(self, connection: Client, to_server: Socket) -> None:
        """Pass each message to the server's thread as soon as the stream has stored it."""
        stream = connection.jetstream(timeout=ANSWER_SECONDS)
        subscription = await connection.subscribe(api.stored_subject(self._name))
        behind_until = 0.0
        while True:
            await self._fetch_missed(stream, to_server)
            behind_until = await self._deliver_published(subscription, to_server, behind_until)

    async def _deliver_published(self, subscription: Subscription, to_server: Socket, behind_until: float) -> float:
        """Deliver the messages that NATS publishes, until one is missing or none arrives in time.

        `behind_until`: up to this time we know that a message is missing, so we wait only briefly before the caller
        tries to fetch it again. Return its new value.
        """
        while True:
            is_behind = time.monotonic() < behind_until
            try:
                message = await subscription.next_msg(SHORT_PAUSE_SECONDS if is_behind else QUIET_SECONDS)
            except TimeoutError:
                return behind_until
            seq = int((message.headers or {}).get("Nats-Sequence", 0))
            expected_seq = self._delivered_seq + 1
            if seq > expected_seq:  # a gap
                return time.monotonic() + QUIET_SECONDS
            if seq == expected_seq:  # a lower one has been delivered already
                behind_until = 0.0
                await self._deliver(to_server, message.data)

    async def _fetch_missed(self, stream: JetStreamContext, to_server: Socket) -> None:
        """Fetch all messages that this server has missed, and pass them to the server's thread."""
        count = 1  # usually nothing is missing, so begin with one request, and double that while there is more
        while True:
            try:
                bodies = await api.fetch(
                    stream, self._name, self._delivered_seq, count, direct=self._allows_direct_reads
                )
            except NATS_ERRORS:  # normally "not found": we have reached the end of the stream
                return
            for body in bodies:
                await self._deliver(to_server, body)
            count = min(2 * count, FETCHED_MAX)

    async def _deliver(self, to_server: Socket, body: bytes) -> None:
        await self._send_to_server(to_server, self._delivered_seq + 1, body)
        self._delivered_seq += 1
        self._last_body = body
        self._problems.on_stored(len(body))

    async def _send_to_server(self, to_server: Socket, number: int, body: bytes) -> None:
        """Send a message of the stream, or a report, to the server's thread; wait while its queue is full."""
        while not to_server.closed:
            try:
                to_server.send_multipart([number.to_bytes(8), body], zmq.DONTWAIT)
            except zmq.Again:
                pass
            except zmq.ContextTerminated:  # the process ends without waiting for this thread
                self._closing.set()
            else:
                return
            await asyncio.sleep(SHORT_PAUSE_SECONDS)

    # Monitoring.

    async def _monitor_stream(self, to_server: Socket) -> None:
        while True:
            seq_before = self._delivered_seq
            await asyncio.sleep(QUIET_SECONDS)
            was_quiet = self._delivered_seq == seq_before
            # `suspected`: a problem was seen, though it may not have lasted long enough to be reported.
            if was_quiet or self._problems.suspected:
                await self._check_stream(to_server)
            else:  # messages arrive, so the stream works
                await self._report(to_server, problem=None)

    async def _check_stream(self, to_server: Socket) -> None:
        await self._report(to_server, await self._inspect_and_remember())

    async def _report(self, to_server: Socket, problem: Sentence | None) -> None:
        has_changed = self._problems.update(problem, time.monotonic())
        if has_changed:
            reported = self._problems.reported
            body = msgspec.msgpack.encode(reported) if reported else b""
            await self._send_to_server(to_server, _PROBLEM_REPORT, body)

    async def _inspect_and_remember(self) -> Sentence | None:
        """Compare the stream with what the server has read; return the problem, or None if there is none. Remember
        what was compared, and whether the stream allows direct reads."""
        connection = self._connection
        if connection is None or not connection.is_connected:
            return api.explain_no_connection(self._urls, self._errors.latest)
        batches = api.batches_of(self._last_body)
        # The bookmark is the last delivered message, with the chain hash at its end. Before the first delivery, or if
        # that message cannot be read, use the bookmark from the start.
        bookmark = Bookmark(self._delivered_seq, batches[-1].chain) if batches else self._first_bookmark
        # Comparing contents costs a request, so repeat it only after a reconnect or a new message, or if in doubt.
        comparison = (connection, connection.stats["reconnects"], bookmark)
        is_compared = comparison == self._last_comparison and not self._problems.suspected
        try:
            stream = connection.jetstream(timeout=ANSWER_SECONDS)
            problem, info = await api.inspect(stream, self._name, bookmark, thorough=not is_compared)
        except NATS_ERRORS as error:
            return api.explain_failed_request(self._name, error, self._errors)
        self._last_comparison = comparison
        self._handle_latest_error()
        if info is None:  # there is no stream: it is lost if this server has read from it, or else not created yet
            return problem if bookmark.stream_seq else Sentence("stream_absent", {"stream": self._name})
        self._allows_direct_reads = bool(info.config.allow_direct)
        return problem

    def _handle_latest_error(self) -> None:
        """NATS drops a forbidden request, and says so only to the connection. Count that as a refusal. Any other error
        is out of date, because NATS has just answered."""
        if "permissions violation" in str(self._errors.latest).lower():
            self._problems.on_refused(api.explain_refusal(self._errors.latest), size=0)
        self._errors.latest = None


async def _cancel_all_tasks(own_tasks: set[asyncio.Task[None]]) -> None:
    """Cancel our own tasks, and then those that the NATS library has left running. The library sometimes ignores a
    cancellation, so repeat it until all tasks have ended."""
    while True:
        remaining_tasks = {task for task in own_tasks if not task.done()}
        if not remaining_tasks:
            remaining_tasks = {task for task in asyncio.all_tasks() if task is not asyncio.current_task()}
        if not remaining_tasks:
            return
        for task in remaining_tasks:
            task.cancel()
        await asyncio.wait(remaining_tasks, timeout=ANSWER_SECONDS + RETRY_SECONDS)
