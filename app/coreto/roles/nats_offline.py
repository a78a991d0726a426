"""Work on a NATS stream while no server runs: checks it before a start, fills it, and reads it (docs/en/jetstream.md).

Every function raises `NoStreamError` if it fails.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import NamedTuple, TypeVar
from zlib import crc32

import msgspec
from nats.aio.client import Client
from nats.js import JetStreamContext
from nats.js.api import StreamInfo

from coreto.core.consensus.stream import Bookmark
from coreto.roles import nats_api as api
from coreto.roles.nats_api import AGAIN_SECONDS, ANSWER_SECONDS, FETCHED_MAX, TROUBLE
from coreto.texts import ExplainedError, Sentence
from coreto.wire.log import Batch

Result = TypeVar("Result")


class NoStreamError(ExplainedError):
    """Raised if a stream cannot be used. The error message says why, and what to do."""

    def __init__(self, why: Sentence) -> None:
        super().__init__(why)
        self.why = why


class Patience(NamedTuple):
    """For how many seconds a request is repeated."""

    seconds: Mapping[str, float]
    """By the code of the problem."""
    otherwise: float


RUNNING = Patience({"stream_silent": 30.0, "stream_login": 0.0}, 3.0)
"""For NATS servers that run already. They may be electing a leader."""
STARTING = Patience({"stream_missing": 10.0, "stream_older": 10.0, "stream_gap": 5.0, "stream_differs": 0.0}, 80.0)
"""For NATS servers that were just started. They refuse a new stream until they have found each other."""


class Stream:
    """The stream of one cluster. `check` is called before each retry; it raises an error if retrying is useless."""

    def __init__(self, urls: Sequence[str], cluster: str, patience: Patience, check: Callable[[], None]) -> None:
        self._urls = urls
        self._name = api.name_of(cluster)
        self._patience = patience
        self._check = check
        self._errors = api.Errors()
        self._connection: Client | None = None

    def describe(self, read: Iterable[Bookmark], *, may_create: bool = False) -> StreamInfo:
        """Return the description of the stream, if it reaches as far as every server has read, and continues the log
        of at least one."""
        marks = sorted(set(read), reverse=True) or [Bookmark()]

        async def compare(stream: JetStreamContext) -> StreamInfo:
            if may_create:
                await api.create(stream, self._name)
            problems = []
            for mark in marks:
                found, info = await api.inspect(stream, self._name, mark)
                if found is None or found.code == "stream_incomplete":
                    assert info is not None
                    return info
                if found.code in ("stream_missing", "stream_older"):
                    raise NoStreamError(found)
                problems.append(found)
            raise NoStreamError(problems[0])

        return self._run(lambda: self._patiently(compare))

    def write(self, messages: Iterable[tuple[Batch, ...]]) -> int:
        """Store a whole log in a new stream, and read it back to check it. Return the number of the last message."""

        async def write() -> int:
            await self._patiently(lambda stream: api.create(stream, self._name))
            sums: list[int] = []
            for batches in messages:
                body = msgspec.msgpack.encode(batches)
                await self._store(len(sums), body)
                sums.append(crc32(body))

            def compare(number: int, body: bytes) -> None:
                if number > len(sums) or crc32(body) != sums[number - 1]:
                    raise NoStreamError(Sentence("stream_altered", {"place": number}))

            await self._read(0, len(sums), compare, direct=True)
            return len(sums)

        return self._run(write)

    def read(self, read: Bookmark, take: Callable[[int, tuple[Batch, ...]], None]) -> None:
        """Call `take` with the number and the entries of each message after the one in `read`."""
        info = self.describe([read])

        def take_body(number: int, body: bytes) -> None:
            take(number, api.batches_of(body))

        self._run(lambda: self._read(read.place, info.state.last_seq, take_body, direct=bool(info.config.allow_direct)))

    async def _read(self, after: int, last: int, take: Callable[[int, bytes], None], *, direct: bool) -> None:
        async def fetch(stream: JetStreamContext) -> list[bytes]:
            try:
                return await api.fetch(stream, self._name, after, FETCHED_MAX, direct=direct)
            except TROUBLE:
                found, _info = await api.inspect(stream, self._name, Bookmark(after), thorough=False)
                if found is not None and found.code == "stream_gap":
                    raise NoStreamError(found) from None
                raise

        while after < last:
            for body in await self._patiently(fetch):
                after += 1
                take(after, body)

    async def _store(self, after: int, body: bytes) -> None:
        """Store a message directly after message `after`, unless an earlier attempt has already stored it."""

        async def store(stream: JetStreamContext) -> None:
            if (await stream.stream_info(self._name)).state.last_seq == after:
                await stream.publish(self._name, body, headers={"Nats-Expected-Last-Sequence": str(after)})

        await self._patiently(store)

    def _run(self, work: Callable[[], Awaitable[Result]]) -> Result:
        async def run() -> Result:
            try:
                return await work()
            finally:
                connection, self._connection = self._connection, None
                if connection is not None:
                    await api.close(connection)

        return asyncio.run(run())

    async def _patiently(self, attempt: Callable[[JetStreamContext], Awaitable[Result]]) -> Result:
        """Call `attempt` and return its result. If it fails, repeat it until one problem has lasted too long."""
        since: dict[str, float] = {}
        while True:
            try:
                return await attempt(await self._connected())
            except NoStreamError as error:
                why = error.why
            except TROUBLE as error:
                why = api.not_answered(self._name, error, self._errors)
            self._check()
            waited = time.monotonic() - since.setdefault(why.code, time.monotonic())
            if waited >= self._patience.seconds.get(why.code, self._patience.otherwise):
                raise NoStreamError(why)
            await asyncio.sleep(AGAIN_SECONDS)

    async def _connected(self) -> JetStreamContext:
        if self._connection is None or not self._connection.is_connected:
            if self._connection is not None:
                await api.close(self._connection)
            self._errors.latest = None
            options = {"allow_reconnect": False, "max_reconnect_attempts": 1, "reconnect_time_wait": AGAIN_SECONDS}
            try:
                self._connection = await api.connect(self._urls, self._errors, **options)
            except TROUBLE as error:
                raise NoStreamError(api.not_connected(self._urls, self._errors.latest or error)) from None
        return self._connection.jetstream(timeout=ANSWER_SECONDS)
