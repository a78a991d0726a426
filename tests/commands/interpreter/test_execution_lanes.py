"""Lines run in the order in which they were typed, and overtake only a line that is stuck."""

import threading
from contextlib import closing
from types import SimpleNamespace

import pytest

from coreto.commands.interpreter import execution_lanes
from coreto.commands.interpreter.execution_lanes import Lanes
from tests.support.waiting import STATE_SECONDS, wait_until

pytestmark = pytest.mark.processes

STUCK_SECONDS = 0.02


class Prompt:
    """Lanes whose clock stands still until a test moves it."""

    def __init__(self):
        self.now = 0.0
        self.begun = []
        self.gates = {}
        self.lanes = Lanes(STUCK_SECONDS, lambda: self.begun.append("not confirmed"))

    def type(self, *lines):
        """Submit lines, which run until `finish`."""
        for line in lines:
            gate = self.gates[line] = threading.Event()
            self.lanes.submit(line, lambda line=line, gate=gate: self.begun.append(line) or gate.wait(STATE_SECONDS))

    def finish(self, line):
        self.gates[line].set()

    def has_begun_only(self, *lines):
        wait_until(lambda: len(self.begun) >= len(lines), f"{lines} have begun")
        threading.Event().wait(2 * STUCK_SECONDS)  # nothing else may begin
        assert self.begun == list(lines)

    def close(self):
        for line in self.gates:
            self.finish(line)
        self.lanes.close()


@pytest.fixture
def prompt(monkeypatch):
    with closing(Prompt()) as made:
        monkeypatch.setattr(execution_lanes, "time", SimpleNamespace(monotonic=lambda: made.now))
        yield made


@pytest.mark.parametrize("first", ["/restart s1", "oi"])
def test_stuck_message_timeout_excludes_time_spent_in_the_queue(prompt, first):
    prompt.type(first)
    prompt.has_begun_only(first)
    prompt.type("tchau", "/kill s3")
    prompt.now += 0.6 * STUCK_SECONDS
    prompt.finish(first)
    prompt.has_begun_only(first, "tchau")
    prompt.now += 0.6 * STUCK_SECONDS
    prompt.has_begun_only(first, "tchau")
    prompt.finish("tchau")
    prompt.has_begun_only(first, "tchau", "/kill s3")


@pytest.mark.parametrize(
    ("line", "report"),
    [("/heal", []), ("/restart s1", []), ("/status", ["not confirmed"]), ("/pause s1", ["not confirmed"])],
)
def test_command_bypasses_a_stuck_message_with_a_warning_except_for_repair_commands(prompt, line, report):
    prompt.type("oi", "tchau", line)
    prompt.has_begun_only("oi")
    prompt.now += 1
    prompt.has_begun_only("oi", *report, line)


@pytest.mark.parametrize("line", ["/kill s1", "oi"])
def test_next_input_waits_for_a_slow_cluster_command_to_finish(prompt, line):
    prompt.type("/remove s1", line)
    prompt.has_begun_only("/remove s1")
    prompt.now += 100
    prompt.lanes.wait_for_pending()  # a script reads on: its next line may be /heal
    prompt.has_begun_only("/remove s1")
    prompt.finish("/remove s1")
    prompt.has_begun_only("/remove s1", line)


def test_heal_command_bypasses_a_stuck_command_but_runs_after_an_earlier_fault_command(prompt):
    prompt.type("/remove s1", "/partition s1 | s2", "/heal")
    prompt.has_begun_only("/remove s1")
    prompt.now += 1
    prompt.finish("/partition s1 | s2")
    prompt.has_begun_only("/remove s1", "not confirmed", "/partition s1 | s2", "/heal")


def test_heal_and_commands_before_it_run_in_order_while_a_pause_awaits_confirmation(prompt):
    arrives = threading.Event()
    confirms = prompt.gates["/pause s1"] = threading.Event()

    def pause():
        arrives.wait(STATE_SECONDS)
        prompt.lanes.hand_over()
        confirms.wait(STATE_SECONDS)

    prompt.lanes.submit("/pause s1", pause)
    prompt.type("/kill s2", "/status", "/heal", "/kill s3")
    prompt.now += 100
    prompt.has_begun_only()
    arrives.set()
    prompt.has_begun_only("not confirmed", "/kill s2")
    for line in ("/kill s2", "/status", "/heal"):
        prompt.finish(line)
    overtaking = "not confirmed", "/kill s2", "not confirmed", "/status", "/heal"
    prompt.has_begun_only(*overtaking)
    confirms.set()
    prompt.has_begun_only(*overtaking, "/kill s3")
