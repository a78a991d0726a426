"""Sends requests directly to the reference or to one server, and publications directly to the proxy."""

from __future__ import annotations

import struct
import time
from collections.abc import Sequence
from typing import Any, NamedTuple

import zmq

from coreto.client.errors import ProtocolError, RefusedError, TimedOutError, UnreachableError
from coreto.client.refusals import sentence_of
from coreto.core.client.round_trips import TRIPS_TO_CONNECT
from coreto.net.request_frames import DELIMITER
from coreto.net.security import ClusterKey, inner_address, is_open
from coreto.net.sockets import AddressError, Context, Socket, connected_socket
from coreto.texts import _
from coreto.wire.codec import UndecodableError
from coreto.wire.envelope import read_reply, write_request
from coreto.wire.timestamps import TimestampKind

HANDSHAKE_MS = 500
"""Maximum wait for a handshake, in milliseconds. Old versions of ZeroMQ have none."""
CONNECT_MS, REMOTE_CONNECT_MS = 3000, 5000
"""Maximum wait for a connection, in milliseconds: on this computer, and to another one."""
ANSWER_MS = 5000
"""Maximum wait for a reply, in milliseconds."""
SUBSCRIPTIONS_MS = 500
"""Maximum wait until the proxy has sent its subscriptions, in milliseconds."""
LINGER_MS = 1000
"""How long a publication may still be sent after its socket is closed, in milliseconds."""
_SUBSCRIBED = 1
_EVENT = struct.Struct("=HI")
"""Event and value in a monitor's message. `zmq.utils.monitor` is not used, because it imports asyncio."""


class Answer(NamedTuple):
    """The data of a reply, with the `perf_counter` times of the request and of the reply."""

    data: dict[str, Any]
    asked: float
    came: float

    @property
    def round_trip(self) -> float:
        """Seconds from the request to the reply."""
        return self.came - self.asked

    def number(self, key: str) -> float | int | None:
        """Return the value under this key if it is a number, else None."""
        value = self.data.get(key)
        return None if isinstance(value, bool) or not isinstance(value, int | float) else value

    def ahead(self, key: str) -> float | None:
        """Return how many seconds the time in the reply is ahead of this computer's clock, or None if the reply
        contains no time.

        The maximum error is half the round trip (Cristian 1989).
        """
        shown = self.number(key)
        return (
            None if shown is None else shown - (time.time() - (time.perf_counter() - self.came) - self.round_trip / 2)
        )


def ask_direct(
    context: Context,
    address: str,
    service: str,
    *,
    timestamp: TimestampKind = "float",
    key: ClusterKey | None = None,
    patience_ms: int = 0,
    **data: Any,  # noqa: ANN401 -- the fields of any service
) -> Answer:
    """Send a request to the reference or server at `address`; raise `ClientError` if it fails.

    `timestamp` is the format of the time in the request. Some external programs accept only one format. If there is a
    `key`, the request goes to the port for peers, which also accepts membership changes. `patience_ms`
    replaces the usual waits for the connection and for the reply.
    """
    socket, monitor = _connected(context, zmq.DEALER, _inner(address, key), patient=True, key=key)
    try:
        began = time.perf_counter()
        _wait_connected(monitor, address, patience_ms)
        asked = time.perf_counter()
        slow_ms = round(1000 * (asked - began)) if is_open(address) else 0  # connecting took some round trips too
        socket.send_multipart((DELIMITER, write_request(service, data, 1, time.time(), timestamp)))
        if not socket.poll((patience_ms or ANSWER_MS) + slow_ms):
            raise TimedOutError(
                _("{address} received the request, but did not answer in time: try again.", address=address), "unknown"
            )
        return Answer(_good(address, socket.recv_multipart()[-1]), asked, time.perf_counter())
    finally:
        _close(socket, monitor)


def publish_direct(context: Context, address: str, frames: Sequence[bytes], *, key: ClusterKey | None = None) -> bool:
    """Publish one message through the proxy; return whether anybody has subscribed to the topic.

    `key` is the cluster's key, if it has one. Raise `UnreachableError` if the proxy gives no sign of life.
    """
    # An XPUB receives the subscriptions first. ZeroMQ drops messages without a known subscriber.
    socket, monitor = _connected(context, zmq.XPUB, address, key=key)
    socket.linger = LINGER_MS
    try:
        has_greeted = _wait_connected(monitor, address, handshake_ms=CONNECT_MS)
        heard = _has_subscriber(socket, frames[0])
        if not has_greeted and not heard:
            raise _no_answer(address)
        socket.send_multipart(frames)
        return heard
    finally:
        _close(socket, monitor)


