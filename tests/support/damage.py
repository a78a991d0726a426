"""Hypothesis strategies that damage a valid input in a few places."""

import copy
import math

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

NUMBERS = [0, -1, 1.5, 2**31, 2**63, 1.7e18, 1e308, -1e308, math.nan, math.inf]
TEXTS = ["", " ", "x", "²", "{x}", "a\nb", "\0", "\x1b[2J<b>", "9" * 5000]
SHAPES = [None, True, [], {}, ["x"], [None], [{}], [[1]], {"a": 1}]
ONLY_IN_JSON = [2**64, 10**400]
ONLY_IN_MESSAGEPACK = [b"\xff", {b"key": 1}, {1: 2}]
_REMOVED = object()


def _paths(node, path=()):
    children = node.items() if isinstance(node, dict) else enumerate(node) if isinstance(node, list) else ()
    for key, child in children:
        yield (*path, key)
        yield from _paths(child, (*path, key))


@st.composite
def damaged(draw, tree, extra_values=(), keep=()):
    """A copy of `tree` with up to three values removed or replaced. Values under the keys in `keep` stay."""
    tree = copy.deepcopy(tree)
    for _change in range(draw(st.integers(1, 3))):
        paths = [path for path in _paths(tree) if path[-1] not in keep]
        if not paths:
            break
        *parents, key = draw(st.sampled_from(paths))
        node = tree
        for parent in parents:
            node = node[parent]
        alike = TEXTS if isinstance(node[key], str) else NUMBERS if isinstance(node[key], int | float) else SHAPES
        value = draw(st.sampled_from(alike) | st.sampled_from([*NUMBERS, *TEXTS, *SHAPES, *extra_values, _REMOVED]))
        if value is _REMOVED:
            del node[key]
        else:
            node[key] = copy.deepcopy(value)
    return tree


SEARCHES = pytest.mark.parametrize(
    "is_fresh", [False, pytest.param(True, marks=pytest.mark.nightly("fresh seeds, and more of them"))]
)
"""Runs a search in CI with fixed seeds, and at night with new ones."""


def search(attempt, examples, *, is_fresh):
    """Call `attempt(draw)` with generated inputs. A failure prints the smallest one."""

    @settings(
        max_examples=examples * (15 if is_fresh else 1),
        derandomize=not is_fresh,
        database=None,
        print_blob=True,
        suppress_health_check=list(HealthCheck),
    )
    @given(st.data())
    def run(data):
        attempt(data.draw)

    run()
