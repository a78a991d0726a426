"""Measures what a new `coreto server` costs: joining a cluster with many messages, idling, and starting after a kill.

The first machine runs without a prompt. The server's work, its search index included, counts as done when its database
has not changed for some seconds. With `--beside FOLDER`, another checkout is measured next. With `--mbit`, the server
joins from another network namespace over a slow link, which needs root. With `--returning` too, it is the
voter with the highest rank, and returns after it has missed the messages: once while the other two voters run, which
gives the time to copy, and once while only one does, so that every write waits for it. Run by `scripts/measure join`,
on Linux.
"""

from __future__ import annotations

import argparse
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

from coreto.benchmark.runs import resident_mib
from coreto.client.direct_requests import ask_direct
from coreto.client.errors import ClientError
from coreto.net.sockets import Context, make_context
from scripts.measuring.flood import CHANNEL, USER, Flood, prepare
from scripts.measuring.steps import cpu_seconds
from tests.networks.hosts import Hosts
from tests.support.plain import NoAnswerError, PlainClient
from tests.support.ports import free_base_port
from tests.support.program import COMMAND, environment
from tests.support.waiting import wait_until

QUIET_SECONDS = 6.0
"""The work is done when the database has not changed for this long."""
JOIN_SECONDS, IDLE_SECONDS, LOOK_SECONDS = 1800.0, 10.0, 0.5
START_SECONDS = 120.0
JOINED_PORT = 40
"""The joined server's port, counted from the first port of the cluster."""


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(prog="scripts/measure join", description=__doc__)
    parser.add_argument("--messages", type=int, default=100_000, help="in the log (default: 100000)")
    parser.add_argument("--beside", type=Path, help="folder of another checkout")
    parser.add_argument("--mbit", type=float, nargs="+", help="speeds of the link in Mbit/s (default: loopback)")
    parser.add_argument("--returning", action="store_true", help="measure a voter that returns; needs --mbit")
    options = parser.parse_args()
    if options.returning and not options.mbit:
        parser.error("--returning needs --mbit")
    measure_links = _measure_returns if options.returning else _measure_links
    context = make_context()
    for checkout in [Path.cwd(), *([options.beside] if options.beside else [])]:
        with tempfile.TemporaryDirectory(prefix="coreto-figures-") as folder:
            if not options.mbit:
                _measure(context, checkout, Path(folder), options.messages)
                continue
            with Hosts(2) as hosts:
                hosts.inside("h1", partial(measure_links, hosts, checkout, Path(folder), options))
    context.destroy(linger=0)


def _measure(context: Context, checkout: Path, folder: Path, messages: int) -> None:
    base = free_base_port()
    broker, address = f"tcp://127.0.0.1:{base}", f"tcp://127.0.0.1:{base + JOINED_PORT}"
    ports = ("--base-port", str(base))
    with _running(checkout, "up", "--no-repl", "--no-page", "--servers", "1", "--data", str(folder / "first"), *ports):
        wait_until(lambda: _applied(context, broker), "the cluster", START_SECONDS)
        prepare(context, broker)
        Flood(context, broker, messages).run()
        _wait_until_quiet(folder / "first", 0)
        joined = ("server", "--name", "lab-02", "--bind", address, "--data", str(folder / "joined"), *ports)
        for step in (f"joining at {messages} messages", "a start after kill -9"):
            with _running(checkout, *joined) as server:
                began = time.monotonic()
                wait_until(lambda: _has_applied(context, address, messages), "the whole log", JOIN_SECONDS)
                seconds = time.monotonic() - began
                used = _wait_until_quiet(folder / "joined", server.pid)
                print(
                    f"{checkout.name}, {step}: {used:.1f} s of its processor, the log applied after {seconds:.1f} s, "
                    f"at most {_peak_mib(server.pid):.0f} MiB, then {resident_mib(server.pid):.0f} MiB"
                )
                before = cpu_seconds(server.pid)
                time.sleep(IDLE_SECONDS)
                print(f"  then idle: {(cpu_seconds(server.pid) - before) / IDLE_SECONDS:.2%} of a core", flush=True)


def _measure_links(hosts: Hosts, checkout: Path, folder: Path, options: argparse.Namespace) -> None:
    """Runs on the first host."""
    context, first, data = make_context(), hosts.address("h1"), ("--data", str(folder / "first"))
    broker, address = f"tcp://{first}:5555", f"tcp://{hosts.address('h2')}:5610"
    with _running(
        checkout, "up", "--no-repl", "--no-page", "--servers", "1", "--listen", first, "--client-rate", "0", *data
    ):
        wait_until(lambda: _applied(context, broker), "the cluster", START_SECONDS)
        prepare(context, broker)
        Flood(context, broker, options.messages).run()
        _wait_until_quiet(folder / "first", 0)
        code = subprocess.check_output([*COMMAND, "key", *data], env=_environment(checkout), text=True).split()[0]
        for number, mbit in enumerate(options.mbit):
            _limit_link(mbit)
            name, began, before = f"lab-{number}", time.monotonic(), _sent_bytes()
            joined = ("server", "--host", first, "--join", code, "--name", name, "--data", str(folder / name))
            with _running(checkout, *joined, on=hosts.command("h2")):
                wait_until(lambda: _has_applied(context, address, options.messages), "the whole log", JOIN_SECONDS)
                seconds, megabytes = time.monotonic() - began, (_sent_bytes() - before) / 1e6
                print(f"{checkout.name}, joining at {mbit:g} Mbit/s: {seconds:.1f} s, {megabytes:.1f} MB", flush=True)
    context.destroy(linger=0)


