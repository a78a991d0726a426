"""Host names are looked up beside ZeroMQ, and followed to new addresses."""

import socket
import sys
import threading
from argparse import Namespace
from contextlib import suppress

import pytest
import zmq

from coreto.cli.clients import pubsub
from coreto.client.connections import Connection
from coreto.client.directory import Directory
from coreto.net import host_names
from coreto.net.host_names import NOWHERE, look_up, numeric_address
from coreto.net.sockets import connected_socket
from coreto.net.threads import ThreadGroup
from coreto.net.worker import Worker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


class Names:
    """Stands in for the system's resolver."""

    def __init__(self):
        self.addresses, self.lookups, self.is_answering = ["127.0.0.1"], 0, threading.Event()
        self.is_answering.set()

    def getaddrinfo(self, *_question):
        self.lookups += 1
        self.is_answering.wait(30)
        if not self.addresses:
            raise socket.gaierror(socket.EAI_AGAIN, "no answer")
        return [(0, 0, 0, "", (address, 0)) for address in self.addresses]

    def are_asked_again(self):
        count = self.lookups + 2
        wait_until(lambda: look_up("lab-01") is not None and self.lookups >= count, "two more lookups")


@pytest.fixture
def names(monkeypatch):
    resolver = Names()
    monkeypatch.setattr(socket, "getaddrinfo", resolver.getaddrinfo)
    monkeypatch.setattr(host_names, "REFRESH_SECONDS", 0.01)
    host_names.forget_names()
    yield resolver
    resolver.is_answering.set()
    host_names.forget_names()


@pytest.mark.parametrize("address", ["tcp://10.0.0.1:5555", "inproc://broker", "tcp://*:5555", "tcp://lab-01:port"])
def test_address_without_a_host_name_is_unchanged_and_not_looked_up(names, address):
    assert (numeric_address(address), names.lookups) == (address, 0)


def test_name_without_an_answer_yet_leads_nowhere_and_starts_only_one_lookup(names):
    names.is_answering.clear()
    assert {numeric_address("tcp://lab-01:5555") for _ in range(100)} == {NOWHERE}
    names.is_answering.set()
    assert numeric_address("tcp://lab-01:5555", wait=30) == "tcp://127.0.0.1:5555"
    assert names.lookups <= 2


@pytest.mark.parametrize("later", [[], ["10.0.0.2", "127.0.0.1"]], ids=["failed lookups", "rotated addresses"])
def test_address_in_use_is_kept_unless_the_name_has_left_it(names, later):
    assert look_up("lab-01", wait=30) == "127.0.0.1"
    names.addresses = later
    names.are_asked_again()
    assert look_up("lab-01") == "127.0.0.1"


needs_second_loopback = pytest.mark.skipif(sys.platform == "darwin", reason="macOS has only one loopback address")


def listener(host, port=0):
    return socket.create_server((host, port), backlog=1000)


@needs_second_loopback
def test_name_means_its_first_address_that_accepts_a_connection(names):
    names.addresses = ["127.0.0.2", "127.0.0.1"]
    with listener("127.0.0.1") as live:
        port = live.getsockname()[1]
        assert numeric_address(f"tcp://lab-01:{port}", wait=30) == f"tcp://127.0.0.1:{port}"


@needs_second_loopback
def test_address_that_the_name_has_lost_is_kept_until_it_stops_accepting(names):
    with listener("127.0.0.1") as old, listener("127.0.0.2", port := old.getsockname()[1]):
        assert look_up("lab-01", wait=30, port=port) == "127.0.0.1"
        names.addresses = ["127.0.0.2"]
        names.are_asked_again()  # by callers that name no port
        assert look_up("lab-01") == "127.0.0.1"
        old.close()
        wait_until(lambda: look_up("lab-01") == "127.0.0.2", "the new address is used")


@needs_second_loopback
def test_servers_that_swap_addresses_are_both_followed(names, monkeypatch):
    table = {"s1": "127.0.0.1", "s2": "127.0.0.2"}
    monkeypatch.setattr(socket, "getaddrinfo", lambda host, *_kind: [(0, 0, 0, "", (table[host], 0))])
    with listener("127.0.0.1") as first, listener("127.0.0.2", port := first.getsockname()[1]):
        assert {host: look_up(host, wait=30, port=port) for host in table} == table
        table.update(s1="127.0.0.2", s2="127.0.0.1")
        wait_until(lambda: {host: look_up(host) for host in table} == table, "both names have moved")


def test_many_dead_names_take_a_limited_number_of_threads(names):
    earlier_threads = set(threading.enumerate())
    names.is_answering.clear()
    for number in range(10 * host_names.NAMES_MAX):
        look_up(f"lab-{number}")
    lookups = [one for one in set(threading.enumerate()) - earlier_threads if one.name == "coreto-lookup"]
    assert 0 < len(lookups) <= host_names.LOOKUPS_MAX


class Greeter(Worker):
    def __init__(self, context, address):
        super().__init__("greeter", context)
        self._address = address

    def open(self):
        self._link = self.connect("peer", self._address, self._open_socket)

    def _open_socket(self, address):
        return self.close_on_stop(connected_socket(self._context, zmq.DEALER, address))

    def turn(self, ready, now):
        self._link.send(b"hello")


def test_link_and_client_connection_follow_a_name_to_its_new_address(names, context):
    names.is_answering.clear()
    with context.socket(zmq.ROUTER) as peer:
        address = f"tcp://lab-01:{peer.bind_to_random_port('tcp://127.0.0.1')}"
        greeter = Greeter(context, address)
        greeter.start()  # although the lookup hangs
        connection = Connection(context, zmq.DEALER, address, zmq.EVENT_CONNECTED)
        try:
            assert not connection.has_moved()
            names.addresses = ["127.0.0.1"]
            names.is_answering.set()
            assert peer.poll(30_000)
            assert connection.has_moved()
        finally:
            connection.close()
            greeter.stop()
            greeter.join()


@needs_second_loopback
def test_sub_command_follows_a_name_to_its_new_address(names, context, monkeypatch):
    received = []

    def print_publication(frames, _options):
        received.append(frames)
        names.addresses = ["127.0.0.2"]
        if frames == [b"new"]:
            raise KeyboardInterrupt

    monkeypatch.setattr(pubsub, "_print_publication", print_publication)
    monkeypatch.setattr(pubsub, "POLL_MS", 10)

    def subscribe():
        with suppress(KeyboardInterrupt):
            pubsub.run_sub(Namespace(proxy_sub=f"tcp://lab-01:{port}", directory=Directory(), topics=[""]))

    with context.socket(zmq.XPUB) as old, context.socket(zmq.XPUB) as new, ThreadGroup() as threads:
        port = old.bind_to_random_port("tcp://127.0.0.1")
        new.bind(f"tcp://127.0.0.2:{port}")
        threads.start("sub", subscribe)
        for proxy, text in ((old, b"old"), (new, b"new")):
            assert proxy.poll(15_000), "no subscription"
            proxy.recv()
            proxy.send(text)
            proxy.close(linger=5000)  # a proxy that works is not left
        assert threads.join()
    assert received == [[b"old"], [b"new"]]
