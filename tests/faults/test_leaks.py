"""Every fault on every role, twenty times: no memory, file or process is left over."""

import os
import resource
from pathlib import Path

import pytest

from coreto.faults.links import Heal
from coreto.faults.roles import Kill, Pause, Restart, Resume
from tests.support.fault_harness import FaultHarness
from tests.support.running import held
from tests.support.waiting import wait_until

pytestmark = [
    pytest.mark.processes,
    pytest.mark.release("measures the memory of its own process, so it must run alone"),
]

ROUNDS = 20
WARM = 3
"""Rounds before the first measurement, so that every cache is full."""
SLACK = 10
"""Additional open files that are not a leak, because connections come and go; one leaked in each round would be twice
that."""
GROWTH_MAX = 24 * 2**20
"""Maximum growth of this process in bytes: the journals and logs of some hundred runs, and fragmentation."""
ROLES = ["reference", "proxy", "broker", "view-text", "s1", "s2", "s3"]


def memory() -> int:
    """Return the memory of this process in bytes."""
    pages = int(Path("/proc/self/statm").read_text().split()[1])
    return pages * resource.getpagesize()


def children() -> int:
    """Return the number of its child processes."""
    return sum(entry.name.isdigit() and _parent(entry) == os.getpid() for entry in Path("/proc").iterdir())


def _parent(entry: Path) -> int:
    try:
        return int((entry / "stat").read_text().rpartition(")")[2].split()[1])
    except OSError:
        return 0


def inject_faults(harness: FaultHarness) -> None:
    """Kill and restart, pause, cut off and heal every role once."""
    for name in ROLES:
        harness.do(Kill(name))
        harness.do(Restart(name))
        harness.do(Pause(name))
        harness.do(Resume(name))
        others = [other for other in harness.servers if other != name]
        harness.cut(name, ",".join(others)) if name in harness.servers else harness.cut(name, *harness.servers)
        harness.do(Heal())
        harness.write()
    harness.wait_settled()


@pytest.mark.timeout(1200)
@pytest.mark.skipif(not Path("/proc/self/statm").exists(), reason="counts what Linux tells")
def test_twenty_runs_with_faults_leave_no_threads_files_or_processes_behind(harness: FaultHarness):
    harness.cut("view-text", "proxy")
    harness.do(Heal())
    for _ in range(WARM):
        inject_faults(harness)
    threads, files = held()
    started, size = children(), memory()
    for _ in range(ROUNDS):
        inject_faults(harness)
    wait_until(lambda: held()[0] == threads, "threads are as before")
    wait_until(lambda: held()[1].total() <= files.total() + SLACK, f"sockets and files are as before: {files}")
    assert children() == started
    assert memory() - size < GROWTH_MAX
    assert harness.crashed_roles() == []
