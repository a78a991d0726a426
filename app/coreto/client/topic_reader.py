"""Drives an `Inbox` for one topic, in the thread that waits for its messages (replication.md §8).

Messages come only from the history. The proxy merely says when to ask, so its publications may be dropped freely.
"""

from __future__ import annotations

import math
import time
from collections import deque
from contextlib import suppress

import msgspec
import zmq

from coreto.client.connections import Connection, ConnectionConfig
from coreto.client.directory import log_warning
from coreto.client.errors import RefusedError
from coreto.client.name_codes import Codes
from coreto.client.refusals import read_page, refusal_of
from coreto.client.session_driver import SessionDriver
from coreto.core.client.inbox import FETCH_PACE, Fetch, Inbox
from coreto.core.client.session import RequestResult, Session
from coreto.core.lamport import Lamport
from coreto.core.settings import Settings
from coreto.net.own_address import host_of, is_loopback, with_host
from coreto.net.security import is_open
from coreto.net.sockets import AddressError, Context, receive_all
from coreto.texts import _
from coreto.wire.codec import UndecodableError
from coreto.wire.publication import Publication, read_publication, topic_and_body

HINTS_MAX = 256
"""Maximum publications that wait in this process while nobody reads."""
TAIL_POLL = 1.0
"""Seconds without a publication until the history is requested anyway, because the proxy may hang."""
LOCAL_PACE = 0.005
"""Seconds between two fetches from a cluster that only this computer reaches. It has no rate limit by default."""
_PROXY_EVENTS = zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_DISCONNECTED


class Cursor(msgspec.Struct):
    """How far a subscription has come. A new `TopicReader` goes on from here."""

    topic: str
    direct: bool
    last: int
    """The seq of the latest message that was added to `unread`."""
    created: int
    """The id of the channel."""
    index: int
    """The greatest log index in a reply. A server that is further behind may not know the channel yet."""
    cluster: str
    unread: deque[Publication] = msgspec.field(default_factory=deque)
    """At most one page."""
    outage: str = ""
    """A sentence while the cluster does not answer."""


