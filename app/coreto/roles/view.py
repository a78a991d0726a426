"""A view translates the proxy's publications into another dialect, and sends them to its own subscribers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

import zmq

from coreto.journal.sink import Sink
from coreto.net.sockets import Context, Frames, Socket, connected_socket, send
from coreto.roles.proxy import GuardedProxyRole
from coreto.roles.role import DRAIN_MAX
from coreto.roles.subscriptions import SUBSCRIBE
from coreto.wire.dialect import Dialect


class ViewRole(GuardedProxyRole):
    """A proxy that gets its publications from another proxy."""

    def __init__(
        self, context: Context, name: str, dialect: Dialect, binds: Sequence[str], proxy_sub: str, sink: Sink
    ) -> None:
        super().__init__(context, (), binds, None, sink, dialect)
        self.name = name
        self._proxy_sub = proxy_sub
        self._topics: Counter[bytes] = Counter()
        """How often each topic is subscribed to at the proxy."""

    def open(self) -> None:
        self._proxy = self.connect("proxy", self._proxy_sub, self._open_proxy_socket)
        self.open_subscriber_socket("--bind")

    def receive_publications(self) -> list[Frames]:
        return self._proxy.receive(DRAIN_MAX)

    def forward_subscription(self, subscription: bytes) -> None:
        topic = subscription[1:]
        self._topics[topic] += 1 if subscription.startswith(SUBSCRIBE) else -1
        if self._topics[topic] <= 0:
            del self._topics[topic]
        send(self._proxy.socket, (subscription,))

    def _open_proxy_socket(self, address: str) -> Socket:
        socket = self.listen(connected_socket(self._context, zmq.XSUB, address))
        for topic in self._topics.elements():
            send(socket, (SUBSCRIBE + topic,))
        return socket
