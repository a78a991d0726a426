"""A wait in which nothing happens ends at its deadline, and not at the next poll. The clock is simulated."""

import time
from unittest.mock import Mock

import pytest

from coreto.projects.check.programs.recorder import POLL_SECONDS_MIN, CheckRecorder
from coreto.projects.check.programs.server_group_steps import ServerGroup
from coreto.teaching.scenarios.stage import StallMeter


@pytest.fixture
def recorder(monkeypatch):
    clock = Mock(return_value=0.0)

    def sleep(seconds):
        clock.return_value += seconds

    fake_time = Mock(spec=time, monotonic=clock, sleep=sleep)
    monkeypatch.setattr("coreto.projects.check.programs.recorder.time", fake_time)
    monkeypatch.setattr("coreto.teaching.scenarios.stage.time", fake_time)
    return CheckRecorder(StallMeter())


@pytest.mark.parametrize("seconds", [1.5, 3.5])
def test_pause_ends_at_its_deadline(recorder, seconds):
    recorder.pause(seconds)
    assert seconds <= recorder.now <= seconds + 2 * POLL_SECONDS_MIN


def test_servers_are_kept_busy_until_the_deadline(recorder):
    group = ServerGroup(Mock(), Mock(network=None), Mock(senders={}), Mock(), recorder, seed=1)
    assert not group.keep_busy(1.4, lambda _record: False, messages=0)
    assert 1.4 <= recorder.now <= 1.4 + 2 * POLL_SECONDS_MIN
