"""Executes a line: parses it, calls its command, and explains errors."""

from __future__ import annotations

from contextlib import suppress

from coreto.client.chat import NO_REFERENCE
from coreto.client.errors import ClientError, RefusedError, UnreachableError
from coreto.client.refusals import explained
from coreto.output.results import Messages, Result
from coreto.prompt.errors import ChatError
from coreto.prompt.near import nearest
from coreto.prompt.parse import Parsed, is_command, parse
from coreto.prompt.session import ChatSession
from coreto.texts import _
from coreto.wire.names import comparable

YES = ("yes", "y", "sim", "s")
"""Answers with which the user confirms a command."""


def execute(session: ChatSession, line: str) -> Result:
    """Execute a line and return the result; raise one of `FAILURES` if it fails."""
    session.sharing.act()
    session.arrivals.follow_changes()
    question, session.question = session.question, ""
    if question and comparable(line) in YES:
        line = question
    parsed = _understood(session, parse(line))
    try:
        result = parsed.command.handler(session, **parsed.arguments)
    except RefusedError as error:
        if error.rule != "channel_unknown" or parsed.command.name or not _follow_rename(session):
            raise _explained(error, session, parsed.arguments) from None
        return execute(session, line)
    except UnreachableError as error:
        if error.rule != NO_REFERENCE or session.control is None:
            raise
        # This prompt got the address from the cluster itself.
        sentence = _("The reference does not answer: type /why down reference, or try again in a moment.")
        raise UnreachableError(sentence, error.code, error.rule) from None
    if isinstance(result, Messages):
        session.seen.extend(result.messages)
    return result


def unsent(line: str, error: Exception) -> list[str]:
    """Return a warning that a message was not sent, or may not have been sent.

    Return an empty list if the line was a command.
    """
    if is_command(line):
        return []
    text = line.strip()
    is_unknown = isinstance(error, ClientError) and error.code == "unknown"
    return [
        _("This message may not have been sent: {text}", text=text) if is_unknown else _("Not sent: {text}", text=text)
    ]


def _follow_rename(session: ChatSession) -> bool:
    former, new = session.place, session.chat.renamed_channels().get(session.place)
    if new is None:
        return False
    session.arrivals.follow_rename(former, new)
    return session.place != former


def _understood(session: ChatSession, parsed: Parsed) -> Parsed:
    """Guess what the user meant by a line that cannot be sent as a message: a command without its slash, or a user
    name."""
    if parsed.command.name or (session.user and session.place):
        return parsed
    text = parsed.arguments["text"]
    with suppress(ChatError):
        command = parse(f"/{text}")
        if command.command.name:
            return command
    if session.user or not session.asks_name:
        return parsed
    session.home = session.home or ""
    return parse(f'/login "{text}"' if '"' not in text else f"/login {text}")


def _explained(error: RefusedError, session: ChatSession, arguments: dict[str, str]) -> RefusedError:
    """Return a server's error in the user's language. If a name was mistyped, suggest the right one."""
    place = arguments.get("channel") or arguments.get("place", "")
    typed = arguments.get("user") or arguments.get("server") or (place or session.place).removeprefix("@")
    name = session.user if error.rule == "sender_unknown" else typed
    ours = explained(error, name)
    if error.rule == "channel_unknown":
        ours = RefusedError(
            _("There is no channel '{name}': type /channels to see all channels.", name=name), error.code, error.rule
        )
    if error.rule == "user_unknown":
        ours = RefusedError(
            _("There is no user '{name}': type /users to see all users.", name=name), error.code, error.rule
        )
    known = {"channel_unknown": session.known.channels, "user_unknown": session.known.users}
    if error.code == "no_quorum":
        sentence = _(
            "The servers that can reach each other are not a majority, so nothing was stored. Type /status to see "
            "which are missing."
        )
        ours = RefusedError(sentence, error.code, error.rule)
    near = nearest(typed, known.get(error.rule, ()))
    if not near:
        return ours
    return RefusedError(_("{error} Did you mean {near}?", error=ours, near=near), error.code, error.rule)
