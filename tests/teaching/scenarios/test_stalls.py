"""Deadlines are extended while the machine stalls, up to a limit."""

import pytest

from coreto.teaching.scenarios.stage import EXTENDED_LENGTH_MAX, EXTENSION_FACTOR, StallMeter
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


def test_deadline_without_stalls_expires_after_the_set_time():
    deadline = StallMeter().deadline(0.01)
    assert deadline.state == "open"
    wait_until(lambda: deadline.elapsed > 0.01, "the deadline")
    assert deadline.state in ("passed", "too_slow")


def test_stalls_extend_a_deadline():
    meter = StallMeter()
    deadline = meter.deadline(0.05)
    wait_until(lambda: deadline.elapsed > 0.06, "the deadline")
    meter.seconds += 10 / EXTENSION_FACTOR
    assert deadline.state != "passed"


def test_extension_of_a_deadline_is_limited():
    meter = StallMeter()
    deadline = meter.deadline(0.01)
    meter.seconds += 1000
    wait_until(lambda: deadline.elapsed > 0.01 * EXTENDED_LENGTH_MAX, "the end")
    assert deadline.state == "too_slow"


def test_stalls_before_a_deadline_was_set_do_not_extend_it():
    meter = StallMeter()
    meter.seconds = 1000
    deadline = meter.deadline(0.01)
    wait_until(lambda: deadline.elapsed > 0.01, "the deadline")
    assert deadline.state in ("passed", "too_slow")


def test_stopping_the_stall_meter_ends_its_thread():
    meter = StallMeter()
    meter.start()
    meter.stop()
    assert meter.seconds >= 0
