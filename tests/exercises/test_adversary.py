"""Aimed runs find what blind faults miss, and stay within the manual's model of faults."""

import hashlib
import pickle
import re
from collections import Counter
from pathlib import Path

import pytest

from coreto.exercises.catalogue import DEFAULT_SEEDS, EXERCISES
from coreto.exercises.engine.flood import BUSY_ACTIONS, TICK_SECONDS
from coreto.exercises.engine.simulation import simulate
from coreto.exercises.planning.brief_runs import (
    draw_backlog,
    draw_tears,
    draw_torn_requests,
    draw_torn_stores,
    draw_torn_vote,
)
from coreto.exercises.planning.long_runs import draw_absence, draw_conversation
from coreto.exercises.planning.schedule import LinkEffect, Partition
from coreto.exercises.search import Search
from coreto.exercises.student_code.solution import Solution
from coreto.exercises.trace import Send, StepKind
from tests.exercises.attempts import BLAMED, source_with
from tests.exercises.mutants import MUTATED_PROGRAMS, mutants_of, survivors
from tests.exercises.rare_bugs import RARE_BUGS, TIMERS
from tests.support.exercises import correct_programs, edited, first_broken_rule, first_failure, solution_text
from tests.support.variants import split_seeds

PROGRAMS = correct_programs()
TIMERS_IN_CI = {
    "replicated-chat": "fast timers",
    "one-entry-raft": "slow timers",
    "majority-election": "slow timers",
    "pre-vote-election": "fast timers",
}
"""Each rare bug is in two of these designs, so CI has it with both kinds of timers."""
OTHER_TIMERS = pytest.mark.nightly("CI has the same bugs with these timers in the other design")


def with_timers(case, program, timers, name):
    return pytest.param(
        case, timers, id=f"{name}-{timers}", marks=() if TIMERS_IN_CI[program] == timers else OTHER_TIMERS
    )


@pytest.mark.parametrize(
    ("bug", "timers"),
    [with_timers(bug, bug.program, timers, f"{bug.name}, in {bug.program}") for bug in RARE_BUGS for timers in TIMERS],
)
def test_rare_bug_is_caught_with_the_default_seeds(bug, timers):
    source = edited(edited(PROGRAMS[bug.program], TIMERS[timers]), bug.edits)
    seeds = sorted(DEFAULT_SEEDS, key=lambda seed: seed not in bug.lucky_seeds)
    assert first_broken_rule(source, seeds) == bug.rule


@pytest.mark.parametrize(
    ("program", "timers"), [with_timers(name, name, timers, name) for name in TIMERS_IN_CI for timers in TIMERS]
)
def test_program_without_the_rare_bug_passes_the_same_seeds(program, timers):
    seeds = {seed for bug in RARE_BUGS if bug.program == program for seed in bug.lucky_seeds}
    assert first_broken_rule(edited(PROGRAMS[program], TIMERS[timers]), sorted(seeds)) is None


@pytest.mark.parametrize(
    ("program", "name", "seed"),
    [
        ("majority-election", "on_message: self.wait_for_coordinator() → pass", 1),
        ("pre-vote-election", "on_message: self.store(voted_for=sender) → pass", 5),
        ("paxos-chat", "prepare: self.accepted is None → True", 6),
        ("paxos-chat", "prepare: self.store(promised=self.promised) → pass", 8),
        ("paxos-chat", "on_prepare: self.store(promised=ballot) → pass", 5),
        ("paxos-chat", "on_accept: self.promised = ballot → pass", 107),
        ("paxos-chat", "on_accept: self.store(promised=ballot, accepted=self.accepted) → self.store(accepted=", 16),
        ("paxos-chat", "on_promise: self.proposal is None → True", 12),
    ],
)
def test_default_seeds_catch_mutants_that_only_short_simulation_runs_expose(program, name, seed):
    source = next(mutant.source for mutant in mutants_of(PROGRAMS[program]) if mutant.name.startswith(name))
    assert seed in DEFAULT_SEEDS
    assert first_broken_rule(source, [seed])
    assert first_broken_rule(PROGRAMS[program], [seed]) is None


