"""Scenarios on real clusters: the expected verdict, and `invalid` after one change.

The change removes a rule of the protocol, or replaces a line of the scenario.
"""

import re
import threading

import msgspec
import pytest

from coreto.client.inbox import InboxWorker
from coreto.core.chat.deduplication import Deduplicator
from coreto.core.clocks.clock_follower import ClockFollower
from coreto.core.consensus.replication import CoordinatorState
from coreto.core.lamport import Lamport
from coreto.journal.events import FirstAcknowledged
from coreto.launcher.supervision.runner import StartError
from coreto.teaching.scenarios import execution, stage
from coreto.teaching.scenarios.reading import names
from coreto.teaching.scenarios.run import CrashCollector
from coreto.teaching.scenarios.stage import Deadline, ScenarioCluster
from tests.support.running import holdings
from tests.support.variants import marked
from tests.support.waiting import wait_until
from tests.teaching.scenarios.conftest import altered, broken, built_in, run

pytestmark = pytest.mark.processes

waits_in_vain = pytest.mark.nightly("waits for deadlines to pass; CI changes a line of other scenarios")
further_rule = pytest.mark.nightly("CI removes the majority, the deduplication and Lamport's rule")


def assert_valid(report):
    assert report.verdict == "valid", [(row.rule, row.findings) for row in report.rules if not row.passed] or report


def assert_not_as_wanted(report, rule):
    """Check that the verdict is invalid, with this rule among the reasons."""
    assert report.verdict == "invalid", report
    assert rule in broken(report), broken(report)


def assert_broken(report, rule):
    """Check that the verdict is invalid because of this rule, and that a message is named."""
    assert_not_as_wanted(report, rule)
    finding = broken(report)[rule].findings[0]
    assert finding.message
    assert finding.what
    return finding


@pytest.fixture
def soon(monkeypatch):
    """Wait only briefly for conditions that cannot come true, on any machine."""
    monkeypatch.setattr(execution, "END_SECONDS", 4.0)
    monkeypatch.setattr(stage, "EXTENSION_FACTOR", 1.0)
    monkeypatch.setattr(stage, "EXTENDED_LENGTH_MAX", 100.0)


def test_scenario_run_passes_its_checks_and_leaves_no_files():
    before = holdings()
    told: list[str] = []
    report = run(built_in("coordinator-killed"), told.append)
    assert_valid(report)
    assert report.figures.acknowledged >= 40
    assert report.figures.elections >= 2
    assert any("/kill" in line for line in told)
    wait_until(lambda: holdings() <= before, "everything is given back")


def test_crashed_thread_is_reported_with_its_name_and_error():
    def crash():
        raise OSError("no event loop")

    before, crashes = threading.excepthook, CrashCollector()
    thread = threading.Thread(target=crash, name="keeper")
    thread.start()
    thread.join()
    crashes.close()
    assert crashes.take() == "The thread keeper stopped with the error OSError('no event loop')."
    assert threading.excepthook is before


def test_messages_lost_by_commits_without_a_majority_are_reported(monkeypatch, soon):
    """C1: an entry is committed when a majority has it; here one disk is enough."""

    def count(self):
        self.commit_index = max(self.commit_index, self._log.durable_index)

    monkeypatch.setattr(CoordinatorState, "advance_commit_index", count)
    finding = assert_broken(run(split_and_killed()), "stored")
    assert finding.message not in ("", "-")


def split_and_killed():
    """A split brain: the isolated coordinator is killed, and its acknowledged writes are lost."""
    return altered(
        "split-brain",
        'event = { event = "first_acknowledged" }\n',
        'acknowledged = 10\ndo = ["/kill {first}"]\n\n[[steps]]\nevent = { event = "first_acknowledged" }\n',
    )


@pytest.mark.parametrize(
    "name",
    marked(
        [name for name in names() if name != "coordinator-killed"],  # the first test of this file runs it
        pytest.mark.nightly("the three slowest scenarios; CI runs the others"),
        only=["highest-returns", "duplicate-requests", "slow-coordinator"],
    ),
)
def test_every_scenario_gives_its_expected_verdict(name):
    assert_valid(run(built_in(name)))


def do_nothing(*_arguments):
    pass


def execute_again(_deduplicator, index, entry, command, execute):
    return execute(index, entry, command)


def without_waiting_for_the_correction(name):
    return altered(name, 'event = { event = "clock_corrected", name = "{second}", how = "step" }', "seconds = 1")


@pytest.mark.parametrize(
    ("removal", "read", "name", "rule", "pattern"),
    [
        (
            (Deduplicator, "_execute_once", execute_again),
            built_in,
            "duplicate-requests",
            "once",
            "is stored more than once",
        ),
        ((Lamport, "receive", do_nothing), built_in, "first-election", "monitored", ""),
        pytest.param(
            (ClockFollower, "on_adjust", do_nothing),
            without_waiting_for_the_correction,
            "clocks-and-a-liar",
            "clocks",
            "^s[123]: ",
            marks=further_rule,
        ),
        pytest.param(
            (InboxWorker, "_send_fetch", do_nothing),
            built_in,
            "slow-joiner",
            "heard",
            "never received",
            marks=further_rule,
        ),
    ],
    ids=["deduplication", "Lamport", "clock correction", "fetching history"],
)
def test_run_without_one_rule_of_the_protocol_is_invalid(monkeypatch, soon, removal, read, name, rule, pattern):
    monkeypatch.setattr(*removal)
    finding = assert_broken(run(read(name)), rule)
    assert re.search(pattern, f"{finding.message}: {finding.what}")


