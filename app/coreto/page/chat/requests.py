"""The requests of the browser's chat. Each function runs in a thread of the tab's seat, and may raise `ClientError`."""

from __future__ import annotations

from contextlib import suppress
from typing import Annotated, Any, Literal

import msgspec

from coreto.client.errors import RefusedError
from coreto.client.refusals import with_translated_note
from coreto.page.chat.shared_state import HOME, USERS_MAX
from coreto.page.chat.tab_connections import Seat, message_data
from coreto.page.web.routes import Language
from coreto.texts import _
from coreto.wire.limits import IGNORED_MAX, REQUEST_ID_CHARACTERS
from coreto.wire.name_codes import code_in, has_stray_code
from coreto.wire.publication import read_history_row

PAGE_MESSAGES = 60
"""Messages in one page of history."""
FOUND_MAX = 50
Index = Annotated[int, msgspec.Meta(ge=0, lt=2**53)]
Name = Annotated[str, msgspec.Meta(min_length=1)]
Data = dict[str, Any]


class Request(msgspec.Struct, kw_only=True):
    """The fields of every request."""

    lang: Language
    user: str = ""
    name_code: str = ""
    """The code of the user's name, if it is protected."""


class Enter(Request):
    """Log in. A user who is in no channel joins `HOME`."""

    protect: bool = False
    """Whether to protect the name with `name_code`."""


def enter(seat: Seat, asked: Enter) -> Data:
    chat = seat.chat
    _refuse_code(asked.user, asked.name_code)
    try:
        told, has_code = chat.ask("protect" if asked.protect else "login", user=asked.user), asked.protect
    except RefusedError as refusal:
        if not asked.protect or refusal.rule != "name_protected":
            raise
        told, has_code = chat.login(asked.user), False  # the teacher's browser needs no code for the teacher's name
    user = str(told["user"])
    if not any(place.joined and not place.place.startswith("@") for place in chat.places(user).places):
        if HOME not in chat.channels():  # a refused request would be an entry in the log too
            with suppress(RefusedError):  # somebody else was faster
                chat.create_channel(HOME)
        with suppress(RefusedError):  # a user has this name, or the class is closed
            chat.mark_place(user, HOME, read=told["index"], joined=True)
    return {"user": user} | ({"has_code": True} if has_code else {})


def _refuse_code(text: str, own_code: str) -> None:
    if has_stray_code(text, (code_in(own_code),)):
        raise RefusedError(
            _(
                "This looks like the code of a name, so it was not sent: enter the name first, and the code when you "
                "are asked for it."
            ),
            "refused",
        )


class Claim(Request):
    """Ask the teacher for the protected name `user`, which would get `name_code`."""


def claim(seat: Seat, asked: Claim) -> Data:
    request = seat.chat.claim(asked.user, asked.name_code)
    return {key: request[key] for key in ("user", "digits", "seconds")}


def granted(seat: Seat, asked: Claim) -> Data:
    return {"is_granted": seat.chat.has_code(asked.user, asked.name_code)}


class Places(Request):
    """List the user's conversations, and receive their new messages from now on. Without a user, receive nothing."""

    ignored: Annotated[list[str], msgspec.Meta(max_length=IGNORED_MAX)] = []


def places(seat: Seat, asked: Places) -> Data:
    if not asked.user:
        seat.follow("", {})
        return {}
    client = seat.chat.background
    # This is read first, so that a direct message is counted in the list, or received, or both.
    direct = [] if seat.user == asked.user else client.history(user=asked.user, limit=1)
    state = client.places(asked.user, ignored=asked.ignored)
    channels = {place.place: place.seq for place in state.places if place.joined and not place.place.startswith("@")}
    seat.follow(asked.user, {**channels, asked.user: direct[-1].seq if direct else 0})
    listed = [place for place in state.places if place.joined or place.unread]
    return {"index": state.index, "places": listed, "active": [active.user for active in state.active]}


class History(Request):
    """Read a page of a conversation; the latest one by default.

    `before` and `after` are numbers of messages (`seq`) in a channel, and log indexes in a direct chat.
    """

    place: Name
    before: Index | None = None
    after: Index | None = None


def history(seat: Seat, asked: History) -> Data:
    is_direct = asked.place.startswith("@")
    where = {"user": asked.user, "peer": asked.place[1:]} if is_direct else {"channel": asked.place}
    # `Client.history` does not say whether there is more, and a page of long messages is short.
    page = seat.chat.background.ask("history", **where, before=asked.before, after=asked.after, limit=PAGE_MESSAGES)
    translated = map(with_translated_note, page["messages"])
    rows = [read_history_row(row.get("dst", asked.place), row, direct=is_direct) for row in translated]
    return {"messages": [message_data(row, asked.user) for row in rows], "more": page["more"]}


class Send(Request):
    """Send a message. The same `id` with the same text is stored once."""

    place: Name
    text: str
    id: Annotated[str, msgspec.Meta(min_length=1, max_length=REQUEST_ID_CHARACTERS)]
    warn: bool = False
    """See `wire.services.DirectText`."""


def send(seat: Seat, asked: Send) -> Data:
    _refuse_code(asked.text, asked.name_code)
    if asked.place.startswith("@"):
        names = {"src": asked.user, "dst": asked.place[1:]}
        told = seat.chat.ask("message", **names, message=asked.text, id=asked.id, warn=asked.warn)
    else:
        told = seat.chat.ask("publish", user=asked.user, channel=asked.place, message=asked.text, id=asked.id)
    return {"index": told["index"]}


class Mark(Request):
    """Store how far the user has read a conversation, or that they joined or left it. No `place` means all."""

    place: str = ""
    read: Index = 0
    joined: bool | None = None


def mark(seat: Seat, asked: Mark) -> Data:
    return {"index": seat.chat.mark_place(asked.user, asked.place, read=asked.read, joined=asked.joined)["index"]}


class Change(Request):
    """Create or change a channel. `text` is the topic, or the new name."""

    channel: Name
    change: Literal["create", "topic", "rename", "remove"]
    text: str = ""


def change(seat: Seat, asked: Change) -> Data:
    if asked.change == "create":
        told = seat.chat.create_channel(asked.channel, "" if asked.channel == HOME else asked.user)
    else:
        how = {asked.change: True if asked.change == "remove" else asked.text}
        told = seat.chat.ask("change_channel", user=asked.user, channel=asked.channel, **how)
    return {"channel": told["channel"]}


class Names(Request):
    """List the users, and the new names of renamed channels."""


def names(seat: Seat, _asked: Names) -> Data:
    client = seat.chat.background
    return {"users": client.ask("users", limit=USERS_MAX)["users"], "renamed": client.renamed_channels()}


class Search(Request):
    """Find messages in some conversations; by default in all."""

    text: Name
    places: list[str] = []


def search(seat: Seat, asked: Search) -> Data:
    found = seat.chat.background.search(asked.user, asked.text, places=asked.places, limit=FOUND_MAX)
    return {"messages": [message_data(row, asked.user) for row in found]}


class Moderate(Request):
    """A decision of the teacher (see `wire.services.Moderate`), about the user `whom` or with a number."""

    action: str
    whom: str = ""
    amount: Index = 0


def moderate(seat: Seat, asked: Moderate) -> Data:
    if asked.action == "code":
        return {"name_code": seat.chat.renew_code(asked.whom)}
    told = seat.chat.moderate(asked.action, user=asked.whom, number=asked.amount)
    return {"machine": ""} | {
        key: told[key] for key in ("machine", "user", "name_muted", "affected", "admitted") if key in told
    }
