"""The whole cluster as a child process: start, wait until ready, stop, and kill."""

import json
import queue
import re
import signal
import subprocess
import threading
from contextlib import suppress
from pathlib import Path
from types import TracebackType
from typing import Any, NamedTuple, Self

from tests.support.ports import free_base_port
from tests.support.program import COMMAND, END_SECONDS, environment, send_signal
from tests.support.waiting import wait_applied

READY_SECONDS = 60.0
DUMP_SECONDS = 5.0
"""Seconds for a process to print the stack of each thread."""

LEFT_SOCKETS_FAIL = "error:a socket is left open:ResourceWarning"
"""A program waits one second for an open socket, and then ends without it; otherwise this would be unnoticed."""

LOGGED = re.compile(r"\d\d:\d\d:\d\d ")

RUNNING: list[Cluster] = []
"""The running clusters, whose output is printed after a failed test."""


class Server(NamedTuple):
    """One server in the ready line."""

    name: str
    rank: int
    address: str


class Cluster:
    """One `coreto up --no-repl --ready-json`; restarted on the same ports and data."""

    def __init__(self, folder: Path, *arguments: str | Path, base_port: int = 0) -> None:
        self.base_port = base_port or free_base_port()
        self.arguments = tuple(map(str, arguments)) or ("--data", str(folder / "data"))
        self.ready: dict[str, Any] = {}
        self._stderr = folder / f"stderr-{self.base_port}.txt"
        self._process: subprocess.Popen[str] | None = None
        self._lines: queue.Queue[str] = queue.Queue()
        self._reader: threading.Thread | None = None

    def __enter__(self) -> Self:
        self.begin()
        try:
            self.wait_ready()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, error: object, trace: TracebackType | None) -> None:
        self.close()

    # The ready line.

    @property
    def broker(self) -> str:
        """The address for clients."""
        return str(self.ready["broker"])

    @property
    def proxy(self) -> str:
        """The address for subscribers."""
        return str(self.ready["proxy"])

    @property
    def reference(self) -> str:
        """The address of the reference."""
        return str(self.ready["reference"])

    @property
    def servers(self) -> list[Server]:
        """The servers in order of rank."""
        servers = [Server(row["name"], row["rank"], row["address"]) for row in self.ready["servers"]]
        return sorted(servers, key=lambda server: server.rank)

    # Starting and stopping.

    def begin(self) -> None:
        """Start the process without waiting; it fails at its end if it leaves a socket open."""
        assert not self.is_running, "it runs already"
        strict = {"PYTHONWARNINGS": LEFT_SOCKETS_FAIL}
        command = [*COMMAND, "up", "--no-repl", "--ready-json", "--base-port", str(self.base_port)]
        with self._stderr.open("ab") as stderr:
            self._process = subprocess.Popen(
                [*command, *self.arguments],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=stderr,
                encoding="utf-8",
                env=environment() | {"PYTHONFAULTHANDLER": "1"} | strict,
            )
        self._lines = queue.Queue()
        self._reader = threading.Thread(target=_forward, args=(self._process, self._lines))
        self._reader.start()
        RUNNING.append(self)

    def wait_ready(self, seconds: float = READY_SECONDS) -> None:
        """Read the ready line; fail if the process exits or prints nothing in time."""
        try:
            line = self._lines.get(timeout=seconds)
        except queue.Empty:
            raise AssertionError(f"not ready within {seconds} s\n{self.errors()}") from None
        assert line, f"ended before it was ready, status {self._started_process().wait()}\n{self.errors()}"
        self.ready = json.loads(line)
        assert self.ready["ready"] is True

    def wait_applied(self) -> None:
        """Return when every server has applied the writes so far."""
        wait_applied(server.address for server in self.servers)

    @property
    def is_running(self) -> bool:
        """Whether the process runs."""
        return self._process is not None and self._process.poll() is None

    @property
    def pid(self) -> int:
        """The process id."""
        return self._started_process().pid

    def send(self, number: signal.Signals) -> None:
        """Send the process a signal."""
        send_signal(self._started_process(), number)

    def end(self, number: signal.Signals = signal.SIGTERM, seconds: float = END_SECONDS) -> int:
        """Stop the cluster normally, and return its exit status; fail if it takes too long."""
        self.send(number)
        return self.wait(seconds)

    def wait(self, seconds: float = END_SECONDS) -> int:
        """Return the exit status; fail if the process does not end in time."""
        try:
            status = self._started_process().wait(seconds)
        except subprocess.TimeoutExpired:
            self._dump_stacks()
            raise AssertionError(f"still running {seconds} s later\n{self.errors()}") from None
        self._release()
        return status

    def _dump_stacks(self) -> None:
        with suppress(subprocess.TimeoutExpired):
            self.send(signal.SIGABRT)
            self._started_process().wait(DUMP_SECONDS)

    def kill(self) -> None:
        """End the process at once, as a power cut would (SIGKILL)."""
        self._started_process().kill()
        self._started_process().wait()
        self._release()

    def close(self) -> None:
        """End the process if it still runs."""
        if self.is_running:
            self.kill()
        self._release()

    def errors(self) -> str:
        """Return its output on standard error."""
        return self._stderr.read_text("utf-8") if self._stderr.exists() else ""

    def warnings(self) -> list[str]:
        """Return the same without the log of events, whose lines begin with a time."""
        return [line for line in self.errors().splitlines() if not LOGGED.match(line)]

    def _started_process(self) -> subprocess.Popen[str]:
        assert self._process is not None, "it was never started"
        return self._process

    def _release(self) -> None:
        if self._reader is not None:
            self._reader.join()
            self._reader = None
        if self._process is not None and self._process.stdout is not None:
            self._process.stdout.close()
        if self in RUNNING:
            RUNNING.remove(self)


def _forward(process: subprocess.Popen[str], lines: queue.Queue[str]) -> None:
    assert process.stdout is not None
    for line in process.stdout:
        lines.put(line)
    lines.put("")
