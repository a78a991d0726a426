"""Infers which message field holds the Lamport timestamp.

A Lamport timestamp is an integer, too small to be a wall-clock time, that increases across each host's messages.
Request ids and message counters do that too. What sets a Lamport timestamp apart is Lamport's rule IR2 (1978): a host
that receives a value greater than its own continues from *above* that value. This is tested only where the order is
certain: a reply follows its request, and on a REQ socket a request follows the previous reply. A field named like a
clock only needs to increase, so that programs that violate the rule can still be reported.

Without a schema, Protobuf fields have only numbers, and each type of message may have its clock under another number.
So a numbered field is chosen separately for each *route*: a type of socket with its port, such as `REQ:5555`.
"""

from collections import Counter, defaultdict
from itertools import pairwise
from typing import NamedTuple

import msgspec

from coreto.projects.tap.corrections import key_of
from coreto.projects.tap.formats.payloads import WORD_MAX, Payload, is_numbered, path_to
from coreto.projects.tap.meaning.words import names_logical_clock, says

SAMPLE_MAX = 4000
SAMPLE_PER_ROUTE_MAX = 500
"""Maximum messages from which the field is inferred: in all, and of one route."""
CANDIDATES_MAX = 8
RISING_SHARE = 0.7
"""Minimum share of the changes of a value that are rises; restarts and threads cause the others."""
FOLLOWED_MIN = 3
"""How often rule IR2 must be seen at work, for a field without the name of a clock."""
OVERTAKEN_MAX = 5
"""A value may be this much below its host's previous one and still come from the same clock: threads overtake each
other."""
STEP_MAX = 200
"""A field that usually rises by more than this from message to message is a time or an amount."""

KeysByRoute = dict[str, tuple[str, ...]]
"""The keys to try for each route. A name holds on all routes, and is listed under the empty string."""


class Stamp(msgspec.Struct, frozen=True, gc=False):
    """A Lamport timestamp, and the key of its field."""

    key: str
    value: int


class _Sample(NamedTuple):
    """The numeric fields of a sampled message, and those of an earlier message that its sender had received."""

    sender: object
    route: str
    numbers: dict[str, int]
    route_before: str
    numbers_before: dict[str, int]


