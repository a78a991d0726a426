"""Measures what each test costs, names the slowest files after a run, and with `--costs FILE` saves every figure.

Processor time includes that of the children that have ended. So a cluster that a file shares is charged to the last
test that uses it, and containers to nobody.
"""

import csv
import os
from collections import Counter
from pathlib import Path

import pytest

FILES_MAX = 15
SECONDS_MIN = 30
"""The summary names only files that took this long."""


def processor_seconds():
    times = os.times()
    return times.user + times.system + times.children_user + times.children_system


class CostMeter:
    """Adds `processor_seconds` to each report. xdist carries that to the main process."""

    def __init__(self):
        self._spent = processor_seconds()

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_logstart(self):
        self._spent = processor_seconds()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self):
        report = yield
        before, self._spent = self._spent, processor_seconds()
        report.processor_seconds = self._spent - before
        return report


class CostTable:
    """Sums the reports of each test, in the main process."""

    def __init__(self, path):
        self._path = path
        self._seconds = Counter()
        self._processor_seconds = Counter()

    def pytest_runtest_logreport(self, report):
        self._seconds[report.nodeid] += report.duration
        self._processor_seconds[report.nodeid] += getattr(report, "processor_seconds", 0)  # a crashed worker has none

    def pytest_terminal_summary(self, terminalreporter):
        processor_by_file = by_file(self._processor_seconds)
        for file, seconds in by_file(self._seconds).most_common(FILES_MAX):
            if seconds >= SECONDS_MIN:
                terminalreporter.write_line(f"{seconds:4.0f} s, {processor_by_file[file]:3.0f} s of processor: {file}")
        if self._path:
            self._save()

    def _save(self):
        """Append, because each stage is a run of pytest."""
        with Path(self._path).open("a", encoding="utf-8", newline="") as file:
            writer = csv.writer(file)
            for test, spent in self._processor_seconds.most_common():
                writer.writerow([f"{spent:.2f}", f"{self._seconds[test]:.2f}", test])


def by_file(seconds_by_test):
    totals = Counter()
    for test, seconds in seconds_by_test.items():
        totals[test.partition("::")[0]] += seconds
    return totals
