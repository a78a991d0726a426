"""Short runs and long partitions catch wrong consensus, within the documented limits on faults."""

from dataclasses import replace

import pytest

from coreto.exercises.catalogue import DEFAULT_SEEDS
from coreto.exercises.engine.simulation import simulate
from coreto.exercises.planning.schedule import Crash, LinkFault, Partition
from tests.support.exercises import ROOT, diagram_of, edited, task_search
from tests.support.repetitions import repetitions
from tests.support.variants import split_seeds

PAXOS = (ROOT / "tests/exercises/paxos_node.py").read_text("utf-8")
TASK = '''"""Agree on one value."""
NAME, REPORTS = "consensus", [{"chosen": int}]
LEVELS = {"all": ["losses", "delays", "duplicates", "partitions", "restarts"], "long": ["long-partitions"], "none": []}
def requests(nodes, random):
    for node in nodes:
        yield random.uniform(1, 1.2), node, {"value": 111 * node}
def check_report(run, report):
    for earlier in run.reports:
        if earlier.data != report.data:
            run.fail("Two values were chosen.", earlier)
def check_end(run):
    for request in run.requests:
        if request.node not in [report.node for report in run.reports]:
            run.fail("a node is undecided", request)
'''
WAITING = """from coreto import Node
class Waiting(Node):
    values = ()
    def on_request(self, request):
        self.on_message(0, request)
        self.on_timer("tell")
        self.set_timer("choose", 8)
    def on_message(self, sender, message):
        self.values = {*self.values, message["value"]}
    def on_timer(self, name):
        if name == "choose":
            self.report(chosen=min(self.values))
        for peer in self.peers:
            self.send(peer, {"value": min(self.values)})
        self.set_timer("tell", 0.5)
"""


@pytest.mark.parametrize("line", ["self.store(promised=ballot)", "self.promised = max(self.promised, ballot)"])
def test_paxos_that_ignores_its_promise_is_caught_with_a_minimal_reproducible_run(line):
    source = edited(PAXOS, {line: "pass"})
    search = task_search(source, TASK)
    results = (search.test_seed(1, seed) for seed in DEFAULT_SEEDS)
    failed = next(result for result in results if result and result.schedule.variant)
    assert failed.failure.sentence == "Two values were chosen."
    assert len(failed.schedule.faults) <= 12
    assert task_search(source, TASK).test_seed(1, failed.schedule.seed).schedule == failed.schedule
    assert task_search(PAXOS, TASK).inspect(failed.schedule) is None


@pytest.mark.parametrize("level", [1, 2])
@pytest.mark.parametrize("seeds", split_seeds(12, 40))
def test_correct_paxos_passes(level, seeds):
    assert task_search(PAXOS, TASK).test_level(level, seeds) is None


def test_short_fault_schedule_keeps_all_requests_and_stays_within_the_documented_limits():
    search = task_search(PAXOS, TASK)
    kinds = set()
    for seed in range(repetitions(100)):
        schedule = search.exercise.short_schedule(1, seed, 1)
        faults = simulate(search.solution, search.exercise.judge(schedule)).shuffled_faults
        assert len(schedule.requests) == schedule.node_count == 3
        for fault in faults:
            kinds.add(type(fault))
            if isinstance(fault, LinkFault):
                assert fault.delay in (0, 0.01) or 0.3 <= fault.delay <= 1.5
                assert fault.time + fault.duration <= faults[0].time + 3
            else:
                assert fault.end <= faults[0].time + 4
    assert kinds == {Crash, LinkFault, Partition}


def test_consensus_that_relies_on_waiting_fails_only_under_a_long_partition():
    search = task_search(WAITING, TASK)
    schedules = (search.exercise.draw_schedules(2, seed)[-1] for seed in range(0, 80, 4))
    failed = next(result for schedule in schedules if (result := search.inspect(schedule)))
    partition = failed.schedule.faults[0]
    assert (failed.failure.sentence, partition.duration >= 30) == ("Two values were chosen.", True)
    assert search.inspect(replace(failed.schedule, faults=(replace(partition, duration=4),))) is None


def test_failure_diagram_does_not_abridge_a_faulty_paxos_round_as_a_repeat_of_the_first():
    source = edited(PAXOS, {"newest[1] if newest else ": ""})
    for seed in range(10):
        failed = task_search(source, TASK).test_seed(3, seed)
        proposals = [line for line in diagram_of(failed, source) if 'sends {"type": "accept",' in line]
        for report in failed.failure.reports:
            assert any(f'"value": {report.result["chosen"]}' in line for line in proposals)
