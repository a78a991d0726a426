"""The commands for chatting."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import Any

from coreto.client.errors import ClientError
from coreto.output.results import ChatMessage, Column, Done, Messages, Rows, Sent
from coreto.prompt.chat.after_login import resume_conversations
from coreto.prompt.chat.history import as_spoken, page, spoken_of
from coreto.prompt.chat.open_conversation import join
from coreto.prompt.errors import ChatError
from coreto.prompt.interpreter.command_definition import Command, arguments_of, command
from coreto.prompt.names.protection import forget_code, log_in, privacy_of, send_with_warning
from coreto.prompt.session import ChatSession
from coreto.texts import N_, _

HISTORY_MESSAGES = 100
"""Messages shown by /history without a number."""
FOUND_MAX = 50
"""Maximum messages that /search shows."""


# People.


@command(
    "/login USER", N_("log in with this name"), "/login ana", '/login "ana souza"', also="nick name nome apelido logar"
)
def _login(session: ChatSession, user: str) -> Done | Messages:
    told = log_in(session, user)
    session.names.waiting = None
    user = str(told.get("user") or user)
    if session.home is not None and session.user not in ("", user):
        session.forget_user()
    session.become(user, after=told.get("seq"))
    if session.home is not None and not (session.place and session.sharing.is_on):
        return resume_conversations(session, told.get("index") or 0)
    return Done(_("You are logged in as {user}.", user=user))


@command("/logout", N_("log out"), "/logout", also="deslogar")
def _logout(session: ChatSession) -> Done:
    user = session.require_user()
    session.forget_user()
    forget_code(session, user)
    return Done(
        _("You are no longer logged in as {user}, and have left all channels. Your messages are kept.", user=user)
    )


@command("/users", N_("list all users"), "/users", also="usuarios")
def _users(session: ChatSession) -> Rows:
    names = session.chat.users()
    session.remember_all(users=names)
    column = Column("user", _("user"))
    return Rows(_("Users: {count}", count=len(names)), (column,), tuple((name,) for name in names))


@command("/who", N_("list who is active"), "/who", also="names online quem")
def _who(session: ChatSession) -> Rows:
    active = session.people.active()
    columns = Column("user", _("user")), Column("seconds", _("last active (s ago)"))
    rows = tuple((user, round(age)) for user, age in active)
    return Rows(_("Active in the last ten minutes: {count}", count=len(rows)), columns, rows)


# Channels and direct chats.


@command("/channels", N_("list the channels"), "/channels", also="list canais listar")
def _channels(session: ChatSession) -> Rows:
    names = session.chat.channels()
    session.remember_all(channels=names)
    joined = session.known.joined
    waiting = {item.place: item.count for item in session.places.unread()}
    columns = Column("channel", _("channel")), Column("joined", _("joined")), Column("unread", _("unread"))
    rows = tuple((name, name in joined, waiting.get(name, 0)) for name in names)
    topics = session.chat.channel_topics()
    footer = "   ".join(f"{name}: {topics[name]}" for name in names if name in topics)
    return Rows(_("Channels: {count}", count=len(names)), columns, rows, footer)


@command(
    "/join [CHANNEL|@USER]",
    N_("open a channel or a direct chat"),
    "/join geral",
    also="j query window switch open entrar abrir ir",
)
def _join(session: ChatSession, place: str = "") -> Done | Messages:
    return join(session, place or _next_unread(session))


@command("/leave [CHANNEL|@USER]", N_("leave a channel"), "/leave geral", also="part close deixar fechar")
def _leave(session: ChatSession, place: str = "") -> Done:
    place = place or session.require_place()
    session.leave(place)
    if session.place:
        return Done(_("You left {channel} and are in {current}.", channel=place, current=session.place))
    return Done(_("You left {channel}.", channel=place))


def _next_unread(session: ChatSession) -> str:
    for item in session.places.unread():
        if item.place != session.place:
            return item.place
    raise ChatError(_("You have read everything. Choose a channel to open, for example /join geral."))


# Messages.


def _say(session: ChatSession, text: str) -> Sent:
    session.require_user()
    place = session.require_place()
    return _message(session, place[1:], text) if place.startswith("@") else _publish(session, place, text)


PLAIN_TEXT = Command("", N_("send a message to the open chat"), "oi", _say, arguments_of("TEXT", ("text",)))
"""The command for a line without a slash."""


@command(
    "/publish CHANNEL TEXT",
    N_("publish a message in a channel"),
    "/publish geral oi",
    "/publish estudo alguém leu o capítulo 3?",
    also="send pub publicar enviar",
)
def _publish(session: ChatSession, channel: str, text: str) -> Sent:
    user = session.require_user()
    sent = _send(session, channel, text, lambda: session.chat.publish(user, channel, text))
    session.places.read(channel)
    return sent


@command(
    "/message USER TEXT",
    N_("send a direct message"),
    "/message bia oi",
    '/message "ana souza" oi',
    also="msg dm pm tell whisper w mensagem direta privado",
)
def _message(session: ChatSession, user: str, text: str) -> Sent:
    session.require_user()
    sent = _send(session, user, text, lambda: send_with_warning(session, user, text), direct=True)
    if not sent.message.private and session.place != f"@{user}" and (privacy := privacy_of(session, user)):
        session.notices.add(privacy)
    session.places.read(f"@{user}")
    session.remember(users=[user])
    return sent


@command("/me TEXT", N_("say what you are doing"), "/me acena", "/me está almoçando", also="action acao eu")
def _me(session: ChatSession, text: str) -> Sent:
    """Send an action (`/me waves`) to the open conversation, where it appears as `* ana waves`."""
    return _say(session, f"* {session.require_user()} {text}")


def _send(
    session: ChatSession, topic: str, text: str, ask: Callable[[], Mapping[str, Any]], *, direct: bool = False
) -> Sent:
    session.own.begin(topic, text)
    try:
        reply = ask()
    except ChatError:
        session.own.abandon(unknown=False)
        raise
    except ClientError as error:
        is_unknown = error.code == "unknown"
        session.own.abandon(unknown=is_unknown)
        if is_unknown and session.interactive and session.follows(topic, direct=direct):
            sentence = _("No answer from the servers. If the message was stored, it will appear here with a ✓.")
            raise type(error)(sentence, error.code, error.rule) from error
        raise
    seq = reply.get("seq") if isinstance(reply.get("seq"), int) else None
    clock, index = (value if isinstance(value, int) else 0 for value in (reply.get("clock"), reply.get("index")))
    spoken = ChatMessage(
        topic,
        session.user,
        text,
        time.time(),
        direct,
        clock=clock,
        is_own=True,
        index=index,
        by_teacher=reply.get("by_teacher") is True,
        private=reply.get("private") is True,
    )
    session.last_sent = spoken
    session.people.spoke(session.user, spoken.time)
    session.seen.append(spoken)
    comes_back = session.follows(topic, direct=direct)
    follows = comes_back and session.interactive and seq is not None
    session.own.end(topic, seq if comes_back else None, spoken, follows=follows)
    return Sent(_sentence(topic, seq, direct=direct), spoken, seq, follows)


def _sentence(topic: str, seq: int | None, *, direct: bool) -> str:
    if direct:
        return _("Sent to {user}.", user=topic)
    if seq is None:
        return _("Published in {channel}.", channel=topic)
    return _("Published in {channel} as message {seq}.", channel=topic, seq=seq)


@command(
    "/history [CHANNEL|@USER] [NUMBER]",
    N_("show earlier messages"),
    "/history geral 20",
    also="scrollback historico",
)
def _history(session: ChatSession, place: str = "", count: str = "") -> Done | Messages:
    place = place or session.require_place()
    rows = session.without_ignored(page(session, place, int(count or HISTORY_MESSAGES)))
    if not rows:
        return Done(_nothing(place))
    return Messages(_titled(place), as_spoken(session, place, rows))


@command(
    "/search TEXT",
    N_("search all your chats"),
    "/search oi",
    "/search ana reunião",
    also="find grep buscar procurar",
)
def _search(session: ChatSession, text: str) -> Done | Messages:
    """Find the newest messages that contain all the words, ignoring case and accents."""
    session.require_place()
    places = list(dict.fromkeys([*session.known.joined, *(item.place for item in session.places.unread())]))

    def report(share: float) -> None:
        session.progress = _("searching the history ({percent} %)", percent=int(share * 100))

    found = session.chat.search(session.user, text, places=places, limit=FOUND_MAX + 1, progress=report)
    where = ", ".join(places)
    if not found:
        return Done(_("No message in {place} contains these words.", place=where))
    latest = tuple(spoken_of(row, row.topic, direct=row.direct) for row in found[-FOUND_MAX:])
    if len(found) > FOUND_MAX:
        title = _(
            "The newest {count} messages found in {place}. To find older ones, add a word:",
            place=where,
            count=FOUND_MAX,
        )
        return Messages(title, latest)
    return Messages(_("Messages found in {place}: {count}", place=where, count=len(latest)), latest)


@command("/unread", N_("list chats with unread messages"), "/unread", also="pendentes")
def _unread(session: ChatSession) -> Rows:
    waiting = session.places.unread()
    columns = Column("place", _("chat")), Column("unread", _("unread")), Column("mentions", _("for you"))
    rows = tuple((item.place, item.count, item.mentions) for item in waiting)
    return Rows(_("Chats with unread messages: {count}", count=len(rows)), columns, rows)


def _titled(place: str) -> str:
    if place.startswith("@"):
        return _("Direct messages with {user}:", user=place[1:])
    return _("History of {channel}:", channel=place)


def _nothing(place: str) -> str:
    if place.startswith("@"):
        return _("There are no direct messages with {user} yet.", user=place[1:])
    return _("Nobody has written in {channel} yet.", channel=place)
