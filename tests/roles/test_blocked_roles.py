"""A role that is slow, or blocked in any way, survives clients that flood it and vanish (architecture.md §5).

The cases run in a child process, because libzmq aborts the process if one fails.
"""

import random
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import ExitStack
from pathlib import Path
from unittest.mock import Mock

import msgpack
import pytest
import zmq

from coreto.client import proxy_connection
from coreto.client.directory import Directory
from coreto.client.proxy_connection import ProxyConnection
from coreto.faults.roles import SlowDisk
from coreto.net import sockets, tcp_throttle
from coreto.net.role_commands import encode_command
from coreto.net.security import inner_address, make_key, present_key
from coreto.net.tcp_throttle import is_queue_limit_safe
from coreto.net.zap_handler import ZapHandler
from coreto.roles.broker import BrokerRole
from coreto.roles.proxy import make_proxy
from coreto.roles.reference import ReferenceRole
from coreto.roles.role import Shared
from coreto.roles.server import ServerAddresses, ServerRole
from coreto.roles.server_phases import Repairing
from coreto.roles.storage_faults import StorageFaults
from coreto.store.reference import ReferenceStore
from coreto.store.server import ServerStore
from coreto.texts import Catalogue
from tests.support.logs import bootstrap_record
from tests.support.plain import PlainClient
from tests.support.program import PYTHON
from tests.support.repetitions import repetitions
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

HEARTBEAT_MS = 20
QUEUE_MESSAGES = 50
"""Both are small, so that a short flood meets libzmq's condition."""
ANSWER_SECONDS = 10
SLOW_TURN_SECONDS = 10 * HEARTBEAT_MS / 1000
PING = b"\x04\x07\x04PING\x00\x00"
WITH_BACKLOG = [
    ("server", "pause"),
    ("server", "injected slow disk"),
    ("server", "stalled write"),
    ("server", "repair"),
    ("reference", "pause"),
    ("reference", "stalled write"),
    ("broker", "pause"),
    ("proxy", "pause"),
    ("libzmq proxy", "pause"),
]
WITHOUT_BACKLOG = [(kind, how) for kind in ("server", "reference", "broker") for how in ("stalled read", "slow turns")]
CASES = WITH_BACKLOG + WITHOUT_BACKLOG


def build_role(kind, context, key, address, folder):
    shared = Shared(context, Catalogue("en"))
    match kind:
        case "server":
            addresses = ServerAddresses([address], address, "inproc://reference", "", "inproc://xsub", {}, key=key)
            return ServerRole("s1", shared, addresses, folder, bootstrap_record())
        case "reference":
            return ReferenceRole(shared, [address], folder)
        case "broker":
            return BrokerRole(shared, [address], ["inproc://backend"])
    return make_proxy(context, ["inproc://xsub"], [address], key if kind == "proxy" else None)


class EndlessRepair:
    """Stands for a repair whose peers do not answer."""

    done = False

    def deadline(self):
        return time.monotonic() + 1.0

    def tick(self, now):
        pass

    def take(self, now):
        return []


def delay_turns(role, seconds, release):
    """Make each turn wait, at a place that the role does not expect. Return when the first one waits."""
    is_waiting = threading.Event()

    def wait_and_turn(ready, now, turn=role.turn):
        is_waiting.set()
        release.wait(seconds)
        turn(ready, now)

    role.turn = wait_and_turn
    role.resume()  # any command causes a turn
    wait_until(is_waiting.is_set, "the turn waits")


