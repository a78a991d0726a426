"""Who can serve as the coordinator (replication.md §6.6)."""

import pytest
from msgspec.structs import replace

from coreto.core.consensus.fitness import TO_FALL_BEHIND, Fitness, choose_successor, find_handicap
from coreto.wire.vitals import Handicap, Vitals

QUICK = Vitals(
    rank=1,
    reaches_majority=True,
    reaches_proxy=True,
    own_seconds=0.0,
    write_seconds=0.01,
    slowest_part="disk",
    is_ready=True,
)


def voter(seconds=0.01, **changes):
    return replace(QUICK, write_seconds=seconds, **changes)


SLOW = voter(0.6)
NO_PROXY = voter(reaches_proxy=False)
NO_MAJORITY = voter(reaches_majority=False)
CASES = {
    "far slower than the quickest": (SLOW, [voter(0.5), QUICK], Handicap("disk", 0.6, 0.01)),
    "just beyond the difference": (voter(0.17), [QUICK], Handicap("disk", 0.17, 0.01)),
    "many times slower, by little": (voter(0.15), [QUICK], None),
    "just beyond the factor": (voter(0.76), [voter(0.25)], Handicap("disk", 0.76, 0.25)),
    "at the factor": (voter(0.75), [voter(0.25)], None),
    "alone": (SLOW, [], None),
    "no majority": (NO_MAJORITY, [SLOW], Handicap("majority")),
    "nobody has a majority": (NO_MAJORITY, [NO_MAJORITY], None),
    "the quick rival has no majority": (SLOW, [NO_MAJORITY], None),
    "the quick rival rebuilds its tables": (SLOW, [voter(is_eligible=False)], None),
    "no proxy": (NO_PROXY, [SLOW], Handicap("proxy")),
    "the quick rival has no proxy": (SLOW, [NO_PROXY], None),
    "dead proxy": (NO_PROXY, [NO_PROXY], None),
    "slow beside a dead proxy": (voter(0.6, reaches_proxy=False), [NO_PROXY], Handicap("disk", 0.6, 0.01)),
}


@pytest.mark.parametrize(("own", "rivals", "handicap"), CASES.values(), ids=CASES)
def test_round_finds_a_handicap_only_if_a_rival_would_serve_better(own, rivals, handicap):
    assert find_handicap(own, rivals, TO_FALL_BEHIND) == handicap


def test_successor_is_the_highest_rank_that_is_ready_and_better():
    rivals = {"a": voter(0.05, rank=2), "b": QUICK, "c": voter(rank=3, is_ready=False), "d": voter(0.5, rank=4)}
    assert choose_successor(SLOW, rivals) == "a"
    assert choose_successor(QUICK, rivals) == ""


class Rounds:
    def __init__(self):
        self.fitness, self.now = Fitness(), 0.0

    def run(self, own, seconds, step=0.5):
        for _ in range(round(seconds / step)):
            self.now += step
            self.fitness.on_round(own, [QUICK], step, self.now)
        return self.fitness


def test_slowness_is_a_handicap_once_it_has_lasted_five_seconds():
    rounds = Rounds()
    assert rounds.run(SLOW, 4.5).can_serve
    assert rounds.run(SLOW, 0.5).handicap == Handicap("disk", 0.6, 0.01)


def test_one_long_stop_is_no_handicap():
    assert Rounds().run(voter(60.0), 60, step=60).can_serve


@pytest.mark.parametrize(("bad_seconds", "can_serve"), [(2, True), (3, False)])
def test_recurring_slowness_counts_only_if_it_fills_most_of_the_time(bad_seconds, can_serve):
    rounds = Rounds()
    for _ in range(10):
        rounds.run(QUICK, 2)
        rounds.run(SLOW, bad_seconds)
    assert rounds.fitness.can_serve is can_serve


def test_suspected_voter_is_ready_again_without_a_quiet_time():
    rounds = Rounds()
    assert not rounds.run(SLOW, 0.5).is_ready(10, rounds.now)
    assert rounds.run(QUICK, 0.5).is_ready(10, rounds.now)


def test_cured_voter_can_serve_after_five_seconds_and_is_ready_after_the_quiet_time():
    rounds = Rounds()
    rounds.run(SLOW, 60)
    assert not rounds.run(QUICK, 4.5).can_serve
    assert rounds.run(QUICK, 0.5).can_serve
    assert [rounds.fitness.is_ready(10, now) for now in (69.5, 70)] == [False, True]


def test_symptom_outlasts_two_good_rounds_and_returns_with_a_relapse():
    rounds, slow_disk = Rounds(), Handicap("disk", 0.6, 0.01)
    assert rounds.fitness.symptom is None
    steps = ((SLOW, 4.5), (SLOW, 0.5), (QUICK, 1), (QUICK, 0.5), (SLOW, 0.5))
    assert [rounds.run(*step).symptom for step in steps] == [None, slow_disk, slow_disk, None, slow_disk]


def test_relapse_restarts_the_quiet_time():
    rounds = Rounds()
    for own, seconds in ((SLOW, 5), (QUICK, 4), (SLOW, 1), (QUICK, 5)):
        rounds.run(own, seconds)
    assert [rounds.fitness.is_ready(10, now) for now in (19.5, 20)] == [False, True]


def test_speed_between_the_margins_keeps_either_verdict():
    rounds = Rounds()
    assert rounds.run(voter(0.13), 20).can_serve
    rounds.run(SLOW, 5)
    assert not rounds.run(voter(0.13), 20).can_serve


def test_handicap_has_the_usual_cause_with_its_latest_figure():
    rounds = Rounds()
    rounds.run(SLOW, 60)
    rounds.run(voter(0.7), 0.5)
    assert rounds.run(NO_PROXY, 0.5).handicap == Handicap("disk", 0.7, 0.01)
    assert rounds.run(NO_PROXY, 2).handicap == Handicap("proxy")
