"""One captured message, and what can be read from it without knowing the group's protocol."""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cached_property
from typing import NamedTuple

from coreto.capture.message import WireMessage

LEAVES_MAX, DEPTH_MAX = 2_000, 8
TIME_SLACK_SECONDS = 2 * 24 * 3600
"""A number is a timestamp if it is this close to the time of its message; this covers every time zone."""
TIME_SCALES = (1, 1e3, 1e6, 1e9)
CLOCK_MAX = 1_000_000_000
"""Larger whole numbers are times or random identifiers."""

_TIME_KEY = re.compile(r"time|^ts$|^ts_|_ts$|hora|date|tempo|_at$|instant|stamp", re.IGNORECASE)
_TIME_TEXT = re.compile(r"\d{1,2}:\d\d|\d{4}-\d\d-\d\d|\d\d/\d\d/\d\d")
_CLOCK_KEY = re.compile(r"lamport|l[oó]gic|clock|rel[oó]gio|^lc$|^rl$", re.IGNORECASE)
_PHYSICAL_KEY = re.compile(r"offset|a[dj]+ust|di(ff|fer)|delta|drift|skew|desvio|corre|physic|f[ií]sic", re.IGNORECASE)
_IDENTIFIER = re.compile(r"[0-9a-f]{8}-?[0-9a-f]{4}[0-9a-f-]{4,24}", re.IGNORECASE)
_STATUS_KEY = re.compile(r"stat|situ|result|code|type|tipo|^\d+$", re.IGNORECASE)
_REFUSAL = re.compile(r"err|fail|falh|nok|inv[aá]lid|denied|negad|reject|not.?found|recus", re.IGNORECASE)
_SUCCESS_KEY = re.compile(r"^(ok|success|sucesso|status)$", re.IGNORECASE)


class Leaf(NamedTuple):
    """A single value in a message."""

    path: tuple[str, ...]
    value: object
    is_listed: bool
    """Whether it is inside a list."""

    @property
    def key(self) -> str:
        return self.path[-1] if self.path else ""


