"""Berkeley's clock rounds: their times, the readings, and the corrections (Gusella & Zatti 1989, Cristian 1989)."""

import math

import pytest

from coreto.core.clocks.clock_poll import ATTEMPTS_MAX, ERROR_MARGIN, ROUND_TRIP_GOOD, ROUND_TRIP_MAX
from coreto.core.settings import DEFAULTS
from coreto.journal.events import ClockCorrected, ClockJumped, ClockRound
from coreto.wire.log import Epoch
from coreto.wire.peer import Append, ClockAdjust, ClockReply, ClockRequest
from tests.core.clocks.timekeeping import HOUR, Timekeeper
from tests.support.machines import Server, epoch, from_peer, request


def asked(server):
    return [name for name, _ in server.take_sent(ClockRequest)]


# The maximum difference to the value without jitter.


def test_clock_answer_is_assumed_to_take_half_the_round_trip():
    keeper = Timekeeper("b", "c")
    keeper.time.now += 0.016
    now = keeper.node.clock.read(keeper.time.now)
    told = ClockReply(epoch=keeper.epoch, round=1, attempt=1, time=now - 0.008, resolution=0.0)
    keeper.receive(*(from_peer(name, told) for name in "bc"))
    assert keeper.report()["b"].offset == pytest.approx(0.0, abs=1e-6)
    assert keeper.adjusted() == {"b": 0.0, "c": 0.0}


def test_error_of_a_clock_measurement_is_half_the_round_trip():
    keeper = Timekeeper("b", "c")
    keeper.time.now += 0.016
    keeper.reply_with_offsets(("b", 0.0), ("c", 0.0))
    row = keeper.report()["b"]
    assert row.round_trip == pytest.approx(0.016)
    assert row.error == pytest.approx(0.008 + ERROR_MARGIN)


@pytest.mark.parametrize(
    ("ours", "theirs", "added"),
    [(0.01, 0.0, 0.01), (0.001, 0.02, 0.02), (0.0, float("nan"), 1 / 64), (0.0, -1.0, 1 / 64)],
)
def test_clock_measurement_error_includes_the_resolution_of_both_clocks(ours, theirs, added):
    keeper = Timekeeper("b")
    keeper.node.clock.resolution = ours
    keeper.reply_with_offsets(("b", 0.0), resolution=theirs)
    assert keeper.report()["b"].error == pytest.approx(added + ERROR_MARGIN)


def test_slow_clock_request_is_repeated_and_the_fastest_answer_is_used():
    keeper = Timekeeper("b", "c")
    keeper.reply_with_offsets(("c", 0.0))
    keeper.time.now += 0.1
    keeper.reply_with_offsets(("b", 0.04))
    ((name, again),) = keeper.take_sent(ClockRequest)
    assert (name, again.attempt) == ("b", 2)
    keeper.time.now += ROUND_TRIP_GOOD / 2
    keeper.reply_with_offsets(("b", -0.005), attempt=2)
    assert keeper.report()["b"].offset == pytest.approx(0.0, abs=1e-6)


def test_repeated_clock_answer_does_not_count_as_an_answer_to_the_next_request():
    """A late answer would look fast, but contains an old time."""
    keeper = Timekeeper("b", "c")
    keeper.reply_with_offsets(("c", 0.0))
    keeper.time.now += 0.1
    keeper.reply_with_offsets(("b", -0.05))
    keeper.time.now += 0.001
    keeper.reply_with_offsets(("b", -0.15), attempt=1)
    assert keeper.events_of(ClockRound) == []
    keeper.reply_with_offsets(("b", 0.0), attempt=2)
    assert keeper.report()["b"].offset == pytest.approx(0.0005, abs=1e-5)


@pytest.mark.parametrize("is_released", [False, True])
def test_pausing_clock_synchronization_abandons_the_current_round_and_delays_the_next(is_released):
    keeper = Timekeeper("b", "c")
    keeper.reply_with_offsets(("b", 0.0))
    keeper.node.berkeley.pause_until(keeper.time.now + 2 * DEFAULTS.sync_idle)
    keeper.node.clock.skew(-HOUR)
    keeper.reply_with_offsets(("c", HOUR))
    keeper.turn(DEFAULTS.sync_idle)
    assert (keeper.events_of(ClockRound), asked(keeper), keeper.offset()) == ([], [], -HOUR)
    if is_released:
        keeper.node.berkeley.pause_until(keeper.time.now)
    keeper.turn(0.0 if is_released else DEFAULTS.sync_idle)
    assert asked(keeper) == ["b", "c"]


