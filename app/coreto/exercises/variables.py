"""Writes the variables of a learner's node as text, for the diagram of a failed run."""

from __future__ import annotations

import json
from collections import deque
from enum import Enum
from itertools import islice

from coreto.exercises.node import Node

DEPTH_MAX = 5
"""Deeper values are left out; an object may contain itself."""
ITEMS_MAX = 50
"""Maximum items that are shown of one collection."""


def variables_of(node: Node) -> dict[str, str]:
    """Return the variables that the learner's code has created in a node."""
    return {name: describe(value) for name, value in vars(node).items() if name not in Node.__annotations__}


def describe(value: object, depth: int = 0) -> str:
    """Return a value much as Python writes it, but the same in every run, and without calling the learner's code."""
    if isinstance(value, Enum):
        return str(value.name)
    if isinstance(value, float):
        return repr(round(value, 3) + 0.0)  # adding turns -0.0 into 0.0
    if isinstance(value, str):
        return json.dumps(value, ensure_ascii=False)
    if isinstance(value, dict | list | tuple | deque | set | frozenset):
        return _describe_collection(value, depth) if depth < DEPTH_MAX else "…"
    if isinstance(value, int) and value.bit_length() > 1000:  # `repr` raises ValueError for a very long number
        return "…"
    if type(value).__module__ in ("builtins", "itertools") and not callable(value):
        return repr(value).partition(" at 0x")[0]
    if isinstance(value, Node) or callable(value) or depth >= DEPTH_MAX:
        return f"<{type(value).__name__}>"
    fields = [f"{name}={describe(field, depth + 1)}" for name, field in getattr(value, "__dict__", {}).items()]
    return f"{type(value).__name__}({', '.join(fields)})"


def _describe_collection(
    items: dict[object, object] | list[object] | tuple[object, ...] | deque[object] | set[object] | frozenset[object],
    depth: int,
) -> str:
    rest = [f"… {len(items) - ITEMS_MAX} +"] if len(items) > ITEMS_MAX else []
    if isinstance(items, dict):
        pairs = islice(items.items(), ITEMS_MAX)
        texts = [f"{describe(key, depth + 1)}: {describe(item, depth + 1)}" for key, item in pairs]
        return "{" + ", ".join(texts + rest) + "}"
    texts = [describe(item, depth + 1) for item in islice(items, ITEMS_MAX)]
    if isinstance(items, set | frozenset):
        texts.sort(key=lambda text: (len(text) if text.isdigit() else 0, text))  # node 2 before node 10
        return "{" + ", ".join(texts + rest) + "}" if items else "set()"
    opening, closing = "()" if isinstance(items, tuple) else "[]"
    return opening + ", ".join(texts + rest) + closing
