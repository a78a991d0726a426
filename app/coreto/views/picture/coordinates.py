"""Computes the coordinates of a diagram, so that no labels overlap."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence

import msgspec

from coreto.texts import N_, _
from coreto.views.picture.event_selection import SORTS
from coreto.views.picture.model import Arrow, Dot, Picture, RoleSpan
from coreto.views.picture.svg import (
    LARGE,
    NORMAL,
    SMALL,
    Area,
    Box,
    Line,
    Shape,
    Sheet,
    Spot,
    Text,
    meet,
    shortened,
    text_width,
)

ROW_HEIGHT = 30.0
"""Height of a row."""
PAUSE_HEIGHT = 20.0
"""Additional height of a break."""
LEFT, RIGHT, TOP, BOTTOM = 74.0, 24.0, 92.0, 22.0
PITCH_MIN, PITCH_MAX, PITCH_MAX_MANY = 118.0, 180.0, 166.0
"""Distance between two lanes: minimum, maximum, and maximum with many lanes."""
MANY_LANES = 6
CLOCK_ROOM = 36.0
"""Minimum space beside a dot for its Lamport value."""
DOT, GAP = 3.6, 7.0
"""Radius of a dot, and distance of its label."""
LINE_HEIGHT = 12.5
ROUNDS_MAX = 6
"""Maximum attempts to make room for labels by moving rows apart."""
CROSS = 4.5
"""Half the size of the cross at the end of a lost message."""
STROKES = {"candidate": "election 4 candidate", "establishing": "election 4 candidate", "coordinator": "reign 5"}
DASHED = ("clients", "heartbeats", "members", "clocks")
BANDS = {"down": "faint 0.22"}
BAND_HALF = 11.0
"""Half the width of the band for a fault of one lane."""


class Grid(msgspec.Struct, frozen=True):
    """The coordinates of a diagram's lanes and rows."""

    pitch: float
    room: float
    """Space beside a dot for its Lamport value."""
    rows: tuple[float, ...]

    def x(self, lane: int) -> float:
        return LEFT + self.room + lane * self.pitch

    def at(self, place: tuple[int, int]) -> tuple[float, float]:
        """Return the coordinates of a point (lane, row)."""
        return self.x(place[0]), self.rows[place[1]]


def place(picture: Picture) -> Sheet:
    room = _clock_room(picture)
    pitch = _pitch(picture, room)
    spread = [0.0] * len(picture.rows)
    for _round in range(ROUNDS_MAX):
        grid = Grid(pitch, room, tuple(_rows(picture, spread)))
        fixed = [*_dot_words(picture, grid), *_notices(picture, grid)]
        chips, crowded = place_chips(picture.arrows, grid.at, [text.box for text in fixed])
        if not crowded:
            break
        for row in crowded:
            spread[row] += ROW_HEIGHT / 2
    bottom = (grid.rows[-1] if grid.rows else TOP) + ROW_HEIGHT
    width = _width(picture, grid)
    below = [*_footer(picture, bottom), *legend(picture, LEFT, bottom + 20 + LINE_HEIGHT * len(picture.footer))]
    shapes = [*_background(picture, grid, width, bottom), *_arrows(picture, grid), *chips, *_dots(picture, grid)]
    shapes += [*fixed, *_heading(picture, grid), *below]
    height = max((shape.y for shape in below if isinstance(shape, Text)), default=bottom) + BOTTOM
    return Sheet(width, height, picture.title, tuple(shapes))


def _clock_room(picture: Picture) -> float:
    widest = max((text_width(str(dot.clock), SMALL) for dot in picture.dots), default=0.0)
    return max(widest + GAP + 2, CLOCK_ROOM)


def _pitch(picture: Picture, room: float) -> float:
    words = [text_width(line, NORMAL) for dot in picture.dots for line in dot.label]
    names = [text_width(name, NORMAL, bold=True) for name in picture.lanes]
    wanted = max([*(width + GAP + CLOCK_ROOM + 6 for width in words), *(width + 16 for width in names)], default=0.0)
    most = PITCH_MAX_MANY if len(picture.lanes) > MANY_LANES else PITCH_MAX
    return min(max(wanted, PITCH_MIN), most) + room - CLOCK_ROOM


