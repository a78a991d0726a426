"""The commands of docs/en/lab.md in any order: each prints a result, or the program reports its state."""

import json
import random
import re
import subprocess
from contextlib import ExitStack

import pytest

from tests.networks.hosts import Hosts, NoNamespacesError
from tests.support.program import COMMAND, environment, run
from tests.support.repetitions import repetitions
from tests.support.roles import Role
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(900)

FIRST, SERVER, OTHER = "h1", "h2", "h3"
SECONDS = 60.0
"""Maximum wait for a sentence, on a busy machine too."""
TOLD = re.compile(r"is a learner|is one of|is cut off|has no data yet|has been waiting for|can connect to this cluster")
"""What a window prints if it stays open."""
ORDERS = repetitions(1)


class Lab:
    """Three machines on which somebody types the commands of the page."""

    def __init__(self, hosts, folder):
        self._hosts = hosts
        self._folder = folder
        self._windows = {}
        code = json.loads(run("key", "--data", folder / FIRST, "--json").stdout)["join"]
        there = ("--host", hosts.address(FIRST))
        self.steps = {
            "start the first machine": lambda: self.open(FIRST, "up", "--no-repl", "--listen", hosts.address(FIRST)),
            "join": lambda: self.open(SERVER, "server", "--name", "lab-02", *there, "--join", code),
            "join again without the code": lambda: self.open(SERVER, "server", "--name", "lab-02", *there),
            "form a new cluster": lambda: self.open(SERVER, "server", "--name", "lab-02", *there, "--genesis", "3"),
            "chat": lambda: self.type("chat", *there, "--user", "ana", typed="/join geral\noi\n"),
            "promote": lambda: self.type("promote", "lab-02", *there),
            "remove": lambda: self.type("remove", "lab-02", *there),
            "stop the server": lambda: self.stop(SERVER),
            "stop the first machine": lambda: self.stop(FIRST),
            "wipe the server": lambda: self.type("reset", "--yes", "--data", folder / SERVER),
        }

    def open(self, host, *words):
        """Open a window, and return what it says; a window that is open on this machine stays."""
        command = (*self._hosts.command(host), *COMMAND)
        name = f"{host}-{len(list(self._folder.iterdir()))}"
        window = Role(self._folder, name, *words, "--lang", "en", "--data", self._folder / host, command=command)
        wait_until(
            lambda: TOLD.search(window.errors()) or window.process.poll() is not None,
            f"{words[0]} says how it is",
            SECONDS,
        )
        if window.process.poll() is None:
            self._windows[host] = window
        return window.errors()

    def type(self, *words, typed=""):
        """Run a command on the third machine to its end, and return what it says."""
        command = [*self._hosts.command(OTHER), *COMMAND, *map(str, words), "--lang", "en"]
        done = subprocess.run(
            command, input=typed, capture_output=True, text=True, timeout=SECONDS, env=environment(), check=False
        )
        return done.stdout + done.stderr

    def stop(self, host):
        """Close the window on a machine, if there is one."""
        window = self._windows.pop(host, None)
        return f"status {window.end()}" if window else "nothing runs there"

    def close(self):
        """End all programs."""
        for window in self._windows.values():
            window.close()


@pytest.fixture(scope="module")
def hosts():
    with ExitStack() as stack:
        try:
            yield stack.enter_context(Hosts(3))
        except NoNamespacesError as error:
            pytest.skip(f"this kernel makes no network namespaces for us: {error}")


@pytest.mark.nightly("a command that is typed too early reports it only after a real timeout")
@pytest.mark.parametrize("seed", range(ORDERS))
def test_commands_on_the_lab_page_succeed_in_any_order(hosts, tmp_path, seed):
    lab = Lab(hosts, tmp_path)
    order = list(lab.steps)
    random.Random(seed).shuffle(order)
    try:
        for step in order:
            said = lab.steps[step]().strip()
            print(f"{step}: {said.splitlines()[-1] if said else ''}")
            assert said, f"{step} said nothing, after {order}"
            assert "Traceback" not in said
    finally:
        lab.close()
