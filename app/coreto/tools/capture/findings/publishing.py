"""Follows publications from socket to socket, and finds those that are lost on the way or arrive in the wrong shape.

Theory of operation. Each connection is a `Feed`. It is judged at each look while it is open, and for the last time when
it closes. That result is kept, so it makes no difference whether the programs or the capture are stopped first.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Iterator

from coreto.tools.capture.conversations import Side
from coreto.tools.capture.delivery import TOPICS_MAX, Publisher
from coreto.tools.capture.findings.feeds import PASS_SECONDS, Feed, Station, Subscription, Tally, folded
from coreto.tools.capture.findings.listing import FINDINGS_MAX, LOST_PUBLICATIONS, Case, Findings, Key
from coreto.tools.capture.findings.subscribing import Subscribing
from coreto.tools.capture.hosts import Hosts
from coreto.tools.capture.meaning.words import says
from coreto.tools.capture.message import Host, WireMessage

FEEDS_MAX = 1024
UNWANTED_MAX, UNWANTED_BYTES_MAX = 10_000, 8 << 20
SETTLE_SECONDS = 0.25
"""A subscription that has crossed the network is in force after this long."""
HABIT_MIN = 3
"""Fewer publications without a body may be signals, and fewer full TCP windows a short burst."""
STEPS_MIN, STEPS_PER_JUMP, STEPS_PER_JUMP_FILTERED = 100, 3, 200
"""A number counts publications if it rises by one this often. Publications on other topics make it jump too, so it
takes longer runs if the subscriber filters and reads fast enough."""

_HELD = ("no_subscription", "no_publisher", "wrong_topic", "prefix_topic", *LOST_PUBLICATIONS)


class Publishing:
    """Watches each connection of a publisher whose handshake was captured."""

    def __init__(self, findings: Findings, hosts: Hosts, has_unread: Callable[[Host], bool], election: str) -> None:
        self._stations: dict[Host, Station] = defaultdict(Station)
        self.subscribing = Subscribing(findings, hosts, self._stations, election)
        self.signals: dict[Host, Tally] = {}
        """Each publisher's bare topics that may be meant as signals."""
        self.gaps: dict[Host, Tally] = {}
        """The numbers that a subscriber to some topics did not get. They may be those of the other topics."""
        self._findings = findings
        self._hosts = hosts
        self._has_unread = has_unread
        self._feeds: dict[Side, Feed] = {}
        self._is_crowded = False
        self._of_closed: dict[Key, Case] = {}
        self._unwanted: deque[tuple[WireMessage, bytes | None]] = deque()
        """Publications for which a proxy had no subscriber, each with the subscription that brought it there."""
        self._unwanted_bytes = 0
        self._wanted: set[bytes] = set()

    def on_connection(self, side: Side) -> None:
        for one in (side, side.back):
            if isinstance(one.model, Publisher) and not one.stream.is_ended:
                if len(self._feeds) >= FEEDS_MAX:
                    self._is_crowded = True
                    return
                feed = self._feeds[one] = Feed(one, one.model, (one.receiver.sent, self.subscribing.deliveries))
                self._stations[one.sender].outlets.append(feed)
                self._stations[one.receiver].inlets.append(feed)

    def on_closed(self, side: Side, now: float) -> None:
        if feed := self._feeds.pop(side, None) or self._feeds.pop(side.back, None):
            if len(self._of_closed) < FINDINGS_MAX:
                self._of_closed |= {case.key: case for case in self._judge(feed, now, is_last=True)}
            self._stations[feed.side.sender].outlets.remove(feed)
            self.subscribing.on_closed(feed)

    def on_subscription(self, message: WireMessage, side: Side) -> None:
        feed, topic = self._feeds.get(side.back), message.frames[0][1:]
        if feed is None:
            return
        known = feed.subscriptions.get(topic)
        if topic not in feed.socket.topics:
            feed.excused += feed.under_way(message.time)
            if known:
                known.ended = message.time
        elif (known is None and len(feed.subscriptions) < TOPICS_MAX) or (known and known.ended <= message.time):
            feed.subscriptions[topic] = self.subscribing.begin(message)
            if side.socket == "SUB" and len(self._wanted) < UNWANTED_MAX:
                self._wanted.add(topic)

    def on_publication(self, message: WireMessage, side: Side) -> None:
        feed = self._feeds.get(side)
        if feed is None:
            return
        last, feed.last = feed.last, message
        feed.sent += 1
        if feed.due_times:
            feed.due_times.popleft()
        if message.topic not in feed.topics and len(feed.topics) < TOPICS_MAX:
            feed.topics.add(message.topic)
            if len(published := self._stations[message.sender].topics) < TOPICS_MAX:
                published[folded(message.topic)] = message.topic
        topic = feed.socket.match(message.frames[0])
        if topic is not None and (subscription := feed.subscriptions.get(topic)):
            subscription.heard += 1
            if not message.body or message.topic != subscription.topic or not topic:
                _note_shape(subscription, message, last)
            if not message.body and not subscription.is_body_due:
                subscription.is_body_due = self._is_body_due(message)
        if feed.numberings or (feed.numberings is None and last and last.time == message.time):
            feed.follow_numbers(message)
        if message.receiver.role == "proxy":
            self._on_arrival_at_proxy(message, topic)
        else:
            self.subscribing.deliveries += 1

    def _on_arrival_at_proxy(self, message: WireMessage, brought_by: bytes | None) -> None:
        is_wanted = False
        for feed in self._stations[message.receiver].outlets:
            if (topic := feed.socket.match(message.frames[0])) is not None:
                is_wanted = True
                feed.expect(message)
                subscription = feed.subscriptions.get(topic)
                if subscription is None or (
                    not subscription.heard and message.time - subscription.time < SETTLE_SECONDS
                ):
                    feed.excused += 1
        if not is_wanted and len(self._unwanted) < UNWANTED_MAX and self._unwanted_bytes < UNWANTED_BYTES_MAX:
            self._unwanted.append((message, brought_by))
            self._unwanted_bytes += message.size

    def look(self, now: float, *, is_over: bool) -> None:
        while self._unwanted and now - self._unwanted[0][0].time >= PASS_SECONDS:
            message, topic = self._unwanted.popleft()
            self._unwanted_bytes -= message.size
            # An XSUB may have subscribed for a reader that the capture does not show.
            is_for_unseen = message.receiver_socket == "XSUB" and topic is not None and topic not in self._wanted
            if not (message.passed or is_for_unseen) and (socket := self._outlet_of(message.receiver)):
                key = Key("unheard", (message.sender, message.receiver), message.topic)
                self._findings.add(key, message.time, message.id, topic=message.topic, socket=socket)
        self.subscribing.count_unused(self._feeds.values())
        cases = list(self._of_closed.values())
        for feed in self._feeds.values():
            cases += self._judge(feed, now, is_last=is_over)
        self._findings.hold(_HELD, self.subscribing.revised(cases))

    def _outlet_of(self, proxy: Host) -> str:
        """Return the type of a proxy's one publishing socket, if the capture shows all that it passes on."""
        outlets = {(link.socket, link.port, link.is_inferred) for link in proxy.links if "PUB" in link.socket}
        lacks_clients = any(host.role == "broker" and host.has_one_port for host in self._hosts.all)
        is_partial = self._hosts.is_partial or lacks_clients or self._is_crowded or self._has_unread(proxy)
        changes_messages = proxy.sent and not proxy.passed
        if is_partial or changes_messages or len(outlets) != 1:
            return ""
        socket, _port, is_inferred = outlets.pop()
        return "" if is_inferred else socket

    def _judge(self, feed: Feed, now: float, *, is_last: bool) -> list[Case]:
        if not (feed.side.is_whole and feed.socket.is_complete):
            return []
        return [
            *self._full_queue(feed, now),
            *self._without_body(feed),
            *_longer_topics(feed),
            *self.subscribing.judge(feed, now, is_last=is_last),
        ]

    def _full_queue(self, feed: Feed, now: float) -> Iterator[Case]:
        side = feed.side
        key = Key("queue_full", (side.sender, side.receiver))
        if first := feed.behind_since:
            unsent = feed.due - feed.sent
            lost = unsent - feed.under_way(now) if unsent > feed.excused else 0
            if lost > feed.excused and self._outlet_of(side.sender):
                tally = Tally(lost, first.time, first.id, first.topic)
                yield _case(key, tally, feed, cause="proxy", total=str(feed.due))
            return
        is_slow = side.stream.stalls >= HABIT_MIN
        run = STEPS_PER_JUMP if is_slow or b"" in feed.subscriptions else STEPS_PER_JUMP_FILTERED
        counters = [one for one in (feed.numberings or {}).values() if one.steps >= max(STEPS_MIN, run * one.jumps)]
        missing = min((one.missing for one in counters), key=lambda tally: tally.count, default=Tally())
        if missing.count and b"" in feed.subscriptions:
            yield _case(key, missing, feed, cause="numbers", total=str(feed.sent + missing.count))
        elif is_slow:
            yield Case(key, side.stream.began, fields={"socket": side.socket})
        elif missing.count and len(self.gaps) < FINDINGS_MAX:
            self.gaps[side.receiver] = missing

    def _without_body(self, feed: Feed) -> Iterator[Case]:
        """A topic alone may be a signal, such as `reload`. It is a mistake only if a body was due."""
        publisher = feed.side.sender
        for one in feed.subscriptions.values():
            # If topic and body are two messages, every second message is a bare topic.
            is_usual = one.bare.count >= HABIT_MIN and 2 * one.bare.count + 1 >= one.heard
            if not is_usual or publisher.passed or says("heartbeat", one.bare.topic):
                continue
            if one.is_body_due or not one.topic:
                yield _case(Key("no_body", (publisher,)), one.bare, feed, cause="" if one.topic else "apart")
            elif len(self.signals) < FINDINGS_MAX:
                self.signals[publisher] = one.bare

    def _is_body_due(self, message: WireMessage) -> bool:
        """Whether a bare topic reached its sender with a body, or is a channel that a request has just named."""
        arrived = (feed.last for feed in self._stations[message.sender].inlets)
        had_body = any(one is not None and one.topic == message.topic and one.body for one in arrived)
        return had_body or self.subscribing.expects_content(message.topic)


def _note_shape(subscription: Subscription, message: WireMessage, last: WireMessage | None) -> None:
    wanted, topic = subscription.topic, message.topic
    if not wanted:
        if not topic and last and last.topic and not last.body and len(last.frames) == len(message.frames) == 1:
            subscription.bare.add(last)
    elif message.body:
        if len(topic) > len(wanted) and topic[len(wanted) - 1 : len(wanted) + 1].isalnum():
            subscription.longer.add(message)
    elif topic == wanted and len(message.frames) == 1:
        subscription.bare.add(message)


def _longer_topics(feed: Feed) -> Iterator[Case]:
    """A subscription that is never a whole topic is meant as a prefix."""
    publisher, reader = feed.side.sender, feed.side.receiver
    for one in feed.subscriptions.values():
        if one.longer.count and reader.role != "proxy" and one.topic in feed.topics and b"" not in feed.subscriptions:
            yield _case(Key("prefix_topic", (reader, publisher), one.topic), one.longer, feed, wanted=one.topic)


def _case(key: Key, tally: Tally, feed: Feed, **fields: str) -> Case:
    usual = {"socket": feed.side.socket, "topic": tally.topic, "count": str(tally.count)}
    return Case(key, tally.time, tally.message, usual | fields)
