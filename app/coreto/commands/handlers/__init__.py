"""One function per command, one module per group.

`interpreter.command_definition` documents the `@command` decorator.
"""

# Importing a file adds its commands, in the order that /help shows.
from coreto.commands.handlers import chat, cluster, faults_and_learning, chat_extras, prompt, teacher  # noqa: F401, I001
from coreto.commands.handlers.chat import PLAIN_TEXT
from coreto.commands.interpreter.command_definition import BY_NAME, COMMANDS, command_named

__all__ = ["BY_NAME", "COMMANDS", "PLAIN_TEXT", "command_named"]