def _rows(picture: Picture, spread: list[float]) -> Iterator[float]:
    y = TOP + ROW_HEIGHT
    for number, row in enumerate(picture.rows):
        y += (ROW_HEIGHT if number else 0.0) + (PAUSE_HEIGHT if row.pause else 0.0)
        yield y
        y += spread[number]


def _width(picture: Picture, grid: Grid) -> float:
    lanes = grid.x(max(len(picture.lanes) - 1, 0)) + grid.pitch - grid.room
    heads = [(picture.title, LARGE, True), (picture.subtitle, NORMAL, False)]
    heads += [(line, SMALL, False) for line in picture.footer]
    words = [LEFT + text_width(text, size, bold=bold) for text, size, bold in heads]
    words += [LEFT + grid.room + text_width(notice.words, NORMAL) for notice in picture.notices]
    explained = [text.box[2] for text in legend(picture, LEFT, 0.0) if isinstance(text, Text)]
    return max([lanes, *words, *explained]) + RIGHT


def _heading(picture: Picture, grid: Grid) -> Iterator[Text]:
    yield Text(LEFT, 32, picture.title, "ink", size=LARGE, bold=True)
    yield Text(LEFT, 52, picture.subtitle, "faint")
    for lane, name in enumerate(picture.lanes):
        shown = shortened(name, (grid.pitch - 14) / 1.1, NORMAL)
        yield Text(grid.x(lane), TOP - 8, shown, "ink", "middle", bold=True, title=name)
    told = ""
    for row, y in zip(picture.rows, grid.rows, strict=True):
        moment = f"+{row.time:.3f}"
        if moment != told:
            yield Text(LEFT - 12, y + 3.5, moment, "faint", "end", SMALL)
        told = moment
        if row.pause:
            passed = f"{row.pause:.1f} s" if row.pause >= 1 else f"{row.pause * 1000:.0f} ms"
            yield Text(LEFT - 12, y - ROW_HEIGHT / 2 - PAUSE_HEIGHT / 2 + 3, f"⋮ {passed}", "faint", "end", SMALL)


def _footer(picture: Picture, bottom: float) -> Iterator[Text]:
    for number, line in enumerate(picture.footer):
        yield Text(LEFT, bottom + 18 + number * LINE_HEIGHT, line, "faint", size=SMALL)


def _background(picture: Picture, grid: Grid, width: float, bottom: float) -> Iterator[Shape]:
    top = TOP
    for band in sorted(picture.bands, key=lambda band: band.lane):
        y1 = grid.rows[band.first] - (0.0 if band.first else ROW_HEIGHT)
        y2 = bottom if band.last == len(grid.rows) - 1 else grid.rows[band.last]
        if band.lane < 0:
            yield Area((LEFT - 4, y1, width - RIGHT + 12, y2), "fault 0.07", band.sentence)
        else:
            x = grid.x(band.lane)
            box = (x - BAND_HALF, y1, x + BAND_HALF, max(y2, y1 + 6))
            yield Area(box, BANDS.get(band.kind, "fault 0.16"), band.sentence)
    for number, row in enumerate(picture.rows):
        if row.pause:
            y = grid.rows[number] - ROW_HEIGHT / 2 - PAUSE_HEIGHT / 2
            yield Line(((LEFT - 6, y), (width - RIGHT + 12, y)), "break 1 lost")
    for lane in range(len(picture.lanes)):
        yield Line(((grid.x(lane), top), (grid.x(lane), bottom)), "lane 1.2")
    for span in picture.role_spans:
        yield _role_span(span, grid, bottom)


def _role_span(span: RoleSpan, grid: Grid, bottom: float) -> Line:
    x = grid.x(span.lane)
    top = grid.rows[span.first] if span.first else TOP
    end = bottom if span.last == len(grid.rows) - 1 else grid.rows[span.last]
    return Line(((x, top), (x, end)), STROKES[span.standing], title=span.sentence)


def _arrows(picture: Picture, grid: Grid) -> Iterator[Shape]:
    for arrow in picture.arrows:
        (x1, y1), (x2, y2) = _ends(arrow, grid)
        dash = "lost" if arrow.fate == "lost" else arrow.sort if arrow.sort in DASHED else ""
        look = f"{_sort_colour(arrow.sort)} {'1.8' if arrow.sort == 'election' else '1.3'} {dash}".strip()
        yield Line(((x1, y1), (x2, y2)), look, head=arrow.fate != "lost", title=arrow.sentence)
        if arrow.fate == "lost":
            yield Line(((x2 - CROSS, y2 - CROSS), (x2 + CROSS, y2 + CROSS)), "fault 2")
            yield Line(((x2 - CROSS, y2 + CROSS), (x2 + CROSS, y2 - CROSS)), "fault 2")


