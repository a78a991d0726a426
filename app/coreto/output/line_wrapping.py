"""Wraps lines to the width of a terminal.

Each continuation line begins with a mark. Without it, the rest of a long message could look like another message.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from coreto.output.control_characters import width

Fragment = tuple[str, str]
"""Style and text."""
Line = list[Fragment]

CONTINUATION = "  │ "
"""Begins each continuation line of a message."""
INDENT = "    "
"""Begins each continuation line of our own sentences."""
COLUMNS_MIN = 20
"""Minimum width for wrapping lines, in columns."""
_COMMAND = re.compile(r"((?<!\S)`[^`]+`\S* ?)")


def fold_line(line: Line, columns: int, prefix: str = CONTINUATION) -> list[Line]:
    """Wrap a line at `columns`; 0 means no limit. Continuation lines begin with `prefix`."""
    if columns < COLUMNS_MIN or sum(width(text) for _style, text in line) <= columns:
        return [line]
    lines: list[Line] = [[]]
    used_columns = 0
    # Only our own sentences, which `INDENT` continues, have commands that should stay in one line.
    for style, piece in _pieces(line, columns - width(prefix), keeps_commands=prefix == INDENT):
        if used_columns and used_columns + width(piece.rstrip()) > columns:
            lines.append([("note" if prefix.strip() else "", prefix)])
            used_columns = width(prefix)
        lines[-1].append((style, piece))
        used_columns += width(piece)
    return lines


def _pieces(line: Line, max_columns: int, *, keeps_commands: bool) -> Iterator[Fragment]:
    """Yield the pieces between which a line may break: words with their trailing space, none wider than `max_columns`.
    With `keeps_commands`, a command in backticks counts as one word if it fits into a line."""
    for style, text in line:
        spans = _COMMAND.split(text) if keeps_commands else [text]
        for span in spans:
            if keeps_commands and _COMMAND.fullmatch(span) and width(span) <= max_columns:
                yield style, span
                continue
            for word in _split_after_spaces(span):
                yield from ((style, part) for part in _split_long_word(word, max_columns))


def _split_after_spaces(text: str) -> Iterator[str]:
    start = 0
    while start < len(text):
        space = text.find(" ", start)
        end = len(text) if space < 0 else space + 1
        yield text[start:end]
        start = end


def _split_long_word(word: str, max_columns: int) -> Iterator[str]:
    part = ""
    used_columns = 0
    for character in word:
        character_width = width(character)
        if part and used_columns + character_width > max_columns and character_width:
            yield part
            part = ""
            used_columns = 0
        part += character
        used_columns += character_width
    yield part
