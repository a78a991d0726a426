"""The search over event orders finds nothing in the real protocol, and finds every consensus mutant."""

import pytest

from coreto.simulator.cluster.removed_rules import without
from coreto.simulator.scripts.player import Game, read_script
from tests.simulator.search.director import run_seed
from tests.simulator.search.mutants import FIRST_SEEDS
from tests.simulator.search.orders import failure_script, main, search
from tests.simulator.search.trial import RECOVER, replay
from tests.support.repetitions import repetitions

SEEDS_PER_TEST = 20
SEEDS_PER_MUTANT = 2000


@pytest.mark.parametrize("first", range(0, repetitions(7) * SEEDS_PER_TEST, SEEDS_PER_TEST))
def test_random_event_orderings_violate_no_invariant(first):
    seed, trial = search(range(first, first + SEEDS_PER_TEST))
    assert not trial.failure, failure_script(seed, trial)


@pytest.mark.parametrize(("rule", "first"), FIRST_SEEDS.items())
def test_event_order_search_finds_a_violation_when_a_protocol_rule_is_disabled(rule, first, record_property):
    with without(rule):
        seed, trial = search(range(first, first + SEEDS_PER_MUTANT))
    assert isinstance(trial.failure, AssertionError)
    assert not replay(trial.steps).failure, "with the rule, the same steps must pass"
    if seed > first + 10:
        record_property(rule, f"set its seed in FIRST_SEEDS to {seed}")


def test_event_order_search_prints_a_failure_as_a_short_replayable_script(tmp_path, capsys):
    assert main(["--without", "D1 for promises"]) == 1
    file = tmp_path / "found.txt"
    file.write_text(capsys.readouterr().out, "utf-8")
    game = Game(read_script(file), lacks_rule=True)
    while not game.is_over:
        game.next()
    assert "before storing it on disk" in game.steps[-1].broken.written
    assert len(game.steps) <= 5


def test_event_order_search_produces_the_same_script_for_the_same_seed():
    trial = run_seed(1)
    assert trial.commands == run_seed(1).commands == replay(trial.steps).commands


def test_event_order_search_fails_if_the_cluster_does_not_recover(monkeypatch):
    monkeypatch.setattr("tests.simulator.search.trial.RECOVERY_SECONDS", 3)
    assert replay(["stage 3 strict", "crash s1", RECOVER]).verdict is None
    assert replay(["stage 3 strict", "pause s1", RECOVER]).verdict == "ExpectationError"
