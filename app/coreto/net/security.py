"""The key of a cluster, and the sockets that require it.

Theory of operation. A cluster that listens beyond loopback has one CURVE key pair. Its servers, broker, proxy and
reference share it, and both ends of a connection prove that they have it. A ZAP handler in each process accepts only
this public key. With `ZAP_ENFORCE_DOMAIN`, a socket refuses all connections if no handler runs. A program without the
secret key cannot send any internal message: no APPEND, PREPARE, READY or publication. A cluster on loopback has no key.

The key is required on *inner* connections: between servers, from servers to the broker's backend and the reference, and
for publishing through the proxy. The ports of the course protocol are open, because course clients have no keys.

A socket supports only one security mechanism at an address. But without a key, a server receives messages from peers
and requests from everybody (`clock`, `election`, `status`) on the same port. If the cluster has a key, this port
receives only requests. Peers use a second socket, on the port `PEER_PORT_STEP` above it. The reference has two sockets
for the same reason.

On loopback, every user of the computer can reach the ports. So the programs of one user share a secret that only this
user can read (`OwnerSecret`). Servers derive the routing ids of their connections from it, and ignore messages from
peers on any other connection.

A lab has a second key pair, the *teacher's key*. Joined servers know only its public half. A connection that proves it
may tell them where the lab's first machine is now (see `core.take_over`).

With `--no-key`, the user declares a network private, such as that of a compose project (`trust_network`). The role then
needs neither key nor secret, and the tap can read its traffic.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
import secrets
from collections.abc import Iterable
from contextlib import suppress

import msgspec
import zmq
from zmq.utils import z85

from coreto.net.own_address import host_of, is_loopback
from coreto.net.threads import ThreadGroup
from coreto.texts import N_, _

DOMAIN = "coreto"
"""The ZAP domain of our sockets."""
BROKER = "broker"
"""Stands for the address of the broker in `OwnerSecret.new_peer_id`."""
PEER_PORT_STEP = 1000
"""If the cluster has a key, the port for peers is this far above the port for clients."""
PORT_MAX = 65535
_ZAP_ADDRESS = "inproc://zeromq.zap.01"
"""The address where ZeroMQ sends requests to the ZAP handler."""
_STOP_MS = 5_000
"""Maximum wait until the ZAP handler's thread has stopped, in milliseconds."""
HEARTBEAT_MS = 1_000
CONNECTION_TIMEOUT_MS = 4_000
"""A connection to another computer is replaced if nothing arrives on it for this many milliseconds. An unplugged cable
does not close it."""
_SECRET_BYTES = 32
_PEER_ID_PREFIX = b"peer"
"""The prefix of the routing ids from `new_peer_id`."""
_PART_BYTES = 16
"""Length of each of the two parts after the prefix of a routing id: a nonce, and the proof."""
OWNER_ID_PREFIX = b"mine"
"""The prefix of the routing ids from `new_routing_id`."""
TEACHER_ID = b"teacher"
"""The ZAP user id of a connection with the teacher's key, and the prefix of its routing id."""
_SEED_BYTES = 17
"""Length of the random part of a join code. Its 136 bits are harder to guess than a Curve25519 key is to compute from
its public key, which takes about 2**126 steps."""
_CHECKSUM_BYTES = 3
"""Length of the checksum in a join code, in bytes."""


class KeyCodeError(ValueError):
    """Raised if a join code is not valid."""

    def __str__(self) -> str:
        return _("This is not a join code: copy the whole line that `coreto up` printed, or see `coreto key`.")


class ClusterKey(msgspec.Struct, frozen=True):
    """The key pair of a cluster, in ZeroMQ's text format (Z85, 40 characters for each key)."""

    public: bytes
    secret: bytes
    seed: bytes = b""
    """What the secret key is derived from; empty if the join code contains the key itself."""

    def __repr__(self) -> str:
        return f"ClusterKey({self.public!r})"

    @property
    def code(self) -> str:
        """The join code: the seed or the secret key, and a checksum, in letters and digits."""
        raw = self.seed or z85.decode(self.secret)
        return base64.b32encode(raw + _checksum(raw)).decode().lower()