class Said:
    """A message on one connection. A message that a broker or a proxy passes on is a second `Said`."""

    def __init__(self, wire: WireMessage) -> None:
        self.wire = wire
        self.number: int = wire.number
        self.time: float = wire.time
        self.sender: str = wire.sender.name
        self.receiver: str = wire.receiver.name
        self.author: str = wire.author.name
        self.pattern: str = wire.pattern
        self.body: bytes = wire.body

    @cached_property
    def leaves(self) -> list[Leaf]:
        """The values, the outermost first."""
        found = [leaf for leaf, _count in zip(_leaves(self.wire.value, (), False), range(LEAVES_MAX), strict=False)]
        return sorted(found, key=lambda leaf: len(leaf.path))

    @cached_property
    def texts(self) -> list[str]:
        return [leaf.value for leaf in self.leaves if isinstance(leaf.value, str) and leaf.value]

    @cached_property
    def names(self) -> list[Leaf]:
        """The texts that are neither the kind of the message, nor a time, nor a random identifier."""
        return [
            leaf
            for leaf in self.leaves
            if isinstance(leaf.value, str)
            and leaf.value not in ("", self.wire.kind)
            and not is_identifier(leaf.value)
            and not (self.is_time(leaf) and sum(letter.isalpha() for letter in leaf.value) < 8)
        ]

    @cached_property
    def shape(self) -> tuple[str, frozenset[str]]:
        """Equal for messages of the same kind."""
        kind = self.wire.kind
        return kind, frozenset(() if kind else (leaf.path[0] for leaf in self.leaves if leaf.path))

    @cached_property
    def is_transparent(self) -> bool:
        """Whether all of the content has been decoded, so that what is not in `leaves` is not in the message."""
        wire = self.wire
        parts = [frame for frame in wire.frames[len(wire.envelope) :] if frame]
        is_decoded = wire.format in ("msgpack", "json", "protobuf") and isinstance(wire.value, dict | list)
        is_whole = len(self.leaves) < LEAVES_MAX and len(parts) <= 1 + (self.pattern == "publication")
        return is_decoded and is_whole and not any(isinstance(leaf.value, bytes | dict | list) for leaf in self.leaves)

    @cached_property
    def is_refusal(self) -> bool:
        return any(_is_refusal(leaf) for leaf in self.leaves if not leaf.is_listed)

    @cached_property
    def named_clock(self) -> Leaf | None:
        """The outermost whole number whose key calls it a logical clock."""
        named = (leaf for leaf in self.counters if _CLOCK_KEY.search(leaf.key) and not _PHYSICAL_KEY.search(leaf.key))
        return next(named, None)

    @cached_property
    def counters(self) -> list[Leaf]:
        """The values that could be a logical clock."""
        return [leaf for leaf in self.leaves if _is_counter(leaf.value) and not leaf.is_listed]

    def may_have_clock(self) -> bool:
        """Whether anything in the message could be a logical clock, however it is written."""
        plain = [leaf for leaf in self.leaves if _is_plain(leaf) and not self.is_time(leaf)]
        numbers = any(_is_counter(leaf.value) or str(leaf.value).isdigit() for leaf in plain)
        return numbers or any(_CLOCK_KEY.search(key) for leaf in self.leaves for key in leaf.path)

    def is_time(self, leaf: Leaf) -> bool:
        value = leaf.value
        if isinstance(value, str) and re.fullmatch(r"\d{10,19}(\.\d+)?", value):
            value = float(value)
        if isinstance(value, str):
            return bool(_TIME_TEXT.search(value))
        return isinstance(value, int | float) and scale_of(value, self.time) is not None

    def may_have_time(self) -> bool:
        return any(map(self.may_be_time, self.leaves))

    def may_be_time(self, leaf: Leaf) -> bool:
        """Whether a value could be a timestamp, however it is written."""
        return (
            self.is_time(leaf)
            or any(_TIME_KEY.search(key) for key in leaf.path)
            or not (leaf.value is None or isinstance(leaf.value, str | int))
            or (isinstance(leaf.value, int) and leaf.value > CLOCK_MAX)
        )

    def is_called(self, words: re.Pattern[str]) -> bool:
        return bool(words.search(self.wire.kind))

    def value_of(self, *path: str) -> object:
        """Return the value under these keys, or None."""
        value: object = self.wire.value
        for key in path:
            value = value.get(key) if isinstance(value, dict) else None
        return value

    def contains(self, text: str) -> bool:
        return any(text.encode("utf-8", "replace") in frame for frame in self.wire.frames) or text in self.texts


def scale_of(number: float, now: float) -> float | None:
    """Return the units per second of a number that is a time near `now`, or None if it is not."""
    return next((scale for scale in TIME_SCALES if abs(number / scale - now) < TIME_SLACK_SECONDS), None)


def is_identifier(text: str) -> bool:
    return bool(_IDENTIFIER.fullmatch(text))


def _leaves(value: object, path: tuple[str, ...], is_listed: bool) -> Iterator[Leaf]:
    if len(path) < DEPTH_MAX and isinstance(value, dict):
        for key, inner in value.items():
            yield from _leaves(inner, (*path, str(key)), is_listed)
    elif len(path) < DEPTH_MAX and isinstance(value, list | tuple):
        # A message that is one array has fields by position, as the C# and Rust libraries write them.
        for place, inner in enumerate(value):
            yield from _leaves(inner, (*path, "[]" if path else str(place)), is_listed or bool(path))
    else:
        yield Leaf(path, value, is_listed)


def _is_counter(value: object) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool) and 0 <= value < CLOCK_MAX and value % 1 == 0


def _is_plain(leaf: Leaf) -> bool:
    """Whether the key leaves open what the value is."""
    return not leaf.is_listed and not re.search(r"rank|port|count$|^id$", leaf.key, re.IGNORECASE)


def _is_refusal(leaf: Leaf) -> bool:
    if leaf.value is False:
        return bool(_SUCCESS_KEY.search(leaf.key))
    if not isinstance(leaf.value, str) or not leaf.value:
        return False
    return leaf.key.lower().startswith("err") or bool(_STATUS_KEY.search(leaf.key) and _REFUSAL.search(leaf.value))
