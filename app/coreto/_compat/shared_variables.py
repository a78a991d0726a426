"""`exercises.variables.shared_variables` from 0.6.0. Coreto itself uses `student_code.shared_state`."""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum
from types import FunctionType, ModuleType


def shared_variables(module: ModuleType) -> Iterator[tuple[str, object]]:
    """Yield the names and values that live outside the nodes: globals, class attributes and default arguments."""
    yield from _variables_in(module, module.__name__)
    for value in list(vars(module).values()):
        if isinstance(value, type) and value.__module__ == module.__name__ and not issubclass(value, Enum):
            yield from _variables_in(value, module.__name__)


def _variables_in(owner: ModuleType | type, module_name: str) -> Iterator[tuple[str, object]]:
    for name, value in vars(owner).items():
        if isinstance(value, FunctionType) and value.__module__ == module_name and value.__defaults__:
            parameters = value.__code__.co_varnames[: value.__code__.co_argcount]
            yield from zip(reversed(parameters), reversed(value.__defaults__), strict=False)
        elif not (name.startswith("__") or callable(value) or isinstance(value, ModuleType)):
            yield name, value