def _ends(arrow: Arrow, grid: Grid) -> tuple[tuple[float, float], tuple[float, float]]:
    """Return both ends of an arrow. The arrow of a lost message ends halfway."""
    (x1, y1), (x2, y2) = grid.at(arrow.source), grid.at(arrow.target)
    if arrow.fate == "lost":
        return (x1, y1), (x1 + 0.86 * (x2 - x1), y1 + ROW_HEIGHT * 0.8)
    length = max(((x2 - x1) ** 2 + (y2 - y1) ** 2) ** 0.5, 1e-6)
    edge = (DOT + 0.5) / length
    return (x1, y1), (x2 - edge * (x2 - x1), y2 - edge * (y2 - y1))


def _dots(picture: Picture, grid: Grid) -> Iterator[Spot]:
    for dot in picture.dots:
        x, y = grid.at((dot.lane, dot.row))
        yield Spot(
            x, y, DOT + 1.2 if dot.label else DOT, _colour(dot), f"+{picture.rows[dot.row].time:.3f} {dot.sentence}"
        )


def _colour(dot: Dot) -> str:
    return "ink" if dot.sort == "state_event" else _sort_colour(dot.sort)


def _sort_colour(sort: str) -> str:
    return "clients" if sort == "other" else sort


def _dot_words(picture: Picture, grid: Grid) -> Iterator[Text]:
    """Yield the labels and the Lamport values beside the dots."""
    heading = _arrow_sides(picture.arrows)
    room = grid.pitch - GAP - grid.room - 4
    for dot in picture.dots:
        x, y = grid.at((dot.lane, dot.row))
        right = not dot.label and heading.get((dot.lane, dot.row), 1) < 0
        if dot.clock:
            clock = str(dot.clock)
            yield Text(x + GAP if right else x - GAP, y + 3.5, clock, "faint halo", "start" if right else "end", SMALL)
        top = y + 4 - LINE_HEIGHT / 2 * (len(dot.label) - 1)
        for number, line in enumerate(dot.label):
            words = shortened(line, room, NORMAL)
            look = f"{_colour(dot)} halo"
            yield Text(x + GAP + 1, top + number * LINE_HEIGHT, words, look, bold=False, title=dot.sentence)


def _arrow_sides(arrows: Iterable[Arrow]) -> dict[tuple[int, int], int]:
    """Return on which side of each dot its arrow is: 1 for right, -1 for left."""
    sides: dict[tuple[int, int], int] = {}
    for arrow in arrows:
        side = 1 if arrow.target[0] > arrow.source[0] else -1
        sides.setdefault(arrow.source, side)
        sides.setdefault(arrow.target, -side)
    return sides


def _notices(picture: Picture, grid: Grid) -> Iterator[Text]:
    for notice in picture.notices:
        yield Text(LEFT + grid.room + 10, grid.rows[notice.row] + 4, notice.words, "fault halo", bold=True)


SORT_WORDS = {
    "election": N_("election"),
    "members": N_("membership"),
    "log": N_("log"),
    "clients": N_("clients"),
    "other": N_("other messages"),
    "clocks": N_("clocks"),
    "heartbeats": N_("heartbeats"),
}
STANDING_WORDS = {
    "candidate": ("election 4 candidate", N_("candidate")),
    "coordinator": ("reign 5", N_("coordinator")),
}
SAMPLE, SPACE = 22.0, 18.0
"""Length of a sample line, and the space between two explanations."""


def legend(picture: Picture, left: float, y: float) -> Iterator[Shape]:
    x = left
    for look, message in _entries(picture):
        words = _(message)
        if look.startswith("area "):
            yield Area((x, y - 8, x + SAMPLE, y + 1), look.removeprefix("area "))
        else:
            yield Line(((x, y - 3.5), (x + SAMPLE, y - 3.5)), look)
        yield Text(x + SAMPLE + 5, y, words, "ink", size=SMALL)
        x += SAMPLE + 5 + text_width(words, SMALL) + SPACE


