"""A suspended child stands still by the time that its parent goes on."""

import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from msgspec.structs import replace

from coreto.faults.roles import Pause
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.supervision import spawn
from coreto.launcher.supervision.child import Child
from coreto.launcher.supervision.process_runner import ProcessRunner
from coreto.launcher.supervision.runner import RoleReports
from coreto.launcher.supervision.spawn import suspend
from tests.support.running import plan, running

pytestmark = [pytest.mark.processes, pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")]
THREADS = 20
WITH_THREADS = f"""
import sys, threading
for _ in range({THREADS - 1}):
    threading.Thread(target=threading.Event().wait, daemon=True).start()
print(flush=True)
sys.stdin.read()
sys.exit(3)
"""


@pytest.fixture
def child():
    with subprocess.Popen(
        [sys.executable, "-c", WITH_THREADS], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as started:
        started.stdout.readline()
        yield started
        started.kill()


def test_every_thread_is_stopped_when_suspend_returns(child):
    threads = list(Path(f"/proc/{child.pid}/task").glob("*/status"))
    for _ in range(50):
        suspend(child)
        states = [re.search(r"State:\s(\w)", thread.read_text("ascii"))[1] for thread in threads]
        assert len(states) == THREADS
        assert not {"R", "S"} & set(states), "one is running, or can be woken"
        child.send_signal(signal.SIGCONT)


def test_role_is_no_longer_listed_as_paused_after_an_external_sigcont():
    with running(replace(plan("tcp", servers=1), processes=True)) as cluster:
        control = ControlClient(cluster.folder.control)
        control.ask(Pause("s1,proxy"))
        os.kill(cluster.info()["processes"]["s1"], signal.SIGCONT)
        assert [role.name for role in control.in_force().roles if role.state == "paused"] == ["proxy"]


def test_paused_role_exits_cleanly_on_stop_without_being_killed(monkeypatch):
    def ignore(*_arguments):
        pass

    monkeypatch.setattr(spawn, "_without_redirector", lambda _program: ([sys.executable], None))
    runner = ProcessRunner(RoleReports(ignore, ignore, ignore, ignore))
    role = runner.roles["s1"] = Child("s1", ["-c", WITH_THREADS], ignore, ignore, ignore)
    role.pause()
    runner.stop(["s1"])
    assert role.cause() == "status 3"


def test_suspending_an_exiting_child_process_preserves_its_exit_status(child):
    child.stdin.close()
    child.stdout.read()
    suspend(child)
    child.send_signal(signal.SIGCONT)
    assert child.wait(20) == 3
    suspend(child)
