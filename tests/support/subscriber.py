"""A subscriber like that of a student, which records its messages."""

import time
from collections.abc import Callable
from types import TracebackType
from typing import NamedTuple, Self

import msgpack
import zmq

from tests.support.plain import Context, Map, PlainClient

PROBE_CHANNEL = "sonda"
PROBE_USER = "afinadora"
TUNE_SECONDS = 15.0
PROBE_MS = 50


class ReceivedPublication(NamedTuple):
    """One publication."""

    topic: str
    body: Map


class Subscriber:
    """A SUB socket for some topics; probes are not recorded."""

    def __init__(self, context: Context, address: str, *topics: str) -> None:
        self.heard: list[ReceivedPublication] = []
        self._probed = False
        self._socket = context.socket(zmq.SUB)
        self._socket.linger = 0
        self._socket.rcvhwm = 0
        self._socket.connect(address)
        for topic in (*topics, PROBE_CHANNEL):  # subscriptions take effect in this order
            self._socket.subscribe(topic)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: object, trace: TracebackType | None) -> None:
        self._socket.close()

    def tune_in(self, client: PlainClient) -> Self:
        """Publish probes until one arrives: then every subscription is in effect; close after a failure."""
        try:
            self._publish_probes(client)
        except BaseException:
            self._socket.close()
            raise
        return self

    def _publish_probes(self, client: PlainClient) -> None:
        client.write("login", user=PROBE_USER)
        client.ask("channel", channel=PROBE_CHANNEL)
        deadline = time.monotonic() + TUNE_SECONDS
        while not self._probed:
            assert time.monotonic() < deadline, "no publication was heard"
            client.write("publish", user=PROBE_USER, channel=PROBE_CHANNEL, message="um, dois, três")
            self._receive_waiting(PROBE_MS)

    def drain(
        self, enough: Callable[[list[ReceivedPublication]], bool], quiet_seconds: float = 5.0
    ) -> list[ReceivedPublication]:
        """Return all messages after enough have arrived, or after a pause without new ones."""
        deadline = time.monotonic() + quiet_seconds
        while not enough(self.heard) and time.monotonic() < deadline:
            if self._receive_waiting(PROBE_MS):
                deadline = time.monotonic() + quiet_seconds
        self._receive_waiting(0)
        return self.heard

    def wait_for(self, count: int) -> list[ReceivedPublication]:
        """Return the messages after this many have arrived; fail if they do not arrive."""
        heard = self.drain(lambda heard: len(heard) >= count)
        assert len(heard) >= count, heard
        return heard

    def _receive_waiting(self, milliseconds: int) -> bool:
        """Receive the waiting messages, after a short wait for the first one; return whether there were any."""
        has_received = False
        while self._socket.poll(0 if has_received else milliseconds):
            has_received = True
            self._record(*self._socket.recv_multipart())
        return has_received

    def _record(self, topic: bytes, body: bytes) -> None:
        if topic == PROBE_CHANNEL.encode():
            self._probed = True
        else:
            self.heard.append(ReceivedPublication(topic.decode(), msgpack.unpackb(body)))
