"""A whole class reads at once, and the cluster keeps its coordinator and its writes."""

import math
from collections import Counter

import pytest

from coreto.core.server import read_queue, requests
from coreto.simulator.cluster.checkers import ViolationError
from tests.simulator.cluster.crowd import Crowd

LEVELS = ["session", "linear"]
FURTHER = pytest.mark.nightly("a further seed or level")


@pytest.mark.parametrize("level", LEVELS)
def test_readers_cause_no_election_or_failed_write(level):
    codes = Counter(read.code for read in Crowd(0, 3).check_load(waves=3, level=level))
    assert codes["ok"] > codes["overloaded"]


@pytest.mark.parametrize(
    ("seed", "level"),
    [
        (6, "linear"),  # these reads are expensive enough to make the coordinator look slow
        *(pytest.param(seed, level, marks=FURTHER) for seed in range(1, 4) for level in LEVELS),
    ],
)
def test_lasting_overload_causes_no_handover(seed, level):
    servers = 5 if seed % 2 else 3
    run = Crowd(seed, servers)
    run.check_load(waves=15, level=level)
    assert (run.changes, run.coordinator) == (0, f"s{servers}")


def test_reads_succeed_even_if_every_server_has_a_very_slow_disk():
    run = Crowd(0, 3)
    for name in run.cluster.servers:
        run.cluster.slow_down(name, "disk", 0.95)
    run.write(4)
    first = len(run.client.operations)
    for _ in range(100):
        run.client.ask("history", {"channel": "sala", "level": "local"})
    run.write(5)
    assert {read.code for read in run.client.operations[first : first + 100]} == {"ok"}


def test_load_test_detects_an_election_caused_by_unbounded_read_processing(monkeypatch):
    monkeypatch.setattr(read_queue, "SLICE_SECONDS_MIN", math.inf)
    with pytest.raises(ViolationError, match=r"L9.*changes the coordinator"):
        Crowd(0, 3).check_load(waves=3, level="linear")


def test_load_test_detects_reads_queued_so_long_that_the_broker_resends_them(monkeypatch):
    monkeypatch.setattr(requests, "WAIT_SECONDS_MAX", 3.0)
    with pytest.raises(ViolationError, match="L9"):
        Crowd(0, 3).check_load(waves=3, level="linear")
