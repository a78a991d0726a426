"""What a connection to another computer learns about the network."""

import pytest
import zmq

from coreto.client.connections import TIMED_REQUESTS_MAX, RoundTripTimer
from coreto.core.client.round_trips import RoundTrips


@pytest.fixture
def trips():
    return RoundTrips()


@pytest.fixture
def timer(trips):
    """A connection that began at 0, was accepted at 1, and ended its handshake at 3."""
    timer = RoundTripTimer(trips, 0.0)
    timer.on_event(zmq.EVENT_CONNECTED, 1.0)
    timer.on_sent(b"early", 1.0, is_write=False)
    timer.on_event(zmq.EVENT_HANDSHAKE_SUCCEEDED, 3.0)
    return timer


def test_first_connection_time_is_used_as_a_round_trip_sample(timer, trips):
    assert trips.worst == 1.0


def test_retried_connection_is_not_used_as_a_round_trip_sample(trips):
    timer = RoundTripTimer(trips, 0.0)
    timer.on_event(zmq.EVENT_CONNECT_RETRIED, 1.0)
    timer.on_event(zmq.EVENT_CONNECTED, 2.0)
    assert trips.worst == 0.0


def test_request_timing_starts_after_the_handshake(timer, trips):
    timer.on_reply(b"early", 5.0)
    assert trips.worst == 2.0


@pytest.mark.parametrize(("is_write", "worst"), [(False, 4.0), (True, 1.0)])
def test_round_trip_estimate_grows_with_slow_reads_but_not_slow_writes(timer, trips, is_write, worst):
    timer.on_sent(b"slow", 10.0, is_write=is_write)
    timer.on_reply(b"slow", 14.0)
    assert trips.worst == worst


def test_round_trip_timer_ignores_replies_to_requests_sent_before_a_reset(timer, trips):
    timer.reset()
    timer.on_reply(b"early", 60.0)
    assert trips.worst == 1.0


def test_round_trip_timer_drops_the_oldest_unanswered_request_at_its_limit(timer, trips):
    for number in range(TIMED_REQUESTS_MAX):
        timer.on_sent(b"%d" % number, 4.0, is_write=False)
    timer.on_reply(b"early", 60.0)
    assert trips.worst == 1.0
