"""Wraps lines to the width of a terminal.

Each continuation line begins with a mark. Without it, the rest of a long message could look like another message.
"""

from __future__ import annotations

from collections.abc import Iterator

from coreto.output.visible import width

Fragment = tuple[str, str]
"""Style and text."""
Line = list[Fragment]

CONTINUATION = "  │ "
"""Begins each continuation line of a message."""
INDENT = "    "
"""Begins each continuation line of our own sentences."""
COLUMNS_MIN = 20
"""Minimum width for wrapping lines, in columns."""


def fold_line(line: Line, columns: int, sign: str = CONTINUATION) -> list[Line]:
    """Wrap a line at `columns`; 0 means no limit. Continuation lines begin with `sign`."""
    if columns < COLUMNS_MIN or sum(width(text) for _style, text in line) <= columns:
        return [line]
    lines: list[Line] = [[]]
    taken = 0
    for style, piece in _pieces(line, columns - width(sign)):
        if taken and taken + width(piece.rstrip()) > columns:
            lines.append([("note" if sign.strip() else "", sign)])
            taken = width(sign)
        lines[-1].append((style, piece))
        taken += width(piece)
    return lines


def _pieces(line: Line, most: int) -> Iterator[Fragment]:
    for style, text in line:
        for word in _words(text):
            yield from ((style, part) for part in _cut(word, most))


def _words(text: str) -> Iterator[str]:
    start = 0
    while start < len(text):
        space = text.find(" ", start)
        end = len(text) if space < 0 else space + 1
        yield text[start:end]
        start = end


def _cut(word: str, most: int) -> Iterator[str]:
    part, taken = "", 0
    for character in word:
        wide = width(character)
        if part and taken + wide > most and wide:
            yield part
            part, taken = "", 0
        part += character
        taken += wide
    yield part
