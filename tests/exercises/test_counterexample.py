"""Everything that a counterexample states, in the terminal and in the web interface, is compared with the run."""

import math
import re
from collections import Counter
from copy import copy
from functools import cache
from itertools import pairwise
from pathlib import Path
from random import Random

import msgpack
import pytest

from coreto.exercises.catalogue import EXERCISES
from coreto.exercises.engine.flood import BUSY_ACTIONS
from coreto.exercises.engine.simulation import simulate
from coreto.exercises.explaining.causes import loop_of, relevant_steps
from coreto.exercises.explaining.counterexample import ACTIONS_MAX, describe_steps, notes
from coreto.exercises.explaining.differences import edits as statements_for
from coreto.exercises.explaining.drawing import LANE_WIDTH, MARGIN, draw
from coreto.exercises.planning.schedule import LinkEffect, LinkFault, Partition, Schedule
from coreto.exercises.student_code.solution import Solution
from coreto.exercises.trace import CancelTimer, Report, Send, SetTimer, StepKind, Store
from coreto.exercises.variables import describe
from coreto.web.teaching.counterexample_page import counterexample_page
from tests.exercises.mistakes import MISTAKES
from tests.support.exercises import correct_programs, edited, first_failure, solution_text
from tests.support.repetitions import repetitions
from tests.support.tabs import tab
from tests.support.variants import marked, nightly_unless_repeated

FORGOTTEN_PING = """
from coreto import Node
class Bully(Node):
    exercise = "bully-election"
    def on_start(self):
        for peer in self.peers:
            if peer > self.id:
                self.send(peer, {"type": "ELECTION"})
        self.set_timer("no answer", 0.2)
    def on_message(self, sender, message):
        if message["type"] in ("ELECTION", "PING"):
            self.send(sender, {"type": message["type"] + " OK"})
            if message["type"] == "ELECTION":
                self.on_start()
        elif message["type"] == "ELECTION OK":
            self.cancel_timer("no answer")
            self.set_timer("no winner", 1.0)
        elif message["type"] == "COORDINATOR":
            self.cancel_timer("no winner")
            self.coordinator = sender
            self.report(coordinator=sender)
            self.set_timer("ping", 0.5)
        else:
            self.cancel_timer("no pong")  # and the timer "ping" is not set again
    def on_timer(self, name):
        if name == "ping":
            self.send(self.coordinator, {"type": "PING"})
            self.set_timer("no pong", 0.2)
        elif name in ("no pong", "no winner"):
            self.on_start()
        else:
            self.report(coordinator=self.id)
            for peer in self.peers:
                self.send(peer, {"type": "COORDINATOR"})
"""
MANY_TIMERS = {
    'self.advance_to(max(self.clock, message["clock"]) + 1)': "[self.set_timer(str(n), 1) for n in range(30)]"
}
LATE_STORE = {
    "self.advance_to(self.clock + 1)": "self.clock += 1",
    'sent=request["text"], clock=self.clock)': 'sent=request["text"], clock=self.clock); self.store(clock=self.clock)',
}
NO_CONFIRMATION = {"self.append(text)\n": "pass\n"}
DUPLICATED_CORRECTION = next(mistake for mistake in MISTAKES if "added again" in mistake.name)
FORGOTTEN_VOTE = {"self.store(epoch=epoch, vote=vote)": "self.store(epoch=epoch)"}
ODD_TIMERS = """
from coreto import Node
class Waiter(Node):
    exercise = "bully-election"
    def on_start(self):
        for name in (2, "2", (2, "x")):
            self.set_timer(name, 99)
        self.set_timer(3, 1)
    def on_timer(self, name):
        self.cancel_timer(name)
"""
BUSY_WHILE_DUPLICATING = """
from coreto import Node
class Talker(Node):
    exercise = "lamport"
    def on_start(self):
        self.set_timer("talk", 0.1)
        self.set_timer("shout", 2)
    def on_timer(self, name):
        for _copy in range(1001 if name == "shout" else 1):
            self.send(self.peers[0], {})
        self.set_timer("talk", 0.1)
"""
PING_PONG = """
from coreto import Node
class Repeater(Node):
    exercise = "bully-election"
    def on_start(self):
        self.report(coordinator=max(self.id, *self.peers))
        if self.id == 1:
            self.set_timer("heartbeat", 1)
    def on_timer(self, name):
        self.send(2, {"type": "append"})
        self.set_timer("heartbeat", 1)
    def on_message(self, sender, message):
        if message["type"] == "append":
            self.send(sender, {"type": "mismatch"})
        else:
            self.send(sender, {"type": "append"})
"""
FORGOTTEN_PROMISE = edited(correct_programs()["paxos-chat"], {"self.store(promised=ballot)\n": "pass\n"})
ENDLESS_MISMATCH = {"self.next_index[follower] = start - 1": "self.next_index[follower] = start"}
NO_VOTES = {"self.voters.add(sender)": "self.voters.add(self.id)"}
CASES = {
    "endless mismatch": (solution_text("replicated-chat", ENDLESS_MISMATCH | {"= 0.25": "= 0.1"}), 3, 0),
    "no votes": (solution_text("majority-election", NO_VOTES), 1, 0),
    "forgotten promise": (FORGOTTEN_PROMISE, 3, 5),
    "forgotten vote": (solution_text("majority-election", FORGOTTEN_VOTE), 3, 0),
    "odd timers": (ODD_TIMERS, 1, 0),
    "forgotten ping": (FORGOTTEN_PING, 2, 0),
    "many timers": (solution_text("lamport", MANY_TIMERS), 1, 0),
    "late store": (solution_text("lamport", LATE_STORE), 3, 0),
    "no confirmation": (solution_text("replicated-chat", NO_CONFIRMATION), 1, 0),
    "duplicated correction": (solution_text("berkeley", DUPLICATED_CORRECTION.edits), 2, 0),
}
"""The source, the level and the first seed."""
for number in range(repetitions(12)):
    drawn = Random(number).choice(MISTAKES)
    CASES[f"{number}, {drawn.name}"] = (solution_text(drawn.exercise, drawn.edits), drawn.level, 7 * number)
