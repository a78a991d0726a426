"""Suggests completions for the line that is being typed."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from coreto.faults.links import KIND_FLAG, message_kinds
from coreto.output.control_characters import is_plain
from coreto.prompt.commands import COMMANDS, command_named
from coreto.prompt.interfaces import Known
from coreto.prompt.interpreter.command_definition import GROUPS, Argument
from coreto.prompt.interpreter.parse import is_command
from coreto.texts import _
from coreto.wire.names import comparable

BARE_LETTERS_MIN = 2
"""Minimum letters of a name that is completed without @ in front."""


class Suggestion(msgspec.Struct, frozen=True):
    """`insert`: the suggested text. `replaces`: the number of characters before the cursor that it replaces. `note`: an
    explanation."""

    insert: str
    replaces: int
    note: str = ""


def is_offered(before_cursor: str) -> bool:
    """Whether suggestions appear while the user types, before the Tab key is pressed."""
    return _is_command(before_cursor) or _word_at(before_cursor).startswith("@")


def suggest(before_cursor: str, known: Known, servers: Sequence[str] = ()) -> list[Suggestion]:
    """Return suggestions for the text before the cursor, the likeliest first."""
    if not _is_command(before_cursor):
        return _users_named(_word_at(before_cursor), known)
    words = before_cursor.split(" ")
    if len(words) == 1:
        return _commands(before_cursor)
    command = command_named(words[0][1:])
    if command is None or not command.arguments:
        return []
    place = len(words) - 2
    last = command.arguments[-1]
    if last.rest and place >= len(command.arguments) - 1:
        return _last_argument(last, words[len(command.arguments) :], known, servers)
    if place >= len(command.arguments) or '"' in before_cursor:
        return []
    return _values(command.arguments[place], words[-1], known, servers)


def _is_command(before_cursor: str) -> bool:
    return before_cursor.startswith("/") and is_command(before_cursor)


def _word_at(before_cursor: str) -> str:
    return before_cursor.rpartition(" ")[2]


def _commands(typed: str) -> list[Suggestion]:
    wanted = comparable(typed[1:])
    found = [command for command in COMMANDS if command.name.startswith(wanted)] or [
        command for command in COMMANDS if any(name.startswith(wanted) for name in command.names)
    ]
    return [Suggestion(f"/{command.name}", len(typed), _(command.help)) for command in found]


def _users_named(typed: str, known: Known) -> list[Suggestion]:
    at = "@" if typed.startswith("@") else ""
    if not at and len(typed) < BARE_LETTERS_MIN:
        return []
    wanted = comparable(typed.removeprefix("@"))
    return [
        Suggestion(f"{at}{name}", len(typed))
        for name in known.users
        if comparable(name).startswith(wanted) and _can_be_typed(name)
    ]


def _last_argument(argument: Argument, words: list[str], known: Known, servers: Sequence[str]) -> list[Suggestion]:
    *before, typed = words
    if argument.kind == "text":
        return _users_named(typed, known)
    if argument.choices:
        return _fitting(_next_words(argument.choices, before, known), typed)
    if argument.kind == "roles" and (typed.startswith("-") or KIND_FLAG in before):
        return _fitting(sorted(message_kinds()) if before[-1:] == [KIND_FLAG] else [KIND_FLAG], typed)
    return _values(argument, typed.rpartition(",")[2], known, servers)


def _next_words(phrases: Sequence[str], before: list[str], known: Known) -> Iterable[str]:
    found: dict[str, None] = {}
    for phrase in phrases:
        words = phrase.split()
        if words[: len(before)] == before and len(words) > len(before):
            following = words[len(before)]
            names = {"ROLE": known.roles, "USER": known.users, "@USER": tuple(f"@{user}" for user in known.users)}
            found |= dict.fromkeys(names.get(following) or ([following] if following.islower() else ()))
    return list(found)


def _fitting(names: Iterable[str], typed: str) -> list[Suggestion]:
    return [Suggestion(name, len(typed)) for name in names if name.startswith(typed.lower())]


def _values(argument: Argument, typed: str, known: Known, servers: Sequence[str]) -> list[Suggestion]:
    wanted = comparable(typed)
    return [
        Suggestion(_quoted(name), len(typed))
        for name in _names(argument, known, servers)
        if comparable(name).startswith(wanted) and _can_be_typed(name)
    ]


def _names(argument: Argument, known: Known, servers: Sequence[str]) -> Iterable[str]:
    places = dict.fromkeys([*known.joined, *known.channels])
    match argument.kind:
        case "user":
            return known.users
        case "channel":
            return [place for place in places if not place.startswith("@")]
        case "place":
            return dict.fromkeys([*places, *(f"@{user}" for user in known.users)])
        case "server":
            return servers
        case "role" | "roles":
            return known.roles
        case "choice" | "phrase":
            return [choice for choice in argument.choices if choice.islower()]
        case "lesson":
            from coreto.teaching.scenarios.reading import names

            return names()
        case "moment":
            return ["now"]
        case "command":
            return [*(command.name for command in COMMANDS), *GROUPS, "keys"]
        case _:
            return []


def _can_be_typed(name: str) -> bool:
    """Whether a name contains no hidden characters and no quotes."""
    return is_plain(name) and '"' not in name


def _quoted(name: str) -> str:
    if " " not in name:
        return name
    return f'@"{name[1:]}"' if name.startswith("@") else f'"{name}"'
