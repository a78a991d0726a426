"""Records the messages of the broker and the servers as `Sent` and `Received` events (docs/design/journal.md).

The driver of a role, real or simulated, calls a method here for each message that comes in (`from_…`) or goes out
(`to_…`). Both ends compute the same message id (see `wire.message_ids`), which a diagram uses to draw the arrow between
them. The id is empty if the other end records nothing, as is the case for clients. A *stamp* is the Lamport timestamp
in a message.

Heartbeats are left out, except during the recorder's `HeartbeatWindow`. The broker's `Echo` and `Overdue` are never
recorded.
"""

from collections.abc import Sequence
from typing import Any

from coreto.core.effects import AppendStream, AskReference, Connect, Effect, Publish, ReplyTo, Route, SendBroker
from coreto.core.server.node import Node
from coreto.journal.recorder import Recorder
from coreto.journal.traffic_events import CLIENTS, STREAM, Item, Received, Sent
from coreto.wire.broker_messages import Answers, BackendMessage, Echo, Overdue, Ready, RegisterSession, Work
from coreto.wire.envelope import is_failure, read_reply
from coreto.wire.log import Batch, Epoch
from coreto.wire.message_head import stamp_of
from coreto.wire.message_ids import other_message_id, peer_message_id, server_message_id
from coreto.wire.peer import (
    Append,
    AppendAccepted,
    AppendRejected,
    Entries,
    Fetch,
    ForwardReply,
    HandoverRequest,
    Hello,
    Join,
    PeerMessage,
    Ping,
    Pong,
    Prepare,
    Promise,
    RepairRequest,
    StaleEpoch,
    StillFollowing,
    TimeoutNow,
)
from coreto.wire.publication import SERVERS_TOPIC, Announcement, read_announcement
from coreto.wire.request_readers import read_index
from coreto.wire.services import WRITES, Heartbeat, ListServers, Request
from coreto.wire.timestamps import as_clock

LINKS_MAX = 256
"""Maximum connections of the broker whose servers are remembered."""
NAMES_MAX = 256
"""Maximum servers whose names are remembered."""
_SERVERS_TOPIC = SERVERS_TOPIC.encode()


class _Traffic:
    def __init__(self, role: str, recorder: Recorder) -> None:
        self._role = role
        self._recorder = recorder
        self._heartbeats = recorder.heartbeats

    def _sent(self, peer: str, kind: str, message: str, stamp: int = 0, **fields: Any) -> None:  # noqa: ANN401
        self._recorder.note(Sent(role=self._role, peer=peer, kind=kind, message=message, stamp=stamp, **fields))


class BrokerTraffic(_Traffic):
    """Records the messages that the broker sends and receives."""

    def __init__(self, name: str, recorder: Recorder) -> None:
        """`name` identifies this run of the broker."""
        self._name = name
        super().__init__("broker", recorder)
        self._links: dict[bytes, Ready] = {}
        """The latest heartbeat on each connection, oldest first. Only heartbeats say which server is at its end."""
        self._requests: list[Item] = []
        self._replies: list[Item] = []
        """The clients' requests and replies of this loop iteration. Each list becomes a single event."""

    def from_client(self, route: Route, raw: bytes) -> None:
        self._requests.append(_item(route, raw))

    def to_client(self, route: Route, body: bytes) -> None:
        self._replies.append(_item(route, body))

    def from_server(self, link: bytes, message: BackendMessage) -> None:
        if isinstance(message, Ready):
            self._links.pop(link, None)
            self._links[link] = message
            if len(self._links) > LINKS_MAX:
                del self._links[next(iter(self._links))]
            if not self._heartbeats.records_received:
                return
        server = self._links.get(link)
        if server is not None:
            message_id = server_message_id(server.replica, server.incarnation, message.clock)
            self._received(server.name, _kind_of(message), message_id, stamp=message.clock, count=count_of(message))

    def to_server(self, link: bytes, message: BackendMessage) -> None:
        if isinstance(message, Echo | Overdue):
            return
        server = self._links.get(link)
        message_id = other_message_id(self._name, message.clock)
        self._sent(
            server.name if server else "",
            _kind_of(message),
            message_id,
            stamp=message.clock,
            items=items_of(message),
            count=count_of(message),
        )

    def report_requests(self) -> None:
        """Report the requests received in this loop iteration. Call this after all input has been read."""
        if self._requests:
            self._received(CLIENTS, "requests", "", items=tuple(self._requests), count=len(self._requests))
            self._requests = []

    def report_replies(self) -> None:
        """Report the replies sent in this loop iteration. Call this at the end of the iteration."""
        if self._replies:
            self._sent(CLIENTS, "replies", "", items=tuple(self._replies), count=len(self._replies))
            self._replies = []

    def _received(self, peer: str, kind: str, message: str, stamp: int = 0, **fields: Any) -> None:  # noqa: ANN401
        self._recorder.note(Received(role="broker", peer=peer, kind=kind, message=message, stamp=stamp, **fields))


