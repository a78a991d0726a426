"""An XPUB socket that keeps track of the subscriptions of each connection."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import zmq

from coreto.core.proxy.connection_limits import ConnectionLimits, SubscriptionCounter
from coreto.net.connection_limiter import close_connection
from coreto.net.sockets import Context, Socket, bind, bound_socket, connection_of
from coreto.net.worker import Worker
from coreto.roles.role import DRAIN_MAX
from coreto.wire.limits import SUBSCRIPTION_BYTES

_SUBSCRIBE, _UNSUBSCRIBE = b"\x01", b"\x00"
"""First byte of a subscription message."""


class Listeners:
    """The subscribers of a proxy or of a `ViewRole`."""

    def __init__(self, worker: Worker, context: Context, addresses: Sequence[str], flag: str) -> None:
        """Bind the socket; raise `AddressError` if that fails."""
        self.socket: Socket = worker.listen(bound_socket(context, zmq.XPUB, (), flag, from_clients=True))
        self.socket.xpub_verboser = True
        self.socket.maxmsgsize = SUBSCRIPTION_BYTES
        self._doorkeeper = worker.guard(self.socket, addresses)
        self._limits = self._doorkeeper.limits if self._doorkeeper else ConnectionLimits()
        self._audience = SubscriptionCounter(self._limits)
        for address in addresses:
            bind(self.socket, address, flag)

    def changes(self) -> Iterator[bytes]:
        """Yield a subscription message for each topic that got its first subscriber or lost its last one."""
        self._look()
        for _ in range(DRAIN_MAX):
            if not self.socket.poll(0):
                return
            frame = self.socket.recv(zmq.DONTWAIT, copy=False)
            said, number = frame.bytes, connection_of(frame)
            self._limits.suspects.discard(number)
            if self._is_news(said[:1], said[1:], None if number < 0 else number):
                yield said

    def _look(self) -> None:
        if self._doorkeeper:
            self._doorkeeper.read_events()

    def _is_news(self, begin: bytes, topic: bytes, number: int | None) -> bool:
        """Count a new or cancelled subscription; return whether the topic got its first subscriber or lost its last
        one."""
        if begin == _SUBSCRIBE:
            self._look()  # the report of a new connection arrives before its first subscription
            if not self._audience.subscribe(number, topic) and number is not None:
                close_connection(number)
            return self._audience.subscriber_count(topic) == 1
        if begin == _UNSUBSCRIBE:
            self._audience.unsubscribe(number, topic)
            return not self._audience.subscriber_count(topic)
        return False
