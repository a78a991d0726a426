"""When a protocol rule is removed, the simulator must report a violation; this shows that its checks can fail."""

import msgspec
import pytest

from coreto.simulator.cluster.fault_profile import draw_profile
from coreto.simulator.cluster.removed_rules import RULES, without
from coreto.simulator.cluster.virtual_time import Scheduler
from coreto.simulator.random_runs.run import Simulation
from tests.simulator.random_runs.mutants import FOUND_BY, OF_NAMES, OF_SLOW_LINKS
from tests.support.variants import marked

FURTHER_RULE = pytest.mark.nightly("its run takes seconds; CI removes a rule of each kind")
IN_CI = (
    *("D1 for acks", "epoch without id", "A4 truncate always", "P3 best log", "majority of who seems alive"),
    *("dedupe", "no broker key", "decisions are applied first", "read positions never fall"),
    *("liars left out of the average", "a retry keeps its id at another entrance", "M1 a new server asks again"),
    "only the owner uses a name",
)


def violation(seed, servers, rule):
    drawn = draw_profile(Scheduler(seed).stream("profile"))
    if rule in OF_SLOW_LINKS and not drawn.bandwidth:
        return ""
    has_names = rule in OF_NAMES
    profile = msgspec.structs.replace(drawn, has_names=has_names, clock_step=0.0)  # `FOUND_BY` is for exact clocks
    return Simulation(seed, servers, profile=profile).violation()


@pytest.mark.parametrize("rule", marked(FOUND_BY, FURTHER_RULE, but=IN_CI))
def test_simulator_finds_a_violation_when_a_protocol_rule_is_removed(rule, record_property):
    servers, seeds = FOUND_BY[rule]
    with without(rule):
        found = next((seed for seed in seeds if violation(seed, servers, rule)), None)
    assert found is not None
    if found > seeds.start + 1:  # each seed before it costs a second or two
        record_property(rule, f"begin its seeds in FOUND_BY at {found}")


def test_mutant_seed_table_refers_only_to_existing_protocol_rules():
    assert FOUND_BY.keys() <= RULES.keys()
