"""One captured message, and what can be read from it alone, without knowing the group's protocol.

A decoded message is flattened into *leaves*, each a single value with the *path* of keys that leads to it:

    {"service": "login", "data": {"user": "ana"}}   →   ("service",): "login"   and   ("data", "user"): "ana"
"""

import re
from collections.abc import Hashable
from contextlib import suppress
from datetime import UTC, datetime
from functools import cached_property, lru_cache

import msgspec

from coreto.projects.tap.formats.base import MapEntries
from coreto.projects.tap.formats.payloads import FORMATS, TIME_MIN, Payload
from coreto.projects.tap.meaning.words import says
from coreto.projects.tap.message import WireMessage
from coreto.wire.codec import UndecodableError

LEAVES_MAX = 2_000
DEPTH_MAX = 8
TIME_SLACK_SECONDS = 2 * 24 * 3600
"""A number is a timestamp if it is this close to the time of its message; this covers every time zone."""
TIME_SCALES = (1, 1e3, 1e6, 1e9)
"""Units per second: Python counts seconds, JavaScript and Java milliseconds, and Go nanoseconds."""
TIME_LETTERS_MAX = 48
TIME_FIELDS_MAX = 256
SPLIT_LETTERS_MAX = 2_000
"""A longer text is not searched for the names in it."""

_TIME_TEXT = re.compile(r"\d{1,2}:\d\d|\d{4}-\d\d-\d\d|\d\d/\d\d/\d\d")
_TWO_DIGITS = re.compile(r"\d\d")
_UNIX_TEXT = re.compile(r"\d{10,19}(\.\d+)?")
_IDENTIFIER = re.compile(r"[0-9a-f]{8}-?[0-9a-f]{4}[0-9a-f-]{4,24}", re.IGNORECASE)
_SEPARATOR = re.compile(r"""[\s,;:|=()\[\]{}"']+""")
_PLAIN_TYPES = frozenset({str, int, float, bool})
_MAP_TYPES = (dict, MapEntries)
_CONTAINER_TYPES = (dict, list, tuple)
_OPAQUE_TYPES = (bytes, dict, list)

Path = tuple[str, ...]


class Leaf(msgspec.Struct, frozen=True, gc=False):
    """A single value in a message, or an empty list or map. A `Struct` is much cheaper to make than a named tuple."""

    path: Path
    """The keys that lead to it. In a frame before the last, the first key is `#` and the place of the frame."""
    value: object
    is_listed: bool
    """Whether it is inside a list."""

    @property
    def key(self) -> str:
        return self.path[-1] if self.path else ""


class Content:
    """The values of a message. Every hop of a message has the same content."""

    def __init__(self, wire: WireMessage) -> None:
        leaves = _leaves_of(wire)
        self.leaves = leaves
        """The outermost first."""
        self.fields: dict[Path, object] = {}
        self.times: list[Leaf] = []
        self.texts: list[str] = []
        self.counters: list[Leaf] = []
        """The values that could be a logical clock."""
        set_paths = []
        # One loop for all, because every captured message passes through here.
        for leaf in leaves:
            path, value, is_listed = leaf.path, leaf.value, leaf.is_listed
            if type(value) is str:
                if value:
                    self.texts.append(value)
                if not value.isalpha() and _is_time_in_text(value, wire.time):
                    self.times.append(leaf)
            elif type(value) is int or type(value) is float:
                if value >= TIME_MIN:
                    if value < 1e20 and scale_of(value, wire.time) is not None:
                        self.times.append(leaf)
                elif not is_listed and is_counter(value):
                    self.counters.append(leaf)
            if not is_listed:
                self.fields[path] = value
                if value or _is_set(leaf):
                    set_paths.append(path)
        self.structure = frozenset(set_paths)
        """The paths of the fields that have a value, outside lists. Messages of one type usually have the same
        structure."""
        self.text_counts: dict[str, int] | None = None
        """A cache for `chat_message_paths`."""
        self.is_refusal: bool | None = None
        """A cache for `Meaning`."""
        self.reading: tuple[int, object] | None = None
        """A cache for `Meaning`: the number of its inference, and what it then concluded about this message."""

    def counter_at(self, key: str) -> Leaf | None:
        """Return the outermost counter with this key, or with these keys joined by dots."""
        for leaf in self.counters:
            if leaf.key == key or ".".join(leaf.path) == key:
                return leaf
        return None

    @cached_property
    def names(self) -> list[Leaf]:
        """The texts outside lists that are neither a time nor a random identifier."""
        return [
            leaf
            for leaf in self.leaves
            if type(leaf.value) is str
            and leaf.value
            and not leaf.is_listed
            and leaf not in self.times
            and not is_identifier(leaf.value)
        ]

    @cached_property
    def tokens(self) -> frozenset[str]:
        """The texts, the words in them, and the keys: wherever a name can stand."""
        words = (word for text in self.texts for word in words_in(text))
        return frozenset((*self.texts, *words, *(key for leaf in self.leaves for key in leaf.path)))


