"""Traces each chat message (a *post*) from its client to the servers, so that a diagram can show which ones have it.

A server gets a post in the client's request, or later in a copy from another server, or in a publication. Such a later
message counts as carrying the post if it contains the post's text, and has no other known purpose. Bots repeat their
texts, so the text alone may fit several posts: `_posts_carried_by` chooses among them.

A *route* is how a post reaches a server: the message's pattern, kind and port, such as `request sync 5560`. The same
post may arrive by several routes.
"""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import islice, takewhile

from coreto.journal.traffic_events import Reading
from coreto.projects.tap.formats.payloads import FORMATS
from coreto.projects.tap.meaning.content import fields_of, first_hop
from coreto.projects.tap.meaning.reading import Meaning
from coreto.projects.tap.message import Host, WireMessage
from coreto.wire.codec import UndecodableError

POSTS_MAX = 5000
"""How many of the latest posts are followed."""
SAME_TEXT_MAX = 300
"""How many of them may have the same text."""
TEXT_MAX = 200
"""Texts are compared by this many letters."""
DEPTH_MAX = 10
"""Texts are looked for down to this depth of nesting."""
BINARY = "\0binary"
"""Stands for any binary value among the texts of a message."""
SEARCHED_MAX = 8
"""The latest posts whose text is also looked for inside a longer one, as in `ana: oi`."""


@dataclass(eq=False, slots=True)
class Post:
    """A chat message. Its `id` is that of the client's request."""

    id: str
    channel: str
    text: str
    routes_by_server: dict[Host, set[str]] = field(default_factory=dict)
    """The routes on which each server has received it."""
    may_have_hidden_copies: bool = False
    """Whether a server has since received binary data, in which a copy could not be recognised."""
    arrival_count: int = 0
    """How many messages have brought it to a server, or to a socket that may be a server's, counting the request."""
    has_common_text: bool = False
    """Whether another post has the same text, so that a copy may have been counted for the wrong one."""