def make_key() -> ClusterKey:
    return _key_from(secrets.token_bytes(_SEED_BYTES))


def _key_from(raw: bytes) -> ClusterKey:
    seed = raw if len(raw) == _SEED_BYTES else b""
    secret = z85.encode(hashlib.sha256(b"coreto key" + seed).digest() if seed else raw)
    return ClusterKey(zmq.curve_public(secret), secret, seed)


def read_code(text: str) -> ClusterKey:
    """Parse a join code and return its key; raise `KeyCodeError` for any other string. Spaces and punctuation are
    ignored. A code has 32 characters, or 56 if its cluster was opened by version 0.3.0 or earlier."""
    try:
        data = base64.b32decode(re.sub(r"[\W_]", "", text).upper())
    except ValueError:
        raise KeyCodeError from None
    raw = data[:-_CHECKSUM_BYTES]
    checksum = data[-_CHECKSUM_BYTES:]
    if len(raw) not in (_SEED_BYTES, _SECRET_BYTES) or checksum != _checksum(raw):
        raise KeyCodeError
    return _key_from(raw)


def require_key(key: ClusterKey, socket: zmq.Socket[bytes]) -> None:
    """Make a socket accept only connections with the key. Call this before binding its addresses."""
    socket.curve_server = True
    socket.curve_secretkey = key.secret
    socket.zap_domain = DOMAIN.encode()
    socket.zap_enforce_domain = True
    _replace_dead_connections(socket)


def present_key(key: ClusterKey, socket: zmq.Socket[bytes], teacher: ClusterKey | None = None) -> None:
    """Make a socket use the key, or prove the teacher's key to a program that has it. Call this before connecting."""
    socket.curve_publickey = (teacher or key).public
    socket.curve_secretkey = (teacher or key).secret
    socket.curve_serverkey = key.public
    _replace_dead_connections(socket)


_is_network_trusted = False


def trust_network() -> None:
    """Let the role of this process use other computers' addresses without a key, as it uses loopback."""
    global _is_network_trusted
    _is_network_trusted = True


def is_network_trusted() -> bool:
    return _is_network_trusted


def is_open(address: str) -> bool:
    """Whether other computers can reach a bound address."""
    return address.startswith("tcp:") and not is_loopback(host_of(address))


def inner_address(address: str, key: ClusterKey | None) -> str:
    """Return the address for programs that have the cluster key. `address`: the address for all other programs.

    If the cluster has no key, both are the same. Raise `ValueError` if the port number would be too high.
    """
    if key is None or not address.startswith("tcp:"):
        return address
    host, _colon, port = address.rpartition(":")
    inner = int(port) + PEER_PORT_STEP
    if inner > PORT_MAX:
        raise ValueError(address)
    return f"{host}:{inner}"


