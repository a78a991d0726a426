"""Decodes Protocol Buffers, with or without a schema (protobuf.dev/programming-guides/encoding).

Theory of operation. The bytes give each field a number and one of four wire types, but they do not name the message's
type. Without a schema, fields go by number, and what a field holds is guessed. With one, the message gets the type that
all its fields fit. If several types fit, a field gets a name only if all of them agree on it. A type that
is a field of another one counts too: a chat message is published alone, and also listed in a history.
"""

from __future__ import annotations

import re
from struct import error as StructError  # noqa: N812 -- it is a class
from struct import pack, unpack
from typing import Any

from coreto.tools.capture.formats.base import NO, POSSIBLE, Format, Path
from coreto.tools.capture.formats.schema import MAP_ENTRY, Field, Schema
from coreto.tools.capture.formats.text import as_printable
from coreto.wire.codec import UndecodableError

DEPTH_MAX = 8
"""Messages that are nested deeper stay bytes."""
SHAPES_MAX = 4096
"""Maximum sets of fields whose types are remembered."""

_VARINT, _FIXED64, _BYTES, _FIXED32 = 0, 1, 2, 5
_SIGN = 1 << 63
_NUMBER_MAX = (1 << 29) - 1
_FIXED = {"double": "<d", "fixed64": "<Q", "sfixed64": "<q", "float": "<f", "fixed32": "<I", "sfixed32": "<i"}
_WIRES = {
    **dict.fromkeys(("int32", "int64", "uint32", "uint64", "sint32", "sint64", "bool"), _VARINT),
    **dict.fromkeys(("double", "fixed64", "sfixed64"), _FIXED64),
    **dict.fromkeys(("float", "fixed32", "sfixed32"), _FIXED32),
    **dict.fromkeys(("string", "bytes"), _BYTES),
}
_TIMESTAMP = ("google.protobuf.Timestamp", ".google.protobuf.Timestamp")
_OPPOSITE = {
    "request": re.compile(r"(Re[sp]|Resp|Response|Resposta|Reply)(?![a-z])"),
    "reply": re.compile(r"(Req|Request|Requisicao)(?![a-z])"),
}
"""Words in the name of a type that is not meant for a request, or not for a reply."""

_Raw = tuple[int, int, Any]
"""The number of a field, its wire type, and its integer or bytes."""


