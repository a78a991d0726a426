"""Writes diagrams and plots as SVG, without scripts or fonts."""

from __future__ import annotations

import unicodedata
from math import fsum
from xml.etree import ElementTree

import msgspec

LIGHT = {
    "ground": "#ffffff",
    "ink": "#1b2430",
    "faint": "#6b7585",
    "lane": "#b9c1cc",
    "break": "#d5dae1",
    "election": "#b4430f",
    "log": "#0f6e84",
    "clients": "#6a4fa3",
    "clocks": "#2b7a46",
    "members": "#5f6b7a",
    "heartbeats": "#98a2b0",
    "fault": "#b3123a",
    "reign": "#1d4fa8",
    "curve0": "#1d4fa8",
    "curve1": "#b4430f",
    "curve2": "#2b7a46",
    "curve3": "#6a4fa3",
    "curve4": "#0f6e84",
    "curve5": "#8a6d00",
    "curve6": "#8d2f62",
    "curve7": "#4b5563",
    "curve8": "#7a4a1d",
}
DARK = {
    "ground": "#12161c",
    "ink": "#e7ebf0",
    "faint": "#98a3b3",
    "lane": "#4b5564",
    "break": "#2c343f",
    "election": "#ff9a5a",
    "log": "#56c5dd",
    "clients": "#b9a3f2",
    "clocks": "#6fd394",
    "members": "#a8b2c0",
    "heartbeats": "#6c7686",
    "fault": "#ff7591",
    "reign": "#7fb0ff",
    "curve0": "#7fb0ff",
    "curve1": "#ff9a5a",
    "curve2": "#6fd394",
    "curve3": "#b9a3f2",
    "curve4": "#56c5dd",
    "curve5": "#e3c450",
    "curve6": "#f08fc0",
    "curve7": "#c3cad4",
    "curve8": "#dca878",
}
"""Each colour with a meaning has a contrast of at least 3 to 1 against its background."""
DASHES = {
    "clients": "6 3",
    "heartbeats": "1.5 3",
    "members": "3 2",
    "clocks": "9 2 2 2",
    "lost": "3 3",
    "candidate": "9 2.5",
}
FONT = "font-family:'Helvetica Neue',Helvetica,Arial,'Liberation Sans','DejaVu Sans',sans-serif"
CURVES = 9
"""Number of different curve colours."""


def style_sheet() -> str:
    """Return the style sheet of all pictures, with light and dark colours."""
    fixed = [f"text{{{FONT}}}", ".bold{font-weight:600}", "line,polyline{fill:none}"]
    fixed += [f".dash-{name}{{stroke-dasharray:{dashes}}}" for name, dashes in DASHES.items()]
    dark = "".join(_rules(DARK))
    return "\n".join(
        [*fixed, *_rules(LIGHT), f"@media screen and (prefers-color-scheme:dark){{{dark}}}"],
    )


def _rules(colours: dict[str, str]) -> list[str]:
    rules = [f".f-{name}{{fill:{colour}}}.s-{name}{{stroke:{colour}}}" for name, colour in colours.items()]
    halo = f".halo{{stroke:{colours['ground']};stroke-width:3px;stroke-linejoin:round;paint-order:stroke}}"
    return [*rules, halo]


SPACE = "http://www.w3.org/2000/svg"
HEAD_LENGTH, HEAD_WIDTH = 8.0, 3.2
"""Length and half width of an arrow head."""
Element = ElementTree.Element


def write_svg(sheet: Sheet) -> str:
    root = Element(
        "svg",
        {
            "xmlns": SPACE,
            "viewBox": f"0 0 {_number(sheet.width)} {_number(sheet.height)}",
            "width": _number(sheet.width),
            "height": _number(sheet.height),
            "role": "img",
            "font-size": _number(NORMAL),
        },
    )
    _child(root, "title").text = _harmless(sheet.title)
    _child(root, "style").text = style_sheet()
    _child(root, "rect", {"width": "100%", "height": "100%", "class": "f-ground"})
    for shape in sheet.shapes:
        _write(root, shape)
    ElementTree.indent(root, " ")
    return ElementTree.tostring(root, "unicode") + "\n"


def _write(parent: Element, shape: Shape) -> None:
    if shape.title:
        parent = _child(parent, "g")
        _child(parent, "title").text = _harmless(shape.title)
    match shape:
        case Line():
            _line(parent, shape)
        case Area(box=(left, top, right, bottom)):
            place = {"x": left, "y": top, "width": right - left, "height": bottom - top}
            _child(parent, "rect", {**_numbers(place), **_fill_attributes(shape.look)})
        case Spot():
            place = {"cx": shape.x, "cy": shape.y, "r": shape.radius}
            _child(parent, "circle", {**_numbers(place), **_fill_attributes(shape.look)})
        case Text():
            _text(parent, shape)


def _line(parent: Element, line: Line) -> None:
    points = list(line.points)
    if line.title:
        # An invisible wider line makes a thin one easier to point at.
        wider = {"stroke": "#000", "stroke-opacity": "0", "stroke-width": "10"}
        _child(parent, "polyline", {"points": _points(points), **wider})
    if line.head:
        tip = _tip(points)
        _child(parent, "polygon", {"points": _points(tip), "class": f"f-{line.look.split()[0]}"})
        points[-1] = _middle(tip[1], tip[2])
    _child(parent, "polyline", {"points": _points(points), **_line_attributes(line.look)})


