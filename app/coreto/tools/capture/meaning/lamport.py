"""Infers which field of the messages holds the Lamport value.

Theory of operation. A Lamport value is a whole number, too small to be a time, that rises in the messages of each host.
So do a request id and a count of messages. What sets it apart is Lamport's rule IR2 (1978): a host that has received a
greater value than its own goes on *above* that value. This is tested only where the order is certain: a reply comes
after its request, and on a REQ socket a request comes after the previous reply. A field that has the name of a clock
needs only to rise, so that a program that breaks the rule can be told so.

Without a schema, Protobuf fields have only numbers, and each type of message may have its clock under another number.
So for numbers the choice is made for each way (`Payload.way`).
"""

from __future__ import annotations

from collections import Counter, defaultdict
from itertools import pairwise
from typing import NamedTuple

from coreto.tools.capture.corrections import key_of
from coreto.tools.capture.formats.payloads import WORD_MAX, Payload, is_numbered, path_to
from coreto.tools.capture.meaning.words import names_logical_clock, says

SAMPLE_MAX, SAMPLE_OF_A_WAY_MAX = 4000, 500
"""Maximum messages from which the field is inferred."""
CANDIDATES_MAX = 8
RISING_SHARE = 0.7
"""Minimum share of the changes of a value that are rises; restarts and threads cause the others."""
FOLLOWED_MIN = 3
"""How often rule IR2 must be seen at work, for a field without the name of a clock."""
OVERTAKEN_MAX = 5
"""A thread may send its message when the clock of its host is this much further on."""
STEP_MAX = 200
"""A field that usually rises by more than this from message to message is a time or an amount."""

Choice = dict[str, tuple[str, ...]]
"""The keys to try for each way. A name holds on all ways, and is listed under the empty string."""


class _Row(NamedTuple):
    sender: object
    way: str
    numbers: dict[str, int]
    way_before: str
    numbers_before: dict[str, int]


class Lamport:
    """Collects a sample of messages, and reads Lamport values by the latest inference."""

    def __init__(self, told: str | int | None) -> None:
        self.field: str | None = key_of(told) or None if told is not None else None
        """The key of the field; of the most frequent one if there are several."""
        self.reason = "none" if told is None else "corrected"
        self.was_found = False
        """Whether any message had the field."""
        self.skip = 0
        """How many of the next messages are in the sample already."""
        self.offered = 0
        self._choice: Choice = {"": (self.field,)} if self.field else {}
        self._rows: list[_Row] = []
        self._of_way: Counter[str] = Counter()
        self._inferred_from = 0

    @property
    def fields(self) -> list[str]:
        return sorted({key for keys in self._choice.values() for key in keys})

    def read(self, payload: Payload) -> tuple[str, int] | None:
        """Return the key and the Lamport value of a message, or None if it has none."""
        for key in self._choice.get("") or self._choice.get(payload.way, ()):
            if (value := payload.number(key)) is not None:
                self.was_found = True
                return key, value
        return None

    def is_above(self, earlier: Payload, later: Payload, found: tuple[str, int]) -> bool:
        """Whether the Lamport value of `earlier` is greater than the one `found` in `later`.

        A value that is nested deeper than the other one belongs to a quoted message, and does not count. The course's
        envelope `data` is no quotation.
        """
        before = self.read(earlier)
        if before is None or before[1] <= found[1]:
            return False
        are_lists = type(earlier.value) is type(later.value) is list and self.reason != "corrected"
        # Lists of different lengths may have their clocks at different places, so no choice of numbers may rise.
        if are_lists and len(earlier.value) != len(later.value):
            return min(earlier.numbers.values()) > max(later.numbers.values())
        depths = {
            path_to(one.value, key).removeprefix("data.").count(".")
            for one, key in ((earlier, before[0]), (later, found[0]))
        }
        return len(depths) == 1

    def add(self, sender: object, payload: Payload, before: Payload | None) -> None:
        """Offer a message for the sample. `before` is a message that the sender certainly read before it sent this."""
        self.offered += 1
        if self.offered <= self.skip or self.reason == "corrected" or len(self._rows) >= SAMPLE_MAX:
            return
        if self._of_way[payload.way] < SAMPLE_OF_A_WAY_MAX and payload.numbers:
            self._of_way[payload.way] += 1
            earlier = (before.way, _short(before.numbers)) if before else ("", {})
            self._rows.append(_Row(sender, payload.way, _short(payload.numbers), *earlier))
            if len(self._rows) > self._inferred_from * 1.3:
                self.infer()

    def infer(self) -> None:
        if len(self._rows) == self._inferred_from:
            return
        self._inferred_from = len(self._rows)
        rising = _rising(self._rows)
        self._choice, self.reason = _by_name(self._rows, rising) or _by_number(self._rows, rising) or ({}, "none")
        used = Counter(found[0] for row in self._rows if (found := _pick(self._choice, row.way, row.numbers)))
        self.field = used.most_common(1)[0][0] if used else None


