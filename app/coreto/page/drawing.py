"""Draws the diagrams and plots of the page."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from coreto.journal.event import Event
from coreto.texts import speaking

Kind = Literal["lanes", "plots"]
KINDS: tuple[Kind, ...] = ("lanes", "plots")


def draw(events: Sequence[Event], kind: Kind, since: float, until: float, lang: str) -> str:
    """Draw the events between two times (Unix seconds), and return an SVG document with its texts in `lang`."""
    # Import the code that draws only when it is needed.
    from coreto.views.picture.choice import Window, Wish
    from coreto.views.picture.draw import draw_svg, plot_svg

    window = Window(since, until)
    with speaking(lang):
        if kind == "plots":
            return plot_svg([event for event in events if window.holds(event)])
        return draw_svg(events, Wish(window=window))


def draw_usual(events: Sequence[Event], kind: Kind, lang: str) -> str:
    """Return the default picture of a journal. If it is a plot, it covers the whole journal. If it is a diagram, it
    shows the latest election, or the latest events if there was no election."""
    from coreto.views.picture.choice import usual, whole

    window = whole(events) if kind == "plots" else usual(events)
    return draw(events, kind, window.since, window.until, lang)
