"""Who is fit to coordinate (replication.md §6.6)."""

import pytest
from msgspec.structs import replace

from coreto.core.consensus.fitness import TO_FALL_BEHIND, Fitness, choose_successor, find_unfit_reason
from coreto.wire.vitals import UnfitReason, Vitals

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
NO_BROKER = voter(reaches_broker=False)
CASES = {
    "no broker": (NO_BROKER, [SLOW], UnfitReason("broker")),
    "the quick peer has no broker": (SLOW, [NO_BROKER], None),
    "dead broker": (NO_BROKER, [NO_BROKER], None),
    "one lacks the broker, the other the proxy": (NO_BROKER, [NO_PROXY], None),
    "the peer waits for our disk": (
        voter(0.7, own_seconds=0.6),
        [voter(0.6, own_seconds=0.02)],
        UnfitReason("disk", 0.6, 0.02),
    ),
    "we wait for the peer's disk": (SLOW, [voter(0.6, own_seconds=0.6)], None),
    "far slower than the quickest": (SLOW, [voter(0.5), QUICK], UnfitReason("disk", 0.6, 0.01)),
    "just beyond the difference": (voter(0.17), [QUICK], UnfitReason("disk", 0.17, 0.01)),
    "many times slower, by little": (voter(0.15), [QUICK], None),
    "just beyond the factor": (voter(0.76), [voter(0.25)], UnfitReason("disk", 0.76, 0.25)),
    "at the factor": (voter(0.75), [voter(0.25)], None),
    "alone": (SLOW, [], None),
    "no majority": (NO_MAJORITY, [SLOW], UnfitReason("majority")),
    "nobody has a majority": (NO_MAJORITY, [NO_MAJORITY], None),
    "the quick peer has no majority": (SLOW, [NO_MAJORITY], None),
    "the quick peer rebuilds its tables": (SLOW, [voter(is_eligible=False)], None),
    "no proxy": (NO_PROXY, [SLOW], UnfitReason("proxy")),
    "the quick peer has no proxy": (SLOW, [NO_PROXY], None),
    "dead proxy": (NO_PROXY, [NO_PROXY], None),
    "slow beside a dead proxy": (voter(0.6, reaches_proxy=False), [NO_PROXY], UnfitReason("disk", 0.6, 0.01)),
}


@pytest.mark.parametrize(("own", "peers", "reason"), CASES.values(), ids=CASES)
def test_voter_is_considered_slow_only_if_a_peer_is_faster(own, peers, reason):
    assert find_unfit_reason(own, peers, TO_FALL_BEHIND) == reason


WAITING = voter(is_ready=False)
SUCCESSORS = {
    "highest ready rank": (SLOW, [voter(0.05, rank=2), QUICK, voter(rank=3, is_ready=False), voter(0.5, rank=4)], "a"),
    "no gain": (QUICK, [QUICK], ""),
    "far better than a higher rank": (NO_PROXY, [voter(0.6, rank=2), QUICK], "b"),
    "quick, but deaf to the broker": (SLOW, [NO_BROKER], ""),
    "the broker for the proxy": (NO_PROXY, [NO_BROKER], ""),
    "nobody has a majority": (voter(0.6, reaches_majority=False), [NO_MAJORITY], ""),
    "rebuilding": (SLOW, [voter(is_eligible=False)], ""),
    "speed waits for the handover delay": (SLOW, [WAITING], ""),
    "a missing proxy does not": (NO_PROXY, [WAITING], "a"),
    "hardly less unfit": (voter(1.5), [voter(0.6, is_ready=False, unfit_reason=UnfitReason("disk"))], ""),
    "far less unfit": (voter(2.0), [voter(0.6, is_ready=False, unfit_reason=UnfitReason("disk"))], "a"),
}


@pytest.mark.parametrize(("own", "peers", "successor"), SUCCESSORS.values(), ids=SUCCESSORS)
def test_unfit_coordinator_picks_a_successor_only_if_it_is_clearly_faster(own, peers, successor):
    assert choose_successor(own, dict(zip("abcd", peers, strict=False))) == successor


class Rounds:
    def __init__(self):
        self.fitness, self.now = Fitness(), 0.0

    def run(self, own, seconds, step=0.5, peers=(QUICK,)):
        delays = {"disk": 0.0, "links": 0.0, own.slowest_part: own.write_seconds}
        for _ in range(round(seconds / step)):
            self.now += step
            self.fitness.on_round(own, peers, step, self.now, delays)
        return self.fitness


