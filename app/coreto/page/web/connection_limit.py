"""Limits the connections to the web server.

aiohttp has no such limit. So each new connection first goes to a `_NewConnection`, which asks
`ConnectionLimiter.admit`; only then is it handed to aiohttp's own protocol object.

A browser keeps up to six connections open in case it needs them again. At a limit, such an *idle* connection is closed
to make room, so a class needs little more than one connection for each student.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING, cast

from coreto.page.hosting.process_pipes import CONNECTIONS_MAX

if TYPE_CHECKING:
    from aiohttp import web

HOST_CONNECTIONS_MAX = 250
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
        self._busy: set[asyncio.BaseProtocol] = set()
        """Connections with a request in progress."""

    def create_protocol(self) -> asyncio.Protocol:
        """Create the asyncio protocol object for a new connection."""
        return _NewConnection(self)

    def mark_used(self, connection: asyncio.BaseProtocol) -> None:
        """Record that a connection has sent the headers of a request."""
        self._unused.discard(connection)

    @contextmanager
    def serving(self, connection: asyncio.BaseProtocol) -> Iterator[None]:
        self.mark_used(connection)
        self._busy.add(connection)
        try:
            yield
        finally:
            self._busy.discard(connection)

    def admit(self, transport: asyncio.Transport) -> None:
        """Pass a connection to the HTTP server, or close it if it exceeds the limits."""
        rivals = self._rivals_of(transport)
        if rivals and not self._close_one_idle(rivals):
            transport.write(SERVICE_UNAVAILABLE)
            transport.close()
            return
        handler = self._server()
        transport.set_protocol(handler)
        handler.connection_made(transport)
        self._unused.add(handler)
        asyncio.get_running_loop().call_later(HEAD_SECONDS, self._abort_if_unused, handler, transport)

    def _rivals_of(self, transport: asyncio.Transport) -> dict[asyncio.BaseProtocol, asyncio.Transport]:
        """Return the connections that fill a limit which applies to a new one, or nothing if there is room."""
        connections: dict[asyncio.BaseProtocol, asyncio.Transport] = {
            handler: handler.transport
            for handler in self._server.connections
            if handler.transport is not None and not _is_closed(handler.transport)
        }
        if is_local(transport):
            return connections if len(connections) >= CONNECTIONS_MAX else {}
        host = _host(transport)
        from_same_host = {handler: other for handler, other in connections.items() if _host(other) == host}
        if len(from_same_host) >= HOST_CONNECTIONS_MAX:
            return from_same_host
        return connections if len(connections) >= CONNECTIONS_MAX - LOCAL_CONNECTIONS_RESERVED else {}

    def _close_one_idle(self, connections: dict[asyncio.BaseProtocol, asyncio.Transport]) -> bool:
        for handler, transport in connections.items():
            if handler not in self._busy and handler not in self._unused and not transport.get_write_buffer_size():
                transport.close()
                return True
        return False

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


def _is_closed(transport: asyncio.Transport) -> bool:
    return transport.is_closing() and not transport.get_write_buffer_size()


def _host(transport: asyncio.BaseTransport) -> str:
    return str((transport.get_extra_info("peername") or ("",))[0])
