"""A crash fails the test or script in which it happens, although Coreto survives it."""

import os
import subprocess
import sys
from contextlib import closing
from pathlib import Path
from xml.etree import ElementTree

import pytest

from coreto.launcher.supervision.spawn import ChildProcess
from coreto.net.worker import Worker
from tests.support.crashes import CrashWatcher
from tests.support.program import END_SECONDS
from tests.support.running import plan, running
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

ROOT = Path(__file__).parents[2]
SUITE = """
import os, subprocess, sys, pytest
from coreto.net.crash_log import log_crash
from coreto.net.threads import ThreadGroup

def crash_thread():
    with ThreadGroup(on_failure=lambda failure: None) as group:
        group.start("clumsy", lambda: {}["key"])

@pytest.fixture
def crashing_teardown():
    yield
    crash_thread()

def test_thread():
    crash_thread()

def test_after_a_crash():
    pass

def test_teardown(crashing_teardown):
    pass

@pytest.mark.expects_crash("KeyError")
def test_declared():
    crash_thread()

@pytest.mark.expects_crash("KeyError")
def test_declared_in_a_task_group():
    log_crash(ExceptionGroup("tasks", [KeyError()]))

@pytest.mark.expects_crash("ValueError")
def test_other_type_declared():
    crash_thread()

def test_child_with_another_home(tmp_path):
    code = "import coreto.cli, coreto.__main__; coreto.cli._run = lambda *_: {}['key']; coreto.__main__.program()"
    subprocess.run([sys.executable, "-c", code], env=os.environ | {"XDG_DATA_HOME": str(tmp_path)})
"""
PLUGIN = """
from tests.support.crash_guard import CrashGuard

def pytest_configure(config):
    config.pluginmanager.register(CrashGuard(config))
"""


def run_python(*arguments, folder):
    environment = os.environ | {"PYTHONPATH": str(ROOT)}
    command = [sys.executable, *map(str, arguments)]
    return subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=END_SECONDS, check=False
    )


def test_unexpected_background_crash_fails_a_test_but_an_expected_one_does_not(tmp_path):
    (tmp_path / "conftest.py").write_text(PLUGIN)
    (tmp_path / "test_suite.py").write_text(SUITE)
    run_python("-m", "pytest", "--junitxml=report.xml", f"--basetemp={tmp_path / 'temporary'}", folder=tmp_path)
    cases = ElementTree.parse(tmp_path / "report.xml").iter("testcase")
    failures = {case.get("name"): case[0].text for case in cases if len(case)}
    assert set(failures) == {"test_thread", "test_teardown", "test_other_type_declared", "test_child_with_another_home"}
    assert all("in <lambda>" in text and "KeyError" in text for text in failures.values())


def test_crash_guard_exits_with_status_70_if_a_script_swallows_a_crash(tmp_path):
    (tmp_path / "benchmark.py").write_text("from coreto.net.crash_log import explain\nexplain(KeyError())")
    finished = run_python("-m", "tests.support.crashes", "benchmark", folder=tmp_path)
    assert finished.returncode == 70
    assert "Unexpected crashes: 1" in finished.stderr


@pytest.mark.parametrize("role", ["s1", "broker", "proxy", "reference", "view"])
def test_crash_guard_detects_role_crashes_that_the_supervisor_handles(role, monkeypatch):
    workers, notices = [], []
    run = Worker._run
    monkeypatch.setattr(Worker, "_run", lambda worker, control: workers.append(worker) or run(worker, control))
    with CrashWatcher() as watcher, running(plan(servers=1, say=notices.append)):
        victim = next(worker for worker in workers if role in worker.name)
        victim.failure = KeyError()  # as if its turn had raised this
        victim.stop()
        wait_until(lambda: notices, "the supervisor reports the crash")
        [traceback] = watcher.take()
    assert f"thread coreto-{victim.name}" in traceback
    assert traceback.endswith("KeyError")


@pytest.mark.skipif(os.name != "posix", reason="Windows has no such signals")
def test_crash_guard_detects_an_aborted_child_process():
    with CrashWatcher() as watcher:
        child = ChildProcess([], before=["sh", "-c", "ulimit -c 0; kill -ABRT $$"])
        child.close()
        [traceback] = watcher.take()
    assert traceback.endswith("ChildAbortedError")


def test_crash_guard_detects_an_uncaught_javascript_exception(browser):
    with CrashWatcher() as watcher, closing(browser.new_page()) as page:
        with page.context.expect_event("weberror"):
            page.set_content("<script>function clumsy() { null.length } clumsy()</script>")
        [traceback] = watcher.take()
    assert "at clumsy" in traceback
