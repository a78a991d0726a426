"""BSON (bsonspec.org). A document is its size, its elements and a zero; an element is a type, a name and a value."""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from coreto.tools.capture.formats.base import LIKELY, NO, Format, Path, step_matches, with_type_of
from coreto.wire.codec import UndecodableError

DEPTH_MAX = 100

_DOUBLE, _STRING, _DOCUMENT, _ARRAY, _BINARY, _UNDEFINED, _OBJECT_ID, _BOOLEAN, _DATETIME, _NULL = range(1, 11)
_REGEX, _POINTER, _CODE, _SYMBOL, _SCOPED_CODE, _INT32, _TIMESTAMP, _INT64, _DECIMAL = range(11, 20)
_CONSTANTS = {_UNDEFINED: None, _NULL: None, 0x7F: "MaxKey()", 0xFF: "MinKey()"}
_NUMBERS = {_DOUBLE: "<d", _BOOLEAN: "?", _DATETIME: "<q", _INT32: "<i", _TIMESTAMP: "<4xI", _INT64: "<q"}
"""The `struct` format of each type that is one number. Of a timestamp, only the seconds are read."""
_FIXED_SIZES = {
    **dict.fromkeys(_CONSTANTS, 0),
    **{kind: struct.calcsize(form) for kind, form in _NUMBERS.items()},
    _OBJECT_ID: 12,
    _DECIMAL: 16,
}
_UNCOUNTED_BYTES = {
    _DOCUMENT: 0,
    _ARRAY: 0,
    _SCOPED_CODE: 0,
    _STRING: 4,
    _CODE: 4,
    _SYMBOL: 4,
    _BINARY: 5,
    _POINTER: 16,
}
"""For the types that begin with a size: the bytes of the value that this size leaves out."""
_OLD_BINARY = 2
"""The subtype that repeats its size."""


class Bson(Format):
    """The BSON format. MongoDB-specific types, such as ObjectId, are decoded as text."""

    name = "bson"
    title = "BSON"

    def confidence(self, body: bytes) -> int:
        return LIKELY if _is_document(body) else NO

    def decode(self, body: bytes) -> Any:  # noqa: ANN401 -- any value may come in
        try:
            return _decode(_Value(_DOCUMENT, body))
        except (ValueError, LookupError) as error:
            raise UndecodableError(str(error)) from None

    def _replace(self, body: bytes, path: Path, value: object) -> bytes:
        return _replaced(_Value(_DOCUMENT, body), path, value).data


class _Value(NamedTuple):
    """An encoded value: its type code and bytes."""

    kind: int
    data: bytes


def _read_size(data: bytes, start: int = 0) -> int:
    return int.from_bytes(data[start : start + 4], "little")


def _is_document(data: bytes) -> bool:
    return _read_size(data) == len(data) > 4 and not data[-1]


def _elements(document: bytes) -> Iterator[tuple[bytes, _Value]]:
    if not _is_document(document):
        raise ValueError("a document has a wrong size")
    position = 4
    while position < len(document) - 1:
        kind = document[position]
        start = document.index(0, position + 1) + 1
        if kind == _REGEX:  # a pattern and its flags, each ended by a zero
            end = document.index(0, document.index(0, start) + 1) + 1
        elif kind in _FIXED_SIZES:
            end = start + _FIXED_SIZES[kind]
        else:
            end = start + _read_size(document, start) + _UNCOUNTED_BYTES[kind]
        if end >= len(document):
            raise ValueError("a document ends inside a value")
        yield document[position + 1 : start - 1], _Value(kind, document[start:end])
        position = end