FURTHER_CASES = ["endless mismatch", *list(CASES)[-repetitions(9) :]]
FURTHER = nightly_unless_repeated("further failures; CI has nine written ones and three drawn ones")
every_case = pytest.mark.parametrize("case", marked(CASES, FURTHER, only=FURTHER_CASES))
SHORT_CASES = ["odd timers", "forgotten ping", "many timers", "late store", "duplicated correction"]
FAULTS = (StepKind.CRASH, StepKind.RESTART, StepKind.NETWORK)
DOT_RADIUS = 0.45


class Truth:
    """A failed run, and what follows from its record alone."""

    def __init__(self, failed_run):
        self.run = failed_run.run
        self.nodes = failed_run.schedule.nodes
        self.shown = relevant_steps(self.run)
        self.loop = loop_of(self.run)
        self.round = self.loop.round if self.loop else []
        self.told = describe_steps(self.run, len(self.nodes))

    def before(self, step):
        return self.run.steps[: self.run.steps.index(step)]

    def after(self, step):
        return self.run.steps[self.run.steps.index(step) + 1 :]

    def state(self, node, steps):
        """The node's state after these steps, or None if it has not started."""
        return next((step.state for step in reversed(steps) if step.node == node), None)

    def is_down(self, node, step):
        own_steps = [earlier for earlier in [*self.before(step), step] if earlier.node == node]
        return bool(own_steps) and own_steps[-1].kind is StepKind.CRASH

    def changes(self, step):
        old = self.state(step.node, self.before(step))
        variables = step.state.variables if step.state else {}
        return {name: text for name, text in variables.items() if old is None or old.variables.get(name) != text}

    def rows(self):
        """Yield each step of the terminal's diagram with its first line, its lanes and its further lines."""
        for block in re.split(r"\n(?=[! ] *\d+ +\d+\.\d{3}  )", "\n".join(draw(self.told, 0)))[1:]:
            first, *rest = (line for line in block.split("\n") if line and "⋮" not in line and "═══" not in line)
            mark, number, time, drawing = re.fullmatch(r"([! ]) *(\d+) +(\d+\.\d{3})  (.*)", first).groups()
            width = LANE_WIDTH * len(self.nodes)
            step = self.shown[int(number) - 1]
            assert abs(float(time) - step.time) < 0.00051
            details = [line[len(MARGIN) + width :].strip() for line in rest]
            yield step, mark == "!", drawing[:width], drawing[width:], details


@cache
def truth_of(case):
    source, level, seed = CASES[case]
    seed_count = 1 if case == "forgotten promise" else 1000  # a search for a shorter failure would take long
    return Truth(first_failure(source, range(seed, seed + seed_count), [level])[1])


