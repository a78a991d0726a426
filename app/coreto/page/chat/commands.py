"""The commands that are typed in the browser's chat. They are read by the prompt's parser.

The browser carries out a chat command itself, with the same requests as its buttons. It sends any other to `/run`.
"""

from __future__ import annotations

from typing import Any

from coreto.output.results import Drawing, Facts, Result, Rows
from coreto.output.tables import cell
from coreto.page.web.access_keys import COMMANDS, AccessLevel, allows
from coreto.prompt.commands import COMMANDS as ALL
from coreto.prompt.errors import ChatError
from coreto.prompt.interpreter.command_definition import PromptCommand
from coreto.prompt.interpreter.parse import parse
from coreto.texts import _

BROWSER_COMMANDS = COMMANDS["chat"] | {"help", "ignore", "show", "protect"}
"""The commands that the browser carries out."""


def available_commands(access_level: AccessLevel) -> list[dict[str, Any]]:
    """Return the commands of an access level, for completion and /help."""
    return [
        _command_data(command)
        for command in ALL
        if command.name in BROWSER_COMMANDS or allows(access_level, command.name)
    ]


def _command_data(command: PromptCommand) -> dict[str, Any]:
    arguments = [
        # Only fixed words can be completed: `down ROLE` gives `down`, and `NUMBER` or `--blank-disk` gives nothing.
        {"kind": argument.kind, "choices": [choice.split()[0] for choice in argument.choices if choice[0].islower()]}
        for argument in command.arguments
    ]
    documentation = {"usage": command.usage, "help": _(command.help), "example": command.example}
    return {
        "name": command.name,
        "aliases": command.aliases,
        "group": command.group,
        "arguments": arguments,
        **documentation,
    }


def parse_command(line: str, access_level: AccessLevel) -> dict[str, Any]:
    """Return the command in a line, with its arguments; raise `ChatError` if it is wrong or not allowed."""
    parsed = parse(line)
    name = parsed.command.name
    if name and name not in BROWSER_COMMANDS and not allows(access_level, name):
        raise ChatError(_("You cannot use /{name} on this page.", name=name))
    return {"command": name, "arguments": parsed.arguments}


def table_of(result: Result) -> dict[str, Any]:
    """Return a table, named values or a diagram as texts for the screen; empty for any other result."""
    match result:
        case Rows():
            rows = [list(map(cell, row, result.columns)) for row in result.rows]
            heading = [column.label for column in result.columns]
            return {"title": result.title, "heading": heading, "rows": rows, "footer": result.footer}
        case Facts():
            return {"title": result.title, "rows": [[fact.label, cell(fact.value)] for fact in result.facts]}
        case Drawing():
            return {"title": result.title, "rows": [[line.description] for line in result.lines if line.description]}
        case _:
            return {}
