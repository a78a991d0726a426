"""The requests that Coreto sends to NATS JetStream, and what their failures mean (docs/en/jetstream.md).

Only the leader of a stream is sure to have its last message: a *direct* read may reach a copy that is behind. So
messages are fetched directly, but `inspect` asks the leader before it calls a message missing.
"""

from __future__ import annotations

import asyncio
import logging
import os
import ssl
from collections.abc import Sequence
from contextlib import suppress
from typing import Any
from urllib.parse import unquote

import msgspec
import nats
from nats.aio.client import Client
from nats.js import JetStreamContext
from nats.js.api import DiscardPolicy, RePublish, StorageType, StreamInfo
from nats.js.errors import APIError, NotFoundError

from coreto.core.consensus.stream import Bookmark
from coreto.net.nats_address import shown, split_address
from coreto.texts import Sentence
from coreto.texts.user_text import excerpt
from coreto.wire.codec import MALFORMED
from coreto.wire.log import Batch

REPLICAS = 3
"""Copies of the stream, each on a different NATS server."""
ANSWER_SECONDS = 1.0
"""Maximum wait for a reply from NATS."""
AGAIN_SECONDS = 0.1
"""Seconds before a retry."""
FETCHED_MAX = 32
"""Maximum messages that are fetched at once or wait for the server; each may be up to 1 MiB long."""
SIZE_MAX, SIZE_MIN = 8 * 1024**3, 1024**2
"""If an account demands a size for each stream, ask for the first, and halve it down to the second until it fits."""
REASON_MAX = 160
"""Maximum characters of NATS's own words in a sentence."""
LOGIN_FILES = {"NATS_CREDS": "user_credentials", "NATS_NKEY": "nkeys_seed"}
"""Environment variables with the paths of credential files, and the library's names for these files."""
TROUBLE = (nats.errors.Error, TimeoutError, OSError)
"""The errors of a failed request to NATS."""

ONLY_ONE_SERVER, SIZE_REQUIRED = 10074, 10113
NO_ROOM = frozenset({10002, 10005, 10023, 10047, 10122})
"""Error codes of NATS for a size that the account, or every server, lacks."""
NOT_NOW = frozenset({10008, 10071, 10164})
"""Error codes of NATS after which an append is simply repeated: no leader yet, or a newer message in the stream."""


class Errors:
    """Keeps the latest error of a connection. The library reports the cause of a failure only to a callback."""

    def __init__(self) -> None:
        self.latest: BaseException | None = None

    async def note(self, error: Exception) -> None:
        self.latest = error


async def connect(urls: Sequence[str], errors: Errors | None = None, **options: Any) -> Client:  # noqa: ANN401
    """Connect to NATS. The credentials are in the addresses, or in the files that NATS's own tools also use
    (`LOGIN_FILES`). Raise one of the errors in `TROUBLE` if that fails."""
    errors = errors or Errors()
    addresses = [split_address(url) for url in urls]
    logins = {address.login for address in addresses} - {""}
    servers = [address.server for address in addresses] if len(logins) < 2 else list(urls)
    try:
        if any(url.startswith("tls://") for url in urls):
            options |= _certificates()
        if len(logins) == 1 and (decoded := _login(*logins, decode=True)) != _login(*logins, decode=False):
            # The % may also be a character of the password.
            with suppress(*TROUBLE):
                return await _connect_if_accepted(servers, options | decoded, errors)
        if not logins:
            options |= {option: os.environ[name] for name, option in LOGIN_FILES.items() if os.environ.get(name)}
        elif len(logins) == 1:
            options |= _login(*logins, decode=False)
        return await _open(servers, options, errors)
    except TROUBLE:
        raise
    except Exception as error:  # of any kind, from a damaged file with credentials
        raise nats.errors.Error(repr(error)) from None


async def _connect_if_accepted(servers: list[str], options: dict[str, Any], errors: Errors) -> Client:
    """Connect, but fail at the first refusal, even if `options` ask to try for ever."""
    once = {**options, "allow_reconnect": False, "max_reconnect_attempts": 1}
    connection = await _open(servers, once, errors)
    if once == options:
        return connection
    await connection.close()
    return await _open(servers, options, errors)


async def _open(servers: list[str], options: dict[str, Any], errors: Errors) -> Client:
    connection = Client()
    try:
        await connection.connect(servers, error_cb=errors.note, **options)
    except BaseException:
        await close(connection)  # the library leaves the socket of a refused login open
        raise
    return connection


async def close(connection: Client) -> None:
    """Close a connection, without waiting long for a server that does not reply."""
    with suppress(Exception):  # the library also fails in other ways if it has never been connected
        await asyncio.wait_for(connection.close(), ANSWER_SECONDS)


def _login(login: str, *, decode: bool) -> dict[str, str]:
    user, colon, password = (unquote(part) if decode else part for part in login.partition(":"))
    return {"user": user, "password": password} if colon else {"token": user}


def _certificates() -> dict[str, ssl.SSLContext]:
    context = ssl.create_default_context(cafile=os.environ.get("NATS_CA") or None)
    if certificate := os.environ.get("NATS_CERT"):
        context.load_cert_chain(certificate, os.environ.get("NATS_KEY"))
    logging.getLogger("asyncio").setLevel(logging.ERROR)  # it warns about the library whenever a connection ends
    return {"tls": context}


