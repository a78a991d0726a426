"""Finds why a subscriber gets nothing.

A PUB socket drops what nobody has subscribed to, so such a publication is in no capture, and a quiet topic is no
mistake. So the subscription is followed towards the publisher, to the place where it ends. If it arrives there, only a
contradiction shows a loss: requests name a channel again and again, and its subscriber receives nothing.
"""

from __future__ import annotations

import re
from collections import defaultdict, deque
from collections.abc import Collection, Iterable, Iterator, Mapping
from difflib import SequenceMatcher
from itertools import pairwise

from coreto.tools.capture.delivery import matches
from coreto.tools.capture.findings.feeds import Feed, Station, Subscription, Tally, folded
from coreto.tools.capture.findings.listing import Case, Findings, Key
from coreto.tools.capture.formats.payloads import WORD_MAX, leaves
from coreto.tools.capture.hosts import Hosts
from coreto.tools.capture.meaning.replies import status_of
from coreto.tools.capture.message import Host, WireMessage
from coreto.tools.capture.wire.network import write_address

COUNTING_MAX, COMPARED_MAX, WORDS_MAX = 512, 16, 512
PATIENCE_SECONDS = 5.0
BRIEF_SECONDS, BRIEF_MIN = 0.1, 3
"""This many connections of a publisher that end this soon show that it opens a socket for each message."""
UNUSED_MIN = 8
"""So do this many that stay open, if they did not begin together."""
WORK_MIN = 8
"""Messages that a program has sent, or that others have received, before its silent SUB socket is reported."""
NAMED_MIN = 5
"""Accepted requests that name a channel before a publication is due."""
WATCHED_REQUESTS = 300
"""The words of this many requests after a subscription are counted."""
ALIKE = 0.8


