"""A stream that claims to be a terminal."""

from io import StringIO


class Terminal(StringIO):
    """A stream that is a terminal."""

    def isatty(self):
        return True