def text_of(packed):
    return describe(msgpack.unpackb(packed, strict_map_key=False))


def is_excerpt(shown, whole):
    """A long value is cut, and ends in an ellipsis."""
    return re.fullmatch(".*".join(map(re.escape, shown.split("…"))), whole) is not None


def true_actions(step, disk):
    for action in step.actions:
        match action:
            case Send():
                yield (
                    f"sends {text_of(action.packed)} to {action.receiver}"
                    + " (lost)" * action.is_lost
                    + " (duplicated)" * action.is_duplicated
                )
            case SetTimer():
                yield f"sets timer {action.name} to {describe(action.seconds)} s"
            case CancelTimer():
                yield f"cancels timer {action.name}" + ", which was not running" * (not action.was_running)
            case Store():
                parts = []
                for name in action.names:
                    text = text_of(action.packed_values[name])
                    parts += statements_for(name, disk.get(name), text) or [f"{name} = {text}"]
                    disk[name] = text
                yield "stores " + ", ".join(parts)
            case Report():
                values = ", ".join(f"{name}={describe(value)}" for name, value in action.result.items())
                yield f"line {action.line}: report({values})"


def check_actions(sentences, step, disk):
    """Every action is listed in its order, or counted."""
    stated, unlisted = [], 0
    for sentence in sentences:
        if sentence.startswith("sends "):
            assert not re.search(r", \d+ \(", sentence), "a remark must not seem to cover several receivers"
            message, _to, receivers = sentence.replace("; to ", ", ").rpartition(" to ")
            stated += [f"{message} to {receiver}" for receiver in receivers.split(", ")]
        elif sentence.startswith("actions not shown"):
            unlisted = int(sentence.split()[-1])
        else:
            stated.append(sentence)
    expected = list(true_actions(step, disk))
    assert len(stated) + unlisted == len(expected)
    assert not unlisted or len(stated) >= ACTIONS_MAX
    remaining = iter(expected)
    assert all(any(is_excerpt(sentence, action) for action in remaining) for sentence in stated), (stated, expected)
    assert sum("report(" in sentence for sentence in stated) == sum("report(" in action for action in expected)


def stored_values(node, steps):
    stores = [action for step in steps if step.node == node for action in step.actions if isinstance(action, Store)]
    return {name: text_of(packed) for store in stores for name, packed in store.packed_values.items()}


def check_sentence(sentence, step, truth):
    if step.kind is StepKind.RESTART:
        disk = ", ".join(f"{name} = {text}" for name, text in stored_values(step.node, truth.before(step)).items())
        assert is_excerpt(sentence.partition("stored data ")[2], f"({disk or 'its disk is empty'})")
    if step.kind is StepKind.MESSAGE:
        first_arrival = next(arrival for arrival in truth.run.steps if arrival.subject is step.subject)
        sentence, _remark, time = sentence.partition(" (a duplicate: it first arrived at ")
        assert time == ("" if first_arrival is step else f"{first_arrival.time:.3f} s)")
    for remark, is_true in {
        " (it stays down)": step.kind is StepKind.CRASH
        and truth.run.failure.is_late
        and all(later.node != step.node for later in truth.after(step)),
        " (client retry)": step.kind is StepKind.REQUEST
        and "text" in step.subject
        and any(earlier.subject == step.subject for earlier in truth.before(step)),
        " (set at startup)": step.kind is StepKind.TIMER
        and step.cause.kind is StepKind.START
        and step.cause not in truth.shown,
    }.items():
        assert sentence.endswith(remark) == is_true, sentence
        sentence = sentence.removesuffix(remark)
    node, subject = step.node, step.subject
    match step.kind:
        case StepKind.MESSAGE:
            assert is_excerpt(sentence, f"node {node} receives {text_of(subject.packed)} from node {step.cause.node}")
            assert any(action is subject and action.receiver == node for action in step.cause.actions)
        case StepKind.TIMER:
            assert sentence == f"timer {subject} fires on node {node}"
        case StepKind.REQUEST:
            assert sentence == f"node {node} gets the request {describe(subject)}"
        case StepKind.NETWORK if isinstance(subject, Partition):
            others = describe(set(truth.nodes) - subject.side)
            assert (
                sentence
                == f"for {describe(subject.duration)} s, a partition separates {describe(subject.side)} from {others}"
            )
        case StepKind.NETWORK:
            assert sentence.startswith(f"for {describe(subject.duration)} s, ")
            assert re.findall(r"from node (\d)", sentence) == [str(subject.sender)] * bool(subject.sender)
            assert re.findall(r"to node (\d)", sentence) == [str(subject.receiver)] * bool(subject.receiver)
            effects = {
                "LOSE": "are lost",
                "DELAY": f"arrive {subject.delay} s late",
                "DUPLICATE": f"copy {subject.delay} s late",
            }
            assert sentence.endswith(effects[subject.effect.name])
        case _:
            assert sentence.startswith(f"node {node} {step.kind.value}")
            assert ("before the store" in sentence) == (subject is not None)


