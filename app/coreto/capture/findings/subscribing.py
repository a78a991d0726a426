"""Finds subscribers that get nothing.

A PUB socket drops what nobody has subscribed to, so a publication on a wrong topic is in no capture. What shows is the
contradiction: requests name a channel again and again, and its subscriber receives nothing.
"""

from __future__ import annotations

import re
from collections import Counter, deque
from dataclasses import dataclass, field
from difflib import SequenceMatcher

from coreto.capture.conversations import Side
from coreto.capture.findings.listing import Case, Findings, Key
from coreto.capture.formats.payloads import WORD_MAX, leaves
from coreto.capture.hosts import Hosts
from coreto.capture.message import Host, WireMessage

READERS_MAX, TOPICS_MAX, WORDS_MAX = 512, 16, 512
PATIENCE_SECONDS = 5.0
WORK_MIN = 8
"""Messages that a program has sent, or that others have received, before its silent SUB socket is reported."""
NAMED_MIN = 5
"""Answered requests that name a channel before a publication is due."""
WATCHED_REQUESTS = 300
"""The words of this many requests after a subscription are counted."""
ALIKE = 0.8


@dataclass(slots=True)
class _Topic:
    time: float
    message: str
    was_named: bool
    """Whether a message had it just before."""
    words: Counter[str] = field(default_factory=Counter)
    requests: int = 0


@dataclass(slots=True)
class _Reader:
    began: float
    sent: int
    published: int
    """What its host had sent, and all hosts had received on SUB sockets, when it connected."""
    has_subscribed: bool = False
    unheard: dict[str, _Topic] = field(default_factory=dict)
    heard: set[str] = field(default_factory=set)


