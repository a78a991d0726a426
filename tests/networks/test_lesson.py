"""A lesson on five machines: what the teacher types on the first one reaches all, and every window shows the same."""

import json
import subprocess
from contextlib import ExitStack

import pytest

from coreto.net.own_address import INTERNET, own_host
from tests.networks.hosts import Hosts, NoNamespacesError
from tests.support.program import COMMAND, END_SECONDS, environment, run
from tests.support.roles import Role
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(600)

TEACHER, STUDENT, SERVERS = "h1", "h5", ("h2", "h3", "h4")
SECONDS = 90.0
"""Maximum wait for each step, on a busy machine too."""


class Room:
    """The teacher's window, a server on each of three machines, and one more machine with a chat."""

    def __init__(self, hosts, folder):
        self.hosts = hosts
        self.folder = folder
        self.code = json.loads(run("key", "--data", folder / "teacher", "--json").stdout)["join"]
        self.teacher = self.start_teacher()
        self.windows = {name: self.start(name, "server", *self.joining, "--name", name) for name in SERVERS}

    @property
    def joining(self):
        """The flags that `coreto up` prints for other machines."""
        return "--host", self.hosts.address(TEACHER), "--join", self.code

    def start(self, host, *words):
        """Start a program on a machine."""
        command = (*self.hosts.command(host), *COMMAND)
        return Role(
            self.folder, f"{host}-{words[0]}", *words, "--lang", "en", "--data", self.folder / host, command=command
        )

    def start_teacher(self):
        """Start the cluster; after a crash of the machine, with the same data."""
        places = ("--listen", "0.0.0.0", "--servers", "1", "--data", self.folder / "teacher", "--lang", "en")
        command = (*self.hosts.command(TEACHER), *COMMAND)
        return Role(self.folder, "teacher", "up", "--no-repl", *places, command=command)

    def ask(self, host, *words, typed=""):
        """Run a command on a machine to its end, and return what it printed."""
        command = [*self.hosts.command(host), *COMMAND, *words, "--lang", "en"]
        done = subprocess.run(
            command, input=typed, capture_output=True, text=True, timeout=END_SECONDS, env=environment(), check=False
        )
        return done.stdout + done.stderr

    def type(self, line):
        """Type a command in the teacher's cluster."""
        return self.ask(TEACHER, "exec", "--data", str(self.folder / "teacher"), line)

    def promote(self, name):
        """Let a server vote, once it has the whole log."""
        wait_until(lambda: "is a voter now" in self.type(f"promote {name}"), f"{name} votes", SECONDS)

    def chat(self, typed):
        """Type lines in the student's chat."""
        return self.ask(STUDENT, "chat", "--host", self.hosts.address(TEACHER), "--user", "ana", typed=typed)

    def coordinator(self):
        """Return who coordinates, as the teacher's journal tells it; empty while nobody does."""
        who, _space, rest = self.type("why coordinator").partition(" ")
        return who if rest.startswith("is the coordinator") else ""

    def close(self):
        """End all programs."""
        for role in (*self.windows.values(), self.teacher):
            role.close()


@pytest.fixture
def room(tmp_path):
    with ExitStack() as stack:
        try:
            hosts = stack.enter_context(Hosts(5))
        except NoNamespacesError as error:
            pytest.skip(f"this kernel makes no network namespaces for us: {error}")
        made = Room(hosts, tmp_path)
        stack.callback(made.close)
        yield made


@pytest.mark.nightly("needs five machines, and waits until a server notices its pulled cable")
def test_lesson_can_be_completed_on_five_machines(room):
    assert room.hosts.inside(TEACHER, lambda: own_host(INTERNET)) == room.hosts.address(TEACHER), "without internet"
    for name in SERVERS:
        room.windows[name].wait_said("is a learner", SECONDS)
        assert f"{room.hosts.address(name)}:5610" in room.windows[name].errors(), "a port for the firewall"
        room.promote(name)
    wait_until(lambda: room.coordinator() in SERVERS, "a student's server coordinates", SECONDS)
    wait_until(lambda: room.type("why coordinator") in room.chat("/why coordinator\n"), "one story", SECONDS)

    there = ("--host", room.hosts.address(TEACHER))
    assert "Only the teacher can do this" in room.ask(STUDENT, "remove", SERVERS[0], *there), (
        "with the same account too"
    )

    killed = room.coordinator()
    room.type(f"kill {killed}")
    wait_until(lambda: room.coordinator() not in ("", killed), "another server took over", SECONDS)
    assert f"/restart {killed}" in room.windows[killed].errors()
    assert "is running again" in room.type(f"restart {killed}")

    one, other = (name for name in SERVERS if name != killed)
    assert f"{one} ↔ {other}" in room.type(f"partition {one} | {other}")
    room.type("heal")

    room.hosts.unplug(one)
    room.windows[one].wait_said("is cut off", SECONDS)
    room.hosts.plug(one)
    room.windows[one].wait_said("again", SECONDS)

    room.teacher.close()
    room.teacher = room.start_teacher()
    wait_until(lambda: "as message" in room.chat("/join geral\noi\n"), "the chat goes on", SECONDS)
    wait_until(
        lambda: one in room.type("why coordinator") + room.type("faults") + room.type("members"), "known", SECONDS
    )
    for role in room.windows.values():
        assert role.end() == 0, role.errors()
