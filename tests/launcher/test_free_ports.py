"""The search for a free range of ports."""

import socket

import pytest

from coreto.launcher.config import addresses as ports
from coreto.launcher.config.addresses import BASE_PORT_STEP, OFFSETS, STEPS_MAX, free_base_port, next_base_port
from coreto.net.security import PEER_PORT_STEP
from coreto.net.tcp_ports import is_free

pytestmark = pytest.mark.processes

HOST = "127.0.0.1"


def test_free_base_port_leaves_room_for_every_port_of_a_cluster():
    base = free_base_port(HOST)
    assert 1024 <= base <= ports.BASE_PORT_MAX
    for offset in (ports.BROKER, ports.BACKEND, *ports.VIEWS.values(), ports.FIRST_SERVER + ports.SERVERS_MAX):
        assert offset in OFFSETS
        assert is_free(HOST, base + offset)


def test_port_in_use_is_not_reported_as_free():
    with socket.create_server((HOST, 0)) as server:
        assert not is_free(HOST, server.getsockname()[1])


def test_port_counts_as_free_while_its_old_connections_are_closing():
    with socket.create_server((HOST, 0)) as server:
        port = server.getsockname()[1]
        with socket.create_connection((HOST, port)):
            connection, _address = server.accept()
            connection.close()  # the side that closes first keeps the port in TIME_WAIT for a while
    assert is_free(HOST, port)


def test_busy_ports_are_skipped():
    base = free_base_port(HOST)
    assert next_base_port(HOST, base) == base
    with socket.create_server((HOST, base + ports.REFERENCE)):
        stepped = next_base_port(HOST, base)
        assert stepped > base
        assert (stepped - base) % BASE_PORT_STEP == 0


def test_port_ranges_of_neighbouring_base_ports_do_not_overlap():
    used = [
        step * BASE_PORT_STEP + offset + above
        for step in range(STEPS_MAX)
        for offset in OFFSETS
        for above in (0, PEER_PORT_STEP)
    ]
    assert len(set(used)) == len(used)