def check_path(sentence, step, truth):
    ranges, count = re.fullmatch(r"lines run: (.*?)(?: \((\d+) times on this node\))?", sentence).groups()
    bounds = [[int(line) for line in part.split("-")] for part in ranges.split(", ") if part != "—"]
    assert [line for bound in bounds for line in range(bound[0], bound[-1] + 1)] == list(step.lines)
    assert {action.line for action in step.actions} <= set(step.lines)
    if step in truth.round:
        alike = [other for other in truth.run.steps[truth.loop.start :] if way_of(other) == way_of(step)]
        assert int(count or 1) == sum(other.node == step.node for other in alike)


def way_of(step):
    return step.kind, frozenset(step.lines)


def is_left_without_timers(step, truth):
    later_steps = [step, *(later for later in truth.after(step) if later.node == step.node)]
    had_timers = (state := truth.state(step.node, truth.before(step))) and state.timers
    return bool(had_timers) and all(later.state.is_up and not later.state.timers for later in later_steps)


@every_case
def test_each_row_of_the_text_counterexample_matches_the_simulated_step(case):
    truth = truth_of(case)
    failure = truth.run.failure
    rows = list(truth.rows())
    assert {row[0] for row in rows} >= {*failure.evidence, *(step for step in truth.run.steps if step.kind in FAULTS)}
    for step, is_marked, lanes, text, details in rows:
        for node in truth.nodes:
            cell = lanes[(node - 1) * LANE_WIDTH]
            if node == step.node:
                assert cell == ("✗" if step.kind is StepKind.CRASH else "●")
            elif step.kind is StepKind.MESSAGE and (node - step.node) * (node - step.cause.node) < 0:
                assert cell == "─"
            else:
                assert cell == ("·" if truth.is_down(node, step) else "│")
        is_message = step.kind is StepKind.MESSAGE
        assert ("▶" in lanes, "◀" in lanes) == tuple(
            is_message and sign * (step.node - step.cause.node) > 0 for sign in (1, -1)
        )
        sentence, _from, cause = text.partition(" (from step ")
        assert (truth.shown[int(cause[:-1]) - 1] if cause else None) is (
            step.cause if step.cause in truth.shown else None
        )
        check_sentence(sentence, step, truth)
        if changes := truth.changes(step):
            before = state.variables if (state := truth.state(step.node, truth.before(step))) else {}
            parts = [part for name, text in changes.items() for part in statements_for(name, before.get(name), text)]
            assert is_excerpt(details.pop(0), ", ".join(parts))
        if step in truth.round or (is_marked and failure.is_late):
            check_path(details.pop(), step, truth)
        check_actions(details, step, stored_values(step.node, truth.before(step)))
        is_last = all(later.node != step.node for later in truth.after(step))
        if step in failure.evidence or (failure.is_late and step.node and is_left_without_timers(step, truth)):
            assert is_marked
        elif failure.rule == "flood":
            assert is_marked == (step in truth.loop.flooding_steps)
        else:
            assert not is_marked or (failure.is_late and not failure.evidence and is_last)


@every_case
def test_loop_shown_in_a_counterexample_covers_every_repeating_code_path_and_has_no_faults(case):
    truth = truth_of(case)
    loop_steps = truth.run.steps[truth.loop.start :] if truth.loop else []
    repeated_ways = {way for way, count in Counter(map(way_of, loop_steps)).items() if count > 1}
    assert repeated_ways <= set(map(way_of, truth.round))
    assert not any(step.kind in FAULTS for step in loop_steps)
    assert truth.shown[len(truth.shown) - len(truth.round) :] == truth.round