def test_later_clock_answer_with_a_longer_round_trip_is_ignored():
    keeper = Timekeeper("b")
    for attempt, seconds in ((1, 0.05), (2, 0.1), (3, 0.1)):
        keeper.time.now += seconds
        keeper.reply_with_offsets(("b", 0.2 * attempt), attempt=attempt)
    assert keeper.report()["b"].round_trip == pytest.approx(0.05)
    assert keeper.report()["b"].offset == pytest.approx(0.225)


def test_server_that_answers_slowly_gets_at_most_three_clock_requests():
    keeper = Timekeeper("b", sync_deadline=10.0)
    for attempt in range(1, ATTEMPTS_MAX + 1):
        keeper.time.now += 0.1
        keeper.reply_with_offsets(("b", 0.0), attempt=attempt)
    assert len(asked(keeper)) == ATTEMPTS_MAX - 1
    assert len(keeper.events_of(ClockRound)) == 1


def test_clock_with_only_slow_answers_is_ignored():
    keeper = Timekeeper("b", "c", sync_deadline=10.0)
    keeper.reply_with_offsets(("c", 0.02))
    for attempt in range(1, ATTEMPTS_MAX + 1):
        keeper.time.now += ROUND_TRIP_MAX + 0.01
        keeper.reply_with_offsets(("b", 0.0), attempt=attempt)
    assert keeper.left_out() == {"b": "round_trip"}
    assert keeper.adjusted() == {"c": -0.01}


# Averages and corrections.


def test_each_server_gets_its_own_clock_adjustment():
    keeper = Timekeeper("b", "c")
    keeper.reply_with_offsets(("b", -4.0), ("c", 7.0))
    assert keeper.adjusted() == {"b": 5.0, "c": -6.0}
    assert keeper.offset() == 1.0
    assert keeper.left_out() == {}


def test_wrong_clock_is_left_out_of_the_average_but_corrected():
    keeper = Timekeeper("b", "c", "d", "e")
    keeper.reply_with_offsets(("b", 0.02), ("c", HOUR), ("d", -0.01), ("e", -0.01))
    assert keeper.left_out() == {"c": "disagrees"}
    assert keeper.adjusted() == {"b": -0.02, "c": -HOUR, "d": 0.01, "e": 0.01}
    assert keeper.offset() == 0.0


def test_wrong_clock_of_the_coordinator_is_corrected():
    keeper = Timekeeper("b", "c")
    keeper.reply_with_offsets(("b", -HOUR), ("c", -HOUR))
    assert keeper.left_out() == {"a": "disagrees"}
    assert keeper.adjusted() == {"b": 0.0, "c": 0.0}
    assert keeper.offset() == -HOUR
    (done,) = keeper.events_of(ClockCorrected)
    assert (done.name, done.how, round(done.seconds, 3)) == ("a", "step", -HOUR)


def test_no_clock_is_adjusted_if_no_majority_of_the_clocks_agrees():
    keeper = Timekeeper("b", "c")
    keeper.reply_with_offsets(("b", HOUR), ("c", -HOUR))
    assert keeper.adjusted() == {}
    assert keeper.offset() == 0.0
    assert keeper.events_of(ClockRound)[-1].agreed is False
    assert keeper.left_out() == dict.fromkeys("abc", "disagrees")


def test_no_clock_is_adjusted_if_two_equally_large_groups_disagree():
    keeper = Timekeeper("b", "c", "d")
    keeper.reply_with_offsets(("b", 0.0), ("c", HOUR), ("d", HOUR))
    assert keeper.adjusted() == {}
    assert keeper.events_of(ClockRound)[-1].agreed is False


def test_two_clocks_are_both_adjusted_to_their_average():
    keeper = Timekeeper("b")
    keeper.reply_with_offsets(("b", 3.0))
    assert keeper.adjusted() == {"b": -1.5}
    assert keeper.offset() == 1.5


