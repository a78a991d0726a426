"""A diagram shows only what changed in a large value."""

from copy import deepcopy
from random import Random
from types import SimpleNamespace

import pytest

from coreto.exercises.explaining.differences import edits, outline
from coreto.exercises.variables import describe
from tests.support.repetitions import repetitions

LOG = list(range(100))


@pytest.mark.parametrize(
    ("old", "new", "statement"),
    [
        ([1], [1, 2], "x = [1, 2]"),
        (LOG, [*LOG, 7], "x += [7]"),
        (LOG, LOG[1:], "del x[0:1]"),
        (LOG, [*LOG[:90], 7], "x[90:] = [7]"),
        (set(LOG), {*LOG, 200}, "x |= {200}"),
        ({"a": LOG[:30], "b": 1}, {"a": LOG[:31], "b": 1}, 'x["a"] += [30]'),
        (SimpleNamespace(log=LOG, term=1), SimpleNamespace(log=LOG, term=2), "x.term = 2"),
    ],
)
def test_small_state_change_is_shown_as_one_short_python_statement(old, new, statement):
    assert edits("x", describe(old), describe(new)) == [statement]


def random_value(random, depth):
    atoms = [1, 20, None, "a, b", 'say "]": {', "it's", "\\", "=", b"'\", "]
    if not depth:
        return random.choice(atoms)
    keys = random.sample(atoms, random.randrange(7))
    items = [random_value(random, depth - 1) for _key in keys]
    return random.choice((items, set(keys), dict(zip(keys, items, strict=True))))


def mutated(random, value):
    if random.random() < 0.1:
        return random_value(random, 1)
    if isinstance(value, dict):
        return {key: mutated(random, item) for key, item in value.items() if random.random() < 0.9}
    if isinstance(value, list):
        return [mutated(random, item) for item in value for _copy in range(random.choice((0, *[1] * 9, 2)))]
    return value ^ {random_value(random, 0)} if isinstance(value, set) else value


def test_executing_a_state_diff_on_the_old_value_produces_the_new_value():
    for random in map(Random, range(repetitions(300))):
        old = random_value(random, 2)
        new, names = mutated(random, old), {"x": deepcopy(old)}
        exec("\n".join(edits("x", describe(old), describe(new))), names)
        assert names["x"] == new


def test_abbreviating_a_long_message_shortens_its_list_and_keeps_the_later_fields():
    assert outline(describe({"log": LOG[:40], "commit": 3}), 60) == '{"log": [… 39 +, 39], "commit": 3}'
