"""Rules about logical clocks. Arrival is not processing, and threads race, so a rule counts as broken only where one
message certainly follows another, and only if it is broken systematically."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable

from coreto.texts import N_, _
from coreto.tools.capture.meaning.content import Message
from coreto.tools.capture.meaning.lamport import OVERTAKEN_MAX
from coreto.tools.check.rules.system.every_message import decoded, examples, has_field
from coreto.tools.check.rules.system.rule import CASES_MIN, Conclusion, checked, differs, names, question, wrong
from coreto.tools.check.system.causality import (
    Pair,
    after_publications,
    against_highest,
    asked_and_published,
    echoed_clock,
    have_clocks,
    in_sequence,
    in_turn,
    jumps,
    may_have_clock,
    posts_in_turn,
    published_and_answered,
    rises,
    setbacks,
    with_unclear_clock,
)
from coreto.tools.check.system.facts import Facts
from coreto.tools.check.system.message_scope import relays_of, scope_of

HABIT_SHARE = 0.25
"""Share of a program's messages of one kind that must break a rule."""
ORDER_SHARE = 0.75
"""Threads swap two messages now and then. Above this share, the code itself sends them in that order."""


def has_clock(facts: Facts) -> Conclusion:
    def lacks_clock(message: Message) -> bool:
        return facts.clock_of(message) is None and not may_have_clock(facts, message)

    scope = scope_of(facts, facts.clocked)
    conclusion = has_field(
        facts, scope, lacks_clock, N_("Messages without a logical clock: {count} of {total}, from {names}.")
    )
    if conclusion.result != "wrong" and (unclear := with_unclear_clock(facts)):
        conclusion = question(_("It is not certain which field is the logical clock."), *examples(facts, unclear))
        return conclusion._replace(rows=["lamport/"])
    if conclusion.result != "ok":
        return conclusion
    certain_messages = [
        clocked_message
        for clocked_message in decoded([*scope.demanded, *scope.further])
        if facts.clock_of(clocked_message) is not None
    ]
    uncertain_count = conclusion.cases - len(certain_messages)
    left_out = (
        [_("messages in which no number is certainly the clock ({count})", count=uncertain_count)]
        if uncertain_count
        else []
    )
    return checked(certain_messages, needs="P9")._replace(left_out=[*left_out, *conclusion.left_out])


def ticks(facts: Facts) -> Conclusion:
    if echo := echoed_clock(facts):
        sentence = _("{name} sends back the clock value of each request, and never adds 1.", name=echo.later.sender)
        return wrong(sentence, *echo)
    posts = [pair for pair in asked_and_published(facts) if have_clocks(facts, pair)]
    if violations := _habit(facts, posts, [pair for pair in posts if _has_only_theirs(facts, pair)]):
        sentence = _(
            "{name} publishes the clock value of the client's request, and not its own. Such cases: {count}.",
            name=violations[0].later.sender,
            count=_count(violations),
        )
        return _accusation(sentence, violations)
    pairs = [pair for pair in (*in_sequence(facts), *in_turn(facts), *posts_in_turn(facts)) if have_clocks(facts, pair)]
    if violations := _habit(facts, pairs, [pair for pair in pairs if not rises(facts, pair)]) or _falls(facts):
        return _accusation(_fell(facts, violations), violations)
    post_reply_pairs = [pair for pair in published_and_answered(facts) if have_clocks(facts, pair)]
    with_same_clock = [pair for pair in post_reply_pairs if facts.clock_of(pair.earlier) == facts.clock_of(pair.later)]
    if violations := _habit(facts, post_reply_pairs, with_same_clock):
        sentence = _(
            "{name} sent two messages with the clock value {value}. Such cases: {count}.",
            name=violations[0].later.sender,
            value=facts.clock_of(violations[0].earlier),
            count=_count(violations),
        )
        return _accusation(sentence, violations)
    if len(pairs) < CASES_MIN:
        return checked([second for _first, second in pairs], CASES_MIN, needs="P21")
    return _rises_on_all_sockets(facts)


def _rises_on_all_sockets(facts: Facts) -> Conclusion:
    """Compare each message with the highest value that its author had sent before, on any socket. The order on the
    wire need not be that of the code, so this accuses nobody:

    post 8, reply 7; post 11, reply 10       each message got its own value, but they left in another order: differs
    reply 7, heartbeat 7; reply 9, heartbeat 9    a value is used again, or lags far behind: a question
    """
    scope = scope_of(facts, facts.clocked)
    messages = [message for message in (*scope.demanded, *scope.further) if message.time <= facts.end]
    relays = relays_of(facts)
    passed_on = (message for message in messages if facts.purpose(message) == "copy" or message.sender in relays)
    copies = {message for message in passed_on if facts.clock_of(message) is not None}
    cases = against_highest(facts, [message for message in messages if message not in copies])
    falls = [pair for pair in cases if not rises(facts, pair)]
    stale = [pair for pair in falls if not _may_be_overtaken(facts, pair) and facts.is_fault_free(pair.later.time)]
    if violations := _habit(facts, cases, stale):
        sentence = (
            _fell(facts, violations) + " " + _("Does it add 1 to the same counter before each of these messages?")
        )
        conclude = question if violations[0].later in scope.demanded else differs
        return conclude(sentence, *violations[0])
    if violations := _habit(facts, cases, falls, ORDER_SHARE):
        sentence = _fell(facts, violations) + " " + _("Its messages leave in another order than they get their values.")
        return differs(sentence, *violations[0], fix=_("add 1 just before each message is sent"))
    left_out = [_("copies, which may carry the value of the original ({count})", count=len(copies))] if copies else []
    if falls:
        left_out.append(_("single values that did not rise, as when threads race ({count})", count=len(falls)))
    return checked([second for _first, second in cases], needs="P21")._replace(left_out=left_out)