def block(role, how, context, address, patch, release):
    """Return when the role has stopped reading, or reads slowly. A stall ends at `release`."""
    is_writing = threading.Event()

    def stall(*_arguments):
        is_writing.set()
        release.wait()

    def announce_and_write(faults, persist, before_persist=StorageFaults.before_persist):
        if faults.slow_seconds:
            is_writing.set()
        before_persist(faults, persist)

    if how == "pause":
        role.pause()
        return
    if how in ("stalled read", "slow turns"):
        delay_turns(role, SLOW_TURN_SECONDS if how == "slow turns" else None, release)
        return
    if how == "repair":
        role._phase = Repairing(EndlessRepair(), role._sockets, role._store, role._recorder)
        return
    if how == "stalled write":
        patch.setattr(ServerStore, "persist", stall)
        patch.setattr(ReferenceStore, "persist", stall)
    else:
        patch.setattr(StorageFaults, "before_persist", announce_and_write)
        role.send_command(encode_command(SlowDisk("s1", 60.0)))
    with sockets.connected_socket(context, zmq.DEALER, address, queue_until_connected=True) as client:
        request = {"service": "rank" if role.name == "reference" else "login", "data": {"user": "ana"}}
        client.send_multipart([b"", msgpack.packb(request)])
        wait_until(is_writing.is_set, "the role writes")


def flood(address, socket_type, count):
    """Send `count` short messages, which a proxy takes as subscriptions. Return the plain TCP connection, whose
    `close` resets it, as the end of a killed client does."""
    host, port = address.removeprefix("tcp://").split(":")
    connection = socket.create_connection((host, int(port)), ANSWER_SECONDS)
    linger_format = "HH" if sys.platform == "win32" else "ii"
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack(linger_format, 1, 0))
    greeting = b"\xff" + bytes(8) + b"\x7f\x03\x01" + b"NULL".ljust(52, b"\0")
    ready = b"\x05READY\x0bSocket-Type" + len(socket_type).to_bytes(4) + socket_type
    connection.sendall(greeting + bytes([4, len(ready)]) + ready)
    receive_until(connection, b"READY")
    connection.sendall(b"\x00\x02\x01x" * count)
    return connection


def flood_with_key(context, address, key, count):
    """Send `count` messages to a server's port for peers, whose connections have heartbeats. Return the socket."""
    peer = context.socket(zmq.DEALER)
    present_key(key, peer)
    peer.sndhwm = 0
    peer.immediate = True  # so `send` waits for the connection
    peer.sndtimeo = ANSWER_SECONDS * 1000
    peer.connect(inner_address(address, key))
    for _number in range(count):
        peer.send(b"x")
    return peer


def receive_until(connection, command):
    received = b""
    while command not in received:
        chunk = connection.recv(1024)
        assert chunk, "the role has closed the connection"
        received += chunk


def run_case(kind, how, rng):
    key = make_key()
    release = threading.Event()
    context = sockets.make_context()
    zap_handler = ZapHandler(context, key)
    zap_handler.start()
    with ExitStack() as stack:
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        bound_addresses = []

        def bind_and_record(zmq_socket, address, bind=sockets.bind_with_retries):
            bind(zmq_socket, address)
            bound_addresses.append(zmq_socket.get_string(zmq.LAST_ENDPOINT))

        patch.setattr(sockets, "bind_with_retries", bind_and_record)
        role = build_role(kind, context, key, "tcp://127.0.0.1:*", folder)
        role.start()
        address = [bound for bound in bound_addresses if bound.startswith("tcp:")][-1]
        if kind == "server":
            with PlainClient(context, address) as client:
                wait_until(lambda: client.ask("status").get("role") == "coordinator", "the server coordinates")
        block(role, how, context, address, patch, release)

        socket_type = b"SUB" if "proxy" in kind else b"DEALER"
        counts = [rng.randint(20 * QUEUE_MESSAGES, 40 * QUEUE_MESSAGES) for _ in range(rng.randint(1, 3))]
        connections = [flood(address, socket_type, count) for count in counts]
        # libzmq gets to a client's own heartbeat only if the queue has room.
        if (kind, how) in WITH_BACKLOG or not is_queue_limit_safe():
            for connection in connections:
                connection.sendall(PING)
                receive_until(connection, b"PONG")
        if kind == "server":
            connections.append(flood_with_key(context, address, key, counts[0]))
        time.sleep(2 * HEARTBEAT_MS / 1000)  # libzmq reads the flood
        for connection in connections:
            connection.close()
        time.sleep(rng.uniform(4, 8) * HEARTBEAT_MS / 1000)  # heartbeats go to the broken connections

        assert role.is_alive()
        role.stop()
        release.set()
        assert role.join()
        assert role.failure is None
    zap_handler.stop()
    assert sockets.end_context(context)


