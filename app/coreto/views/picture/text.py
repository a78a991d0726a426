"""Writes a diagram as text: lanes on the left, and one line for each event.

Theory of operation. A message takes one line if its sender and its receiver have no other events while it is on its
way. Otherwise it takes two lines, because the events of a lane must stay in order.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

import msgspec

from coreto.texts import _
from coreto.views.picture.model import Arrow, Dot, Picture

NARROW, WIDE = 5, 11
"""Minimum and maximum columns of a lane."""
LANES_WIDTH = 66
"""Preferred total width of all lanes, in columns."""
NAME_MAX = 30
MARGIN = 10
"""Columns for the time on the left."""
DOT, RIGHT, LEFT = "●", "▶", "◀"
SOLID, DOTTED, LOST = "─", "┄", "✗"
PLAIN, COORDINATOR, CANDIDATE, FAULTY, DOWN = "│", "┃", "╏", "░", "·"
STRUCK = "!"
"""Shown beside the time while a network fault is active."""

Place = tuple[int, int]


class TextLine(msgspec.Struct, frozen=True):
    """One line of a diagram: the lanes, and the description in `words`. If the description is wrapped, each
    continuation line begins with `below`."""

    lanes: str
    words: str = ""
    below: str = ""


def write_text(picture: Picture) -> list[TextLine]:
    return _Writing(picture).lines()


class _Writing:
    def __init__(self, picture: Picture) -> None:
        self._picture = picture
        names = max((len(name) for name in picture.lanes), default=0)
        most = max(LANES_WIDTH // max(len(picture.lanes), 1), NARROW)
        self._wide = min(max(names + 2, NARROW), WIDE, most)
        self._dots = sorted(picture.dots, key=lambda dot: (dot.row, dot.lane))
        self._leaving: dict[Place, list[Arrow]] = defaultdict(list)
        self._coming: dict[Place, Arrow] = {}
        for arrow in picture.arrows:
            self._leaving[arrow.source].append(arrow)
            if arrow.fate in ("arrived", "again") or arrow.source not in self._places():
                self._coming[arrow.target] = arrow
        self._told: set[Place] = set()

    def lines(self) -> list[TextLine]:
        lines = self._heading()
        number = 0
        for row in range(len(self._picture.rows)):
            lines += self._between(row)
            while number < len(self._dots) and self._dots[number].row == row:
                lines += self._happened(number)
                number += 1
        return lines

    def _places(self) -> set[Place]:
        return {(dot.lane, dot.row) for dot in self._picture.dots}

    def _heading(self) -> list[TextLine]:
        """Return the names of the lanes: in one line, or in several if cutting them would make two alike."""
        lanes = self._picture.lanes
        names = [name[: self._wide - 1] for name in lanes]
        if len(set(names)) == len(names):
            return [TextLine(" " * MARGIN + "".join(name.center(self._wide) for name in names).rstrip())]
        count = min(max(map(len, lanes)), NAME_MAX) // self._wide + 1
        lines = [" " * (MARGIN + (self._wide - 1) // 2 + first * self._wide) for first in range(count)]
        for number, name in enumerate(lanes):
            lines[number % count] += name[:NAME_MAX].ljust(count * self._wide)
        return [TextLine(line.rstrip()) for line in lines[: len(lanes)]]

    def _between(self, row: int) -> Iterator[TextLine]:
        pause = self._picture.rows[row].pause
        if pause:
            passed = _("{seconds} s later", seconds=f"{pause:.3f}")
            yield self._line(max(row - 1, 0), {}, passed, moment="⋮")
        for notice in self._picture.notices:
            if notice.row == row:
                yield self._line(row, {}, f"*** {notice.words}")

    def _happened(self, number: int) -> Iterator[TextLine]:
        dot = self._dots[number]
        place = dot.lane, dot.row
        if place in self._told:
            return
        coming, leaving = self._coming.get(place), self._leaving.get(place, [])
        if coming is not None:
            yield self._arrival(dot, coming)
        elif not leaving:
            yield self._line(dot.row, {dot.lane: DOT}, _stamped(dot.clock, dot.sentence))
        elif len(leaving) == 1 and self._is_undisturbed(number, leaving[0]):
            self._told.add(leaving[0].target)
            yield self._passage(dot, leaving[0])
        else:
            yield self._departure(dot, leaving)

    def _is_undisturbed(self, number: int, arrow: Arrow) -> bool:
        """Whether the two lanes of an arrow have no other events between its ends."""
        if arrow.fate not in ("arrived", "again"):
            return True
        lanes = {arrow.source[0], arrow.target[0]}
        for dot in self._dots[number + 1 :]:
            if (dot.lane, dot.row) == arrow.target:
                return True
            if dot.lane in lanes:
                return False
        return False

    def _passage(self, dot: Dot, arrow: Arrow) -> TextLine:
        """Return a line that shows the whole arrow of a message."""
        arrived = arrow.fate in ("arrived", "again")
        signs = self._stroke(arrow, SOLID if arrived else DOTTED)
        source, target = arrow.source[0], arrow.target[0]
        signs[source] = DOT
        signs[target] = DOT if arrived else LOST if arrow.fate == "lost" else self._sign(target, arrow.source[1])
        if not arrived:
            words = _("{message}, lost", message=arrow.label) if arrow.fate == "lost" else arrow.label
            return self._line(dot.row, signs, _stamped(dot.clock, words), arrow)
        clock = next(dot.clock for dot in self._dots if (dot.lane, dot.row) == arrow.target)
        words = f"({dot.clock or '-'}→{clock}) {arrow.label}" if clock else _stamped(dot.clock, arrow.label)
        return self._line(dot.row, signs, words, arrow)

    def _departure(self, dot: Dot, leaving: list[Arrow]) -> TextLine:
        names = ", ".join(self._picture.lanes[arrow.target[0]] for arrow in leaving)
        words = _("{message} is sent to {names}", message=leaving[0].label, names=names)
        return self._line(dot.row, {dot.lane: DOT}, _stamped(dot.clock, words))

    def _arrival(self, dot: Dot, arrow: Arrow) -> TextLine:
        signs = self._stroke(arrow, DOTTED)
        signs[arrow.source[0]] = self._sign(arrow.source[0], dot.row)
        signs[dot.lane] = DOT
        return self._line(dot.row, signs, _stamped(dot.clock, arrow.label), arrow)

    def _stroke(self, arrow: Arrow, sign: str) -> dict[int, str]:
        first, last = sorted((arrow.source[0], arrow.target[0]))
        return dict.fromkeys(range(first + 1, last), "┼" if sign == SOLID else sign)

    def _line(
        self, row: int, signs: dict[int, str], words: str, arrow: Arrow | None = None, moment: str = ""
    ) -> TextLine:
        shown = moment or f"+{self._picture.rows[row].time:.3f}"
        struck = any(band.lane < 0 and band.first <= row <= band.last for band in self._picture.bands)
        margin = f"{shown:>{MARGIN - 2}}{STRUCK if struck else ' '} "
        return TextLine(margin + self._lanes(row, signs, arrow), words, " " * MARGIN + self._lanes(row, {}, None))

    def _lanes(self, row: int, signs: dict[int, str], arrow: Arrow | None) -> str:
        cells = [" "] * (self._wide * len(self._picture.lanes))
        if arrow is not None:
            self._draw(cells, arrow)
        for lane in range(len(self._picture.lanes)):
            cells[self._middle(lane)] = signs.get(lane) or self._sign(lane, row)
        return "".join(cells)

    def _draw(self, cells: list[str], arrow: Arrow) -> None:
        source, target = self._middle(arrow.source[0]), self._middle(arrow.target[0])
        whole = arrow.fate in ("arrived", "again") and arrow.target in self._told
        for column in range(min(source, target) + 1, max(source, target)):
            cells[column] = SOLID if whole else DOTTED
        if arrow.fate != "lost":
            cells[target + (-1 if target > source else 1)] = RIGHT if target > source else LEFT

    def _middle(self, lane: int) -> int:
        return lane * self._wide + self._wide // 2

    def _sign(self, lane: int, row: int) -> str:
        for band in self._picture.bands:
            if band.lane == lane and band.first <= row <= band.last:
                return DOWN if band.kind == "down" else FAULTY
        for span in self._picture.role_spans:
            if span.lane == lane and span.first <= row <= span.last:
                return COORDINATOR if span.standing == "coordinator" else CANDIDATE
        return PLAIN


def _stamped(clock: int, words: str) -> str:
    return f"({clock or '-'}) {words}"
