"""Infers which field says what a message is for, and sorts messages into shapes.

In `{"op": "login", "user": "ana"}`, the kind is `login`, but each program chooses its own key for it. So the field is
recognised by its behaviour: nearly all messages to one destination have it, it has few values, these are neither the
sender's name nor a count, and each value predicts which other fields there are.

Messages without such a field, as with a `oneof` of Protobuf, are sorted by their *structure*: the set of their fields.
"""

import zlib
from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import pairwise
from typing import Literal, NamedTuple

from coreto.journal.tapped_events import VISITOR
from coreto.projects.tap.corrections import Act
from coreto.projects.tap.formats.payloads import WORD_MAX
from coreto.projects.tap.meaning.content import Content, Leaf, Path, content_of
from coreto.projects.tap.meaning.words import names_logical_clock, says
from coreto.projects.tap.message import WireMessage

KINDS_MAX = 24
NUMBER_MAX = 1000
"""A field with more values, or with greater numbers, is no kind."""
COUNTED_MIN = 4
"""A number that has risen in each of so many messages of a sender is a count. An enum may do so for the first few."""

Lane = Literal["client", "reference", "peer", "topic", "post", ""]
"""Where a message goes. `client`: from a client. `reference`: to the reference. `peer`: between servers. `topic`: to
the topic of elections. `post`: to any other topic. An empty string: none of these."""


class Shape(NamedTuple):
    """A key shared by all messages of the same kind."""

    lane: Lane
    name: str
    """Such as `client/login`, or `client/#3fa2c` with a hash of the structure. The user's corrections refer to it."""


@dataclass(eq=False, slots=True)
class Exchange:
    """A sampled message as its author sent it, and its reply, if any."""

    wire: WireMessage
    content: Content
    reply: WireMessage | None = None
    kind: str = ""
    names: list[Leaf] = field(default_factory=list)
    """Its texts, other than its kind."""
    corrected_act: Act | None = None
    """What the user says that its kind is for."""

    @property
    def answer(self) -> Content | None:
        return content_of(self.reply) if self.reply else None

    def is_called(self, concept: str) -> bool:
        """Whether its kind has a word for this concept. If the user has said what it is for, only that counts."""
        if self.corrected_act is not None:
            return concept == self.corrected_act
        return says(concept, self.kind) or says(concept, self.wire.payload.kind)


@dataclass(slots=True)
class Form:
    """The inferred purpose of one kind of message, and where its fields are."""

    act: Act = ""
    reason: str = ""
    """`named` if only a word says so, `left` if it was found by elimination, or else the behaviour that shows it."""
    channel: Path | None = None
    text: Path | None = None
    user: Path | None = None


Groups = dict[Shape, list[Exchange]]


def kind_field(sample: Sequence[Exchange], names: Collection[str]) -> Path | None:
    """Return the field that holds the kind, or None. `names` are texts that are known to be something else."""
    # Coreto's visitor is left out: it sends the names of several clients, which would look like kinds.
    sample = [exchange for exchange in sample if exchange.wire.sender.name != VISITOR] or sample
    # For each field, its *rows*: the messages that have it, each with its value.
    values: dict[Path, list[tuple[Exchange, object]]] = defaultdict(list)
    for exchange in sample:
        for leaf in (*exchange.content.names, *exchange.content.counters):
            values[leaf.path].append((exchange, leaf.value))
    # Timestamps are left out of the structures, so that a message that forgets its timestamp is no new type.
    time_paths = {leaf.path for exchange in sample for leaf in exchange.content.times}
    timeless = {whole: whole - time_paths for whole in {exchange.content.structure for exchange in sample}}
    structures = set(timeless.values())
    scores = {}
    for path, rows in values.items():
        distinct_values = {value for _exchange, value in rows}
        if len(distinct_values) > KINDS_MAX:
            continue  # as with a `text`
        covered_structures = {timeless[exchange.content.structure] for exchange, _value in rows}
        is_named = bool(path) and says("kind", path[-1])
        first_exchange, _value = rows[0]
        # Protobuf leaves out an enum that has its first value, so one structure may lack the field.
        may_lack = first_exchange.wire.format == "protobuf"
        if len(covered_structures) < max(len(structures) - may_lack, min(len(structures), 2)):
            continue  # as with a `channel`, which is missing from the login
        if _is_constant_for_each_sender(rows):
            continue  # it is the sender's name or rank
        if is_named or (_could_be_kinds(path, distinct_values, len(rows), names) and not _is_count(rows)):
            pairs = {(timeless[exchange.content.structure], value) for exchange, value in rows}
            # Best is the field that most structures have; then one with a key such as `type`; then the one whose value
            # best predicts the structure; then the one with the fewest values.
            scores[path] = len(covered_structures), is_named, len(distinct_values) - len(pairs), -len(distinct_values)
    return max(scores, key=scores.__getitem__, default=None)


