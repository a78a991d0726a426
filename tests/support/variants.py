"""Leaves the dear cases of a parametrized test to the nightly run, while CI keeps the others."""

import pytest

from tests.support.repetitions import REPEAT


def marked(cases, mark, *, only=None, but=None):
    """Return the cases as parameters. `mark` is on `only` the named ones, or on all `but` the named ones.

    The name of a plain tuple is its first value, and that of any other case is `str(case)`.
    """
    named, is_marked = (set(only), True) if but is None else (set(but), False)
    rows = [case if type(case) is tuple else (case,) for case in cases]
    unknown = named - {str(row[0]) for row in rows}
    assert not unknown, f"no case has these names: {unknown}"
    return [pytest.param(*row, marks=mark if (str(row[0]) in named) == is_marked else ()) for row in rows]


def nightly_unless_repeated(reason):
    """The marker `nightly`, for a test that uses `repetitions`: the release repeats only tests without that marker."""
    return pytest.mark.nightly(reason) if REPEAT == 1 else pytest.mark.skipif(False, reason=reason)
