"""Detects that a learner's nodes share memory, for example through a global list or a class attribute.

All nodes run in one process, so they could agree through such a variable, which real nodes cannot. After her file has
loaded, a `Snapshot` notes the contents of every object that her module can reach: through globals, classes, default
arguments, closures, slots and containers. The nodes themselves are created later, so they are not in it. If anything in
the snapshot differs after a run, a node has changed shared memory.
"""

from __future__ import annotations

import gc
import itertools
import operator
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from random import Random
from types import CellType, FunctionType, GeneratorType, MemberDescriptorType, ModuleType
from typing import Any

from coreto.exercises.node import Node

_ATOMS = (type(None), bool, int, float, complex, str, bytes, range)
"""Immutable types that contain no other objects."""
_TRANSPARENT_MODULES = ("builtins", "collections", "itertools", "types", "_collections")
"""The snapshot looks inside objects of her own classes, and of classes from these modules. Other objects, such as a
logger, change their internal caches although her code shares nothing."""
_UNSET = object()

Part = tuple[str | None, object]
"""An object inside another, and its name in her code if it has one of its own."""


class Snapshot:
    """The state of everything that lives outside the nodes."""

    def __init__(self, module: ModuleType) -> None:
        self._module = module
        self._records: list[tuple[str, Callable[[], list[object]], list[object]]] = []
        """For each object: the name of the variable through which it was reached, a function that reads its contents,
        and its contents at the start."""
        self._namespaces: list[tuple[Mapping[str, object], dict[str, object]]] = []
        """For her module, her classes and `Node`: the live attributes, and a copy of them from the start."""
        waiting: deque[tuple[str, object]] = deque([("", module), ("", Node)])
        seen: dict[int, object] = {}
        while waiting:
            name, value = waiting.popleft()
            if id(value) not in seen and type(value) not in _ATOMS:
                seen[id(value)] = value
                waiting += ((own_name or name, part) for own_name, part in self._note(name, value))

    def changed_name(self) -> str | None:
        """Return the name of a variable that has changed since the start, or whose contents have."""
        for namespace, at_start in self._namespaces:
            if not _are_same(list(namespace.values()), list(at_start.values())):
                for name in {**at_start, **namespace}:
                    values = [namespace.get(name, _UNSET)], [at_start.get(name, _UNSET)]
                    if not _is_internal(name) and not _are_same(*values):
                        return name
        return next((name for name, read, at_start in self._records if not _are_same(read(), at_start)), None)

    def _note(self, name: str, value: Any) -> Iterator[Part]:  # noqa: ANN401 -- any object of hers
        """Record an object's contents, and yield them."""
        if value is self._module or value is Node or (isinstance(value, type) and self._is_hers(value)):
            self._namespaces.append((vars(value), dict(vars(value))))
            if value is not Node:
                # Skip entries such as `__builtins__`, but follow methods such as `__init__`.
                yield from (item for item in vars(value).items() if not _is_internal(item[0]) or callable(item[1]))
        elif isinstance(value, FunctionType):
            yield from self._parts_of_function(value)
        elif not isinstance(value, type | ModuleType) and self._is_transparent(type(value)):
            contents = _contents_of(value)
            self._records.append((name, partial(_contents_of, value), contents))
            yield from ((None, part) for part in (type(value), *contents))

    def _parts_of_function(self, function: FunctionType) -> Iterator[Part]:
        if function.__globals__ is not vars(self._module):
            if hasattr(function, "__wrapped__"):  # as a cached function of hers has
                yield None, vars(function)
            return
        code = function.__code__
        yield None, vars(function)
        yield from zip(
            # Default values belong to the last parameters, so both are paired from the end.
            reversed(code.co_varnames[: code.co_argcount]),
            reversed(function.__defaults__ or ()),
            strict=False,
        )
        yield from (function.__kwdefaults__ or {}).items()
        yield from zip(code.co_freevars, function.__closure__ or (), strict=True)

    def _is_hers(self, kind: type) -> bool:
        return kind.__module__ == self._module.__name__

    def _is_transparent(self, kind: type) -> bool:
        return self._is_hers(kind) or kind.__module__ in _TRANSPARENT_MODULES or kind in (partial, Random)


def _contents_of(value: Any) -> list[object]:  # noqa: ANN401 -- any object of hers
    """Return what an object holds directly. No method of hers is called."""
    kind = type(value)
    contents: list[object] = []
    if isinstance(value, dict):
        contents += [*dict.keys(value), *dict.values(value)]
    for container in (list, tuple, deque, set, frozenset, bytearray):
        if isinstance(value, container):
            contents += container.__iter__(value)  # type: ignore[arg-type]
    if isinstance(value, Random):
        contents.append(hash(Random.getstate(value)[1]))
    elif isinstance(value, itertools.count):
        contents.append(itertools.count.__repr__(value))
    elif isinstance(value, GeneratorType):
        frame = value.gi_frame
        return [frame.f_lasti, *frame.f_locals.values()] if frame else []
    elif kind.__module__ in ("builtins", "itertools", "functools") and not isinstance(value, dict | list | tuple | set):
        # An iterator, a bound method, a property, a cell of a closure, or the like.
        is_iterator = not isinstance(value, CellType) and hasattr(kind, "__length_hint__")
        return [*contents, *gc.get_referents(value), operator.length_hint(value) if is_iterator else 0]
    return contents + list(_attributes_of(value))


def _attributes_of(value: object) -> Iterator[object]:
    with suppress(AttributeError):
        attributes = object.__getattribute__(value, "__dict__")
        yield from (part for item in attributes.items() if not _is_internal(item[0]) for part in item)
    for kind in type(value).__mro__:
        if "__slots__" in vars(kind):
            for slot in vars(kind).values():
                if isinstance(slot, MemberDescriptorType):
                    with suppress(AttributeError):
                        yield slot.__get__(value)


def _is_internal(name: str) -> bool:
    """Whether a name is like `__this__` or `_this_`. Python and `enum` keep their own caches under such names."""
    return len(name) > 2 and name.startswith("_") and name.endswith("_")


def _are_same(values: list[object], others: list[object]) -> bool:
    if len(values) != len(others):
        return False
    return all(map(operator.is_, values, others)) or all(map(_is_same, values, others))


def _is_same(value: object, other: object) -> bool:
    return value is other or (type(value) in _ATOMS and type(value) is type(other) and value == other)
