"""Admits the requests that clients send directly to a server, under the same rules as the broker.

Clients do that while the broker is down (docs/design/replication.md §7). Each request gets a *source*: the address of
the computer that sent it, or `TEACHER` for the user who runs the cluster. A sender is *trusted* if it has the cluster's
key, or if the cluster has none. A client that exceeds its rate gets the error `overloaded`, after a delay that keeps it
from retrying at once.
"""

from __future__ import annotations

from coreto.core.broker.rate_limit import RateLimit
from coreto.core.chat.replies import error_data
from coreto.core.effects import Route
from coreto.core.server.node import Node
from coreto.roles.server_ports import RoutedRequest
from coreto.roles.server_sockets import ServerSockets
from coreto.wire.envelope import read, write
from coreto.wire.services import MEMBERSHIP_CHANGES, TEACHER, Incoming


class ServerClients:
    """Passes the requests at a server's own ports to its node, with their source, and within the limit on the rate."""

    def __init__(self, node: Node, sockets: ServerSockets) -> None:
        self._node = node
        self._sockets = sockets
        self._rate = node.settings.client_rate
        self._rate_limit: RateLimit[tuple[Route, Incoming]] = RateLimit(self._rate)

    def set_rate_limit(self, rate: float) -> None:
        """Change the maximum requests per second from one client."""
        if rate != self._rate:
            self._rate = rate
            self._rate_limit = RateLimit(rate)

    def on_request(self, request: RoutedRequest, now: float) -> None:
        """Handle a request from the peers' port or the clients' port."""
        route, raw = request
        incoming = read(raw)
        connection, source, is_trusted = self._sockets.ports.sender_of(route)
        is_client = bool(connection)  # else it is a server with the key, which has no limit
        # Without a key, every client may add or remove voters, so for those services it counts as the teacher.
        may_change_members = is_client and is_trusted
        incoming.source = TEACHER if may_change_members and incoming.service in MEMBERSHIP_CHANGES else source
        # Writes also count against the limit of their computer, except the teacher's.
        machine = source if incoming.is_write and source != TEACHER else ""
        if not is_client or self._rate_limit.take_token(connection, now, machine):
            self._node.on_incoming(route, incoming, now, trusted=is_trusted)
        else:
            self._rate_limit.delay_refusal(connection, (route, incoming), now)

    def tick(self, now: float) -> None:
        """Send the refusals that are due."""
        node = self._node
        for route, incoming in self._rate_limit.pop_due_refusals(now):
            data = error_data("overloaded", "overloaded", node.catalogue)
            stamps = node.lamport.send(), node.clock.read(now)
            self._sockets.reply(route, write(incoming.shape, incoming.service, data, *stamps))

    def deadline(self) -> float:
        return self._rate_limit.deadline()
