"""The state of the machine during a measurement."""

import os

from coreto.benchmark import runs
from coreto.benchmark.runs import MachineWatch, about_machine, resident_mib, sync_probe


def test_disk_sync_measurement_deletes_its_temporary_file(tmp_path):
    assert sync_probe(tmp_path) > 0
    assert list(tmp_path.iterdir()) == []


def test_processor_usage_is_computed_from_two_readings(tmp_path, monkeypatch):
    times = iter([[0, 0, 0, 0, 0, 0, 0, 0], [30, 0, 20, 40, 0, 0, 0, 10]])
    monkeypatch.setattr(runs, "_cpu_times", lambda: next(times))
    state = MachineWatch(tmp_path).state()
    assert (state.steal, state.busy) == (0.1, 0.5)
    assert state.sync_ms > 0


def test_processor_load_is_unknown_if_the_system_does_not_report_processor_times(tmp_path, monkeypatch):
    monkeypatch.setattr(runs, "_STAT", tmp_path / "none")
    state = MachineWatch(tmp_path).state()
    assert (state.steal, state.busy) == (None, None)


def test_memory_usage_is_measured_for_a_running_process_and_is_none_for_a_missing_one():
    mib = resident_mib(os.getpid())
    assert mib is None or mib > 1
    assert resident_mib(2**22 + 1) is None


def test_machine_description_includes_cores_and_software_versions():
    assert set(about_machine()) >= {"cores", "python", "sqlite", "zeromq", "system"}
