"""Makes new requests from a recorded one, without knowing its format.

Only bytes are replaced, so whatever the group's decoder needs stays as it was. Everything by which a server could take
the copy for a repetition changes: the text, random identifiers, timestamps and the logical clock.
"""

from __future__ import annotations

import hashlib
import re
import struct
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import datetime, timedelta

import msgpack

from coreto.check.system.said import Leaf, Said, is_identifier, scale_of

MARK_LENGTH = 6
MARKS_MAX = 10_000

_ISO = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d")
_VARINT, _FIXED_64, _LENGTH, _FIXED_32 = 0, 1, 2, 5
"""Protobuf's wire types."""


def mark(number: int) -> str:
    return f"qz{number % MARKS_MAX:04d}"


def can_mark(request: Said, text: str) -> bool:
    raw = text.encode("utf-8", "replace")
    return len(raw) >= MARK_LENGTH and request.body.count(raw) == 1


def repeated(request: Said, number: int, now: float, *, text: str = "", clock: tuple[Leaf, int] | None = None) -> bytes:
    """Return the body of a request as its sender might send it again at `now`.

    `text` is replaced by mark number `number`. `clock` is the logical clock in the request, and its new value.
    """
    body = request.body
    if text:
        raw = text.encode("utf-8", "replace")
        body = body.replace(raw, mark(number).encode().ljust(len(raw), b"x"))
    for leaf in request.leaves:
        if isinstance(leaf.value, str) and leaf.value != text and is_identifier(leaf.value) and _is_id(leaf):
            body = body.replace(leaf.value.encode(), _identifier(leaf.value, number).encode())
        elif leaf.value != text and request.is_time(leaf):
            for old, new in _later(leaf.value, request.time, now - request.time):
                if len(old) == len(new) and body.count(old) == 1:
                    body = body.replace(old, new)
                    break
    return body if clock is None else _with_clock(body, request.wire.format, *clock)


def _is_id(leaf: Leaf) -> bool:
    """A session or a token must stay as the server knows it."""
    return not re.search(r"sess|token|user|client|auth", leaf.key, re.IGNORECASE)


def _identifier(old: str, number: int) -> str:
    """Change the first eight digits, which hold neither the version nor the variant of a UUID."""
    return hashlib.sha256(f"{old}{number}".encode()).hexdigest()[:8] + old[8:]


def _later(value: object, then: float, seconds: float) -> Iterator[tuple[bytes, bytes]]:
    """Yield the ways in which a timestamp may be written, each with the same for a later time."""
    if isinstance(value, str) and (found := _ISO.match(value)):
        with suppress(ValueError, OverflowError):
            later = datetime.fromisoformat(found[0]) + timedelta(seconds=seconds)
            yield found[0].encode(), later.isoformat(found[0][10], "seconds").encode()
    elif isinstance(value, int | float) and (scale := scale_of(value, then)):
        new = type(value)(value + seconds * scale)
        ways: list[Callable[[float], bytes]] = [struct.Struct(code).pack for code in (">d", "<d", ">Q", "<Q", ">I")]
        ways += [lambda number: _varint(int(number)), lambda number: repr(number).encode()]
        for way in ways:
            with suppress(struct.error):
                yield way(value), way(new)


def _with_clock(body: bytes, format_: str, leaf: Leaf, value: int) -> bytes:
    """Return the body with another logical clock, or unchanged if its place is not certain."""
    old = leaf.value
    if not isinstance(old, int):
        return body
    if format_ == "protobuf":
        places = [(start, end) for start, end in _varints(body) if body[start:end] == _varint(old)]
        return body[: places[0][0]] + _varint(value) + body[places[0][1] :] if len(places) == 1 else body
    if format_ == "json":
        pattern, new = rb'("%s"\s*:\s*)%d\b' % (re.escape(leaf.key.encode()), old), str(value).encode()
    else:
        # Go's library, among others, writes a small number in as many bytes as its type has.
        wide = [
            bytes([code]) + old.to_bytes(size, "big") for code, size in ((0xCE, 4), (0xD2, 4), (0xCF, 8), (0xD3, 8))
        ]
        forms = b"|".join(re.escape(form) for form in (msgpack.packb(old), *wide))
        pattern, new = b"(%s)(?:%s)" % (re.escape(msgpack.packb(leaf.key)), forms), msgpack.packb(value)
    changed, count = re.subn(pattern, lambda found: found[1] + new, body)
    return changed if count == 1 else body


def _varint(number: int) -> bytes:
    digits = [number >> shift & 0x7F for shift in range(0, max(number.bit_length(), 1), 7)]
    return bytes([*(digit | 0x80 for digit in digits[:-1]), digits[-1]])


def _varints(body: bytes) -> Iterator[tuple[int, int]]:
    """Yield where each whole number at the top of a Protobuf message begins and ends."""

    def read(start: int) -> tuple[int, int]:
        end = next((place for place in range(start, len(body)) if body[place] < 0x80), len(body)) + 1
        return sum((byte & 0x7F) << 7 * place for place, byte in enumerate(body[start:end])), end

    place = 0
    while place < len(body):
        tag, start = read(place)
        value, end = read(start)
        if tag & 7 == _VARINT:
            yield start, end
        place = {_VARINT: end, _FIXED_64: start + 8, _LENGTH: end + value, _FIXED_32: start + 4}.get(tag & 7, len(body))
