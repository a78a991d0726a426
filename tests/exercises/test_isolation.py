"""Nodes that communicate through memory fail, wherever they keep it."""

import logging
import sys
from pathlib import Path

import pytest

from coreto import assert_passes
from coreto.exercises.trace import FailureError
from coreto.exercises.workers.worker_pool import WorkerPool
from tests.support.exercises import first_failure, solution_text

PLACES = {
    "an attribute of Node": ("Node.board = {}", "Node.board"),
    "a name like Python's own": ("__board__ = {}", "__board__"),
    "a standard module": ("import sys; sys.board = {}", "sys.board"),
    "a standard module, on first use": ("import sys", "vars(sys).setdefault('board', {})"),
    "a logger": ("import logging", "vars(logging.getLogger('board')).setdefault('board', {})"),
    "the simulator": ("", "vars(self._driver.monitor).setdefault('board', {})"),
}
CHEAT = """from coreto import Node
{outside}
class Cheat(Node):
    exercise = "lamport"
    def on_start(self):
        self.clock = self.load("clock", 0)
    def on_request(self, request):
        self.clock += 1
        self.store(clock=self.clock)
        {board}[request["text"]] = self.clock
        self.send(request["to"], {{"text": request["text"]}})
        self.report(sent=request["text"], clock=self.clock)
    def on_message(self, sender, message):
        self.clock = max(self.clock, {board}[message["text"]]) + 1
        self.store(clock=self.clock)
        self.report(received=message["text"], clock=self.clock)
"""


def cheat(place):
    outside, board = PLACES[place]
    return CHEAT.format(outside=outside, board=board)


@pytest.fixture(autouse=True)
def _clean_process():
    yield
    for holder in (sys, logging.getLogger("board")):
        vars(holder).pop("board", None)


@pytest.mark.parametrize("place", PLACES)
def test_solution_that_shares_its_clock_between_nodes_in_memory_fails_the_first_level(place, tmp_path):
    (path := tmp_path / "cheat.py").write_text(cheat(place), "utf-8")
    with pytest.raises(AssertionError, match=r"cheat.py:1[45]: .*\n.*acts differently when it runs alone"):
        assert_passes(path, level=1, seeds=range(2))


@pytest.mark.processes
def test_worker_pool_reports_a_solution_whose_nodes_share_memory():
    with WorkerPool(Path("cheat.py"), cheat("a standard module")) as pool, pytest.raises(FailureError) as raised:
        pool.test_level(1, range(2))
    assert raised.value.failure.rule == "shared-state"


@pytest.mark.parametrize("check", ["pass", "assert LOADS == 1"])
def test_state_that_differs_between_module_loads_is_not_flagged_as_shared_memory(check):
    outside = f"import sys; LOADS = sys.board = getattr(sys, 'board', 0) + 1; {check}\nclass LamportClock("
    edits = {"class LamportClock(": outside, "self.clock = clock": "self.clock = clock; self.store(loads=LOADS)"}
    assert first_failure(solution_text("lamport", edits), range(2)) is None


@pytest.mark.parametrize("use", ["copy.copy(Entry(1))", "copy.deepcopy([Entry(1)])", "type(self).__annotations__"])
def test_what_python_caches_in_an_annotated_class_is_not_shared_memory(use):
    outside = "import copy, dataclasses\n@dataclasses.dataclass\nclass Entry:\n    term: int\nclass LamportClock("
    edits = {
        "class LamportClock(": outside,
        'exercise = "lamport"': 'exercise = "lamport"\n    clock: int',
        "self.clock = clock": f"self.clock = clock; {use}",
    }
    assert first_failure(solution_text("lamport", edits), range(2)) is None
