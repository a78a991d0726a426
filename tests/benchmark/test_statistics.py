"""Percentiles, rates and medians."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.benchmark.load import latency_percentiles, medians, percentile, rate_and_latencies

values = st.lists(st.floats(0, 1e6), min_size=1, max_size=300).map(sorted)


@given(values, st.sampled_from([0.01, 0.5, 0.95, 0.99, 1.0]))
def test_percentile_uses_the_nearest_rank_method(ordered, share):
    found = percentile(ordered, share)
    assert sum(value <= found for value in ordered) >= share * len(ordered) - 1e-9
    assert sum(value < found for value in ordered) < share * len(ordered) + 1e-9


def test_latencies_are_returned_in_milliseconds():
    assert latency_percentiles([0.001 * n for n in range(1, 101)]) == pytest.approx(
        {"p50": 50.0, "p95": 95.0, "p99": 99.0, "max": 100.0}
    )
    assert latency_percentiles([]) == {}


def test_requests_answered_outside_the_measurement_are_not_counted():
    told = rate_and_latencies([0.5, 1.0, 1.5, 2.0, 2.5], [9.0, 0.1, 0.2, 0.3, 9.0], 1.0, 2.0)
    assert told["rate"] == 3.0
    assert told["max"] == pytest.approx(300.0)


def test_median_is_computed_separately_for_each_metric():
    assert medians([{"rate": 1.0, "p50": 5.0}, {"rate": 9.0}, {"rate": 2.0}]) == {"rate": 2.0, "p50": 5.0}
    assert medians([]) == {}
