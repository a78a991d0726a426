"""A server whose disk fails halts once, prints advice, and has lost no acknowledged write."""

import itertools
import os
import re
import shutil
import subprocess
import sys
import threading
from contextlib import ExitStack

import pytest

from tests.support.cluster import Cluster
from tests.support.plain import NoAnswerError, PlainClient
from tests.support.program import run
from tests.support.roles import Role
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

FAILING_SYNC = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* While the file named by FAIL_SYNC exists every sync fails, and leaves a mark in it. */
static int sync_or_fail(const char *name, int handle) {
    const char *flag = getenv("FAIL_SYNC");
    if (flag == NULL || access(flag, F_OK) != 0)
        return ((int (*)(int))dlsym(RTLD_NEXT, name))(handle);
    FILE *marks = fopen(flag, "a");
    fputs("x", marks);
    fclose(marks);
    errno = EIO;
    return -1;
}
int fsync(int handle) { return sync_or_fail("fsync", handle); }
int fdatasync(int handle) { return sync_or_fail("fdatasync", handle); }
"""
LIMITED = (
    "import resource, sys; resource.setrlimit(resource.RLIMIT_FSIZE, (int(sys.argv[1]),) * 2); "
    "from coreto.__main__ import program; del sys.argv[1]; program()"
)
SMALL_BYTES = 700_000
"""Size of the disk: enough for the server and some large messages."""
LARGE = "x" * 4000
WRITES_MAX = 1000
ANSWER_SECONDS = 15.0
SYNCS_MAX = 2
"""The failed sync, and the one when the file is closed, which no answer depends on."""


class Ended(threading.Event):
    """Set when a role has ended."""

    def __init__(self, role):
        super().__init__()
        self.role = role

    def is_set(self):
        return self.role.process.poll() is not None


class Alone:
    """The only server of a cluster, which the test asks directly."""

    def __init__(self, role, client):
        self.role = role
        self.client = client

    def write_until_it_ends(self):
        """Publish large messages until the server ends; return how many were acknowledged."""
        if "ana" not in self.client.ask("users")["users"]:
            self.client.write("login", user="ana")
            self.client.write("channel", channel="geral")
        acknowledged = 0
        for _ in range(WRITES_MAX):
            try:
                self.client.write("publish", user="ana", channel="geral", message=LARGE)
            except NoAnswerError:
                break
            acknowledged += 1
        return acknowledged

    def last_seq(self):
        messages = self.client.ask("history", channel="geral", limit=1)["messages"]
        return messages[-1]["seq"] if messages else 0


@pytest.fixture
def live(tmp_path, context):
    """Several runs of one server; it coordinates in each."""
    numbers = itertools.count(1)

    with ExitStack() as stack:

        def live(data, **how):
            arguments = ["server", "--name", "s1", "--genesis", "1", "--data", data, "--bind", "tcp://127.0.0.1:*"]
            role = Role(tmp_path, f"life-{next(numbers)}", *arguments, "--lang", "en", **how)
            stack.callback(role.close)
            role.wait_said("is listening on")
            found = re.search(r"tcp://127\.0\.0\.1:\d+", role.errors().splitlines()[0])
            assert found, role.errors()
            client = stack.enter_context(PlainClient(context, found[0], ANSWER_SECONDS, Ended(role)))
            # A server refuses all requests before it has joined a cluster.
            wait_until(lambda: client.ask("status").get("role") == "coordinator", "it coordinates")
            return Alone(role, client)

        yield live


def assert_halted(life, *words):
    assert life.role.process.wait(ANSWER_SECONDS) == 1
    _address, *news, sentence = life.role.errors().splitlines()
    assert all(line[:2].isdigit() for line in news), "only news, each with its time, comes before the error"
    assert sentence.startswith("s1 stopped for good: ")
    assert all(word in sentence for word in ("server.db", *words)), sentence


@pytest.fixture
def failing_sync(tmp_path):
    """The environment variables that make syncs fail while the file exists."""
    if sys.platform != "linux" or shutil.which("gcc") is None:
        pytest.skip("needs Linux and gcc")
    source, library = tmp_path / "sync.c", tmp_path / "sync.so"
    source.write_text(FAILING_SYNC)
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True, timeout=60)
    return {"LD_PRELOAD": str(library), "FAIL_SYNC": str(tmp_path / "fail")}


@pytest.fixture
def small_disk(tmp_path):
    """A small file system, and a function that enlarges it."""
    folder = tmp_path / "small"
    folder.mkdir()
    options = f"size={2 * SMALL_BYTES}"
    made = subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", folder], capture_output=True, check=False)
    if made.returncode:
        pytest.skip("may not mount a file system")
    yield folder, lambda: subprocess.run(["mount", "-o", "remount,size=64m", folder], check=True, timeout=20)
    subprocess.run(["umount", folder], check=True, timeout=20)


def test_server_stops_after_a_failed_sync(tmp_path, live, failing_sync):
    first = live(tmp_path / "s1", extra=failing_sync)
    first.client.write("login", user="ana")
    first.client.write("channel", channel="geral")
    first.client.write("publish", user="ana", channel="geral", message="before")
    (tmp_path / "fail").touch()
    assert first.write_until_it_ends() == 0
    assert_halted(first, "the disk failed", "restart the machine")
    assert 1 <= len((tmp_path / "fail").read_text()) <= SYNCS_MAX
    (tmp_path / "fail").unlink()
    assert live(tmp_path / "s1").last_seq() >= 1


def test_server_stopped_by_a_full_disk_can_be_restarted_after_space_was_freed(small_disk, live):
    folder, grow = small_disk
    first = live(folder / "s1")
    acknowledged = first.write_until_it_ends()
    assert 0 < acknowledged < WRITES_MAX
    assert_halted(first, "disk is full", "could not be written")
    grow()
    assert live(folder / "s1").last_seq() >= acknowledged


@pytest.mark.parametrize(
    "mode",
    [(), pytest.param(("--processes",), marks=pytest.mark.nightly("CI runs this on threads"))],
    ids=["threads", "processes"],
)
def test_cluster_on_a_full_disk_does_not_wait_for_a_coordinator(small_disk, tmp_path, mode):
    folder, _grow = small_disk
    with Cluster(tmp_path, "--data", folder / "data", *mode) as cluster:
        assert cluster.end() == 0
    with pytest.raises(OSError, match="No space"):
        (folder / "filler").write_bytes(bytes(2 * SMALL_BYTES))
    place = ("--data", folder / "data", "--base-port", str(cluster.base_port))
    ended = run("up", "--no-repl", "--lang", "en", *place, *mode)
    assert ended.returncode == 1
    assert "free some space" in ended.stderr
    assert "3 of 3 servers have stopped" in ended.stderr or "2 of 3 servers have stopped" in ended.stderr


def test_file_size_limit_stops_a_server(tmp_path, live):
    first = live(tmp_path / "s1", command=(sys.executable, "-c", LIMITED, str(SMALL_BYTES)))
    acknowledged = first.write_until_it_ends()
    assert 0 < acknowledged < WRITES_MAX
    assert_halted(first)
    assert live(tmp_path / "s1").last_seq() >= acknowledged


@pytest.mark.skipif(os.name != "posix", reason="other systems keep files that are open")
def test_deleted_folder_stops_an_idle_server(tmp_path, live):
    first = live(tmp_path / "s1")
    shutil.rmtree(tmp_path / "s1")
    assert_halted(first, "removed")


def test_server_with_a_damaged_log_stops_before_it_answers(tmp_path, live):
    first = live(tmp_path / "s1")
    first.client.write("login", user="ana-maria")
    assert first.role.end() == 0
    raw = (tmp_path / "s1" / "server.db").read_bytes()
    (tmp_path / "s1" / "server.db").write_bytes(raw.replace(b"ana-maria", b"ana-marta"))
    arguments = ["server", "--name", "s1", "--data", tmp_path / "s1", "--lang", "en"]
    again = Role(tmp_path, "again", *arguments)
    assert again.process.wait(ANSWER_SECONDS) == 1
    assert again.errors().startswith("s1 stopped for good: ")
    assert "coreto restore" in again.errors(), "there are no others to copy from"
    assert "Traceback" not in again.errors()
