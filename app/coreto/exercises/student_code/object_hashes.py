"""Gives the objects of the solution's classes a hash that doesn't depend on their memory address.

Addresses differ between runs, and with them the order of `list(objects)`, the result of `objects.pop()` and the winner
of a tie in `min(objects, key=…)`. Here an object's hash depends only on how many others its node has hashed before it.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import cast

from coreto.exercises.node import Node
from coreto.exercises.student_code.monitor import Monitor

_Hashes = dict[int, tuple[int, object]]
"""The hash of each object, by its `id`. The entry keeps the object alive, so that no other can take its address."""


class ObjectHashes:
    """The hashes of one loaded solution's objects."""

    def __init__(self, monitor: Monitor, is_loading: Callable[[], bool]) -> None:
        self._monitor = monitor
        self._is_loading = is_loading
        self._of_constants: _Hashes = {}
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
        hashes = self._of_constants
        if id(value) not in hashes and not self._is_loading():
            hashes = cast(_Hashes, self._monitor.caches.setdefault(self, {}))
        if id(value) not in hashes:
            # Consecutive hashes would make every set look like a queue, and hide code that relies on that.
            hashes[id(value)] = hash((len(hashes), hashes is self._of_constants)), value
        return hashes[id(value)][0]
