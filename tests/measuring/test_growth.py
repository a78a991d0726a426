"""The page and the plots about growth show the measured values."""

import argparse
import xml.etree.ElementTree as ElementTree

from coreto.benchmark.runs import MachineWatch
from scripts.measuring.load.growth import Point, _named, _page, _plot, _until

OPTIONS = argparse.Namespace(curves="users", messages=100, repetitions=3, most=1000, clients=8, window=64)
CURVE = {1: [Point(100.0, 50.0), Point(300.0, 30.0), Point(200.0, 40.0)], 1000: [Point(100.0, 80.0)]}


def test_scaling_report_compares_each_median_with_the_smallest_cluster(tmp_path):
    page = _page({"users": CURVE}, OPTIONS, MachineWatch(tmp_path))
    assert "| 1 | 200 | 40 | 1.00 |" in page
    assert "| 1,000 | 100 | 80 | 2.00 |" in page
    assert "--most 1000" in page


def test_plot_shows_the_measured_points():
    assert "circle" in {
        element.tag.partition("}")[2] for element in ElementTree.fromstring(_plot("users", CURVE)).iter()
    }


def test_scaling_benchmark_skips_sizes_above_the_given_limit():
    assert _until((1, 10, 5_000), OPTIONS) == [1, 10]


def test_benchmark_user_names_are_numbered_from_the_given_offset():
    body = _named("login", "user", 10)
    assert b"growth-11" in body(1)
    assert b"growth-20" in body(10)