class Subscribing:
    """Watches each SUB socket whose connection was captured from its beginning."""

    def __init__(self, findings: Findings, hosts: Hosts, election_topic: str) -> None:
        self.subscriptions = 0
        self._findings = findings
        self._hosts = hosts
        self._election_topic = election_topic
        self._readers: dict[Side, _Reader] = {}
        self._counting: list[_Topic] = []
        self._latest: deque[WireMessage] = deque(maxlen=16)
        self._published = 0
        self._wanted: set[str] = set()
        self._forwarded: set[str] = set()
        """The topics that subscribers have asked for, and those that a proxy has asked for in their name."""

    def on_connection(self, side: Side) -> None:
        for one in (side, side.back):
            if one.socket == "SUB" and not one.stream.is_late:
                if len(self._readers) >= READERS_MAX:
                    del self._readers[next(iter(self._readers))]
                self._readers[one] = _Reader(one.stream.began, one.sender.sent, self._published)

    def on_subscription(self, message: WireMessage, side: Side) -> None:
        topic, reader = message.topic, self._readers.get(side)
        topics = self._forwarded if side.socket == "XSUB" else self._wanted
        if len(topics) < READERS_MAX * TOPICS_MAX:
            topics.add(topic)
        if reader is None:
            return
        reader.has_subscribed = True
        if message.kind != "subscribe":
            reader.unheard.pop(topic, None)
        elif topic != self._election_topic and topic not in reader.unheard and len(reader.unheard) < TOPICS_MAX:
            was_named = any(topic.encode() in one.body for one in self._latest)
            reader.unheard[topic] = _Topic(message.time, message.id, was_named)
            self._counting = [*self._counting[-READERS_MAX:], reader.unheard[topic]]
        self.subscriptions += message.kind == "subscribe"

    def on_publication(self, message: WireMessage, side: Side) -> None:
        """Take one that a SUB socket receives."""
        self._published += 1
        reader = self._readers.get(side.back)
        if reader is not None and message.topic not in reader.heard:
            if len(reader.heard) < WORDS_MAX:
                reader.heard.add(message.topic)
            for topic in [topic for topic in reader.unheard if message.frames[0].startswith(topic.encode())]:
                reader.unheard.pop(topic).requests = WATCHED_REQUESTS

    def on_reply(self, message: WireMessage, request: WireMessage) -> None:
        if message.size < WORDS_MAX * WORD_MAX:
            self._latest.append(message)
        if self._counting:
            values = (value for part in request.parts for _key, value in leaves(part.value) or [("", part.value)])
            words = {value for value in values if type(value) is str and len(value) <= WORD_MAX} - {request.kind}
            for topic in self._counting:
                topic.requests += 1
                topic.words.update(word for word in words if word in topic.words or len(topic.words) < WORDS_MAX)
            self._counting = [topic for topic in self._counting if topic.requests < WATCHED_REQUESTS]

    def has_unseen_reader(self, topic: str) -> bool:
        """Whether a proxy has asked for a topic for a subscriber that the capture does not show."""
        return any(topic.startswith(one) for one in self._forwarded - self._wanted)

    def look(self, now: float) -> None:
        cases: dict[Key, Case] = {}
        for side, reader in self._readers.items():
            host, peer = side.sender, side.receiver
            if (
                (reader.has_subscribed and not reader.unheard)
                or now - reader.began < PATIENCE_SECONDS
                or not side.is_whole
            ):
                continue
            if not reader.has_subscribed and self._has_worked(host, reader):
                cases["no_subscription", (host, peer), ""] = reader.began, "", {"port": str(side.port)}
            elif found := self._wrong_topic(host, reader, now):
                has_source = peer.role != "proxy" or any(
                    "SUB" in link.socket and link.peer_socket for link in peer.links
                )
                is_unknown = self._hosts.is_partial and self._hosts.vantage is not peer
                cases["wrong_topic" if has_source or is_unknown else "no_publisher", (host, peer), ""] = found
        for side, reader in self._readers.items() if cases else ():
            if reader.has_subscribed:  # on another socket, or after it has connected again
                cases.pop(("no_subscription", (side.sender, side.receiver), ""), None)
        self._findings.hold(("no_subscription", "wrong_topic", "no_publisher"), cases)

    def _has_worked(self, host: Host, reader: _Reader) -> bool:
        if any(link.socket != "SUB" for link in host.links):
            return host.sent - reader.sent >= WORK_MIN
        # Its other sockets may have failed to connect, and on a shared address anybody's failure may be its own.
        failed = self._findings.named(0, "wrong_socket", "refused", "unresolved", "unreachable")
        return host.connections > 0 and host not in failed and not (host.addresses and failed)

    def _wrong_topic(self, host: Host, reader: _Reader, now: float) -> Case | None:
        names = {word for one in self._hosts.all for words in one.first_words.values() for _key, word in words}
        waiting = {text: one for text, one in reader.unheard.items() if text and now - one.time >= PATIENCE_SECONDS}
        for text, topic in waiting.items() if host.connections and host.role != "server" else ():
            is_known = topic.was_named or text in topic.words
            for word, count in topic.words.most_common(TOPICS_MAX):
                is_due = (
                    count >= NAMED_MIN and word not in names and not any(_has_word(one, word) for one in reader.heard)
                )
                if is_due and (_has_word(text, word) or (not is_known and _is_alike(text, word))):
                    return (
                        topic.time,
                        topic.message,
                        {"topic": text, "word": word, "cause": "same" if word == text else "alike"},
                    )
        is_busy = max(host.sent - reader.sent, self._published - reader.published) >= WORK_MIN
        strange = [
            text
            for text, one in waiting.items()
            if not (one.was_named or any(_has_word(text, word) for word in (*one.words, *names)))
        ]
        if (
            is_busy
            and host.connections
            and host.role == "client"
            and not reader.heard
            and strange
            and len(strange) == len(waiting)
        ):
            return waiting[strange[0]].time, waiting[strange[0]].message, {"topic": strange[0]}
        return None


def _has_word(text: str, word: str) -> bool:
    return (
        bool(word)
        and word.lower() in text.lower()
        and bool(re.search(rf"(?i)(?<![^\W_]){re.escape(word)}(?![^\W_])", text))
    )


def _is_alike(text: str, word: str) -> bool:
    return SequenceMatcher(None, text.lower(), word.lower()).ratio() >= ALIKE