class TopicReader:
    """Has at most one request under way. So a slow reader holds two pages, and a slow link is not flooded."""

    def __init__(
        self,
        context: Context,
        cursor: Cursor,
        config: ConnectionConfig,
        settings: Settings,
        lamport: Lamport,
        codes: Codes,
    ) -> None:
        self._context = context
        self._cursor = cursor
        self._config = config
        self._codes = codes
        self._session = Session(str, settings, config.directory.round_trips)
        self._driver = SessionDriver(context, config, settings, lamport, self._session)
        known = config.directory.latest
        is_local = known is not None and "broker" not in known.roles and not is_open(config.broker)
        polling = msgspec.structs.replace(settings, tail_poll=min(settings.tail_poll, TAIL_POLL))
        self._inbox = Inbox(polling, LOCAL_PACE if is_local else FETCH_PACE)
        self._asked: tuple[Fetch, str] | None = None
        """The fetch that is under way, and the name's code that it carries."""
        self._proxy: Connection | None = None
        self._subscribed: tuple[str, str] | None = None
        """The address and the topic for which `_proxy` was opened."""
        self._follow(time.monotonic())

    def read(self, until: float) -> None:
        """Add new messages to the cursor, or else wait a moment, at most `until`."""
        if self._cursor.unread:  # another thread was faster
            return
        now = time.monotonic()
        self._driver.connections.open(now)
        self._read_proxy(now)
        results = self._driver.turn(now)
        self._check_cluster()
        for ended in results:
            self._on_result(ended, now)
        self._fetch_if_due(now)  # the servers prepare the next page while the caller reads this one
        if not self._cursor.unread:
            due = math.inf if self._asked else self._inbox.deadline()
            self._driver.wait(min(until, due), (self._proxy.socket, self._proxy.monitor) if self._proxy else ())

    def close(self) -> None:
        self._driver.close()
        self._close_proxy()

    # The history.

    def _follow(self, now: float) -> None:
        cursor = self._cursor
        self._inbox.follow(cursor.topic, direct=cursor.direct, now=now, after=cursor.last, created=cursor.created)

    def _fetch_if_due(self, now: float) -> None:
        self._inbox.tick(now)
        if (fetches := self._inbox.fetches()) and self._asked is None:
            fetch = fetches[-1]
            self._asked = fetch, self._codes.of(fetch.topic)
            query = fetch.query() | {"min_index": self._cursor.index}
            self._session.submit("history", self._codes.added_to("history", query), now)
            self._driver.send(now)

    def _on_result(self, ended: RequestResult, now: float) -> None:
        assert self._asked is not None
        (fetch, code), self._asked = self._asked, None
        if ended.code == "ok":
            self._on_page(fetch, ended, now)
        elif ended.code in ("refused", "bad_request"):
            self._follow(now)
            if code == self._codes.of(fetch.topic):  # if not, the client has learnt the code since
                raise refusal_of(ended.code, ended.data)
        elif not self._cursor.outage:
            self._cursor.outage = _(
                "The cluster at {address} is not serving requests. The subscription to {topic} goes on when it does.",
                address=self._config.broker,
                topic=fetch.topic,
            )
            log_warning(self._cursor.outage)

    def _on_page(self, fetch: Fetch, ended: RequestResult, now: float) -> None:
        cursor = self._cursor
        page = read_page(self._config.broker, fetch, ended.data)
        cursor.index, cursor.outage = max(cursor.index, page.index), ""
        if page.is_removed or page.created != cursor.created:
            self._follow(now)  # so the next call is refused at once too
            raise RefusedError(_("The channel {name} was deleted.", name=cursor.topic), "refused", "channel_removed")
        self._inbox.on_history(fetch, page, now)
        (cursor.topic,) = self._inbox.names()
        if messages := [item for item in self._inbox.take() if isinstance(item, Publication)]:
            # Ctrl-C strikes at a call, so there is none between these two changes.
            cursor.unread += messages
            cursor.last = messages[-1].seq

    def _check_cluster(self) -> None:
        known = self._config.directory.latest
        if known is not None and self._cursor.cluster not in ("", known.cluster):
            sentence = _(
                "Another cluster answers at {address} now, and its messages have other numbers: subscribe again.",
                address=self._config.broker,
            )
            raise RefusedError(sentence, "refused", "other_cluster")

    # The proxy.

    def _read_proxy(self, now: float) -> None:
        if (wanted := (self._proxy_address(), self._cursor.topic)) != self._subscribed:
            self._open_proxy(*wanted, now)
        if self._proxy is None:
            return
        for event in self._proxy.events():
            self._inbox.on_proxy(now, is_up=event != zmq.EVENT_DISCONNECTED)
        hints = receive_all(self._proxy.socket, HINTS_MAX)
        for frames in reversed(hints):  # the latest one stands for all
            with suppress(UndecodableError):
                hint = read_publication(*topic_and_body(frames))
                if hint.topic == self._cursor.topic and (hint.seq or hint.change):
                    self._inbox.on_publication(hint, now)
                    break
        if len(hints) == HINTS_MAX:  # the proxy may hold many more old ones, and drops them with the connection
            self._open_proxy(*wanted, now)

    def _proxy_address(self) -> str:
        """Return the proxy that the servers name, or an empty string."""
        known, broker = self._config.directory.latest, self._config.broker
        address = known.roles.get("proxy", "") if known else ""
        if address.partition(":")[0] != broker.partition(":")[0]:
            return ""
        return with_host(address, host_of(broker)) if is_open(broker) and is_loopback(host_of(address)) else address

    def _open_proxy(self, address: str, topic: str, now: float) -> None:
        self._close_proxy()
        self._subscribed = address, topic
        self._inbox.on_proxy(now, is_up=False)
        if address:
            with suppress(AddressError):  # like a proxy that does not answer
                self._proxy = Connection(self._context, zmq.SUB, address, _PROXY_EVENTS)
                self._proxy.socket.rcvhwm = HINTS_MAX
                self._proxy.socket.subscribe(topic)

    def _close_proxy(self) -> None:
        if self._proxy is not None:
            self._proxy.close()
        self._proxy = None
