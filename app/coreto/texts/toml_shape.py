"""Checks the values of a TOML file against a type, and reports the key of each error.

`msgspec.convert` would stop at the first error, and describe it in English for programmers. This module finds all of
them, in the reader's language, and suggests the right key for a misspelt one. `toml_file` calls it before converting.

It understands `msgspec.Struct`, `str`, `int`, `float`, `bool`, `Any`, `Literal`, `dict`, `list`, `tuple`, unions, and
`Annotated` with `ge`, `le`, `min_length` and `max_length` of `msgspec.Meta`. An unknown key is always an error.
"""

import difflib
import typing
from collections.abc import Iterator, Sequence
from functools import cache, reduce
from types import NoneType, UnionType
from typing import Annotated, Any, Literal

import msgspec

from coreto.texts.catalogue import _
from coreto.texts.marker import N_
from coreto.texts.toml_text import Key
from coreto.texts.user_text import excerpt

Difference = tuple[Key, str]
"""A key, and what is wrong with it."""
type TypeHint = Any
"""A type annotation."""

TYPE_DESCRIPTIONS: dict[type, str] = {
    str: N_("text in quotes"),
    int: N_("a whole number"),
    float: N_("a number"),
    bool: N_("`true` or `false`"),
    dict: N_("a table"),
    list: N_("a list in square brackets"),
}
NUMBER_MAX = 2**63
"""TOML's own limit for whole numbers, which `tomllib` does not enforce."""


def differences(value: object, expected_type: TypeHint, key: Key = ()) -> Iterator[Difference]:
    """Yield each way in which `value` does not fit the type. `key` is the path of `value` in the file."""
    origin: TypeHint = typing.get_origin(expected_type)
    arguments = typing.get_args(expected_type)
    if expected_type is Any:
        return
    if origin is Annotated:
        base_type, *annotations = arguments
        type_differences = list(differences(value, base_type, key))
        yield from type_differences or _bound_differences(value, annotations, key)
    elif origin in (UnionType, typing.Union):
        yield from _union_differences(value, [choice for choice in arguments if choice is not NoneType], key)
    elif origin is Literal:
        if not any(value == choice and type(value) is type(choice) for choice in arguments):
            choices = ", ".join(map(str, arguments))
            yield key, _("choose one of these, not {value}: {words}", value=_describe_value(value), words=choices)
    elif not _is_a(value, _toml_type(expected_type)):
        yield key, _wrong_type_sentence(value, [expected_type])
    elif isinstance(value, dict):
        yield from _table_differences(value, expected_type, key)
    elif isinstance(value, list):
        yield from _item_differences(value, expected_type, key)
    elif isinstance(value, int | float) and not abs(value) < NUMBER_MAX:
        yield key, _("the number {value} cannot be used", value=_describe_value(value))


def with_exact_choices(value: object, expected_type: TypeHint) -> object:
    """Return `value` with each word that a `Literal` offers in that `Literal`'s case: "WRONG" becomes "wrong"."""
    origin: TypeHint = typing.get_origin(expected_type)
    arguments = typing.get_args(expected_type)
    if origin is Literal and isinstance(value, str):
        return next((choice for choice in arguments if str(choice).casefold() == value.casefold()), value)
    if origin in (Annotated, UnionType, typing.Union):
        return reduce(with_exact_choices, arguments, value)
    if origin is dict and isinstance(value, dict):
        return {name: with_exact_choices(part, arguments[1]) for name, part in value.items()}
    if origin is not None and isinstance(value, list):
        return [with_exact_choices(part, arguments[0]) for part in value]
    if _is_struct(expected_type) and isinstance(value, dict):
        types = {name: field.type for name, field in _fields_of(expected_type).items()}
        return {name: with_exact_choices(part, types.get(name)) for name, part in value.items()}
    return value


def suggestion_for(word: str, valid_words: Sequence[str]) -> str:
    """Return a hint for an unknown word: the most similar valid word, or all valid words if none is similar."""
    if similar_word := closest(word, valid_words):
        return _("did you mean {word}?", word=similar_word)
    return _("choose from {words}", words=", ".join(valid_words))


def closest(word: str, valid_words: Sequence[str]) -> str:
    """Return the most similar of `valid_words`, in any case of letters, or an empty string if none is similar."""
    by_casefold = {choice.casefold(): choice for choice in valid_words}
    matches = difflib.get_close_matches(excerpt(word).casefold(), by_casefold, 1)
    return by_casefold[matches[0]] if matches else ""


