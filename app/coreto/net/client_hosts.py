"""Remembers the address of the computer behind each connection of a ROUTER."""

from __future__ import annotations

from collections import OrderedDict

import zmq

CONNECTIONS_MAX = 16_384
"""Maximum connections that are remembered."""
_ADDRESS = "Peer-Address"


class ClientHosts:
    """Addresses of computers, by the routing id of the connection."""

    def __init__(self, nameless: str = "") -> None:
        """`nameless`: an address that does not count as a computer."""
        self._nameless = nameless
        self._addresses: OrderedDict[bytes, str] = OrderedDict()

    def __len__(self) -> int:
        return len(self._addresses)

    def meet(self, name: zmq.Frame) -> None:
        """Remember which computer sent a message. `name`: the first frame of the message."""
        connection = name.bytes
        if connection in self._addresses:
            return
        address = _address(name)
        self._addresses[connection] = "" if address == self._nameless else address
        if len(self._addresses) > CONNECTIONS_MAX:
            self._addresses.popitem(last=False)

    def of(self, connection: bytes) -> str:
        """Return the address of the computer behind a connection, or an empty string for a role in this process."""
        return self._addresses.get(connection, "")


def _address(frame: zmq.Frame) -> str:
    try:
        return str(frame.get(_ADDRESS))
    except zmq.ZMQError:
        return ""
