"""Keeps an error message from suggesting a flag that the running command does not have.

The client library serves many commands: `coreto admin` has --join, but `coreto chat` does not. So the library passes
two wordings of an error to `usable_advice`, which returns the one that the user can follow. The command line
declares the running command's flags with `offering`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import contextmanager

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


def usable_advice(advice: str, without_flags: str, *, needs: Collection[str]) -> str:
    """Return `advice` if the running command has all the flags that it `needs`, and otherwise the other wording."""
    if _offered_flags is None or all(flag in _offered_flags for flag in needs):
        return advice
    return without_flags