@every_case
def test_counterexample_shows_the_cause_of_each_step_or_notes_how_many_were_omitted(case):
    truth = copy(truth_of(case))
    whole = relevant_steps(truth.run, is_abridged=False)
    lacking = re.findall(r"omits (\d+) of the steps that led to the loop", " ".join(notes(truth.run)))
    assert set(truth.shown) <= set(whole)
    assert len(whole) - len(truth.shown) == sum(map(int, lacking))
    truth.shown = whole
    for step in whole[: len(whole) - len(truth.round)]:
        if step.kind is StepKind.MESSAGE:
            assert step.cause in truth.shown
        if step.kind in (*FAULTS, StepKind.START):
            continue
        own_steps = [earlier for earlier in truth.before(step) if earlier.node == step.node]
        if step.kind is StepKind.TIMER and step.cause not in truth.shown and step.cause.kind is not StepKind.START:
            assert any((earlier.subject, earlier.state) == (step.subject, step.state) for earlier in own_steps)
        visible_steps = [earlier for earlier in own_steps if earlier in truth.shown or earlier.kind is StepKind.START]
        assert visible_steps[-1].state == own_steps[-1].state, "the steps in between have changed the node"
        for position, earlier in enumerate(visible_steps[1:], 1):
            if earlier.kind is StepKind.CRASH:
                assert visible_steps[position - 1].state.disk == earlier.state.disk


@every_case
def test_counterexample_notes_match_the_simulated_run(case):
    truth = truth_of(case)
    steps = truth.run.steps
    legend, *sentences = notes(truth.run)
    if any(step not in truth.shown and step.kind is not StepKind.START for step in steps):
        assert legend.endswith(f"omits {len(steps) - len(truth.shown)} of {len(steps)} steps.")
    else:
        assert "omits" not in legend
    for sentence in sentences:
        if match := re.fullmatch(r"From step (\d+) on, node (\d) has no running timer\.", sentence):
            step = truth.shown[int(match[1]) - 1]
            assert step.node == int(match[2])
            assert is_left_without_timers(step, truth)
        elif match := re.fullmatch(r"At the end, node (\d) has no running timer\.", sentence):
            assert truth.state(int(match[1]), steps).timers == []
        elif match := re.match(r"The run ends while node (\d) waits for its timer (.*), which", sentence):
            assert match[2] in truth.state(int(match[1]), steps).timers
        elif match := re.search(
            r'"(\w+)" reached nodes (.*) a total of (\d+) times, most recently at (.*) s', sentence
        ):
            requests = [step for step in steps if step.subject == {"text": match[1]}]
            nodes = describe({step.node for step in requests})
            assert match.groups()[1:] == (nodes, str(len(requests)), f"{requests[-1].time:.3f}")
        elif match := re.match(r"From (\S+) s until the run ends at (\S+) s, .* starting at step (\d+)", sentence):
            assert float(match[1]) - 0.001 < truth.round[0].time <= steps[-1].time < float(match[2]) + 0.001
            assert truth.shown[int(match[3]) - 1] is truth.round[0]
        elif match := re.fullmatch(
            (
                "Node (\\d) (?:after the round|at the end): (.*?)\\.(?: Variables that had changed by the end of the "
                "run: (.*)\\.)?"
            ),
            sentence,
        ):
            moment = [*truth.before(truth.round[-1]), truth.round[-1]] if truth.round else steps
            then, last = (truth.state(int(match[1]), part).variables for part in (moment, steps))
            assert is_excerpt(match[2], ", ".join(f"{name} = {text}" for name, text in then.items()))
            changes = (f"{name} = {text}" for name, text in last.items() if then.get(name) != text)
            assert is_excerpt(match[3] or "", ", ".join(changes))
        elif not sentence.startswith("The diagram omits"):
            assert sentence.startswith("A crash just before self.store")
            assert any(step.kind is StepKind.CRASH and step.subject for step in steps)


def check_duplications(steps):
    """A message is marked as duplicated exactly if a recorded fault says so, and no other arrives twice."""
    faults = [step.subject for step in steps if getattr(step.subject, "effect", None) is LinkEffect.DUPLICATE]
    arrival_counts = Counter(id(step.subject) for step in steps if step.kind is StepKind.MESSAGE)
    for step in steps:
        for send in (action for action in step.actions if isinstance(action, Send)):
            is_announced = any(fault.affects(step.node, send.receiver, step.time) for fault in faults)
            assert send.is_duplicated == (is_announced and not send.is_lost and send.receiver != step.node)
            assert arrival_counts[id(send)] <= 1 or send.is_duplicated


