"""Collects all messages and other effects of a server, and gives each message its Lamport value.

A message that depends on a change waits until that change is on disk (replication.md D1).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import msgspec

from coreto.core.application_clock import ApplicationClock
from coreto.core.effects import (
    AskReference,
    AskServer,
    Connect,
    Effect,
    EffectMaker,
    Persist,
    Publish,
    ReplyTo,
    Report,
    Route,
    SendBroker,
    SendPeer,
    make_effects,
)
from coreto.core.framing import in_frames
from coreto.core.interfaces import Value
from coreto.core.lamport import Lamport
from coreto.journal.events import Event
from coreto.wire.broker_messages import AnswerItem, Answers, BackendMessage
from coreto.wire.envelope import write
from coreto.wire.message_ids import peer_message_id
from coreto.wire.peer import ForwardReply, Join, PeerMessage, RepairRequest
from coreto.wire.publication import Publication, write_announcement, write_publication
from coreto.wire.services import Incoming, Request

PEER_NAMES_MAX = 1024
"""Maximum names that are remembered; far more than any real cluster has."""
_FOR_ANY_REPLICA = (Join, RepairRequest)
"""Messages whose sender does not know which replica runs at the address."""


class BrokerOrigin(msgspec.Struct, frozen=True):
    """The origin of a request that came from the broker. `broker` identifies one run of the broker."""

    broker: str
    number: int
    copy: int


class PeerOrigin(msgspec.Struct, frozen=True):
    """The origin of a request that a follower forwarded."""

    peer: str
    number: int


class DirectOrigin(msgspec.Struct, frozen=True):
    """The origin of a request that arrived on our own port."""

    route: Route
    trusted: bool = True
    """Whether the sender has the cluster key, or none is needed."""


Origin = BrokerOrigin | PeerOrigin | DirectOrigin


_Answer = tuple[BrokerOrigin, Incoming, dict[str, Any] | bytes, str, int]


class ServerIdentity(msgspec.Struct, frozen=True):
    """The identity of a server. `incarnation` counts the starts of the server."""

    name: str
    replica: str
    cluster: str
    incarnation: int


class Outbox:
    """Collects the messages, disk writes and other effects of a server. `take` returns them in order."""

    def __init__(self, identity: ServerIdentity, lamport: Lamport, clock: ApplicationClock) -> None:
        self._identity = identity
        self._lamport = lamport
        self._clock = clock
        self._now: list[EffectMaker | Effect] = []
        self._later: list[EffectMaker] = []
        self._held: deque[tuple[int, list[EffectMaker]]] = deque()
        self._answers: dict[str, list[_Answer]] = {}
        self._meta: dict[str, Value] = {}
        self._number = 0
        self._done = 0
        self.peer_names: dict[str, str] = {}
        """The name of each server that we have connected to, by replica id."""
        self.cause: PeerMessage | None = None
        """The message that is being handled: the cause of all events reported meanwhile."""
        self.list_endpoints: Callable[[], dict[str, object]] = dict
        """Returns what to add to a reply for a client that asks for the servers."""

    # Effects that do not wait for the disk.

    def send(self, to: str, message: PeerMessage) -> None:
        self._now.append(partial(self._stamp, to, message))

    def send_broker(self, message: BackendMessage) -> None:
        self._now.append(
            lambda now: SendBroker(
                msgspec.structs.replace(message, clock=self._lamport.send(), timestamp=self._clock.read(now))
            )
        )

    def answer(
        self, origin: Origin, incoming: Incoming, data: dict[str, Any] | bytes, code: str = "ok", index: int = 0
    ) -> None:
        """Answer a request with `data`. If `data` is bytes, it is a complete reply from another server, and is sent
        unchanged."""
        if incoming.wants_entrances and isinstance(data, dict):
            data = data | self.list_endpoints()
        if isinstance(origin, BrokerOrigin):
            self._answers.setdefault(origin.broker, []).append((origin, incoming, data, code, index))
        elif isinstance(origin, DirectOrigin):
            self._now.append(lambda now: ReplyTo(origin.route, self._write(incoming, data, self._clock.read(now))))
        else:
            self._now.append(lambda now: self._result(origin, incoming, data, code, index, now))

    def publish(self, item: Publication) -> None:
        """Publish a message, with the Lamport value and time of its log entry."""
        self._lamport.send()
        self._now.append(lambda _now: Publish(*write_publication(item)))

    def announce(self, name: str, rank: int, epoch: int) -> None:
        """Announce a coordinator on the topic `servers`."""
        cluster = self._identity.cluster
        self._now.append(
            lambda now: Publish(
                *write_announcement(name, rank, epoch, self._lamport.send(), self._clock.read(now), cluster)
            )
        )

    def ask_reference(self, request: Request) -> None:
        self._now.append(lambda now: AskReference(request, self._lamport.send(), self._clock.read(now)))

    def ask_server(self, address: str, number: int, request: Request) -> None:
        """Send a request of the course protocol to an external server."""
        self._now.append(lambda now: AskServer(address, number, request, self._lamport.send(), self._clock.read(now)))

    def report(self, event: Event) -> None:
        cause = peer_message_id(self.cause) if self.cause is not None else ""
        self._now.append(Report(msgspec.structs.replace(event, cause=cause)))

    def emit(self, effect: Effect) -> None:
        """Add an effect that needs no Lamport value, such as a new connection."""
        if isinstance(effect, Connect) and effect.name and len(self.peer_names) < PEER_NAMES_MAX:
            self.peer_names[effect.replica] = effect.name
        self._now.append(effect)

    # Effects that wait for the disk.

    def send_after_persist(self, to: str, message: PeerMessage) -> None:
        """Send a message when all changes made so far are on disk."""
        self._later.append(partial(self._stamp, to, message))

    def set_persistent(self, key: str, value: Value) -> None:
        """Store a value of the server's persistent state with the next disk write."""
        self._meta[key] = value

    @property
    def next_write_number(self) -> int:
        """The number of the next disk write."""
        return self._number + 1

    @property
    def awaits_disk(self) -> bool:
        """Whether a message waits for the next disk write."""
        return bool(self._later)

    @property
    def has_persistent_values(self) -> bool:
        """Whether `remember` has stored a value for the next disk write."""
        return bool(self._meta)

    def persist(self, persist: Persist) -> None:
        """Add the next disk write to the effects, including the values from `remember`."""
        assert persist.number == self.next_write_number, persist.number
        self._number = persist.number
        meta = tuple(self._meta.items())
        self._meta = {}
        self._now.append(msgspec.structs.replace(persist, meta=persist.meta + meta))

    def flush_answers(self) -> None:
        for broker, answers in self._answers.items():
            self._now.append(self._make_answers(broker, answers))
        self._answers = {}

    def end_iteration(self, *, has_unwritten_changes: bool) -> None:
        """End a loop iteration. The waiting messages are sent when all changes are on disk.

        `has_unwritten_changes`: whether some changes are not part of a disk write yet.
        """
        self.flush_answers()
        if not self._later or has_unwritten_changes:
            return
        if self._number > self._done:
            self._held.append((self._number, self._later))
        else:
            self._now.extend(self._later)
        self._later = []

    def persisted(self, number: int) -> None:
        """Send the messages that waited for disk write `number`."""
        self._done = number
        while self._held and self._held[0][0] <= number:
            self._now.extend(self._held.popleft()[1])

    @property
    def is_empty(self) -> bool:
        """Whether `take` would return nothing."""
        return not self._now

    def take(self, now: float) -> Iterator[Effect]:
        """Remove all effects, and yield them in order. Each message gets its Lamport value when it is yielded."""
        leaving, self._now = self._now, []
        return make_effects(leaving, now)

    # Stamps.

    def _stamp(self, to: str, message: PeerMessage, now: float) -> Effect:
        who = self._identity
        stamped = msgspec.structs.replace(
            message,
            cluster=who.cluster,
            sender=who.replica,
            receiver="" if isinstance(message, _FOR_ANY_REPLICA) else to,
            incarnation=who.incarnation,
            clock=self._lamport.send(),
            timestamp=self._clock.read(now),
        )
        return SendPeer(to, stamped)

    def _result(
        self, origin: PeerOrigin, incoming: Incoming, data: dict[str, Any] | bytes, code: str, index: int, now: float
    ) -> Effect:
        body = self._write(incoming, data, self._clock.read(now))
        return self._stamp(origin.peer, ForwardReply(number=origin.number, code=code, index=index, body=body), now)

    def _write(self, incoming: Incoming, data: dict[str, Any] | bytes, time: float) -> bytes:
        if isinstance(data, bytes):
            return data
        return write(incoming.shape, incoming.service, data, self._lamport.send(), time)

    def _make_answers(self, broker: str, answers: list[_Answer]) -> EffectMaker:
        def frames(now: float) -> Iterator[Effect]:
            time = self._clock.read(now)
            items = [
                AnswerItem(origin.number, code, index, self._write(incoming, data, time), origin.copy)
                for origin, incoming, data, code, index in answers
            ]
            for part in in_frames(items, lambda item: len(item.body)):
                clock = self._lamport.send()
                yield SendBroker(Answers(broker=broker, items=tuple(part), clock=clock, timestamp=time))

        return frames