def _tip(points: list[tuple[float, float]]) -> list[tuple[float, float]]:
    (x1, y1), (x2, y2) = points[-2], points[-1]
    length = max(((x2 - x1) ** 2 + (y2 - y1) ** 2) ** 0.5, 1e-6)
    along, across = ((x2 - x1) / length, (y2 - y1) / length), ((y1 - y2) / length, (x2 - x1) / length)
    base = x2 - along[0] * HEAD_LENGTH, y2 - along[1] * HEAD_LENGTH
    sides = [(base[0] + side * across[0] * HEAD_WIDTH, base[1] + side * across[1] * HEAD_WIDTH) for side in (1.0, -1.0)]
    return [(x2, y2), *sides]


def _middle(one: tuple[float, float], other: tuple[float, float]) -> tuple[float, float]:
    return (one[0] + other[0]) / 2, (one[1] + other[1]) / 2


def _text(parent: Element, text: Text) -> None:
    look = " ".join([*(f"f-{name}" if place == 0 else name for place, name in enumerate(text.look.split()))])
    attributes = {"x": _number(text.x), "y": _number(text.y), "class": f"{look} bold" if text.bold else look}
    if text.anchor != "start":
        attributes["text-anchor"] = text.anchor
    if text.size != NORMAL:
        attributes["font-size"] = _number(text.size)
    _child(parent, "text", attributes).text = _harmless(text.words)


def _fill_attributes(look: str) -> dict[str, str]:
    colour, *opacity = look.split()
    return {"class": f"f-{colour}", **({"fill-opacity": opacity[0]} if opacity else {})}


def _line_attributes(look: str) -> dict[str, str]:
    colour, *more = look.split()
    width = more[0] if more else "1"
    dash = f" dash-{more[1]}" if len(more) > 1 else ""
    return {"class": f"s-{colour}{dash}", "stroke-width": width, "fill": "none"}


def _child(parent: Element, tag: str, attributes: dict[str, str] | None = None) -> Element:
    return ElementTree.SubElement(parent, tag, attributes or {})


def _points(points: list[tuple[float, float]]) -> str:
    return " ".join(f"{_number(x)},{_number(y)}" for x, y in points)


def _numbers(values: dict[str, float]) -> dict[str, str]:
    return {name: _number(value) for name, value in values.items()}


def _number(value: float) -> str:
    return f"{round(value, 2):g}" if abs(value) < 10_000 else f"{value:.1f}"


def _harmless(text: str) -> str:
    """Remove the characters that XML forbids."""
    return "".join(character if character.isprintable() else "\ufffd" for character in text)


_NARROW, _SLIM, _WIDE = "ijl.,:;|!' '·", "frtI()[]-/", "mwMW@%→±"
"""Letters of unusual width, measured in a wide font (DejaVu Sans)."""


def text_width(text: str, size: float, *, bold: bool = False) -> float:
    """Estimate the width of `text` at this font size."""
    return fsum(map(_share, text)) * size * (1.1 if bold else 1.0)


def shortened(text: str, room: float, size: float) -> str:
    """Shorten `text` to the width `room`, with an ellipsis."""
    if text_width(text, size) <= room:
        return text
    while text and text_width(text + "…", size) > room:
        text = text[:-1]
    return text.rstrip() + "…"


def _share(character: str) -> float:
    if character in _NARROW:
        return 0.36
    if character in _SLIM:
        return 0.43
    if character in _WIDE:
        return 0.99
    if unicodedata.east_asian_width(character) in "WF":
        return 1.05
    return 0.74 if character.isupper() else 0.64


SMALL, NORMAL, LARGE = 9.5, 11.0, 15.0
"""Font sizes, in SVG units."""
RISE, FALL = 0.8, 0.25
"""Height of letters above and below the baseline, as shares of the font size."""

Box = tuple[float, float, float, float]
"""Left, top, right, bottom."""


class Line(msgspec.Struct, frozen=True):
    """A line through points. If `head` is true, it ends in an arrow head."""

    points: tuple[tuple[float, float], ...]
    look: str
    head: bool = False
    title: str = ""


class Area(msgspec.Struct, frozen=True):
    """A rectangle."""

    box: Box
    look: str
    title: str = ""


class Spot(msgspec.Struct, frozen=True):
    """A filled circle."""

    x: float
    y: float
    radius: float
    look: str
    title: str = ""


class Text(msgspec.Struct, frozen=True):
    """A line of text; `y` is its baseline."""

    x: float
    y: float
    words: str
    look: str
    anchor: str = "start"
    """start, middle or end: the part of the text that is at `x`."""
    size: float = NORMAL
    bold: bool = False
    title: str = ""

    @property
    def box(self) -> Box:
        """The largest area that the text can cover."""
        width = text_width(self.words, self.size, bold=self.bold)
        left = self.x - {"start": 0.0, "middle": width / 2, "end": width}[self.anchor]
        return left, self.y - RISE * self.size, left + width, self.y + FALL * self.size


Shape = Line | Area | Spot | Text


class Sheet(msgspec.Struct, frozen=True):
    """The shapes of a diagram or a plot. Later shapes cover earlier ones."""

    width: float
    height: float
    title: str
    shapes: tuple[Shape, ...]


def meet(one: Box, other: Box) -> bool:
    """Whether two boxes overlap."""
    return one[0] < other[2] and other[0] < one[2] and one[1] < other[3] and other[1] < one[3]
