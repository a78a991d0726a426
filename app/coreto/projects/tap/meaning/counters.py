"""Finds the logical clock among a message's numbers when no field name identifies it.

In a format such as schemaless Protobuf, a message may be `{1: "ana", 2: 17, 3: 240}`. The clock is the number that
*rises* across a host's messages. If several do, pick the one that the reply *follows* with a slightly higher value; one
that the reply *echoes* is a request id.

`lamport` chooses one field for each route. This module chooses one for each class of messages, which is more specific.
`Meaning.clock` combines both results.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from functools import cached_property
from itertools import pairwise, permutations

import msgspec

from coreto.journal.tapped_events import VISITOR
from coreto.projects.tap.meaning.content import Content, Leaf, Path, content_of
from coreto.projects.tap.meaning.message_kinds import Exchange
from coreto.projects.tap.meaning.words import says
from coreto.projects.tap.message import Host, WireMessage

_MessageClass = tuple[str, str, frozenset[Path]]
"""The role of a message's author, its pattern, and its structure."""
_Field = tuple[_MessageClass, Path]


class _Sampled(msgspec.Struct, frozen=True):
    """A message as it was at an inference. Its author, and the author's name and role, may change afterwards."""

    number: int
    author: Host
    is_from_checker: bool
    message_class: _MessageClass
    counters: list[Leaf]


_Pair = tuple[_Sampled, _Sampled | None]
"""A message and its reply."""


class Counters:
    """Analyses how the integer fields in sampled messages change, to identify the logical clock.

    Each analysis waits until it is needed: most systems name their clock, and then none is.
    """

    def __init__(self, sample: Iterable[Exchange]) -> None:
        self._pairs: list[_Pair] = [
            (_sampled(exchange.wire), _sampled(exchange.reply) if exchange.reply else None) for exchange in sample
        ]

    @cached_property
    def rising(self) -> dict[_MessageClass, set[Path]]:
        rising: dict[_MessageClass, set[Path]] = defaultdict(set)
        for (message_class, path), rises in self._rises.items():
            # One rise may be chance, and a restart or two threads make even a clock fall now and then.
            if rises[True] >= 2 and rises[True] > 3 * rises[False]:
                rising[message_class].add(path)
        return rising

    @cached_property
    def _constant(self) -> set[_Field]:
        return {field for field, rises in self._rises.items() if rises[False] and not rises[True]}

    @cached_property
    def _rises(self) -> dict[_Field, Counter[bool]]:
        return _count_rises(self._pairs)

    @cached_property
    def _echoed(self) -> set[_Field]:
        return _echoed_numbers(self._pairs)

    @cached_property
    def _followed(self) -> set[_Field]:
        return _followed_numbers(self._pairs)

    def clock(self, wire: WireMessage, known_leaf: Leaf | None, kind_path: Path | None) -> Leaf | None:
        """Return the field of a message that is its logical clock, or None if none is certain.

        `known_leaf` is the field with the number that the clock has in other messages, and `kind_path` is the field of
        the kind.
        """
        content = content_of(wire)
        message_class = _class_of(wire, content)
        candidates = [
            leaf for leaf in content.counters if leaf.path != kind_path and not says("other number", leaf.key)
        ]
        rising_leaves = [leaf for leaf in candidates if leaf.path in self.rising.get(message_class, ())]
        if len(rising_leaves) > 1:
            rising_leaves = [
                leaf for leaf in rising_leaves if (message_class, leaf.path) not in self._echoed
            ] or rising_leaves
        if len(rising_leaves) > 1:
            rising_leaves = [
                leaf for leaf in rising_leaves if (message_class, leaf.path) in self._followed
            ] or rising_leaves
        if len(rising_leaves) == 1:
            return rising_leaves[0]
        if known_leaf in (rising_leaves or candidates):
            return known_leaf
        is_only = len(candidates) == 1 and wire.author.role != "reference"
        return candidates[0] if is_only and self._may_rise(message_class, candidates[0]) else None

    def _may_rise(self, message_class: _MessageClass, leaf: Leaf) -> bool:
        """Whether a message's only number could be a clock: the same field rises in other messages; or some other field
        does, and this one has no name and was not seen to stay constant, as a server's own number would."""
        if any(leaf.path in paths for paths in self.rising.values()):
            return True
        return bool(self.rising) and leaf.key.isdigit() and (message_class, leaf.path) not in self._constant


def _sampled(wire: WireMessage) -> _Sampled:
    content = content_of(wire)
    return _Sampled(wire.number, wire.author, wire.author.name == VISITOR, _class_of(wire, content), content.counters)


def _count_rises(pairs: Sequence[_Pair]) -> dict[_Field, Counter[bool]]:
    """Count for each field how often it rose between two messages of a host, and how often it did not. The checker's
    own messages are left out: it writes its clock into the field that it takes for one."""
    messages = [message for pair in pairs for message in pair if message and not message.is_from_checker]
    series: dict[tuple[_Field, object], list[object]] = defaultdict(list)
    for message in sorted(messages, key=lambda message: message.number):
        for leaf in message.counters:
            series[(message.message_class, leaf.path), message.author].append(leaf.value)
    steps: dict[_Field, Counter[bool]] = defaultdict(Counter)
    for (field, _author), values in series.items():
        steps[field].update(after > before for before, after in pairwise(values))  # type: ignore[operator]
    return steps


def _echoed_numbers(pairs: Sequence[_Pair]) -> set[_Field]:
    """Return the fields in which a request and its reply nearly always have the same number, at whatever positions."""
    echoes: Counter[_Field] = Counter()
    for request, reply in pairs:
        if reply is None:
            continue
        for message, other in permutations((request, reply)):
            values = [leaf.value for leaf in other.counters]
            for leaf in message.counters:
                # The sum is positive if more than four in five are echoed.
                echoes[message.message_class, leaf.path] += 1 if leaf.value in values else -4
    return {field for field, count in echoes.items() if count > 0}


def _followed_numbers(pairs: Sequence[_Pair]) -> set[_Field]:
    """Return the fields of requests whose number the reply often continues, as Lamport's rule demands."""
    votes: Counter[_Field] = Counter()
    for request, reply in pairs:
        values = [leaf.value for leaf in reply.counters] if reply else []
        for leaf in request.counters:
            # The reply to 17 has 18 by the course's rule, or 19 if the receipt adds 1 too.
            is_followed = isinstance(leaf.value, int) and (leaf.value + 1 in values or leaf.value + 2 in values)
            # The sum is positive if more than one in three is followed.
            votes[request.message_class, leaf.path] += 2 if is_followed else -1
    return {field for field, count in votes.items() if count > 0}


def _class_of(wire: WireMessage, content: Content) -> _MessageClass:
    return wire.author.role, wire.pattern, content.structure
