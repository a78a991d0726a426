"""An exception in any thread is reported, and the program then works or has ended.

The threads are listed by the running program, so a new one is tested without being named here.
"""

import itertools
import os
import re
import sys
import time
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest
import zmq

from coreto import __version__
from coreto.client.errors import ClientError
from coreto.faults.links import Heal
from coreto.faults.roles import Kill, Skew, SlowDisk
from coreto.launcher.admin.control_client import ControlClient, RemoteJournalClient
from coreto.launcher.config import addresses as ports
from coreto.launcher.data.key_file import own_key
from coreto.net.security import PEER_PORT_STEP
from coreto.net.sockets import connected_socket
from tests.support.cluster import Cluster
from tests.support.plain import NoAnswerError, PlainClient
from tests.support.ports import accepts, free_base_port
from tests.support.program import END_SECONDS
from tests.support.waiting import wait_until
from tests.support.windowed import Windowed

pytestmark = [
    pytest.mark.processes,
    pytest.mark.expects_crash("PlantedError"),
    pytest.mark.skipif(os.name != "posix", reason="Windows has no pseudo-terminals"),
]

OPEN = ("--listen", "0.0.0.0", "--advertise", "127.0.0.1")
PROVOKE_SECONDS = 0.3
SINGLE_REQUESTS = ("coreto-call_", "coreto-ask", "coreto-probe", "coreto-context-end")
SPARE = re.compile(r".*_[1-9]\d*")
"""A pool starts a further thread only if two jobs happen to overlap, so the next start of the program may lack it.
It runs the same code as the pool's first thread."""
numbers = itertools.count()


class Program(Windowed):
    """Subclasses say how to make every thread run (`provoke`), and wait until the program `works`."""

    def __init__(self, folder, *arguments):
        self.folder = folder
        folder.mkdir()
        command = (sys.executable, Path(__file__).with_name("failing_program.py"), folder)
        super().__init__(folder, *arguments, command=command)

    def threads(self):
        """Return the threads that last. One that serves a single request gives its exception to the caller."""
        lists = []
        for _ in range(3):
            (self.folder / "threads").unlink()
            wait_until((self.folder / "threads").exists, "a new list of threads")
            lists.append(set((self.folder / "threads").read_text().split("\n")))
        return {
            name for name in set.union(*lists) if not name.startswith(SINGLE_REQUESTS) and not SPARE.fullmatch(name)
        }

    def crashes(self):
        return "".join(file.read_text() for file in self.folder.rglob("crashes.log"))

    def has_ended(self):
        return self.process.poll() is not None

    def until(self, condition, what):
        def holds():
            with suppress(ClientError, NoAnswerError):
                return self.has_ended() or condition()

        wait_until(holds, what, END_SECONDS)

    def fail(self, name):
        """Return whether the exception was raised. It is not if the program was still exiting after an earlier one."""
        reports, saved, due = self.shown.count("crashes.log"), self.crashes().count("\nPlantedError"), 0.0

        def is_reported():
            nonlocal due
            if time.monotonic() > due:
                with suppress(ClientError):
                    self.provoke(name)
                due = time.monotonic() + PROVOKE_SECONDS
            return self.shown.count("crashes.log") > reports

        (self.folder / "victim").write_text(name)
        self.until(lambda: not (self.folder / "victim").exists(), "the exception is ready")
        self.until(is_reported, f"a report about {name}")
        self.works()
        if not self.has_ended():
            self.until(lambda: name in (self.folder / "threads").read_text().split("\n"), f"{name} runs again")
        if self.has_ended():
            assert self.wait() == 70, name
            if reports == self.shown.count("crashes.log") > 0 and saved == self.crashes().count("\nPlantedError"):
                return False
        assert self.shown.count("crashes.log") == reports + 1, name
        assert self.crashes().count("\nPlantedError") == saved + 1, name
        assert "Traceback" not in self.shown
        assert f"coreto {__version__}" in self.crashes()
        assert "what ana wrote" not in self.crashes()
        return True


def show_key(context, data, address):
    """Make the thread that checks keys run."""
    with connected_socket(context, zmq.DEALER, address, key=own_key(data)) as socket:
        socket.poll(200, zmq.POLLIN)


def cause_write(context, thread, broker, reference):
    """Make the stall guard of a role run."""
    is_reference = thread == "coreto-stall-guard-reference"
    with PlainClient(context, reference if is_reference else broker, 2.0) as client, suppress(NoAnswerError):
        client.ask("rank" if is_reference else "login", user=f"u{next(numbers)}")


class Up(Program):
    def __init__(self, folder, context, *flags):
        self.context, self.port, self.data = context, free_base_port(), folder / "data"
        usual = ("--no-repl", "--servers", 1, "--base-port", self.port, "--data", self.data)
        super().__init__(folder, "up", *usual, *flags)
        self.control = ControlClient(self.data / "control.json")

    def provoke(self, name=""):
        if name.startswith(("coreto-std", "coreto-child")):
            self.control.ask(Skew("s1", 0.1))  # an event to pass on, and to print
        if name == "coreto-keys":
            show_key(self.context, self.data, f"tcp://127.0.0.1:{self.port + ports.BACKEND}")
        if name == "coreto-page":  # it sleeps until a browser connects
            accepts(self.port + ports.PAGE)
        if name.startswith("coreto-stall-guard"):
            reference = f"tcp://127.0.0.1:{self.port + ports.REFERENCE}"
            cause_write(self.context, name, f"tcp://127.0.0.1:{self.port}", reference)

    def works(self):
        def writes():
            roles = RemoteJournalClient(f"tcp://127.0.0.1:{self.port + ports.JOURNAL}").in_force().roles
            with PlainClient(self.context, self.control.info()["broker"], 2.0) as client:
                is_running = self.control.ask(Heal(())) and all(role.state == "running" for role in roles)
                return is_running and client.ask("login", user=f"u{next(numbers)}")["status"] == "sucesso"

        self.sees("in your browser")
        self.until(writes, "the cluster accepts a write")


