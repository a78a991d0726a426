"""The judges accept every correct program, and catch the mistakes that students make."""

from operator import attrgetter
from pathlib import Path

import pytest

from coreto.exercises.catalogue import DEFAULT_SEEDS, EXERCISES
from coreto.exercises.search import REPEATED_SEEDS, Search
from coreto.exercises.student_code.solution import Solution
from tests.exercises.mistakes import MISTAKES
from tests.support.exercises import correct_programs, first_failure, solution_text, starter_path
from tests.support.repetitions import repetitions
from tests.support.variants import marked, nightly_unless_repeated

CORRECT_PROGRAMS = correct_programs()
FOUND_LATE = (
    "a follower acknowledges before it stores",
    "a duplicated vote counts twice",
    "a candidate with an older log gets votes",
    "the coordinator confirms what only it has stored",
)
LONG_SEARCH = pytest.mark.nightly("a long search; CI has other mistakes in the same exercise")
SECOND_DESIGN = nightly_unless_repeated("a second design; CI judges the solution of the same exercise")
FURTHER_SEEDS = nightly_unless_repeated("further seeds; CI runs the first 4")
FURTHER_RANGES = [*(range(first, first + 2) for first in range(0, 12, 2)), range(12, repetitions(20))]
"""Most are short, because only the first two seeds of a search get the check that the nodes share no memory."""
name_of = attrgetter("name")


@pytest.mark.parametrize(
    ("seeds", "repeated_seeds"),
    [
        pytest.param(range(4), 1, id="first seeds"),
        *(
            pytest.param(seeds, REPEATED_SEEDS, id=f"from {seeds.start}", marks=FURTHER_SEEDS)
            for seeds in FURTHER_RANGES
        ),
    ],
)
@pytest.mark.parametrize("name", marked(CORRECT_PROGRAMS, SECOND_DESIGN, only=["replicated-chat, another design"]))
def test_correct_program_passes_every_level(name, seeds, repeated_seeds, monkeypatch):
    """A repeated seed costs as much as several others."""
    monkeypatch.setattr("coreto.exercises.search.REPEATED_SEEDS", repeated_seeds)
    assert first_failure(CORRECT_PROGRAMS[name], seeds) is None


@pytest.mark.parametrize("mistake", marked(MISTAKES, LONG_SEARCH, only=FOUND_LATE, name=name_of), ids=name_of)
def test_each_known_student_mistake_is_caught_with_the_default_seeds(mistake):
    search = Search(Solution(Path("solution.py"), solution_text(mistake.exercise, mistake.edits)))
    failed_run = next(result for seed in DEFAULT_SEEDS if (result := search.test_seed(mistake.level, seed)))
    assert failed_run.failure.line is None, "the edit must not merely raise an exception"


@pytest.mark.parametrize(
    ("exercise", "rule"),
    [
        ("lamport", "received-before-sent"),
        ("berkeley", "clocks-differ"),
        ("bully-election", "lower-node-won"),
        ("majority-election", "two-coordinators"),
        ("replicated-chat", "chats-differ"),
    ],
)
def test_starter_code_fails_the_first_level_for_the_expected_reason(exercise, rule):
    level, failed_run = first_failure(starter_path(exercise).read_text("utf-8"))
    assert (level, failed_run.failure.rule) == (1, rule)


@pytest.mark.parametrize("exercise", EXERCISES)
def test_node_that_does_nothing_fails_every_level(exercise):
    source = f"from coreto import Node\nclass Idle(Node):\n    exercise = {exercise!r}\n"
    for level in range(1, len(EXERCISES[exercise].levels) + 1):
        assert first_failure(source, range(1), [level]) is not None


def test_election_with_a_fixed_coordinator_fails_without_a_majority():
    source = """
from coreto import Node
class Fixed(Node):
    exercise = "majority-election"
    def on_start(self):
        self.report(coordinator=1, epoch=1)
"""
    assert first_failure(source, levels=[3])[1].failure.rule == "coordinator-down"
    assert first_failure(source, levels=[4])[1].failure.rule == "no-majority"


def test_failure_is_shrunk_to_the_faults_and_requests_that_it_needs():
    _level, failed_run = first_failure(solution_text("lamport", {"self.store(clock=clock)": "pass"}))
    schedule = failed_run.schedule
    assert [type(fault).__name__ for fault in schedule.faults] == ["Crash"]
    assert len(schedule.requests) == 2


def test_exercise_checker_catches_a_value_lost_in_a_crash_between_report_and_store():
    last_line = 'self.report(sent=request["text"], clock=self.clock)'
    edits = {
        "self.advance_to(self.clock + 1)": "self.clock += 1",
        last_line: f"{last_line}; self.store(clock=self.clock)",
    }
    level, failed_run = first_failure(solution_text("lamport", edits))
    assert level == 3
    assert any(step.kind.value == "crash" and step.subject is not None for step in failed_run.run.steps)


def test_exercise_checker_warns_only_if_a_coordinator_keeps_re_electing_itself():
    programs = {name: source for name, source in correct_programs().items() if "election" in name}
    programs["restless"] = solution_text("majority-election", {' and self.role != "coordinator"': ""})
    warned = [name for name, source in programs.items() if Search(Solution(Path("mine.py"), source)).warnings()]
    assert warned == ["restless"]