@pytest.mark.parametrize(
    ("program", "edits", "source", "rule"),
    [
        (
            "replicated-chat",
            {'message["log"] >= self.log_version()': 'all(map(int.__ge__, message["log"], self.log_version()))'},
            draw_backlog,
            ("not-confirmed", "confirmed-text-missing"),
        ),
        (
            "majority-election",
            {"self.store(epoch=epoch, vote=vote)": "self.store(vote=vote); self.store(epoch=epoch)"},
            draw_torn_vote,
            ("two-coordinators",),
        ),
        (
            "viewstamped-chat",
            {"self.store(log=log, log_view=self.view)": "self.store(log=[]); self.store(log=log, log_view=self.view)"},
            draw_torn_stores,
            ("chats-differ", "confirmed-text-missing"),
        ),
        (
            "lamport",
            {"self.store(clock=clock)": "self.store(clock=0); self.store(clock=clock)"},
            draw_torn_requests,
            ("send-not-later", "clock-went-back"),
        ),
        (
            "majority-election",
            {"self.store(epoch=epoch, vote=vote)": "self.store(epoch=None); self.store(epoch=epoch, vote=vote)"},
            draw_tears,
            ("exception",),
        ),
        ("replicated-chat", {"chat=self.chat()": "chat=self.chat()[-30:]"}, draw_conversation, ("chats-differ",)),
        (
            "replicated-chat",
            {"chat=self.chat()": 'chat=",".join(self.chat()).split(",") if self.chat() else []'},
            draw_conversation,
            ("unknown-text",),
        ),
        (
            "replicated-chat",
            {"self.log[start:],": "self.log[start:] if len(self.log) < start + 20 else [],"},
            draw_absence,
            ("confirmed-text-missing",),
        ),
    ],
    ids=lambda value: getattr(value, "__name__", ""),
)
def test_extra_fault_schedule_catches_its_target_bug_and_passes_the_correct_solution(program, edits, source, rule):
    wrong = Search(Solution(Path("solution.py"), edited(PROGRAMS[program], edits)))
    exercise = wrong.exercise
    schedules = (
        exercise.draw_schedules(number, seed)[exercise.runs_per_seed(number) + position]
        for number, level in enumerate(exercise.levels, 1)
        for seed in DEFAULT_SEEDS
        for position, run in enumerate(run for run in level.occasional_runs if run.is_in(seed))
        if run.source is source
    )
    failures = ((schedule, simulate(wrong.solution, exercise.judge(schedule)).failure) for schedule in schedules)
    schedule, failure = next((schedule, failure) for schedule, failure in failures if failure)
    assert failure.rule in rule
    assert simulate(Solution(Path("solution.py"), PROGRAMS[program]), exercise.judge(schedule)).failure is None


def test_each_seed_starts_with_the_same_fault_schedules_as_in_release_0_7():
    digest = hashlib.sha256()
    for exercise in EXERCISES.values():
        for level in range(1, len(exercise.levels) + 1):
            for seed in range(20):
                for schedule in exercise.draw_schedules(level, seed)[: exercise.runs_per_seed(level)]:
                    facts = repr((schedule.node_count, schedule.requests, schedule.strikes))
                    digest.update(re.sub(r": \d+>", "", facts).encode())  # without the numbers of the enums
    assert digest.hexdigest()[:16] == "73ffe1a1c3d5c41f"


def test_first_fault_schedule_of_each_seed_is_unchanged_since_release_0_6():
    digest = hashlib.sha256()
    for exercise in EXERCISES.values():
        for level in range(1, len(exercise.levels) + 1):
            for seed in range(20):
                first = exercise.draw_schedules(level, seed)[0]
                facts = (first.node_count, first.faults, first.requests, first.latency(1, 2), first.clock_at_start(1))
                digest.update(repr(facts).encode())
    assert digest.hexdigest()[:16] == "5606c55f5e33fceb"


