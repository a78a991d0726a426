"""Asks before sending a message that looks like /message or /join with a mistyped slash.

`chat/input.js` asks the same question in the browser. Scripts are never asked.
"""

from __future__ import annotations

import re

from coreto.output.results import Done
from coreto.prompt.interpreter.parse import Parsed, command_of, is_command, tries_to_open
from coreto.prompt.names.dialogue import looks_like_login, without_codes
from coreto.prompt.session import ChatSession
from coreto.texts import _
from coreto.texts.user_text import bare, excerpt
from coreto.wire.names import comparable

USES_OPEN_CONVERSATION = ("", "me", "topic")
QUOTED_MAX = 60
"""Maximum characters of a held message that the question repeats."""
_MISTYPED_COMMAND = re.compile(
    r"(?P<prefix>[^\s/`]*/|[\\;.?|°])?"
    r"(?P<command>message|mensagem|msg|dm|pm|join|j|query|entrar|abrir|(?<=/)(?:w|tell|whisper|direta|privado))"
    r'[\s/]+(?P<argument>"?(?P<at_sign>@?)"?(?P<user>[^\s",:]+).*)'
)
"""/message or /join with a missing or wrong slash, or with stray keys before it."""


def may_name_destination(line: str) -> bool:
    """Whether a line is /join, /message or an unknown command, followed by what could be a name."""
    command = command_of(line)
    has_argument = re.search(r"[\s@]", bare(line)) is not None
    return has_argument and (command is None or command.name in ("join", "message"))


def destination_question(session: ChatSession, parsed: Parsed, line: str, *, is_confirmed: bool) -> Done | None:
    """Return what to ask before a line is sent to the open conversation, or None if it may run."""
    place = session.open_conversation
    is_unconfirmed_message = not parsed.command.name and not is_confirmed
    if not (session.is_watched and place and is_unconfirmed_message and _is_mistyped_command(session, line)):
        return None
    question = _(
        "This looks like a direct message or a command. Begin the line with /message or /join, or type yes to "
        "send it to {place}.",
        place=place,
    )
    session.pending_command = line
    if looks_like_login(line):  # a mistyped code must not be repeated either
        return Done(question)
    quoted = excerpt(" ".join(without_codes(line).split()), QUOTED_MAX)
    return Done(" ".join([_("'{text}' was not sent.", text=quoted), question]))


def is_mistyped_join(line: str) -> bool:
    """Whether a message that was held back would have opened a conversation if it had its slash."""
    match = None if is_command(line) else _MISTYPED_COMMAND.match(comparable(line.strip()))
    return match is not None and tries_to_open(f"/{match['command']} {match['argument']}")


def _is_mistyped_command(session: ChatSession, line: str) -> bool:
    match = _MISTYPED_COMMAND.match(comparable(line.strip()))
    if match is None:
        return False
    if match["prefix"] or match["at_sign"]:
        return True
    return any(comparable(user).split()[:1] == [match["user"]] for user in session.chat.users())