def altered_and_short(name, old, new):
    """Return an altered scenario with short time limits after the altered step. The earlier ones must succeed."""
    scenario = altered(name, old, new)
    pairs = zip(scenario.steps, built_in(name).steps, strict=True)
    kept = next((number for number, (step, original) in enumerate(pairs, 1) if step != original), 0)
    shortened = (msgspec.structs.replace(step, deadline=4.0) for step in scenario.steps[kept:])
    return msgspec.structs.replace(scenario, steps=(*scenario.steps[:kept], *shortened))


class TestWithOneLineChanged:
    """Scenarios with one changed line."""

    @pytest.mark.parametrize(
        ("alter", "name", "old", "new", "rule", "words"),
        [
            (altered, "first-election", 'event = "announced"\nname = "{first}"', 'event = "halted"', "happened", ""),
            pytest.param(
                altered_and_short,
                "split-brain",
                'do = ["/heal"]',
                "seconds = 0.1",
                "caught_up",
                "lacks the message",
                marks=waits_in_vain,
            ),
            pytest.param(
                altered_and_short, "no-majority", 'do = ["/restart {third}"]', "", "progress", "", marks=waits_in_vain
            ),
            pytest.param(
                altered_and_short, "coordinator-killed", 'do = ["/kill {first}"]', "", "steps", "", marks=waits_in_vain
            ),
        ],
        ids=["event", "healing", "majority", "condition of a step"],
    )
    def test_run_is_invalid_and_names_what_never_came(self, alter, name, old, new, rule, words, soon):
        assert words in assert_broken(run(alter(name, old, new)), rule).what

    def test_forbidden_event_makes_a_run_invalid(self, soon):
        scenario = altered(
            "first-election", '[[expect.happen]]\nevent = "announced"', '[[expect.never]]\nevent = "announced"'
        )
        assert ":" in assert_broken(run(scenario), "never").message

    def test_scenario_fails_if_a_rule_expected_to_be_violated_holds(self, soon):
        scenario = altered("lamport-and-wall-clock", '"/skew {first} -3s"', '"/skew {first} +3s"')
        assert_not_as_wanted(run(scenario), "wall_clock")

    @pytest.mark.parametrize(
        ("name", "old", "new", "rule"),
        [
            pytest.param("highest-returns", "stable = 1.5", "preempt = false", "steps", marks=waits_in_vain),
            ("prefix-topics", '"rua", "ruazinha"', '"rua", "praia"', "bare_exact"),
            pytest.param("reference-lost", '"/kill {first}"', '"/kill {second}"', "steps", marks=waits_in_vain),
            pytest.param("paused-coordinator", 'do = ["/resume {first}"]', "", "caught_up", marks=waits_in_vain),
            pytest.param(
                "lossy-network", 'do = ["/heal"]', 'do = ["/partition s1 | s2,s3"]', "caught_up", marks=waits_in_vain
            ),
            pytest.param("blank-disk", " --blank-disk", "", "steps", marks=waits_in_vain),
        ],
    )
    def test_run_is_invalid_if_a_changed_scenario_line_prevents_the_expected_outcome(self, name, old, new, rule, soon):
        assert_not_as_wanted(run(altered_and_short(name, old, new)), rule)


# Unknown.


def test_cluster_that_does_not_start_makes_the_verdict_unknown(monkeypatch):
    def fail(self):
        raise StartError("the disk is full")

    monkeypatch.setattr(ScenarioCluster, "_start", fail)
    report = run(built_in("first-election"))
    assert report.verdict == "unknown"
    assert "the disk is full" in report.why_unknown[0]


def test_stalled_machine_makes_the_verdict_unknown(monkeypatch):
    monkeypatch.setattr(Deadline, "state", property(lambda self: "too_slow"))
    report = run(built_in("coordinator-killed"))
    assert report.verdict == "unknown"
    assert report.why_unknown


def test_subscriber_gets_every_message_from_history_if_the_proxy_is_killed():
    scenario = altered("slow-joiner", "acknowledged = 60", 'acknowledged = 10\ndo = ["/kill proxy"]')
    assert_valid(run(scenario))


def test_event_matches_a_pattern_only_if_all_given_fields_are_equal():
    from coreto.teaching.scenarios.patterns import matches_event

    event = FirstAcknowledged(role="server", name="s1", epoch=2, index=7)
    assert matches_event({"event": "first_acknowledged", "name": "s1", "epoch": 2}, event)
    assert not matches_event({"event": "first_acknowledged", "name": "s2"}, event)
    assert not matches_event({"event": "announced", "name": "s1"}, event)


@pytest.mark.expects_crash("KeyError")
def test_crash_of_a_reading_client_makes_the_verdict_unknown(monkeypatch, soon):
    def crash(_reader):
        raise KeyError("messages")

    monkeypatch.setattr("coreto.teaching.scenarios.workload.Reader._repeat", crash)
    report = run(built_in("first-election", readers=1))
    assert report.verdict == "unknown"
    assert "KeyError('messages')" in report.why_unknown[0]
