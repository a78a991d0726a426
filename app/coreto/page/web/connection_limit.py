"""Limits the connections to the web server.

aiohttp has no such limit. So each new connection first goes to a `_NewConnection`, which asks
`ConnectionLimiter.admit`; only then is it handed to aiohttp's own protocol object.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from typing import TYPE_CHECKING, cast

from coreto.page.hosting.process_pipes import CONNECTIONS_MAX

if TYPE_CHECKING:
    from aiohttp import web

HOST_CONNECTIONS_MAX = 100
"""Maximum connections from one address of another computer. A whole class may share one address."""
LOCAL_CONNECTIONS_RESERVED = 20
"""Connections that only this computer may use."""
HEAD_SECONDS = 10.0
"""A connection that has not sent a whole request head after this many seconds is closed."""
SERVICE_UNAVAILABLE = b"HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"


class ConnectionLimiter:
    """Accepts or closes new connections to an aiohttp server; used only in the server's event loop."""

    def __init__(self, server: web.Server) -> None:
        self._server = server
        self._unused: set[asyncio.BaseProtocol] = set()
        """Connections that have not sent a request yet."""

    def create_protocol(self) -> asyncio.Protocol:
        """Create the asyncio protocol object for a new connection."""
        return _NewConnection(self)

    def mark_used(self, connection: asyncio.BaseProtocol) -> None:
        """Record that a connection has sent the headers of a request."""
        self._unused.discard(connection)

    def admit(self, transport: asyncio.Transport) -> None:
        """Pass a connection to the HTTP server, or close it if it exceeds the limits."""
        if not self._is_within_limits(transport):
            transport.write(SERVICE_UNAVAILABLE)
            transport.close()
            return
        handler = self._server()
        transport.set_protocol(handler)
        handler.connection_made(transport)
        self._unused.add(handler)
        asyncio.get_running_loop().call_later(HEAD_SECONDS, self._abort_if_unused, handler, transport)

    def _is_within_limits(self, transport: asyncio.Transport) -> bool:
        # Closed connections leave the server's list by themselves.
        open_transports = [handler.transport for handler in self._server.connections]
        if len(open_transports) >= CONNECTIONS_MAX:
            return False
        if is_local(transport):
            return True
        count_by_host = Counter(_host(other) for other in open_transports if other is not None)
        return (
            len(open_transports) < CONNECTIONS_MAX - LOCAL_CONNECTIONS_RESERVED
            and count_by_host[_host(transport)] < HOST_CONNECTIONS_MAX
        )

    def _abort_if_unused(self, handler: asyncio.BaseProtocol, transport: asyncio.Transport) -> None:
        if handler in self._unused:
            self._unused.discard(handler)
            transport.abort()


class _NewConnection(asyncio.Protocol):
    def __init__(self, connections: ConnectionLimiter) -> None:
        self._connections = connections

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._connections.admit(cast(asyncio.Transport, transport))


def is_local(transport: asyncio.BaseTransport | None) -> bool:
    """Whether a connection comes from this computer: then both of its ends have the same address.

    A reverse proxy on this computer makes the connections of all its browsers look local.
    """
    if transport is None:
        return False
    peer_address = transport.get_extra_info("peername")
    own_address = transport.get_extra_info("sockname")
    return peer_address is not None and own_address is not None and peer_address[0] == own_address[0]


def _host(transport: asyncio.BaseTransport) -> str:
    return str((transport.get_extra_info("peername") or ("",))[0])