def _is_constant_for_each_sender(rows: Sequence[tuple[Exchange, object]]) -> bool:
    return len({(exchange.wire.sender, value) for exchange, value in rows}) == len(
        {exchange.wire.sender for exchange, _value in rows}
    )


def is_epoch(sample: Sequence[Exchange], path: Path) -> bool:
    """Whether a field is a number that never falls in the sample. That is an epoch or a round, because a kind would
    return to earlier values."""
    values = [value for exchange in sample if isinstance(value := exchange.content.fields.get(path), int)]
    return bool(values) and values == sorted(values) and not says("kind", "".join(path[-1:]))


def has_kinds(sample: Sequence[Exchange], path: Path, names: Collection[str]) -> bool:
    """Whether the field `path`, which holds the kind for another destination, may do so in this sample too.

    It covers the case that `kind_field` rejects: each sender has sent only one value so far, and none is in `names`.
    """
    rows = {
        (exchange.wire.sender, leaf.value)
        for exchange in sample
        for leaf in (*exchange.content.names, *exchange.content.counters)
        if leaf.path == path
    }
    return (
        bool(rows)
        and len(rows) == len({sender for sender, _value in rows})
        and all(value not in names for _sender, value in rows)
    )


def _could_be_kinds(path: Path, values: set[object], count: int, names: Collection[str]) -> bool:
    """Whether the values of a field, seen in `count` messages, are short texts, or small numbers that repeat."""
    if all(isinstance(value, str) for value in values):
        return all(len(str(value)) <= WORD_MAX and value not in names for value in values)
    is_small = all(isinstance(value, int) and value < NUMBER_MAX for value in values)
    return is_small and 2 * len(values) <= count and not (path and names_logical_clock(path[-1]))


def _is_count(rows: Sequence[tuple[Exchange, object]]) -> bool:
    values_by_sender: dict[object, list[int]] = defaultdict(list)
    for exchange, value in rows:
        if isinstance(value, int):
            values_by_sender[exchange.wire.sender].append(value)
    rises = all(before < after for values in values_by_sender.values() for before, after in pairwise(values))
    return rises and any(len(values) >= COUNTED_MIN for values in values_by_sender.values())


def field_called(sample: Sequence[Exchange], name: str | int) -> Path | None:
    """Return the field that the user wrote as `data.op`, `op` or `3`."""
    if name == "":
        return None
    paths = (path for exchange in sample for path in exchange.content.fields)
    return next((path for path in paths if str(name) in (".".join(path), *path[-1:])), None)


def kind_of(wire: WireMessage, path: Path | None) -> str:
    """Return the kind of a message: the value of the field `path`, or else the word that its decoding has suggested."""
    value = None if path is None else content_of(wire).fields.get(path)
    if type(value) in (str, int) and value != "":
        return str(value)[:WORD_MAX]
    # Protobuf's first field is only a guess until behaviour confirms it: it may as well be the user.
    payload = wire.payload
    return "" if payload.format == "protobuf" and payload.value.get("1") == payload.kind else payload.kind


def shape_of(lane: Lane, kind: str, content: Content) -> Shape:
    """Return the shape of a message. Its structure counts too if it has no telling kind, or is on the topic of
    elections, where calls and announcements often have the same kind."""
    return _shape_of(lane, kind, content.structure)


@lru_cache(maxsize=1024)
def _shape_of(lane: Lane, kind: str, structure: frozenset[Path]) -> Shape:
    if kind and lane != "topic" and not says("direction", kind):
        return Shape(lane, f"{lane}/{kind}")
    return Shape(lane, f"{lane}/{kind}#{_digest(structure)}")


def _digest(structure: frozenset[Path]) -> str:
    return f"{zlib.crc32(ascii(sorted(structure)).encode()):08x}"[:5]
