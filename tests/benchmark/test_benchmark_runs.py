"""The order of runs, and when a figure is void; without a cluster."""

import csv
import io
import json
import time
import xml.etree.ElementTree as ElementTree
from types import SimpleNamespace

import msgpack
import pytest

from coreto.benchmark import runs as course_module
from coreto.benchmark.load import Sample, read_answer
from coreto.benchmark.runs import (
    Benchmark,
    ClusterOptions,
    Figure,
    MachineState,
    Run,
    Target,
    as_csv,
    as_json,
    as_svg,
    measure,
)
from coreto.wire.log import Epoch

STATE = MachineState(0.1, None, None, None)


@pytest.fixture
def jobs(monkeypatch):
    """The jobs that would run in other processes; the rate of each is its clients times its window."""
    made = []

    def run(job, language):
        made.append(job)
        void = "a message is lost" if job.window == 13 else ""
        return Sample({"rate": float(job.clients * job.window + len(made) % 3), "p50": 1.0}, void)

    monkeypatch.setattr(course_module, "run_elsewhere", run)
    return made


def course(tmp_path, **settings):
    settings = {"work": "publish", "clients": (1, 8), "window": (1, 64), "runs": 3, **settings}
    return Benchmark(cluster_options=ClusterOptions(), running=Target("tcp://b", "tcp://p", tmp_path), **settings)


def test_benchmark_measures_every_parameter_combination_three_times(tmp_path, jobs):
    told = []
    figures = measure(course(tmp_path), lambda *what: told.append(what))
    assert [figure.case for figure in figures] == [
        {"clients": clients, "window": window, "size": 100} for clients in (1, 8) for window in (1, 64)
    ]
    assert all(len(figure.runs) == 3 for figure in figures)
    assert told[0][:2] == (0, 12)
    assert told[-1] == (12, 12, "")


def test_benchmark_runs_every_case_once_before_repeating_any(tmp_path, jobs):
    measure(course(tmp_path, runs=5), lambda *_: None)
    for turn in range(5):
        assert len({(job.clients, job.window) for job in jobs[turn * 4 : turn * 4 + 4]}) == 4


def test_run_that_lost_a_message_makes_the_measurement_invalid(tmp_path, jobs):
    good, void = measure(course(tmp_path, clients=(1,), window=(1, 13)), lambda *_: None)
    assert (good.void, void.void) == ("", "a message is lost")
    assert void.medians == {}


def test_fan_out_benchmark_has_a_case_for_each_number_of_subscribers(tmp_path, jobs):
    figures = measure(course(tmp_path, work="fanout", subscribers=(1, 10), window=(1,), runs=1), lambda *_: None)
    assert [figure.case["subscribers"] for figure in figures] == [1, 10]
    assert {job.work for job in jobs} == {"fanout"}


def test_json_csv_and_svg_output_contain_the_same_results(tmp_path, jobs):
    figures = measure(course(tmp_path), lambda *_: None)
    data = json.loads(as_json(figures))
    assert data["figures"][3]["medians"]["rate"] == figures[3].medians["rate"]
    assert data["machine"]["cores"]
    rows = list(csv.DictReader(io.StringIO(as_csv(figures))))
    assert len(rows) == 12
    assert {"work", "clients", "window", "rate", "sync_ms", "void"} <= set(rows[0])
    assert "clients 8, window 64, size 100" in as_svg(figures)


def test_bar_height_matches_the_median_of_each_valid_case():
    runs = [(Run({"rate": value}, STATE),) for value in (50.0, 100.0)]
    figures = [Figure("publish", {"clients": place}, run) for place, run in enumerate(runs, 1)]
    void = Figure("publish", {"clients": 3}, (Run({"rate": 9.0}, STATE, "a message is lost"),))
    document = ElementTree.fromstring(as_svg([*figures, void]))
    _background, one, two = document.iter("{http://www.w3.org/2000/svg}rect")
    assert float(two.get("height") or 0) == pytest.approx(2 * float(one.get("height") or 0), abs=0.2)
    assert {"clients 1", "clients 2", "50", "100"} <= {text.text for text in document.iter() if text.text}


def test_plot_without_measurements_is_empty():
    ElementTree.fromstring(as_svg([]))


@pytest.mark.parametrize("successor", [Epoch(8, "a"), Epoch(7, "c")], ids=["next counter", "same counter"])
def test_failover_time_ends_at_the_new_coordinators_first_write(successor):
    killed = Epoch(7, "b")
    start = time.perf_counter()
    answered = []
    for seconds, epoch in enumerate([Epoch(7, "a"), killed, successor, successor], 1):
        raw = msgpack.packb({"data": {"status": "OK", "epoch": epoch.counter, "epoch_id": epoch.replica}})
        answered.append(read_answer(seconds, raw, start)._replace(moment=start + seconds))
    gap = course_module._seconds_until_newer_epoch(SimpleNamespace(answered=answered), killed, start)
    assert gap == pytest.approx(3)