class LamportField:
    """Infers from sampled messages which field holds the Lamport timestamp, and reads timestamps from that field."""

    def __init__(self, corrected_field: str | int | None) -> None:
        self.field: str | None = None if corrected_field is None else (key_of(corrected_field) or None)
        """The key of the field; of the most frequent one if there are several."""
        self.reason = "none" if corrected_field is None else "corrected"
        """Why this field: `follows` (it obeys rule IR2), `named` (only its name says so), `corrected`, or `none`."""
        self.was_found = False
        """Whether any message had the field."""
        self.skip = 0
        """The number of offered messages that are ignored, because an earlier reading of the same capture has sampled
        them."""
        self.offered = 0
        """The number of messages that `add` has got in this reading."""
        self._choice: KeysByRoute = {"": (self.field,)} if self.field else {}
        self._samples: list[_Sample] = []
        self._count_by_route: Counter[str] = Counter()
        self._inferred_from = 0

    @property
    def fields(self) -> list[str]:
        return sorted({key for keys in self._choice.values() for key in keys})

    def read(self, payload: Payload) -> Stamp | None:
        """Return the Lamport timestamp of a message, or None if it has none."""
        for key in _keys_for(self._choice, payload.route):
            if (value := payload.number(key)) is not None:
                self.was_found = True
                return Stamp(key, value)
        return None

    def is_above(self, earlier: Payload, later: Payload, later_stamp: Stamp) -> bool:
        """Whether the Lamport timestamp of `earlier` is certainly at least `later_stamp`, that of `later`.

        The answer is no if the two fields are nested to different depths: the deeper one may belong to a message that
        is only quoted, as in a history. The field `data`, in which the course's messages have their values, is not
        counted as a level.
        """
        earlier_stamp = self.read(earlier)
        if earlier_stamp is None or earlier_stamp.value < later_stamp.value:
            return False
        are_lists = type(earlier.value) is type(later.value) is list and self.reason != "corrected"
        # Lists of different lengths may have their clocks at different positions. So every number of the earlier list
        # must be greater than every number of the later one.
        if are_lists and len(earlier.value) != len(later.value):
            return min(earlier.numbers.values()) > max(later.numbers.values())
        return _depth_of(earlier_stamp.key, earlier) == _depth_of(later_stamp.key, later)

    def add(self, sender: object, payload: Payload, read_before: Payload | None) -> None:
        """Offer a message for the sample. The sender certainly read `read_before` before it sent this one."""
        self.offered += 1
        if self.offered <= self.skip or self.reason == "corrected" or len(self._samples) >= SAMPLE_MAX:
            return
        if self._count_by_route[payload.route] < SAMPLE_PER_ROUTE_MAX and payload.numbers:
            self._count_by_route[payload.route] += 1
            earlier = (read_before.route, _with_short_keys(read_before.numbers)) if read_before else ("", {})
            self._samples.append(_Sample(sender, payload.route, _with_short_keys(payload.numbers), *earlier))
            # The inference is repeated whenever the sample has grown by 30 %.
            if len(self._samples) > self._inferred_from * 1.3:
                self.infer()

    def infer(self) -> None:
        if len(self._samples) == self._inferred_from:
            return
        self._inferred_from = len(self._samples)
        rising = _rising_fields(self._samples)
        inference = _choose_by_name(self._samples, rising) or _choose_by_number(self._samples, rising)
        self._choice, self.reason = inference or ({}, "none")
        stamps = [_stamp_in(self._choice, sample.route, sample.numbers) for sample in self._samples]
        key_counts = Counter(stamp.key for stamp in stamps if stamp)
        self.field = max(key_counts, key=key_counts.__getitem__, default=None)


def _depth_of(key: str, payload: Payload) -> int:
    return path_to(payload.value, key).removeprefix("data.").count(".")


def _with_short_keys(numbers: dict[str, int]) -> dict[str, int]:
    return {key: value for key, value in numbers.items() if len(key) <= WORD_MAX}


