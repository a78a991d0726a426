"""Decides whether an input of several lines is one message or a list of commands.

The terminal and the web interface share this rule. Scripts and pipes don't use it: each of their lines is one input.
"""

from __future__ import annotations

import re
from typing import Literal

from coreto.prompt.commands import PLAIN_TEXT
from coreto.prompt.interpreter.parse import command_of, is_command
from coreto.texts.user_text import bare

InputKind = Literal["single", "list", "ambiguous"]
_OPENING_COMMANDS = ("login", "join", "channel")
"""A list that begins with one of these says where its plain lines go."""
_LINE_BREAK = re.compile(r"\r\n?|\n")


def kind_of(text: str) -> InputKind:
    lines = [line for line in _LINE_BREAK.split(text) if bare(line)]
    commands = [command_of(line) for line in lines]
    # An unknown first command may be a mistyped /message. As a single input, all of it is rejected.
    if len(lines) <= 1 or commands[0] is None:
        return "single"
    has_later_command = any(command is not None and command is not PLAIN_TEXT for command in commands[1:])
    if commands[0].takes_text:
        return "ambiguous" if has_later_command else "single"
    if all(map(is_command, lines)):
        return "list"
    has_continued_text = len(list_items(text)) < len(lines)
    is_script = commands[0].name in _OPENING_COMMANDS and has_later_command and not has_continued_text
    return "list" if is_script else "ambiguous"


def list_items(text: str) -> list[str]:
    """Split an input into commands and messages. Plain lines after a command such as /message stay with it, so that
    they don't end up in the open channel."""
    items: list[list[str]] = []
    for line in _LINE_BREAK.split(text):
        if items and not is_command(line) and may_continue(items[-1][0]):
            items[-1].append(line)
        elif bare(line):
            items.append([line])
    return ["\n".join(lines).rstrip() for lines in items]


def separate(text: str) -> list[str]:
    """Split an input that is certainly a list of commands. Return any other as a single item."""
    return list_items(text) if kind_of(text) == "list" else [text]


def may_continue(line: str) -> bool:
    """Whether a line is a command whose text may continue on the next line. An unknown command might be one."""
    command = command_of(line)
    return is_command(line) and (command is None or command.takes_text)


def as_single_input(text: str, conversation: str) -> str:
    """Return the input that treats all of `text` as one text: for its own first command if that takes one, else for
    `conversation`. Return an empty string if it has no destination."""
    if may_continue(text):
        return text
    if not conversation:
        return ""
    command = "/message" if conversation.startswith("@") else "/publish"
    name = conversation.removeprefix("@")
    return f"{command} {name}\n{text}" if '"' in name else f'{command} "{name}"\n{text}'
