"""One machine cannot use all connections of an open cluster."""

import contextlib
import socket
from contextlib import ExitStack

import pytest

from coreto.core.proxy.connection_limits import CONNECTIONS_PER_HOST
from coreto.net.open_file_limit import raise_files_limit
from tests.support.cluster import Cluster
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(300)

TOO_MANY = 50
SECONDS = 20.0
"""Seconds; less than a connection may stay open without a handshake."""
GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x00" + b"NULL".ljust(20, b"\0") + bytes(32)
"""The greeting of ZMTP 3.0 without security."""


def ready(kind):
    """Return the end of a ZMTP handshake."""
    body = b"\x05READY" + b"\x0bSocket-Type" + len(kind).to_bytes(4) + kind
    return bytes([4, len(body)]) + body


def is_ended(connection):
    """Whether the other end closed it."""
    with contextlib.suppress(BlockingIOError):
        while True:
            try:
                if not connection.recv(100):
                    return True
            except ConnectionError:
                return True
    return False


def crowd(address, kind):
    """Open too many connections from one machine; return the time until the surplus ones are closed."""
    host, port = address.removeprefix("tcp://").split(":")
    with ExitStack() as stack:
        made = [
            stack.enter_context(socket.create_connection((host, int(port))))
            for _ in range(CONNECTIONS_PER_HOST + TOO_MANY)
        ]
        for one in made:
            with contextlib.suppress(ConnectionError):
                one.sendall(GREETING + ready(kind))
            one.setblocking(False)
        ended = lambda: sum(map(is_ended, made))  # noqa: E731 -- one condition
        wait_until(lambda: ended() == TOO_MANY, f"{address}: {TOO_MANY} are shown out", SECONDS)


def test_connections_above_the_limit_are_closed_on_every_port(tmp_path, hosts):
    raise_files_limit()
    name = hosts.names[0]

    def check():
        with Cluster(tmp_path, "--data", tmp_path / "data", "--listen", hosts.address(name)) as cluster:
            for address in (cluster.broker, cluster.reference, cluster.servers[0].address):
                crowd(address, b"DEALER")
            crowd(cluster.proxy, b"SUB")

    hosts.inside(name, check)
