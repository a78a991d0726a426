"""What a rule about a whole system is, and what it can conclude."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from coreto.capture.meaning.said import Said
from coreto.capture.summary import FindingSummary
from coreto.check.rules.rule import Result, Rule
from coreto.check.system.coordination import System
from coreto.texts import _

CASES_MIN = 3
"""A habit, and not a race, is what happens at least this often."""
NAMES_SHOWN = 6

_GRAVITY = "wrong", "fragile", "no verdict", "differs", "ok"


class Conclusion(NamedTuple):
    """The result of a rule, what was seen, and the messages and other lines that show it."""

    result: Result
    sentence: str
    messages: Sequence[Said | None] = ()
    lines: Sequence[str] = ()
    time: float | None = None
    """Its moment, if that is not the time of the last message."""
    findings: Sequence[FindingSummary] | None = None
    """What the tap found that explains it. None means its findings with the codes that the rule names."""
    needs: Sequence[str] = ()
    """For no verdict: the rules that demand what was missing. If one of them is broken, it is named as the cause."""


SystemRule = Rule[Callable[[System], Conclusion]]
"""Its first demand gives it its part of the assignment."""


def ok(sentence: str, *messages: Said | None) -> Conclusion:
    return Conclusion("ok", sentence, messages)


def wrong(sentence: str, *messages: Said | None, lines: Sequence[str] = ()) -> Conclusion:
    return Conclusion("wrong", sentence, messages, lines)


def unsure(sentence: str, *messages: Said | None, lines: Sequence[str] = (), needs: str = "") -> Conclusion:
    return Conclusion("no verdict", sentence, messages, lines, needs=needs.split())


def worst(found: Iterable[Conclusion | None]) -> Conclusion | None:
    """Return the gravest of several conclusions, so that what one program does hides nothing of another."""
    return min(filter(None, found), key=lambda one: _GRAVITY.index(one.result), default=None)


def checked(messages: Sequence[Said | None], least: int = 1, needs: str = "") -> Conclusion:
    """Conclude that a rule holds in these messages, if there are enough of them."""
    if len(messages) < least:
        return unsure(_("Too few messages could be examined."), *messages, needs=needs)
    return ok(_("Cases examined: {count}.", count=len(messages)), messages[0])


def names(several: Iterable[str]) -> str:
    listed = sorted(set(several))
    return ", ".join(listed[:NAMES_SHOWN]) + (", …" if len(listed) > NAMES_SHOWN else "")


def last_lines(seen: System, name: str, until: float, count: int = 6) -> list[str]:
    return [f"{name} | {entry.text}" for entry in seen.log(name, until + 1)[-count:]]


def doubt(seen: System) -> Conclusion | None:
    """Return why a missing program may exist after all, or None if every container is accounted for. A bot that
    crashed is none of the programs that rules look for."""
    crashed = {entry.name for entry in seen.crashes}
    silent = sorted(name for name in {*seen.unexplained, *crashed} if seen.presumed_role(name) != "client")
    if not silent:
        return None
    lines = [line for name in silent[:3] for line in last_lines(seen, name, seen.now, 3)]
    return unsure(
        _("None was seen, but the role of these containers is unknown: {names}.", names=names(silent)), lines=lines
    )
