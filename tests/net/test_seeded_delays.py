"""A seed decides which threads are delayed, also in child processes."""

import subprocess

import pytest

from coreto.net import seeded_delays
from coreto.net.seeded_delays import SEED_VARIABLE, THREAD_START, draw_delay, use_seed
from coreto.net.threads import ThreadGroup
from tests.support.program import END_SECONDS, PYTHON, environment

NAMES = [f"thread-{number}" for number in range(100)]


@pytest.fixture(autouse=True)
def _former_seed(monkeypatch):
    monkeypatch.setenv(SEED_VARIABLE, "")
    for name in ("_seed", "is_on", "_generators"):
        monkeypatch.setattr(seeded_delays, name, getattr(seeded_delays, name))


def start_delays(seed):
    use_seed(seed)
    return [draw_delay(name, THREAD_START) for name in NAMES]


def test_same_seed_delays_the_same_minority_of_the_threads():
    delays = start_delays("1")
    assert delays == start_delays("1") != start_delays("2")
    assert 10 < sum(map(bool, delays)) < 50
    assert max(delays) <= THREAD_START.seconds_max


def test_child_process_draws_the_delays_of_its_parents_seed():
    delays = start_delays("1")
    program = f"from coreto.net.seeded_delays import *; print(is_on, [draw_delay(n, THREAD_START) for n in {NAMES}])"
    printed = subprocess.check_output([PYTHON, "-c", program], text=True, env=environment(), timeout=END_SECONDS)
    assert printed.strip() == f"True {delays}"


@pytest.mark.parametrize(("seed", "expected"), [("1", [THREAD_START, "work"]), ("", ["work"])])
def test_new_thread_is_delayed_before_its_work_only_with_a_seed(monkeypatch, seed, expected):
    steps = []
    use_seed(seed)
    monkeypatch.setattr(seeded_delays, "delay", steps.append)
    with ThreadGroup() as threads:
        threads.start("test", lambda: steps.append("work"))
    assert steps == expected