def test_failure_found_by_targeted_faults_is_minimized_and_reproducible_by_seed():
    source = solution_text("majority-election", {"self.store(epoch=epoch, vote=vote)": "self.store(epoch=epoch)"})
    search = Search(Solution(Path("solution.py"), source))
    failed_runs = (search.test_seed(4, seed) for seed in DEFAULT_SEEDS)
    failed_run = next(failed_run for failed_run in failed_runs if failed_run and failed_run.schedule.strikes)
    assert sum(len(strike.moves) for strike in failed_run.schedule.strikes) <= 4
    assert search.test_seed(4, failed_run.schedule.seed).schedule == failed_run.schedule
    assert search.inspect(pickle.loads(pickle.dumps(failed_run.schedule))).failure[:2] == failed_run.failure[:2]


@pytest.mark.parametrize("seeds", split_seeds(4, 10))
@pytest.mark.parametrize("name", EXERCISES)
def test_targeted_run_uses_only_the_documented_faults_for_its_level(name, seeds):
    exercise = EXERCISES[name]
    solution = Solution(Path("solution.py"), PROGRAMS[name])
    for number, level in enumerate(exercise.levels[1:], 2):
        for seed in seeds:
            _blind, aimed, *others = exercise.draw_schedules(number, seed)
            for schedule in (aimed, *(other for other in others if other.is_brief)):
                steps = simulate(solution, exercise.judge(schedule)).steps
                assert [step.time for step in steps] == sorted(step.time for step in steps)
                faults = [step.subject for step in steps if step.kind is StepKind.NETWORK]
                assert not faults or name != "bully-election"
                check_limits(faults, level.title)
                check_messages(steps, faults, schedule)
                check_crashes(steps, level.title, name, schedule.node_count)


def check_limits(faults, title):
    for fault in faults:
        if isinstance(fault, Partition):
            assert title == "partitions"
            assert fault.duration <= 4
        else:
            assert fault.duration <= 3
            is_prompt_copy = fault.effect is LinkEffect.DUPLICATE and fault.delay == 0.01
            assert fault.effect is LinkEffect.LOSE or is_prompt_copy or 0.3 <= fault.delay <= 1.5


def check_messages(steps, faults, schedule):
    """Each message that is late, copied or lost has a recorded fault that says so."""
    partitions = [fault for fault in faults if isinstance(fault, Partition)]
    link_faults = [fault for fault in faults if not isinstance(fault, Partition)]
    for step in steps:
        if step.kind is StepKind.MESSAGE:
            link = (step.cause.node, step.node)
            delay = step.time - step.cause.time - schedule.latency(*link)
            delays = [0, *(fault.delay for fault in link_faults if fault.affects(*link, step.cause.time))]
            assert any(abs(delay - allowed) < 1e-6 for allowed in delays)
        for send in (action for action in step.actions if isinstance(action, Send) and action.is_lost):
            # A strike can end a fault at the very instant at which an earlier step has lost a message to it.
            links = [(step.node, send.receiver, time) for time in (step.time, step.time - 1e-9)]
            losses = [fault for fault in link_faults if fault.effect is LinkEffect.LOSE]
            is_cut = any(partition.separates(*link) for partition in partitions for link in links)
            assert is_cut or any(loss.affects(*link) for loss in losses for link in links)