def name_of(cluster: str) -> str:
    """Return the name of the stream, and the subject for its messages."""
    return f"coreto-{cluster}"


def stored_subject(name: str) -> str:
    """Return the subject under which NATS publishes the messages that are stored."""
    return f"{name}.stored"


async def create(stream: JetStreamContext, name: str) -> StreamInfo:
    """Create the stream if it is missing, and return its description. Raise one of the errors in `TROUBLE` if that
    fails.

    NATS is told to keep every message: it refuses to purge or delete, and at a limit it refuses the new message
    instead of dropping the oldest.
    """
    with suppress(NotFoundError):
        return await stream.stream_info(name)
    copies, size = REPLICAS, -1
    while True:
        try:
            return await stream.add_stream(
                name=name,
                subjects=[name],
                storage=StorageType.FILE,
                num_replicas=copies,
                max_bytes=size,
                discard=DiscardPolicy.NEW,
                deny_delete=True,
                deny_purge=True,
                allow_direct=True,
                republish=RePublish(src=name, dest=stored_subject(name)),
            )
        except APIError as error:
            if error.err_code == ONLY_ONE_SERVER and copies > 1:
                copies, size = 1, -1  # NATS 2.15 counts every copy against the account, so one may be larger
            elif error.err_code == SIZE_REQUIRED and size < 0:
                size = SIZE_MAX
            elif error.err_code in NO_ROOM and size > SIZE_MIN:
                size //= 2
            else:
                raise


async def fetch(stream: JetStreamContext, name: str, after: int, count: int, *, direct: bool = True) -> list[bytes]:
    """Return up to `count` messages that follow message `after`, in order. Raise one of the errors in `TROUBLE` if the
    first message cannot be fetched."""
    answers = [stream.get_msg(name, number, direct=direct) for number in range(after + 1, after + 1 + count)]
    found: list[bytes] = []
    for answer in await asyncio.gather(*answers, return_exceptions=True):
        if isinstance(answer, BaseException):
            if found:
                break
            raise answer
        found.append(answer.data or b"")
    return found


def batches_of(body: bytes) -> tuple[Batch, ...]:
    """Return the entries in a message of the stream, or none if they cannot be read."""
    try:
        return msgspec.msgpack.decode(body, type=tuple[Batch, ...])
    except MALFORMED:
        return ()


async def inspect(
    stream: JetStreamContext, name: str, read: Bookmark, *, thorough: bool = True
) -> tuple[Sentence | None, StreamInfo | None]:
    """Compare the stream with what a server has read. Return what is wrong, if anything, and the description of the
    stream, if it exists. Raise one of the errors in `TROUBLE` if NATS does not answer.

    `thorough`: also compare the contents of the server's last message.
    """
    try:
        info = await stream.stream_info(name)
    except NotFoundError:
        return Sentence("stream_missing", {"stream": name}), None
    last, lost = info.state.last_seq, info.state.last_seq - info.state.messages
    if last < read.place:
        return Sentence("stream_older", {"stream": name, "last": last, "place": read.place}), info
    if thorough and read.place and (body := await _from_leader(stream, name, read.place)) is not None:
        batches = batches_of(body)
        if not batches or batches[-1].chain != read.chain:
            return Sentence("stream_differs", {"place": read.place}), info
    if lost and last > read.place and await _from_leader(stream, name, read.place + 1) is None:
        return Sentence("stream_gap", {"stream": name, "place": read.place + 1}), info
    return (Sentence("stream_incomplete", {"stream": name, "count": lost}) if lost else None), info


async def _from_leader(stream: JetStreamContext, name: str, number: int) -> bytes | None:
    try:
        return (await stream.get_msg(name, number)).data or b""
    except NotFoundError:
        return None


def not_connected(urls: Sequence[str], error: BaseException | None) -> Sentence:
    """Explain why there is no connection."""
    reason = reason_of(error)
    is_login = "authoriz" in reason.lower() or "authentication" in reason.lower()
    return Sentence("stream_login" if is_login else "stream_unreachable", {"address": shown(urls), "reason": reason})


def not_answered(name: str, error: BaseException, errors: Errors) -> Sentence:
    """Explain why a request failed although there is a connection."""
    if "permissions violation" in str(errors.latest).lower():  # NATS drops the request, and says so separately
        return refused(errors.latest)
    is_refusal = isinstance(error, APIError) and error.err_code is not None and error.err_code not in NOT_NOW
    if is_refusal or isinstance(error, nats.errors.MaxPayloadError):
        return refused(error)
    return Sentence("stream_silent", {"stream": name, "reason": reason_of(error)})


def refused(reason: object) -> Sentence:
    return Sentence("stream_refused", {"reason": reason_of(reason)})


def reason_of(error: object) -> str:
    """Return NATS's own words."""
    if isinstance(error, APIError) and error.description:
        error = error.description
    elif isinstance(error, OSError) and error.errno and not isinstance(error, ssl.SSLError):
        cause = os.strerror(error.errno) if error.errno > 0 else error.strerror
        error = f"{error.filename}: {cause}" if error.filename else cause
    words = str(error or "timeout").removeprefix("nats: ").strip("'")
    return excerpt(words or type(error).__name__, REASON_MAX)
