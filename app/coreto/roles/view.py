"""A view translates the proxy's publications into another dialect, and sends them to its own subscribers."""

from __future__ import annotations

from collections.abc import Sequence

import zmq

from coreto.journal.sink import Sink
from coreto.net.sockets import Context, Frames, connected_socket
from coreto.roles.proxy import GuardedProxyRole
from coreto.roles.role import DRAIN_MAX
from coreto.wire.dialect import Dialect


class ViewRole(GuardedProxyRole):
    """A proxy that gets its publications from another proxy."""

    def __init__(
        self, context: Context, name: str, dialect: Dialect, binds: Sequence[str], proxy_sub: str, sink: Sink
    ) -> None:
        super().__init__(context, (), binds, None, sink, dialect)
        self.name = name
        self._proxy_sub = proxy_sub

    def open(self) -> None:
        self._publishers = self.listen(connected_socket(self._context, zmq.XSUB, self._proxy_sub))
        self._proxy = self.link(self._publishers, "proxy", self._proxy_sub)
        self.open_subscriber_socket("--bind")

    def receive_publications(self) -> list[Frames]:
        return self._proxy.receive(DRAIN_MAX)
