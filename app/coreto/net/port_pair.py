"""Binds the two ports of a role: an open port, and one that requires the cluster key (see `net.security`)."""

from __future__ import annotations

from collections.abc import Sequence

import zmq

from coreto.net.security import PEER_PORT_STEP, ClusterKey, inner_address
from coreto.net.sockets import AddressError, Context, Guard, Socket, bind, bind_soon, bound_socket, inner_socket
from coreto.texts import N_

NO_PEER_PORT = N_(
    "The port for the other servers ({step} above that of {address}) is not available: choose another address "
    "with {flag}."
)
PORT_TRIES = 20
"""Maximum attempts to find two free ports."""


def bind_entrances(
    context: Context, addresses: Sequence[str], flag: str, key: ClusterKey, guard: Guard
) -> tuple[Socket, Socket]:
    """Return two bound ROUTERs: one for roles with the key, and one for all other programs.

    Raise `AddressError` if an address cannot be bound.
    """
    inside = [address for address in addresses if not address.startswith("tcp:")]
    inner = inner_socket(context, zmq.ROUTER, inside, flag, key)
    door = bound_socket(context, zmq.ROUTER, (), flag, from_clients=True)
    for socket in (inner, door):
        guard(socket, addresses)
    try:
        for address in addresses:
            if address.startswith("tcp:"):
                _bind_both(door, inner, address, flag, key)
    except AddressError:
        inner.close()
        door.close()
        raise
    return inner, door


def _bind_both(door: Socket, inner: Socket, address: str, flag: str, key: ClusterKey) -> None:
    """Bind the port that needs no key, and the port that requires the cluster key."""
    # If the system chooses the open port, the other one may be in use.
    tries = PORT_TRIES if address.endswith(":*") else 1
    for left in reversed(range(tries)):
        bind(door, address, flag)
        bound = door.get_string(zmq.LAST_ENDPOINT)
        try:
            above = inner_address(bound, key)
            bind_soon(inner, above) if tries == 1 else inner.bind(above)
        except (ValueError, zmq.ZMQError):
            door.unbind(bound)
            if not left:
                raise AddressError(NO_PEER_PORT, flag, address=bound, step=PEER_PORT_STEP) from None
        else:
            return
