"""The page that compares message brokers contains the measured values."""

import argparse
import socket
import time
from contextlib import closing

import pytest

from coreto.benchmark.load import Sample
from coreto.benchmark.runs import MachineWatch
from scripts.measuring.peers import compare
from scripts.measuring.peers.closed_loop import Task, Times, burst_figures
from scripts.measuring.peers.compare import Pair, interval
from scripts.measuring.peers.drive_nats import Connection
from scripts.measuring.peers.systems import BROKER, DIRECT, Running, System

pytestmark = pytest.mark.processes


def pair(ours, theirs, void=""):
    values = {"p50": 1.0, "p99": 2.0}
    return Pair(Sample({"rate": ours, **values}), Sample({"rate": theirs, **values}, void))


def test_ratio_between_two_systems_is_the_median_over_all_pairs_of_runs():
    """If the machine is slow for a moment, both runs of a pair are slower."""
    assert interval([pair(100, 50), pair(10, 5), pair(300, 100)])[1] == 2


def test_pair_of_runs_is_not_counted_if_one_system_did_not_acknowledge_any_message():
    assert pair(100, 0).void
    assert interval([pair(100, 50), pair(100, 0)])[1] == 2


def test_confidence_interval_narrows_with_more_pairs_of_runs():
    few, many = ([pair(100 + place % 10, 100) for place in range(count)] for count in (10, 100))
    low, _middle, high = interval(few)
    least, _median, most = interval(many)
    assert low < least < most < high


def test_benchmark_report_compares_both_systems_directly_and_through_the_broker(tmp_path):
    ours, other = (System(name, f"promised by {name}", lambda: "1.2.3", None) for name in ("we", "etcd"))
    figures = compare.Figures(list)
    figures["we", DIRECT, "1 × 1"], figures["etcd", DIRECT, "1 × 1"] = zip(
        pair(100, 50), pair(9000, 1, void="7 stored of 8"), strict=True
    )
    figures["we", BROKER, "1 × 1"], figures["etcd", BROKER, "1 × 1"] = zip(pair(75, 50), strict=True)
    page = compare.page([(ours, other)], figures, MachineWatch(tmp_path), {"etcd": 0.026})
    assert "| etcd | 2.60 % |" in page
    assert "| we / etcd | directly | 2.00 (2.00–2.00) |  |  |  |" in page
    assert "| we / etcd | through the broker | 1.50 (1.50–1.50) |  |  |  |" in page
    assert "| we / etcd | directly | 100 / 50 |  |  |  |" in page
    assert "| etcd | 1.2.3 | promised by etcd |" in page
    assert "7 stored of 8" in page


def test_benchmark_gives_every_system_the_same_workloads_in_the_same_order():
    jobs = {"a": [], "b": [], "c": []}

    def system(name):
        return System(name, "", str, lambda folder: (yield Running(jobs[name].append)))

    compare.compare([*map(system, jobs)], argparse.Namespace(pairs=2, size=100, data=None, fan_out=False))
    assert jobs["a"] == jobs["b"] == jobs["c"]
    assert all(job.messages for job in jobs["a"])
    assert len(jobs["a"]) == 1 + 2 * len(compare.CASES) * len(compare.ENTRANCES)


def test_burst_rate_is_measured_from_first_request_to_last_reply():
    assert burst_figures([12.0, 11.0, 14.0], [1.0, 1.0, 0.5])["rate"] == 3 / 4


def test_benchmark_sample_is_invalid_unless_all_messages_are_acknowledged_and_stored():
    times = Times(Task("0", 1, 1, 10, messages=4))
    assert len({*times.texts(3), *times.texts(3)}) == 4
    times.acknowledged(time.monotonic() - 1, 3)
    assert times.sample().void == "3 acknowledged of 4"
    assert times.sample(stored=2).void == "2 stored of 3 acknowledged"


def test_fragmented_nats_reply_is_parsed_exactly_once():
    reply = b'MSG inbox0.7 1 9\r\n{"seq":3}\r\n'
    replies = []
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        closing(Connection(server.getsockname()[1])) as client,
        server.accept()[0] as peer,
    ):
        for byte in b"INFO {}\r\n" + reply:
            peer.sendall(bytes([byte]))
            replies += client.replies()
    assert replies == [(7, {"seq": 3})]
