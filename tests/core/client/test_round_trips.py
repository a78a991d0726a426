"""The measured round trips, which prolong a client's waits."""

from coreto.core.client.round_trips import ROUND_TRIP_MAX, SAMPLES, RoundTrips


def measured(*samples):
    trips = RoundTrips()
    for seconds in samples:
        trips.add(seconds)
    return trips


def test_one_slow_reply_raises_the_worst_round_trip_time_but_not_the_median():
    trips = measured(0.01, 0.01, 2.0)
    assert (trips.median, trips.worst) == (0.01, 2.0)


def test_worst_round_trip_estimate_drops_again_after_the_network_recovers():
    assert measured(3.0, *[0.01] * SAMPLES).worst == 0.01


def test_write_delayed_by_an_election_does_not_extend_timeouts():
    trips = measured(0.01)
    trips.add_upper_bound(4.0)
    assert trips.worst == 0.01


def test_round_trip_estimate_is_capped_after_the_computer_sleeps():
    assert measured(3600.0).worst == ROUND_TRIP_MAX