class Posts:
    """Recent posts, and the servers that have received each."""

    def __init__(
        self, meaning: Meaning, on_accepted: Callable[[Post, float], None], on_copy: Callable[[], None]
    ) -> None:
        """`on_accepted` gets each post that a server has accepted, with the time of the reply. `on_copy` is called for
        each message that shows that the servers replicate."""
        self._meaning = meaning
        self._on_accepted = on_accepted
        self._on_copy = on_copy
        self._by_id: dict[str, Post] = {}
        self._by_text: dict[str, deque[Post]] = {}

    def follow(self, hop: WireMessage, act: str) -> Reading | None:
        """Take a message with its purpose. Return what it says about posts: a new one's text, a refusal, or which ones
        it brings to a server."""
        is_request = act in ("publish", "direct")
        if is_request and hop.pattern == "reply":
            if self._meaning.is_refusal(hop):
                return Reading(refused=True)
            if hop.origin is None and hop.request and (post := self._by_id.get(first_hop(hop.request).id)):
                self._on_accepted(post, hop.time)
            return None
        text = self._meaning.text(hop)[:TEXT_MAX] if is_request and hop.origin is None else None
        if text is not None:
            self._add(hop, self._meaning.channel(hop), text)
        # Some brokers make the copies themselves, in messages that have no known act.
        is_copy = act in ("post", "copy") or (not act and hop.sender.role != "client")
        posts: tuple[str, ...] = ()
        if self._by_id and (is_request or is_copy):
            if hop.receiver.role == "server":
                posts = self._deliver(hop, is_request=is_request)
            elif hop.receiver.role == "unknown":  # it may be a socket of a server
                self._deliver(hop, is_request=is_request)
        if posts and _shows_replication(hop, act):
            self._on_copy()
        return Reading(text=text, posts=posts) if posts or text is not None else None

    def _add(self, request: WireMessage, channel: str, text: str) -> None:
        """Begin to follow the post that a client's request publishes. The post has the id of that request."""
        post = self._by_id[request.id] = Post(request.id, channel, text[:TEXT_MAX])
        same_text = self._by_text.setdefault(post.text, deque(maxlen=SAME_TEXT_MAX))
        if same_text:
            post.has_common_text = same_text[-1].has_common_text = True
        same_text.append(post)
        if len(self._by_id) > POSTS_MAX:
            oldest = self._by_id.pop(next(iter(self._by_id)))
            # If it is also the newest post with its text, no followed post has that text any more.
            if self._by_text[oldest.text][-1] is oldest:
                del self._by_text[oldest.text]

    def _deliver(self, hop: WireMessage, *, is_request: bool) -> tuple[str, ...]:
        """Record which posts a message brings to its receiver, a server. Return the ids of those that the server did
        not have. `is_request`: the purpose of the message is to publish or to send a direct message."""
        route = f"{hop.pattern} {hop.kind} {hop.port}"
        if own_post := self._by_id.get(first_hop(hop).id):  # the client's own request, perhaps through a broker
            own_post.arrival_count += 1
            carried_posts = [own_post]
        elif is_request:  # any other request of a client brings no post, even if it has the same text
            carried_posts = []
        else:
            carried_posts = list(self._posts_carried_by(hop, route))
        new_post_ids = tuple(post.id for post in carried_posts if hop.receiver not in post.routes_by_server)
        for post in carried_posts:
            post.routes_by_server.setdefault(hop.receiver, set()).add(route)
        return new_post_ids

    def _posts_carried_by(self, hop: WireMessage, route: str) -> Iterator[Post]:
        """Yield the posts that a copy or a publication brings.

        A text that occurs n times stands for the latest n posts with that text that the server has not yet received on
        this route. If bots sent "oi" as the posts 1, 2 and 3, and a snapshot has brought 1, then a snapshot with two
        "oi" brings 2 and 3.
        """
        counts = _text_counts(hop)
        if BINARY in counts or hop.format == "bytes":
            for post in takewhile(lambda post: not post.may_have_hidden_copies, reversed(self._by_id.values())):
                post.may_have_hidden_copies = True
        for text, count in self._posted_texts(counts).items():
            same_text = list(self._by_text[text]) if text else []
            # Count the arrival even on a known route: two servers' sockets may have been taken for those of one.
            for post in same_text[-1:]:
                post.arrival_count += 1
            # Each step narrows the candidates. The first two are skipped if they would leave none.
            in_named_channel = [
                post for post in same_text if post.channel in counts or post.channel == hop.topic
            ] or same_text
            known_to_author = [
                post for post in in_named_channel if hop.author in post.routes_by_server
            ] or in_named_channel
            not_yet_received = [
                post for post in known_to_author if route not in post.routes_by_server.get(hop.receiver, ())
            ]
            yield from not_yet_received[-count:]

    def _posted_texts(self, counts: dict[str, int]) -> dict[str, int]:
        """Return the texts that are those of posts. If none is, a recent post may end a longer text: `ana: oi`."""
        if exact_matches := {text: count for text, count in counts.items() if text in self._by_text}:
            return exact_matches
        for post in islice(reversed(self._by_id.values()), SEARCHED_MAX):
            if post.text and any(text.endswith(f" {post.text}") for text in counts):
                return {post.text: 1}
        return {}


def _shows_replication(hop: WireMessage, act: str) -> bool:
    """Whether a message that brings a post to a server was meant as a copy."""
    if act in ("publish", "direct"):  # a client's request, unless another server passes it on
        return hop.sender.role == "server"
    # Servers may replicate by subscribing to the channels. But on a shared address, the SUB socket may be a client's.
    return act != "post" or not hop.receiver.addresses


def _text_counts(hop: WireMessage) -> dict[str, int]:
    """Return how often each text occurs under one key: `{"text": "oi", "last": "oi"}` is one post, and not two."""
    by_key = Counter(pair for part in hop.parts for pair in _texts(fields_of(part), "", 0))
    return {text: count for (_key, text), count in reversed(by_key.most_common())}


def _texts(value: object, key: str, depth: int) -> Iterator[tuple[str, str]]:
    """Yield each text with its key. Servers often send their whole state as JSON inside one string."""
    if isinstance(value, bytes):
        yield key, BINARY
    elif isinstance(value, str):
        yield key, value[:TEXT_MAX]
        if value.startswith(("{", "[")):
            with suppress(UndecodableError):
                value = FORMATS["json"].decode(value.encode("utf-8", "replace"))
    if isinstance(value, dict) and depth < DEPTH_MAX:
        for name, inner in value.items():
            yield from _texts(inner, str(name), depth + 1)
    elif isinstance(value, list) and depth < DEPTH_MAX:
        for inner in value:
            yield from _texts(inner, key, depth + 1)
