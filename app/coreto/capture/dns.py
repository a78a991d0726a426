"""Reads DNS answers (RFC 1035 §4.1): they give hosts their names, and show names that do not resolve."""

from __future__ import annotations

from struct import error as StructError  # noqa: N812
from struct import unpack_from
from typing import NamedTuple

_A, _AAAA = 1, 28
_ADDRESS_BYTES = {_A: 4, _AAAA: 16}
_FAILURES = (2, 3, 5)
"""Server failure, no such name, refused. Docker answers with the first for a network without a way out."""


class Answer(NamedTuple):
    """The answer to a question about the address of `name`."""

    name: str
    addresses: list[bytes]
    failed: bool


def read_answer(data: bytes) -> Answer | None:
    """Return None for any other DNS message, and for a damaged one."""
    try:
        flags, questions, records = unpack_from("!2xHHH", data)
        labels, at = _name(data, 12)
        if not flags & 0x8000 or questions != 1 or not labels or unpack_from("!H", data, at)[0] not in _ADDRESS_BYTES:
            return None
        at += 4
        addresses = []
        for _record in range(records):
            at = _name(data, at)[1]
            kind, length = unpack_from("!H6xH", data, at)
            at += 10 + length
            if _ADDRESS_BYTES.get(kind) == length and at <= len(data):
                addresses.append(data[at - length : at])
    except (StructError, IndexError):
        return None
    return Answer(b".".join(labels).decode("ascii", "replace"), addresses, flags & 15 in _FAILURES)


def _name(data: bytes, at: int) -> tuple[list[bytes], int]:
    """Return the labels of a name and its end. A pointer ends a name, and is not followed."""
    labels = []
    while 0 < data[at] < 0xC0:
        labels.append(data[at + 1 : at + 1 + data[at]])
        at += 1 + data[at]
    return labels, at + (2 if data[at] else 1)