def subscribed_socket(context: Context, address: str, topics: Sequence[str]) -> Socket:
    """Return a SUB socket that is connected to the proxy; raise `UnreachableError` if no proxy answers."""
    socket, monitor = _connected(context, zmq.SUB, address)
    for topic in topics:
        socket.subscribe(topic)
    try:
        _wait_connected(monitor, address)
    except BaseException:
        _close(socket, monitor)
        raise
    _unwatch(socket, monitor)
    return socket


def _inner(address: str, key: ClusterKey | None) -> str:
    try:
        return inner_address(address, key)
    except ValueError as error:
        raise UnreachableError(str(error), "refused") from None


def _connected(
    context: Context, kind: int, address: str, *, patient: bool = False, key: ClusterKey | None = None
) -> tuple[Socket, Socket]:
    # If only this program uses a key, the mechanisms differ too; but then the other end does not require one.
    watch = (
        zmq.EVENT_CONNECTED
        | zmq.EVENT_DISCONNECTED
        | zmq.EVENT_HANDSHAKE_SUCCEEDED
        | (zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL if key is None else 0)
    )
    try:
        socket = connected_socket(context, kind, address, patient=patient, watch=watch, key=key)
    except AddressError as error:
        raise UnreachableError(str(error), "refused") from None
    return socket, socket.get_monitor_socket()


def _wait_connected(monitor: Socket, address: str, patience_ms: int = 0, handshake_ms: int = HANDSHAKE_MS) -> bool:
    """Return whether a handshake has succeeded. If not, a connection is open, and its other end is silent."""
    if address.startswith("inproc:"):
        return True  # inside one process there is no handshake and no event
    began, is_remote = time.monotonic(), is_open(address)
    limit = deadline = began + (patience_ms or (REMOTE_CONNECT_MS if is_remote else CONNECT_MS)) / 1000
    is_connected = was_closed = False
    while monitor.poll(max(0, int((deadline - time.monotonic()) * 1000))):
        event, value = _EVENT.unpack(monitor.recv_multipart()[0])
        if event == zmq.EVENT_HANDSHAKE_SUCCEEDED:
            return True
        if event == zmq.EVENT_DISCONNECTED:  # the other end may close before it has said that it needs a key
            is_connected, was_closed, deadline = False, True, limit
        elif event == zmq.EVENT_CONNECTED and not was_closed:
            # TCP has needed one round trip, and the handshake needs more.
            slow = (TRIPS_TO_CONNECT - 1) * (time.monotonic() - began) if is_remote else 0.0
            is_connected, deadline = True, min(limit, time.monotonic() + handshake_ms / 1000) + slow
        elif event == zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL and value == zmq.PROTOCOL_ERROR_ZMTP_MECHANISM_MISMATCH:
            raise UnreachableError(
                _(
                    "{address} requires the key of its cluster. Run `coreto key` on that machine, then pass its code "
                    "here with --join CODE.",
                    address=address,
                ),
                "refused",
            )
    if not is_connected:
        raise _closed(address) if was_closed else _no_answer(address)
    return False


def _closed(address: str) -> UnreachableError:
    return UnreachableError(
        _(
            "{address} closed the connection. Check the port, and whether it requires the key of its cluster "
            "(--join CODE).",
            address=address,
        ),
        "silence",
    )


def _no_answer(address: str) -> UnreachableError:
    return UnreachableError(
        _(
            "No answer from {address}: is the program running there? Choose another address with --host, or with the "
            "option for that program.",
            address=address,
        ),
        "silence",
    )


def _good(address: str, raw: bytes) -> dict[str, Any]:
    try:
        data = read_reply(raw)[1]
    except UndecodableError:
        raise ProtocolError(_("The program at {address} does not use Coreto's protocol.", address=address)) from None
    if data.get("status") == "erro":
        raise RefusedError(sentence_of(data), str(data.get("code", "")), str(data.get("rule", "")))
    return data


def _has_subscriber(socket: Socket, topic: bytes) -> bool:
    deadline = time.monotonic() + SUBSCRIPTIONS_MS / 1000
    while socket.poll(max(0, int((deadline - time.monotonic()) * 1000))):
        change = socket.recv()
        if change[0] == _SUBSCRIBED and topic.startswith(change[1:]):
            return True
    return False


def _close(socket: Socket, monitor: Socket) -> None:
    _unwatch(socket, monitor)
    socket.close()


def _unwatch(socket: Socket, monitor: Socket) -> None:
    socket.disable_monitor()
    monitor.close()
