"""Coreto never takes a port from another program, whichever binds its system allows."""

import errno
import socket

import pytest
import zmq

from coreto.net import sockets, tcp_ports
from coreto.net.tcp_ports import is_free, listening_socket
from tests.support.ports import free_port

pytestmark = pytest.mark.processes

OVERLAPPING = [("0.0.0.0", "127.0.0.1"), ("127.0.0.1", "0.0.0.0")]


class AlwaysBinds:
    def bind(self, address):
        pass


@pytest.mark.parametrize(("theirs", "ours"), OVERLAPPING)
def test_port_on_an_overlapping_address_is_in_use(context, theirs, ours):
    port = free_port()
    with socket.create_server((theirs, port)):
        assert not is_free(ours, port)
        with pytest.raises(OSError):
            listening_socket(ours, port).close()
        with pytest.raises(sockets.AddressError, match=r"in use|em uso"):
            sockets.bound_socket(context, zmq.ROUTER, [f"tcp://{ours}:{port}"], "--bind").close()
    assert is_free(ours, port)


@pytest.mark.parametrize(("theirs", "ours"), OVERLAPPING)
def test_port_conflict_is_detected_even_if_the_os_allows_overlapping_binds(monkeypatch, theirs, ours):
    port = free_port()
    monkeypatch.setattr(tcp_ports, "_bind_error", lambda host, _port: errno.EADDRINUSE if host == theirs else None)
    with socket.create_server((theirs, port)):
        assert not is_free(ours, port)
        with pytest.raises(zmq.ZMQError):
            sockets.bind_with_retries(AlwaysBinds(), f"tcp://{ours}:{port}")


def test_listener_that_accepts_no_connections_keeps_its_port(monkeypatch):
    """For example, a student's server that is paused at a breakpoint."""
    port = free_port()
    monkeypatch.setattr(tcp_ports, "_bind_error", lambda host, _port: errno.EADDRINUSE if host == "0.0.0.0" else None)
    with socket.create_server(("0.0.0.0", port), backlog=1), pytest.raises(zmq.ZMQError):
        sockets.bind_with_retries(AlwaysBinds(), f"tcp://127.0.0.1:{port}")


def test_bind_succeeds_once_the_overlapping_listener_has_closed(monkeypatch):
    port, busy_hosts = free_port(), {"0.0.0.0": errno.EADDRINUSE}
    monkeypatch.setattr(tcp_ports, "_bind_error", lambda host, _port: busy_hosts.get(host))
    monkeypatch.setattr(sockets.cancellation, "sleep", lambda _seconds: busy_hosts.clear())
    with socket.create_server(("0.0.0.0", port)):
        sockets.bind_with_retries(AlwaysBinds(), f"tcp://127.0.0.1:{port}")
    assert not busy_hosts


def test_listener_on_another_single_address_leaves_the_port_free():
    port = free_port()
    try:
        other = socket.create_server(("127.0.0.2", port))
    except OSError:
        pytest.skip("macOS has only one loopback address")
    with other:
        assert is_free("127.0.0.1", port)


def test_invalid_port_number_is_not_free():
    assert not is_free("127.0.0.1", 70_000)
