"""Finds lines that are too wide for a terminal."""

import re

from coreto.output.control_characters import width

COLUMNS = 80
_COPIED = re.compile(r"[\s│]*(?:\S*[/\\]\S*|\(?`[^`]+`\S*|(?:[^:]+: +|\S.*?  +)?\S*coreto [a-z].*)")
"""One link, path or command. A command may follow its label."""


def too_wide(lines):
    return [line for line in lines if width(line.rstrip()) > COLUMNS and not _COPIED.fullmatch(line.rstrip())]