def test_slow_voter_is_unfit_after_six_seconds():
    rounds = Rounds()
    assert (rounds.fitness.reason, rounds.fitness.displayed_reason) == (None, None)
    assert not rounds.run(SLOW, 5.5).is_unfit
    assert rounds.run(SLOW, 0.5).reason == UnfitReason("disk", 0.6, 0.01)


def test_single_long_stall_does_not_make_a_voter_unfit():
    assert not Rounds().run(voter(60.0), 60, step=60).is_unfit


@pytest.mark.parametrize(("bad_seconds", "is_unfit"), [(2, False), (3, True)])
def test_intermittently_slow_voter_is_unfit_only_if_it_is_slow_most_of_the_time(bad_seconds, is_unfit):
    rounds = Rounds()
    for _ in range(10):
        rounds.run(QUICK, 2)
        rounds.run(SLOW, bad_seconds)
    assert rounds.fitness.is_unfit is is_unfit


def test_briefly_slow_voter_is_eligible_to_lead_again_without_a_cooldown():
    rounds = Rounds()
    assert not rounds.run(SLOW, 0.5).is_ready(10, rounds.now)
    assert rounds.run(QUICK, 0.5).is_ready(10, rounds.now)


def test_recovered_voter_is_fit_after_six_seconds_and_eligible_to_lead_after_a_cooldown():
    rounds = Rounds()
    rounds.run(SLOW, 60)
    assert rounds.run(QUICK, 5.5).is_unfit
    assert not rounds.run(QUICK, 0.5).is_unfit
    assert [rounds.fitness.is_ready(10, now) for now in (69.5, 70)] == [False, True]


def test_unfit_warning_clears_shortly_after_recovery_and_returns_on_a_relapse():
    rounds, no_proxy = Rounds(), UnfitReason("proxy")
    steps = ((NO_PROXY, 5.5), (NO_PROXY, 0.5), (QUICK, 1), (QUICK, 0.5), (NO_PROXY, 0.5), (QUICK, 1.5))
    assert [rounds.run(*step).displayed_reason for step in steps] == [None, no_proxy, no_proxy, None, no_proxy, None]


def test_unfit_warning_stays_visible_between_episodes_of_an_intermittent_fault():
    rounds = Rounds()
    steps = ((SLOW, 2), (QUICK, 1), (SLOW, 1), (SLOW, 4), (QUICK, 5.5), (QUICK, 18.5), (SLOW, 6), (QUICK, 1.5))
    shown = [rounds.run(*step).displayed_reason is not None for step in steps]
    assert shown == [False, False, False, True, True, False, True, False]


def test_relapse_of_an_unfit_voter_delays_its_recovery_and_restarts_its_cooldown():
    rounds = Rounds()
    for own, seconds in ((SLOW, 6), (QUICK, 3), (SLOW, 1), (QUICK, 15.5)):
        assert rounds.run(own, seconds).is_unfit
    assert rounds.run(QUICK, 0.5).is_fit
    assert [rounds.fitness.is_ready(20, now) for now in (29.5, 30)] == [False, True]


def test_voter_fitness_does_not_change_while_its_latency_is_between_the_two_thresholds():
    rounds = Rounds()
    assert not rounds.run(voter(0.13), 20).is_unfit
    rounds.run(SLOW, 6)
    assert rounds.run(voter(0.13), 20).is_unfit
    assert rounds.run(voter(0.13, slowest_part="links"), 0.5).reason == UnfitReason("links", 0.13, 0.01)


@pytest.mark.parametrize("own", [voter(0.6, own_seconds=0.6), NO_PROXY, NO_BROKER])
def test_voter_stays_unfit_when_its_peers_get_the_same_fault(own):
    rounds = Rounds()
    cause = rounds.run(own, 6).reason.cause
    assert rounds.run(own, 60, peers=[own]).displayed_reason.cause == cause
    assert rounds.run(QUICK, 6, peers=[own]).is_fit


def test_voter_among_slow_peers_recovers_when_it_matches_their_speed():
    rounds = Rounds()
    assert rounds.run(voter(2.0), 6, peers=[SLOW]).is_unfit
    assert rounds.run(SLOW, 6, peers=[SLOW]).is_fit


def test_unfit_reason_reflects_the_latest_measurements_and_the_current_fault():
    rounds = Rounds()
    rounds.run(SLOW, 60)
    assert rounds.run(voter(0.7), 0.5, peers=[voter(0.2, own_seconds=0.02)]).reason == UnfitReason("disk", 0.7, 0.2)
    assert rounds.run(voter(0.8), 0.5, peers=[]).reason == UnfitReason("disk", 0.8, 0.2)
    assert rounds.run(NO_PROXY, 0.5).reason == UnfitReason("proxy")
