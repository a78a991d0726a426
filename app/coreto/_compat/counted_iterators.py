"""`exercises.counted_iterators` from 0.6.0: iterators that count their items, for `loop_guard`."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Sequence
from types import ModuleType
from typing import Any

LONG_ITERTOOLS = (
    "count",
    "cycle",
    "repeat",
    "product",
    "permutations",
    "combinations",
    "combinations_with_replacement",
)
"""The iterators that can yield far more items than they are given."""
PLAIN_RANGE_MAX = 100_000
"""A range of up to this many numbers is not counted."""

CountItem = Callable[[], object]
"""Is called for each item, and raises if there have been too many."""


def counted_builtins(count_item: CountItem) -> dict[str, Callable[..., object]]:
    """Return replacements for builtins, by their names. With them, `import itertools` gives counted iterators too."""
    counted_itertools = ModuleType("itertools")
    vars(counted_itertools).update(vars(itertools))
    for name in LONG_ITERTOOLS:
        setattr(counted_itertools, name, _counted_class(getattr(itertools, name), count_item))
    counted_map = _counted_class(map, count_item)

    def import_module(name: str, *arguments: Any, **options: Any) -> ModuleType:  # noqa: ANN401 -- as `__import__`
        return counted_itertools if name == "itertools" else __import__(name, *arguments, **options)

    def counted_iter(*arguments: Any) -> object:  # noqa: ANN401 -- as `iter`
        iterator = iter(*arguments)
        has_sentinel = len(arguments) > 1  # as in `iter(int, 1)`
        return counted_map(lambda item: item, iterator) if has_sentinel else iterator

    return {
        "__import__": import_module,
        "iter": counted_iter,
        # These two are endless in `log.extend(map(str, log))`.
        "map": counted_map,
        "filter": _counted_class(filter, count_item),
    }


def counted_if_long_range(value: object, count_item: CountItem) -> object:
    """Return a long range as a sequence that counts its items, and any other value as it is."""
    if isinstance(value, range) and value[PLAIN_RANGE_MAX:]:  # `len` fails on a very long range
        return LongRange(value, count_item)
    return value


class LongRange(Sequence[int]):
    """A range that counts its iterations. `in` and `random.choice` are as fast as on a plain range."""

    __slots__ = ("_count_item", "_numbers")

    def __init__(self, numbers: range, count_item: CountItem) -> None:
        self._numbers = numbers
        self._count_item = count_item

    def __iter__(self) -> Iterator[int]:
        for number in self._numbers:
            self._count_item()
            yield number

    def __reversed__(self) -> Iterator[int]:
        return iter(LongRange(self._numbers[::-1], self._count_item))

    def __getitem__(self, index: Any) -> Any:  # noqa: ANN401 -- a number for a number, and a range for a slice
        return counted_if_long_range(self._numbers[index], self._count_item)

    def __len__(self) -> int:
        return len(self._numbers)

    def __contains__(self, value: object) -> bool:
        if isinstance(value, int):
            return value in self._numbers
        return super().__contains__(value)  # Python compares any other value with each number


def _counted_class(iterator_class: Any, count_item: CountItem) -> type:  # noqa: ANN401 -- any class of iterators
    """Return a subclass with the same name and module, so that her variables are shown as she wrote them."""

    def next_item(iterator: object) -> object:
        count_item()
        return iterator_class.__next__(iterator)

    members = {"__next__": next_item, "__module__": iterator_class.__module__}
    return type(iterator_class.__name__, (iterator_class,), members)
