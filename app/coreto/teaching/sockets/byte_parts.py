"""Splits a MessagePack map into its parts, each beside the same part in JSON."""

from __future__ import annotations

from collections.abc import Iterator

import msgpack
import msgspec

from coreto.wire.codec import decode, encode


class Piece(msgspec.Struct, frozen=True):
    """One key, one value, or the beginning of a map."""

    head: str
    """The bytes that give type and size, in hexadecimal; all the bytes of a number."""
    letters: tuple[tuple[str, str], ...] = ()
    """Each character of a string, with its bytes."""
    kind: str = "text"
    size: int = 0
    """The bytes of a string, the fields of a map, or the value of a number."""


class Line(msgspec.Struct, frozen=True):
    """One field in both formats."""

    json: str
    pieces: tuple[Piece, ...]


class Encoded(msgspec.Struct, frozen=True):
    """A message whose values are strings, integers and maps."""

    lines: tuple[Line, ...]
    json_bytes: int
    msgpack_bytes: int


def split(raw: bytes) -> Encoded:
    message = decode(raw)[0]
    reader = msgpack.Unpacker()
    reader.feed(raw)

    def piece(value: object) -> Piece:
        start = reader.tell()
        unpacked = reader.read_map_header() if isinstance(value, dict) else reader.unpack()
        encoded = raw[start : reader.tell()]
        if not isinstance(unpacked, str):
            return Piece(encoded.hex(" "), (), "map" if isinstance(value, dict) else "number", unpacked)
        size = len(unpacked.encode())
        return Piece(
            encoded[: len(encoded) - size].hex(" "),
            tuple((character, character.encode().hex(" ")) for character in unpacked),
            "text",
            size,
        )

    def fields(values: dict[str, object], after: str) -> Iterator[Line]:
        for number, (key, value) in enumerate(values.items(), 1):
            end = "," if number < len(values) else "}" + after
            json_value = "{" if isinstance(value, dict) else encode(value, "json").decode() + end
            yield Line(f'"{key}":{json_value}', (piece(key), piece(value)))
            if isinstance(value, dict):
                yield from fields(value, end)

    return Encoded((Line("{", (piece(message),)), *fields(message, "")), len(encode(message, "json")), len(raw))
