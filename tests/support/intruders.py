"""Connections without the key of a cluster."""

import contextlib

import zmq

from coreto.net.security import ClusterKey, make_key
from coreto.net.sockets import Context, Socket

INTRUDERS = ("no key", "PLAIN", "a key of its own", "a key for another cluster")


def intruder(context: Context, kind: int, address: str, intruding: str, key: ClusterKey) -> Socket:
    """Return a socket with one kind of connection that must be refused."""
    socket = context.socket(kind)
    socket.linger = 0
    other = make_key()
    if intruding == "PLAIN":
        socket.plain_username = b"coreto"
        socket.plain_password = key.public
    elif intruding == "a key of its own":  # the other side proves its identity, and this side does not
        socket.curve_serverkey = key.public
        socket.curve_publickey = other.public
        socket.curve_secretkey = other.secret
    elif intruding == "a key for another cluster":
        socket.curve_serverkey = other.public
        socket.curve_publickey = other.public
        socket.curve_secretkey = other.secret
    socket.connect(address)
    return socket


def try_to_send(socket: Socket, *frames: bytes) -> None:
    """Send a message, unless the connection was refused already: a plain `send` would then wait for ever."""
    with contextlib.suppress(zmq.Again):
        socket.send_multipart(frames, zmq.DONTWAIT)