class Joined(Program):
    def __init__(self, folder, context, cluster):
        self.broker = cluster.broker
        self.context, self.data = context, Path(cluster.ready["data"])
        self.control, self.port = ControlClient(self.data / "control.json"), free_base_port()
        flags = ("--base-port", cluster.base_port, "--join", own_key(self.data).code, "--data", folder.parent / "away")
        super().__init__(folder, "server", "--name", "away", "--bind", f"tcp://127.0.0.1:{self.port}", *flags)

    def provoke(self, name=""):
        if name == "coreto-keys":
            show_key(self.context, self.data, f"tcp://127.0.0.1:{self.port + PEER_PORT_STEP}")
        if name == "coreto-stderr":
            self.control.ask(Kill("away"))
        if name.startswith("coreto-stall-guard"):
            cause_write(self.context, name, self.broker, "")

    def works(self):
        self.until(lambda: "From the prompt" in self.shown and self.control.ask(SlowDisk("away", 0.0)), "it reports")


class Chat(Program):
    def __init__(self, folder, cluster, *flags):
        super().__init__(folder, "chat", "--base-port", cluster.base_port, "--user", f"u{next(numbers)}", *flags)

    def provoke(self, name=""):
        for line in ("/users", "/servers", "/help quit", "/mistyped"):
            self.types(line)

    def works(self):
        channel = f"c{next(numbers)}"
        self.sees("You are in geral")
        self.provoke()
        self.types(f"/channel {channel}")
        self.until(lambda: f"are in {channel}" in self.shown, "a command is answered")


def fail_each_thread(start, folder, chooses):
    """Return whether the program has outlived the failure, for each of its threads."""
    outlived, names, program = {}, None, None
    with ExitStack() as running:
        while names is None or names - outlived.keys():
            if program is None or program.has_ended():
                running.close()
                program = running.enter_context(start(folder / str(next(numbers))))
                program.works()
                names = names or set(filter(chooses, program.threads()))
            name = min(names - outlived.keys())
            if not program.fail(name):
                name = max(outlived)  # the previous one has ended the program after all
            outlived[name] = not program.has_ended()
    return outlived


@pytest.fixture(autouse=True)
def short_waits(monkeypatch):
    """A program that has ended answers no request."""
    monkeypatch.setattr("coreto.launcher.admin.control_client.RESULT_TIMEOUT_MS", 2000)


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    folder = tmp_path_factory.mktemp("lab")
    with Cluster(folder, "--data", folder / "data", "--servers", "1", *OPEN) as cluster:
        yield cluster


def chosen_threads(in_ci):
    """Run a test for the threads whose names begin in one of these ways, and nightly for all."""
    every = pytest.param("", marks=pytest.mark.nightly("the program starts again for most threads; CI fails a few"))
    return pytest.mark.parametrize("prefixes", [in_ci, every], ids=["some", "all"])


def chosen(prefixes, *names):
    return {name for name in names if name.startswith(prefixes)}


@chosen_threads(("coreto-keys", "coreto-journal"))
def test_network_enabled_cluster_survives_a_crash_in_any_role_thread(tmp_path, context, prefixes):
    outlived = fail_each_thread(
        lambda folder: Up(folder, context, "--bots", 1, *OPEN), tmp_path, lambda name: name.startswith(prefixes)
    )
    roles = (f"coreto-{name}" for name in ("s1", "broker", "proxy", "reference", "journal", "page"))
    assert all(outlived[name] for name in chosen(prefixes, *roles))
    assert not outlived["coreto-keys"]


@pytest.mark.parametrize(("flags", "prefix"), [((), "coreto-proxy"), (("--processes",), "coreto-child-s")])
def test_cluster_survives_a_thread_crash_with_various_startup_flags(tmp_path, context, flags, prefix):
    outlived = fail_each_thread(lambda folder: Up(folder, context, *flags), tmp_path, lambda name: prefix in name)
    assert set(outlived.values()) == {True}


@chosen_threads("coreto-away-reporting")
def test_thread_crash_in_a_joined_server_is_handled(tmp_path, context, lab, prefixes):
    outlived = fail_each_thread(
        lambda folder: Joined(folder, context, lab), tmp_path, lambda name: name.startswith(prefixes)
    )
    assert chosen(prefixes, "MainThread", "coreto-away", "coreto-away-reporting") <= outlived.keys()


@chosen_threads(("coreto-inbox", "coreto-prompt-news"))
def test_thread_crash_in_either_chat_prompt_is_handled(tmp_path, lab, prefixes):
    full = fail_each_thread(lambda folder: Chat(folder, lab), tmp_path, lambda name: name.startswith(prefixes))
    plain = fail_each_thread(
        lambda folder: Chat(folder, lab, "--plain"),
        tmp_path,
        lambda name: name.startswith(prefixes) and name not in full,
    )
    assert chosen(prefixes, "MainThread", "coreto-inbox", "coreto-stdout", "prompt-chat_0") <= full.keys()
    assert chosen(prefixes, "coreto-stderr", "coreto-prompt-news") <= plain.keys()
