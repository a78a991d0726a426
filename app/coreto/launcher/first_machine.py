"""Keeps the servers of a lab connected to its *first machine*, which runs broker, proxy, reference and journal.

Theory of operation. The first machine describes itself in a `FirstMachine`. A server gets that description when it
joins, and so learns the public half of the teacher's key. The first machine *calls* every server that does not report
to its journal: it connects with the teacher's key, and sends its description. The server follows a caller whose
generation is at least the one that it knows, and replies with the description that counts now.

So the servers follow a first machine whose address has changed, and one that has taken over with the next generation.
A replaced machine that returns learns of its successor from the first reply. The join code alone cannot make a call.
Safety never depends on any of this: two brokers may serve one cluster (replication.md §7).
"""

from __future__ import annotations

import hmac
import secrets
import threading
from collections.abc import Callable, Collection, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import msgspec
import zmq

from coreto.client.directory import Directory, listening
from coreto.client.reference_list import AT_ONCE_MAX, Listed
from coreto.launcher import addresses as ports
from coreto.launcher.joined import JOINED_MAX
from coreto.launcher.lab_state import LabState, write_lab_state
from coreto.net.role_commands import FirstMachine, Follow, read_order, write_order
from coreto.net.security import TEACHER_ID, ClusterKey, inner_address
from coreto.net.sockets import AddressError, Context, Socket, connected_socket, send
from coreto.net.worker import Worker

ANSWER_MS = 2000
"""Maximum wait for the reply to a call, in milliseconds."""
PAUSE_MIN, PAUSE_MAX = 1.0, 10.0
"""Seconds between two rounds of calls: at first, and at most. Each round adds the minimum."""
_ROLE_PORTS = {"broker": ports.BROKER, "proxy": ports.XPUB, "reference": ports.REFERENCE, "journal": ports.JOURNAL}


def roles_at(host: str, base_port: int) -> dict[str, str]:
    """Return the addresses of a first machine for `ServerList.roles`."""
    return {role: f"tcp://{host}:{base_port + offset}" for role, offset in _ROLE_PORTS.items()}


def next_generation(number: int) -> tuple[int, str]:
    return number + 1, secrets.token_hex(8)


def sealed(first: FirstMachine, teacher: ClusterKey) -> FirstMachine:
    content = write_order(msgspec.structs.replace(first, seal=""))
    return msgspec.structs.replace(first, seal=hmac.new(teacher.secret, content, "sha256").hexdigest())


def call(
    context: Context, servers: Iterable[Listed], key: ClusterKey, teacher: ClusterKey, first: FirstMachine | None
) -> FirstMachine | None:
    """Ask servers to follow `first`, or with None only which machine they follow. Return the newest genuine reply."""

    def call_one(server: Listed) -> FirstMachine | None:
        name = TEACHER_ID + secrets.token_bytes(16)
        try:
            address = inner_address(server.address, key)
            socket = connected_socket(context, zmq.DEALER, address, patient=True, key=key, teacher=teacher, name=name)
        except (AddressError, ValueError):
            return None
        with socket:
            send(socket, [write_order(first) if first else b"?"])
            reply = read_order(socket.recv()) if socket.poll(ANSWER_MS) else None
        if isinstance(reply, FirstMachine) and hmac.compare_digest(
            reply.seal.encode(), sealed(reply, teacher).seal.encode()
        ):
            return reply
        return None

    with ThreadPoolExecutor(AT_ONCE_MAX, "coreto-call") as pool:
        return max(filter(None, pool.map(call_one, servers)), key=lambda reply: reply.generation, default=None)


class Caller(Worker):
    """On the machine of `coreto up`: calls the servers that do not report to it."""

    def __init__(
        self,
        context: Context,
        keys: tuple[ClusterKey, ClusterKey],
        arrangement: Callable[[], LabState],
        present: Callable[[], Collection[str]],
        seeds: list[str],
    ) -> None:
        """`keys`: the cluster's and the teacher's. `present` returns the names of the servers that need no call.
        `seeds`: addresses of servers that know the others."""
        super().__init__("caller", context)
        self._keys = keys
        self._arrangement = arrangement
        self._present = present
        self._seeds = seeds
        self._directory = Directory()
        self._known: list[Listed] = []
        """Servers that have answered, the latest first. The coordinator forgets a learner that has lost us."""
        self._next_round = self._pause = 0.0
        self.successor: FirstMachine | None = None
        """The machine that has replaced this one, once a server has named it."""

    def on_message(self, message: bytes) -> None:
        """Call again soon, because something has changed."""
        self._next_round = self._pause = 0.0

    def turn(self, ready: set[Socket], now: float) -> None:
        ours = self._arrangement()
        if now < self._next_round:
            return
        self._pause = min(self._pause + PAUSE_MIN, PAUSE_MAX)
        self._next_round = now + self._pause
        newest = call(self._context, self._find_absent(), *self._keys, None if ours.is_replaced else ours.first)
        if newest is None or newest.cluster != ours.first.cluster:
            return
        is_same_successor = ours.is_replaced and newest.generation == ours.first.generation
        if is_same_successor or newest.generation > ours.first.generation:
            self.successor = newest

    def _find_absent(self) -> list[Listed]:
        """Return the servers that run, but do not report to this machine."""
        live = self._directory.ask_servers(self._context, self._seeds)
        names = {server.name for server in live}
        self._known = [*live, *(server for server in self._known if server.name not in names)][:JOINED_MAX]
        if self._stopping.is_set():
            return []
        absent = {server.address: server for server in self._known if server.name not in self._present()}
        return [absent[address] for address in listening(list(absent))]


class Following:
    """In a joined server: which first machine it follows. May be used from any thread."""

    def __init__(self, folder: Path, host: str, first: FirstMachine | None, own_rate: float | None) -> None:
        """`host`: where the server begins. `first`: what its folder remembers. `own_rate`: its `--client-rate`."""
        self._folder = folder
        self.host = host
        self._first = first
        self._own_rate = own_rate
        self._has_moved = False
        self._lock = threading.Lock()
        self.on_change: Callable[[], None] = lambda: None

    @property
    def teacher(self) -> bytes:
        """The public half of the teacher's key, if it is known."""
        return self._first.teacher.encode() if self._first else b""

    def order(self) -> Follow | None:
        """Return what the server must be told, now and after each restart."""
        if self._first is None:
            return None
        rate = self._first.client_rate if self._own_rate is None else self._own_rate
        roles = roles_at(self._first.host, self._first.base_port)
        return Follow(self.host if self._has_moved else "", roles, rate)

    def on_greeting(self, first: FirstMachine) -> None:
        """Take the description from the machine that this server reports to."""
        with self._lock:
            self._keep(first)

    def on_call(self, message: bytes) -> bytes:
        """Handle a call with the teacher's key, and return the reply."""
        caller = read_order(message)
        with self._lock:
            assert self._first is not None  # before that, no key is the teacher's
            known = self._first
            if (
                isinstance(caller, FirstMachine)
                and caller.cluster == known.cluster
                and caller.generation >= known.generation
            ):
                self._has_moved |= caller.host != self.host
                self.host = caller.host
                self._keep(caller)
            return write_order(self._first)

    def _keep(self, first: FirstMachine) -> None:
        if first != self._first:
            self._first = first
            write_lab_state(self._folder, LabState(first))
        self.on_change()