class Subscribing:
    """Judges the subscriptions that have brought no publication."""

    def __init__(self, findings: Findings, hosts: Hosts, stations: Mapping[Host, Station], election: str) -> None:
        self.deliveries = 0
        self.undecided: dict[Host, str] = {}
        """A topic of each subscriber that got nothing on a connection, for no reason that the capture shows."""
        self._findings = findings
        self._hosts = hosts
        self._stations = stations
        self._election_topic = election
        self._counting: list[Subscription] = []
        self._latest: deque[WireMessage] = deque(maxlen=16)
        self._subscribed: set[tuple[Host, ...]] = set()
        self._unused: dict[tuple[Host, Host], Tally] = {}

    def begin(self, message: WireMessage) -> Subscription:
        was_named = any(message.frames[0][1:] in one.body for one in self._latest)
        subscription = Subscription(message.topic, message.time, message.id, was_named)
        self._subscribed.add((message.sender, message.receiver))
        if message.sender_socket == "SUB" and message.topic != self._election_topic:
            self._counting = [*self._counting[-COUNTING_MAX:], subscription]
        return subscription

    def on_reply(self, message: WireMessage, request: WireMessage) -> None:
        if message.size < WORDS_MAX * WORD_MAX:
            self._latest.append(message)
        if self._counting:
            values = (value for part in request.parts for _key, value in leaves(part.value) or [("", part.value)])
            words = {value for value in values if type(value) is str and len(value) <= WORD_MAX} - {request.kind}
            self._counting = [
                one
                for one in self._counting
                if one.requests < WATCHED_REQUESTS and not one.heard and one.ended > message.time
            ]
            status = status_of(leaves(message.value))
            is_accepted = status is None or status.is_success is not False
            for one in self._counting:
                one.requests += 1
                for word in words:
                    if word in one.words or len(one.words) < WORDS_MAX:
                        one.words[word] += is_accepted

    def on_closed(self, feed: Feed) -> None:
        if _was_closed_at_once(feed):
            self._unused.setdefault(self._ends_of(feed), Tally(time=feed.side.stream.began)).count += 1

    def count_unused(self, feeds: Iterable[Feed]) -> None:
        """Look among the open feeds for a publisher that opens socket after socket, and closes none."""
        starts = defaultdict(list)
        for feed in feeds:
            if not (feed.sent or feed.side.listens) and feed.subscriptions and feed.side.is_whole:
                starts[self._ends_of(feed)].append(feed.side.stream.began)
        for ends, times in starts.items():
            if sum(later - time > BRIEF_SECONDS for time, later in pairwise(times)) >= UNUSED_MIN:
                tally = self._unused.setdefault(ends, Tally(time=times[0]))
                tally.count = max(tally.count, len(times))

    def _ends_of(self, feed: Feed) -> tuple[Host, Host]:
        side = feed.side
        address = write_address(side.stream.way[0])
        return self._hosts.somebody_at(address) if side.sender.is_socket else side.sender, side.receiver

    def judge(self, feed: Feed, now: float, *, is_last: bool) -> Iterator[tuple[Key, Case]]:
        side = feed.side
        reader, peer = side.receiver, side.sender
        if not feed.subscriptions:
            if side.back.socket == "SUB" and now - side.stream.began >= PATIENCE_SECONDS and self._has_worked(feed):
                yield ("no_subscription", (reader, peer), ""), (side.stream.began, "", {"socket": side.socket})
            elif _was_closed_at_once(feed) and reader.role != "proxy" and self._is_mute(peer):
                fields = {"socket": side.socket, "cause": "closed"}
                yield ("no_publication", (reader, peer), ""), (side.stream.began, "", fields)
            return
        quiet = [one for one in feed.subscriptions.values() if not one.heard][:COMPARED_MAX]
        if not quiet or reader.role == "proxy":
            return
        first = quiet[0]
        inlets = self._stations[peer].inlets if peer.role == "proxy" else ()
        if _is_withheld(first, inlets, now):
            yield ("not_forwarded", (peer,), ""), self._case(feed, first)
        elif _is_filtered(first, inlets, now) and peer.sent == peer.passed:
            if any(one.subscriptions for one in inlets):  # or else the proxy gets `no_subscription`
                yield ("not_forwarded", (peer,), ""), self._case(feed, first, cause="filtered", reader=reader.name)
        elif found := self._wrong_topic(feed, quiet, now):
            yield ("wrong_topic" if self._has_source(peer) else "no_publisher", (reader, peer), ""), found
        elif not peer.sent and (is_last or now - first.time >= PATIENCE_SECONDS) and self._is_mute(peer):
            yield ("no_publication", (reader, peer), ""), self._case(feed, first, cause="" if first.topic else "all")
        elif is_last and not feed.sent and self._has_waited(feed, first, now) and side.is_whole:
            self.undecided.setdefault(reader, first.topic)

    def revised(self, cases: dict[Key, Case]) -> dict[Key, Case]:
        """Return the cases without those that other connections disprove or explain."""
        unused = {ends: tally for ends, tally in self._unused.items() if tally.count >= BRIEF_MIN}
        explained = {host for ends in unused for host in ends}
        kept: dict[Key, Case] = {
            ("slow_joiner", ends, ""): (tally.time, "", {"count": str(tally.count)}) for ends, tally in unused.items()
        }
        for key, case in cases.items():
            code, hosts, _detail = key
            if not (
                (code == "no_subscription" and hosts in self._subscribed)
                or (code == "no_publication" and (hosts[0] in explained or not self._is_mute(hosts[1])))
                or (code in ("wrong_topic", "no_publisher", "no_publication") and hosts[1] in explained)
            ):
                kept[key] = case
        return kept

    def _case(self, feed: Feed, subscription: Subscription, **fields: str) -> Case:
        """Name the socket that filters: behind an XSUB, that is the socket of the publisher."""
        inlets = self._stations[feed.side.sender].inlets if feed.side.sender.role == "proxy" else ()
        sources = [one.side for one in inlets if one.side.back.socket == "XSUB" and b"" not in one.subscriptions]
        sources = sources or [feed.side]
        place = {"socket": sources[0].socket, "publisher": ", ".join(sorted({one.sender.name for one in sources}))}
        return subscription.time, subscription.message, {"topic": subscription.topic} | place | fields

    def _has_source(self, peer: Host) -> bool:
        is_unknown = self._hosts.is_partial and self._hosts.vantage is not peer
        return peer.role != "proxy" or is_unknown or any("SUB" in one.socket and one.peer_socket for one in peer.links)

    def _is_mute(self, peer: Host) -> bool:
        """Whether it has sent nothing, although it exists only to publish. Of a proxy or of a socket on a shared
        address, that is known only if no program does anything else."""
        hosts = self._hosts.all if peer.role == "proxy" or peer.addresses or peer.is_socket else [peer]
        sockets = {link.socket.removeprefix("X") for host in hosts for link in host.links}
        return not any(host.sent for host in hosts) and sockets <= {"PUB", "SUB"}

    def _has_worked(self, feed: Feed) -> bool:
        host = feed.side.receiver
        if host.role != "proxy" and any(link.socket != "SUB" for link in host.links):
            return host.sent - feed.work_before[0] >= WORK_MIN
        # Its other sockets may have failed to connect, and on a shared address anybody's failure may be its own.
        failed = self._findings.named(0, "wrong_socket", "refused", "unresolved", "unreachable")
        return host not in failed and not (host.addresses and failed)

    def _wrong_topic(self, feed: Feed, quiet: list[Subscription], now: float) -> Case | None:
        reader = feed.side.receiver
        if reader.role == "server" or feed.side.back.socket != "SUB" or feed.due > feed.sent + feed.excused + NAMED_MIN:
            return None
        waiting = [one for one in quiet if self._has_waited(feed, one, now)]
        if not waiting:
            return None
        names = {word for one in self._hosts.all for words in one.first_words.values() for _key, word in words}
        for one in waiting:
            if word := _meant_channel(feed, one, names):
                cause = "same" if word == one.topic else "alike"
                return self._case(feed, one, word=word, cause=cause, requests=str(one.words[word]))
            published = self._stations[feed.side.sender].topics.get(folded(one.topic), one.topic)
            if published != one.topic.removesuffix(" ") and published not in feed.topics and not _is_named(one, names):
                return self._case(feed, one, word=published, cause="spelling")
        sent_before, delivered_before = feed.work_before
        is_busy = max(reader.sent - sent_before, self.deliveries - delivered_before) >= WORK_MIN
        if is_busy and reader.role == "client" and not feed.sent and not any(_is_named(one, names) for one in waiting):
            return self._case(feed, waiting[0])
        return None

    def _has_waited(self, feed: Feed, one: Subscription, now: float) -> bool:
        if one.topic in ("", self._election_topic) or any(matches(one.topic, topic) for topic in feed.topics):
            return False
        return min(now, one.ended) - one.time >= PATIENCE_SECONDS


