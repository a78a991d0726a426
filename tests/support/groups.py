"""Sorts the tests into groups by what they need. Each test gets one of these markers, for `-m`."""

import os

import pytest

from tests.support.selection import is_quick

GROUPS = ("containers", "namespaces", "browser", "processes", "compute")
"""A test that needs several of these things belongs to the first."""
OF_FIXTURE = {"engine": "containers", "hosts": "namespaces", "browser": "browser"}
OF_PROGRAM = {"ip": "namespaces", "chromium": "browser", "firefox": "browser"}
WORKERS_PER_CORE = 2.5
"""More than one, because a test of real programs also waits for them."""
WORKERS_MAX = 8
"""Without network namespaces the workers share the ports, which are enough for this many."""


def group_of(item: pytest.Item) -> str:
    """Return the group that the test's own markers, its fixtures and its programs call for."""
    needs = {mark.name for mark in item.iter_markers()}
    needs |= {OF_FIXTURE.get(name) for name in item.fixturenames}
    needs |= {OF_PROGRAM.get(tool) for mark in item.iter_markers("needs") for tool in mark.args}
    if item.nodeid.startswith("tests/networks/") and not is_quick(item):
        needs.add("namespaces")
    return next((group for group in GROUPS if group in needs), "compute" if is_quick(item) else "processes")


def worker_count(*, only_computing: bool) -> int:
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    return min(WORKERS_MAX, cores if only_computing else int(cores * WORKERS_PER_CORE))
