"""A role that is blocked in any way survives clients that flood it and vanish (architecture.md §5).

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

import msgpack
import pytest
import zmq

from coreto.faults.roles import SlowDisk
from coreto.net import sockets
from coreto.net.role_commands import encode_command
from coreto.net.security import make_key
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

HEARTBEAT_MS = 20
QUEUE_MESSAGES = 50
"""Both are small, so that a short flood meets libzmq's condition."""
FLOOD_SECONDS = 0.6
"""How long the clients stay connected; much longer than a stall needs to be noticed."""
CASES = [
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


def block(role, how, context, address, patch, release):
    """Return when the role has stopped reading. A stalled write ends at `release`."""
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
    connection = socket.create_connection((host, int(port)))
    linger_format = "HH" if sys.platform == "win32" else "ii"
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack(linger_format, 1, 0))
    greeting = b"\xff" + bytes(8) + b"\x7f\x03\x01" + b"NULL".ljust(52, b"\0")
    ready = b"\x05READY\x0bSocket-Type" + len(socket_type).to_bytes(4) + socket_type
    connection.sendall(greeting + bytes([4, len(ready)]) + ready)
    received = b""
    while b"READY" not in received:
        received += connection.recv(1024)
    connection.sendall(b"\x00\x02\x01x" * count)
    return connection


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
        counts = [rng.randint(2 * QUEUE_MESSAGES, 6 * QUEUE_MESSAGES) for _ in range(rng.randint(1, 3))]
        connections = [flood(address, socket_type, count) for count in counts]
        time.sleep(FLOOD_SECONDS)
        for connection in connections:
            connection.close()
            time.sleep(rng.uniform(3, 6) * HEARTBEAT_MS / 1000)  # heartbeats go to the broken connection

        assert role.is_alive()
        role.stop()
        release.set()
        assert role.join()
        assert role.failure is None
    zap_handler.stop()
    assert sockets.end_context(context)


@pytest.mark.parametrize("seed", range(repetitions(1)))
def test_blocked_roles_survive_clients_that_flood_them_and_vanish(seed):
    command = [PYTHON, "-m", "tests.roles.test_blocked_roles", str(seed)]
    child = subprocess.run(command, capture_output=True, text=True, timeout=180, check=False)
    assert child.returncode == 0, child.stdout + child.stderr
    assert len(child.stdout.splitlines()) == len(CASES)


def main(seed):
    sockets.CLIENT_HEARTBEAT_MS = HEARTBEAT_MS
    sockets.QUEUE_MESSAGES = sockets.PUBLICATIONS_QUEUE = QUEUE_MESSAGES
    rng = random.Random(seed)
    for kind, how in rng.sample(CASES, len(CASES)):
        print(f"{kind}: {how}", flush=True)
        run_case(kind, how, rng)


if __name__ == "__main__":
    main(int(sys.argv[1]))