def _was_closed_at_once(feed: Feed) -> bool:
    """Whether the publisher closed a new connection, on which it had sent nothing."""
    stream = feed.side.stream
    return not feed.sent and stream.closes and stream.ended - stream.began < BRIEF_SECONDS and feed.side.is_whole


def _is_withheld(subscription: Subscription, inlets: Collection[Feed], now: float) -> bool:
    """Whether a proxy has had the time to pass a subscription on to a publisher, and has never passed any."""
    if any(one.subscriptions or one.sent or one.side.back.socket != "XSUB" for one in inlets):
        return False
    return _has_met_a_publisher(subscription, inlets, now)


def _has_met_a_publisher(subscription: Subscription, inlets: Collection[Feed], now: float) -> bool:
    return any(
        min(one.side.open_until(now), subscription.ended) - max(one.side.stream.began, subscription.time)
        >= PATIENCE_SECONDS
        for one in inlets
        if one.side.is_whole
    )


def _is_filtered(subscription: Subscription, inlets: Collection[Feed], now: float) -> bool:
    """Whether a proxy reads with a SUB socket, and none of its own subscriptions can bring this topic."""
    if any(one.side.back.socket != "SUB" or not one.side.is_whole for one in inlets):
        return False
    wanted, topics = subscription.topic, [own.topic for one in inlets for own in one.subscriptions.values()]
    may_bring = any(matches(topic, wanted) or matches(wanted, topic) for topic in topics)
    return not may_bring and _has_met_a_publisher(subscription, inlets, now)


def _meant_channel(feed: Feed, subscription: Subscription, names: set[str]) -> str:
    """Return the word of the requests for which a subscription seems to be meant, or an empty string."""
    text = subscription.topic
    is_known = subscription.was_named or text in subscription.words
    for word, count in subscription.words.most_common(COMPARED_MAX):
        is_due = count >= NAMED_MIN and word not in names and not any(_has_word(one, word) for one in feed.topics)
        if is_due and (_has_word(text, word) or (not is_known and _is_alike(text, word))):
            return word
    return ""


def _is_named(subscription: Subscription, names: set[str]) -> bool:
    return subscription.was_named or any(_has_word(subscription.topic, word) for word in (*subscription.words, *names))


def _has_word(text: str, word: str) -> bool:
    return (
        bool(word)
        and word.lower() in text.lower()
        and bool(re.search(rf"(?i)(?<![^\W_]){re.escape(word)}(?![^\W_])", text))
    )


def _is_alike(text: str, word: str) -> bool:
    return SequenceMatcher(None, text.lower(), word.lower()).ratio() >= ALIKE
