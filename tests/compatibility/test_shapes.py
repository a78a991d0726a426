"""One number of a format stands for one shape."""

import pytest

from tests.compatibility.shapes import SHAPES, record_of, shape_of


@pytest.mark.parametrize("name", SHAPES)
def test_stored_data_schema_does_not_change_without_a_new_format_number(name):
    advice = "raise the number, keep the older shape readable, then run `python -m tests.compatibility.shapes`"
    assert record_of(name).exists(), advice
    assert set(shape_of(name)) ^ set(record_of(name).read_text("utf-8").splitlines()) == set(), advice
