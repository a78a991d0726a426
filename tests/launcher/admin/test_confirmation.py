"""A fault is reported as done only when it is in force, also if its server is in a write to a slow disk."""

import os
import signal
import threading
from contextlib import contextmanager

import pytest
from msgspec.structs import replace

from coreto.client.client import Client
from coreto.client.errors import TimedOutError
from coreto.faults.active import describe_active_faults
from coreto.faults.roles import Pause, Resume, SlowDisk
from coreto.launcher.admin import control_client, injector
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.supervision.spawn import ChildProcess
from coreto.roles.storage_faults import StorageFaults
from tests.support.running import plan, running
from tests.support.waiting import STATE_SECONDS, wait_until

pytestmark = pytest.mark.processes

ENDLESS_SECONDS = 600.0


@pytest.fixture(autouse=True)
def _injector_answers_at_once(monkeypatch):
    monkeypatch.setattr(injector, "COMMAND_TIMEOUT", 0.0)


@contextmanager
def without_patience():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(control_client, "CONFIRMATION_SECONDS", 0.0)
        yield


def state_of_s1(control):
    return next(role.state for role in control.in_force().roles if role.name == "s1")


def assert_pause_is_not_confirmed(control):
    with without_patience(), pytest.raises(TimedOutError, match="Not confirmed: no response from s1") as caught:
        control.ask(Pause("s1"))
    assert caught.value.code == "unconfirmed"
    assert state_of_s1(control) == "running"
    assert ("s1", "has not confirmed the latest command yet") in describe_active_faults(control.in_force())


def test_server_thread_is_reported_as_paused_only_after_its_disk_write_finishes(monkeypatch):
    is_writing = threading.Event()
    delay_write = StorageFaults._delay_write
    monkeypatch.setattr(StorageFaults, "_delay_write", lambda disk: is_writing.set() or delay_write(disk))
    with running(plan("inproc")) as cluster, Client(cluster.broker, context=cluster.context) as client:
        control = ControlClient(cluster.folder.control)
        control.ask(SlowDisk("s1", ENDLESS_SECONDS))
        client.login("ana")
        assert is_writing.wait(STATE_SECONDS)
        assert_pause_is_not_confirmed(control)
        assert control.ask(SlowDisk("s1", 0.0)) == {"done": True}  # it also ends the write in progress
        assert state_of_s1(control) == "paused"
        assert control.ask(Resume("s1")) == {"done": True}
        assert state_of_s1(control) == "running"


@pytest.mark.skipif(not hasattr(signal, "SIGSTOP"), reason="Windows pauses the thread of a process")
def test_process_is_reported_as_paused_only_when_the_system_has_stopped_it(monkeypatch):
    stands_still = threading.Event()
    monkeypatch.setattr(ChildProcess, "stands_still", lambda process: stands_still.is_set())
    with running(replace(plan("tcp", servers=1), processes=True)) as cluster:
        control = ControlClient(cluster.folder.control)
        assert_pause_is_not_confirmed(control)
        stands_still.set()
        assert control.ask(Pause("s1")) == {"done": True}
        assert state_of_s1(control) == "paused"


@pytest.mark.skipif(not hasattr(os, "waitid"), reason="the system does not tell whether a process is suspended")
def test_externally_suspended_process_counts_as_paused_and_can_be_resumed():
    with running(replace(plan("tcp", servers=1), processes=True)) as cluster, Client(cluster.broker) as client:
        control = ControlClient(cluster.folder.control)
        os.kill(control.info()["processes"]["s1"], signal.SIGSTOP)
        wait_until(lambda: state_of_s1(control) == "paused", "the pause")
        assert control.ask(Resume("s1")) == {"done": True}
        client.login("ana")
        assert state_of_s1(control) == "running"
