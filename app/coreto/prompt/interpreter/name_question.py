"""Asks which user an ambiguous line refers to or, in a script, prints a warning.

`/message Bia Souza oi` may be for Bia or for Bia Souza. Each such meaning is a *reading* (see `spaced_names`).

A script cannot answer, and must not change its meaning when somebody new logs in. In scripts, an unquoted name
therefore ends at the first space.
"""

from __future__ import annotations

from collections.abc import Sequence

from coreto.client.errors import ClientError, GivenUpError
from coreto.output.results import Done
from coreto.prompt.errors import ChatError
from coreto.prompt.interpreter.command_definition import Reading
from coreto.prompt.interpreter.parse import is_command
from coreto.prompt.interpreter.spaced_names import unquoted_name_in
from coreto.prompt.names.protection import NO, YES
from coreto.prompt.session import ChatSession
from coreto.texts import _
from coreto.wire.names import comparable


def readings_of(session: ChatSession, line: str) -> list[Reading]:
    """Return the readings of a line. Ask the servers for the users, because the known names may lack one who has
    just logged in."""
    name = unquoted_name_in(line)
    return name.readings(session.chat.users()) if name and session.user else []


def ask_which(session: ChatSession, readings: Sequence[Reading]) -> Done:
    session.offered_readings = readings
    return Done(_question(readings))


def take_answer(session: ChatSession, line: str) -> Reading | Done | None:
    """Return the reading that a line chooses, or `Done` if it cancels. Return None if the line is to be executed.

    Raise `ChatError` for any other text: a mistyped answer must not be published.
    """
    readings = session.offered_readings
    if not readings:
        return None
    session.offered_readings = ()
    if is_command(line):
        session.notices.add(_("/{name} was not run, because you did not choose anyone.", name=readings[0].command.name))
        return None
    answer = line.strip()
    by_answer = {reading.user: reading for reading in readings}
    by_answer |= {str(number): reading for number, reading in enumerate(readings, 1)}
    if comparable(answer) in NO:
        return Done(_("Nothing was sent or changed."))
    if answer in by_answer:
        return by_answer[answer]
    if len(readings) == 1 and comparable(answer) in YES:
        return readings[0]
    session.offered_readings = readings
    raise ChatError(_question(readings))


def _question(readings: Sequence[Reading]) -> str:
    choices = (_("{number} for {user}", number=number, user=reading.user) for number, reading in enumerate(readings, 1))
    return _("Who do you mean? Type {choices}, or no to cancel.", choices=", ".join(choices))


def longer_name_hint(session: ChatSession, line: str) -> str:
    """Return how to name the user whose name with spaces fits a script's line, or an empty string if there is none."""
    try:
        readings = readings_of(session, line)
    except GivenUpError:
        raise
    except ClientError:
        return ""
    if not readings:
        return ""
    return _('In a script, a name ends at the first space. If you mean {user}, write "{user}".', user=readings[-1].user)
