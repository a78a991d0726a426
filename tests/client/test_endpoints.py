"""The clients of a process find their cluster through any address that works, and keep their guarantees there."""

import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import msgpack
import pytest
import zmq

from coreto import LocalCluster
from coreto.client import Client, RefusedError, UnreachableError
from coreto.client.chat import NetworkChat
from coreto.client.connections import Connection
from coreto.client.directory import Directory
from coreto.core.settings import Settings
from coreto.faults.roles import Kill
from coreto.launcher.admin.control_client import ControlClient
from coreto.net.sockets import bound_socket
from coreto.wire.server_list import ServerList, write_server_list
from tests.support.running import plan, running
from tests.support.sockets import free_address
from tests.support.student_system import StudentSystem
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

SECONDS = 30.0


def test_subscribing_works_after_the_reference_broker_and_proxy_are_killed():
    with LocalCluster() as cluster:
        chat = NetworkChat(broker=cluster.broker, proxy=cluster.proxy, reference=cluster.reference)
        with closing(chat):
            chat.check_cluster()
            cluster.execute("kill reference,broker,proxy")
            chat.login("ana")
            chat.follow("ana", direct=True, after=0)
            chat.message("ana", "ana", "oi")
            wait_until(chat.arrivals, "the message arrives")
            assert chat.check_cluster().observations.broker == "silent"


def test_client_discovers_all_servers_from_one():
    with running(plan()) as cluster:
        seeds = [free_address(), cluster.info()["servers"][0]["address"]]
        wait_until(
            lambda: [one.name for one in Directory().ask_servers(cluster.context, seeds)] == ["s1", "s2", "s3"], "all"
        )


def test_client_falls_back_to_known_servers_if_the_broker_address_is_unreachable(monkeypatch):
    with running(plan(servers=1)) as cluster:
        directory = Directory()
        wait_until(lambda: directory.ask_servers(cluster.context, [cluster.broker]), "a server answers")
        monkeypatch.setattr("coreto.client.client.CONNECT_SECONDS", 0.0)
        with Client(free_address(), directory=directory) as client:
            assert client.status()["name"] == "s1"


def directory_that_lists(broker, given):
    """What `find_roles` leaves if nothing listened at the given address, and the servers name another."""
    directory = Directory(ServerList("", "s1", {}, locations={"broker": broker}, has_launcher=False))
    directory.absent_roles, directory.given_addresses = {"broker"}, {"broker": given}
    return directory


def test_client_tries_the_given_address_too_while_the_listed_one_is_dead(monkeypatch):
    monkeypatch.setattr("coreto.client.connections.TURN_SECONDS", 0.1)
    with StudentSystem() as system:
        directory = directory_that_lists(free_address(), system.address)
        with Client(directory.address_of("broker", ""), directory=directory) as client:
            assert client.users() == ["ana"]
        assert directory.address_of("broker", "") == system.address


def test_client_stays_at_a_listed_address_that_works(monkeypatch):
    monkeypatch.setattr("coreto.client.connections.TURN_SECONDS", 0.5)
    slow = {"users": lambda _request: time.sleep(0.7) or {"users": ["bia"]}}
    with (
        StudentSystem(slow) as listed,
        StudentSystem() as stranger,
        Client(listed.address, directory=directory_that_lists(listed.address, stranger.address)) as client,
    ):
        assert client.users() == ["bia"]
    assert stranger.requests == []


def test_teachers_command_names_the_broker_if_separate_roles_lack_it():
    with StudentSystem({"moderate": {"status": "erro", "rule": "teacher_only"}}) as server:
        listed = write_server_list("c", "s1", {"s1": server.address}, has_launcher=False)
        server.servers[0]["*"] = {"quorum": True, "server": "s1", **listed}
        directory = Directory(ServerList("c", "s1", {"s1": server.address}, has_launcher=False))
        with (
            closing(NetworkChat(broker=free_address(), proxy=server.proxy, reference="", directory=directory)) as chat,
            pytest.raises(RefusedError, match="is not responding, and the teacher's commands need it"),
        ):
            chat.moderate("close")


def test_client_fails_over_immediately_when_an_in_process_broker_is_killed():
    never = Settings(broker_budget=10 * SECONDS, client_attempt=10 * SECONDS, client_deadline=SECONDS)
    with running(plan("inproc")) as cluster, Client(cluster.broker, context=cluster.context, settings=never) as client:
        client.login("ana")
        ControlClient(cluster.folder.control).ask(Kill("broker"))
        assert client.users() == ["ana"]


def test_client_warns_once_when_another_cluster_answers_at_its_address(caplog):
    first = plan(servers=1)
    with ExitStack() as stack:
        with running(first) as cluster:
            client = stack.enter_context(Client(cluster.broker))
            client.login("ana")
        assert not caplog.records
        with running(first):
            client.login("bia")
            assert client.users() == ["bia"]
    assert [record.message[:19] for record in caplog.records] == ["A different cluster"]


def test_guessed_reference_address_does_not_connect_to_another_cluster():
    with running(plan(servers=1)) as other:
        places = {"broker": free_address(), "proxy": free_address(), "reference": other.reference}
        with closing(NetworkChat(**places, is_reference_guessed=True)) as chat, pytest.raises(UnreachableError):
            chat.login("ana")


def test_reads_stay_linearizable_until_the_broker_catches_up_with_the_server(context):
    addresses = {"broker": free_address(), "server": free_address()}
    listed = write_server_list("c", "s1", {"s1": addresses["server"]})
    with ExitStack() as stack:
        client = stack.enter_context(
            Client(addresses["broker"], context=context, directory=Directory.of_servers({"s1": addresses["server"]}))
        )
        pool = stack.enter_context(ThreadPoolExecutor(1))
        ports, reads = {}, []

        def serve():
            for name, port in ports.items():
                if port.poll(0):
                    *route, raw = port.recv_multipart()
                    request = msgpack.unpackb(raw)
                    if request["service"] == "users" and request["data"].get("level") != "local":  # not a greeting
                        reads.append((name, request["data"].get("level")))
                    data = {"quorum": True, "server": "s1", "index": 9, "users": [], **listed}
                    port.send_multipart([*route, msgpack.packb({"service": request["service"], "data": data})])

        def read():
            asked = pool.submit(client.users)
            wait_until(lambda: serve() or asked.done(), "a reply")
            return reads[-1]

        for name in ("server", "broker"):
            ports[name] = stack.enter_context(bound_socket(context, zmq.ROUTER, [addresses[name]], ""))
            wait_until(lambda name=name: read()[0] == name, f"a read at the {name}")
            assert reads[-1] == (name, "linear")
        assert read() == ("broker", None)


def test_port_that_keeps_disconnecting_does_not_block_other_sockets(context, monkeypatch):
    """A forwarded port does that while its cluster is down. A monitor's usual queue holds 2,000 events."""
    monkeypatch.setattr("coreto.net.sockets.RECONNECT_MS", 1)
    with socket.create_server(("127.0.0.1", 0)) as port:
        port.settimeout(SECONDS)
        address = f"tcp://127.0.0.1:{port.getsockname()[1]}"
        with closing(
            Connection(context, zmq.DEALER, address, zmq.EVENT_CONNECTED | zmq.EVENT_DISCONNECTED)
        ) as connection:
            try:
                for _ in range(1_100):
                    port.accept()[0].close()
            finally:
                events = sum(map(len, iter(connection.events, [])))
    assert events > 2_100