def _short(numbers: dict[str, int]) -> dict[str, int]:
    return {key: value for key, value in numbers.items() if len(key) <= WORD_MAX}


def _rising(rows: list[_Row]) -> list[tuple[str, str]]:
    """Return the ways and keys of the fields that rise, the most frequent first."""
    values: dict[tuple[str, str], dict[object, list[int]]] = defaultdict(lambda: defaultdict(list))
    for row in rows:
        for key, value in row.numbers.items():
            values[row.way if is_numbered(key) else "", key][row.sender].append(value)
    found = {}
    for (way, key), senders in values.items():
        steps = [later - earlier for sent in senders.values() for earlier, later in pairwise(sent)]
        rises, falls = sorted(step for step in steps if step > 0), sum(step < 0 for step in steps)
        if names_logical_clock(key):
            fits = len(rises) > falls or not steps
        else:
            fits = bool(rises) and len(rises) >= RISING_SHARE * len(steps) and not says("timestamp", key)
            fits = fits and rises[len(rises) // 2] <= STEP_MAX
        if fits:
            found[way, key] = sum(map(len, senders.values()))
    return sorted(found, key=lambda field: -found[field])


def _pick(choice: Choice, way: str, numbers: dict[str, int]) -> tuple[str, int] | None:
    return next(((key, numbers[key]) for key in choice.get("") or choice.get(way, ()) if key in numbers), None)


def _tested(rows: list[_Row], choice: Choice) -> tuple[Counter[tuple[str, str]], Counter[tuple[str, str]]]:
    """Count for each way and key how often rule IR2 was followed, and how often it was broken."""
    followed: Counter[tuple[str, str]] = Counter()
    broken: Counter[tuple[str, str]] = Counter()
    last: dict[object, int] = {}
    for row in rows:
        own, before = _pick(choice, row.way, row.numbers), _pick(choice, row.way_before, row.numbers_before)
        if own is None:
            continue
        if before is not None and before[1] > last.get(row.sender, 0):
            (followed if own[1] > before[1] else broken)[row.way, own[0]] += 1
        last[row.sender] = own[1]
    return followed, broken


def _support(rows: list[_Row], choice: Choice) -> int:
    """Return how much speaks for a choice; it is enough from `FOLLOWED_MIN` on."""
    followed, broken = _tested(rows, choice)
    return followed.total() - 2 * broken.total()


def _by_name(rows: list[_Row], rising: list[tuple[str, str]]) -> tuple[Choice, str] | None:
    keys = sorted((key for way, key in rising if not way), key=lambda key: not names_logical_clock(key))[
        :CANDIDATES_MAX
    ]
    for key in keys:
        if _support(rows, {"": (key,)}) >= FOLLOWED_MIN:
            return {"": (key,)}, "follows"
    return ({"": (keys[0],)}, "named") if keys and names_logical_clock(keys[0]) else None


def _by_number(rows: list[_Row], rising: list[tuple[str, str]]) -> tuple[Choice, str] | None:
    choice: Choice = {}
    for way, key in rising:
        if way and (way in choice or len(choice) < CANDIDATES_MAX * 2):
            choice[way] = (*choice.get(way, ()), key)[:CANDIDATES_MAX]
    keys = list(dict.fromkeys(key for way, key in rising if way))[:CANDIDATES_MAX]
    if not keys:
        return None
    # First the same number on all ways; then another number on one way at a time.
    choices = [{way: _first(key, its) for way, its in choice.items()} for key in keys]
    choice = max(choices, key=lambda tried: _support(rows, tried))
    for way, its in list(choice.items()):
        if len(its) > 1:
            choice = max(({**choice, way: _first(key, its)} for key in its), key=lambda tried: _support(rows, tried))
    if _support(rows, choice) < FOLLOWED_MIN:
        return None
    return {way: kept for way, its in choice.items() if (kept := _in_step(rows, choice, way, its))}, "follows"


def _first(key: str, keys: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(sorted(keys, key=lambda other: other != key))


def _in_step(rows: list[_Row], choice: Choice, way: str, keys: tuple[str, ...]) -> tuple[str, ...]:
    """Return the keys whose values rise together with those that their senders send on the other ways."""
    fits: Counter[str] = Counter()
    last: dict[object, int] = {}
    for row in rows:
        if (own := _pick(choice, row.way, row.numbers)) is not None:
            if row.way == way:
                fits[own[0]] += 1 if own[1] >= last.get(row.sender, 0) - OVERTAKEN_MAX else -2
            last[row.sender] = own[1]
    return tuple(key for key in keys if fits[key] > 0)
