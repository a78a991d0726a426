"""What a subscription knows about one of its topics: a channel, or the direct messages to a user.

A subscription gets its messages by *fetches*: numbered `history` requests, which `fetch_plan` chooses. A topic is
*complete* after a fetch that has returned all its messages so far. It has *news*, and should soon be fetched again, for
one of two reasons:

- A *hint* has arrived: a publication from the proxy that announces a new message, with its log index.
- It is *behind*: a reply had no room for all its messages, or a fetch has failed.

Replies may arrive out of order, and a reply to an early fetch must not clear news that came later. So each reason is
stored with the number of the latest fetch at that time. For example, if a topic falls behind while fetch 8 is in
progress, only the reply to fetch 9 or later shows that it has caught up.
"""

from __future__ import annotations

import math

import msgspec

from coreto.client.errors import RefusedError
from coreto.core.client.inbox import Fetch
from coreto.texts import _
from coreto.wire.publication import HistoryPage, Publication


class Cursor(msgspec.Struct, eq=False):
    """A subscription's position in one topic. A new `TopicReader` resumes from here."""

    topic: str
    direct: bool
    """Whether the topic is a user, and not a channel."""
    last_seq: int
    """The seq of the latest message that has been fetched."""
    channel_id: int
    """The log index at which the channel was created. It stays the same when the channel is renamed."""


def first_cursor(topic: str, direct: bool, after: int | None, last_page: HistoryPage) -> Cursor:
    """Return where a new subscription begins: after the seq `after`, or else at the end of the history."""
    latest = last_page.messages[-1].seq if last_page.messages else 0
    if after is not None and after > latest:
        error_text = _("{name} has no message {after}: its latest is {latest}.", name=topic, after=after, latest=latest)
        raise RefusedError(error_text, "refused", "after_unknown")
    return Cursor(topic, direct, latest if after is None else after, last_page.created)


class TopicReader:
    """Tracks whether the servers may have messages beyond a cursor. Fetches are numbered from 1."""

    def __init__(self, cursor: Cursor) -> None:
        self.cursor = cursor
        self.complete_in = 0
        """The number of the latest fetch after which the topic was complete."""
        self.complete_at = -math.inf
        """When that fetch was sent."""
        self.complete_index = 0
        """The log index up to which the server had applied the log when it answered that fetch."""
        self.hint_index = 0
        """The greatest log index of an announced message that has not been fetched, or 0."""
        self.served_in = 0
        """The number of the latest fetch in which this topic was the first, or got messages. Of the topics that a fetch
        needs, the one with the lowest number comes first."""
        self._hinted_after = 0
        """The number of the latest fetch that had been sent when the latest hint came."""
        self._behind_after: int | None = None
        """The same for the latest `fall_behind`; None if the topic is not behind."""

    @property
    def has_news(self) -> bool:
        return self.hint_index > 0 or self._behind_after is not None

    def position(self) -> Fetch:
        cursor = self.cursor
        return Fetch(cursor.topic, cursor.direct, cursor.last_seq, cursor.channel_id)

    def on_hint(self, index: int, fetch_count: int) -> None:
        """Note a hint of a message at this log index. `fetch_count`: the number of the latest fetch that has been
        sent."""
        if index > self.complete_index:
            self.hint_index = max(self.hint_index, index)
            self._hinted_after = fetch_count

    def fall_behind(self, fetch_count: int) -> None:
        """Note that the topic must be fetched again."""
        self._behind_after = fetch_count

    def on_complete(self, fetch_number: int, sent_at: float, index: int, *, is_linear: bool) -> None:
        """Note that a fetch has brought all messages of the topic up to the log index `index`."""
        self.complete_in = max(self.complete_in, fetch_number)
        self.complete_at = max(self.complete_at, sent_at)
        self.complete_index = max(self.complete_index, index)
        if self._behind_after is not None and fetch_number > self._behind_after:
            self._behind_after = None
        # The hint is done with if the server had reached its index. Anybody can publish, so it may also be forged, with
        # an index that is never reached. A true message is committed before it is published, so a linear read that was
        # sent after the hint has it. After such a read, drop the hint in any case.
        if index >= self.hint_index or (is_linear and fetch_number > self._hinted_after):
            self.hint_index = 0

    def is_gone(self, page: HistoryPage) -> bool:
        """Whether a page says that the channel was deleted, or is about a new channel with its name."""
        return page.is_removed or page.created != self.cursor.channel_id

    def new_messages(self, page: HistoryPage) -> list[Publication]:
        """Return the messages of a page that follow the cursor without a gap. The caller moves the cursor."""
        messages: list[Publication] = []
        for message in page.messages:
            if message.seq == self.cursor.last_seq + len(messages) + 1:
                messages.append(message)
        return messages