class Message:
    """The checker rules' view of a `WireMessage`, with hosts identified by name. Each hop is a separate `Message`."""

    __slots__ = ("author", "body", "number", "receiver", "sender", "time", "wire")

    def __init__(self, wire: WireMessage) -> None:
        self.wire = wire
        self.number: int = wire.number
        self.time: float = wire.time
        self.sender: str = wire.sender.name
        self.receiver: str = wire.receiver.name
        self.author: str = wire.author.name
        self.body: bytes = wire.body

    @property
    def pattern(self) -> str:
        return self.wire.pattern

    @property
    def content(self) -> Content:
        return content_of(self.wire)

    @property
    def leaves(self) -> list[Leaf]:
        return self.content.leaves

    @property
    def texts(self) -> list[str]:
        return self.content.texts

    @property
    def is_transparent(self) -> bool:
        """Whether all of the content has been decoded, so that what is not in `leaves` is not in the message."""
        leaves = self.leaves
        is_decoded = all(part.codec is not None or part.format == "empty" for part in self.wire.parts)
        # A body that is only one value or a sentence may encode further fields in a way that Coreto does not know.
        has_fields = any(leaf.path for leaf in leaves)
        is_opaque = any(isinstance(leaf.value, _OPAQUE_TYPES) and leaf.value for leaf in leaves)
        return is_decoded and has_fields and len(leaves) < LEAVES_MAX and not is_opaque

    def may_be_time(self, leaf: Leaf) -> bool:
        """Whether a value could be a timestamp, however it is written."""
        value = leaf.value
        if not value or isinstance(value, bool):
            return False
        if leaf in self.content.times or any(says("timestamp", key) for key in leaf.path):
            return True
        return value >= TIME_MIN if isinstance(value, int) else not isinstance(value, str)

    def value_of(self, *path: str) -> object:
        """Return the value under these keys, or None."""
        value: object = self.wire.value
        for key in path:
            value = value.get(key) if isinstance(value, dict) else None
        return value

    def contains(self, text: str) -> bool:
        raw = text.encode("utf-8", "replace")
        return any(raw in frame for frame in self.wire.frames) or text in self.texts


def content_of(wire: WireMessage) -> Content:
    """Return the content of a message. It is computed once, and kept in the payload that all its hops share."""
    payload = wire.payload
    if payload.content is None:
        payload.content = Content(first_hop(wire))
    content: Content = payload.content
    return content


def first_hop(wire: WireMessage) -> WireMessage:
    while wire.origin is not None:
        wire = wire.origin
    return wire


def fields_of(part: Payload) -> object:
    """Return the value of a frame. If that is one string, split it as plain text: `"login|ana"` in MessagePack is a
    list too."""
    value = part.value
    if type(value) is str and value:
        # A clock in a frame of its own, such as `b"17"`. Up to 19 digits fit into 64 bits.
        if value.isascii() and value.isdigit() and len(value) < 20:
            return int(value)
        if part.format != "text":
            with suppress(UndecodableError):
                return FORMATS["text"].decode(value.encode("utf-8", "replace"))
    return value


def scale_of(number: float, now: float) -> float | None:
    """Return the units per second of a number that is a time near `now`, or None if it is not."""
    for scale in TIME_SCALES:
        if abs(number / scale - now) < TIME_SLACK_SECONDS:
            return scale
    return None


def seconds_of(value: object, now: float) -> float | None:
    """Return a timestamp in Unix seconds; None if it has no date. Without a zone, it is taken as UTC."""
    if isinstance(value, str) and _UNIX_TEXT.fullmatch(value):
        value = float(value)
    if isinstance(value, str):
        with suppress(ValueError, OverflowError):
            moment = datetime.fromisoformat(value)
            return (moment if moment.tzinfo else moment.replace(tzinfo=UTC)).timestamp()
    scale = scale_of(value, now) if isinstance(value, int | float) else None
    return value / scale if scale and isinstance(value, int | float) else None


