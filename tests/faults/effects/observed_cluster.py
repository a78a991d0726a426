"""A running `coreto up` with three voters, which gets commands through `coreto exec`, and is observed from outside."""

import io
import json
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, redirect_stdout
from pathlib import Path

import pytest
import zmq

from coreto.cli import main
from coreto.launcher.config import addresses as ports
from coreto.launcher.data.key_file import own_key
from coreto.wire.request_readers import read_address
from tests.faults.effects.traffic import (
    CHANNEL,
    LOST_SECONDS,
    USER,
    InnerMessages,
    PlainTexts,
    Publications,
    Requests,
    Traffic,
    connected,
    course_request,
)
from tests.support.cluster import Cluster
from tests.support.plain import Context, Map, NoAnswerError, PlainClient
from tests.support.roles import Role
from tests.support.waiting import wait_until

SERVERS = ("s1", "s2", "s3")
FOLLOWER = "s2"
COORDINATOR = "s3"
"""It has the highest rank, so it never hands over to another server in the middle of a test."""
JOINED = (FOLLOWER, COORDINATOR)
"""The servers that run as `coreto server` in the setup `joined`."""
ANSWER_SECONDS = 2.0


class ObservedCluster:
    """`setup` is `threads`, `processes`, `joined` or `nats`."""

    def __init__(self, setup: str, context: Context, folder: Path, cluster: Cluster) -> None:
        self.setup = setup
        self.context = context
        self.folder = folder
        self.cluster = cluster
        self.joined_servers: dict[str, Role] = {}
        self.test_resources = ExitStack()
        """Closed after each test."""
        self.addresses = {
            "broker": self._address(ports.BROKER),
            "proxy": self._address(ports.XPUB),
            "reference": self._address(ports.REFERENCE),
            "n1": self._address(ports.NATS),
            "view-text": self._address(ports.VIEWS["text"]),
            **{server.name: server.address for server in cluster.servers},
        }

    def _address(self, offset: int) -> str:
        return f"tcp://127.0.0.1:{self.cluster.base_port + offset}"

    # Commands.

    def attempt(self, line: str) -> Map:
        """Run a command of the prompt, and return its result or its error."""
        with redirect_stdout(io.StringIO()) as output:
            main(["exec", line, "--data", str(self.folder / "data"), "--json", "--lang", "en"])
        return json.loads(output.getvalue())

    def run(self, line: str) -> Map:
        result = self.attempt(line)
        assert "error" not in result, f"{line}: {result}"
        return result

    def start_joined_server(self, name: str) -> None:
        data = self.folder / name
        flags = ("--base-port", str(self.cluster.base_port), "--join", own_key(self.folder / "data").code)
        role = Role(self.folder, name, "server", "--name", name, "--data", data, *flags, "--lang", "en")
        self.joined_servers[name] = role
        role.wait_said("can kill")

    # Observations.

    def ask(self, role: str, service: str, **data: object) -> Map:
        """Return the data of a reply, or nothing if there is none."""
        with PlainClient(self.context, self.addresses[role], ANSWER_SECONDS) as client:
            try:
                return client.ask(service, **data)
            except NoAnswerError:
                return {}

    def write(self, text: str = "oi") -> int:
        """Store a message, and return its index in the log."""
        with PlainClient(self.context, self.addresses["broker"]) as client:
            return client.write("publish", user=USER, channel=CHANNEL, message=text)["index"]

    def write_without_waiting(self) -> None:
        dealer = self.connect(zmq.DEALER, "broker")
        dealer.send_multipart([b"", course_request("publish", user=USER, channel=CHANNEL, message="oi")])

    def connect(self, socket_type: int, role: str) -> zmq.Socket:
        return self.test_resources.enter_context(connected(self.context, socket_type, self.addresses[role]))

    def accepts_connections(self, role: str) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(self._host_and_port(role)) == 0

    def greets(self, role: str) -> bool:
        """Whether a role sends something on a new connection, as a NATS server does."""
        try:
            with socket.create_connection(self._host_and_port(role), LOST_SECONDS) as probe:
                return bool(probe.recv(1))
        except OSError:
            return False

    def _host_and_port(self, role: str) -> tuple[str, int]:
        host, _colon, port = self.addresses[role].removeprefix("tcp://").rpartition(":")
        return host, int(port)

    def reaches(self, server: str) -> bool:
        if server in self.joined_servers:
            self.addresses |= self.listed_servers()  # the system chooses its port at each start
        return server in self.addresses and self.accepts_connections(server)

    def clock_offset(self, server: str) -> tuple[float, float]:
        """Return the least and the most seconds by which a server's clock can be ahead of this process's."""
        with PlainClient(self.context, self.addresses[server]) as client:
            asked_at = time.time()
            server_time = client.ask("clock")["time"]
            return server_time - time.time(), server_time - asked_at

    def listed_servers(self) -> dict[str, str]:
        return {row["name"]: read_address(row) for row in self.ask("reference", "list").get("list", ())}

    def traffic_through(self, role: str) -> Traffic:
        """Return messages that need the role, once they pass."""
        if role == "proxy":
            traffic: Traffic = Publications(self.context, self.addresses[COORDINATOR], self.addresses[role])
        elif role == "view-text":
            traffic = PlainTexts(self.context, self._address(ports.XSUB), self.addresses[role])
        else:
            traffic = Requests(self.context, self.addresses[role], "list" if role == "reference" else "status")
        self.test_resources.callback(traffic.close)
        wait_until(traffic.is_normal, f"{role} works")
        return traffic

    def traffic_between(self, source: str, target: str) -> Traffic:
        if target in ("proxy", "view-text") or source == "clients":
            return self.traffic_through(target)
        traffic = InnerMessages(self.context, self._address(ports.JOURNAL), self.addresses["broker"], source, target)
        self.test_resources.callback(traffic.close)
        return traffic

    def crash_reports(self) -> list[str]:
        return [path.read_text("utf-8") for path in self.folder.rglob("crashes.log")]

    # Between two tests.

    def reset(self) -> None:
        """End every fault, and wait until `COORDINATOR` leads three voters that have the whole log."""
        self.test_resources.close()
        if self.run("/faults")["rows"]:
            self.run("/heal")
            self.attempt("/restart all")  # refused if everything runs
        for name, role in self.joined_servers.items():
            if role.process.poll() is not None:
                self.start_joined_server(name)
        self.wait_for_initial_state()

    def wait_for_initial_state(self) -> None:
        wait_until(self._is_in_initial_state, f"{COORDINATOR} leads three voters", 60)

    def _is_in_initial_state(self) -> bool:
        if not all(map(self.reaches, SERVERS)):
            return False
        statuses = {name: self.ask(name, "status") for name in SERVERS}
        roles = {name: status.get("role") for name, status in statuses.items()}
        if sorted(map(str, roles.values())) != ["coordinator", "follower", "follower"]:
            return False
        coordinator = next(name for name in SERVERS if roles[name] == "coordinator")
        if any(status["applied"] < statuses[coordinator]["last"] for status in statuses.values()):
            return False
        if coordinator != COORDINATOR:
            self.run(f"/restart {coordinator}")  # it would hand over by itself, but only after ten seconds
            return False
        return all(status["coordinator"] == COORDINATOR for status in statuses.values())


