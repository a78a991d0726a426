"""Remembers the address of the computer behind each connection of a ROUTER."""

from __future__ import annotations

from collections import OrderedDict

import zmq

CONNECTIONS_MAX = 16_384
"""Maximum connections that are remembered."""
_PEER_ADDRESS_PROPERTY = "Peer-Address"


class ClientHosts:
    """Addresses of computers, by the routing id of the connection."""

    def __init__(self, ignored_address: str = "") -> None:
        """`ignored_address`: an address that does not count as a computer."""
        self._ignored_address = ignored_address
        self._addresses: OrderedDict[bytes, str] = OrderedDict()

    def __len__(self) -> int:
        return len(self._addresses)

    def register(self, first_frame: zmq.Frame) -> None:
        """Remember which computer sent a message. `first_frame`: the first frame of the message."""
        connection = first_frame.bytes
        if connection in self._addresses:
            return
        address = _peer_address(first_frame)
        self._addresses[connection] = "" if address == self._ignored_address else address
        if len(self._addresses) > CONNECTIONS_MAX:
            self._addresses.popitem(last=False)

    def address_of(self, connection: bytes) -> str:
        """Return the address of the computer behind a connection, or an empty string for a role in this process."""
        return self._addresses.get(connection, "")


def _peer_address(frame: zmq.Frame) -> str:
    try:
        return str(frame.get(_PEER_ADDRESS_PROPERTY))
    except zmq.ZMQError:
        return ""
