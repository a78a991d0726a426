"""The times of the protocol fit together (replication.md §6, §7, §16)."""

import pytest

from coreto.core.settings import DEFAULTS, IN_FLIGHT_MAX, REQUESTS_HELD_MAX
from coreto.wire.limits import FRAME_BYTES_CLIENT, FRAME_BYTES_PEER


def test_coordinator_is_suspected_only_after_many_missing_heartbeats():
    assert DEFAULTS.heartbeat * 4 < DEFAULTS.suspect_min < DEFAULTS.suspect_low < DEFAULTS.suspect_high
    assert DEFAULTS.heartbeat * 4 < DEFAULTS.broker_silent


def test_coordinator_without_a_majority_steps_down_before_followers_suspect_it():
    """C3 and E1: check-quorum ends no later than the shortest time after which a follower suspects the coordinator."""
    assert DEFAULTS.quorum_timeout <= DEFAULTS.suspect_low


def test_default_broker_timeout_is_shorter_than_the_five_second_client_timeout():
    """protocol.md §6: C clients wait 5 s."""
    assert DEFAULTS.broker_budget < DEFAULTS.client_attempt <= 5.0
    assert DEFAULTS.hold_max + DEFAULTS.hold_reserve < DEFAULTS.broker_budget


def test_every_copy_of_a_request_is_sent_early_enough_to_be_answered():
    for after in DEFAULTS.copy_after:
        assert DEFAULTS.broker_budget - after >= DEFAULTS.copy_left_min
    assert len(DEFAULTS.copy_after) + 1 <= DEFAULTS.copies_max


def test_largest_batch_fits_into_a_peer_frame():
    assert DEFAULTS.batch_bytes * IN_FLIGHT_MAX < FRAME_BYTES_PEER
    assert DEFAULTS.batch_bytes + FRAME_BYTES_CLIENT < FRAME_BYTES_PEER


def test_default_settings_are_immutable():
    assert REQUESTS_HELD_MAX > 0
    with pytest.raises(AttributeError):
        DEFAULTS.heartbeat = 5.0  # type: ignore[misc]
