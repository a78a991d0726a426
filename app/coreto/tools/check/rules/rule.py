"""What a rule is, and its verdict: the same for single programs (C, S, R) and for whole systems (P).

A rule tests *demands*, the requirements of the assignment (see `editions`), and applies only if the chosen edition has
one of them. A rule without demands is *advice*: breaking it is fragile, and never wrong. A *question* is the result
"no verdict", which the teacher can decide.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Generic, Literal, TypeVar

import msgspec

from coreto.texts import N_, _
from coreto.tools.check.editions import Edition

J_co = TypeVar("J_co", covariant=True)
"""The type of a rule's function, which differs between programs and systems."""
M = TypeVar("M")

Result = Literal["ok", "wrong", "fragile", "differs", "not reached", "no verdict"]

RESULTS: dict[Result, str] = {
    "ok": N_("follows the rule"),
    "wrong": N_("does not follow the assignment"),
    "fragile": N_("works until something fails"),
    "differs": N_("the assignment does not define this, and other programs do it differently"),
    "not reached": N_("depends on a rule that failed"),
    "no verdict": N_("the check could not be sure"),
}
MARKS: dict[Result, str] = {
    "ok": "✓",
    "wrong": "✗",
    "fragile": "!",
    "differs": "~",
    "not reached": "-",
    "no verdict": "?",
}
PASSED = {"ok": True, "fragile": True, "differs": True, "wrong": False}
"""Whether a rule with this result earns its points. The other results count neither as passed nor as failed."""
DECIDED = frozenset(PASSED)
"""The results that count as passed or as failed."""


class Rule(msgspec.Struct, Generic[J_co], frozen=True, kw_only=True):
    """One rule and its explanation. The explanation is translated when it is shown."""

    number: str
    """Such as "C6"."""
    demands: tuple[str, ...] = ()
    """The demands of the assignment that the rule checks (see `editions`). A rule without any is only advice."""
    title: str
    """A description of a program that follows the rule."""
    judge: J_co
    """Looks at the record of a program (see `judging`) or of a system (see `system.rule`)."""
    needs: tuple[str, ...] = ()
    """The numbers of the rules without which this one cannot be judged."""
    failure_title: str = ""
    """The headline of a failure, if it is not the title."""
    why: str = ""
    """What goes wrong in a system that breaks the rule."""
    advice: str = ""
    """What a programmer should do to follow the rule."""
    example: str = ""
    planted_defect: str = ""
    """For a system: the name of a defect that the tests build into a correct system, to see that this rule finds it."""
    result: Result = "wrong"
    """The usual result if the rule is broken."""
    excluded_by_demand: str = ""
    """The rule does not apply in an edition that has this demand."""

    # For programs.
    advice_for: str = ""
    """For advice: it is given if the edition has this demand, even if that edition lacks one of the `needs`."""
    required_action: str = ""
    """The name of a `CheckerAction`; if the record has no such action, the rule cannot be judged."""
    unseen_reason: str = N_("The situation that this rule is about never occurred.")
    """Why there is no verdict, if the reason is not in the record."""
    only_for: Literal["", "person", "bot", "copies"] = ""
    """Limits the rule to clients that a person uses, to bots, or to several copies of a server."""

    # For systems.
    unexamined: str = ""
    """What the rule does not test of its demand. An `ok` names this, so that the teacher can look at it in the code."""
    judges_each: tuple[str, ...] = ()
    """The roles, "client" or "server", of which every program must follow the rule. A silent one counts as skipped."""
    purposes: tuple[str, ...] = ()
    """The purposes of the messages that the rule is about, such as "login". A question shows examples of these."""
    contradicted_by: tuple[str, ...] = ()
    """The codes of the tap's findings, such as "unanswered", that turn the rule's `ok` into a question."""
    findings: tuple[str, ...] = ()
    """The codes of the tap's findings that can explain why the rule is not followed."""
    counts_messages: bool = False
    """Whether the rule can be wrong because a message is missing. That proves nothing if the capture has gaps."""
    about_roles: tuple[str, ...] = ()
    """The roles that the rule is about. A finding of the tap counts for the rule only if it names a host with one of
    them. If the only role is `server`, the finding must also name no client, broker or reference."""


class Verdict(msgspec.Struct, Generic[M], frozen=True, kw_only=True):
    """The result of one rule, in the reader's language. `M` is the type of its messages."""

    rule: str
    result: Result
    title: str = ""
    part: str = ""
    """The parts of the assignment that the verdict concerns."""
    demand: str = ""
    """The demand, as the edition words it."""
    cause: str = ""
    """A sentence about what happened, with the values."""
    time: float | None = None
    """When it happened, in seconds since the first program started."""
    messages: tuple[M, ...] = ()
    """The messages that show it; the last one contains the error."""
    lines: tuple[str, ...] = ()
    """Other evidence, such as lines of a log."""
    needs: tuple[str, ...] = ()
    """The failed rules on which this one depends."""
    key: str = ""
    """The name of the field with the problem."""
    findings: tuple[str, ...] = ()
    """What the tap found that explains it."""
    fix: str = ""
    """The advice for this cause, if it is not the rule's usual one."""
    rows: tuple[str, ...] = ()
    """The keys of the rows of the reading whose correction could answer a question."""
    checked: Result | None = None
    """If `result` is the teacher's decision: the result of the check."""
    remark: str = ""
    """The teacher's words."""


def applicable_rules(rules: Iterable[Rule[J_co]], edition: Edition) -> list[Rule[J_co]]:
    """Return the rules that have a demand in this edition, and the advice whose `advice_for` is such a demand. Advice
    without one is returned if all its `needs` are. `rules` must have each rule after those that it needs."""
    applicable: dict[str, Rule[J_co]] = {}
    for rule in rules:
        has_occasion = rule.advice_for in edition.demands if rule.advice_for else applicable.keys() >= set(rule.needs)
        is_advice = not rule.demands and has_occasion
        if (is_advice or edition.demands.keys() & set(rule.demands)) and rule.excluded_by_demand not in edition.demands:
            applicable[rule.number] = rule
    return list(applicable.values())


def parts_of(demands: Iterable[str], edition: Edition) -> str:
    """Return the headings of the parts that contain these demands."""
    parts = sorted({edition.demands[demand].part for demand in demands if demand in edition.demands})
    return "; ".join(map(edition.title, parts)) or _("advice, not a demand")


AnyRule = Rule[Any]
AnyVerdict = Verdict[Any]
