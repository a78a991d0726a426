"""The chat with a student's server, to which Coreto is an ordinary client of the course.

Such a server has the assignment's six services, and perhaps `history`. It names no rules in its refusals, and keeps no
topics, read positions or protected names. Without `history`, only the reply to a write confirms a message.
"""

from __future__ import annotations

import threading
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

import msgspec

from coreto.client.chat import NetworkChat
from coreto.client.errors import ClientError, RefusedError
from coreto.client.inbox import ChannelChange, Received
from coreto.client.unreadable import unreadable_reply
from coreto.core.client.inbox import NO_HISTORY
from coreto.wire.envelope import UnreadableReplyError, names_in

ECHOES_MAX = 256
"""Maximum sent messages whose publication is awaited."""
_SUCCESSES = ("ok", "sucesso", "success")
"""The values of `status` that confirm a message."""


class _Echo(NamedTuple):
    """Identifies the publication of a message that this chat has sent. The assignment gives messages no id."""

    topic: str
    user: str
    text: str


class CourseChat:
    """Takes the place of a `NetworkChat` for a student's server, and uses its connections.

    What is not defined here goes to that chat. Its admin commands use the reference and the servers' own ports, and
    its other requests raise `UnsupportedError` before anything is sent (see `Client._require_service`).
    """

    def __init__(self, chat: NetworkChat) -> None:
        self._chat = chat
        self._has_history = "history" in chat.directory.course_services
        self._user = ""
        """The user whose direct messages this chat receives."""
        self._lock = threading.Lock()
        self._sending: _Echo | None = None
        self._early_echoes: list[Received] = []
        """Publications of `_sending` that have overtaken its reply."""
        self._confirmed: deque[_Echo] = deque(maxlen=ECHOES_MAX)
        self._unconfirmed: deque[_Echo] = deque(maxlen=ECHOES_MAX)
        """The sent messages whose publication has not arrived, by whether the server's reply has confirmed them."""

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 -- any member of `NetworkChat`
        return getattr(self._chat, name)

    def protected_names(self) -> Sequence[str]:
        return ()

    def channel_topics(self) -> Mapping[str, str]:
        return {}

    topic_authors = renamed_channels = channel_topics

    def create_channel(self, channel: str, user: str = "") -> Mapping[str, Any]:
        """Give the refusal of an existing channel its rule, so that the prompt enters the channel."""
        try:
            return self._chat.create_channel(channel, user)
        except RefusedError as refusal:
            if refusal.code == "refused" and not refusal.rule and self._may_exist(channel):
                refusal.rule = "channel_exists"
            raise

    def _may_exist(self, channel: str) -> bool:
        """Whether the server lists a channel, or lists its channels in a shape that we can't read."""
        reply = self._chat.ask("channels")
        names = names_in("channels", reply)
        has_empty_list = any(value in ([], {}) for value in reply.values())
        return channel in names if names else not has_empty_list

    def publish(self, user: str, channel: str, text: str) -> Mapping[str, Any]:
        return self._send("publish", _Echo(channel, user, text), lambda: self._chat.publish(user, channel, text))

    def message(self, src: str, dst: str, text: str, *, warn: bool = False) -> Mapping[str, Any]:
        return self._send("message", _Echo(dst, src, text), lambda: self._chat.message(src, dst, text))

    def _send(self, service: str, echo: _Echo, request: Callable[[], dict[str, Any]]) -> Mapping[str, Any]:
        with self._lock:
            self._sending = echo
        awaited_echoes = self._confirmed
        try:
            reply = request()
            if str(reply.get("status")).lower() not in _SUCCESSES:
                raise unreadable_reply(self._chat.address, service, UnreadableReplyError("fields", reply, "status"))
        except ClientError:
            awaited_echoes = self._unconfirmed
            raise
        finally:
            with self._lock:
                self._sending = None
                awaited_echoes.append(echo)
        self._chat.needs_proxy = True
        # The prompt shows a numbered message when the history delivers it, and any other at once.
        return reply if self._has_history else reply | {"seq": None}

    def follow(self, topic: str, *, direct: bool = False, after: int | None = None) -> None:
        if direct:
            self._user = topic
        self._chat.follow(topic, direct=direct, after=after if self._has_history else NO_HISTORY)

    def arrivals(self) -> Sequence[Received | ChannelChange]:
        """Without `history`, return the publications as they came, except those of our own confirmed messages: the
        prompt has shown these with their ✓."""
        if self._has_history:
            return self._chat.arrivals()
        with self._lock:
            publications = [
                *self._early_echoes,
                *(item for item in self._chat.arrivals() if isinstance(item, Received)),
            ]
            self._early_echoes = []
            messages = []
            for received in publications:
                # The assignment fixes only a publication's topic, so nothing else says that a message is direct.
                is_direct = received.direct or received.topic == self._user
                publication = msgspec.structs.replace(received, direct=is_direct, seq=0, index=0)
                echo = _Echo(publication.topic, publication.user, publication.message)
                if echo in self._confirmed:
                    self._confirmed.remove(echo)
                elif echo == self._sending:
                    self._early_echoes.append(publication)
                elif echo in self._unconfirmed:
                    self._unconfirmed.remove(echo)
                    messages.append(msgspec.structs.replace(publication, confirmed=False))
                else:
                    # Nothing can confirm it, so a person would see a warning on every message. Scripts get the mark.
                    is_trusted = self._chat.serves_person
                    messages.append(msgspec.structs.replace(publication, confirmed=is_trusted))
            return messages


ChatConnection = NetworkChat | CourseChat
"""A prompt's connection to the cluster. Each of its requests may raise `ClientError`."""
