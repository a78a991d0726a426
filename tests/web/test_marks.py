"""Every mark of a tab stands for an event: the tabs' models (`marks.js`) against the truth of the simulator."""

import itertools
import random
from pathlib import Path

import pytest

from coreto.core.settings import DEFAULTS
from coreto.journal.events import FaultChanged, PreVoteStarted, RoleChanged, Suspected
from coreto.simulator.scripts.text import role_text
from coreto.web.timeline.frames import frames_of_journal, with_own_times
from tests.simulator.cluster.lasting_faults import LastingFaults
from tests.support.javascript import JavaScriptFunction
from tests.support.tabs import scripted

marks_of = JavaScriptFunction(Path(__file__).with_name("marks.js"), seconds=60)
_close_script = marks_of.closing_fixture()
pytestmark = pytest.mark.processes
OPENING = ("login ana", "run 0.2", "login bia", "run 0.2", "channel ana geral", "run 0.2")
FAILURES = {
    "crash": (["crash s3", "disconnect s1 s3", "disconnect s2 s3"], ["restart s3"]),
    "pause": (["pause s3"], ["resume s3"]),
    "partition": (["partition s3 | s1 s2 broker"], ["heal"]),
}
MOMENTS = ([], ["hold s3 s1 append", "hold s3 s2 append"], ["hold s3 broker answers"], ["hold s1 s3", "hold s2 s3"])
"""How far a write gets before its coordinator fails."""
CASES = list(itertools.product(MOMENTS, FAILURES.values()))


def drawn(events):
    return marks_of(list(frames_of_journal(with_own_times(events))))


def failed_writes(seed):
    """Return a run in which the coordinator fails during a write, and returns, once or twice. The first seeds have
    each case once."""
    chance, commands = random.Random(seed), list(OPENING)
    cases = [CASES[seed]] if seed < len(CASES) else chance.choices(CASES, k=2)
    for number, (moment, (failure, repair)) in enumerate(cases):
        write = f"publish {chance.choice(['ana', 'bia'])} geral text{number}"
        steps = [*moment, write, "run 0.05", *failure, "release", "run 3", *repair, "run 3"]
        commands += [_with_s2_as_coordinator(step) for step in steps] if number else steps
    return scripted(3, *commands)


def _with_s2_as_coordinator(step):
    return " ".join({"s2": "s3", "s3": "s2"}.get(word, word) for word in step.split())


def true_log(server):
    log = server.node.log
    return {index: entry.body for index, entry in log.entries(1, log.last.index)}


def first_indexes(log):
    """Return the first index of each text, which is the one that takes effect."""
    writes = [(body.text, index) for index, body in log.items() if getattr(body, "kind", "") == "publish"]
    return dict(reversed(writes))


def check_writes(seed):
    """Return how many entries repeat a request."""
    events, stage = failed_writes(seed)
    marks = drawn(events)
    log = true_log(stage.servers["s1"])
    firsts = first_indexes(log)
    repeats = {index: firsts[body.text] for index, body in log.items() if getattr(body, "text", "") in firsts}
    repeats = {index: first for index, first in repeats.items() if index != first}
    assert marks["sends"] == sorted(firsts.values()), seed
    assert marks["receipts"] == [True] * len(marks["receipts"]), seed
    for name, row in marks["logs"].items():
        assert len(row) == len(true_log(stage.servers[name])), seed
        shown = {entry["index"]: int(entry["topic"]) for entry in row if entry and entry["kind"] == "repeat"}
        assert shown == repeats, seed
    return len(repeats)


@pytest.mark.parametrize(
    "seeds",
    [range(len(CASES)), pytest.param(range(len(CASES), 100), marks=pytest.mark.nightly("further seeds"))],
    ids=["few", "many"],
)
def test_duplicate_log_entries_of_a_request_are_shown_as_repeats_of_one_message(seeds):
    repeat_counts = [check_writes(seed) for seed in seeds]
    assert min(repeat_counts) == 0 < max(repeat_counts)


@pytest.mark.parametrize("is_repaired", [False, True], ids=["take-over", "hand-over"])
@pytest.mark.parametrize("failure", FAILURES)
def test_election_phase_that_did_not_happen_is_shown_as_skipped(failure, is_repaired):
    commands, repair = FAILURES[failure]
    events, stage = scripted(3, *commands, "run 3", *([*repair, "run 24"] if is_repaired else []))
    wins = [event for event in events if isinstance(event, RoleChanged) and event.state == "coordinator"]
    marks = drawn(events)
    assert marks["winner"] == ("s3" if is_repaired else "s2")
    assert role_text(stage.servers[marks["winner"]]) == "coordinator"
    followers_events = [event for event in events if wins[-2].time < event.time <= wins[-1].time and event.lane != "s3"]
    has_happened = [any(isinstance(event, kind) for event in followers_events) for kind in (Suspected, PreVoteStarted)]
    assert has_happened == [not is_repaired] * 2
    assert marks["phases"] == ["done" if happened else "skipped" for happened in has_happened] + ["done"] * 3


@pytest.mark.parametrize("failure", ["pause", "partition"])
def test_election_after_an_unrecorded_failure_begins_when_the_coordinator_falls_silent(failure):
    failed_at = max(event.time for event in scripted(3, "run 1")[0])
    events, _stage = scripted(3, "run 1", *FAILURES[failure][0], "run 3")
    marks = drawn([event for event in events if not isinstance(event, FaultChanged)])
    assert marks["beginning"] == pytest.approx(failed_at, abs=2 * DEFAULTS.heartbeat)


def test_election_tab_shows_the_handover_reason_until_recovery():
    events = []
    run = LastingFaults(0, 3, sink=events.append)
    run.cluster.without_proxy = {"s3"}
    run.wait(8)
    marks = drawn(events)
    assert (marks["winner"], marks["unfit"]) == ("s2", ["s3 is unfit: it cannot reach the proxy"])
    run.cluster.without_proxy = set()
    run.wait(7)
    assert drawn(events)["unfit"] == []