def test_single_server_does_not_synchronize_clocks():
    server = Server("a", ("a",), rank=1)
    server.wait(12.0)
    assert asked(server) == []
    assert not [event for event in server.events if isinstance(event, ClockRound)]


def test_clocks_that_agree_are_not_adjusted():
    keeper = Timekeeper("b", "c")
    for _ in range(5):
        keeper.reply_with_offsets(("b", 0.0), ("c", 0.0))
        assert keeper.adjusted() == {"b": 0.0, "c": 0.0}
        keeper.next_round()
    assert keeper.events_of(ClockCorrected) == []
    assert keeper.offset() == 0.0


def test_clock_error_that_is_being_corrected_is_not_corrected_twice():
    keeper = Timekeeper("b")
    keeper.reply_with_offsets(("b", 0.2))
    assert keeper.offset() == 0.1
    assert keeper.node.clock.read(keeper.time.now) < keeper.node.clock.read_corrected(keeper.time.now)
    keeper.turn(0.5)
    keeper.next_round()
    keeper.reply_with_offsets(("b", 0.0))
    assert keeper.adjusted()["b"] == 0.0
    assert keeper.offset() == 0.1


# Answers that count.


def test_clock_synchronization_ends_at_its_deadline_if_answers_are_missing():
    keeper = Timekeeper("b", "c")
    keeper.reply_with_offsets(("b", 0.5))
    assert keeper.events_of(ClockRound) == []
    keeper.turn(keeper.settings.sync_deadline)
    assert keeper.left_out() == {"c": "no_answer"}
    assert keeper.adjusted() == {"b": -0.25}


def test_no_clock_is_adjusted_if_no_server_answers():
    keeper = Timekeeper("b", "c")
    keeper.turn(keeper.settings.sync_deadline)
    assert keeper.left_out() == {"b": "no_answer", "c": "no_answer"}
    assert (keeper.adjusted(), keeper.offset()) == ({}, 0.0)


def test_repeated_clock_answer_is_counted_once():
    keeper = Timekeeper("b", "c")
    keeper.reply_with_offsets(("b", 3.0), ("b", 900.0), ("c", 0.0), ("c", 0.0), ("b", 3.0))
    assert keeper.adjusted() == {"b": -3.0, "c": 0.0}
    assert len(keeper.events_of(ClockRound)) == 1


def test_answer_from_an_earlier_clock_synchronization_is_ignored():
    keeper = Timekeeper("b", "c")
    keeper.turn(keeper.settings.sync_deadline)
    keeper.next_round()
    keeper.reply_with_offsets(("b", 50.0), ("c", 50.0), number=1)
    assert len(keeper.events_of(ClockRound)) == 1


def test_clock_answer_for_a_different_epoch_is_ignored():
    keeper = Timekeeper("b", "c")
    old = ClockReply(epoch=Epoch(0, ""), round=1, attempt=1, time=5.0, resolution=0.0)
    keeper.receive(*(from_peer(name, old) for name in "bc"))
    assert keeper.events_of(ClockRound) == []


@pytest.mark.parametrize("time", [math.nan, math.inf, -math.inf])
def test_clock_answer_without_a_time_is_ignored(time):
    keeper = Timekeeper("b", "c")
    keeper.receive(from_peer("b", ClockReply(epoch=keeper.epoch, round=1, attempt=1, time=time, resolution=0.0)))
    keeper.reply_with_offsets(("c", 0.5))
    assert keeper.left_out() == {"b": "no_time"}
    assert keeper.adjusted() == {"c": -0.25}


# Times of the rounds.


def test_follower_does_not_synchronize_clocks():
    follower = Server("b", ("a", "b", "c"))
    follower.wait(12.0)
    assert asked(follower) == []


def test_new_coordinator_immediately_synchronizes_the_clocks_of_all_servers():
    keeper = Timekeeper("b", "c")
    assert [(name, ask.epoch, ask.round) for name, ask in keeper.asked] == [
        ("b", keeper.epoch, 1),
        ("c", keeper.epoch, 1),
    ]


