"""Processes what a prompt's subscriptions deliver: messages, and changes of channels."""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Iterable
from typing import Any, Protocol

import msgspec

from coreto.client.inbox import ChannelChange
from coreto.output.render import DisplayOptions
from coreto.output.results import ChatMessage
from coreto.prompt.chat.active_users import ActiveUsers
from coreto.prompt.chat.own_messages import OwnMessages
from coreto.prompt.chat.read_position_sync import Sharing
from coreto.prompt.chat.unread_counts import Places
from coreto.prompt.cluster.notices import Notices
from coreto.prompt.interfaces import Chat, Known, Received
from coreto.texts import _
from coreto.wire.names import mentions


class Receiver(Protocol):
    """The part of a prompt's state that arrivals read and change; `ChatSession` explains each member."""

    chat: Chat
    user: str
    place: str
    known: Known
    view: DisplayOptions
    ignored: tuple[str, ...]
    places: Places
    sharing: Sharing
    people: ActiveUsers
    notices: Notices
    own: OwnMessages
    seen: deque[ChatMessage]
    last_sent: ChatMessage | None

    def follows(self, topic: str, *, direct: bool) -> bool: ...

    def forget(self, place: str) -> None: ...

    def remember(self, *, users: Iterable[str] = ()) -> None: ...


