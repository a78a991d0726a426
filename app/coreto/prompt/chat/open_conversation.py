"""Enters a channel or a direct chat, and shows its latest messages."""

from __future__ import annotations

import msgspec

from coreto.client.errors import RefusedError
from coreto.output.results import ChatMessage, Done, Messages
from coreto.prompt.chat.history import as_chat_messages
from coreto.prompt.interpreter.name_suggestions import nearest
from coreto.prompt.names.protection import privacy_of
from coreto.prompt.session import ChatSession
from coreto.texts import _

HOME = "geral"
"""The default channel."""
JOIN_MESSAGES = 20
"""Messages shown on joining."""


def join(session: ChatSession, conversation: str) -> Done | Messages:
    """Enter a channel or a direct chat, and return its latest messages.

    A channel that does not exist is created. The name of a user opens the direct chat with that user.
    """
    if conversation.startswith("@"):
        session.require_user()
        _require_existing_user(session, conversation[1:])
        if privacy := privacy_of(session, conversation[1:]):
            session.notices.add(privacy)
    read_position = session.unread_counts.read_position(conversation)
    try:
        scan = session.enter(conversation, JOIN_MESSAGES)
    except RefusedError as error:
        if error.rule != "channel_unknown":
            raise
        new_name = session.chat.renamed_channels().get(conversation)
        return join(session, new_name) if new_name else _create_channel(session, conversation)
    heading = _with_topic(session, conversation)
    if not scan.scanned:
        return Done(_("You are in {channel}, where nobody has written yet.", channel=heading))
    rows = scan.visible
    if not rows:
        return Done(
            scan.explain(_("You are in {channel}. Messages from people you ignore are hidden.", channel=heading))
        )
    messages = as_chat_messages(session, conversation, rows)
    is_new = [read_position is not None and row.index > read_position and row.user != session.user for row in rows]
    title = scan.explain(_("You are in {channel}. Latest messages:", channel=heading))
    return Messages(title, _mark_first_new(messages, is_new))


def _with_topic(session: ChatSession, conversation: str) -> str:
    """Return the name of a conversation. At an interactive prompt, add the topic of a channel, and who has set it."""
    if not session.interactive or conversation.startswith("@"):
        return conversation
    topic = session.visible_topics().get(conversation)
    if not topic:
        return conversation
    author = session.chat.topic_authors().get(conversation)
    return f"{conversation} ({author}: {topic})" if author else f"{conversation} ({topic})"


def _create_channel(session: ChatSession, channel: str) -> Done | Messages:
    similar_name = nearest(channel, [name for name in session.known_names.channels if name != channel])
    try:
        # The default channel gets no creator, so it does not belong to the user who happens to log in first.
        session.chat.create_channel(channel, "" if channel == HOME else session.user)
    except RefusedError as error:
        if error.rule == "name_is_user":
            return join(session, f"@{channel}")
        if error.rule != "channel_exists":  # somebody else was faster
            raise
    session.enter(channel, JOIN_MESSAGES)
    message = _("You are in {channel}, a new channel.", channel=channel)
    if similar_name:
        message += " " + _("If you meant {near}, type /join {near}.", near=similar_name)
    return Done(message)


def _require_existing_user(session: ChatSession, user: str) -> None:
    if user in session.known_names.users:
        return
    names = session.chat.users()
    session.remember_all(users=names)
    if user not in names:
        raise RefusedError(
            _("There is no user '{name}': type /users to see all users.", name=user), "refused", "user_unknown"
        )


def _mark_first_new(messages: tuple[ChatMessage, ...], is_new: list[bool]) -> tuple[ChatMessage, ...]:
    if True not in is_new:
        return messages
    first_new = is_new.index(True)
    marked_message = msgspec.structs.replace(messages[first_new], is_first_unread=True)
    return (*messages[:first_new], marked_message, *messages[first_new + 1 :])
