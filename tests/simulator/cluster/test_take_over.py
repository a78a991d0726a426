"""Simulated labs end with one first machine and one teacher, and do not when a rule is removed (take-over.md)."""

import pytest

from coreto.core import take_over
from tests.simulator.cluster.take_over import Lab
from tests.support.variants import split_seeds


def sealed_only(survey, key):
    return sorted(filter(key.has_sealed, survey.answers.values()), key=take_over._version, reverse=True)


REMOVED = {
    "generations are compared": (take_over, "is_newer", lambda one, other: False),
    "a tie is broken": (take_over, "_version", lambda first: (first.generation[0], first.revision)),
    "revisions are compared": (take_over, "_version", lambda first: first.generation),
    "a majority is believed": (take_over.Survey, "credible", sealed_only),
    "servers are called": (take_over.Claimant, "_needs_call", lambda *arguments, is_connected: False),
}


@pytest.mark.parametrize("seeds", split_seeds(100, 500))
def test_takeover_simulation_always_ends_with_one_first_machine_and_one_teacher(seeds):
    assert {seed: broken for seed in seeds if (broken := Lab(seed).run())} == {}


@pytest.mark.parametrize("rule", REMOVED)
def test_takeover_simulation_finds_a_violation_when_a_protocol_rule_is_removed(rule, monkeypatch):
    monkeypatch.setattr(*REMOVED[rule])
    assert any(Lab(seed).run() for seed in range(100))
