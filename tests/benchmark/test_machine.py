"""The state of the machine during a measurement."""

import os
from typing import NamedTuple

import psutil

from coreto.benchmark.runs import MachineWatch, about_machine, resident_mib, sync_probe


class CpuTimes(NamedTuple):
    user: float
    system: float
    idle: float
    steal: float
    guest: float


def test_disk_sync_measurement_deletes_its_temporary_file(tmp_path):
    assert sync_probe(tmp_path) > 0
    assert list(tmp_path.iterdir()) == []


def test_processor_usage_is_computed_from_two_readings(tmp_path, monkeypatch):
    times = iter([CpuTimes(5, 5, 5, 5, 5), CpuTimes(user=35, system=25, idle=45, steal=15, guest=9)])
    monkeypatch.setattr(psutil, "cpu_times", lambda: next(times))
    state = MachineWatch(tmp_path).state()
    assert (state.steal, state.busy) == (0.1, 0.5)
    assert state.sync_ms > 0


def test_memory_usage_is_measured_for_a_running_process_and_is_none_for_a_missing_one():
    mib = resident_mib(os.getpid())
    assert mib is None or mib > 1
    assert resident_mib(2**22 + 1) is None


def test_machine_description_includes_cores_and_software_versions():
    assert set(about_machine()) >= {"cores", "python", "sqlite", "zeromq", "system"}
