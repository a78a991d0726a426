"""Checks the values of a TOML file against a type, and reports the key of each error.

It understands `msgspec.Struct`, `str`, `int`, `float`, `bool`, `Any`, `Literal`, `dict`, `list`, `tuple`, unions, and
`Annotated` with `ge`, `le`, `min_length` and `max_length` of `msgspec.Meta`. An unknown key is always an error.
"""

from __future__ import annotations

import difflib
import math
import typing
from collections.abc import Iterator, Sequence
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, TypeAlias

import msgspec

from coreto.texts.catalogue import _
from coreto.texts.marker import N_
from coreto.texts.toml_text import Key
from coreto.texts.user_text import excerpt

Difference = tuple[Key, str]
"""A key, and what is wrong with it."""
Hint: TypeAlias = Any
"""A type annotation."""

WORDS: dict[type, str] = {
    str: N_("text in quotes"),
    int: N_("a whole number"),
    float: N_("a number"),
    bool: N_("`true` or `false`"),
    dict: N_("a table"),
    list: N_("a list in square brackets"),
}
NUMBER_MAX = 2**63
"""TOML's own limit for whole numbers, which `tomllib` does not enforce."""


def differences(value: object, wanted: Hint, key: Key = ()) -> Iterator[Difference]:
    origin: Hint = typing.get_origin(wanted)
    arguments = typing.get_args(wanted)
    if wanted is Any:
        return
    if origin is Annotated:
        yield from list(differences(value, arguments[0], key)) or _bounds(value, arguments[1:], key)
    elif origin in (UnionType, typing.Union):
        yield from _one_of(value, [one for one in arguments if one is not NoneType], key)
    elif origin is Literal:
        if not any(value == one and type(value) is type(one) for one in arguments):
            words = ", ".join(map(str, arguments))
            yield key, _("choose one of these, not {value}: {words}", value=_shown(value), words=words)
    elif not _is_a(value, _kind(wanted)):
        yield key, _wrong(value, [wanted])
    elif isinstance(value, dict):
        yield from _table(value, wanted, key)
    elif isinstance(value, list):
        yield from _items(value, wanted, key)
    elif isinstance(value, int | float) and not abs(value) < NUMBER_MAX:
        yield key, _("the number {value} cannot be used", value=_shown(value))


def near(word: str, words: Sequence[str]) -> str:
    """Return a hint for an unknown word: the most similar valid word, or all valid words if none is similar."""
    if close := closest(word, words):
        return _("did you mean {word}?", word=close)
    return _("choose from {words}", words=", ".join(words))


def closest(word: str, words: Sequence[str]) -> str:
    """Return the most similar of `words`, in any case of letters, or an empty string if none is similar."""
    by_letters = {one.casefold(): one for one in words}
    close = difflib.get_close_matches(excerpt(word).casefold(), by_letters, 1)
    return by_letters[close[0]] if close else ""


def _table(value: dict[str, object], wanted: Hint, key: Key) -> Iterator[Difference]:
    if not isinstance(wanted, type) or not issubclass(wanted, msgspec.Struct):
        names, parts = typing.get_args(wanted) or (str, Any)
        for name, part in value.items():
            yield from differences(name, names, (*key, name))
            yield from differences(part, parts, (*key, name))
        return
    fields = {field.encode_name: field for field in msgspec.structs.fields(wanted)}
    meant = set()
    for name, part in value.items():
        if name in fields:
            yield from differences(part, fields[name].type, (*key, name))
        else:
            meant.add(closest(name, list(fields)))
            yield (*key, name), _("there is no such key: {near}", near=near(name, list(fields)))
    for name, field in fields.items():
        if field.required and name not in value and name not in meant:
            yield (*key, name), _("this key is missing")


def _items(value: list[object], wanted: Hint, key: Key) -> Iterator[Difference]:
    kinds = typing.get_args(wanted) or (Any, ...)
    origin: Hint = typing.get_origin(wanted)
    is_fixed = origin is tuple and kinds[-1] is not ...
    if is_fixed and len(value) != len(kinds):
        yield key, _("write a list of {count} items", count=len(kinds))
        return
    for number, part in enumerate(value):
        yield from differences(part, kinds[number if is_fixed else 0], (*key, number))


def _one_of(value: object, choices: Sequence[Hint], key: Key) -> Iterator[Difference]:
    found = [list(differences(value, one, key)) for one in choices if _is_a(value, _kind(one))]
    yield from min(found, key=len) if found else [(key, _wrong(value, choices))]


def _bounds(value: object, notes: Sequence[object], key: Key) -> Iterator[Difference]:
    for meta in (note for note in notes if isinstance(note, msgspec.Meta)):
        if isinstance(value, int | float):
            if meta.ge is not None and value < meta.ge:
                yield key, _("write {limit} or more, not {value}", limit=meta.ge, value=_shown(value))
            if meta.le is not None and value > meta.le:
                yield key, _("write {limit} or less, not {value}", limit=meta.le, value=_shown(value))
        elif isinstance(value, str | list | dict):
            if len(value) < (meta.min_length or 0):
                yield key, _("this is too short: the least length is {limit}", limit=meta.min_length)
            if len(value) > (math.inf if meta.max_length is None else meta.max_length):
                yield key, _("this is too long: the greatest length is {limit}", limit=meta.max_length)


def _kind(wanted: Hint) -> type:
    """Return the type that `tomllib` gives to a value of the type `wanted`."""
    origin: Hint = typing.get_origin(wanted) or wanted
    if origin is Annotated:
        return _kind(typing.get_args(wanted)[0])
    if origin is Literal:
        return type(typing.get_args(wanted)[0])
    if origin in (tuple, list, set, frozenset):
        return list
    return next((kind for kind in WORDS if kind is origin), dict)


def _is_a(value: object, kind: type) -> bool:
    return type(value) is kind or (kind is float and type(value) is int)


def _wrong(value: object, choices: Sequence[Hint]) -> str:
    wanted = _(", or ").join(dict.fromkeys(_(WORDS[_kind(one)]) for one in choices))
    return _("write {wanted} here, not {value}", wanted=wanted, value=_shown(value))


def _shown(value: object) -> str:
    if isinstance(value, dict | list):
        return _(WORDS[type(value)])
    if isinstance(value, bool):
        return str(value).lower()
    return f'"{excerpt(value)}"' if isinstance(value, str) else excerpt(str(value))
