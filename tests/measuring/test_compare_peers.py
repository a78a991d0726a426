"""The page that compares message brokers contains the measured values."""

import argparse

from coreto.benchmark.load import Sample
from coreto.benchmark.runs import MachineWatch
from scripts.measuring.peers import compare
from scripts.measuring.peers.closed_loop import Task, Times
from scripts.measuring.peers.compare import Pair, interval
from scripts.measuring.peers.systems import System

OPTIONS = argparse.Namespace(pairs=3, within=3.0, seconds=1.0, warmup=0.5, size=100)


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


def test_page_contains_the_results_of_both_systems(monkeypatch, tmp_path):
    monkeypatch.setattr(compare, "version", lambda name: "9")
    other = System("etcd", "promised by etcd", lambda: "1.2.3", lambda folder: iter(()))
    figures = {("etcd", "1 × 1"): [pair(100, 50), pair(9000, 1, void="7 stored of 8")]}
    page = compare.page([other], figures, OPTIONS, MachineWatch(tmp_path), {"etcd": 0.026})
    assert "| etcd | 2.60 % |" in page
    assert "| etcd | 2.00 (2.00 to 2.00) |  |  |  |  |" in page
    assert "| etcd | 100 / 50 |  |  |  |  |" in page
    assert "| etcd | 1.2.3 | promised by etcd |" in page
    assert "7 stored of 8" in page


def test_path_through_the_broker_has_its_own_ratio():
    pairs = [pair(100, 50)._replace(by_broker=Sample({"rate": 75.0}))]
    assert (compare.ratio(pairs)[:4], compare.through_broker(pairs)[:4]) == ("2.00", "1.50")


def test_cluster_in_one_process_has_its_own_ratios():
    pairs = [pair(100, 50)._replace(default=Sample({"rate": 40.0}), default_by_broker=Sample({"rate": 25.0}))]
    assert (compare.default_directly(pairs)[:4], compare.default_through_broker(pairs)[:4]) == ("0.80", "0.50")


def test_missing_messages_are_reported(capsys):
    times = Times(Task("0", 1, 1, 10, 1.0, 0.0))
    times.acknowledged(times.began, 3)
    times.tell(stored=2)
    assert "2 stored of 3 acknowledged" in capsys.readouterr().out
    assert times.text() != times.text()
