"""The application clock: shown, stored and adjusted; no timer reads it (architecture.md §6)."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coreto.core.application_clock import SLEW_RATE, STEP_FROM, ApplicationClock

UNIX = 1_700_000_000.0
HOUR = 3600.0
RESOLUTION = 1e-6  # the resolution of Unix time as a float, in seconds


def test_clock_adds_its_offset_to_monotonic_time():
    assert ApplicationClock(1000.0).read(7.0) == 1007.0


def test_clock_drift_is_measured_in_seconds_gained_per_second():
    clock = ApplicationClock(0.0, drift=0.01)
    assert clock.read(200.0) - clock.read(100.0) == pytest.approx(101.0)


def test_clock_that_was_set_continues_from_its_new_time():
    clock = ApplicationClock(5.0, drift=0.5)
    clock.set(10.0, 1000.0)
    assert clock.read(10.0) == pytest.approx(1000.0)
    assert clock.read(12.0) == pytest.approx(1003.0)


def test_setting_the_clock_cancels_the_current_correction():
    clock = ApplicationClock(0.0)
    clock.correct(10.0, 0.1)
    clock.set(11.0, 500.0)
    assert clock.read(11.0) == pytest.approx(500.0)
    assert clock.read(100.0) == pytest.approx(589.0)


def test_adjustment_shifts_the_clock():
    clock = ApplicationClock(5.0)
    clock.adjust(-2.0)
    assert clock.read(10.0) == 13.0


@pytest.mark.parametrize("seconds", [0.2, -3600.0])
def test_large_correction_is_applied_immediately(seconds):
    clock = ApplicationClock(5.0)
    assert clock.correct(10.0, seconds) == "step"
    assert clock.read(10.0) == pytest.approx(15.0 + seconds)


@pytest.mark.parametrize("seconds", [STEP_FROM, -STEP_FROM, 0.01])
def test_a_small_correction_is_spread_over_time(seconds):
    clock = ApplicationClock(5.0)
    assert clock.correct(10.0, seconds) == "slew"
    assert clock.read(10.0) == 15.0
    half = abs(seconds) / SLEW_RATE / 2
    assert clock.read(10.0 + half) == pytest.approx(15.0 + half + seconds / 2)
    assert clock.read(10.0 + 5.0) == pytest.approx(20.0 + seconds)


def test_corrected_time_includes_the_part_of_the_correction_still_to_come():
    """Otherwise the current correction would be applied twice."""
    clock = ApplicationClock(5.0)
    clock.correct(10.0, 0.1)
    assert clock.read_corrected(10.0) == pytest.approx(15.1)
    assert clock.read_corrected(10.5) == pytest.approx(15.6)
    assert clock.read_corrected(60.0) == clock.read(60.0)


def test_overlapping_clock_corrections_add_up():
    clock = ApplicationClock(0.0)
    clock.correct(10.0, 0.1)
    clock.correct(10.5, -0.05)
    assert clock.read(60.0) == pytest.approx(60.05)
    clock.correct(60.0, 0.1)
    assert clock.correct(60.1, 0.1) == "step"
    assert clock.read(60.1) == pytest.approx(60.35)


def test_injected_skew_and_drift_change_the_time():
    clock = ApplicationClock(UNIX)
    clock.skew(-4.0)
    clock.drift(1000.0, 300.0)
    assert clock.read(1000.0) == pytest.approx(UNIX + 996.0, rel=0, abs=1e-5)
    assert clock.read(1100.0) - UNIX == pytest.approx(1096.03, rel=0, abs=1e-5)
    clock.drift(1100.0, -300.0)
    assert clock.read(1200.0) - UNIX == pytest.approx(1196.0, rel=0, abs=1e-5)


# The wall clock of the machine.


def test_clock_adopts_the_time_of_the_machine_after_sleep():
    """The monotonic clock stood still for eight hours."""
    clock = ApplicationClock(UNIX)
    assert clock.follow_wall_clock(100.0, UNIX + 100.0) == 0.0
    assert clock.follow_wall_clock(101.0, UNIX + 101.0 + 8 * HOUR) == 8 * HOUR
    assert clock.read(102.0) == pytest.approx(UNIX + 102.0 + 8 * HOUR, rel=0, abs=1e-5)
    assert clock.follow_wall_clock(102.0, UNIX + 102.0 + 8 * HOUR) == 0.0


def test_clock_adopts_the_time_of_a_wall_clock_that_was_set_back():
    clock = ApplicationClock(UNIX)
    clock.follow_wall_clock(101.0, UNIX + 101.0 - HOUR)
    assert clock.read(101.0) == pytest.approx(UNIX + 101.0 - HOUR, rel=0, abs=1e-5)


def test_small_difference_from_the_wall_clock_is_ignored():
    clock = ApplicationClock(UNIX)
    assert clock.follow_wall_clock(100.0, UNIX + 100.1) == 0.0
    assert clock.read(100.0) == UNIX + 100.0


@pytest.mark.parametrize("small_correction", [0.0, -60.0])
def test_injected_skew_stays_after_the_machine_slept(small_correction):
    clock = ApplicationClock(UNIX)
    clock.skew(6 * HOUR)
    clock.correct(100.0, small_correction)
    clock.follow_wall_clock(101.0, UNIX + 101.0 + 8 * HOUR)
    assert clock.read(101.0) == pytest.approx(UNIX + 101.0 + 14 * HOUR + small_correction, rel=0, abs=1e-5)


@pytest.mark.parametrize("skew", [6 * HOUR, -6 * HOUR])
def test_injected_skew_that_was_corrected_does_not_return_after_the_machine_slept(skew):
    clock = ApplicationClock(UNIX)
    clock.skew(skew)
    clock.correct(100.0, -skew)
    clock.follow_wall_clock(101.0, UNIX + 101.0 + 8 * HOUR)
    assert clock.read(101.0) == pytest.approx(UNIX + 101.0 + 8 * HOUR, rel=0, abs=1e-5)


def test_corrected_clock_does_not_change_when_the_wall_clock_is_corrected_too():
    """The wall clock was an hour slow, Berkeley had corrected the application clock, and now the wall clock is set."""
    clock = ApplicationClock(UNIX - HOUR)
    clock.correct(100.0, HOUR + 0.3)
    assert clock.follow_wall_clock(101.0, UNIX + 101.0) == 0.0
    assert clock.read(101.0) == pytest.approx(UNIX + 101.3, rel=0, abs=1e-5)


moments = st.lists(st.floats(0.0001, 3.0), min_size=1, max_size=20)
small = st.floats(-STEP_FROM / 4, STEP_FROM / 4)


@given(st.lists(st.tuples(small, moments), max_size=6), st.floats(-300, 300))
def test_a_slewed_clock_never_goes_backwards(corrections, ppm):
    clock, now = ApplicationClock(UNIX), 100.0
    clock.drift(now, ppm)
    before = clock.read(now)
    for seconds, waits in corrections:
        if abs(clock.read_corrected(now) - clock.read(now) + seconds) > STEP_FROM - RESOLUTION:
            continue
        assert clock.correct(now, seconds) == "slew"
        for wait in waits:
            assert clock.read(now) >= before - RESOLUTION
            before = clock.read(now)
            now += wait
            assert clock.read(now) > before
            before = clock.read(now)


@given(st.lists(st.tuples(st.floats(-10, 10), st.floats(0, 5)), max_size=8))
def test_every_clock_correction_is_eventually_applied_in_full(corrections):
    clock, now = ApplicationClock(UNIX), 100.0
    for seconds, wait in corrections:
        clock.correct(now, seconds)
        now += wait
    now += 2 * STEP_FROM / SLEW_RATE
    assert clock.read(now) == pytest.approx(UNIX + now + sum(seconds for seconds, _ in corrections), rel=0, abs=1e-5)