class Protobuf(Format):
    """Decodes messages with the names of one schema. `replace` also adds a field that was left out for being zero."""

    name, title = "protobuf", "Protobuf"

    def __init__(self, schema: Schema | None = None, pattern: str = "") -> None:
        self._schema = schema or Schema()
        self._opposite = _OPPOSITE.get(pattern)
        self._types: dict[tuple[tuple[int, int], ...], list[str]] = {}
        self._members: dict[tuple[str, ...], str] = {}
        self._siblings = {} if pattern else {one: Protobuf(schema, one) for one in _OPPOSITE}

    @property
    def has_schema(self) -> bool:
        return bool(self._schema.messages)

    def for_pattern(self, pattern: str) -> Protobuf:
        """Return the format that prefers the types whose names suit a request, or a reply."""
        return self._siblings.get(pattern, self)

    def confidence(self, body: bytes) -> int:
        return POSSIBLE if body[0] > 7 and body[0] & 7 in (_VARINT, _FIXED64, _BYTES, _FIXED32) else NO

    def decode(self, body: bytes) -> dict[str, Any]:
        fields = _fields(body)
        return self._named(fields, self._fitting(fields), 0) if self._schema.messages else _guessed(fields, 0)

    def types(self, body: bytes) -> list[str]:
        """Return the full names of the schema's types that the body may have."""
        return self._fitting(_fields(body))

    def member(self, value: dict[str, Any]) -> str:
        """Without names it is a guess: the last field that holds nothing, or one message that is no time."""
        keys = tuple(value)
        if all(map(str.isdigit, keys)):
            return max((key for key in keys if _may_be_member(value[key])), key=int, default="")
        member = self._members.get(keys)
        if member is None:
            names = {key for key in keys if not key.isdigit()}
            types = [{one.name: one for one in fields.values()} for fields in self._schema.messages.values()]
            types = [fields for fields in types if names <= fields.keys()]
            members = (key for key in keys if key in names and types and all(one[key].is_member for one in types))
            member = next(members, "")
            if len(self._members) < SHAPES_MAX:
                self._members[keys] = member
        return member

    def _replace(self, body: bytes, path: Path, value: object) -> bytes:
        return self._replace_in(body, self.types(body), [str(step) for step in path], value)

    def _replace_in(self, raw: bytes, types: list[str], path: list[str], value: object) -> bytes:
        fields, (step, *rest) = _fields(raw), path
        known = [
            (number, field, scope)
            for scope in types
            for number, field in self._schema.messages[scope].items()
            if field.name == step
        ]
        number, field, scope = known[0] if known else (int(step), Field("", "", False), "")
        places = [place for place, one in enumerate(fields) if one[0] == number]
        if not places and not rest and not field.repeated and 0 < number <= _NUMBER_MAX:
            places = [len(fields)]
            wire = _BYTES if isinstance(value, str | bytes) else _FIXED64 if isinstance(value, float) else _VARINT
            fields.append((number, _BYTES if field.type in _TIMESTAMP else _WIRES.get(field.type, wire), b""))
        place = places[int(rest.pop(0))] if field.repeated or (len(places) > 1 and not known) else places[-1]
        _number, wire, old = fields[place]
        found = self._schema.find(field.type, scope) if known else ""
        if rest:
            new: int | bytes = self._replace_in(old, [found] if found in self._schema.messages else [], rest, value)
        else:
            numbers = {name: number for number, name in self._schema.enums.get(found, {}).items()}
            new = _written(numbers.get(value, value) if isinstance(value, str) else value, field.type, wire, old)
        fields[place] = number, wire, new
        return _joined(fields)

    def _fitting(self, fields: list[_Raw]) -> list[str]:
        shape = tuple(dict.fromkeys((number, wire) for number, wire, _value in fields))
        types = self._types.get(shape)
        if types is None:
            types = [name for name in self._schema.messages if not name.endswith(MAP_ENTRY)]
            types = [name for name in types if all(self._has(name, *field) for field in shape)]
            if len(self._types) < SHAPES_MAX:
                self._types[shape] = types
        if len(types) > 1:
            types = [name for name in types if self._fits(name, fields, 0)]
        if len(types) > 1 and self._opposite:
            types = [name for name in types if not self._opposite.search(name.rpartition(".")[2])] or types
        return types

    def _has(self, scope: str, number: int, wire: int) -> bool:
        field = self._schema.messages[scope].get(number)
        if field is None:
            return False
        if field.type in _WIRES:
            return wire == _WIRES[field.type] or (field.repeated and wire == _BYTES)
        found = self._schema.find(field.type, scope)
        if found in self._schema.enums:
            return wire == _VARINT or (field.repeated and wire == _BYTES)
        return wire == _BYTES or not found

    def _fits(self, scope: str, fields: list[_Raw], depth: int) -> bool:
        for number, wire, value in fields:
            if not self._has(scope, number, wire):
                return False
            kind = self._schema.messages[scope][number].type
            if (kind == "string" and as_printable(value) is None) or (kind == "bool" and not wire and value > 1):
                return False
            found = self._schema.find(kind, scope)
            if found in self._schema.messages and depth < DEPTH_MAX:
                inner = _split(value)
                if inner is None or not self._fits(found, inner, depth + 1):
                    return False
        return True

    def _named(self, fields: list[_Raw], types: list[str], depth: int) -> dict[str, Any]:
        found: dict[str, Any] = {}
        for number, wire, value in fields:
            known = {self._schema.messages[name][number] for name in types if self._has(name, number, wire)}
            if len({field.name for field in known}) != 1:
                _put(found, str(number), _guess(wire, value, depth))
                continue
            field = next(iter(known))
            values = self._values(field, types[0], wire, value, depth) if len(known) == 1 else None
            values = [_guess(wire, value, depth)] if values is None else values
            if field.repeated and len(known) == 1 and isinstance(found.setdefault(field.name, []), list):
                found[field.name] += values
            elif values:
                found[field.name] = values[-1]
        return found

    def _values(self, field: Field, scope: str, wire: int, value: Any, depth: int) -> list[Any] | None:  # noqa: ANN401
        if field.type in ("string", "bytes"):
            return [value.decode("utf-8", "replace") if field.type == "string" else value]
        if field.type in _TIMESTAMP and wire == _BYTES:
            parts = {number: inner for number, kind, inner in _split(value) or () if kind == _VARINT}
            return [_signed(parts.get(1, 0)) + parts.get(2, 0) / 1e9]
        if field.type in _FIXED:
            count, rest = divmod(len(value), 8 if _WIRES[field.type] == _FIXED64 else 4)
            return None if rest else list(unpack(f"<{count}{_FIXED[field.type][1]}", value))
        found = "" if field.type in _WIRES else self._schema.find(field.type, scope)
        if field.type in _WIRES or found in self._schema.enums:
            numbers = [value] if wire == _VARINT else _packed(value)
            names = self._schema.enums.get(found, {})
            return numbers and [names.get(_signed(number)) or _integer(field.type, number) for number in numbers]
        inner = _split(value) if found and wire == _BYTES and depth < DEPTH_MAX else None
        return None if inner is None else [self._named(inner, [found], depth + 1)]


def _may_be_member(value: object) -> bool:
    if type(value) is not dict:
        return value == ""
    return not (value.keys() <= {"1", "2"} and type(value.get("1")) is int and value["1"] >= 10**9)


def _fields(raw: bytes) -> list[_Raw]:
    fields = _split(raw)
    if fields is None:
        raise UndecodableError(Protobuf.title)
    return fields


