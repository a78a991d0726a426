"""A repeated message is accepted once, however late it arrives."""

from hypothesis import given
from hypothesis import strategies as st

from coreto.core.server.duplicate_filter import NUMBERS_MAX, SENDERS_MAX, DuplicateFilter


def test_each_message_number_from_a_sender_is_accepted_once():
    once = DuplicateFilter()
    assert [
        once.record_if_new("a", 1),
        once.record_if_new("b", 1),
        once.record_if_new("a", 1),
        once.record_if_new("a", 2),
    ] == [
        True,
        True,
        False,
        True,
    ]


def test_message_number_that_arrives_after_a_higher_one_is_accepted():
    once = DuplicateFilter()
    assert once.record_if_new("a", 2)
    assert once.record_if_new("a", 1)


def test_message_number_below_all_remembered_ones_is_rejected():
    """It cannot be distinguished from a repeated one."""
    once = DuplicateFilter()
    assert all(once.record_if_new("a", number) for number in range(2, NUMBERS_MAX + 3))
    assert not once.record_if_new("a", 1)
    assert not once.record_if_new("a", 2)
    assert not once.record_if_new("a", 3)
    assert once.record_if_new("a", NUMBERS_MAX + 3)


def test_duplicate_filter_evicts_the_least_recently_active_sender():
    once = DuplicateFilter()
    assert once.record_if_new("often", 1)
    for number in range(SENDERS_MAX):
        assert once.record_if_new(f"sender {number}", 1)
        assert not once.record_if_new("often", 1)
    assert once.record_if_new("sender 0", 1)


@given(st.lists(st.tuples(st.sampled_from("ab"), st.integers(1, 20)), max_size=100))
def test_message_numbers_in_any_order_are_accepted_exactly_once(arrivals):
    once, taken = DuplicateFilter(), set()
    for arrival in arrivals:
        assert once.record_if_new(*arrival) == (arrival not in taken)
        taken.add(arrival)
