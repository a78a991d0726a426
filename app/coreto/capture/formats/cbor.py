"""CBOR (RFC 8949), through cbor2. The library is imported when a body first looks like CBOR."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from io import BytesIO
from typing import Any

from coreto.capture.formats.base import LIKELY, NO, POSSIBLE, Format, Path, like, with_field
from coreto.wire.codec import UndecodableError

DEPTH_MAX = 100
ANY_KEYS_BYTES_MAX = 4096
"""A longer body may have only strings as keys: thousands of keys with one hash would take seconds."""

_TIME_TEXT, _TIME_NUMBER, _SELF_DESCRIBED = 0, 1, 55799
_REFERENCES = (25, 29)
"""Tags that stand for an earlier value. A few of them can describe a value of any size."""


class Cbor(Format):
    """A tag other than a time is left out, so that no pattern is compiled and no object is built."""

    name, title = "cbor", "CBOR"

    def confidence(self, body: bytes) -> int:
        first = body[0]
        if 0xA0 <= first <= 0xBB or first == 0xBF or body.startswith(b"\xd9\xd9\xf7"):
            return LIKELY
        return POSSIBLE if 0x80 <= first <= 0x9F else NO

    def decode(self, body: bytes) -> Any:  # noqa: ANN401 -- any value may come in
        return _load(body, _untagged)

    def _replace(self, body: bytes, path: Path, value: object) -> bytes:
        import cbor2

        def new(old: object) -> object:
            if not isinstance(old, cbor2.CBORTag):
                return like(old, value)
            if old.tag == _TIME_TEXT and isinstance(value, int | float):
                return cbor2.CBORTag(old.tag, datetime.fromtimestamp(value, UTC).isoformat())
            return cbor2.CBORTag(old.tag, like(old.value, value))

        whole = _load(body, lambda tag, inner, _is_key: inner if tag == _SELF_DESCRIBED else cbor2.CBORTag(tag, inner))
        try:
            return cbor2.dumps(with_field(whole, path, new))
        except cbor2.CBORError as error:
            raise ValueError(error) from None


class _EveryTag(dict[int, Any]):
    """Takes the place of the library's decoder for each tag."""

    def __init__(self, read: Callable[[int, Any, bool], object]) -> None:
        self._read = read

    def __missing__(self, tag: int) -> Callable[[Any, bool], object]:
        return partial(self._read, tag)


def _load(body: bytes, read_tag: Callable[[int, Any, bool], object]) -> Any:  # noqa: ANN401
    import cbor2

    stream = BytesIO(body)
    decoder = cbor2.CBORDecoder(
        stream, semantic_decoders=_EveryTag(read_tag), str_errors="replace", max_depth=DEPTH_MAX,
        strict_hashable_types=len(body) > ANY_KEYS_BYTES_MAX,
    )  # fmt: skip
    try:
        value = decoder.decode()
    except (cbor2.CBORError, ValueError, TypeError, OverflowError, RecursionError, MemoryError) as error:
        raise UndecodableError(str(error)) from None
    if stream.tell() != len(body):
        raise UndecodableError("bytes follow the value")
    return value


def _untagged(tag: int, value: Any, _is_key: bool) -> object:  # noqa: ANN401
    if tag in _REFERENCES:
        raise ValueError(tag)
    with suppress(ValueError, TypeError, OverflowError):
        if tag == _TIME_TEXT and (time := datetime.fromisoformat(value)).tzinfo:
            return time.timestamp()
    return float(value) if tag == _TIME_NUMBER and type(value) is int else value