@every_case
def test_messages_are_duplicated_only_during_reported_duplication_faults(case):
    check_duplications(truth_of(case).run.steps)


def test_reported_duplication_fault_ends_when_heavy_traffic_disables_it():
    faults = tuple(LinkFault(time, 2.0, LinkEffect.DUPLICATE, None, None, 0.5) for time in (1.0, 4.0))
    judge = EXERCISES["lamport"].judge(Schedule(0, 3, faults))
    steps = simulate(Solution(Path("solution.py"), BUSY_WHILE_DUPLICATING), judge).steps
    assert [(step.time, step.subject.duration) for step in steps if step.kind is StepKind.NETWORK] == [(1.0, 1.0)]
    check_duplications(steps)


def test_counterexample_labels_duplicate_messages_and_shows_stored_values():
    assert any("(a duplicate: " in step.sentence for step in truth_of("duplicated correction").told)
    told = truth_of("forgotten vote").told
    assert any("stores epoch = 1" in step.actions for step in told)
    assert any(step.sentence.endswith("stored data (epoch = 1)") for step in told)


@pytest.mark.parametrize(
    ("source", "level", "busy_actions"),
    [
        pytest.param(PING_PONG, 1, 20, id="ping-pong"),
        pytest.param(*CASES["endless mismatch"][:2], BUSY_ACTIONS, id="endless mismatch", marks=FURTHER),
    ],
)
def test_flood_counterexample_marks_both_looping_messages_and_blames_no_single_line(
    source, level, busy_actions, monkeypatch
):
    monkeypatch.setattr("coreto.exercises.engine.flood.BUSY_ACTIONS", busy_actions)
    truth = Truth(first_failure(source, levels=[level])[1])
    assert (truth.run.failure.rule, truth.run.failure.line) == ("flood", None)
    marked = [step.sentence for step in truth.told if step.is_evidence]
    assert {re.search(r'"type": "(\w+)"', sentence)[1] for sentence in marked} == {"append", "mismatch"}
    assert len(truth.told) <= 40


def test_endless_election_is_shown_as_one_loop_iteration_that_includes_the_faulty_line():
    truth = truth_of("no votes")
    faulty_line = CASES["no votes"][0].partition("self.voters.add(")[0].count("\n") + 1
    assert any(faulty_line in step.lines for step in truth.told if step.repetitions)
    assert len(truth.told) <= 16
    assert sum("after the round: epoch = " in sentence for sentence in notes(truth.run)) == 3


def test_abridged_diagram_marks_each_gap_and_explains_how_to_see_all_steps():
    told = truth_of("forgotten promise").told
    *rows, hint = draw(told, 0)
    numbers = [int(match[1]) for row in rows if (match := re.match(r"[! ] *(\d+) +\d+\.\d{3}  ", row))]
    gap_count = sum(later > earlier + 1 for earlier, later in pairwise([0, *numbers]))
    assert 0 < gap_count == sum("⋮" in row for row in rows)
    assert hint.endswith("use --page or --json to see them.")


def test_counterexample_shows_timer_names_as_written_in_the_students_code():
    truth = truth_of("odd timers")
    assert set(re.findall(r"waits for its timer (.*?), which", " ".join(notes(truth.run)))) == {"2", '"2"', '(2, "x")'}
    assert any(step.sentence.startswith("timer 3 fires on node") for step in truth.told)


def test_counterexample_highlights_the_step_that_cancels_a_nodes_last_timer():
    truth = truth_of("forgotten ping")
    pongs = [step for step in truth.told if 'receives {"type": "PING OK"}' in step.sentence]
    assert {(step.is_evidence, *step.actions) for step in pongs} == {(True, 'cancels timer "no pong"')}
    assert f"From step {pongs[0].number} on, node {pongs[0].node} has no running timer." in notes(truth.run)
    assert any(step.sentence.endswith("crashes (it stays down)") for step in truth.told)


def test_counterexample_notes_that_the_client_kept_retrying_an_unconfirmed_message():
    assert any("kept retrying" in sentence for sentence in notes(truth_of("no confirmation").run))


def test_clock_divergence_evidence_includes_the_earlier_readings_that_still_agreed():
    readings = [step.actions[-1].result["time"] for step in truth_of("duplicated correction").run.failure.evidence]
    assert abs(readings[0] - readings[1]) <= 0.01 < abs(readings[2] - readings[3])