class ServerTraffic(_Traffic):
    """Records the messages that a server sends and receives."""

    def __init__(self, node: Node, recorder: Recorder) -> None:
        self._node = node
        self._identity = node.identity
        super().__init__("server", recorder)
        self._published = 0
        self._names: dict[str, str] = {}
        """The names that servers have sent, by replica id."""
        self._latest_ack: dict[tuple[str, str], tuple[Epoch, int]] = {}
        """What the latest ack has confirmed, by the replica ids of its sender and its receiver."""
        # Let the node also report its applied entries, its log and its timers.
        node.replica.reports.is_detailed = True

    # Input; called after the node has handled the message.

    def from_peer(self, message: PeerMessage, *, was_handled: bool) -> None:
        """Record a message from a server. `was_handled`: False if the node ignored the message."""
        if was_handled and isinstance(message, Hello | Join):
            self.remember_name(message.sender, message.name)
        if self._is_heartbeat(message, self._identity.replica) and not self._heartbeats.records_received:
            return
        epoch, first, last = entries_of(message)
        self._received(
            self._name_of(message.sender),
            _kind_of(message),
            peer_message_id(message),
            message.clock,
            epoch=epoch,
            first=first,
            last=last,
            ignored=not was_handled,
        )

    def from_broker(self, message: BackendMessage) -> None:
        if isinstance(message, Echo | Overdue):
            return
        # The message id begins with the id of the broker's run, which these two messages carry.
        match message:
            case Work(broker=broker) | RegisterSession(nonce=broker):
                pass
            case _:
                broker = ""
        message_id = other_message_id(broker, message.clock)
        self._received("broker", _kind_of(message), message_id, message.clock, count=count_of(message))

    def from_reference(self, data: dict[str, Any]) -> None:
        if not self._heartbeats.records_received:
            return
        stamp = as_clock(data.get("clock")) or 0
        self._received("reference", "answer", other_message_id("reference", stamp), stamp)

    def from_stream(self, batches: Sequence[Batch]) -> None:
        """Record the entries of a message that this server has read from the NATS stream."""
        if batches:
            first = batches[0].first
            newest = batches[-1]
            self._received(
                STREAM, "append", "", newest.last_lamport, epoch=newest.epoch.counter, first=first, last=newest.last
            )

    def from_direct_client(self, raw: bytes) -> None:
        """Record a request that did not come through the cluster's broker."""
        service, stamp = stamp_of(raw)
        self._received(CLIENTS, service, "", stamp)

    def announced(self, announcement: Announcement) -> None:
        """Record a received message that announces the coordinator."""
        message_id = _announcement_id(announcement)
        self._received(announcement.coordinator, "announcement", message_id, announcement.clock)

    def remember_name(self, replica: str, name: str) -> None:
        """Remember the name of a server."""
        if name:
            self._names[replica] = name
            if len(self._names) > NAMES_MAX:
                del self._names[next(iter(self._names))]

    # Output.

    def performed(self, effect: Effect) -> None:
        """Record an effect before the driver performs it. Messages to servers go through `to_peer`, with their size."""
        if type(effect) is Publish:  # several times as fast as `match`
            self.published(effect)
        elif type(effect) is SendBroker:
            self.to_broker(effect.message)
        elif type(effect) is ReplyTo:
            self.to_direct_client(effect.body)
        elif type(effect) is AskReference:
            self.to_reference(effect.request, effect.clock)
        elif type(effect) is AppendStream:
            self.to_stream(effect)
        elif type(effect) is Connect:
            self.remember_name(effect.replica, effect.name)

    def to_peer(self, replica: str, message: PeerMessage, size: int) -> None:
        """Record a message to a server, and its size in bytes."""
        if self._is_heartbeat(message, replica) and not self._heartbeats.records_sent:
            return
        epoch, first, last = entries_of(message)
        self._sent(
            self._name_of(replica),
            _kind_of(message),
            peer_message_id(message),
            message.clock,
            epoch=epoch,
            first=first,
            last=last,
            size=size,
        )

    def to_stream(self, effect: AppendStream) -> None:
        """Record entries that this server appends to the NATS stream."""
        first = effect.batches[0].first
        newest = effect.batches[-1]
        self._sent(STREAM, "append", "", newest.last_lamport, epoch=newest.epoch.counter, first=first, last=newest.last)

    def to_broker(self, message: BackendMessage) -> None:
        if isinstance(message, Ready) and not self._heartbeats.records_sent:
            return
        message_id = server_message_id(self._identity.replica, self._identity.incarnation, message.clock)
        self._sent(
            "broker",
            _kind_of(message),
            message_id,
            message.clock,
            items=items_of(message),
            count=count_of(message),
            last=highest_acknowledged_index(message),
        )

    def to_reference(self, request: Request, stamp: int) -> None:
        """Record a request to the reference."""
        if isinstance(request, Heartbeat | ListServers) and not self._heartbeats.records_sent:
            return
        # The reference can compute the same id only if the request names its sender.
        message_id = other_message_id(self._identity.name, stamp) if getattr(request, "user", "") else ""
        self._sent("reference", str(request.__struct_config__.tag), message_id, stamp)

    def to_direct_client(self, body: bytes) -> None:
        """Record a reply to a request that did not come through the cluster's broker."""
        service, stamp = stamp_of(body)
        data = read_reply(body)[1] if service in WRITES else {}
        self._sent(CLIENTS, service, "", stamp, last=0 if is_failure(data) else read_index(data.get("index")))

    def published(self, effect: Publish) -> None:
        """Count a publication; `report_publications` reports the total. A message that announces the coordinator is
        recorded immediately."""
        announcement = read_announcement([effect.topic, effect.body]) if effect.topic == _SERVERS_TOPIC else None
        if announcement is None:
            self._published += 1
        else:
            self._sent("proxy", "announcement", _announcement_id(announcement), announcement.clock)

    def report_publications(self) -> None:
        """Report the number of publications in this loop iteration. Call this at the end of the iteration."""
        if self._published:
            self._sent("proxy", "publication", message="", count=self._published)
            self._published = 0

    def _is_heartbeat(self, message: PeerMessage, receiver: str) -> bool:
        """Whether a message is a mere sign of life, an append without entries, or an ack that confirms nothing new.
        Remember each ack, to compare it with the next."""
        if isinstance(message, Ping | Pong | StillFollowing):
            return True
        if not isinstance(message, AppendAccepted):
            return isinstance(message, Append) and not message.batches
        link = (message.sender, receiver)
        confirmed_position = (message.epoch, message.match)
        if self._latest_ack.get(link) == confirmed_position:
            return True
        if len(self._latest_ack) >= NAMES_MAX:
            self._latest_ack.clear()
        self._latest_ack[link] = confirmed_position
        return False

    def _name_of(self, replica: str) -> str:
        return self._names.get(replica) or self._node.log.name_of(replica)

    def _received(self, peer: str, kind: str, message: str, stamp: int = 0, **fields: Any) -> None:  # noqa: ANN401
        # Record the Lamport clock right after the receipt: the node has advanced it since, for the messages that it
        # sent in reply. With 0, the recorder fills in the current value.
        clock = 0 if fields.get("ignored") else self._node.lamport.value_at_last_receive
        self._recorder.note(
            Received(role="server", peer=peer, kind=kind, message=message, stamp=stamp, clock=clock, **fields)
        )