def _may_be_overtaken(facts: Facts, pair: Pair) -> bool:
    """Whether the second message has a value of its own, a little below that of the first."""
    return 0 < (facts.clock_of(pair.earlier) or 0) - (facts.clock_of(pair.later) or 0) < OVERTAKEN_MAX


def _fell(facts: Facts, violations: list[Pair]) -> str:
    first, second = violations[0]
    return _(
        "{name} sent the clock value {second} after {first}. Such cases: {count}.",
        name=second.sender,
        first=facts.clock_of(first),
        second=facts.clock_of(second),
        count=_count(violations),
    )


def _falls(facts: Facts) -> list[Pair]:
    """A race between threads repeats a value. It does not keep setting a clock back, so any share counts."""
    falls = setbacks(facts)
    counts = Counter(later.sender for _earlier, later in falls)
    return [pair for pair in falls if counts[pair.later.sender] >= CASES_MIN]


def _has_only_theirs(facts: Facts, pair: Pair) -> bool:
    """Whether a publication has the clock value of the client's request, and no higher number that may be its own."""
    request, post = pair
    request_clock = facts.clock_of(request) or 0
    has_no_higher_number = all(leaf.value <= request_clock for leaf in post.content.counters)  # type: ignore[operator]
    return facts.clock_of(post) == request_clock and has_no_higher_number


def takes_maximum(facts: Facts) -> Conclusion:
    cases = jumps(facts)
    violations = _habit(facts, cases, [pair for pair in cases if not rises(facts, pair)])
    # Only the edition with fixed names demands a logical clock of the reference.
    demanded = [pair for pair in violations if facts.has_fixed_names or pair.later.sender != facts.reference]
    if violations := demanded or violations:
        received, sent = violations[0]
        sentence = _(
            "{name} received the clock value {first}, and then sent {second}. Such cases: {count}.",
            name=sent.sender,
            first=facts.clock_of(received),
            second=facts.clock_of(sent),
            count=_count(violations),
        )
        return _accusation(sentence, violations)._replace(result="wrong" if demanded else "differs")
    if untested := _busy_programs(facts) - {sent.sender for _received, sent in cases}:
        return question(
            _("No message showed that the maximum is taken by {names}.", names=names(untested)), needs="P21"
        )
    if untested := _untested_subscribers(facts):
        return question(
            _("No message showed that the clock of a publication is taken by {names}.", names=names(untested))
        )
    return checked([sent for _received, sent in cases], CASES_MIN, needs="P21")


def _busy_programs(facts: Facts) -> set[str]:
    """A bot that only the broker answers receives no clock."""
    servers = {name for name, served in facts.served.items() if len(served) > CASES_MIN}
    answered = {call.request.sender for call in facts.calls if call.reply and call.reply.author in facts.servers}
    return servers | {name for name, calls in facts.bots.items() if len(calls) > CASES_MIN and name in answered}


def _untested_subscribers(facts: Facts) -> set[str]:
    reached_bots = {
        delivery.receiver
        for delivery in facts.deliveries
        if facts.clock_of(delivery) is not None and facts.has_mark(delivery)
    }
    return {
        bot
        for bot in reached_bots & facts.bots.keys()
        if not any(rises(facts, pair) for pair in after_publications(facts, bot))
    }


def _count(violations: list[Pair]) -> int:
    return sum(pair.later.sender == violations[0].later.sender for pair in violations)


def _accusation(sentence: str, violations: list[Pair]) -> Conclusion:
    """Show the first case, and one of another program."""
    pairs_of_others = [pair for pair in violations if pair.later.sender != violations[0].later.sender]
    if not pairs_of_others:
        return wrong(sentence, *violations[0])
    sentence += " " + _("So did {names}.", names=names(pair.later.sender for pair in pairs_of_others))
    return wrong(sentence, *violations[0], *pairs_of_others[0])


def _habit(facts: Facts, cases: list[Pair], broken_cases: list[Pair], share: float = HABIT_SHARE) -> list[Pair]:
    """Return the broken cases of each program and kind of message for which they are too frequent to be races."""

    def grouped(pairs: Iterable[Pair]) -> dict[object, list[Pair]]:
        pairs_by_kind: dict[object, list[Pair]] = defaultdict(list)
        for pair in pairs:
            earlier, later = pair
            follows_reference = earlier.author == facts.reference and later.author != facts.reference
            follows_publication = earlier.pattern == "publication"
            kind = later.sender, later.pattern, facts.purpose(later), follows_reference, follows_publication
            pairs_by_kind[kind].append(pair)
        return pairs_by_kind

    cases_by_kind = grouped(cases)
    violations = []
    for kind, broken_pairs in grouped(broken_cases).items():
        if len(broken_pairs) >= max(CASES_MIN, share * len(cases_by_kind[kind])):
            violations += broken_pairs
    return violations