@contextmanager
def observed_cluster(setup: str, context: Context, folder: Path) -> Iterator[ObservedCluster]:
    flags = {
        "threads": (),
        "processes": ("--processes",),
        "nats": ("--log", "jetstream"),
        "joined": ("--servers", "1", "--listen", "0.0.0.0", "--advertise", "127.0.0.1", "--client-rate", "0"),
    }[setup]
    with ExitStack() as stack:
        stack.enter_context(pytest.MonkeyPatch.context()).setenv("XDG_DATA_HOME", str(folder))  # for crashes.log
        files = ("--data", folder / "data", "--journal", folder / "journal.jsonl")
        cluster = stack.enter_context(Cluster(folder, *files, "--no-page", "--lang", "en", *flags))
        observed = ObservedCluster(setup, context, folder, cluster)
        stack.callback(lambda: [role.close() for role in observed.joined_servers.values()])
        if setup == "joined":
            for name in JOINED:
                observed.start_joined_server(name)
                wait_until(lambda name=name: "error" not in observed.attempt(f"/promote {name}"), f"{name} votes")
        observed.reset()
        with PlainClient(context, cluster.broker) as client:
            client.write("login", user=USER)
            client.write("channel", channel=CHANNEL)
        yield observed
        assert cluster.end() == 0
