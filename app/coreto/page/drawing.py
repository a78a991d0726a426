"""Draws the diagrams and plots of the page."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from coreto.journal.event import Event
from coreto.journal.stored import between
from coreto.page.chapters import Chapter
from coreto.texts import LANGUAGES, speaking

Kind = Literal["lanes", "plots"]
KINDS: tuple[Kind, ...] = ("lanes", "plots")
DIAGRAMS_MAX = 12
"""Maximum diagrams of chapters in an exported page."""
TIME_MAX = 2.0**34
"""A later time, in Unix seconds, comes from a damaged journal and may not be a date at all."""
BEFORE_SECONDS, AFTER_SECONDS = 0.1, 3.0
"""The diagram of a chapter covers this time around the chapter's beginning."""


def draw(events: Sequence[Event], kind: Kind, since: float, until: float, lang: str, last: int = 0) -> str:
    """Draw the events between two times (Unix seconds), and return an SVG document with its texts in `lang`. With
    `last`, a diagram has only that many of the latest events."""
    # Import the code that draws only when it is needed.
    from coreto.views.picture.choice import DiagramFilter, Window
    from coreto.views.picture.draw import draw_svg, plot_svg

    window = Window(since, until, last=last)
    with speaking(lang):
        if kind == "plots":
            return plot_svg(between(events, since, until))
        return draw_svg(events, DiagramFilter(window=window))


def draw_usual(events: Sequence[Event], kind: Kind, lang: str) -> str:
    """Return the default picture of a journal. If it is a plot, it covers the whole journal. If it is a diagram, it
    shows the latest election, or the latest events if there was no election."""
    from coreto.views.picture.choice import usual, whole

    window = whole(events) if kind == "plots" else usual(events)
    return draw(events, kind, window.since, window.until, lang, window.last)


def draw_chapters(events: Sequence[Event], chapters: Sequence[Chapter]) -> dict[Kind, list[dict[str, object]]]:
    """Draw the plots of a journal and a diagram for each chapter, because an exported page cannot draw them later.

    Each picture has its SVG document in both languages, and the time from which the page shows it.
    """
    from coreto.views.picture.choice import NothingToShowError

    def usual(kind: Kind) -> dict[str, object]:
        return {"time": 0.0, **{lang: draw_usual(events, kind, lang) for lang in LANGUAGES}}

    def diagram(time: float) -> dict[str, object]:
        since, until = time - BEFORE_SECONDS, time + AFTER_SECONDS
        return {"time": time, **{lang: draw(events, "lanes", since, until, lang) for lang in LANGUAGES}}

    try:
        times = [chapter.time for chapter in chapters[:DIAGRAMS_MAX] if 0 <= chapter.time < TIME_MAX]
        lanes = [diagram(time) for time in times] if len(chapters) > 1 else []
        return {"lanes": lanes or [usual("lanes")], "plots": [usual("plots")]}
    except NothingToShowError:
        return {}
