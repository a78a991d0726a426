"""Fetches the messages of one `Subscription`. It has no thread: it runs in the thread or task that waits for a message.

Messages come only from `history` requests (*fetches*), which a `FetchPlan` chooses. PUB/SUB may lose publications, and
anybody can forge one. So a publication is only a *hint*: "fetch this topic now". Hints may be lost too, so all topics
are also fetched at regular intervals (the *tail poll*).

Nothing runs between two calls. So a caller whose timeout has expired first checks that it has missed nothing:

    0.0 s  The program stops reading, after fetch 7.
    3.0 s  Somebody's message is stored.
    5.0 s  The program calls `receive(timeout=0)`. No fetch has left since then, so fetch 8 is sent, and its reply
           brings the message.
    5.4 s  Without a reply, the call would time out here (`REPLY_GRACE`).
"""

from __future__ import annotations

import math
import time
import weakref
from collections import defaultdict, deque
from contextlib import suppress
from enum import Enum, auto
from random import SystemRandom
from typing import Any, NamedTuple

from coreto.client.connections import ConnectionConfig
from coreto.client.directory import log_warning
from coreto.client.errors import ProtocolError, RefusedError
from coreto.client.fetch_plan import Call, FetchPlan, PlannedFetch, SubscriptionState
from coreto.client.name_codes import Codes
from coreto.client.proxy_connection import ProxyConnection
from coreto.client.refusals import channel_removed, read_other_pages, read_page, refusal_of
from coreto.client.session_driver import SessionDriver
from coreto.client.topic_reader import TopicReader
from coreto.client.unreadable import unreadable_reply
from coreto.core.client.inbox import POLL_INTERVAL, PROXY_RECONNECT_SECONDS
from coreto.core.client.session import RequestResult, Session
from coreto.core.lamport import Lamport
from coreto.core.settings import Settings
from coreto.net.own_address import host_of, is_loopback, with_host
from coreto.net.security import is_network_address
from coreto.net.sockets import Context, Frames, Socket
from coreto.texts import _
from coreto.wire.codec import UndecodableError
from coreto.wire.envelope import UnreadableReplyError
from coreto.wire.publication import read_publication, topic_and_body

HINTS_MAX = 256
"""Maximum publications that wait in this process while nobody reads."""
TAIL_POLL = 1.0
"""Seconds between two tail polls, while this process has few subscriptions. They also find messages if the proxy
hangs."""
TAIL_POLL_PER_FETCH = 0.1
"""With many subscriptions, the pause between tail polls is this many seconds for each fetch that one tail poll of the
whole process needs, but at most `Settings.tail_poll`."""
REPLY_GRACE = 0.4
"""Seconds for which a caller whose time is up still waits for a fetch, counted from when that was sent."""
ABSENCE_SECONDS = 1.0
"""After this many seconds without a turn, the program was *absent*: it was not reading, so nobody retried the fetches.
That time does not count as silence of the cluster."""

_open_plans: weakref.WeakSet[FetchPlan] = weakref.WeakSet()
"""The plans of all subscriptions in this process."""


class ReadOutcome(Enum):
    """What the caller of `SubscriptionDriver.read` does next."""

    GO_ON = auto()
    """Take an unread message if there is one, or else call `read` again."""
    TIME_OUT = auto()
    """Take an unread message if there is one, or else give up."""


class _PendingFetch(NamedTuple):
    fetch: PlannedFetch
    name_code: str
    """The code of the protected name that we knew when the fetch was sent; see `_on_result`."""


