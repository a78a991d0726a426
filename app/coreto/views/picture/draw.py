"""The entry points of `picture`: draws a journal's events as a diagram or as plots, and exports them to other programs.

The manual documents these functions, so their arguments keep their names: `wish` is the filter of a diagram, and `only`
names the plots to draw.
"""

from __future__ import annotations

import json
from collections.abc import Sequence

import msgspec

from coreto.journal.event import Event
from coreto.journal.file import Header
from coreto.texts import _
from coreto.views.event_descriptions import describe_event
from coreto.views.picture.causal_order import History, vector_clocks
from coreto.views.picture.coordinates import place_diagram
from coreto.views.picture.event_selection import DiagramFilter, Selection, select_events
from coreto.views.picture.layout import lay_out
from coreto.views.picture.model import Picture
from coreto.views.picture.panels import PANELS_DEFAULT
from coreto.views.picture.plot import COLUMNS_DEFAULT, place_plot, write_sparklines
from coreto.views.picture.series import Readings, series_of
from coreto.views.picture.svg import write_svg
from coreto.views.picture.text import write_text

DEFAULT_FILTER = DiagramFilter()


def picture_of(events: Sequence[Event], wish: DiagramFilter = DEFAULT_FILTER, title: str = "") -> Picture:
    return _picture(select_events(events, wish), title)


def _picture(selection: Selection, title: str = "") -> Picture:
    return lay_out(selection, title or _("What happened, message by message"))


def svg_of(selection: Selection) -> str:
    """Like `draw_svg`, for events that are already chosen."""
    return write_svg(place_diagram(_picture(selection)))


def draw_svg(events: Sequence[Event], wish: DiagramFilter = DEFAULT_FILTER, title: str = "") -> str:
    """Return a space-time diagram as an SVG document. `wish` selects the events to draw."""
    return write_svg(place_diagram(picture_of(events, wish, title)))


def draw_text(events: Sequence[Event], wish: DiagramFilter = DEFAULT_FILTER, title: str = "") -> str:
    """Return a space-time diagram as text."""
    picture = picture_of(events, wish, title)
    lines = [f"{line.lanes}  {line.description}".rstrip() for line in write_text(picture)]
    return "\n".join([picture.title, picture.subtitle, *lines, *picture.footer]) + "\n"


def plot_svg(
    events: Sequence[Event],
    only: Sequence[str] = PANELS_DEFAULT,
    title: str = "",
    readings: Readings | None = None,
) -> str:
    """Return the plots of a journal as an SVG document. `only`: the names of the plots to draw."""
    return write_svg(place_plot(series_of(events, only, readings), title or _("The journal over time")))


def plot_text(events: Sequence[Event], only: Sequence[str] = PANELS_DEFAULT, columns: int = COLUMNS_DEFAULT) -> str:
    """Return the plots of a journal as text, `columns` characters wide."""
    return "\n".join(write_sparklines(series_of(events, only), columns)) + "\n"


def write_lines(history: History, header: Header) -> str:
    """Return the events as JSON Lines, each with its vector clock."""
    lines = [msgspec.json.encode(header).decode()]
    for event, clock in zip(history.events, vector_clocks(history), strict=True):
        fields = msgspec.to_builtins(event) | {"vector": dict(sorted(clock.items()))}
        lines.append(msgspec.json.encode(fields).decode())
    return "\n".join(lines) + "\n"


SHIVIZ_PATTERN = r"(?<host>\S+) (?<clock>\{.*\}) (?<time>\S+) (?<lamport>\d+)\n(?<event>.*)"
"""The regular expression with which ShiViz parses the events, in JavaScript syntax."""
SHIVIZ_EXECUTION_DELIMITER = ""


def write_shiviz(history: History) -> str:
    """Return the events in the format of ShiViz (https://bestchai.bitbucket.io/shiviz).

    The first line is the regular expression that parses the events. The second line is empty, because there is only one
    execution.
    """
    lines = [SHIVIZ_PATTERN, SHIVIZ_EXECUTION_DELIMITER]
    for event, clock in zip(history.events, vector_clocks(history), strict=True):
        vector = json.dumps({_shiviz_host(lane): count for lane, count in sorted(clock.items())}, ensure_ascii=False)
        lines += [
            f"{_shiviz_host(event.lane)} {vector} {event.time:.6f} {event.clock}",
            " ".join(describe_event(event).split()),
        ]
    return "\n".join(lines) + "\n"


def _shiviz_host(lane: str) -> str:
    """Return a name without spaces, because a name in ShiViz ends at a space."""
    return "_".join(lane.split()) or "?"
