"""The exit statuses of all commands (architecture.md §9). `client.errors` adds three more: 4 if the cluster cannot be
reached, 5 for a timeout, and 6 for a protocol error."""

import argparse

from coreto.texts import ExplainedError, _

DONE = 0
FAILED = 1
"""A check failed, or a command was refused."""
USAGE = 2
UNKNOWN = 3
"""A check reached no verdict."""
INTERNAL = 70
"""An unexpected exception: a bug in Coreto, or an error of the system that no command handles."""
INTERRUPTED = 130
"""Ctrl-C or another signal cut the command short, or the reader closed its output."""


class CommandError(ExplainedError):
    """Raised if a command cannot be executed; `main` prints the reason."""

    def __init__(self, sentence: str, status: int = FAILED) -> None:
        super().__init__(sentence)
        self.status = status


def refuse_flags(options: argparse.Namespace, situation: str, *flags: str) -> None:
    """Raise a usage error if one of these flags was typed, because it would have no effect in this situation. The same
    setting in `coreto.toml` or in the environment is no error, because it is there for other commands and inputs."""
    for flag in flags:
        if flag in options.typed_flags:
            raise CommandError(_("{flag} cannot be used with {situation}.", flag=flag, situation=situation), USAGE)
