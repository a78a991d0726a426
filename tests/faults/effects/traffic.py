"""Follows numbered messages through a cluster with plain sockets, and says what happens to them."""

import itertools
import re
import time
from collections import Counter
from typing import NamedTuple

import msgpack
import zmq

from tests.support.plain import Context

DELAY_SECONDS = 0.3
"""The delay that the table injects. A message that is faster was not delayed."""
LOST_SECONDS = 0.5
"""A message that has not arrived after this time counts as lost."""
POLL_MS = 50
JOURNAL_MS = 10_000
POLLS_PER_READING = 8
"""Reading the journal is expensive, so this many polls pass between two readings."""
USER = "observer"
CHANNEL = "effects"

_numbers = itertools.count(1)


class Arrival(NamedTuple):
    """`delay`: the seconds since the message was sent."""

    message_id: str
    delay: float


def course_request(service: str, **data: object) -> bytes:
    return msgpack.packb({"service": service, "data": {"timestamp": time.time(), "clock": 1, **data}})


def connected(context: Context, socket_type: int, address: str) -> zmq.Socket:
    socket = context.socket(socket_type)
    socket.linger = 0
    socket.connect(address)
    return socket


class Traffic:
    """The messages on one route since the last `reset`. Each question sends or collects some more."""

    def __init__(self, *sockets: zmq.Socket) -> None:
        self._sockets = sockets
        self.reset()

    def reset(self) -> None:
        self.started_at = time.time()
        self.sent_at: dict[str, float] = {}
        self.arrivals: list[Arrival] = []

    def close(self) -> None:
        for socket in self._sockets:
            socket.close()

    def poll(self) -> None:
        raise NotImplementedError

    def is_normal(self) -> bool:
        """Whether the latest two messages arrived once, in order, and without a delay."""
        self.poll()
        if len(self.arrivals) < 2:
            return False
        earlier, later = self.arrivals[-2:]
        is_in_order = self.sent_at[earlier.message_id] < self.sent_at[later.message_id]
        return is_in_order and max(earlier.delay, later.delay) < DELAY_SECONDS

    def is_lost(self) -> bool:
        self.poll()
        is_overdue = any(time.time() - sent_at > LOST_SECONDS for sent_at in self.sent_at.values())
        return is_overdue and not self.arrivals

    def is_late(self) -> bool:
        self.poll()
        return bool(self.arrivals) and all(arrival.delay >= 0.9 * DELAY_SECONDS for arrival in self.arrivals)

    def is_duplicated(self) -> bool:
        self.poll()
        return set(Counter(arrival.message_id for arrival in self.arrivals).values()) == {2}

    def is_reordered(self) -> bool:
        self.poll()
        send_times = [self.sent_at[arrival.message_id] for arrival in self.arrivals]
        return send_times != sorted(send_times)

    def _new_message_id(self) -> str:
        message_id = f"#{next(_numbers)}#"
        self.sent_at[message_id] = time.time()
        return message_id

    def _on_arrival(self, message_id: str, arrived_at: float) -> None:
        if message_id in self.sent_at:
            self.arrivals.append(Arrival(message_id, arrived_at - self.sent_at[message_id]))

    def _receive_from(self, socket: zmq.Socket) -> None:
        deadline = time.monotonic() + POLL_MS / 1000
        while socket.poll(max(0, int(1000 * (deadline - time.monotonic())))):
            if match := re.search(rb"#\d+#", b" ".join(socket.recv_multipart())):
                self._on_arrival(match[0].decode(), time.time())


class Requests(Traffic):
    """Requests to one address. A request has arrived when its reply is back."""

    def __init__(self, context: Context, address: str, service: str) -> None:
        self._dealer = connected(context, zmq.DEALER, address)
        self._service = service
        super().__init__(self._dealer)

    def poll(self) -> None:
        # The frames before the empty one return with the reply.
        self._dealer.send_multipart([self._new_message_id().encode(), b"", course_request(self._service)])
        self._receive_from(self._dealer)


class Publications(Traffic):
    """Messages that are written at a server, and reach a subscriber of the proxy."""

    def __init__(self, context: Context, server: str, publisher: str) -> None:
        self._writer = connected(context, zmq.DEALER, server)
        self._subscriber = connected(context, zmq.SUB, publisher)
        self._subscriber.subscribe(CHANNEL)
        super().__init__(self._writer, self._subscriber)

    def poll(self) -> None:
        request = course_request("publish", user=USER, channel=CHANNEL, message=self._new_message_id())
        self._writer.send_multipart([b"", request])
        self._receive_from(self._subscriber)


class PlainTexts(Traffic):
    """Texts that are published at the proxy, and reach a subscriber of a view. A view would drop the second copy of a
    stored message."""

    def __init__(self, context: Context, proxy: str, view: str) -> None:
        self._publisher = connected(context, zmq.PUB, proxy)
        self._subscriber = connected(context, zmq.SUB, view)
        self._subscriber.subscribe(CHANNEL)
        super().__init__(self._publisher, self._subscriber)

    def poll(self) -> None:
        self._publisher.send_multipart([CHANNEL.encode(), self._new_message_id().encode()])
        self._receive_from(self._subscriber)


class InnerMessages(Traffic):
    """Messages between two roles, as both ends report them at the journal's public port.

    The protocol hides their duplicates and their order from every client, so nothing else shows them.
    """

    def __init__(self, context: Context, journal: str, broker: str, source: str, target: str) -> None:
        self._writer = connected(context, zmq.DEALER, broker)
        self._journal = connected(context, zmq.DEALER, journal)
        self._source = source
        self._target = target
        super().__init__(self._journal, self._writer)

    def poll(self) -> None:
        for _poll in range(POLLS_PER_READING):
            if self._source == "broker":  # the other roles send heartbeats
                self._writer.send_multipart([b"", course_request("login", user=USER)])
            self._receive_from(self._writer)
        request = {"command": "events", "count": 2000, "traffic": True, "since": self.started_at}
        self._journal.send_multipart([b"", msgpack.packb(request)])
        assert self._journal.poll(JOURNAL_MS), "the journal does not answer"
        events = msgpack.unpackb(self._journal.recv_multipart()[-1])["events"]
        sent = [event for event in events if event["event"] == "sent" and event["peer"] == self._target]
        others_ids = {_id_of(event) for event in sent if event["lane"] != self._source}
        self.sent_at = {_id_of(event): event["time"] for event in sent if _id_of(event) not in others_ids}
        self.arrivals = []
        for event in events:
            if (event["event"], event["lane"]) == ("received", self._target):
                self._on_arrival(_id_of(event), event["time"])


def _id_of(event: dict) -> str:
    """A request for the reference's list has no id. Its Lamport timestamp may match another server's request."""
    return event.get("message") or f"{event['kind']} {event.get('stamp')}"
