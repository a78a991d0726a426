"""One file operation after another fails during a command: the answer names the cause, and the next command works."""

import errno
import io
import itertools
import os
import random
import shutil
import sqlite3
import threading
from contextlib import suppress
from functools import partial

import pytest

from coreto.client.errors import RefusedError
from coreto.faults.roles import Restart
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.admin.requests import OpenToNetwork
from coreto.launcher.data.folder import DataFolder
from coreto.launcher.offline.set_aside import blank_disk
from tests.support.advice import write_messages
from tests.support.plain import PlainClient
from tests.support.repetitions import repetitions
from tests.support.running import plan, running
from tests.support.waiting import wait_applied, wait_until

pytestmark = pytest.mark.processes

OF_OS = ("open", "mkdir", "rename", "replace", "link", "rmdir", "unlink", "fsync", "chmod", "scandir", "listdir")
OPERATIONS = [*((os, name) for name in OF_OS), (io, "open"), (sqlite3, "connect")]
ERRORS = (errno.EACCES, errno.ENOSPC, errno.EIO, errno.EROFS, errno.EMFILE)


class Disk:
    """Lets one operation of the control thread fail."""

    def __init__(self, monkeypatch, seed):
        self._chance, self._left, self.cause, self.refusals = random.Random(seed), -1, "", 0
        for module, name in OPERATIONS:
            monkeypatch.setattr(module, name, self._failing(getattr(module, name), module is sqlite3))

    def _failing(self, operation, is_sqlite):
        def call(*arguments, **named):
            if threading.current_thread().name == "coreto-control":
                self._left -= 1
                if self._left == 0:
                    code = self._chance.choice(ERRORS)
                    self.cause = os.strerror(code)
                    if is_sqlite:
                        self.cause = "unable to open"
                        return operation(os.path.join(os.devnull, "nowhere"))  # noqa: PTH118
                    raise OSError(code, self.cause)
            return operation(*arguments, **named)

        return call

    def fails_in(self, number, work):
        """Do some work in a thread like the control thread, and let its operation `number` fail. Return whether it has
        so many."""

        def work_until_failure():
            with suppress(OSError):
                work()

        self._left, self.cause = number, ""
        thread = threading.Thread(target=work_until_failure, name="coreto-control")
        thread.start()
        thread.join()
        self._left = -1
        return bool(self.cause)

    def fails(self, number, cluster, request):
        """Send a request whose operation `number` fails, and again if it is refused. Return whether it has so many."""
        control = ControlClient(cluster.folder.control)
        self._left, self.cause = number, ""
        try:
            control.ask(request)
        except RefusedError as error:
            answer = str(error)
        else:
            answer = ""
        self._left = -1
        if answer:
            assert self.cause
            assert self.cause in answer.replace("is full", os.strerror(errno.ENOSPC))
            assert "has a bug" not in answer
            self.refusals += 1
            control.ask(request)
        assert {role.state for role in control.in_force().roles} == {"running"}
        return bool(self.cause)


@pytest.fixture
def disk(monkeypatch):
    return Disk(monkeypatch, seed=repetitions(1))


def assert_writes(context, cluster):
    with PlainClient(context, f"tcp://127.0.0.1:{cluster.room().base_port}") as client:
        wait_until(lambda: client.ask("login", user="ana")["status"] == "sucesso", "a write")


def has_replaced_itself(server):
    status = server.ask("status")
    return status.get("role") == "follower" and status["applied"] == status["last"] > 0


@pytest.mark.parametrize(
    ("step", "refusals_min"), [(24, 1), pytest.param(6, 5, marks=pytest.mark.nightly("CI fails fewer operations"))]
)
def test_cluster_survives_file_errors_while_wiping_a_servers_disk(context, disk, step, refusals_min):
    """Each round waits for a new replica, so only some operations fail here. The next test has all of them."""
    with running(plan()) as cluster:
        for number in itertools.count(1, step):
            for copy in cluster.folder.earlier_copies():  # each would add operations to the next round
                shutil.rmtree(copy)
            if not disk.fails(number, cluster, Restart("s1", blank_disk=True)):
                break
            # A second loss before the new replica has replaced the old one could cost the majority (replication.md M5).
            with PlainClient(context, cluster.info()["servers"][0]["address"]) as s1:
                wait_until(lambda: has_replaced_itself(s1), "s1 votes again")
        assert_writes(context, cluster)
        wait_applied(server["address"] for server in cluster.info()["servers"])
    assert disk.refusals >= refusals_min


def test_only_copy_of_a_message_survives_any_failure_while_blanking_a_disk(disk, tmp_path):
    with running(plan(servers=1, data=tmp_path / "original")) as cluster:
        write_messages(cluster.info()["broker"])
    for number in itertools.count(1):
        folder = DataFolder(shutil.copytree(tmp_path / "original", tmp_path / str(number)))
        has_failed = disk.fails_in(number, partial(blank_disk, folder, "s1"))
        backups = [manifest.parent for manifest in folder.path.glob("*/backup.json")]
        files = [server_file for place in (folder.path, *backups) for server_file in place.glob("servers/s1/server.db")]
        assert any(b"three" in file.read_bytes() for file in files), number
        if not has_failed:
            break
    assert number > 10


@pytest.mark.parametrize(
    ("step", "refusals_min"), [(8, 1), pytest.param(1, 5, marks=pytest.mark.nightly("each operation needs a cluster"))]
)
def test_cluster_survives_file_errors_while_enabling_network_access(context, disk, monkeypatch, step, refusals_min):
    monkeypatch.setattr("coreto.launcher.lab.own_network.OwnNetwork.host", "127.0.0.1")
    for number in itertools.count(1, step):
        said = []
        with running(plan(servers=1, say=said.append)) as cluster:
            if not disk.fails(number, cluster, OpenToNetwork(terminals=True)):
                break
            assert cluster.description.key is not None
            assert (cluster.folder.path / "lab.json").exists() or disk.cause in "".join(said)
            assert_writes(context, cluster)
    assert disk.refusals >= refusals_min
