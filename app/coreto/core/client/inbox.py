"""Delivers every message of a topic once and in order.

The proxy may lose publications, and anybody can publish through it (replication.md §8). So a publication only
*announces* that the topic has a new message. The inbox then requests the `history` (a *fetch*) and delivers what it
returns. The next fetch of a topic is due:

- soon, if the topic is *behind*: a message has been announced, but not delivered;
- after `POLL_INTERVAL`, while the proxy is down, so that the history takes the proxy's place;
- otherwise after `Settings.tail_poll` without new messages, because the latest publication may have been lost.

The messages of a channel are numbered 1, 2, 3 … If the channel is deleted and created again, they begin at 1 again. But
log indexes always increase, so they show whether a message is new.

A channel's *id* (`created`) is the log index of its creation. Once it is known, each fetch carries it, so the reply
says if the channel was renamed or removed. The subscription then moves to the new name, or waits for a *successor*: the
next channel with the old name.
"""

from __future__ import annotations

from typing import Literal

import msgspec

from coreto.core.settings import Settings
from coreto.wire.limits import HISTORY_ROWS_MAX
from coreto.wire.publication import HistoryPage, Publication

FETCH_PACE = 0.05
"""Under steady traffic, the pause between two fetches of a topic is this many seconds times the number of topics. So a
client sends about 20 fetches a second in all, and stays below its rate limit."""
FETCH_TIMEOUT = 2.0
"""Seconds until an unanswered fetch is retried."""
CONFIRM_TRIES = 5
"""After this many fetches without the announced message, its publication counts as forged."""
CONFIRM_PAUSE = 0.1
"""Seconds between two fetches for an announced message."""
POLL_INTERVAL = 0.5
"""Seconds between two fetches of a topic while the proxy is down."""
PROXY_RECONNECT_SECONDS = 2.0
"""After the proxy is back, the inbox goes on polling for this long, because the servers may reconnect to it later than
we do."""
LATEST = -1
"""Value of `Fetch.after` that requests the latest message."""
NO_HISTORY = -2
"""Value of `after` in `Inbox.follow` for external servers: never fetch, and deliver each publication as it arrives."""


class Fetch(msgspec.Struct, frozen=True):
    """A request for the messages of a topic whose `seq` is above `after`. `direct`: whether the topic is a user, and
    not a channel."""

    topic: str
    direct: bool
    after: int
    created: int = 0
    """The id of the channel, or 0 if it is unknown."""

    def query(self) -> dict[str, object]:
        """Return the data of the `history` request."""
        query: dict[str, object] = {"user" if self.direct else "channel": self.topic}
        if self.after == LATEST:
            query["limit"] = 1
        else:
            query["after"] = self.after
            query["limit"] = HISTORY_ROWS_MAX
        if self.created:
            query["created"] = self.created
        return query


class ChannelChange(msgspec.Struct, frozen=True):
    """A change to a subscribed channel. `text` is the new name, or the new topic (empty for none)."""

    channel: str
    change: Literal["topic", "rename", "remove"]
    text: str = ""
    author: str = ""


class Topic(msgspec.Struct, eq=False):
    """The state of one subscription."""

    name: str
    direct: bool
    last_seq: int = LATEST
    """The seq of the latest delivered message, or `LATEST` before the first reply."""
    created: int = 0
    """The id of the channel, or 0 if it is unknown."""
    about: str = ""
    """The line of text that describes the channel. Users call that its topic."""
    renamed_by: str = ""
    """The user who renamed the channel last."""
    pending_name: str = ""
    """The new name of the channel, while another subscription still has that name."""
    is_successor: bool = False
    """Whether the subscribed channel was removed, and this subscription waits for the next channel with its name."""
    complete_index: int = 0
    """All messages up to this log index have been delivered."""
    announced_index: int = 0
    """The greatest log index in any publication so far."""
    fetched_at: float = float("-inf")
    next_fetch_at: float = float("-inf")
    """The earliest time of the next fetch."""
    unconfirmed_fetches: int = 0
    """Number of fetches in a row without the announced message."""
    last_activity_at: float = 0.0
    """The time of the latest publication, fetch or reply."""

    @property
    def is_behind(self) -> bool:
        """Whether the history may have messages that have not been delivered yet."""
        return self.last_seq == LATEST or self.announced_index > self.complete_index


