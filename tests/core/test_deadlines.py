"""`Deadlines`, compared with a sorted list."""

from hypothesis import given
from hypothesis import strategies as st

from coreto.core.deadlines import Deadlines


def test_empty_deadline_queue_has_no_next_deadline():
    deadlines: Deadlines[str] = Deadlines()
    assert deadlines.pop_expired(1e9) == []
    assert deadlines.earliest() == float("inf")


def test_deadline_queue_returns_each_expired_key_only_once():
    deadlines: Deadlines[str] = Deadlines()
    deadlines.add(5.0, "a")
    assert deadlines.pop_expired(4.999) == []
    assert deadlines.pop_expired(5.0) == ["a"]
    assert deadlines.pop_expired(5.0) == []


def test_deadline_queue_accepts_unorderable_keys_with_equal_deadlines():
    deadlines: Deadlines[object] = Deadlines()
    first, second = object(), object()
    deadlines.add(1.0, first)
    deadlines.add(1.0, second)
    assert deadlines.pop_expired(1.0) == [first, second]


def test_next_deadline_ignores_keys_that_are_no_longer_needed():
    open_requests = {1, 2, 3}
    deadlines = Deadlines(open_requests.__contains__)
    for key, moment in ((1, 5.0), (2, 6.0), (3, 4.0)):
        deadlines.add(moment, key)
    open_requests -= {1, 3}
    assert deadlines.earliest() == 6.0
    open_requests.clear()
    assert deadlines.earliest() == float("inf")


@given(st.lists(st.floats(0, 100)), st.lists(st.floats(0, 100)))
def test_deadlines_behave_like_a_sorted_list(moments, asked):
    deadlines: Deadlines[int] = Deadlines()
    for key, moment in enumerate(moments):
        deadlines.add(moment, key)
    left = sorted(range(len(moments)), key=lambda key: (moments[key], key))
    for now in sorted(asked):
        assert deadlines.earliest() == (moments[left[0]] if left else float("inf"))
        due = [key for key in left if moments[key] <= now]
        left = left[len(due) :]
        assert deadlines.pop_expired(now) == due
