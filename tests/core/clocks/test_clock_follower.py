"""The followers' part of Berkeley: rounds, epochs and repetitions (replication.md §11)."""

import math

import pytest

from coreto.core.clocks.clock_follower import DRIFT_SECONDS_MIN
from coreto.journal.events import ClockCorrected
from coreto.wire.log import POSITION_ZERO
from coreto.wire.peer import Append, ClockAdjust, ClockReply, ClockRequest
from tests.support.machines import Server, epoch, from_peer, request

NEW, OLD = epoch(5, "a"), epoch(4, "c")


@pytest.fixture
def server():
    """A follower of `a` in its epoch 5."""
    made = Server("b", ("a", "b", "c"))
    append = Append(epoch=NEW, prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    made.receive(from_peer("a", append))
    assert made.node.replica.epoch == NEW
    return made


def ask(server, number, at=NEW, attempt=1):
    """Ask for the time, and return the reading if there is an answer."""
    server.receive(from_peer("a", ClockRequest(epoch=at, round=number, attempt=attempt)))
    told = server.take_sent(ClockReply)
    return told[0][1] if told else None


def adjust(server, number, seconds, at=NEW):
    message = ClockAdjust(epoch=at, round=number, seconds=seconds, round_trip=0.004, error=0.003)
    server.receive(from_peer("a", message))


def clock(server):
    return server.node.clock.read_corrected(server.time.now) - server.time.now - 1_700_000_000


def test_follower_answers_a_clock_request_with_its_current_time(server):
    told = ask(server, 1, attempt=2)
    assert (told.epoch, told.round, told.attempt) == (NEW, 1, 2)
    assert told.time == pytest.approx(server.node.clock.read(server.time.now), rel=0, abs=1e-5)


def test_followers_reported_time_includes_its_pending_clock_correction(server):
    ask(server, 1)
    adjust(server, 1, 0.1)
    assert ask(server, 2).time == pytest.approx(server.node.clock.read(server.time.now) + 0.1, rel=0, abs=1e-5)


@pytest.mark.parametrize(("seconds", "how"), [(-5.0, "step"), (0.05, "slew")])
def test_follower_applies_a_clock_correction_and_emits_an_event(server, seconds, how):
    ask(server, 1)
    adjust(server, 1, seconds)
    assert clock(server) == pytest.approx(seconds)
    (event,) = [event for event in server.events if isinstance(event, ClockCorrected)]
    assert (event.name, event.epoch, event.round, event.seconds, event.how) == ("b", 5, 1, seconds, how)


def test_repeated_clock_adjustment_is_applied_once(server):
    ask(server, 1)
    adjust(server, 1, 2.0)
    adjust(server, 1, 2.0)
    assert ask(server, 1) is None
    adjust(server, 1, 2.0)
    assert clock(server) == pytest.approx(2.0)


def test_clock_adjustment_from_an_earlier_synchronization_is_ignored(server):
    """The newer reading did not include the first correction, so the newer correction contains the first one."""
    ask(server, 1)
    ask(server, 2)
    adjust(server, 1, 2.0)
    adjust(server, 2, 3.0)
    assert clock(server) == pytest.approx(3.0)


def test_clock_request_from_an_earlier_synchronization_is_ignored(server):
    ask(server, 2)
    assert ask(server, 1) is None
    adjust(server, 2, 1.0)
    assert clock(server) == pytest.approx(1.0)


def test_repeated_clock_request_is_answered_again(server):
    ask(server, 1, attempt=1)
    assert ask(server, 1, attempt=2).attempt == 2


def test_clock_request_from_a_lower_epoch_is_ignored(server):
    assert ask(server, 9, at=OLD) is None
    adjust(server, 9, 2.0, at=OLD)
    assert clock(server) == 0.0


def test_clock_adjustment_from_a_lower_epoch_is_ignored():
    server = Server("b", ("a", "b", "c"))
    ask(server, 1, at=OLD)
    append = Append(epoch=NEW, prev=POSITION_ZERO, batches=(), commit=0, published=0, seq=1)
    server.receive(from_peer("a", append))
    adjust(server, 1, 2.0, at=OLD)
    assert clock(server) == 0.0


def test_clock_synchronizations_are_numbered_from_one_again_in_a_newer_epoch(server):
    ask(server, 7)
    adjust(server, 7, 1.0)
    later = epoch(6, "c")
    assert ask(server, 1, at=later).round == 1
    adjust(server, 1, 1.0, at=later)
    assert clock(server) == pytest.approx(2.0)


def test_clock_adjustment_without_a_request_is_ignored(server):
    adjust(server, 3, 2.0)
    assert clock(server) == 0.0


@pytest.mark.parametrize("seconds", [math.nan, math.inf, -math.inf])
def test_clock_adjustment_that_is_not_a_number_is_ignored(server, seconds):
    ask(server, 1)
    adjust(server, 1, seconds)
    assert clock(server) == 0.0


def test_status_contains_no_clock_offset_before_the_first_synchronization(server):
    status = server.ask(request("status"))
    assert "clock_offset" not in status
    assert status["time"] > 0


def test_status_contains_the_last_clock_measurement_and_correction(server):
    ask(server, 1)
    adjust(server, 1, 0.05)
    server.time.now += 2.0
    status = server.ask(request("status"))
    assert (status["clock_offset"], status["clock_adjustment"]) == (-0.05, 0.05)
    assert (status["clock_round_trip"], status["clock_error"], status["clock_how"]) == (0.004, 0.003, "slew")
    assert status["clock_age"] == pytest.approx(2.0)


def test_clock_drift_is_calculated_from_the_corrections(server):
    """A clock that has to be set back by 1.5 ms every 5 s runs 300 ppm fast."""
    for number in range(1, 9):
        server.time.now += 5.0
        ask(server, number)
        adjust(server, number, -0.0015)
    assert server.ask(request("status"))["clock_drift"] == pytest.approx(300.0)


def test_large_clock_correction_is_not_counted_as_drift(server):
    for number, seconds in enumerate((0.0, -5.0, 0.0, 0.0), 1):
        server.time.now += DRIFT_SECONDS_MIN
        ask(server, number)
        adjust(server, number, seconds)
    assert server.ask(request("status"))["clock_drift"] == 0.0


def test_adjustment_based_on_a_time_before_the_machine_slept_is_ignored(server):
    """The coordinator read a clock that was an hour slow; meanwhile the machine has corrected it."""
    ask(server, 1)
    now = server.time.now
    server.node.wake(now, 1_700_000_000.0 + now + 3600.0)
    adjust(server, 1, 3600.0)
    assert clock(server) == pytest.approx(3600.0)
    assert ask(server, 2) is not None