class SubscriptionDriver:
    """Adds messages to `state.unread`. Call `turn`, and wait on `sockets` until `deadline`; `read` does both."""

    def __init__(
        self,
        context: Context,
        state: SubscriptionState,
        config: ConnectionConfig,
        settings: Settings,
        lamport: Lamport,
        codes: Codes,
    ) -> None:
        self._state = state
        self._config = config
        self._codes = codes
        self._settings = settings
        self._session = Session(_no_request_id, settings, config.directory.round_trips, SystemRandom())
        self._session_driver = SessionDriver(context, config, settings, lamport, self._session)
        self._proxy = ProxyConnection(context, config.directory, HINTS_MAX)
        server_list = config.directory.latest
        # The servers name a broker only if other computers can reach the cluster. Then it limits our rate too.
        is_opened_to_network = server_list is not None and "broker" in server_list.roles
        self._plan = FetchPlan(state, is_local=not is_network_address(config.broker) and not is_opened_to_network)
        self._pending: dict[int, _PendingFetch] = {}
        """By the session's number of the request."""
        self._results: deque[RequestResult] = deque()
        self._silent_since = math.inf
        """Since when we have been waiting for a reply without getting one; infinity if the cluster owes us none."""
        self._last_turn_at = time.monotonic()
        self._lacks_hints_until = -math.inf
        """Hints may be missing up to this time, so tail polls come more often. It is infinity while the proxy is down.
        When the proxy returns, it is set `PROXY_RECONNECT_SECONDS` ahead: the servers may reconnect later than we."""
        for cursor in state.cursors:
            self._proxy.subscribe(cursor.topic)
        _open_plans.add(self._plan)

    @property
    def sockets(self) -> list[Socket]:
        return self._session_driver.connections.sockets + self._proxy.sockets

    def turn(self, now: float, poll: Call | None = None) -> None:
        """Read what has arrived, and send the fetches that are due, without waiting. `poll`: also fetch the topics that
        may lack messages from before this call."""
        was_absent = now > self._last_turn_at + ABSENCE_SECONDS
        if was_absent and self._silent_since != math.inf:
            self._silent_since = now
        self._last_turn_at = now
        self._session_driver.connections.open(now)
        self._read_hints(now)
        self._results += self._session_driver.turn(now)
        self._check_cluster()
        while self._results and not self._state.unread:  # an error must not overtake the messages of an earlier reply
            self._on_result(self._results.popleft(), now)
        # The servers prepare the next page while the caller reads this one.
        for fetch in self._plan.due_fetches(now, self._latest_tail_poll(), poll):
            self._send(fetch, now)

    def deadline(self) -> float:
        """Return when the next turn is due, unless a socket has a message earlier."""
        if self._results:
            return self._last_turn_at
        next_tail_poll = self._latest_tail_poll() + self._tail_poll_interval()
        return min(self._session_driver.deadline(), self._plan.deadline, next_tail_poll)

    def read(self, call: Call, timeout_at: float) -> ReadOutcome:
        """Take a turn, and wait a moment if it brings no message."""
        if self._state.unread:  # another thread was faster
            return ReadOutcome.GO_ON
        now = time.monotonic()
        if now < timeout_at:
            self.turn(now)
            wait_until = timeout_at
        else:  # the time is up, but the servers may have a message of which we have not heard
            self.turn(now, poll=call)
            wait_until = self._end_of_grace(timeout_at)
            if self.is_complete(call) or now >= wait_until:
                return ReadOutcome.TIME_OUT
        if not self._state.unread:
            self._session_driver.wait(min(wait_until, self.deadline()), self._proxy.sockets)
        return ReadOutcome.GO_ON

    def is_complete(self, call: Call) -> bool:
        """Whether every message has been fetched that had time to arrive before a call."""
        return self._plan.is_complete(call)

    def close(self) -> None:
        self._session_driver.close()
        self._proxy.close()

    def _end_of_grace(self, timeout_at: float) -> float:
        """Return until when a caller whose time was up at `timeout_at` still waits for the reply to a fetch.

        If the plan still holds that fetch back, `_silent_since` is infinite, and only `client_deadline` is a limit.
        """
        # `allowance` grows with the measured round trips, so a slow network gets more time.
        grace = REPLY_GRACE + self._config.directory.round_trips.allowance
        return min(self._silent_since + grace, timeout_at + self._settings.client_deadline)

    def _tail_poll_interval(self) -> float:
        """Return 1 s for up to 10 subscriptions in this process, 2 s for 20, and so on up to the setting."""
        if self._last_turn_at < self._lacks_hints_until + POLL_INTERVAL:  # the history takes the proxy's place
            return POLL_INTERVAL
        # Count one fetch for each other subscription. Ours needs one for each topic, if the servers cannot answer about
        # several at once.
        fetch_count = len(_open_plans) - 1 + self._plan.fetches_per_round
        return min(max(TAIL_POLL, TAIL_POLL_PER_FETCH * fetch_count), self._settings.tail_poll)

    def _latest_tail_poll(self) -> float:
        """Return when the latest tail poll was due. All subscriptions of a process poll at the same moments, because
        waking up costs more processor time than a fetch."""
        return self._last_turn_at - self._last_turn_at % self._tail_poll_interval()

    # The history.

    def _send(self, fetch: PlannedFetch, now: float) -> None:
        self._silent_since = min(self._silent_since, now)
        # `state.index` is the greatest log index in any reply so far. Only a server that has come as far may answer.
        query = self._codes.added_to("history", fetch.query() | {"min_index": self._state.index})
        request_number = self._session.submit("history", query, now)
        self._pending[request_number] = _PendingFetch(fetch, self._codes.of(fetch.positions[0].topic))
        self._session_driver.send(now)

    def _on_result(self, result: RequestResult, now: float) -> None:
        fetch, name_code = self._pending.pop(result.number)
        is_cluster_serving = result.code in ("ok", "refused", "bad_request")
        if not is_cluster_serving:
            self._on_outage(fetch, now, result.unreadable)
            return
        self._silent_since = now if self._pending else math.inf
        self._state.outage = ""
        if result.code == "ok":
            self._on_pages(fetch, result.data)
            return
        self._plan.on_failure(fetch)
        # If the client has learnt the name's code since this fetch was sent, the next one may well be accepted.
        has_new_code = name_code != self._codes.of(fetch.positions[0].topic)
        if not has_new_code:
            raise refusal_of(result.code, result.data)

    def _on_pages(self, fetch: PlannedFetch, data: dict[str, Any]) -> None:
        """Pass the reply to a fetch to the plan. If a channel was renamed, subscribe to the hints under its new name.
        If one was deleted, raise `RefusedError`."""
        try:
            first_page = read_page(self._config.broker, fetch.positions[0], data)
            other_pages = read_other_pages(self._config.broker, fetch.positions[1:], data)
        except ProtocolError:
            self._plan.on_failure(fetch)
            raise
        # One fetch may ask about several topics, and each has a reader, which keeps its position. Note each reader's
        # topic before `on_reply`, which changes it if the channel was renamed.
        pages = zip(fetch.readers, [first_page, *(other_pages or ())], strict=False)
        news = [(reader, page, reader.cursor.topic) for reader, page in pages if page and reader in self._plan.readers]
        self._plan.on_reply(fetch, first_page, other_pages)
        for reader, _page, former_topic in news:
            if reader.cursor.topic != former_topic:
                self._proxy.unsubscribe(former_topic)
                self._proxy.subscribe(reader.cursor.topic)
        for reader, page, _former_topic in news:
            if reader.is_gone(page):  # if several are, the next fetch finds the others again
                self._on_channel_removed(reader)
                raise channel_removed(reader.cursor.topic)

    def _on_channel_removed(self, reader: TopicReader) -> None:
        """Go on with the other channels. If there are none, let every later call fail too."""
        if len(self._plan.readers) > 1:
            self._plan.remove(reader)
            self._proxy.unsubscribe(reader.cursor.topic)

    def _on_outage(self, fetch: PlannedFetch, now: float, unreadable: UnreadableReplyError | None) -> None:
        """Handle a fetch that has got no answer: warn once, and pause before the next one.

        But say that a fetch leaves at 0 s, and the program does not read again until 60 s. Then the fetch has expired
        only because nobody was there to retry it. That is no outage, and it is simply sent again.
        """
        self._plan.on_failure(fetch)
        has_silence_just_begun = now < self._silent_since + REPLY_GRACE  # `turn` restarts it after an absence
        is_fetch_old = now > fetch.sent_at + ABSENCE_SECONDS
        if has_silence_just_begun and is_fetch_old:
            return
        self._plan.pause(now)
        if not self._state.outage:
            self._state.outage = _(
                "The cluster at {address} is not serving requests. The subscription to {topic} will resume when it "
                "recovers.",
                address=self._config.broker,
                topic=", ".join(cursor.topic for cursor in self._state.cursors),
            )
            if unreadable is not None:
                self._state.outage += f" {unreadable_reply(self._config.broker, 'history', unreadable)}"
            log_warning(self._state.outage)

    def _check_cluster(self) -> None:
        """Raise `RefusedError` if the cluster that answers is not the one to which we have subscribed."""
        server_list = self._config.directory.latest
        if server_list is not None and self._state.cluster not in ("", server_list.cluster):
            error_text = _(
                "A different cluster is now running at {address}, and its messages are numbered differently: "
                "subscribe again.",
                address=self._config.broker,
            )
            raise RefusedError(error_text, "refused", "other_cluster")

    # The proxy.

    def _read_hints(self, now: float) -> None:
        """Keep the connection to the proxy, note whether hints may have been missed, and pass on those that have
        come."""
        address = self._proxy_address()
        is_connection_kept = self._proxy.update(address)
        # For each change of the connection since the last turn: whether the proxy was connected after it.
        proxy_states = self._proxy.state_changes()
        hints = self._proxy.receive(HINTS_MAX)
        has_overflowed = len(hints) == HINTS_MAX
        # If our queue was full, the proxy may hold many more old hints for us. Reconnect, so that it drops them.
        if has_overflowed:
            self._proxy.close()
            self._proxy.update(address)
        # A new connection counts as down until its monitor reports that it is open.
        if has_overflowed or not is_connection_kept or False in proxy_states:
            self._lacks_hints_until = math.inf
        is_up = proxy_states[-1:] == [True] and not has_overflowed
        if is_up:
            self._lacks_hints_until = min(self._lacks_hints_until, now + PROXY_RECONNECT_SECONDS)
        if hints:
            self._pass_hints(hints)

    def _pass_hints(self, hints: list[Frames]) -> None:
        bodies_by_topic: defaultdict[bytes, list[bytes]] = defaultdict(list)
        for topic, body in map(topic_and_body, hints):
            bodies_by_topic[topic].append(body)
        for reader in self._plan.readers:
            topic = reader.cursor.topic.encode()
            if topic in bodies_by_topic:
                reader.on_hint(_announced_index(topic, bodies_by_topic[topic]), self._state.fetch_count)

    def _proxy_address(self) -> str:
        """Return the address of the proxy as the servers name it, or an empty string if we cannot use it."""
        server_list = self._config.directory.latest
        broker = self._config.broker
        address = server_list.roles.get("proxy", "") if server_list else ""
        has_same_transport = address.partition(":")[0] == broker.partition(":")[0]
        if not has_same_transport:
            return ""
        is_broker_remote = is_network_address(broker)
        if is_broker_remote and is_loopback(host_of(address)):  # the servers mean the broker's computer, not ours
            return with_host(address, host_of(broker))
        return address


def _no_request_id() -> str:
    """Only writes need an id, and a subscription sends none."""
    return ""


def _announced_index(topic: bytes, bodies: list[bytes]) -> int:
    """Return the log index of the latest publication that announces something in the history, or 0."""
    for body in reversed(bodies):
        with suppress(UndecodableError):
            hint = read_publication(topic, body)
            # A message has a `seq`, and the change of a channel has a `change`.
            if hint.seq or hint.change:
                return hint.index
    return 0
