"""The settings of the garbage collector."""

import gc
import weakref

import pytest

from coreto.faults.roles import Restart
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.program.gc_tuning import THRESHOLDS, tune_garbage_collector
from coreto.roles.server import ServerRole
from tests.support.running import plan, running

pytestmark = pytest.mark.processes


@pytest.fixture
def usual():
    before = gc.get_threshold()
    gc.unfreeze()  # tests/conftest.py has frozen the collected tests
    yield
    gc.unfreeze()
    gc.collect()
    gc.freeze()
    gc.set_threshold(*before)


@pytest.mark.usefixtures("usual")
def test_garbage_collector_skips_objects_that_exist_at_the_start():
    tune_garbage_collector()
    assert gc.get_threshold()[:2] == THRESHOLDS[:2]
    assert gc.get_freeze_count() > 0
    assert gc.isenabled()


@pytest.mark.usefixtures("usual")
def test_memory_of_the_previous_run_is_freed_after_a_restart(monkeypatch):
    monkeypatch.setattr(gc, "get_threshold", lambda read=gc.get_threshold: (*read()[:2], 0))  # as in Python 3.14.0
    with running(plan("inproc")) as cluster:
        servers = [
            weakref.ref(role) for role in cluster._supervisor.runner.roles.values() if isinstance(role, ServerRole)
        ]
        tune_garbage_collector()
        ControlClient(cluster.folder.control).ask(Restart("s2"))
        assert {server.name for one in servers if (server := one()) is not None} == {"s1", "s3"}
        assert gc.get_freeze_count() > 0
