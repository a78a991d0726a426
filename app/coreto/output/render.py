"""Converts results into lines, and makes the control characters in them visible.

A line is a sequence of fragments, each with the name of a style (see `styles`).
"""

from __future__ import annotations

import time
from collections.abc import Iterable

import msgspec

from coreto.output.control_characters import visible, visible_lines
from coreto.output.dates import day_of
from coreto.output.line_wrapping import CONTINUATION, INDENT, Line, fold_line
from coreto.output.results import Done, Drawing, Facts, Leave, Messages, Result, Rows, Sent, Spoken
from coreto.output.styles import nick_style
from coreto.output.tables import clock_time, drawing_lines, fact_lines, table_lines
from coreto.texts import _

STORED = "✓"
"""The mark before the user's own messages that a majority has stored."""


class View(msgspec.Struct, frozen=True):
    """Which details of received messages are shown, and whether direct messages and mentions ring the bell."""

    time: bool = True
    lamport: bool = False
    all: bool = False
    """Whether the messages of all conversations are shown, instead of only those of the open conversation."""
    bell: bool = False


EVERYTHING = View(all=True)


class Days:
    """The day of the last message shown. When the day changes, a line with the date is added."""

    def __init__(self) -> None:
        self._last = day_of(time.time())

    def begin(self) -> None:
        """Set the day to today, so that today's messages get no date line."""
        self._last = day_of(time.time())

    def lines(self, spoken: Spoken, view: View) -> list[Line]:
        """Return a line with the date if times are shown and the previous message is from another day."""
        before, self._last = self._last, day_of(spoken.time)
        return [[("note", f"──── {self._last} ────")]] if view.time and self._last != before else []


def plain(lines: Iterable[Line]) -> list[str]:
    """Return lines as strings without styles."""
    return ["".join(text for _style, text in line) for line in lines]


def render(result: Result, columns: int = 0) -> list[str]:
    """Like `paint`, but without colours."""
    return plain(paint(result, columns=columns))


def paint(
    result: Result, view: View = EVERYTHING, here: str = "", columns: int = 0, days: Days | None = None
) -> list[Line]:
    """Return the lines that show a result, at most `columns` wide; 0 means no limit.

    `view`: which details of a message are shown. `here`: the open conversation, whose name is omitted. `days`: the day
    of the last message shown.
    """
    match result:
        case Done():
            return _block("", f"{result.greeting} {result.text}".strip(), columns)
        case Sent():
            return [] if result.follows else _block("", result.text, columns)
        case Rows():
            lines = [("", line) for line in table_lines(result, columns)]
            footer = _block("note", result.footer, columns) if result.footer else []
            return [*_block("title", result.title, columns), *([line] for line in lines), *footer]
        case Facts():
            lines = [("", line) for line in fact_lines(result, columns)]
            return [*_block("title", result.title, columns), *([line] for line in lines)]
        case Drawing():
            lines = [("", line) for line in drawing_lines(result, columns)]
            below = [part for line in result.footer for part in _block("note", line, columns)]
            return [*_block("title", result.title, columns), *([line] for line in lines), *below]
        case Messages():
            days = days or Days()
            days.begin()
            shown = _painted(result.messages, view, here, columns, days)
            return [*_block("title", f"{result.greeting} {result.title}".strip(), columns), *shown]
        case Leave():
            return _block("", result.text, columns) if result.text else []


def render_spoken(spoken: Spoken) -> list[str]:
    """Like `paint_spoken`, but without colours."""
    return plain(paint_spoken(spoken))


def paint_spoken(spoken: Spoken, view: View = EVERYTHING, here: str = "", columns: int = 0) -> list[Line]:
    """Return the lines that show a message."""
    first, *others = visible_lines(spoken.message.rstrip("\n"))  # some clients send the end of the typed line too
    style = "mention" if spoken.mention else ""
    action = first.removeprefix(f"* {visible(spoken.user)} ")
    speaker = _speaker(spoken, here)
    if action != first and not spoken.direct:  # sent with /me
        first, speaker = action, [speaker[0], (nick_style(spoken.user), f"* {visible(spoken.user)} ")]
    head: Line = [*_stamps(spoken, view), *_marks(spoken), *speaker, (style, first)]
    unread: list[Line] = [[("marker", _("──── unread messages ────"))]] if spoken.new else []
    lines = [head, *([("note", CONTINUATION), (style, line)] for line in others)]
    return [*unread, *(part for line in lines for part in fold_line(line, columns))]


def paint_burst(
    messages: list[Spoken],
    limit: int,
    view: View = EVERYTHING,
    here: str = "",
    columns: int = 0,
    days: Days | None = None,
) -> list[Line]:
    """Return the lines for messages that arrived together.

    The last `limit` messages are shown, and up to `limit` earlier messages that concern the user. The first line gives
    the number of omitted messages.
    """
    hidden = len(messages) - limit
    if hidden <= 0:
        return _painted(messages, view, here, columns, days)
    personal = [spoken for spoken in messages[:hidden] if spoken.own or spoken.direct or spoken.mention][-limit:]
    more: Line = [("note", _("… {count} more", count=hidden - len(personal)))]
    return [more, *_painted([*personal, *messages[hidden:]], view, here, columns, days)]


def _painted(messages: Iterable[Spoken], view: View, here: str, columns: int, days: Days | None) -> list[Line]:
    lines: list[Line] = []
    for spoken in messages:
        lines += days.lines(spoken, view) if days else []
        lines += paint_spoken(spoken, view, here, columns)
    return lines


def paint_error(error: Exception, columns: int = 0) -> list[Line]:
    """Return the lines that show why a command failed."""
    return _block("error", str(error), columns)


def paint_sentence(style: str, sentence: str, columns: int = 0) -> list[Line]:
    """Return the lines that show a sentence."""
    return _block(style, sentence, columns)


def render_error(error: Exception, columns: int = 0) -> list[str]:
    """Like `paint_error`, but without colours."""
    return plain(paint_error(error, columns))


def _stamps(spoken: Spoken, view: View) -> Line:
    stamps = [clock_time(spoken.time)] if view.time else []
    if view.lamport:
        stamps.append(f"({spoken.clock or '-'})")
    return [("time", f"{' '.join(stamps)} ")] if stamps else []


def _marks(spoken: Spoken) -> Line:
    marks = [
        # It is first, and has a space in it: so neither a user's name nor a channel's can stand in its place.
        ("teacher", _("[the teacher]") if spoken.by_teacher else ""),
        ("stored", STORED if spoken.own else ""),
        ("warning", "" if spoken.confirmed else _("[not confirmed]")),
        ("personal", _("[private]") if spoken.private else _("[direct]") if spoken.direct else ""),
        ("personal", _("[for you]") if spoken.mention else ""),
    ]
    return [(style, f"{mark} ") for style, mark in marks if mark]


def _speaker(spoken: Spoken, here: str) -> Line:
    who = visible(spoken.user)
    if spoken.direct:
        return [(nick_style(spoken.user), who), ("note", f" → {visible(spoken.place)} ")]
    place = "" if spoken.place == here else f"{visible(spoken.place)} "
    return [("place", place), ("note", "<"), (nick_style(spoken.user), who), ("note", "> ")]


def _block(style: str, sentence: str, columns: int) -> list[Line]:
    first, *others = visible_lines(sentence)
    lines: list[Line] = [[(style, first)], *([("note", CONTINUATION), (style, line)] for line in others)]
    return [part for line in lines for part in fold_line(line, columns, INDENT)]
