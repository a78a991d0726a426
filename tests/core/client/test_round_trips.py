"""The measured round trips, which prolong a client's waits."""

from coreto.core.client.round_trips import ROUND_TRIP_MAX, SAMPLES, RoundTrips


def measured(*samples):
    trips = RoundTrips()
    for seconds in samples:
        trips.add(seconds)
    return trips


def test_one_late_reply_extends_only_the_give_up_timeouts():
    trips = measured(0.01, 0.01, 2.0)
    assert (trips.median, trips.worst) == (0.01, 2.0)


def test_waits_get_short_again_when_the_network_has_recovered():
    assert measured(3.0, *[0.01] * SAMPLES).worst == 0.01


def test_write_delayed_by_an_election_does_not_extend_timeouts():
    trips = measured(0.01)
    trips.add_upper_bound(4.0)
    assert trips.worst == 0.01


def test_sleeping_computer_cannot_make_a_wait_endless():
    assert measured(3600.0).worst == ROUND_TRIP_MAX
