"""Gives the objects of the solution's classes a hash that doesn't depend on their memory address.

Addresses differ between runs, and with them the order of `list(objects)`, the result of `objects.pop()` and the winner
of a tie in `min(objects, key=…)`. Here an object's hash depends only on how many others its node has hashed before it.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable
from typing import cast

from coreto.exercises.node import Node
from coreto.exercises.student_code.monitor import Monitor


class _Hashes:
    """The hashes that one node, or the modules' top level, has handed out."""

    def __init__(self, *, is_constant: bool) -> None:
        self._is_constant = is_constant
        self._count = 0
        self._by_id: dict[int, tuple[int, Callable[[], object]]] = {}
        """Each hash with a reference to its object, because a later object may get the same address."""

    def find(self, value: object) -> int | None:
        entry = self._by_id.get(id(value))
        return entry[0] if entry and entry[1]() is value else None

    def add(self, value: object) -> int:
        # Consecutive hashes would make every set look like a queue, and hide code that relies on that.
        number = hash((self._count, self._is_constant))
        self._count += 1
        # A strong reference counts against the solution's memory limit, but `__slots__` may allow no other.
        self._by_id[id(value)] = number, weakref.ref(value) if type(value).__weakrefoffset__ else lambda: value
        return number


class ObjectHashes:
    """The hashes of one loaded solution's objects."""

    def __init__(self, monitor: Monitor, is_loading: Callable[[], bool]) -> None:
        self._monitor = monitor
        self._is_loading = is_loading
        self._of_constants = _Hashes(is_constant=True)
        """For the objects that a module's top level has hashed. They outlive every run."""
        self._method: object = lambda value: self._hash(value)  # noqa: PLW0108 -- a bound method would not get `value`

    def install(self, defined: object) -> object:
        """Decorate a class. This runs after its own decorators, because `dataclass` keeps any hash that it finds."""
        if isinstance(defined, type) and not issubclass(defined, type | Node):
            # The hash that we gave to a mixin must not hide that of a later base, such as `tuple`.
            methods = [vars(base).get("__hash__", self._method) for base in defined.__mro__]
            pythons_choice = next(method for method in methods if method is not self._method)
            if pythons_choice is object.__hash__:
                type.__setattr__(defined, "__hash__", self._method)
            elif defined.__hash__ is self._method:
                type.__setattr__(defined, "__hash__", pythons_choice)
        return defined

    def _hash(self, value: object) -> int:
        if (number := self._of_constants.find(value)) is not None:
            return number
        if self._is_loading():
            return self._of_constants.add(value)
        if self not in self._monitor.caches:
            self._monitor.caches[self] = _Hashes(is_constant=False)
        hashes = cast(_Hashes, self._monitor.caches[self])
        number = hashes.find(value)
        return hashes.add(value) if number is None else number