class OwnerSecret(msgspec.Struct, frozen=True):
    """A secret that the programs of one user share on this computer.

    Programs such as `coreto up` use it to prove to the broker that they belong to the user who runs the cluster.
    """

    secret: bytes

    def __repr__(self) -> str:
        return "OwnerSecret()"

    def new_peer_id(self, address: str) -> bytes:
        """Return a routing id for a connection to `address`. The id proves that this program knows the secret of the
        cluster's owner."""
        nonce = secrets.token_bytes(_PART_BYTES)
        return _PEER_ID_PREFIX + nonce + self._proof(nonce, address)

    def is_valid_peer_id(self, routing_id: bytes, addresses: Iterable[str]) -> bool:
        """Whether a program that knows the owner's secret has created this routing id for one of these addresses."""
        if not has_proof(routing_id):
            return False
        payload = routing_id.removeprefix(_PEER_ID_PREFIX)
        nonce = payload[:_PART_BYTES]
        proof = payload[_PART_BYTES:]
        return any(hmac.compare_digest(proof, self._proof(nonce, address)) for address in addresses)

    def new_routing_id(self, machine: str = "") -> bytes:
        """Return a routing id which proves that a program belongs to the owner of the cluster.

        `machine`: the address of the computer for which the program forwards requests, or an empty string if the
        program sends its own requests.
        """
        nonce = secrets.token_bytes(_PART_BYTES)
        return OWNER_ID_PREFIX + nonce + self._proof(nonce, f"window {machine}") + machine.encode()

    def machine_of(self, routing_id: bytes) -> str | None:
        """Return the `machine` in a routing id from `new_routing_id`, or None for any other routing id."""
        if not routing_id.startswith(OWNER_ID_PREFIX):
            return None
        payload = routing_id.removeprefix(OWNER_ID_PREFIX)
        nonce = payload[:_PART_BYTES]
        proof = payload[_PART_BYTES : 2 * _PART_BYTES]
        machine = payload[2 * _PART_BYTES :].decode("ascii", "replace")
        is_valid = hmac.compare_digest(proof, self._proof(nonce, f"window {machine}"))
        return machine if is_valid else None

    def _proof(self, nonce: bytes, address: str) -> bytes:
        """Return a proof that we know the owner's secret. For a TCP address, the proof is valid only for its port."""
        # Both ends know the port. On another port, a stolen proof is worthless.
        scope = address.rpartition(":")[2] if address.startswith("tcp:") else address
        return hashlib.blake2b(nonce + scope.encode(), key=self.secret, digest_size=_PART_BYTES).digest()


def has_proof(routing_id: bytes) -> bool:
    """Whether a routing id comes from `OwnerSecret.new_peer_id`, with the secret of any user. Those of the first
    version of Coreto do not."""
    return routing_id.startswith(_PEER_ID_PREFIX)


class ZapHandler:
    """The ZAP handler of one context (ZeroMQ RFC 27): a thread that accepts only connections with the key."""

    def __init__(self, context: zmq.Context[zmq.Socket[bytes]], key: ClusterKey) -> None:
        self._context = context
        self._public_key = key.public
        self.teacher = b""
        """The public half of the teacher's key, if that is accepted too."""
        self._thread = ThreadGroup()

    def start(self) -> None:
        zap_socket = self._context.socket(zmq.REP)
        zap_socket.bind(_ZAP_ADDRESS)
        self._thread.start("keys", lambda: self._serve(zap_socket))

    def stop(self) -> None:
        """Stop the thread; all further connections are refused."""
        if not self._thread.is_alive():
            return
        with self._context.socket(zmq.REQ) as stop_socket:
            stop_socket.connect(_ZAP_ADDRESS)
            stop_socket.send(b"")
            stop_socket.poll(_STOP_MS)
        self._thread.join(_STOP_MS / 1000)

    def _serve(self, zap_socket: zmq.Socket[bytes]) -> None:
        """Accept or refuse connections, until `stop` sends an empty message."""
        with zap_socket, suppress(zmq.ContextTerminated):
            while len(frames := zap_socket.recv_multipart()) > 1:
                version, request_id, domain, _address, _identity, mechanism, *credentials = frames
                is_curve = (domain, mechanism) == (DOMAIN.encode(), b"CURVE")
                user_by_key = {self.teacher: TEACHER_ID, self._public_key: b""}
                user_id = user_by_key.get(z85.encode(credentials[0])) if is_curve else None
                status = (b"400", b"No") if user_id is None else (b"200", b"OK")
                zap_socket.send_multipart([version, request_id, *status, user_id or b"", b""])
            zap_socket.send(b"")


def _replace_dead_connections(socket: zmq.Socket[bytes]) -> None:
    socket.heartbeat_ivl = HEARTBEAT_MS
    socket.heartbeat_timeout = CONNECTION_TIMEOUT_MS
    socket.connect_timeout = CONNECTION_TIMEOUT_MS


NEEDS_KEY = N_(
    "Other machines can reach {address}, so programs that connect there need the cluster key: pass it with --join "
    "CODE (to see the code, run `coreto key`), or listen on 127.0.0.1."
)


def _checksum(raw: bytes) -> bytes:
    return hashlib.sha256(b"coreto join" + raw).digest()[:_CHECKSUM_BYTES]