EntryRange = tuple[int, int, int]
"""Epoch, and the first and last log index in a message; 0 for none."""


def _kind_of(message: PeerMessage | BackendMessage) -> str:
    return str(message.__struct_config__.tag)


def entries_of(message: PeerMessage) -> EntryRange:
    """Return the epoch and the log indexes in a message between servers."""
    match message:
        case Append(epoch=epoch, batches=batches) | Entries(epoch=epoch, batches=batches):
            if not batches:
                return epoch.counter, 0, 0
            return epoch.counter, batches[0].first, batches[-1].last
        case AppendAccepted(epoch=epoch, match=last):
            return epoch.counter, 0, last
        case Promise(epoch=epoch, last=position) | HandoverRequest(epoch=epoch, last=position):
            return epoch.counter, 0, position.index
        case Prepare(epoch=epoch) | TimeoutNow(epoch=epoch) | StaleEpoch(promised=epoch):
            return epoch.counter, 0, 0
        case AppendRejected(epoch=epoch, hint=hint):
            return epoch.counter, 0, hint
        case Fetch(epoch=epoch, after=after, upto=upto):
            return epoch.counter, after + 1, upto
        case RepairRequest(after=after, upto=upto):
            return 0, after + 1, upto
        case ForwardReply(index=index):
            return 0, 0, index
        case _:
            return 0, 0, 0


def items_of(message: BackendMessage) -> tuple[Item, ...]:
    """Return the requests or replies in a message between broker and server."""
    match message:
        case Work(items=work):
            return tuple([Item(str(item.number), item.incoming.service) for item in work])
        case Answers(items=answers):
            return tuple([Item(str(item.number), item.code, 0, item.index) for item in answers])
        case _:
            return ()


def count_of(message: BackendMessage) -> int:
    """Return the number of requests or replies in a message between broker and server."""
    return len(message.items) if isinstance(message, Work | Answers) else 1


def highest_acknowledged_index(message: BackendMessage) -> int:
    """Return the highest log index of the writes that a message acknowledges, or 0 if there are none."""
    items = message.items if isinstance(message, Answers) else ()
    # Only writes have positive numbers.
    return max((item.index for item in items if item.number > 0 and item.code == "ok"), default=0)


def _item(route: Route, raw: bytes) -> Item:
    return Item(route[0].hex() if route else "", *stamp_of(raw))


def _announcement_id(announcement: Announcement) -> str:
    return f"{other_message_id(announcement.coordinator, announcement.clock)}.servers"