class Arrivals:
    """Decides which received messages are shown and which are unread, and keeps the session's names current."""

    def __init__(self, session: Receiver) -> None:
        self._session = session
        self.entering = ""
        """The conversation that is being entered. What arrives for it waits until its history has been shown."""
        self.own_topic = ("", "")
        """The channel and the topic that the user has set last. This change needs no notice."""
        self._held: deque[Received | ChannelChange] = deque()
        self._backlog: deque[Received | ChannelChange] = deque()
        """What has arrived, and has not been processed yet."""
        self._to_show: list[ChatMessage] = []
        self._seen: dict[str, int] = {}
        """The log index of the latest shown message of each conversation."""
        self._seqs: dict[str, int] = {}
        """The number of the latest processed message of each channel."""
        self._receiving = threading.Lock()

    def begin(self, place: str, *, index: int = 0, seq: int = 0) -> None:
        """Record the log index and the number of the latest message that the prompt has of a conversation."""
        self._seen[place], self._seqs[place] = index, seq

    def clear(self) -> None:
        """Forget all positions, because another cluster has other ones."""
        self._seen, self._seqs = {}, {}

    def take(self, limit: int | None = None) -> list[ChatMessage]:
        """Process up to `limit` received messages, and return those that should be shown now."""
        with self._receiving:
            self._backlog.extend(self._session.chat.arrivals())
            self._process(len(self._backlog) if limit is None else min(limit, len(self._backlog)))
            shown, self._to_show = self._to_show, []
        return shown

    @property
    def has_backlog(self) -> bool:
        """Whether `take` has left some messages for its next call."""
        return bool(self._backlog)

    def follow_changes(self) -> None:
        """Process the changes of channels that have arrived, so that the next command uses the current names."""
        with self._receiving:
            self._backlog.extend(self._session.chat.arrivals())
            if any(isinstance(item, ChannelChange) for item in self._backlog):
                self._process(len(self._backlog))

    def follow_rename(self, channel: str, name: str) -> None:
        """Follow a joined channel to its new name, although the subscription may not have noticed the change yet."""
        self.follow_changes()
        with self._receiving:
            if channel in self._session.known.joined:
                self._session.chat.unfollow(channel)
                self._follow_change(ChannelChange(channel, "rename", name))
                self._session.chat.follow(name, after=self._seqs.get(name))

    def _process(self, count: int) -> None:
        arrived = [*self._held, *(self._backlog.popleft() for _number in range(count))]
        self._held.clear()
        for item in arrived:
            if isinstance(item, ChannelChange):
                self._follow_change(item)
            elif (spoken := self._arrive(item)) is not None:
                self._to_show.append(spoken)
        if arrived:
            self._note_speakers([item for item in arrived if not isinstance(item, ChannelChange)])

    def _follow_change(self, change: ChannelChange) -> None:
        channel, text = change.channel, change.text
        if channel == self.entering:
            self._held.append(change)
        elif channel not in self._session.known.joined:
            if change.change == "rename" and text not in (*self._session.known.joined, self.entering):
                self._session.chat.unfollow(text)  # the user left while the subscription was moving
        elif change.change == "rename":
            self._rename(channel, text)
            self._announce(_("The channel {channel} is now called {name}.", channel=channel, name=text), change)
        elif change.change == "remove":
            self.drop(channel)
            self._announce(_("The channel {channel} was removed.", channel=channel), change)
        elif not text:
            self._session.notices.add(_("{channel} no longer has a topic.", channel=channel))
        elif self.own_topic != (channel, text):
            self._session.notices.add(topic_sentence(channel, text, change.author))

    def _announce(self, sentence: str, change: ChannelChange) -> None:
        author = [_("{user} did that.", user=change.author)] if change.author else []
        self._session.notices.add(" ".join([sentence, *author]))

    def _rename(self, channel: str, name: str) -> None:
        def renamed(names: tuple[str, ...]) -> tuple[str, ...]:
            return tuple(dict.fromkeys(name if each == channel else each for each in names))

        self._seen[name] = max(
            self._seen.get(name, 0) if name in self._session.known.joined else 0, self._seen.pop(channel, 0)
        )
        self._seqs[name] = self._seqs.pop(channel, 0)
        self._session.places.rename(channel, name)
        self._session.sharing.rename(channel, name)
        known = self._session.known
        self._session.known = msgspec.structs.replace(
            known, joined=renamed(known.joined), channels=renamed(known.channels)
        )
        if self._session.place == channel:
            self._session.place = name

    def drop(self, channel: str) -> None:
        """Forget a channel that no longer has this name. Unlike `leave`, tell neither the servers nor the inbox: the
        name may belong to another channel by now."""
        self._session.sharing.rename(channel, "")
        self._seen.pop(channel, None)
        self._session.known = msgspec.structs.replace(
            self._session.known, channels=tuple(c for c in self._session.known.channels if c != channel)
        )
        self._session.forget(channel)

    def _arrive(self, message: Received) -> ChatMessage | None:
        """Convert a received message for display, and update the number of unread messages. Return None if the message
        should not be shown now."""
        place = f"@{message.user}" if message.direct else message.topic
        if self.entering in (place, message.topic):
            self._held.append(message)
            return None
        if not self._session.follows(message.topic, direct=message.direct) or not self._is_new(message, place):
            return None  # arrived while the user was leaving, or was shown already
        self._seqs[place] = max(self._seqs.get(place, 0), message.seq or 0)
        if message.user in self._session.ignored:
            return None
        mine = message.user == self._session.user and message.confirmed
        own = self._session.own.recognise(message.topic, message.seq or 0, message.message) if mine else False
        if own and self._session.last_sent is not None:
            self._session.last_sent = msgspec.structs.replace(self._session.last_sent, clock=message.clock)
        mention = not mine and not message.direct and mentions(message.message, self._session.user)
        self._session.places.arrived(place, message.index, counts=not mine, mention=mention or message.direct)
        if own is None or not (
            self._session.view.all or own or mention or message.direct or place == self._session.place
        ):
            return None
        spoken = _spoken(message, is_own=bool(own), mention=mention)
        self._session.seen.append(spoken)
        return spoken

    def _is_new(self, message: Received, place: str) -> bool:
        """Return whether a message arrives for the first time, and record that it has arrived."""
        # Numbers begin again in the next channel with the same name, but log indexes always increase.
        if not message.confirmed or not message.index:
            return True
        seen = self._seen.get(place, 0)
        self._seen[place] = max(seen, message.index)
        return message.index > seen

    def _note_speakers(self, arrived: list[Received]) -> None:
        speakers = {message.user: message.time for message in reversed(arrived) if message.confirmed}
        self._session.remember(users=speakers)
        for user, when in speakers.items():
            self._session.people.spoke(user, when)


def topic_sentence(channel: str, topic: str, author: str) -> str:
    """The author comes first, so that the text of a topic cannot pass for its signature."""
    if author:
        return _("The topic of {channel}, set by {user}, is: {topic}", channel=channel, user=author, topic=topic)
    return _("The topic of {channel} is: {topic}", channel=channel, topic=topic)


def _spoken(message: Received, **marks: Any) -> ChatMessage:  # noqa: ANN401 -- the marks of a message
    return ChatMessage(
        message.topic,
        message.user,
        message.message,
        message.time,
        message.direct,
        message.confirmed,
        message.clock,
        index=message.index,
        by_teacher=message.by_teacher,
        private=message.private,
        **marks,
    )
