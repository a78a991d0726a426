"""Roles as separate processes: start them, read their output, stop or kill them."""

import signal
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Self

import zmq

from tests.support.in_process import run_here
from tests.support.plain import Map, NoAnswerError, PlainClient
from tests.support.ports import free_base_port
from tests.support.program import COMMAND, END_SECONDS, Finished, environment, send_signal
from tests.support.waiting import wait_until

SAID_SECONDS = 60.0
"""Only a limit: on a busy machine a program needs some time until its first output."""


class Role:
    """One `coreto` process; its output is written to files."""

    def __init__(
        self,
        folder: Path,
        name: str,
        *arguments: str | Path,
        command: Sequence[str] = COMMAND,
        extra: Mapping[str, str] | None = None,
        cwd: Path | None = None,
    ) -> None:
        """`command` is the program; `extra` is added to its environment."""
        self.name = name
        self._out = folder / f"{name}.out"
        self._err = folder / f"{name}.err"
        with self._out.open("ab") as out, self._err.open("ab") as err:
            self._earlier_error_length = len(self.errors())
            self.process = subprocess.Popen(
                [*command, *map(str, arguments)],
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=err,
                env=environment() | dict(extra or {}),
                cwd=cwd,
            )

    def output(self) -> str:
        """Return its standard output."""
        return self._out.read_text("utf-8")

    def errors(self) -> str:
        """Return its standard error."""
        return self._err.read_text("utf-8")

    def wait_said(self, words: str, seconds: float = SAID_SECONDS) -> None:
        """Wait until this process, and not an earlier one with its name, has printed something on standard error."""

        def has_said() -> bool:
            return words in self.errors()[self._earlier_error_length :]

        wait_until(lambda: has_said() or self.process.poll() is not None, f"{self.name}: {words}", seconds)
        assert has_said(), self.errors()

    def end(self, number: signal.Signals = signal.SIGTERM) -> int:
        """Send a signal and return the exit status; fail when it takes too long."""
        send_signal(self.process, number)
        return self.process.wait(END_SECONDS)

    def close(self) -> None:
        """End the process if it still runs."""
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()


class Layout:
    """Free addresses for a cluster of separate processes, and the command line of each role."""

    def __init__(self, data: Path) -> None:
        self.base_port = free_base_port()
        self._data = data
        self.frontend, self.xsub, self.xpub, self.reference, self.backend = map(self.address, (0, 2, 3, 5, 6))

    def address(self, offset: int) -> str:
        return f"tcp://127.0.0.1:{self.base_port + offset}"

    def support_arguments(self) -> dict[str, list[str]]:
        """Return the command lines of the roles that are not servers."""
        return {
            "reference": ["reference", "--bind", self.reference, "--data", str(self._data / "reference")],
            "proxy": ["proxy", "--xsub", self.xsub, "--xpub", self.xpub],
            "broker": ["broker", "--frontend", self.frontend, "--backend", self.backend],
        }

    def server_arguments(self, name: str, bind: str, folder: str) -> list[str]:
        address_flags = ["--reference", self.reference, "--broker", self.backend]
        address_flags += ["--proxy", self.xsub, "--proxy-sub", self.xpub]
        return ["server", "--name", name, "--bind", bind, "--data", str(self._data / folder), *address_flags]


class ProcessCluster(Layout):
    """Reference, broker, proxy, servers, views and a bot, each in its own process and on its own ports."""

    def __init__(self, folder: Path, servers: Sequence[str] = ("a", "b", "c"), *, has_views: bool = False) -> None:
        super().__init__(folder)
        self.folder = folder
        self.servers = tuple(servers)
        self.views = {"text": self.address(13), "json": self.address(14)} if has_views else {}
        self.roles: dict[str, Role] = {}

    def __enter__(self) -> Self:
        for name, arguments in self.support_arguments().items():
            self.start(name, *arguments)
        for name in self.servers:
            self.start_server(name, "--genesis", str(len(self.servers)))
        for shape, bind in self.views.items():
            self.start(f"view-{shape}", "view", "--publications", shape, "--bind", bind, "--proxy-sub", self.xpub)
        try:
            for role in self.roles.values():
                role.wait_said("is listening on")
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, error: object, trace: TracebackType | None) -> None:
        self.close()

    def close(self) -> None:
        """End all processes."""
        for role in self.roles.values():
            role.close()

    def start(self, name: str, *arguments: str | Path) -> Role:
        """Start one process."""
        self.roles[name] = Role(self.folder, name, *arguments)
        return self.roles[name]

    def start_server(self, name: str, *arguments: str, place: str = "") -> Role:
        """Start a server, possibly again; `place` is its folder if it differs from the name."""
        place = place or name
        return self.start(place, *self.server_arguments(name, "tcp://127.0.0.1:*", place), *arguments)

    def listed(self) -> list[Map]:
        """Return the servers on the reference's list in order of rank; none if it does not answer."""
        with zmq.Context() as context, PlainClient(context, self.reference) as client:
            try:
                return list(client.ask("list").get("list", []))
            except NoAnswerError:
                return []

    def coordinator(self) -> str:
        """Return the coordinator according to the reference once every server is listed; empty before."""
        rows = self.listed()
        coordinators = [str(row["name"]) for row in rows if row["coordinator"]]
        return coordinators[0] if coordinators and set(self.servers) <= {row["name"] for row in rows} else ""

    def admin(self, *arguments: str) -> Finished:
        """Run `coreto admin` for this cluster."""
        return run_here("admin", *arguments, "--reference", self.reference, "--proxy", self.xsub)

    def chat(self, commands: str, *arguments: str) -> Finished:
        """Run `coreto chat` in this cluster with commands on standard input."""
        address_flags = ["--broker", self.frontend, "--proxy-sub", self.xpub, "--reference", self.reference]
        return run_here("chat", *address_flags, *arguments, commands=commands)