def _written(value: Any, kind: str, wire: int, old: Any) -> int | bytes:  # noqa: ANN401 -- checked by the encoders
    """Return a value as a field of type `kind` holds it. Without a type, the old content shows how it was written."""
    if kind in _TIMESTAMP:
        seconds, nanos = divmod(round(float(value) * 1e6) * 1000, 10**9)
        return _joined([(1, _VARINT, _written(seconds, "", _VARINT, 0)), (2, _VARINT, nanos)])
    if wire == _BYTES:
        return value.encode() if isinstance(value, str) else b"" + value
    if wire == _VARINT:
        number = int(value)
        if not -_SIGN <= number < 2 * _SIGN:
            raise OverflowError(number)
        return (number << 1 ^ number >> 63 if kind.startswith("sint") else number) % (2 * _SIGN)
    is_real = isinstance(_guess(wire, old, 0) if old else value, float)
    code = _FIXED.get(kind) or ("<q", "<d", "<i", "<f")[is_real + 2 * (wire == _FIXED32)]
    try:
        return pack(code, float(value) if code[1] in "df" else int(value))
    except StructError as error:
        raise ValueError(error) from None


def _joined(fields: list[_Raw]) -> bytes:
    parts = []
    for number, wire, value in fields:
        length = write_varint(len(value)) if wire == _BYTES else b""
        parts += [write_varint(number << 3 | wire), length, write_varint(value) if wire == _VARINT else value]
    return b"".join(parts)


def write_varint(number: int) -> bytes:
    digits = [number >> shift & 0x7F for shift in range(0, max(number.bit_length(), 1), 7)]
    return bytes([*(digit | 0x80 for digit in digits[:-1]), digits[-1]])


def _split(raw: bytes) -> list[_Raw] | None:
    fields: list[_Raw] = []
    at, size = 0, len(raw)
    try:
        while at < size:
            tag = raw[at]
            tag, at = (tag, at + 1) if tag < 0x80 else _varint(raw, at)
            number, wire = tag >> 3, tag & 7
            if not 0 < number <= _NUMBER_MAX:
                return None
            if wire in (_VARINT, _BYTES):
                value = raw[at]
                value, at = (value, at + 1) if value < 0x80 else _varint(raw, at)
                if wire == _VARINT:
                    fields.append((number, wire, value))
                    continue
            elif wire in (_FIXED64, _FIXED32):
                value = 8 if wire == _FIXED64 else 4
            else:
                return None
            fields.append((number, wire, raw[at : at + value]))
            at += value
    except IndexError:
        return None
    return fields if at == size else None


def _varint(raw: bytes, at: int) -> tuple[int, int]:
    value = 0
    for shift in range(0, 70, 7):
        byte = raw[at]
        at += 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value & 0xFFFF_FFFF_FFFF_FFFF, at
    raise IndexError(at)


def _packed(raw: bytes) -> list[int] | None:
    numbers, at = [], 0
    try:
        while at < len(raw):
            number, at = _varint(raw, at)
            numbers.append(number)
    except IndexError:
        return None
    return numbers


def _signed(number: int) -> int:
    return number - (1 << 64) if number >> 63 else number


def _integer(kind: str, number: int) -> int:
    if kind == "bool":
        return bool(number)
    if kind.startswith("sint"):
        return (number >> 1) ^ -(number & 1)
    return number if kind.startswith("uint") else _signed(number)


def _guessed(fields: list[_Raw], depth: int) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for number, wire, value in fields:
        key, guess = str(number), value if wire == _VARINT and value < _SIGN else _guess(wire, value, depth)
        if key in found:
            _put(found, key, guess)
        else:
            found[key] = guess
    return found


def _put(found: dict[str, Any], key: str, value: object) -> None:
    if key not in found:
        found[key] = value
    elif isinstance(found[key], list):
        found[key].append(value)
    else:
        found[key] = [found[key], value]


def _guess(wire: int, value: Any, depth: int) -> object:  # noqa: ANN401 -- an integer or bytes, by the wire type
    if wire == _VARINT:
        return _signed(value)
    if wire != _BYTES:
        # The bits of a small integer, read as a float, give an absurdly small number.
        (real,) = unpack("<d" if wire == _FIXED64 else "<f", value)
        return real if 1e-9 < abs(real) < 1e19 else int.from_bytes(value, "little", signed=True)
    text = as_printable(value)
    # A message of strings looks like text if its tags and lengths are printable. But a text that begins with two
    # letters or digits is far more likely a text, even if its second byte happens to be its length.
    if text is not None and (not text or value[0] & 7 != _BYTES or value[:2].isalnum()):
        return text
    inner = _split(value) if depth < DEPTH_MAX else None
    if text is not None and inner and text[0] != "\n" and any(one[1] != _BYTES for one in inner):
        return text
    return _guessed(inner, depth + 1) if inner else value if text is None else text
