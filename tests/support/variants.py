"""Leaves the slow cases of a parametrized test to the nightly run, while CI keeps the others."""

import pytest

from tests.support.repetitions import REPEAT, repetitions


def marked(cases, mark, *, only=None, but=None, name=str):
    """Return the cases as parameters. `mark` is on `only` the named ones, or on all `but` the named ones.

    A plain tuple is the values of several parameters. A case is named by `name` of its first value.
    """
    named, is_marked = (set(only), True) if but is None else (set(but), False)
    rows = [case if type(case) is tuple else (case,) for case in cases]
    unknown = named - {name(row[0]) for row in rows}
    assert not unknown, f"no case has these names: {unknown}"
    return [pytest.param(*row, marks=mark if (name(row[0]) in named) == is_marked else ()) for row in rows]


def nightly_unless_repeated(reason):
    """The marker `nightly`, for a test that uses `repetitions`: the release repeats only tests without that marker."""
    return pytest.mark.nightly(reason) if REPEAT == 1 else pytest.mark.skipif(False, reason=reason)


def split_seeds(in_ci, count):
    """Return `repetitions(count)` seeds as two parameters: the range that CI runs, and the rest."""
    further = nightly_unless_repeated(f"further seeds; CI runs the first {in_ci}")
    return [
        pytest.param(range(in_ci), id="first seeds"),
        pytest.param(range(in_ci, repetitions(count)), id="further seeds", marks=further),
    ]
