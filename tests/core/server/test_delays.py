"""Stalls and losses count by the time that they cost clients."""

import pytest

from coreto.core.server.delays import OwnDelays, RoundTrips


def test_single_slow_fsync_raises_the_disk_delay_estimate_only_temporarily():
    delays = OwnDelays(sleep_max=0.12)
    delays.end_round(0.0)
    for seconds in [0.001] * 999 + [1.0]:
        delays.on_sync(seconds)
    delays.end_round(2.0)
    assert delays.disk_seconds == pytest.approx(0.25, abs=0.01)  # half of the writes wait for half a second
    delays.on_sync(0.001)
    delays.end_round(4.0)
    assert delays.disk_seconds < 0.01


def probed(answers):
    """Send a probe every half second. Each answer is a round trip, or None for a loss."""
    link = RoundTrips(retry_seconds=0.2)
    for number, seconds in enumerate(answers):
        link.on_probe(number / 2)
        if seconds is not None:
            link.on_reply(number / 2, number / 2 + seconds)
    return link


@pytest.mark.parametrize(
    ("answers", "mean"),
    [
        pytest.param([0.0, 0.0, 0.0, 0.4], 0.1, id="jitter"),
        pytest.param([0.0, None, None, 0.0], 0.2, id="a loss costs a retry"),
        pytest.param([0.0, None, None], 1.5, id="silence is slow"),
        pytest.param([0.0, *[None] * 8, 0.01], 0.01, id="an outage is forgotten"),
    ],
)
def test_link_delay_is_the_mean_response_time(answers, mean):
    assert probed(answers).mean_seconds(len(answers) / 2) == pytest.approx(mean)


def test_duplicate_probe_reply_does_not_mark_a_link_as_responsive_again():
    link = probed([0.0])
    link.on_reply(0.0, 9.0)
    assert not link.is_answering(9.0)
