"""The limits for connections and subscriptions at an open port."""

import pytest

from coreto.core.proxy.connection_limits import (
    SUSPICIOUS_BYTES,
    UNFINISHED_MAX,
    UNFINISHED_PER_CONNECTION,
    ConnectionLimits,
    SubscriptionCounter,
)

EACH, MOST = 3, 10


@pytest.fixture
def limits():
    return ConnectionLimits(total=4, per_host=2)


@pytest.fixture
def listeners():
    return ConnectionLimits()


@pytest.fixture
def audience(listeners):
    return SubscriptionCounter(listeners, EACH, MOST)


def test_connections_from_one_host_are_limited(limits):
    assert [limits.add(number, "a") for number in (1, 2, 3)] == [True, True, False]
    assert limits.add(3, "b"), "another host may come"


def test_total_number_of_connections_is_limited(limits):
    assert all(limits.add(number, f"h{number}") for number in range(4))
    assert not limits.add(9, "h9")


def test_closing_a_connection_frees_a_slot_under_the_connection_limit(limits):
    for number in (1, 2):
        limits.add(number, "a")
    limits.remove(1)
    assert limits.add(3, "a")
    assert not limits.add(4, "a")


def test_refused_connection_does_not_count_towards_the_limit(limits):
    for number in (1, 2, 3):
        limits.add(number, "a")
    limits.remove(3)
    assert not limits.add(3, "a")
    assert len(limits) == 2


def test_connection_with_a_reused_file_descriptor_counts_as_new(limits):
    assert all(limits.add(1, "a") for _ in range(10))
    assert len(limits) == 1


def test_number_of_subscriptions_per_connection_is_limited(audience, listeners):
    listeners.add(1, "a")
    assert all(audience.subscribe(1, b"%d" % number) for number in range(EACH))
    assert not audience.subscribe(1, b"one more")
    listeners.add(2, "a")
    assert audience.subscribe(2, b"one more")


def test_total_number_of_subscriptions_is_limited(audience, listeners):
    for number in range(MOST + 1):
        listeners.add(number, "a")
    assert [audience.subscribe(number, b"topic") for number in range(MOST + 1)] == [True] * MOST + [False]


def test_ended_subscriptions_do_not_count_towards_the_limit(audience, listeners):
    listeners.add(1, "a")
    for _ in range(3 * EACH):
        assert audience.subscribe(1, b"x")
        audience.unsubscribe(1, b"x")
    assert audience.subscriber_count(b"x") == 0


def test_topic_is_counted_until_its_last_subscriber_leaves(audience):
    audience.subscribe(None, b"x")
    audience.subscribe(1, b"x")
    audience.unsubscribe(None, b"x")
    assert audience.subscriber_count(b"x") == 1
    audience.unsubscribe(None, b"x")
    audience.unsubscribe(None, b"x")
    assert audience.subscriber_count(b"x") == 0


# Messages without end.

MANY = UNFINISHED_PER_CONNECTION + SUSPICIOUS_BYTES


@pytest.fixture
def sending():
    """Two connections without a message."""
    limits = ConnectionLimits()
    assert limits.add(1, "a")
    assert limits.add(2, "b")
    return limits


def test_connection_with_a_large_unfinished_message_is_closed(sending):
    assert sending.measure({1: MANY, 2: 10}, all_read=True) == []
    assert sending.measure({1: 2 * MANY, 2: 20}, all_read=True) == [1]


def test_size_limit_applies_only_to_unfinished_messages(sending):
    for total in range(MANY, 50 * MANY, MANY):
        assert sending.measure({1: total}, all_read=True) == []
        sending.suspects.discard(1)  # a message of it was read


def test_no_connection_is_closed_while_the_proxy_has_messages_left_to_read(sending):
    for total in range(MANY, 10 * MANY, MANY):
        assert sending.measure({1: total}, all_read=False) == []


def test_proxy_does_not_close_a_connection_whose_byte_count_stopped_growing(sending):
    for _ in range(10):
        assert sending.measure({1: 9 * MANY, 2: 9 * MANY}, all_read=True) == []


def test_proxy_closes_as_few_connections_as_possible_if_unfinished_messages_exceed_the_total_limit():
    limits = ConnectionLimits()
    count = UNFINISHED_MAX // UNFINISHED_PER_CONNECTION + 10
    for number in range(count):
        assert limits.add(number, "a")
    limits.measure(dict.fromkeys(range(count), MANY), all_read=True)
    gone = limits.measure(dict.fromkeys(range(count), MANY + UNFINISHED_PER_CONNECTION), all_read=True)
    assert len(gone) == 10


def test_traffic_of_a_closed_connection_does_not_count_for_a_new_one(sending):
    sending.measure({1: MANY}, all_read=True)
    assert sending.add(1, "c")
    assert sending.suspects == set()
