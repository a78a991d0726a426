"""The events of listeners."""

import pytest

from coreto.teaching.scenarios.workload import consecutive_ranges


@pytest.mark.parametrize(
    ("heard", "told"),
    [
        ([], []),
        ([("rua", 1), ("rua", 2), ("rua", 3)], [("rua", 1, 3)]),
        ([("rua", 1), ("rua", 3)], [("rua", 1, 1), ("rua", 3, 3)]),
        ([("rua", 1), ("ruazinha", 2), ("rua", 2)], [("rua", 1, 1), ("ruazinha", 2, 2), ("rua", 2, 2)]),
        ([("rua", 2), ("rua", 2)], [("rua", 2, 2), ("rua", 2, 2)]),
    ],
)
def test_only_consecutive_messages_of_one_topic_are_merged_into_a_range(heard, told):
    assert list(consecutive_ranges(heard)) == told
