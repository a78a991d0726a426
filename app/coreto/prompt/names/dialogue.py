"""What a prompt is asking or showing about a protected name.

Questions and codes are in a *banner* above the input line, which the next line removes. So no code stays in the
terminal's scrollback. A typed code is taken out of its line before anything else sees the line.
"""

from __future__ import annotations

import re

from coreto.prompt.errors import ChatError
from coreto.texts import _
from coreto.wire.name_codes import CODE

_MISTYPED = re.compile(r"(?<!\S)(?:\w{0,5}-){0,2}[a-z]{3}\d-[a-z]{3}\d\S*", re.IGNORECASE)
"""Enough of a code to give it away."""


def without_codes(line: str) -> str:
    return _MISTYPED.sub("****", CODE.sub("****", line))


class NameDialogue:
    """The state of the dialogue. `protecting` has its steps."""

    def __init__(self) -> None:
        self.is_with_person = False
        """Whether a person reads the banner. A script is never asked anything."""
        self.banner = ""
        self.awaited = ""
        """The name whose code the next line is."""
        self.typed_code = ""
        """The code for the next /login."""
        self.is_offering = False
        """Whether the next line says if the user's name is to be protected."""
        self.postponed = ""
        """The command that waits for that answer."""
        self.offered: set[str] = set()
        self.warned = ""
        """The command that shows a code if it is the next line too."""

    def ask_code(self, user: str) -> None:
        if self.is_with_person:
            self.awaited = user
            self.banner = _("Type the code of {user}, or press Enter to go back.", user=user)

    def hides(self, line: str) -> bool:
        """Whether a line must stay off the screen and out of the history."""
        return (bool(self.awaited) and not line.startswith("/")) or without_codes(line) != line

    def close(self) -> None:
        self.banner = self.awaited = self.postponed = ""
        self.is_offering = False


class CodeError(ChatError):
    """Raised for a line that must not be repeated on the screen."""