def seconds_in(wire: WireMessage, leaf: Leaf) -> float | None:
    """Return a message's timestamp in Unix seconds. The first time that a program sends in a field decides the unit:
    otherwise a clock that leaps by a factor of 1000 would look right. Fields without names are exempt, because they
    mean something else in each type of message."""
    value = leaf.value
    if not isinstance(value, int | float) or leaf.key.isdigit() or wire.author.is_socket:
        return seconds_of(value, wire.time)
    scales = wire.author.time_scales
    field = time_field(wire, leaf.path)
    scale = scales.get(field) or scale_of(value, wire.time)
    if scale is None:
        return None
    if len(scales) < TIME_FIELDS_MAX:
        scales[field] = scale
    return value / scale


def time_field(wire: WireMessage, path: Path) -> Hashable:
    """Identify a field together with its type of message. One program may write `timestamp` in seconds in its replies,
    and in milliseconds in its refusals."""
    return wire.kind, content_of(wire).structure, path


def is_identifier(text: str) -> bool:
    # A UUID, or 16 hexadecimal digits and more.
    return len(text) >= 16 and bool(_IDENTIFIER.fullmatch(text))


def is_counter(value: object) -> bool:
    """Whether a value could be a logical clock: a whole number that is too small to be a time."""
    return (type(value) is int or (type(value) is float and value.is_integer())) and 0 <= value < TIME_MIN


def words_in(text: str) -> list[str]:
    return _SEPARATOR.split(text) if len(text) <= SPLIT_LETTERS_MAX else []


def _leaves_of(wire: WireMessage) -> list[Leaf]:
    value = wire.payload.value
    if type(value) is dict and 0 < len(value) <= LEAVES_MAX and not wire.leading:
        # Most messages are one map of plain values.
        flat = [
            Leaf((key,), inner, False)
            for key, inner in value.items()
            if type(inner) in _PLAIN_TYPES and type(key) is str
        ]
        if len(flat) == len(value):
            return flat
    leaves: list[Leaf] = []
    for index, part in enumerate(wire.leading):
        _collect_leaves(fields_of(part), (f"#{index}",), False, leaves, is_top=True)
    _collect_leaves(fields_of(wire.payload), (), False, leaves, is_top=True)
    leaves.sort(key=_depth)
    return leaves


def _depth(leaf: Leaf) -> int:
    return len(leaf.path)


def _is_set(leaf: Leaf) -> bool:
    """Whether a field is in use. An empty string is not, except under a number: an empty Protobuf message without a
    schema reads as one, and may be the member of a `oneof`."""
    return leaf.value is not None and (leaf.value != "" or leaf.key.isdigit())


def _is_time_in_text(text: str, now: float) -> bool:
    # The shortest time is one like `9:30`.
    if not 4 <= len(text) <= TIME_LETTERS_MAX or not _TWO_DIGITS.search(text):
        return False
    return scale_of(float(text), now) is not None if _UNIX_TEXT.fullmatch(text) else _is_time_text(text)


@lru_cache(maxsize=1024)
def _is_time_text(text: str) -> bool:
    """Whether a text is a time, and not a chat message that mentions one. A time has few letters: at most the names of
    a day, a month and a zone."""
    # `Mon Jan 5 12:00:01 UTC 2026` has 9 letters, and `12:00 PM` has 2; `chego às 12:00` has too many.
    return bool(_TIME_TEXT.search(text)) and sum(map(str.isalpha, text)) <= (9 if text.count(":") > 1 else 3)


def _collect_leaves(value: object, path: Path, is_listed: bool, leaves: list[Leaf], *, is_top: bool = False) -> None:
    """Append the leaves of `value` to `leaves`. The elements of a list all get the key `[]`, unless the list is the
    whole frame (`is_top`)."""
    if len(leaves) >= LEAVES_MAX:
        return
    if not isinstance(value, _CONTAINER_TYPES) or not value or len(path) >= DEPTH_MAX:
        leaves.append(Leaf(path, value, is_listed))
    elif isinstance(value, _MAP_TYPES):
        for key, inner in value.items():
            name = key.decode("utf-8", "replace") if type(key) is bytes else str(key)
            if type(inner) in _PLAIN_TYPES and len(leaves) < LEAVES_MAX:
                leaves.append(Leaf((*path, name), inner, is_listed))
            else:
                _collect_leaves(inner, (*path, name), is_listed, leaves)
    else:
        # A message that is one array has fields by position, as the C# and Rust libraries write them.
        for index, inner in enumerate(value[:LEAVES_MAX]):
            _collect_leaves(inner, (*path, str(index) if is_top else "[]"), is_listed or not is_top, leaves)