def test_idle_cluster_synchronizes_its_clocks_regularly():
    """At this interval, two clocks that drift apart by 600 ppm stay close."""
    keeper = Timekeeper("b")
    keeper.reply_with_offsets(("b", 0.0))
    keeper.turn(DEFAULTS.sync_idle - 0.01)
    assert asked(keeper) == []
    assert keeper.node.deadline() <= keeper.time.now + 0.01
    keeper.turn(0.02)
    assert asked(keeper) == ["b"]
    assert 2 * 300e-6 * DEFAULTS.sync_idle < 0.020 / 2


def ask_often(keeper, count):
    for _ in range(count):
        keeper.ask(request("users"))


def test_ten_requests_start_a_clock_synchronization_but_at_most_once_a_second():
    keeper = Timekeeper("b")
    keeper.reply_with_offsets(("b", 0.0))
    keeper.turn(DEFAULTS.sync_pause + 0.01)
    ask_often(keeper, DEFAULTS.sync_every - 1)
    keeper.turn()
    assert asked(keeper) == []
    ask_often(keeper, 1)
    assert asked(keeper) == ["b"]
    keeper.reply_with_offsets(("b", 0.0), number=2)
    ask_often(keeper, 100)
    keeper.turn(DEFAULTS.sync_pause - 0.1)
    assert asked(keeper) == []
    keeper.turn(0.11)
    assert asked(keeper) == ["b"]


def test_coordinator_replaced_during_a_clock_synchronization_adjusts_no_clock():
    keeper = Timekeeper("b", "c")
    keeper.reply_with_offsets(("b", 3.0))
    batch = Append(epoch=epoch(9, "c"), prev=keeper.node.log.last, batches=(), commit=0, published=0, seq=1)
    keeper.receive(from_peer("c", batch))
    keeper.reply_with_offsets(("c", 3.0))
    keeper.turn(10.0)
    assert keeper.take_sent(ClockAdjust) == []
    assert keeper.events_of(ClockRound) == []
    assert asked(keeper) == []


def test_status_contains_the_state_of_the_clock():
    keeper = Timekeeper("b")
    keeper.reply_with_offsets(("b", 3.0))
    status = keeper.ask(request("status"))
    assert status["clock_adjustment"] == pytest.approx(1.5)
    assert status["clock_offset"] == pytest.approx(-1.5)
    assert status["clock_how"] == "step"
    assert (status["clock_round_trip"], status["clock_error"], status["clock_drift"]) == (0.0, 0.0, None)
    assert status["lamport"] > 0
    assert status["time"] == pytest.approx(keeper.node.clock.read(keeper.time.now), rel=0, abs=1e-5)


def test_coordinators_clock_is_corrected_if_it_was_set_wrong_during_a_synchronization():
    keeper = Timekeeper("b", "c")
    keeper.reply_with_offsets(("b", 0.0))
    keeper.node.clock.skew(-HOUR)
    keeper.reply_with_offsets(("c", HOUR))
    assert keeper.left_out() == {"a": "disagrees"}
    assert keeper.adjusted() == {"b": 0.0, "c": 0.0}
    assert keeper.offset() == 0.0


# Jumps of a machine's wall clock.


def follow(server, hours):
    """Run an iteration in which the wall clock of the machine is ahead by these hours."""
    now = server.time.now
    server.node.wake(now, 1_700_000_000.0 + now + hours * HOUR)
    server.end_turn()


def test_clock_synchronization_is_cancelled_if_the_coordinators_machine_slept():
    """Otherwise the others would seem eight hours slow, and the coordinator's clock would be set back."""
    keeper = Timekeeper("b", "c")
    keeper.reply_with_offsets(("b", 0.0))
    follow(keeper, 8)
    keeper.reply_with_offsets(("c", 0.0))
    assert keeper.events_of(ClockRound) == []
    assert [event.seconds for event in keeper.events_of(ClockJumped)] == [8 * HOUR]
    assert keeper.offset() == 8 * HOUR


def test_clocks_are_synchronized_immediately_after_the_coordinators_machine_slept():
    keeper = Timekeeper("b", "c")
    follow(keeper, 8)
    keeper.asked = keeper.take_sent(ClockRequest)
    keeper.reply_with_offsets(("b", 0.0), ("c", -8 * HOUR))
    assert keeper.adjusted() == {"b": 0.0, "c": 8 * HOUR}
    assert keeper.offset() == 8 * HOUR
