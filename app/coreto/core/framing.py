"""Groups many small items into frames of limited size."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TypeVar

T = TypeVar("T")

ITEMS_PER_FRAME = 256
BYTES_PER_FRAME = 1024 * 1024
"""Maximum bytes in a frame with several items."""


def in_frames(items: Sequence[T], size: Callable[[T], int]) -> Iterator[list[T]]:
    """Yield `items` in order, in groups that each fit into one frame; `size` returns the size of an item in bytes."""
    part: list[T] = []
    filled = 0
    for item in items:
        filled += size(item)
        if part and (len(part) >= ITEMS_PER_FRAME or filled > BYTES_PER_FRAME):
            yield part
            part, filled = [], size(item)
        part.append(item)
    if part:
        yield part