def _rising_fields(samples: list[_Sample]) -> list[tuple[str, str]]:
    """Return the routes and keys of the fields that rise, the most frequent first."""
    values: dict[tuple[str, str], dict[object, list[int]]] = defaultdict(lambda: defaultdict(list))
    for sample in samples:
        for key, value in sample.numbers.items():
            values[sample.route if is_numbered(key) else "", key][sample.sender].append(value)
    message_counts = {}
    for (route, key), values_by_sender in values.items():
        steps = [later - earlier for series in values_by_sender.values() for earlier, later in pairwise(series)]
        rises = sorted(step for step in steps if step > 0)
        falls = sum(step < 0 for step in steps)
        if names_logical_clock(key):
            is_rising = len(rises) > falls or not steps
        else:
            is_rising = bool(rises) and len(rises) >= RISING_SHARE * len(steps) and not says("timestamp", key)
            is_rising = is_rising and rises[len(rises) // 2] <= STEP_MAX
        if is_rising:
            message_counts[route, key] = sum(map(len, values_by_sender.values()))
    return sorted(message_counts, key=lambda field: -message_counts[field])


def _keys_for(choice: KeysByRoute, route: str) -> tuple[str, ...]:
    return choice.get("") or choice.get(route, ())


def _stamp_in(choice: KeysByRoute, route: str, numbers: dict[str, int]) -> Stamp | None:
    for key in _keys_for(choice, route):
        if key in numbers:
            return Stamp(key, numbers[key])
    return None


def _test_receive_rule(
    samples: list[_Sample], choice: KeysByRoute
) -> tuple[Counter[tuple[str, str]], Counter[tuple[str, str]]]:
    """Count for each route and key how often rule IR2 was followed, and how often it was broken."""
    followed: Counter[tuple[str, str]] = Counter()
    broken: Counter[tuple[str, str]] = Counter()
    last_values: dict[object, int] = {}
    for sample in samples:
        own_stamp = _stamp_in(choice, sample.route, sample.numbers)
        read_stamp = _stamp_in(choice, sample.route_before, sample.numbers_before)
        if own_stamp is None:
            continue
        # The rule shows only if the sender has read a value above its own last one.
        if read_stamp is not None and read_stamp.value > last_values.get(sample.sender, 0):
            counts = followed if own_stamp.value > read_stamp.value else broken
            counts[sample.route, own_stamp.key] += 1
        last_values[sample.sender] = own_stamp.value
    return followed, broken


def _support(samples: list[_Sample], choice: KeysByRoute) -> int:
    """Return a score for a choice: how often it follows rule IR2, less twice how often it breaks it."""
    followed, broken = _test_receive_rule(samples, choice)
    return followed.total() - 2 * broken.total()


def _choose_by_name(samples: list[_Sample], rising: list[tuple[str, str]]) -> tuple[KeysByRoute, str] | None:
    """Choose among the rising fields that have a name. Return the choice and its reason, or None."""
    named_keys = [key for route, key in rising if not route]
    named_keys.sort(key=lambda key: not names_logical_clock(key))
    keys = named_keys[:CANDIDATES_MAX]
    for key in keys:
        if _support(samples, {"": (key,)}) >= FOLLOWED_MIN:
            return {"": (key,)}, "follows"
    return ({"": (keys[0],)}, "named") if keys and names_logical_clock(keys[0]) else None


def _choose_by_number(samples: list[_Sample], rising: list[tuple[str, str]]) -> tuple[KeysByRoute, str] | None:
    """Choose among the rising fields that have only a number. Return the choice and its reason, or None."""
    choice: KeysByRoute = {}
    for route, key in rising:
        if route and (route in choice or len(choice) < CANDIDATES_MAX * 2):
            choice[route] = (*choice.get(route, ()), key)[:CANDIDATES_MAX]
    keys = list(dict.fromkeys(key for route, key in rising if route))[:CANDIDATES_MAX]
    if not keys:
        return None
    # First the same number on all routes; then another number on one route at a time.
    choices = [{route: _with_key_first(key, candidates) for route, candidates in choice.items()} for key in keys]
    choice = max(choices, key=lambda trial: _support(samples, trial))
    for route, candidates in list(choice.items()):
        if len(candidates) > 1:
            trials = [{**choice, route: _with_key_first(key, candidates)} for key in candidates]
            choice = max(trials, key=lambda trial: _support(samples, trial))
    if _support(samples, choice) < FOLLOWED_MIN:
        return None
    fields_by_route = {}
    for route, candidates in choice.items():
        if fields := _fields_that_rise_together(samples, choice, route, candidates):
            fields_by_route[route] = fields
    return fields_by_route, "follows"


def _with_key_first(key: str, keys: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(sorted(keys, key=lambda other: other != key))


def _fields_that_rise_together(
    samples: list[_Sample], choice: KeysByRoute, route: str, keys: tuple[str, ...]
) -> tuple[str, ...]:
    """Return those of a route's keys that seem to be the sender's one clock: their values rarely fall behind the last
    value that it has sent on any route."""
    scores: Counter[str] = Counter()
    last_values: dict[object, int] = {}
    for sample in samples:
        if (stamp := _stamp_in(choice, sample.route, sample.numbers)) is not None:
            if sample.route == route:
                is_in_step = stamp.value >= last_values.get(sample.sender, 0) - OVERTAKEN_MAX
                scores[stamp.key] += 1 if is_in_step else -2
            last_values[sample.sender] = stamp.value
    return tuple(key for key in keys if scores[key] > 0)
