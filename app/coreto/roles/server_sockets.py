"""The sockets of one server, and the framing of the messages on each of them."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

import msgspec
import zmq

from coreto.core.effects import Route
from coreto.core.settings import Settings
from coreto.net.links import Link
from coreto.net.own_address import host_of, with_host
from coreto.net.port_pair import NO_PEER_PORT, bind_port_pair
from coreto.net.request_frames import DELIMITER, UnframedError, split
from coreto.net.role_commands import WHOM_DO_YOU_FOLLOW
from coreto.net.security import BROKER, PEER_PORT_STEP, TEACHER_ID, ClusterKey, OwnerSecret, has_proof, inner_address
from coreto.net.sockets import (
    ANSWERS_QUEUE,
    AddressError,
    Context,
    Socket,
    bind_with_retries,
    connected_socket,
    inner_socket,
)
from coreto.net.worker import Worker
from coreto.roles.external_peers import ExternalPeers
from coreto.roles.peers import Peers
from coreto.roles.request_sources import Sources
from coreto.roles.role import DRAIN_MAX
from coreto.wire.broker_messages import PROBE, AnyBackendMessage, BackendMessage, Ready, read_backend, write_backend
from coreto.wire.codec import UndecodableError
from coreto.wire.envelope import read_reply, write_request
from coreto.wire.limits import FRAME_BYTES_CLIENT
from coreto.wire.peer import AnyPeerMessage, read_peer
from coreto.wire.publication import SERVERS_TOPIC, Announcement, read_announcement
from coreto.wire.services import Request

_FOREIGN, _DOOR = b"foreign broker", b"door"
"""First frames of routes through an external broker and through the clients' port."""

PROVEN_MAX = 1024
"""Maximum routing ids whose proof is remembered."""
RoutedRequest = tuple[Route, bytes]
"""The route to the sender, and a request in the course protocol."""


class ServerAddresses(msgspec.Struct, frozen=True):
    """The address of a server, and the addresses to which it connects."""

    bind: Sequence[str]
    advertise: str
    """The address at which other programs reach this server; in `tcp://HOST:*`, `*` is replaced by the port that the
    system chose."""
    reference: str
    broker: str
    proxy: str
    peers: Mapping[str, str]
    """Addresses of the servers by name; if empty, the reference is asked for them."""
    proxy_sub: str = ""
    """The address for receiving the messages that announce the coordinator; empty to receive none."""
    broker_rep: str = ""
    """The address where an external broker sends requests to plain REP servers; empty if there is none."""
    key: ClusterKey | None = None
    """The key of the cluster; None on loopback."""
    owner: OwnerSecret | None = None
    """The secret with which the server recognises the teacher, and the other servers on loopback."""
    stream: Sequence[str] = ()
    """The addresses of the NATS servers whose stream holds the log; empty if the servers keep the log themselves."""
    roles: dict[str, str] = {}
    """Where clients find the other roles (see `ServerList`), until a first machine says otherwise."""


