"""Lamport's logical clock (Lamport 1978, "Time, Clocks, and the Ordering of Events")."""

from hypothesis import given
from hypothesis import strategies as st

from coreto.core.lamport import JUMP_BUDGET_PER_SEND, Lamport
from coreto.wire.limits import CLOCK_AHEAD_MAX, CLOCK_MAX

steps = st.lists(st.none() | st.integers(0, CLOCK_MAX), max_size=30)


def test_lamport_clock_increments_on_every_send():
    clock = Lamport()
    assert [clock.send(), clock.send(), clock.send()] == [1, 2, 3]


def test_lamport_timestamp_of_a_send_exceeds_any_received_timestamp():
    clock = Lamport(3)
    clock.receive(10)
    assert clock.send() > 10


def test_lamport_clock_takes_the_maximum_on_receive_without_incrementing():
    """The course protocol counts only sending: a receipt takes max(own, received), without adding 1 (protocol.md
    §5)."""
    clock = Lamport(3)
    clock.receive(10)
    assert clock.value == 10


def test_lamport_clock_remembers_its_value_at_the_last_receive():
    clock = Lamport(3)
    clock.receive(10)
    clock.send()
    assert (clock.value_at_last_receive, clock.value) == (10, 11)


def test_lamport_clock_ignores_a_lower_received_timestamp():
    clock = Lamport(10)
    clock.receive(3)
    assert clock.value == 10


def test_the_clock_condition_holds_along_a_chain_of_messages():
    """§ "Logical Clocks": if a happened before b, then C(a) < C(b)."""
    one, two, three = Lamport(), Lamport(40), Lamport(7)
    first = one.send()
    two.receive(first)
    second = two.send()
    three.receive(second)
    assert first < second < three.send()


def test_message_without_a_timestamp_does_not_change_the_lamport_clock():
    clock = Lamport(5)
    clock.receive(None)
    assert clock.value == 5


def test_lamport_clock_ignores_an_untrusted_timestamp_more_than_a_million_ahead():
    """protocol.md §4, 3: otherwise one absurd number would spread to all clocks."""
    clock = Lamport(5)
    clock.receive_external(5 + CLOCK_AHEAD_MAX)
    assert clock.value == 5 + CLOCK_AHEAD_MAX
    clock = Lamport(5)
    clock.receive_external(6 + CLOCK_AHEAD_MAX)
    assert clock.value == 5


def test_lamport_clock_accepts_any_high_timestamp_from_its_own_cluster():
    """An idle cluster counts to a million within hours."""
    clock = Lamport()
    clock.receive(CLOCK_MAX - 10)
    assert clock.send() == CLOCK_MAX - 9


def test_client_cannot_overflow_the_lamport_clock_with_repeated_large_jumps():
    clock = Lamport()
    for _ in range(10_000):
        clock.receive_external(clock.value + CLOCK_AHEAD_MAX)
        clock.receive_external(clock.value + JUMP_BUDGET_PER_SEND)
        clock.send()
    assert clock.value < 2 * CLOCK_AHEAD_MAX + 10_000


def test_lamport_clock_budget_for_untrusted_jumps_is_refilled_by_each_send():
    clock = Lamport()
    clock.receive_external(CLOCK_AHEAD_MAX)
    clock.receive_external(CLOCK_AHEAD_MAX + 1)
    assert clock.value == CLOCK_AHEAD_MAX
    clock.send()
    clock.receive_external(clock.value + JUMP_BUDGET_PER_SEND)
    assert clock.value == CLOCK_AHEAD_MAX + 1 + JUMP_BUDGET_PER_SEND


def test_lamport_clock_saturates_at_its_maximum_value():
    clock = Lamport(CLOCK_MAX)
    assert clock.send() == CLOCK_MAX


@given(steps)
def test_clock_never_decreases_for_any_received_values(values):
    clock = Lamport()
    for value in values:
        before = clock.value
        clock.receive(value)
        assert before <= clock.value <= CLOCK_MAX


@given(steps)
def test_receiving_a_message_twice_does_not_change_the_clock(values):
    once, twice = Lamport(), Lamport()
    for value in values:
        once.receive(value)
        twice.receive(value)
        twice.receive(value)
    assert once.value == twice.value