def _decode(value: _Value, depth: int = 0) -> object:
    if depth > DEPTH_MAX:
        raise ValueError("nested too deeply")
    kind, data = value
    if kind == _DOCUMENT:
        return {name.decode(): _decode(inner, depth + 1) for name, inner in _elements(data)}
    if kind == _ARRAY:
        return [_decode(inner, depth + 1) for _name, inner in _elements(data)]
    if kind == _BOOLEAN and data[0] > 1:
        raise ValueError("a boolean is neither 0 nor 1")
    if kind in _NUMBERS:
        (number,) = struct.unpack(_NUMBERS[kind], data)
        if kind == _DATETIME:
            return number / 1000
        return float(number) if kind == _TIMESTAMP else number
    if kind == _BINARY:
        return _decode_binary(data)
    if kind == _SCOPED_CODE:  # its size, a string, and a document with the variables
        end = 8 + _read_size(data, 4)
        _decode(_Value(_DOCUMENT, data[end:]), depth + 1)
        return _decode_string(data[4:end])
    return _CONSTANTS[kind] if kind in _CONSTANTS else _decode_as_text(kind, data)


def _decode_binary(data: bytes) -> bytes:
    if data[4] != _OLD_BINARY:
        return data[5:]
    if _read_size(data, 5) != len(data) - 9:
        raise ValueError("binary data has two different sizes")
    return data[9:]


def _decode_as_text(kind: int, data: bytes) -> str:
    if kind == _OBJECT_ID:
        return data.hex()
    if kind == _DECIMAL:
        return _decode_decimal(int.from_bytes(data, "little"))
    if kind == _REGEX:
        return "/" + data[:-1].replace(b"\0", b"/").decode()
    return _decode_string(data)


def _decode_string(data: bytes) -> str:
    string = data[4 : 4 + _read_size(data)]
    if not string.endswith(b"\0"):
        raise ValueError("a string has a wrong size")
    return string[:-1].decode()


def _decode_decimal(bits: int) -> str:
    """Read an IEEE 754 decimal128: a sign, 14 bits of exponent with a bias of 6176, and 113 bits of digits."""
    from decimal import Decimal

    sign = "-" if bits >> 127 else ""
    if special := {0b11110: f"{sign}Infinity", 0b11111: "NaN"}.get(bits >> 122 & 0b11111):
        return special
    exponent, digits = divmod(bits % 2**127, 2**113)
    return str(Decimal(f"{sign}{digits}E{exponent - 6176}"))


def _replaced(old: _Value, path: Path, new: Any) -> _Value:  # noqa: ANN401 -- checked by the encoder
    if not path:
        if old.kind in (_DATETIME, _INT64):
            number = round(float(new) * 1000) if old.kind == _DATETIME else int(new)
            return _Value(old.kind, number.to_bytes(8, "little", signed=True))
        return _encode(with_type_of(_decode(old), new))
    elements = list(_elements(old.data)) if old.kind in (_DOCUMENT, _ARRAY) else []
    for index, (name, inner) in enumerate(elements):
        if step_matches(name if old.kind == _DOCUMENT else index, path[0]):
            elements[index] = name, _replaced(inner, path[1:], new)
            return _Value(old.kind, _encode_document(elements))
    raise KeyError(path[0])


def _encode_document(elements: Iterable[tuple[bytes, _Value]]) -> bytes:
    content = b"".join(bytes([value.kind]) + name + b"\0" + value.data for name, value in elements)
    return struct.pack("<i", len(content) + 5) + content + b"\0"


def _encode(value: object) -> _Value:
    match value:
        case None:
            return _Value(_NULL, b"")
        case bool():
            return _Value(_BOOLEAN, bytes([value]))
        case int():
            kind = _INT32 if -(2**31) <= value < 2**31 else _INT64
            return _Value(kind, value.to_bytes(_FIXED_SIZES[kind], "little", signed=True))
        case float():
            return _Value(_DOUBLE, struct.pack("<d", value))
        case bytes():
            return _Value(_BINARY, struct.pack("<ix", len(value)) + value)
        case str():
            return _Value(_STRING, struct.pack("<i", len(value.encode()) + 1) + value.encode() + b"\0")
        case list():
            return _Value(_ARRAY, _encode(dict(enumerate(value))).data)
        case dict():
            return _Value(
                _DOCUMENT, _encode_document((str(key).encode(), _encode(inner)) for key, inner in value.items())
            )
    raise TypeError(type(value).__name__)