class ServerSockets:
    """The sockets of a server. If the cluster has a key, peers and clients use separate ports (see `security`).
    Otherwise they share one port."""

    def __init__(self, worker: Worker, context: Context, addresses: ServerAddresses, settings: Settings) -> None:
        """Bind and connect all sockets; raise `AddressError` if that fails."""
        self._dialect = settings.dialect
        self._worker = worker
        self._context = context
        self._near = addresses.peers
        self._key = addresses.key
        self._router, self._door = self._bound(addresses.bind)
        self._sources = Sources(
            worker, self._door or self._router, addresses.bind, settings.client_rate, addresses.owner
        )
        self._bound_at = (*addresses.bind, self._router.get_string(zmq.LAST_ENDPOINT))
        self.address = self._advertised(addresses.advertise)
        self._broker = self._connect("broker", addresses.broker, key=addresses.key)
        # An external broker's DEALER treats a connected ROUTER like a REP, but a ROUTER can reply in any order.
        self._foreign = self._connect("foreign broker", addresses.broker_rep, zmq.ROUTER)
        # If the broker is external, the proxy and the reference are external too.
        key = None if addresses.broker_rep else addresses.key
        asked, proxy = _inner(addresses.reference, key), addresses.proxy
        reference = worker.listen(
            connected_socket(context, zmq.DEALER, asked, queue_until_connected=True, key=key), reports_sends=True
        )
        self._reference = worker.link(reference, "reference", asked)
        self.reference_address = asked
        """The address where this server connects to the reference."""
        # Nothing waits for a proxy that is down: the teacher may hide a text meanwhile, and subscribers ask `history`.
        publisher = connected_socket(context, zmq.PUB, proxy, key=key)
        # libzmq finishes a disconnect only when the socket is used again, and a follower never publishes. A heartbeat
        # on the half-closed connection would abort the process, so in a lab this socket is polled too.
        worker.listen(publisher, reports_sends=True) if key else worker.close_on_stop(publisher)
        self._publisher = worker.link(publisher, "proxy", proxy)
        self._announcements = self._connect("proxy", addresses.proxy_sub, zmq.SUB)
        if self._announcements:
            self._announcements.socket.subscribe(SERVERS_TOPIC)
        self._topics: set[bytes] = set()
        self._owner = None if addresses.key else addresses.owner
        self._proof = self._owner.new_peer_id(BROKER) if self._owner else b""
        """Proves to the broker that this server belongs to the same user."""
        self._proven: set[bytes] = set()
        self.on_unproven: Callable[[str, bool], None] = lambda sender, is_older: None
        """Called for a peer message without our owner's proof: with its replica id, and whether it comes from an older
        version."""
        self.peers = Peers(worker, context, addresses.key, self._owner)
        self.strangers = ExternalPeers(worker, context)
        self.members = ExternalPeers(worker, context, addresses.key)
        """Sends requests to the cluster's servers before this server is a member."""
        self._usual = {self._router, self._door, self._broker and self._broker.socket}
        self.on_teacher: Callable[[bytes], bytes] = lambda message: b""
        """Returns the reply to a message from a connection with the teacher's key."""
        self.describe_first_machine: Callable[[], bytes] = bytes
        """Returns the reply to `WHOM_DO_YOU_FOLLOW`."""
        self._teacher = b""
        """The routing id of the latest such connection."""
        if self._key is not None:
            worker.pass_first_frames(self._router, self._meet_teacher)

    # Input.

    def has_rare_input(self, ready: set[Socket]) -> bool:
        """Whether anything may have arrived besides what `from_anybody`, `from_clients` and `from_broker` yield. A
        fault can hold a message back and deliver it at any time."""
        return not ready <= self._usual or self._worker.faults.was_used

    def from_peer_port(self) -> Iterator[AnyPeerMessage | RoutedRequest]:
        """Yield the messages from the peers' port. If the cluster has no key, clients use this port too."""
        for frames in self._worker.receive(self._router, DRAIN_MAX):
            if frames[0] == self._teacher:
                self._worker.send(self._router, (frames[0], self.on_teacher(frames[-1])))
                continue
            message = read_peer(frames[1]) if len(frames) == 2 else None
            if message is None and self._key is not None and frames[1:] == [WHOM_DO_YOU_FOLLOW]:
                self._worker.send(self._router, (frames[0], self.describe_first_machine()))
                continue
            if message is not None and not self._is_proven(frames[0]):
                self.on_unproven(message.sender, not has_proof(frames[0]))
                message = None
            yield message if message is not None else self._asked(frames)

    def _meet_teacher(self, first: zmq.Frame) -> None:
        if first.bytes.startswith(TEACHER_ID):  # anybody can choose such an id, but only the gatekeeper sets the user
            self._teacher = b""
            with suppress(zmq.ZMQError):
                self._teacher = first.bytes if first.get("User-Id") == TEACHER_ID.decode() else b""

    def _is_proven(self, connection: bytes) -> bool:
        if self._owner is None or connection in self._proven:
            return True
        if not self._owner.is_valid_peer_id(connection, self._bound_at):
            return False
        if len(self._proven) >= PROVEN_MAX:
            self._proven.clear()
        self._proven.add(connection)
        return True

    def from_client_port(self) -> Iterator[RoutedRequest]:
        """Yield the requests from the clients' port, if clients have a separate port."""
        for frames in self._worker.receive(self._door, DRAIN_MAX) if self._door else ():
            route, raw = self._asked(frames)
            yield (_DOOR, *route), raw

    def sender_of(self, route: Route) -> tuple[bytes, str, bool]:
        """Return who sent a request: the client's connection, its `source` (see `Incoming`), and whether it has the key
        or needs none. A sender with the key is a server and no client, so the first two are empty."""
        if self._door is None:
            return route[0], self._sources.of(route[0]), True
        return (route[1], self._sources.of(route[1]), False) if route[0] == _DOOR else (b"", "", True)

    def from_broker(self) -> Iterator[AnyBackendMessage]:
        for frames in self._broker.receive(DRAIN_MAX) if self._broker else ():
            message = read_backend(frames[-1]) if frames[-1] != PROBE else None
            if message is not None:
                yield message

    def reaches_broker(self) -> bool:
        """Whether a broker has accepted our connection over TCP, with our key if there is one."""
        if self._broker is None or not self._broker.socket.immediate:
            return False
        self._worker.mark_used(self._broker.socket)
        return bool(self._broker.socket.poll(0, zmq.POLLOUT))

    def from_external_broker(self) -> Iterator[RoutedRequest]:
        for frames in self._foreign.receive(DRAIN_MAX) if self._foreign else ():
            route, raw = self._asked(frames)
            yield (_FOREIGN, *route), raw

    def from_reference(self) -> Iterator[dict[str, Any]]:
        """Yield the `data` of the reference's replies."""
        for frames in self._reference.receive(DRAIN_MAX):
            yield reply_data(frames[-1])

    def from_external_peers(self, ready: set[Socket]) -> Iterator[tuple[int, dict[str, Any]]]:
        """Yield the replies of other servers, each with the id of the request that it answers."""
        for number, raw in (*self.strangers.receive_replies(ready), *self.members.receive_replies(ready)):
            yield number, reply_data(raw)

    def announcements(self) -> Iterator[Announcement]:
        for frames in self._announcements.receive(DRAIN_MAX) if self._announcements else ():
            announcement = read_announcement(frames)
            if announcement is not None:
                yield announcement

    def from_topic(self, topic: bytes) -> Iterator[bytes]:
        """Yield the messages that have arrived on a topic. The first call subscribes to the topic."""
        if self._announcements and topic not in self._topics:
            self._topics.add(topic)
            self._announcements.socket.subscribe(topic)
            self._worker.mark_used(self._announcements.socket)
        for frames in self._announcements.receive(DRAIN_MAX) if self._announcements else ():
            if len(frames) == 2 and frames[0] == topic:
                yield frames[1]

    # Output.

    def to_broker(self, message: BackendMessage) -> None:
        if self._broker:
            if self._proof and isinstance(message, Ready):
                message = msgspec.structs.replace(message, proof=self._proof)
            self._broker.send(write_backend(message))

    def to_reference(self, request: Request, clock: int, timestamp: float) -> None:
        self._reference.send(DELIMITER, _course_request(request, clock, timestamp))

    def to_external_peer(self, address: str, number: int, request: Request, clock: int, timestamp: float) -> None:
        """Send a request to a server, even if the server does not belong to this cluster."""
        self.strangers.send_request(address, number, _course_request(request, clock, timestamp))

    def to_member(self, address: str, number: int, request: Request, clock: int, timestamp: float) -> None:
        """Send a request to a server of this cluster."""
        self.members.send_request(address, number, _course_request(request, clock, timestamp))

    def publish(self, topic: bytes, body: bytes) -> None:
        self._publisher.send(topic, body)

    def reply(self, route: Route, body: bytes) -> None:
        if self._dialect:
            body = self._dialect.write_reply(body)
        if route[0] == _FOREIGN and self._foreign:
            self._foreign.send(*route[1:], body)
        elif route[0] == _DOOR and self._door:
            self._worker.send(self._door, (*route[1:], body))
        else:
            self._worker.send(self._router, (*route, body))

    def connect_peer(self, replica: str, name: str, address: str) -> None:
        """Connect to a peer. For a voter, an address in `ServerAddresses.peers` takes precedence over `address`."""
        # Another server might have the name of a voter. That server must receive the reply that the name is taken.
        near = self._near.get(name, address) if replica in self.peers.get_voters() or not address else address
        if near:
            self.peers.connect(replica, name, near)

    def move(self, former: str, host: str) -> None:
        """Use `host` instead of `former` as the address of this computer."""
        for socket in (self._router, self._door) if self._door else (self._router,):
            bound = socket.get_string(zmq.LAST_ENDPOINT)
            if host_of(bound) == former:
                with suppress(zmq.ZMQError):  # the system may have closed it already
                    socket.unbind(bound)
                bind_with_retries(socket, with_host(bound, host))
                self._worker.mark_used(socket)
        if host_of(self.address) == former:
            self.address = with_host(self.address, host)

    def follow(self, host: str) -> None:
        """Use the broker, the proxy and the reference of another computer."""
        for link in filter(None, (self._broker, self._reference, self._publisher, self._announcements)):
            link.move(host)

    def close(self) -> None:
        """Close the connections to the peers. Call this before the other sockets are closed."""
        self.peers.close()

    def _asked(self, frames: list[bytes]) -> RoutedRequest:
        try:
            route, raw = split(frames)
        except UnframedError as error:
            return error.route, b""
        if len(raw) > FRAME_BYTES_CLIENT:  # a port for peers lets longer frames through
            return route, b""
        return route, self._dialect.read_request(raw) if self._dialect else raw

    def _connect(
        self, peer: str, address: str, kind: int = zmq.DEALER, *, key: ClusterKey | None = None
    ) -> Link | None:
        if not address:
            return None
        socket = self._worker.listen(connected_socket(self._context, kind, address, key=key), reports_sends=True)
        return self._worker.link(socket, peer, address)

    def _bound(self, addresses: Sequence[str]) -> tuple[Socket, Socket | None]:
        """Bind the addresses. Return the socket for peers and the socket for clients.

        If the cluster has no key, clients use the first socket too, and the second is None.
        """
        worker, context = self._worker, self._context
        if self._key is None:
            router = inner_socket(context, zmq.ROUTER, addresses, "--bind", None, guard=self._guard_shared)
            # A peer reconnects with the same routing id, perhaps before its old connection is closed here.
            router.router_handover = True
            return worker.listen(router, reports_sends=True), None
        router, door = bind_port_pair(context, addresses, "--bind", self._key, worker.guard)
        return worker.listen(router, reports_sends=True), worker.listen(door, reports_sends=True)

    def _guard_shared(self, socket: Socket, addresses: Sequence[str]) -> None:
        socket.sndhwm = ANSWERS_QUEUE  # only replies to clients leave through it
        self._worker.guard(socket, addresses)

    def _advertised(self, advertise: str) -> str:
        if not advertise.endswith(":*"):
            return advertise
        bound = (self._door or self._router).get_string(zmq.LAST_ENDPOINT)
        return f"{advertise.removesuffix('*')}{bound.rpartition(':')[2]}"


def reply_data(raw: bytes) -> dict[str, Any]:
    """Return the `data` of a reply, or an empty dict if the reply cannot be read."""
    try:
        return read_reply(raw)[1]
    except UndecodableError:
        return {}


def _inner(address: str, key: ClusterKey | None) -> str:
    try:
        return inner_address(address, key)
    except ValueError:
        raise AddressError(NO_PEER_PORT, "--reference", address=address, step=PEER_PORT_STEP) from None


def _course_request(request: Request, clock: int, timestamp: float) -> bytes:
    """Return an encoded request for an external program, without the fields that are None."""
    values = {name: getattr(request, name) for name in request.__struct_fields__}
    fields = {name: value for name, value in values.items() if value is not None}
    # Some external references expect this name.
    if "address" in fields:
        fields["addr"] = fields["address"]
    return write_request(str(request.__struct_config__.tag), fields, clock, timestamp)
