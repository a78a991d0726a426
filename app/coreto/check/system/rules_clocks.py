"""Rules about logical clocks. Arrival is not processing, and threads race, so these accuse only where one message
certainly follows another, and only of a habit."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import pairwise

from coreto.check.system.coordination import System
from coreto.check.system.rule import CASES_MIN, Conclusion, checked, names, unsure, wrong
from coreto.check.system.rules_messages import examples, governed, lacking
from coreto.check.system.said import Said
from coreto.texts import _

HABIT_SHARE = 0.25
"""Share of a program's messages of one kind that must break a rule."""

Pair = tuple[Said, Said]


def has_clock(seen: System) -> Conclusion:
    # Only the edition with fixed names gives the reference a logical clock.
    messages = [
        said for said in governed(seen, with_reference="envelope" in seen.edition.demands) if said.is_transparent
    ]
    if without := lacking(messages, lambda said: seen.stamp(said) is None and not said.may_have_clock()):
        sentence = _("Messages without a logical clock: {count} of {total}, from {names}.", count=len(without),
                     total=len(messages), names=names(said.author for said in without))  # fmt: skip
        return wrong(sentence, *examples(without))
    unknown = [said for said in messages if seen.stamp(said) is None]
    if len(unknown) > len(messages) / 10:
        sentence = _('It is not certain which field is the logical clock. Name it in check.toml: [tap] lamport = "…".')
        return unsure(sentence, *examples(unknown))
    return checked([said for said in messages if seen.stamp(said) is not None])


def ticks(seen: System) -> Conclusion:
    pairs = [pair for pair in _in_sequence(seen) if _have_stamps(seen, pair)]
    if habit := _habit(pairs, [pair for pair in pairs if not _rises(seen, pair)]):
        sentence = _(
            "{name} sent the clock value {second} after {first}. Such cases: {count}.",
            name=habit[0][1].sender,
            first=seen.stamp(habit[0][0]),
            second=seen.stamp(habit[0][1]),
            count=len(habit),
        )
        return wrong(sentence, *habit[0])
    twins = [pair for pair in _published_and_answered(seen) if _have_stamps(seen, pair)]
    if habit := _habit(twins, [(one, other) for one, other in twins if seen.stamp(one) == seen.stamp(other)]):
        sentence = _("{name} sent two messages with the clock value {value}. Such cases: {count}.",
                     name=habit[0][1].sender, value=seen.stamp(habit[0][0]), count=len(habit))  # fmt: skip
        return wrong(sentence, *habit[0])
    return checked([second for _first, second in pairs], CASES_MIN)


def takes_maximum(seen: System) -> Conclusion:
    pairs = [pair for pair in _caused(seen) if _have_stamps(seen, pair)]
    broken = [pair for pair in pairs if not _rises(seen, pair)]
    # A program that is ahead anyway shows nothing, so the share is taken of the cases in which it had to jump.
    before = {second: first for first, second in _in_sequence(seen) if _have_stamps(seen, (first, second))}
    telling = [pair for pair in pairs if pair[1] not in before or not _rises(seen, (pair[0], before[pair[1]]))]
    if habit := _habit(telling, [pair for pair in broken if pair in telling]):
        sentence = _("{name} received the clock value {first}, and then sent {second}. Such cases: {count}.",
                     name=habit[0][1].sender, first=seen.stamp(habit[0][0]), second=seen.stamp(habit[0][1]),
                     count=len(habit))  # fmt: skip
        return wrong(sentence, *habit[0])
    return checked([second for _first, second in telling], CASES_MIN)


def _have_stamps(seen: System, pair: Pair) -> bool:
    return all(seen.stamp(said) is not None for said in pair)


def _rises(seen: System, pair: Pair) -> bool:
    return (seen.stamp(pair[0]) or 0) < (seen.stamp(pair[1]) or 0)


def _habit(cases: list[Pair], broken: list[Pair]) -> list[Pair]:
    """Return the broken cases of the first program and kind of message for which they are a habit."""

    def grouped(pairs: Iterable[Pair]) -> dict[object, list[Pair]]:
        found: dict[object, list[Pair]] = defaultdict(list)
        for pair in pairs:
            found[pair[1].sender, pair[1].pattern, pair[1].shape].append(pair)
        return found

    totals = grouped(cases)
    habits = (own for key, own in grouped(broken).items() if len(own) >= max(CASES_MIN, HABIT_SHARE * len(totals[key])))
    return next(habits, [])


def _in_sequence(seen: System) -> Iterator[Pair]:
    """Yield each two messages in a row from a socket that must receive in between, so that they were made in order."""
    connections: dict[tuple[int, str], list[Said]] = defaultdict(list)
    for said in governed(seen, with_reference="envelope" in seen.edition.demands):
        if said.sender == said.author and (said.pattern == "reply" or said.sender in seen.bots):
            connections[said.wire.connection, said.sender].append(said)
    for messages in connections.values():
        yield from (
            (one, other) for one, other in pairwise(messages) if one.body != other.body or one.pattern == "reply"
        )


def _published_and_answered(seen: System) -> Iterator[Pair]:
    """Yield the publication and the reply that a server sent for the same request."""
    posts = {(said.sender, text): said for said in seen.posts for text in said.texts}
    for server, served in seen.served.items():
        for one in served:
            if one.call.mark and one.reply and (post := posts.get((server, one.call.text))):
                yield post, one.reply


def _caused(seen: System) -> Iterator[Pair]:
    """Yield each message that a program had certainly read before it made the second one."""
    for served in seen.served.values():
        yield from ((one.request, one.reply) for one in served if one.reply)
    if "envelope" in seen.edition.demands:
        for requests in seen.to_reference.values():
            yield from ((said, seen.replies[said.number]) for said in requests if said.number in seen.replies)
    for calls in seen.bots.values():
        for one, other in pairwise(calls):
            wires = one.request.wire, other.request.wire
            is_lockstep = wires[0].connection == wires[1].connection and wires[0].sender_socket == "REQ"
            if one.reply and is_lockstep and one.reply.number < other.request.number and wires[0].body != wires[1].body:
                yield one.reply, other.request
