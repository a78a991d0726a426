"""Clocks that move in steps, as on Windows, raise no alarm, and hide no real error."""

import pytest

from coreto.core.clocks.clock_poll import ClockPoll
from coreto.simulator.cluster.virtual_time import MachineClock, Scheduler
from tests.simulator.cluster.stepped_labs import planted_error, run_lab
from tests.support.repetitions import repetitions

SEEDS = range(repetitions(3))


def test_each_machine_clock_ticks_independently_and_timers_never_fire_early():
    scheduler = Scheduler(1)
    first, second = (MachineClock(scheduler, 0.02, name) for name in ("s1", "s2"))
    assert first.read() != second.read()
    for number in range(1, 200):
        deadline = first.read() + number * 0.001
        scheduler.run_until(first.reaches(deadline))
        assert deadline - 1e-9 <= first.read() < deadline + 0.02 + 1e-9


@pytest.mark.parametrize("seed", SEEDS)
def test_coarse_clocks_cause_no_false_clock_sync_violations(seed):
    rounds, alarms = run_lab(seed, 120.0)
    assert (rounds > 20, alarms) == (True, [])


def test_ignoring_clock_resolution_in_the_error_bound_causes_false_violations(monkeypatch):
    monkeypatch.setattr(ClockPoll, "error", property(lambda poll: poll.round_trip / 2 + 0.001))
    assert any(run_lab(seed)[1] for seed in range(10))


@pytest.mark.parametrize("seed", SEEDS)
def test_correction_wrong_by_100_ms_is_detected_despite_clock_ticks(seed):
    with planted_error():
        assert {alarm.rule for alarm in run_lab(seed, 30.0)[1]} == {"offset"}
