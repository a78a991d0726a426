"""What a prompt is asking or showing about a protected name, and how it recognises a code in a typed line.

A code is the password of such a name, and looks like `kfm7-pqa3-zzt9-wec4` (see `wire.name_codes`).

Questions and codes are in a *banner* above the input line, which the next line removes. So no code stays in the
terminal's scrollback. A typed code is taken out of its line before anything else sees the line.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from coreto.prompt.errors import ChatError
from coreto.prompt.interpreter.command_definition import command_named
from coreto.texts import _
from coreto.wire.name_codes import CODE, has_stray_code, looks_random

_MISTYPED = re.compile(r"(?<!\S)(?:\w{0,5}-){0,2}[a-z]{3}\d-[a-z]{3}\d\S*", re.IGNORECASE)
"""Two groups of a code in a row, such as `kfm7-pqa3`, with the rest of their word. A mistyped code is hidden too,
because it reveals most of the real one."""
_GROUPS_WITH_DASHES = re.compile(r"\b\w{3,5}(?:-\w{3,5}){3}\b")
"""Four short groups with dashes between them. This matches a code even with a typing error in each group."""


def without_codes(line: str) -> str:
    return _MISTYPED.sub("****", CODE.sub("****", line))


def resembles_code(line: str) -> bool:
    """Whether a line has anything like a code, or a part of one. This is also true of harmless text, such as
    `cap2-sec3`."""
    return without_codes(line) != line


def looks_like_login(line: str) -> bool:
    """Whether a line is `/login NAME CODE` without its slash."""
    first_word, _space, rest = line.strip().partition(" ")
    command = command_named(first_word)
    if command is None or command.name != "login":
        return False
    return resembles_code(rest) or _GROUPS_WITH_DASHES.search(rest) is not None


class NameRequest(NamedTuple):
    """This prompt's request for a protected name."""

    user: str
    code: str
    until: float
    """When the request expires, in monotonic seconds."""


class DirectMessage(NamedTuple):
    """A direct message that has not been sent yet."""

    receiver: str
    text: str


class NameDialogue:
    """The prompt's pending question about a protected name, which determines how the next line is read. The functions
    in `protection` update it."""

    def __init__(self) -> None:
        self.is_with_person = False
        """Whether a person reads the banner. A script is never asked anything."""
        self.banner = ""
        self.awaits_code_of = ""
        """If not empty, the prompt has asked for the code of this name, and reads the next line as that code."""
        self.typed_code = ""
        """The code for the next /login."""
        self.code_to_confirm = ""
        """The code that was typed with a /login which waits for a yes."""
        self.is_offering = False
        """Whether the prompt has offered to protect the user's name, and reads the next line as yes or no."""
        self.postponed_command = ""
        """The command that waits for that answer."""
        self.name_request: NameRequest | None = None
        self.codes: set[str] = set()
        """The codes that this prompt has used."""
        self.message_to_confirm: DirectMessage | None = None
        """A direct message that was held back, because its recipient's name may belong to another person now. If the
        next line is yes, it is sent without a second warning."""
        self.offered_users: set[str] = set()
        """The users who have been asked whether to protect their name."""
        self.command_to_confirm = ""
        """The command line that has just asked for a confirmation. A yes executes the line again
        (`ChatSession.pending_command`); the command then finds itself here, and does not ask a second time."""

    def ask_code(self, user: str) -> None:
        if self.is_with_person:
            self.awaits_code_of = user
            self.banner = _(
                "Type the code for {user}. If you don't have it, type \"ask\" for the teacher's approval, or press "
                "Enter to go back.",
                user=user,
            )

    def hides(self, line: str) -> bool:
        """Whether a line must stay off the screen and out of the history."""
        return (bool(self.awaits_code_of) and not line.startswith("/")) or self.gives_away(line)

    def gives_away(self, line: str) -> bool:
        """Whether a line has a code, or enough of one."""
        if (line.startswith("/") and resembles_code(line)) or looks_like_login(line):
            return True
        return has_stray_code(line, self.codes) or any(map(looks_random, _MISTYPED.findall(line)))

    def close(self) -> None:
        self.banner = self.awaits_code_of = self.postponed_command = ""
        self.is_offering = False


class CodeError(ChatError):
    """Raised for a line that may contain a name code, and so must not be echoed."""
