"""BSON (bsonspec.org), through PyMongo's package `bson`. It is imported when a body first looks like BSON."""

from __future__ import annotations

from functools import cache
from typing import Any

from coreto.capture.formats.base import LIKELY, NO, Format, Path, like, with_field
from coreto.wire.codec import UndecodableError


class Bson(Format):
    """MongoDB's own types, such as an ObjectId, are decoded as text."""

    name, title = "bson", "BSON"

    def confidence(self, body: bytes) -> int:
        return LIKELY if not body[-1] and int.from_bytes(body[:4], "little") == len(body) > 4 else NO

    def decode(self, body: bytes) -> Any:  # noqa: ANN401 -- any value may come in
        try:
            return _plain(_load(body))
        except RecursionError as error:
            raise UndecodableError(str(error)) from None

    def _replace(self, body: bytes, path: Path, value: Any) -> bytes:  # noqa: ANN401 -- checked by the encoder
        import bson

        def new(old: object) -> object:
            if isinstance(old, bson.DatetimeMS):
                return bson.DatetimeMS(round(float(value) * 1000))
            return bson.Int64(value) if isinstance(old, bson.Int64) else like(old, value)

        try:
            # The library moves `_id` to the front of the outermost document, which no reader minds.
            return bson.encode(with_field(_load(body), path, new), codec_options=_options())
        except bson.errors.BSONError as error:
            raise ValueError(error) from None


@cache
def _options() -> Any:  # noqa: ANN401 -- a type of the library
    import bson

    milliseconds = bson.DatetimeConversion.DATETIME_MS
    return bson.CodecOptions(datetime_conversion=milliseconds, unicode_decode_error_handler="replace")


def _load(body: bytes) -> object:
    import bson

    try:
        return bson.decode(body, _options())
    except bson.errors.BSONError as error:
        raise UndecodableError(str(error)) from None


def _plain(value: object) -> object:
    if isinstance(value, dict):
        return {key: _plain(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return [_plain(inner) for inner in value]
    if value is None or type(value) in (str, int, float, bool):
        return value
    import bson

    if isinstance(value, bson.DatetimeMS):
        return int(value) / 1000
    if isinstance(value, bson.Timestamp):
        return float(value.time)
    return int(value) if isinstance(value, int) else bytes(value) if isinstance(value, bytes) else str(value)
