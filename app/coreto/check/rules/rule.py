"""The rules, and how they judge a record.

A rule is a function that looks at an `Exchange`. It yields a `Finding` for each way in which the program breaks the
rule, the clearest first. It raises `NotSeenError` if the check never reached the situation that the rule is about.

Only the assignment makes a program wrong: a finding counts as `wrong` only if the edition contains its demand.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Literal

import msgspec

from coreto.check.editions import Edition
from coreto.check.programs.exchange import Exchange, Message
from coreto.texts import N_, _

Result = Literal["ok", "wrong", "fragile", "differs", "not reached", "no verdict"]

RESULTS: dict[Result, str] = {
    "ok": N_("follows the rule"),
    "wrong": N_("does not follow the assignment"),
    "fragile": N_("works until something fails"),
    "differs": N_("the assignment does not define this, and other programs do it differently"),
    "not reached": N_("depends on a rule that failed"),
    "no verdict": N_("the program was too slow, or the checker could not test this"),
}


class Finding(msgspec.Struct, frozen=True):
    """One way in which a program breaks a rule."""

    sentence: str
    """A sentence about what happened, with the values."""
    evidence: tuple[Message, ...] = ()
    """The messages that show the problem; the last message contains the error."""
    key: str = ""
    """The name of the field with the problem."""
    result: Result | None = None
    """The result, if it differs from the usual one of the rule."""
    demand: str = ""
    """The demand that the program breaks, if it is not the rule's first."""
    blocks: bool = True
    """False if the checker has worked around the problem, so that the rules that need this one can be judged."""


class NotSeenError(Exception):
    """Raised if the check never reached the situation that the rule is about; the message may give the reason."""


class NotDueError(Exception):
    """Raised if the rule does not apply to this program."""


Judge = Callable[[Exchange], Iterator[Finding]]


class Rule(msgspec.Struct, frozen=True, kw_only=True):
    """One rule and its explanation. The explanation is translated when it is shown."""

    number: str
    demands: tuple[str, ...] = ()
    """The demands of the assignment that the rule checks (see `editions`). A rule without any is only advice."""
    advice_for: str = ""
    """For advice: a demand without which the edition never brings the program into this situation."""
    title: str
    """A description of a program that follows the rule."""
    broken: str
    """The headline of a failure."""
    why: str
    do: str
    """What a programmer should do to follow the rule."""
    example: str
    judge: Judge
    needs: tuple[str, ...] = ()
    """Rules without which this one cannot be judged."""
    after: str = ""
    """The name of an `Act`; if the record contains no such act, the rule cannot be judged."""
    unseen: str = N_("The situation that this rule is about never occurred.")
    """Why there is no verdict, if the reason is not in the record."""
    result: Result = "wrong"
    """The usual result if a program breaks the rule."""
    only: Literal["", "person", "bot", "copies"] = ""
    """Limits the rule to clients that a person uses, to bots, or to several copies of a server."""


class Verdict(msgspec.Struct, frozen=True):
    """The result of one rule for one program."""

    rule: str
    result: Result
    sentence: str = ""
    evidence: tuple[Message, ...] = ()
    key: str = ""
    needs: tuple[str, ...] = ()
    """The failed rules on which this one depends."""
    demand: str = ""
    """For `wrong`: the demand that the program breaks, as the edition words it."""
    part: str = ""
    """The parts of the assignment that the verdict concerns."""


def due_rules(rules: Iterable[Rule], edition: Edition) -> list[Rule]:
    """Return the rules that have a demand in this edition, and the advice that belongs to them."""
    due: dict[str, Rule] = {}
    for rule in rules:
        is_advice = not rule.demands and due.keys() >= set(rule.needs) and rule.advice_for in ("", *edition.demands)
        if is_advice or edition.demands.keys() & set(rule.demands):
            due[rule.number] = rule
    return list(due.values())


def parts_of(demands: Iterable[str], edition: Edition) -> str:
    """Return the headings of the parts that contain these demands."""
    parts = sorted({edition.demands[demand].part for demand in demands if demand in edition.demands})
    return "; ".join(map(edition.title, parts)) or _("advice, not a demand")


def judge(rules: Iterable[Rule], exchange: Exchange, edition: Edition, only: Sequence[str] = ()) -> tuple[Verdict, ...]:
    """Return the verdict of every rule that applies to this program. If `only` is not empty, return only the verdicts
    of the rules with these numbers. A rule must come after the rules that it needs."""
    kinds = {"", "bot" if exchange.acts("bot") else "person", "copies" if exchange.acts("several") else ""}
    found: list[Verdict] = []
    failed: set[str] = set()
    for rule in (rule for rule in due_rules(rules, edition) if rule.only in kinds):
        with contextlib.suppress(NotDueError):
            verdict, blocks = _verdict(rule, exchange, edition, failed)
            found.append(verdict)
            failed |= {rule.number} if blocks else set()
    chosen = (verdict for verdict in found if not only or verdict.rule in only)
    return tuple(sorted(chosen, key=lambda verdict: int(verdict.rule[1:])))


def _verdict(rule: Rule, exchange: Exchange, edition: Edition, failed: set[str]) -> tuple[Verdict, bool]:
    """Return the verdict, and whether it keeps other rules from being judged."""
    number, part = rule.number, parts_of(rule.demands, edition)
    if needs := tuple(need for need in rule.needs if need in failed):
        sentence = _("This rule depends on {rules}.", rules=", ".join(needs))
        return Verdict(number, "not reached", sentence, needs=needs, part=part), True
    try:
        if rule.after and not exchange.acts(rule.after):
            raise NotSeenError
        finding = _worst(rule, exchange, edition)
        if finding is None and any(number in act.words["rules"].split(",") for act in exchange.acts("untried")):
            return Verdict(number, "no verdict", _why_not_seen(exchange), part=part), False
    except NotSeenError as error:
        return Verdict(number, "no verdict", str(error) or _why_not_seen(exchange) or _(rule.unseen), part=part), True
    if finding is None:
        return Verdict(number, "ok", part=part), False
    verdict = Verdict(number, finding.result or rule.result, finding.sentence, finding.evidence, finding.key, part=part)
    if verdict.result != "wrong":
        return verdict, False
    demand = finding.demand or rule.demands[0]
    return msgspec.structs.replace(
        verdict, demand=edition.cite(demand), part=parts_of([demand], edition)
    ), finding.blocks


def _worst(rule: Rule, exchange: Exchange, edition: Edition) -> Finding | None:
    """Return the first finding that breaks a demand of the edition, or else the first one that is only a remark."""
    remark = None
    for finding in rule.judge(exchange):
        if (finding.result or rule.result) != "wrong":
            remark = remark or finding
        elif (finding.demand or rule.demands[0]) in edition.demands:
            return finding
    return remark


def _why_not_seen(exchange: Exchange) -> str:
    for stuck in exchange.acts("stuck"):
        return stuck.words["why"]
    for ended in exchange.ends(exchange.started):
        if not ended.excused:
            return _("The program exited: {reason}", reason=ended.reason)
    return ""