def check_crashes(steps, title, name, node_count):
    kinds = {step.kind for step in steps}
    assert StepKind.CRASH not in kinds or title != "delays, losses and duplicates"
    assert StepKind.RESTART not in kinds or title != "crashes"
    down = [node for node, step in {step.node: step for step in steps}.items() if step.kind is StepKind.CRASH]
    down_max = {"lamport": 0, "berkeley": 1, "bully-election": node_count - 1}.get(name, (node_count - 1) // 2)
    assert len(down) <= down_max
    assert name != "berkeley" or node_count not in down


def test_exercise_checker_catches_a_coordinator_that_resigns_periodically():
    edits = {
        "        self.wait()\n        self.set_timer": "        self.wait(); self.beats = 0\n        self.set_timer",
        'if self.role == "leader":\n': 'self.beats += 1\n        if self.role == "leader" and self.beats % 40 < 30:\n',
    }
    _level, failed_run = first_failure(edited(PROGRAMS["pre-vote-election"], edits), levels=[1])
    assert failed_run.failure.rule == "coordinator-changes"


def test_heavy_but_steady_traffic_is_not_reported_as_a_message_flood():
    source = solution_text("bully-election", {"HEARTBEAT_SECONDS = 0.3": "HEARTBEAT_SECONDS = 0.001"})
    assert first_failure(source, range(2, 3), [1]) is None


def test_temporary_burst_of_raft_duplicates_is_not_reported_as_a_message_flood():
    search = Search(Solution(Path("solution.py"), PROGRAMS["one-entry-raft"]))
    for level, seed in ((4, 178), (3, 405)):
        run = simulate(search.solution, search.exercise.judge(search.exercise.draw_schedule(level, seed)))
        assert run.failure is None
        action_counts = Counter(step.time // TICK_SECONDS for step in run.steps for _action in step.actions)
        assert max(action_counts.values()) > BUSY_ACTIONS, "this seed must make the traffic heavy"


def test_message_flood_report_points_to_the_send_call_rather_than_a_timer_reset():
    postponing = "for _turn in range(9): self.set_timer('election', 1)"
    echo = f"for peer in self.peers: self.send(peer, {{}}) {BLAMED}"
    source = source_with({"on_start": "self.send(1, {})", "on_message": f"{postponing}\n        {echo}"})
    solution = Solution(Path("solution.py"), source)
    exercise = EXERCISES["bully-election"]
    failure = simulate(solution, exercise.judge(exercise.draw_schedule(1, 0))).failure
    assert (failure.rule, solution.lines[failure.line - 1].strip()) == ("flood", echo)


def test_message_flood_report_does_not_point_to_a_shared_broadcast_helper():
    helper = "def broadcast(self):\n        for peer in self.peers: self.send(peer, {})"
    source = source_with({"in_class": helper, "on_start": "self.broadcast()", "on_message": "self.broadcast()"})
    exercise = EXERCISES["bully-election"]
    failure = simulate(Solution(Path("solution.py"), source), exercise.judge(exercise.draw_schedule(1, 0))).failure
    assert (failure.rule, failure.line) == ("flood", None)


@pytest.mark.parametrize(
    ("heartbeat_seconds", "busy_actions"),
    [(0.3, 150), pytest.param(0.05, BUSY_ACTIONS, marks=pytest.mark.nightly("the real threshold needs a long run"))],
)
def test_slowly_growing_traffic_is_reported_as_a_flood_at_the_responsible_send_call(
    heartbeat_seconds, busy_actions, monkeypatch
):
    monkeypatch.setattr("coreto.exercises.engine.flood.BUSY_ACTIONS", busy_actions)
    echo = "self.send(sender, message)"
    edits = {"            self.follow(sender)": f"            self.follow(sender)\n        {echo}"}
    edits["= 0.3"] = f"= {heartbeat_seconds}"
    source = solution_text("bully-election", edits | {'if message["type"] == "ELECTION":': "if False:"})
    source = edited(source, {"peer > self.id": "False", "ANSWER_SECONDS)": "ANSWER_SECONDS * (6 - self.id))"})
    failure = first_failure(source, range(2, 3), [1])[1].failure
    assert (failure.rule, source.split("\n")[failure.line - 1].strip()) == ("flood", echo)
    assert "actions per second" in failure.sentence


def test_list_of_surviving_mutants_contains_only_mutants_that_exist():
    names = {(program, mutant.name) for program in MUTATED_PROGRAMS for mutant in mutants_of(PROGRAMS[program])}
    assert set(survivors()) - names == set()