def _entries(picture: Picture) -> Iterator[tuple[str, str]]:
    sorts = {arrow.sort for arrow in picture.arrows}
    for sort in SORTS:
        if sort in sorts:
            width = "1.8" if sort == "election" else "1.3"
            dash = sort if sort in DASHED else ""
            yield f"{_sort_colour(sort)} {width} {dash}".strip(), SORT_WORDS[sort]
    if any(arrow.fate == "lost" for arrow in picture.arrows):
        yield "fault 1.3 lost", N_("no arrival recorded")
    standings = {"candidate" if span.standing == "establishing" else span.standing for span in picture.role_spans}
    for standing, (look, words) in STANDING_WORDS.items():
        if standing in standings:
            yield look, words
    if any(band.kind == "down" for band in picture.bands):
        yield "area faint 0.22", N_("down")
    if any(band.kind != "down" for band in picture.bands):
        yield "area fault 0.16", N_("fault")


PAD_X, PAD_Y = 3.0, 1.5
"""Space around a label."""
NEAR, FAR = 0.5, 0.94
"""The middle between two lanes, and the last position on an arrow that a label may have, as shares of the arrow's
length."""
STEPS = (0.0, -0.14, 0.14, -0.26, 0.26)
"""Offsets that are tried for a label, from the middle between two lanes, as shares of the lanes' distance."""

Point = tuple[float, float]


def place_chips(
    arrows: Sequence[Arrow], at: Callable[[tuple[int, int]], Point], taken: Sequence[Box]
) -> tuple[list[Shape], set[int]]:
    """Return the labels of arrows, and the rows that need more space below them for a label."""
    room = _Room(taken)
    shapes: list[Shape] = []
    crowded: set[int] = set()
    for arrow in sorted(arrows, key=lambda arrow: (arrow.sort != "election", arrow.source[1], arrow.target)):
        centre = next((point for point in _candidates(arrow, at) if room.take(_box(arrow.label, point))), None)
        if centre is None:
            crowded.add(arrow.source[1])
        else:
            shapes += _chip(arrow, centre)
    return shapes, crowded


class _Room:
    """The boxes that labels occupy in a diagram, grouped by their vertical position."""

    def __init__(self, taken: Sequence[Box]) -> None:
        self._boxes: dict[int, list[Box]] = {}
        for box in taken:
            self._add(box)

    def take(self, box: Box) -> bool:
        """Reserve a box for a label; return False if it is not free."""
        if any(meet(box, other) for level in _levels(box) for other in self._boxes.get(level, ())):
            return False
        self._add(box)
        return True

    def _add(self, box: Box) -> None:
        for level in _levels(box):
            self._boxes.setdefault(level, []).append(box)


_LEVEL = 40.0
"""Boxes are grouped by horizontal slices of this height."""


def _levels(box: Box) -> range:
    return range(int(box[1] // _LEVEL), int(box[3] // _LEVEL) + 1)


def _candidates(arrow: Arrow, at: Callable[[tuple[int, int]], Point]) -> Iterator[Point]:
    """Yield possible points for the label of an arrow, the best ones first."""
    (x1, y1), (x2, y2) = at(arrow.source), at(arrow.target)
    if arrow.fate == "lost":
        y2 = y1 + 20.0
    gutters = max(abs(arrow.target[0] - arrow.source[0]), 1)
    for step in STEPS:
        for gutter in range(gutters):
            share = (gutter + NEAR + step) / gutters
            share *= FAR * 0.86 if arrow.fate == "lost" else 1.0
            yield x1 + share * (x2 - x1), y1 + share * (y2 - y1)


def _box(label: str, centre: Point) -> Box:
    width = text_width(label, SMALL) / 2 + PAD_X
    return centre[0] - width, centre[1] - SMALL / 2 - PAD_Y, centre[0] + width, centre[1] + SMALL / 2 + PAD_Y


def _chip(arrow: Arrow, centre: Point) -> Iterator[Shape]:
    yield Area(_box(arrow.label, centre), "ground", arrow.sentence)
    yield Text(
        centre[0],
        centre[1] + SMALL * 0.34,
        arrow.label,
        _sort_colour(arrow.sort),
        "middle",
        SMALL,
        title=arrow.sentence,
    )
