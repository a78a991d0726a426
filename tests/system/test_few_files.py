"""A cluster on a system that lets a program open only a few files."""

from collections.abc import Callable
from contextlib import ExitStack, suppress

import pytest

from tests.support import attacks
from tests.support.plain import PlainClient
from tests.support.program import COMMAND
from tests.support.waiting import wait_until

KEYED_PORTS = {"backend": 6, "reference": 1005, "server": 1046}
"""Offsets from the base port of the ports that ask for the key."""
HANDSHAKES = 100
"""More than one machine may open at one port if the program has 1,024 files."""


@pytest.fixture
def limit_files(monkeypatch) -> Callable[[int], None]:
    """Sets the limit for open files of the clusters that start afterwards; they cannot raise it."""
    return lambda most: monkeypatch.setattr(
        "tests.support.cluster.COMMAND", ("sh", "-c", f'ulimit -n {most} && exec "$@"', "sh", *COMMAND)
    )


def test_cluster_out_of_file_descriptors_refuses_new_connections_but_serves_existing_ones(
    limit_files, new_cluster, context
):
    limit_files(256)
    with new_cluster() as cluster, PlainClient(context, cluster.broker) as client, ExitStack() as crowd:
        client.write("login", user="ana")
        for _ in range(256):
            with suppress(OSError):
                crowd.enter_context(attacks.greet(cluster.base_port, b"DEALER"))
            if "is refusing new connections" in cluster.errors():
                break
            assert attacks.use_of(cluster.pid).files < 256, "connections have taken the last file"
        wait_until(lambda: "ulimit -n" in cluster.errors(), "the cluster prints the remedy")
        client.write("channel", channel="aula")
        assert cluster.end() == 0
    assert "Traceback" not in cluster.errors()


def test_seven_servers_start_within_a_limit_of_256_file_descriptors(limit_files, new_cluster, context, tmp_path):
    limit_files(256)
    with new_cluster("--data", tmp_path / "data", "--servers", "7") as cluster:
        with PlainClient(context, cluster.broker) as client:
            client.write("login", user="ana")
        assert cluster.end() == 0


@pytest.mark.parametrize("port", KEYED_PORTS)
def test_excess_half_open_handshakes_on_an_authenticated_port_are_closed(limit_files, new_cluster, tmp_path, port):
    limit_files(1024)
    arguments = ("--data", tmp_path / "data", "--listen", "0.0.0.0", "--advertise", "127.0.0.1")
    with new_cluster(*arguments) as cluster, ExitStack() as stack:
        made = [
            stack.enter_context(one) for one in attacks.half_open(cluster.base_port + KEYED_PORTS[port], HANDSHAKES)
        ]
        wait_until(lambda: attacks.is_ended(made[-1]), "the last connection is closed")
        assert not attacks.is_ended(made[0]), "the last connection stayed open until its handshake timed out"


def test_reference_and_servers_can_be_reached_while_clients_have_filled_the_brokers_port(
    limit_files, new_cluster, context
):
    limit_files(512)
    with new_cluster() as cluster, ExitStack() as crowd:
        for _ in range(512):
            with suppress(OSError):
                crowd.enter_context(attacks.greet(cluster.base_port, b"DEALER"))
            if "is refusing new connections" in cluster.errors():
                break
        wait_until(lambda: "ulimit -n" in cluster.errors(), "the cluster prints the remedy")
        for offset, service in ((5, "list"), (46, "status"), (47, "status"), (48, "status")):
            client = crowd.enter_context(PlainClient(context, f"tcp://127.0.0.1:{cluster.base_port + offset}"))
            assert "clock" in client.ask(service)