class Inbox:
    """Puts messages in order. `take` returns what to show, and `fetches` returns the requests to send."""

    def __init__(self, settings: Settings) -> None:
        self._settings = settings
        self._topics: dict[str, Topic] = {}
        self._deliveries: list[Publication | ChannelChange] = []
        self._fetches: list[Fetch] = []
        self._polls_until = float("-inf")
        """Up to this time the proxy is not relied on. Infinity while it is down."""

    def follow(self, name: str, *, direct: bool, now: float, after: int = LATEST) -> None:
        """Subscribe to a topic. Deliver the messages after message `after`; by default, only new messages."""
        topic = Topic(name, direct, after, last_activity_at=now)
        self._topics[name] = topic
        self._fetch(topic, now)

    def leave(self, name: str) -> None:
        self._topics.pop(name, None)

    def leave_removed(self, name: str) -> None:
        """End the subscription to a removed channel, so that it does not wait for a successor. If another subscribed
        channel has been renamed to this name meanwhile, keep that one."""
        if name in self._topics and self._topics[name].is_successor:
            del self._topics[name]

    def on_publication(self, publication: Publication, now: float) -> None:
        topic = self._topics.get(publication.topic)
        if topic is None:
            return  # a SUB socket also receives topics that only begin like ours
        topic.last_activity_at = now
        # Deliver a message without a number at once. For any other, and for the change of a channel, fetch.
        is_external = publication.seq == 0 or topic.last_seq == NO_HISTORY
        if is_external and not publication.change:
            self._deliveries.append(publication)
        elif publication.index > topic.complete_index:
            topic.announced_index = max(topic.announced_index, publication.index)
            self._fetch_if_due(topic, now)

    def on_proxy(self, now: float, *, is_up: bool) -> None:
        """Note whether the proxy is connected."""
        if is_up:
            self._polls_until = min(self._polls_until, now + PROXY_RECONNECT_SECONDS)
        else:
            self._polls_until = float("inf")

    def on_reconnected(self, now: float) -> None:
        """Repeat unanswered fetches now, because they went to an endpoint that is not used any more."""
        for topic in self._topics.values():
            topic.next_fetch_at = min(topic.next_fetch_at, now)
            if not topic.complete_index:  # until its first reply, it lacks the id by which it would follow a rename
                self._fetch(topic, now)

    def on_history(self, fetch: Fetch, page: HistoryPage, now: float) -> None:
        """Handle the reply to a fetch, and deliver its new messages."""
        topic = self._topics.get(fetch.topic)
        if topic is None or _is_stale(topic, fetch, page):
            return
        topic.last_activity_at = now
        was_created_again = page.created and topic.created not in (0, page.created)
        if page.is_removed or was_created_again:
            self._follow_successor(topic, page, now)
            return
        if page.renamed:
            topic.renamed_by = page.author
            self._follow_rename(topic, page.renamed, now)
            return
        if page.created != topic.created and (old_subscription := self._topic_of_channel(page.created)):
            # We follow this channel as `a`, it was renamed to `b`, and the user subscribes to `b` before we notice.
            # Delivering this page could repeat messages. So let `a` find its new name, and replace this subscription.
            self._fetch(old_subscription, now)
            return
        self._on_page(topic, fetch, page, now)

    def on_shared_history(self, fetch: Fetch, page: HistoryPage, now: float) -> None:
        """Use the reply to another inbox's fetch, if it is about the same channel and saves us a request."""
        topic = self._topics.get(fetch.topic)
        is_plain_page = page.created and not (fetch.direct or page.renamed or page.is_removed or page.more)
        if topic is None or not is_plain_page or topic.created != page.created:
            return
        if page.index >= topic.announced_index:  # an older page would make the announcement look forged
            self.on_history(fetch, page, now)

    def _on_page(self, topic: Topic, fetch: Fetch, page: HistoryPage, now: float) -> None:
        """Deliver a page of the subscribed channel, and plan the next fetch."""
        previous_seq = topic.last_seq
        self._deliver(topic, page.messages)
        # Report a new description of the channel, but not the one that it had when we subscribed.
        if topic.created and page.about != topic.about:
            self._deliveries.append(ChannelChange(topic.name, "topic", page.about, page.author))
        topic.created = page.created
        topic.about = page.about
        topic.pending_name = ""
        # `more`: the reply had no room for all messages. A fetch for `LATEST` wants only one anyway.
        if page.more and fetch.after != LATEST:
            self._fetch(topic, now)
            return
        # `page.index` is how far the server has applied the log, so the page lacks no message up to there.
        last_message_index = page.messages[-1].index if page.messages else 0
        topic.complete_index = max(topic.complete_index, page.index, last_message_index)
        topic.next_fetch_at = topic.fetched_at + FETCH_PACE * len(self._topics)
        if topic.last_seq != previous_seq:
            topic.unconfirmed_fetches = 0
        elif topic.is_behind:
            self._retry_unconfirmed(topic, now)
        self._fetch_if_due(topic, now)

    def tick(self, now: float) -> None:
        """Create the fetches that are due."""
        for topic in self._topics.values():
            if now >= self._fetch_due_at(topic):
                self._fetch(topic, now)

    def deadline(self) -> float:
        return min((self._fetch_due_at(topic) for topic in self._topics.values()), default=float("inf"))

    def names(self) -> set[str]:
        """Return the topics whose publications the inbox needs. They change when a channel is renamed."""
        return set(self._topics)

    def take(self) -> list[Publication | ChannelChange]:
        """Return the messages and the changes of channels to show, in order."""
        deliveries = self._deliveries
        self._deliveries = []
        return deliveries

    def fetches(self) -> list[Fetch]:
        """Return the `history` requests to send."""
        fetches = self._fetches
        self._fetches = []
        return fetches

    def _topic_of_channel(self, channel_id: int) -> Topic | None:
        for topic in self._topics.values():
            if channel_id and topic.created == channel_id:
                return topic
        return None

    def _follow_successor(self, topic: Topic, page: HistoryPage, now: float) -> None:
        """Fetch all messages of the next channel with this name, because ours was deleted."""
        if page.is_removed:
            self._deliveries.append(ChannelChange(topic.name, "remove", author=page.author))
        successor = Topic(
            topic.name,
            direct=False,
            last_seq=0,
            created=0 if page.is_removed else page.created,
            about=page.about,
            is_successor=page.is_removed,
            complete_index=topic.complete_index,
        )
        self._topics[topic.name] = successor
        self._fetch(successor, now)

    def _follow_rename(self, topic: Topic, new_name: str, now: float) -> None:
        """Move a subscription to the new name of its channel. Subscriptions are stored by name, so there are three
        cases:

        - No other channel of ours has that name: move at once.
        - Our channels have exchanged their names, such as `a` and `b`: move them all together.
        - Another subscription still has the name. Its channel must have been renamed or removed too, so fetch it to
          find out, and try again soon.
        """
        topic.pending_name = new_name
        name_holder = self._topics.get(new_name)
        # A subscription without a channel id has not found its channel yet, so it is simply replaced.
        if name_holder is None or not name_holder.created:
            self._deliveries.append(ChannelChange(topic.name, "rename", new_name, topic.renamed_by))
            del self._topics[topic.name]
            self._rename([topic], now)
        elif cycle := self._rename_cycle(topic):  # the channels have swapped names, so we follow the same names
            self._rename(cycle, now)
        else:
            self._fetch(name_holder, now)
            topic.announced_index = max(topic.announced_index, topic.complete_index + 1)  # so it is fetched again
            topic.next_fetch_at = now + CONFIRM_PAUSE

    def _rename_cycle(self, topic: Topic) -> list[Topic]:
        """Return the topics that each wait for the name of the next, if they form a cycle with `topic`."""
        chain = [topic]
        while True:
            name_holder = self._topics.get(chain[-1].pending_name)
            if name_holder is topic:
                return chain
            if name_holder is None or name_holder in chain:
                return []
            chain.append(name_holder)

    def _rename(self, topics: list[Topic], now: float) -> None:
        for topic in topics:
            topic.name = topic.pending_name
            topic.pending_name = ""
            self._topics[topic.name] = topic
            self._fetch(topic, now)

    def _deliver(self, topic: Topic, messages: tuple[Publication, ...]) -> None:
        """Deliver the messages that continue the topic without a gap. The first reply to a subscription from `LATEST`
        only tells where to begin."""
        if topic.last_seq == LATEST:
            topic.last_seq = messages[-1].seq if messages else 0
        for message in messages:
            if message.seq == topic.last_seq + 1:
                topic.last_seq = message.seq
                # A successor starts at seq 0, and so may fetch messages from before `complete_index`. Skip them.
                if message.index > topic.complete_index:
                    self._deliveries.append(message)

    def _retry_unconfirmed(self, topic: Topic, now: float) -> None:
        """Fetch the history again soon, because it lacks an announced message. After a few attempts, ignore the
        announcement."""
        topic.unconfirmed_fetches += 1
        topic.next_fetch_at = now + CONFIRM_PAUSE
        if topic.unconfirmed_fetches >= CONFIRM_TRIES:
            topic.unconfirmed_fetches = 0
            topic.announced_index = topic.complete_index

    def _fetch_due_at(self, topic: Topic) -> float:
        """Return the time of the next fetch, by the three cases at the top of this file."""
        if topic.last_seq == NO_HISTORY:
            return float("inf")
        if topic.is_behind:
            return topic.next_fetch_at
        if topic.last_activity_at < self._polls_until:
            # All inboxes of a program ask at the same moments, so that they can share their requests.
            next_poll_at = (topic.last_activity_at // POLL_INTERVAL + 1) * POLL_INTERVAL
            return max(topic.next_fetch_at, next_poll_at)
        return max(topic.next_fetch_at, topic.last_activity_at + self._settings.tail_poll)

    def _fetch_if_due(self, topic: Topic, now: float) -> None:
        if topic.is_behind and now >= topic.next_fetch_at:
            self._fetch(topic, now)

    def _fetch(self, topic: Topic, now: float) -> None:
        if topic.last_seq == NO_HISTORY:
            return
        topic.fetched_at = now
        topic.last_activity_at = now
        topic.next_fetch_at = now + FETCH_TIMEOUT
        self._fetches.append(Fetch(topic.name, topic.direct, topic.last_seq, topic.created))


def _is_stale(topic: Topic, fetch: Fetch, page: HistoryPage) -> bool:
    """Whether a reply must be ignored, because the subscription has moved on since its fetch."""
    # A fetch for `LATEST` only finds out where to begin. Its reply is of no use once we know that, and no other reply
    # is of use before.
    has_start_changed = (fetch.after == LATEST) != (topic.last_seq == LATEST)
    is_for_other_position = has_start_changed or fetch.after > topic.last_seq
    # The subscription has changed its channel id since the fetch, and the reply is not about the new one.
    is_for_other_channel = topic.created not in (fetch.created, page.created)
    is_older_than_last_reply = 0 < page.index < topic.complete_index
    return is_for_other_position or is_for_other_channel or is_older_than_last_reply