@cache  # msgspec evaluates the annotations at each call, and a file has many tables of one type
def _fields_of(struct_type: TypeHint) -> dict[str, msgspec.structs.FieldInfo]:
    return {field.encode_name: field for field in msgspec.structs.fields(struct_type)}


def _table_differences(value: dict[str, object], expected_type: TypeHint, key: Key) -> Iterator[Difference]:
    if not _is_struct(expected_type):
        key_type, value_type = typing.get_args(expected_type) or (str, Any)
        for name, part in value.items():
            yield from differences(name, key_type, (*key, name))
            yield from differences(part, value_type, (*key, name))
        return
    fields = _fields_of(expected_type)
    misspelt_keys = set()
    for name, part in value.items():
        if name in fields:
            yield from differences(part, fields[name].type, (*key, name))
        else:
            misspelt_keys.add(closest(name, list(fields)))
            yield (*key, name), _("there is no such key: {near}", near=suggestion_for(name, list(fields)))
    for name, field in fields.items():
        # A required key that was only misspelt has its error already.
        if field.required and name not in value and name not in misspelt_keys:
            yield (*key, name), _("this key is missing")


def _item_differences(value: list[object], expected_type: TypeHint, key: Key) -> Iterator[Difference]:
    item_types = typing.get_args(expected_type) or (Any, ...)
    origin: TypeHint = typing.get_origin(expected_type)
    is_fixed = origin is tuple and item_types[-1] is not ...
    if is_fixed and len(value) != len(item_types):
        yield key, _("write a list of {count} items", count=len(item_types))
        return
    for number, part in enumerate(value):
        yield from differences(part, item_types[number if is_fixed else 0], (*key, number))


def _union_differences(value: object, choices: Sequence[TypeHint], key: Key) -> Iterator[Difference]:
    """Yield the errors for the choice that fits best: of those with the value's TOML type, the one with the fewest."""
    differences_by_choice = [
        list(differences(value, choice, key)) for choice in choices if _is_a(value, _toml_type(choice))
    ]
    if differences_by_choice:
        yield from min(differences_by_choice, key=len)
    else:
        yield key, _wrong_type_sentence(value, choices)


def _bound_differences(value: object, annotations: Sequence[object], key: Key) -> Iterator[Difference]:
    for meta in (annotation for annotation in annotations if isinstance(annotation, msgspec.Meta)):
        if isinstance(value, int | float):
            if meta.ge is not None and value < meta.ge:
                yield key, _("must be {limit} or more, not {value}", limit=meta.ge, value=_describe_value(value))
            if meta.le is not None and value > meta.le:
                yield key, _("must be {limit} or less, not {value}", limit=meta.le, value=_describe_value(value))
        elif isinstance(value, str | list | dict):
            if len(value) < (meta.min_length or 0):
                yield key, _("too short: the minimum length is {limit}", limit=meta.min_length)
            if meta.max_length is not None and len(value) > meta.max_length:
                yield key, _("too long: the maximum length is {limit}", limit=meta.max_length)


def _toml_type(expected_type: TypeHint) -> type:
    """Return the type that `tomllib` gives to a value of the type `expected_type`."""
    origin: TypeHint = typing.get_origin(expected_type) or expected_type
    if origin is Annotated:
        return _toml_type(typing.get_args(expected_type)[0])
    if origin is Literal:
        return type(typing.get_args(expected_type)[0])
    if origin in (tuple, list, set, frozenset):
        return list
    return next((kind for kind in TYPE_DESCRIPTIONS if kind is origin), dict)


def _is_struct(expected_type: TypeHint) -> bool:
    return isinstance(expected_type, type) and issubclass(expected_type, msgspec.Struct)


def _is_a(value: object, kind: type) -> bool:
    return type(value) is kind or (kind is float and type(value) is int)


def _wrong_type_sentence(value: object, choices: Sequence[TypeHint]) -> str:
    expected_types = _(", or ").join(dict.fromkeys(_(TYPE_DESCRIPTIONS[_toml_type(choice)]) for choice in choices))
    return _("write {wanted} here, not {value}", wanted=expected_types, value=_describe_value(value))


def _describe_value(value: object) -> str:
    if isinstance(value, dict | list):
        return _(TYPE_DESCRIPTIONS[type(value)])
    if isinstance(value, bool):
        return str(value).lower()
    return f'"{excerpt(value)}"' if isinstance(value, str) else excerpt(str(value))
