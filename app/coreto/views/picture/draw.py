"""Draws the events of a journal as SVG or text."""

from __future__ import annotations

import json
from collections.abc import Sequence

import msgspec

from coreto.journal.event import Event
from coreto.journal.file import Header
from coreto.texts import _
from coreto.views.event_descriptions import say
from coreto.views.picture.causal_order import History, vector_clocks
from coreto.views.picture.coordinates import place
from coreto.views.picture.event_selection import Chosen, DiagramFilter, choose
from coreto.views.picture.layout import lay_out
from coreto.views.picture.model import Picture
from coreto.views.picture.panels import PANELS_USUAL
from coreto.views.picture.plot import COLUMNS_USUAL, place_plot, write_sparks
from coreto.views.picture.series import Readings, series_of
from coreto.views.picture.svg import write_svg
from coreto.views.picture.text import write_text

EVERYTHING_USUAL = DiagramFilter()


def picture_of(events: Sequence[Event], wish: DiagramFilter = EVERYTHING_USUAL, title: str = "") -> Picture:
    return _picture(choose(events, wish), title)


def _picture(chosen: Chosen, title: str = "") -> Picture:
    return lay_out(chosen, title or _("What happened, message by message"))


def svg_of(chosen: Chosen) -> str:
    """Like `draw_svg`, for events that are already chosen."""
    return write_svg(place(_picture(chosen)))


def draw_svg(events: Sequence[Event], wish: DiagramFilter = EVERYTHING_USUAL, title: str = "") -> str:
    """Return a space-time diagram as an SVG document. `wish` selects the events to draw."""
    return write_svg(place(picture_of(events, wish, title)))


def draw_text(events: Sequence[Event], wish: DiagramFilter = EVERYTHING_USUAL, title: str = "") -> str:
    """Return a space-time diagram as text."""
    picture = picture_of(events, wish, title)
    lines = [f"{line.lanes}  {line.words}".rstrip() for line in write_text(picture)]
    return "\n".join([picture.title, picture.subtitle, *lines, *picture.footer]) + "\n"


def plot_svg(
    events: Sequence[Event], only: Sequence[str] = PANELS_USUAL, title: str = "", readings: Readings | None = None
) -> str:
    """Return the plots of a journal as an SVG document. `only`: the names of the plots to draw."""
    return write_svg(place_plot(series_of(events, only, readings), title or _("The journal over time")))


def plot_text(events: Sequence[Event], only: Sequence[str] = PANELS_USUAL, columns: int = COLUMNS_USUAL) -> str:
    """Return the plots of a journal as text, `columns` characters wide."""
    return "\n".join(write_sparks(series_of(events, only), columns)) + "\n"


def write_lines(history: History, header: Header) -> str:
    """Return the events as JSON Lines, each with its vector clock."""
    lines = [msgspec.json.encode(header).decode()]
    for event, clock in zip(history.events, vector_clocks(history), strict=True):
        fields = msgspec.to_builtins(event) | {"vector": dict(sorted(clock.items()))}
        lines.append(msgspec.json.encode(fields).decode())
    return "\n".join(lines) + "\n"


EXPRESSION = r"(?<host>\S+) (?<clock>\{.*\}) (?<time>\S+) (?<lamport>\d+)\n(?<event>.*)"
"""The regular expression with which ShiViz parses the events, in JavaScript syntax."""
SEVERAL_EXECUTIONS = ""


def write_shiviz(history: History) -> str:
    """Return the events in the format of ShiViz (https://bestchai.bitbucket.io/shiviz).

    The first line is the regular expression that parses the events. The second line is empty, because there is only one
    execution.
    """
    lines = [EXPRESSION, SEVERAL_EXECUTIONS]
    for event, clock in zip(history.events, vector_clocks(history), strict=True):
        vector = json.dumps({_host(lane): count for lane, count in sorted(clock.items())}, ensure_ascii=False)
        lines += [f"{_host(event.lane)} {vector} {event.time:.6f} {event.clock}", " ".join(say(event).split())]
    return "\n".join(lines) + "\n"


def _host(lane: str) -> str:
    """Return a name without spaces, because a name in ShiViz ends at a space."""
    return "_".join(lane.split()) or "?"
