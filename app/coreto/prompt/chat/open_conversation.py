"""Enters a channel or a direct chat, and shows its latest messages."""

from __future__ import annotations

import msgspec

from coreto.client.errors import RefusedError
from coreto.output.results import ChatMessage, Done, Messages
from coreto.prompt.chat.history import as_spoken
from coreto.prompt.interpreter.name_suggestions import nearest
from coreto.prompt.names.protection import privacy_of
from coreto.prompt.session import ChatSession
from coreto.texts import _

HOME = "geral"
"""The default channel."""
JOIN_MESSAGES = 20
"""Messages shown on joining."""


def join(session: ChatSession, place: str) -> Done | Messages:
    """Enter a channel or a direct chat, and return its latest messages.

    A channel that does not exist is created. The name of a user opens the direct chat with that user.
    """
    if place.startswith("@"):
        session.require_user()
        _require_known(session, place[1:])
        if privacy := privacy_of(session, place[1:]):
            session.notices.add(privacy)
    marker = session.places.marker(place)
    try:
        rows = session.enter(place, JOIN_MESSAGES)
    except RefusedError as error:
        if error.rule != "channel_unknown":
            raise
        new = session.chat.renamed_channels().get(place)
        return join(session, new) if new else _create(session, place)
    topic = session.chat.channel_topics().get(place) if session.interactive and not place.startswith("@") else None
    author = session.chat.topic_authors().get(place) if topic else None
    where = f"{place} ({author}: {topic})" if author else f"{place} ({topic})" if topic else place
    if not rows:
        return Done(_("You are in {channel}, where nobody has written yet.", channel=where))
    rows = session.without_ignored(rows)
    messages = as_spoken(session, place, rows)
    is_new = [marker is not None and row.index > marker and row.user != session.user for row in rows]
    return Messages(_("You are in {channel}. The last messages:", channel=where), _marked(messages, is_new))


def _create(session: ChatSession, channel: str) -> Done | Messages:
    near = nearest(channel, [name for name in session.known.channels if name != channel])
    try:
        session.chat.create_channel(channel, "" if channel == HOME else session.user)
    except RefusedError as error:
        if error.rule == "name_is_user":
            return join(session, f"@{channel}")
        if error.rule != "channel_exists":  # somebody else was faster
            raise
    session.enter(channel, JOIN_MESSAGES)
    done = _("You are in {channel}, a new channel.", channel=channel)
    return Done(" ".join([done, *([_("If you meant {near}, type /join {near}.", near=near)] if near else [])]))


def _require_known(session: ChatSession, user: str) -> None:
    if user in session.known.users:
        return
    names = session.chat.users()
    session.remember_all(users=names)
    if user not in names:
        raise RefusedError(
            _("There is no user '{name}': type /users to see all users.", name=user), "refused", "user_unknown"
        )


def _marked(messages: tuple[ChatMessage, ...], new: list[bool]) -> tuple[ChatMessage, ...]:
    if True not in new:
        return messages
    first = new.index(True)
    marked = msgspec.structs.replace(messages[first], is_first_unread=True)
    return (*messages[:first], marked, *messages[first + 1 :])