def flood_idle_subscriber():
    """A program has subscribed at the proxy of another computer, and does not read."""
    context = sockets.make_context()
    directory = Directory()
    directory.latest = Mock()  # the cluster is Coreto's
    subscriber = ProxyConnection(context, directory, QUEUE_MESSAGES)
    with context.socket(zmq.XPUB) as proxy, pytest.MonkeyPatch.context() as patch:
        patch.setattr(proxy_connection, "is_network_address", lambda _address: True)
        subscriber.open(f"tcp://127.0.0.1:{proxy.bind_to_random_port('tcp://127.0.0.1')}")
        subscriber.subscribe("")
        assert proxy.poll(ANSWER_SECONDS * 1000), "the subscription arrives"
        for _number in range(4 * QUEUE_MESSAGES):
            proxy.send(b"x")
        time.sleep(2 * HEARTBEAT_MS / 1000)  # libzmq reads the flood
    time.sleep(8 * HEARTBEAT_MS / 1000)  # heartbeats go to the broken connection
    subscriber.close()
    assert sockets.end_context(context)


def reset_full_queue():
    """Make libzmq abort, unless its limit on a queue is safe: a client with heartbeats fills a queue and vanishes."""
    with zmq.Context() as context, context.socket(zmq.ROUTER) as router:
        router.rcvhwm = QUEUE_MESSAGES
        connection = flood(f"tcp://127.0.0.1:{router.bind_to_random_port('tcp://127.0.0.1')}", b"DEALER", 0)
        connection.sendall((b"\x00\x02\x01x" * 2 * QUEUE_MESSAGES + PING) * 10)
        assert router.poll(ANSWER_SECONDS * 1000)
        connection.close()
        time.sleep(8 * HEARTBEAT_MS / 1000)  # libzmq may notice the reset
        while router.poll(8 * HEARTBEAT_MS):
            router.recv_multipart()


@pytest.mark.skipif(not is_queue_limit_safe(), reason="here libzmq aborts, so no port has a limited queue")
def test_process_survives_a_heartbeating_client_that_fills_its_queue_and_disconnects():
    command = [PYTHON, "-c", "from tests.roles.test_blocked_roles import reset_full_queue; reset_full_queue()"]
    subprocess.run(command, timeout=60, check=True)


@pytest.mark.parametrize("filters", ["if possible", pytest.param("none", marks=pytest.mark.nightly("a second setup"))])
@pytest.mark.parametrize("seed", range(repetitions(1)))
def test_blocked_roles_survive_clients_that_flood_them_and_vanish(seed, filters):
    command = [PYTHON, "-m", "tests.roles.test_blocked_roles", str(seed), filters]
    child = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False)
    assert child.returncode == 0, child.stdout + child.stderr
    assert len(child.stdout.splitlines()) == len(CASES)


def set_with_fast_heartbeats(zmq_socket, option, value, set_option=zmq.Socket.set):
    set_option(zmq_socket, option, min(value, HEARTBEAT_MS) if option == zmq.HEARTBEAT_IVL else value)


def main(seed, filters):
    if filters == "none":  # as on macOS
        tcp_throttle.can_throttle = lambda: False
    zmq.Socket.set = set_with_fast_heartbeats
    sockets.QUEUE_MESSAGES = sockets.PUBLICATIONS_QUEUE = QUEUE_MESSAGES
    rng = random.Random(seed)
    for kind, how in rng.sample(CASES, len(CASES)):
        print(f"{kind}: {how}", flush=True)
        run_case(kind, how, rng)
    flood_idle_subscriber()


if __name__ == "__main__":
    main(int(sys.argv[1]), sys.argv[2])
