"""The fault-tolerant average: of the clocks that agree, if they are a majority (Gusella & Zatti 1989)."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.core.clocks.average import HAND_SET_TOLERANCE, SYNCHRONISED_TOLERANCE, fault_tolerant_average, largest_group

HOUR = 3600.0


def average(*offsets):
    found = fault_tolerant_average(offsets)
    return None if found is None else (pytest.approx(found[0]), sorted(found[1]))


def test_clocks_that_agree_are_averaged():
    assert average(0.0, 0.03, -0.06) == (-0.01, [0, 1, 2])


def test_average_of_a_single_clock_equals_that_clock():
    assert average(0.0) == (0.0, [0])


def test_average_of_no_clocks_is_none():
    assert average() is None


def test_clocks_that_differ_by_seconds_are_averaged():
    """Before the first synchronisation the clocks may differ by seconds."""
    assert average(0.0, -4.0, 7.0) == (1.0, [0, 1, 2])


@pytest.mark.parametrize("wrong", [HOUR, -HOUR, 1.0, 20.0])
def test_wrong_clock_is_ignored_if_the_others_agree(wrong):
    assert average(0.0, 0.02, wrong, 0.04, 0.02) == (0.02, [0, 1, 3, 4])


def test_two_wrong_clocks_of_five_are_ignored():
    assert average(0.0, HOUR, 0.02, -HOUR, 0.01) == (0.01, [0, 2, 4])


def test_wrong_clock_of_the_coordinator_is_ignored():
    assert average(0.0, HOUR, HOUR + 0.02) == (HOUR + 0.01, [1, 2])


def test_clock_wrong_by_an_hour_is_ignored_if_the_others_differ_by_seconds():
    assert average(0.0, -4.0, HOUR, 7.0) == (1.0, [0, 1, 3])


def test_no_average_is_computed_from_two_clocks_that_disagree():
    assert average(0.0, HOUR) is None


def test_no_average_is_computed_if_clocks_split_into_two_equal_groups():
    assert average(0.0, 0.01, HOUR, HOUR + 0.01) is None


def test_no_average_is_computed_if_no_majority_of_clocks_agrees():
    assert average(0.0, HOUR, 2 * HOUR, 2 * HOUR + 0.01, 3 * HOUR) is None


def test_group_with_the_smallest_spread_is_chosen_if_two_groups_are_equally_large():
    assert largest_group([0.0, 0.2, 0.3], 0.25) == [1, 2]


offsets = st.lists(st.floats(-1e9, 1e9), max_size=9)


@given(offsets, st.sampled_from([SYNCHRONISED_TOLERANCE, HAND_SET_TOLERANCE]))
def test_largest_group_of_clocks_that_agree_is_found(values, tolerance):
    group = largest_group(values, tolerance)
    assert len(group) == max((sum(0 <= value - low <= tolerance for value in values) for low in values), default=0)
    assert all(abs(values[one] - values[other]) <= tolerance for one in group for other in group)


@given(st.lists(st.floats(-0.1, 0.1), min_size=3, max_size=9), st.data())
def test_minority_of_wrong_clocks_cannot_change_the_average(honest, data):
    liars = data.draw(st.lists(st.floats(1.0, 1e9) | st.floats(-1e9, -1.0), max_size=(len(honest) - 1)))
    found = fault_tolerant_average([*honest, *liars])
    assert found is not None
    assert min(honest) - 1e-9 <= found[0] <= max(honest) + 1e-9
    assert found[1] == set(range(len(honest)))


@given(st.floats(-1e6, 1e6), st.integers(1, 9))
def test_average_of_identical_clocks_equals_their_common_value(value, count):
    found = fault_tolerant_average([value] * count)
    assert found is not None
    assert found[0] == pytest.approx(value)