def _measure_returns(hosts: Hosts, checkout: Path, folder: Path, options: argparse.Namespace) -> None:
    """Runs on the first host, which also has the second voter."""
    context, first, data = make_context(), hosts.address("h1"), ("--data", str(folder / "first"))
    broker, near, far = f"tcp://{first}:5555", f"tcp://{first}:5611", f"tcp://{hosts.address('h2')}:5610"

    def start(name: str, address: str, on: tuple[str, ...] = ()) -> ExitStack:
        server, flags = ExitStack(), ("--name", name, "--bind", address, "--data", str(folder / name))
        server.enter_context(_running(checkout, "server", "--host", first, "--join", code, *flags, on=on))
        stack.push(server)
        wait_until(lambda: _listens(address), f"{name} listens", START_SECONDS)
        return server

    def promote(name: str) -> bool:
        command = [*COMMAND, "exec", f"promote {name} now", *data]
        return subprocess.run(command, env=_environment(checkout), capture_output=True, check=False).returncode == 0

    def write_without(server: ExitStack) -> int:
        server.close()
        wait_until(lambda: _can_write(context, broker), "a write", START_SECONDS)
        Flood(context, broker, options.messages).run()
        return _applied(context, near)

    def has_copied(index: int) -> bool:
        return _applied(context, far) >= index

    with ExitStack() as stack:
        up = ("up", "--no-repl", "--no-page", "--servers", "1", "--listen", first, "--client-rate", "0", *data)
        stack.enter_context(_running(checkout, *up))
        wait_until(lambda: _applied(context, broker), "the cluster", START_SECONDS)
        prepare(context, broker)
        code = subprocess.check_output([*COMMAND, "key", *data], env=_environment(checkout), text=True).split()[0]
        second = start("lab-02", near)
        wait_until(lambda: promote("lab-02"), "lab-02 votes", START_SECONDS)
        third = start("lab-03", far, hosts.command("h2"))
        wait_until(lambda: promote("lab-03"), "lab-03 votes", START_SECONDS)
        for mbit in options.mbit:
            _limit_link(mbit)
            last = write_without(third)
            third, began = start("lab-03", far, hosts.command("h2")), time.monotonic()
            wait_until(partial(has_copied, last), "the whole log", JOIN_SECONDS)
            copy_seconds = time.monotonic() - began

            write_without(third)
            second.close()
            wait_until(lambda: not _status(context, f"tcp://{first}:5601").get("quorum"), "no quorum", START_SECONDS)
            before = _sent_bytes()
            third, began = start("lab-03", far, hosts.command("h2")), time.monotonic()
            wait_until(lambda: _can_write(context, broker), "the first write", START_SECONDS)
            seconds, megabytes = time.monotonic() - began, (_sent_bytes() - before) / 1e6
            winner = _status(context, far)["coordinator"]
            print(
                f"{checkout.name}, returning at {mbit:g} Mbit/s: first write after {seconds:.1f} s and "
                f"{megabytes:.1f} MB, by {winner}; the copy alone takes {copy_seconds:.1f} s",
                flush=True,
            )
            second = start("lab-02", near)
    context.destroy(linger=0)


def _limit_link(mbit: float) -> None:
    subprocess.run(f"tc qdisc replace dev eth0 root tbf rate {mbit}mbit burst 16k latency 200ms".split(), check=True)


def _listens(address: str) -> bool:
    host, port = address.removeprefix("tcp://").split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


def _can_write(context: Context, broker: str) -> bool:
    with suppress(NoAnswerError), PlainClient(context, broker, LOOK_SECONDS) as client:
        return client.ask("publish", user=USER, channel=CHANNEL, message="hello").get("status") == "OK"
    return False


def _sent_bytes() -> int:
    return int(Path("/proc/thread-self/net/dev").read_text("ascii").partition("eth0:")[2].split()[8])


def _environment(checkout: Path) -> dict[str, str]:
    return environment() | {"PYTHONPATH": str(checkout / "app")}


@contextmanager
def _running(checkout: Path, *arguments: str, on: tuple[str, ...] = ()) -> Iterator[subprocess.Popen[bytes]]:
    """Run a command with the code of a checkout, and kill it at the end."""
    surroundings = _environment(checkout)
    nowhere = subprocess.DEVNULL
    with subprocess.Popen([*on, *COMMAND, *arguments], env=surroundings, stdout=nowhere, stderr=nowhere) as process:
        try:
            yield process
        finally:
            process.kill()


def _status(context: Context, address: str) -> Mapping[str, Any]:
    try:
        return ask_direct(context, address, "status").data
    except ClientError:
        return {}


def _applied(context: Context, address: str) -> int:
    return int(_status(context, address).get("applied", 0))


def _has_applied(context: Context, address: str, messages: int) -> bool:
    time.sleep(LOOK_SECONDS)  # each question costs the server something
    return _applied(context, address) >= messages


def _wait_until_quiet(folder: Path, pid: int) -> float:
    """Wait until the servers' files stop changing; return the processor time of `pid` at their last change."""
    latest, changed_at, used = 0, time.monotonic(), 0.0
    while time.monotonic() < changed_at + QUIET_SECONDS:
        newest = max(file.stat().st_mtime_ns for file in folder.rglob("server.db*"))
        if newest != latest:
            latest, changed_at, used = newest, time.monotonic(), cpu_seconds(pid)
        time.sleep(LOOK_SECONDS / 5)
    return used


def _peak_mib(pid: int) -> float:
    lines = Path(f"/proc/{pid}/status").read_text("ascii").splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("VmHWM:")) / 1024


if __name__ == "__main__":
    main()