READ_STEP = """() => ({
  story: [...document.querySelectorAll(".story p")].map((line) => line.textContent),
  cause: document.querySelector(".cause")?.textContent ?? null,
  cards: [...document.querySelectorAll("[data-node]")].map((card) => ({
    isDown: card.classList.contains("is-down"),
    lines: [...card.querySelectorAll("code")].map((line) => line.textContent),
    marked: [...card.querySelectorAll("mark")].map((line) => line.textContent),
  })),
})"""
READ_DIAGRAM = """() => ({
  dots: [...document.querySelectorAll("svg circle")].map((dot) => [dot.cx.baseVal.value, dot.cy.baseVal.value]),
  downLanes: [...document.querySelectorAll(".lane")].map((lane) => lane.classList.contains("is-down")),
  lostCount: document.querySelectorAll(".lost").length,
  arrows: [...document.querySelectorAll(".message")].map((path) =>
    Array.from({ length: 201 }, (_, n) => path.getPointAtLength((path.getTotalLength() * n) / 200))
      .map(({ x, y }) => [x, y])),
})"""


def check_arrows(diagram, steps):
    dots = dict(
        zip((step for step in steps if step.node and step.kind is not StepKind.CRASH), diagram["dots"], strict=True)
    )
    arrivals = [step for step in steps if step.kind is StepKind.MESSAGE and step.cause in steps]
    for step, points in zip(arrivals, diagram["arrows"], strict=True):
        assert math.dist(points[0], dots[step.cause]) + math.dist(points[-1], dots[step]) < 0.01
        others = [dot for other, dot in dots.items() if other not in (step, step.cause)]
        assert all(math.dist(point, dot) > DOT_RADIUS for point in points for dot in others), "it looks like a relay"


@pytest.mark.parametrize(
    "cases",
    [
        pytest.param(SHORT_CASES, id="short"),
        pytest.param(
            [case for case in CASES if case not in SHORT_CASES],
            id="others",
            marks=nightly_unless_repeated("CI draws five short failures"),
        ),
    ],
)
def test_each_step_of_the_html_counterexample_matches_the_simulated_step(browser, tmp_path, cases):
    file = tmp_path / "failure.html"
    with tab(browser, "about:blank") as page:
        for case in cases:
            truth = truth_of(case)
            texts = {"title": case, "sentence": truth.run.failure.sentence, "command": "", "source_location": []}
            file.write_text(counterexample_page(**texts, steps=truth.told, notes=notes(truth.run)), "utf-8")
            page.goto(file.as_uri())
            assert page.locator("footer p").all_text_contents()[:-1] == notes(truth.run)
            steps = [truth.shown[told.number - 1] for told in truth.told]
            diagram = page.evaluate(READ_DIAGRAM)
            assert diagram["downLanes"] == [truth.is_down(node, step) for step in steps for node in truth.nodes]
            lost = {(step, send.receiver) for step in steps for send in step.actions if getattr(send, "is_lost", False)}
            assert diagram["lostCount"] == len(lost)
            check_arrows(diagram, steps)
            for row in sorted(Random(case).sample(range(len(steps)), min(len(steps), repetitions(4)))):
                page.locator(".steps button").nth(row).dispatch_event("click")
                page.wait_for_selector(f"h2:text('Step {truth.told[row].number} of')")
                check_details(page.evaluate(READ_STEP), steps[row], truth)


def check_details(details, step, truth):
    check_sentence(details["story"][0], step, truth)
    is_shown = step.cause in truth.shown
    assert details["cause"] == (f"caused by step {truth.shown.index(step.cause) + 1}" if is_shown else None)
    check_actions(
        [line.removeprefix("→ ") for line in details["story"][1:]], step, stored_values(step.node, truth.before(step))
    )
    for node, card in zip(truth.nodes, details["cards"], strict=True):
        assert card["isDown"] == truth.is_down(node, step)
        lines = []
        if state := truth.state(node, [*truth.before(step), step]):
            lines = [f"{name} = {text}" for name, text in [*state.variables.items(), *state.disk.items()]]
            lines += [", ".join(sorted(name.strip('"') for name in state.timers))] if state.timers else []
        assert all(is_excerpt(*pair) for pair in zip(card["lines"], lines, strict=True))
        assert [line.partition(" = ")[0] for line in card["marked"]] == list(
            truth.changes(step) if node == step.node else ()
        )
