"""A seed decides which threads are delayed, also in child processes."""

import ast
import subprocess
from pathlib import Path

import pytest

from coreto.net import seeded_delays
from coreto.net.seeded_delays import SEED_VARIABLE, THREAD_START, draw_delay
from coreto.net.threads import ThreadGroup
from tests.support.delays import use_seed
from tests.support.program import END_SECONDS, PYTHON, environment

pytestmark = pytest.mark.processes

NAMES = [f"thread-{number}" for number in range(100)]


@pytest.fixture(autouse=True)
def _former_seed(monkeypatch):
    monkeypatch.setenv(SEED_VARIABLE, "")
    for name in ("_seed", "is_on", "_generators"):
        monkeypatch.setattr(seeded_delays, name, getattr(seeded_delays, name))


def start_delays(seed):
    use_seed(seed)
    return [draw_delay(name, THREAD_START) for name in NAMES]


def test_same_seed_gives_the_same_thread_start_delays():
    delays = start_delays("1")
    assert delays == start_delays("1") != start_delays("2")
    assert 10 < sum(map(bool, delays)) < 50
    assert max(delays) <= THREAD_START.seconds_max


def test_child_process_uses_its_parents_delay_seed():
    delays = start_delays("1")
    program = f"from coreto.net.seeded_delays import *; print(is_on, [draw_delay(n, THREAD_START) for n in {NAMES}])"
    printed = subprocess.check_output([PYTHON, "-c", program], text=True, env=environment(), timeout=END_SECONDS)
    assert printed.strip() == f"True {delays}"


@pytest.mark.parametrize(("seed", "expected"), [("1", [THREAD_START, "work"]), ("", ["work"])])
def test_thread_start_is_delayed_only_if_a_delay_seed_is_set(monkeypatch, seed, expected):
    steps = []
    use_seed(seed)
    monkeypatch.setattr(seeded_delays, "delay", steps.append)
    with ThreadGroup() as threads:
        threads.start("test", lambda: steps.append("work"))
    assert steps == expected


HELD_PROGRAM = """
import sitecustomize, threading
holds = {}
sitecustomize._sleep = lambda seconds: holds.setdefault(threading.current_thread().name, seconds)
def work():
    for _ in range(100):
        threading.Event().set()
for number in range(20):
    thread = threading.Thread(target=work, name=f"thread-{number}")
    thread.start()
    thread.join()
print(sorted(hold for hold in holds.items() if hold[0] != "MainThread"))
"""


def holds_of(seed):
    folder = Path(__file__).parents[1] / "support/holding"
    variables = environment() | {SEED_VARIABLE: seed, "TEST_HOLD_SECONDS": "0.5", "PYTHONPATH": str(folder)}
    printed = subprocess.check_output([PYTHON, "-c", HELD_PROGRAM], text=True, env=variables, timeout=END_SECONDS)
    return dict(ast.literal_eval(printed))


def test_same_seed_holds_back_the_same_threads_of_any_program():
    holds = holds_of("1")
    assert holds == holds_of("1") != holds_of("2")
    assert 3 < len(holds) < 17
    assert max(holds.values()) <= 0.5
