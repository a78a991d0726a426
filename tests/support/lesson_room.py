"""A cluster for lessons, on one laptop or on virtual machines, and what its journal says about a card."""

import json
import re
from contextlib import ExitStack, contextmanager

from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.admin.requests import ShowPage
from coreto.launcher.data.key_file import own_key
from tests.support.pages import shown_cluster
from tests.support.program import COMMAND
from tests.support.roles import Role
from tests.support.waiting import wait_until

SECONDS = 120


class Journal:
    """Follows the file of `coreto up --journal`, without the code of the web interface."""

    def __init__(self, file):
        self._file = file
        self._bytes_read = 0
        self._events = []

    def events(self, *kinds, since=0.0):
        with self._file.open("rb") as file:
            file.seek(self._bytes_read)
            complete_lines, newline, _rest = file.read().rpartition(b"\n")
        self._bytes_read += len(complete_lines + newline)
        lines = [line for line in complete_lines.splitlines() if not re.search(rb'"event":"(sent|received)"', line)]
        self._events += map(json.loads, lines)
        matching = [event for event in self._events if event.get("event") in kinds and event["time"] > since]
        return sorted(matching, key=lambda event: event["time"])

    def coordinators(self):
        changes = self.events("role_changed", "role_ended")
        states = {event["name"]: event.get("state") for event in changes}
        return {name for name, state in states.items() if state == "coordinator"}

    def applied(self, index):
        """Return the servers that have executed the log up to this index. A restarted one may catch up unrecorded."""
        return {event["name"] for event in self.events("applied") if event["first"] + len(event["entries"]) > index}

    def lacking_at_commit(self, index):
        """Return the servers that reported an entry on their disks only after its commit."""
        logs = self.events("log_changed")
        moment = min((log["time"] for log in logs if log.get("commit", 0) >= index), default=float("inf"))
        stored = [log for log in logs if log.get("durable", 0) >= index]
        return {log["name"] for log in stored} - {log["name"] for log in stored if log["time"] <= moment}

    def corrections(self, since):
        """Return the whole seconds by which Berkeley has moved clocks."""
        clocks = [clock for event in self.events("clock_round", since=since) for clock in event["clocks"]]
        return {clock["name"]: seconds for clock in clocks if (seconds := round(clock.get("adjustment") or 0))}

    def offsets(self):
        """Return the whole seconds by which the servers' clocks are ahead."""
        return set({log["name"]: round(log["app"] - log["time"]) for log in self.events("log_changed")}.values())


class Room:
    """The teacher's cluster, and the names that its servers are known to have."""

    def __init__(self, cluster, journal, own_server_count):
        self.cluster = cluster
        self.journal = journal
        self.voters = [f"s{number}" for number in range(1, own_server_count + 1)]
        """From the lowest rank to the highest."""
        self.learners = []
        self.joined = {}
        """The process of each server on another machine."""
        self.phones = ControlClient(cluster.folder / "control.json").ask(ShowPage(share=True))["phones"]

    def promote(self, name):
        wait_until(lambda: "error" not in self.cluster.run(f"/promote {name} now"), f"{name} votes", SECONDS)
        self.learners.remove(name)
        self.voters.insert(1, name)

    def wait_for_highest_rank(self):
        wait_until(lambda: self.journal.coordinators() == {self.voters[-1]}, "the highest rank coordinates", SECONDS)


@contextmanager
def lesson_room(folder, hosts=None, *, are_voters=False, bots=0):
    """Yield a room. With `hosts`, this thread must be on the first one, and each further one runs a server."""
    own_server_count = 1 if are_voters else 3
    address = hosts.address("h1") if hosts else "127.0.0.1"
    flags = ("--listen", "0.0.0.0", "--advertise", address, "--servers", str(own_server_count))
    flags += ("--journal", str(folder / "journal.jsonl"), "--bots", str(bots))
    with shown_cluster(*flags) as cluster, ExitStack() as stack:
        room = Room(cluster, Journal(folder / "journal.jsonl"), own_server_count)
        cluster_flags = ("--host", address, "--base-port", cluster.broker.rpartition(":")[2], "--lang", "en")
        for number, host in enumerate(hosts.names[1:] if hosts else (), 2):
            name = f"lab-{number:02}"
            join_flags = ("--join", own_key(cluster.folder).code, "--name", name, "--data", folder / name)
            server = Role(folder, name, "server", *cluster_flags, *join_flags, command=(*hosts.command(host), *COMMAND))
            stack.callback(server.close)
            server.wait_said("is a learner", SECONDS)
            room.joined[name] = server
            room.learners.append(name)
        if are_voters:
            for name in reversed(room.learners[:]):  # the highest first: one handover is enough
                room.promote(name)
        room.wait_for_highest_rank()
        yield room
