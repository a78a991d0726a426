"""Converts stored messages for display, and reads a history page by page."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from coreto.output.results import ChatMessage
from coreto.prompt.errors import ChatError
from coreto.prompt.interfaces import HistoryRow
from coreto.prompt.session import ChatSession
from coreto.texts import _
from coreto.wire.limits import HISTORY_ROWS_MAX


def as_spoken(session: ChatSession, place: str, rows: Sequence[HistoryRow]) -> tuple[ChatMessage, ...]:
    """Convert stored messages for display."""
    return tuple(_spoken(session.user, place, row) for row in rows)


def page(session: ChatSession, place: str, limit: int, after: int | None = None) -> Sequence[HistoryRow]:
    """Return the last `limit` messages of a conversation, or the first `limit` after a position. The oldest comes
    first."""
    if place.startswith("@"):
        return session.conversation(place[1:], limit, after)
    return session.chat.history(channel=place, limit=limit, after=after)


def all_pages(session: ChatSession, place: str) -> Iterator[tuple[Sequence[HistoryRow], float]]:
    """Yield every message that a conversation has now, in pages and in order, and the share that is done."""
    latest = page(session, place, 1)
    end = (_position(session, place, latest[-1]) or 0) if latest else 0
    after = 0
    while after < end:
        rows = [row for row in page(session, place, HISTORY_ROWS_MAX, after) if row.index <= latest[-1].index]
        reached = (_position(session, place, rows[-1]) or 0) if rows else 0
        if reached <= after:
            raise ChatError(_("The history of {place} changed while it was being read: try again.", place=place))
        after = reached
        yield rows, after / end


def _position(session: ChatSession, place: str, row: HistoryRow) -> int | None:
    return row.index if place.startswith("@") and place[1:] != session.user else row.seq


def _spoken(user: str, place: str, row: HistoryRow) -> ChatMessage:
    if not place.startswith("@"):
        return spoken_of(row, place, direct=False)
    peer = place[1:]
    receiver = user if peer == user or row.user != user else peer
    return spoken_of(row, receiver, direct=True)


def spoken_of(row: HistoryRow, place: str, *, direct: bool) -> ChatMessage:
    return ChatMessage(
        place,
        row.user,
        row.message,
        row.time,
        direct,
        clock=row.clock,
        index=row.index,
        by_teacher=row.by_teacher,
        private=row.private,
    )
