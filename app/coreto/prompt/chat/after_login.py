"""Rejoins the user's conversations after a login, and shows what is new."""

from __future__ import annotations

import msgspec

from coreto.client.conversations import PlacesState
from coreto.client.errors import ClientError, RefusedError
from coreto.output.results import Done, Messages
from coreto.prompt.chat.open_conversation import HOME, join
from coreto.prompt.chat.unread_counts import Unread
from coreto.prompt.interfaces import Remembered
from coreto.prompt.names.protection import about_name
from coreto.prompt.session import ChatSession
from coreto.texts import _
from coreto.wire.limits import UNREAD_MAX
from coreto.wire.names import comparable

TAKEN_OVER_MAX = 100
"""Maximum conversations imported from the file of an earlier version."""
ACTIVE_SHOWN_MAX = 5
"""Maximum active users named in a greeting."""


def resume_conversations(session: ChatSession, index: int) -> Done | Messages:
    """Enter a channel after a login; return a greeting and the channel's latest messages.

    `index`: the log index of the login, or 0 if the servers do not report it.
    """
    local = session.memory.recall(session.user) if session.memory else None
    session.ignored = local.ignored if local else ()
    has_old_file = local is not None and bool(local.joined or local.read)
    state = _state(session, local) if index else None
    is_new = state is not None and not (state.read or any(place.joined or place.read for place in state.places))
    if state is not None:
        if is_new:  # direct messages from before the first login here were read elsewhere
            state = msgspec.structs.replace(state, places=())
            session.places.mark_all_read(index)
        session.sharing.begin(session.user, state)
        for place in state.places:
            if place.joined:
                session.rejoin(place.place, place.seq)
        for active in state.active:
            session.people.spoke(active.user, active.timestamp)
    elif has_old_file:
        session.memory = None  # the file stays as it is until servers can take it over
    session.store()
    is_back = local is not None or (state is not None and not is_new)
    greeting = _greeting(session, is_back=is_back, is_first=is_new or has_old_file)
    shown = _go_to(session, session.home or next(iter(session.known.joined), HOME))
    return msgspec.structs.replace(shown, greeting=greeting)


def _state(session: ChatSession, local: Remembered | None) -> PlacesState | None:
    """Return the user's conversations as the servers have stored them.

    Return None if the servers run an earlier version, which does not store them.
    """
    try:
        if local is not None and (local.joined or local.read):
            _take_over(session, local)
        return session.chat.places(session.user, ignored=session.ignored)
    except RefusedError as refusal:
        if refusal.rule != "unknown_service":
            raise
    session.notices.add(
        _("The servers run an earlier version of Coreto, which does not record which messages you have read.")
    )
    return None


def _take_over(session: ChatSession, local: Remembered) -> None:
    """Send the servers the conversations that an earlier version of Coreto stored on this computer."""
    session.chat.mark_place(session.user, read=max(local.since, 1))
    read = sorted(local.read.items(), key=lambda item: item[1])[-TAKEN_OVER_MAX:]
    places = [place for place, _position in read if place not in local.joined]
    for place in (*places, *reversed(local.joined[:TAKEN_OVER_MAX])):
        joined = True if place in local.joined else None
        try:
            session.chat.mark_place(session.user, place, read=local.read.get(place, 0), joined=joined)
        except RefusedError as refusal:
            if not refusal.rule.endswith("_unknown"):
                raise


def _greeting(session: ChatSession, *, is_back: bool, is_first: bool) -> str:
    """`is_first`: whether the servers had nothing stored about this user."""
    user = session.user
    sentences = [_("Welcome back, {user}.", user=user) if is_back else _("Welcome, {user}.", user=user)]
    if session.sharing.is_on and (about := about_name(session, is_first=is_first)):
        sentences.append(about)
    if not is_back and (twins := _twins(session)):
        sentences.append(
            _("{user} is a new user, and not {twin}: if that is you, type /login {twin}.", user=user, twin=twins[0])
        )
    if missed := session.places.unread():
        sentences.append(_("While you were away: {places}.", places=", ".join(map(_counted, missed))))
    if active := [name for name, _age in session.people.active() if name != user]:
        names = ", ".join(active[:ACTIVE_SHOWN_MAX]) + ("…" if len(active) > ACTIVE_SHOWN_MAX else "")
        sentences.append(_("Recently active: {users}.", users=names))
    return " ".join(sentences)


def _twins(session: ChatSession) -> list[str]:
    """Return the users whose names differ from this user's only in case or accents."""
    try:
        names = session.chat.users()
    except ClientError:
        return []
    return [name for name in names if name != session.user and comparable(name) == comparable(session.user)]


def _counted(missed: Unread) -> str:
    """Return a conversation with the number of its unread messages, such as `geral 3 (mentions: 2)` or `@bia 1`."""
    counted = f"{missed.place} {missed.count}{'+' if missed.count >= UNREAD_MAX else ''}"
    if not missed.mentions or missed.place.startswith("@"):
        return counted
    return _("{place} (mentions: {count})", place=counted, count=missed.mentions)


def _go_to(session: ChatSession, place: str) -> Done | Messages:
    if place != HOME:
        try:
            return join(session, place)
        except RefusedError:
            pass  # the name might now belong to something else
    return join(session, HOME)
