"""Keeps an error message from suggesting a flag that the running command does not have.

The client library serves many commands: `coreto admin` has --join, but `coreto chat` does not. So the library passes
several wordings of an error to `usable_advice`, which returns the first one that the user can follow. The command line
declares the running command's flags with `offering`.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from contextlib import contextmanager

_QUOTED_COMMAND = re.compile(r"`[^`]*`")
_FLAG = re.compile(r"(?<![\w-])--[a-z][a-z-]*")

_offered_flags: Collection[str] | None = None
"""The flags of the running command. None if the library is used by another program; the first wording is then used."""


@contextmanager
def offering(flags: Collection[str]) -> Iterator[None]:
    """Within the block, these are the flags of the running command, in all threads."""
    global _offered_flags
    former_flags, _offered_flags = _offered_flags, flags
    try:
        yield
    finally:
        _offered_flags = former_flags


def advised_flags(sentence: str) -> list[str]:
    """Return the flags that a sentence names. Those in backticks do not count: they belong to the command there."""
    return _FLAG.findall(_QUOTED_COMMAND.sub("", sentence))


def usable_advice(*wordings: str) -> str:
    """Return the first wording whose flags the running command has. The last one must name no flag."""
    for wording in wordings[:-1]:
        if _offered_flags is None or all(flag in _offered_flags for flag in advised_flags(wording)):
            return wording
    return wordings[-1]
