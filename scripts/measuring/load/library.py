"""Measures the Python library: a subscriber beside nats-py's ordered consumer, its memory, and `LocalCluster`.

Both systems have three servers that sync every write. Each reader is a new process. Live, it reads while one writer
keeps 64 messages in flight, so the writer may limit its rate. Run by `scripts/measure library`, on Linux, after
`scripts/install-nats`; the machine should be quiet.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

import nats

from coreto import Client, LocalCluster
from coreto.benchmark.load import LoadGenerator, publications
from coreto.benchmark.runs import ClusterOptions, own_cluster
from coreto.net.sockets import make_context
from scripts.measuring.peers.systems import NODES, nats_cluster
from scripts.measuring.steps import measured
from tests.support.ports import free_base_port

WINDOW, TEXT_BYTES = 64, 100
NATS_FOLDER = Path(".cache/nats-newest/usr/sbin").absolute()
UNITS = {"rate": "messages/s", "cpu_us": "µs of the reader's processor time per message"}
Figures = dict[str, float]


def main() -> None:
    parser = argparse.ArgumentParser(prog="scripts/measure library", description=__doc__)
    parser.add_argument("--messages", type=int, default=10_000, help="for memory also ten times as many (10000)")
    parser.add_argument("--runs", type=int, default=5, help="runs for each median (5)")
    parser.add_argument("--clusters", type=int, default=100, help="clusters in a row (100)")
    parser.add_argument("--only", choices=["rates", "memory", "start", "leaks"], help="measure only this")
    options = parser.parse_args()
    parts = {
        "rates": partial(compare_rates, options.messages, options.runs),
        "memory": partial(compare_memory, options.messages),
        "start": partial(compare_starts, options.runs),
        "leaks": partial(count_leaks, options.clusters),
    }
    for name in [options.only] if options.only else parts:
        parts[name]()


def compare_rates(count: int, runs: int) -> None:
    os.environ["PATH"] = f"{NATS_FOLDER}{os.pathsep}{os.environ['PATH']}"
    found: dict[tuple[str, str], list[Figures]] = {}
    with (
        tempfile.TemporaryDirectory() as folder,
        nats_cluster(Path(folder), "always") as (ports, _pids),
        own_cluster(ClusterOptions()) as target,
    ):
        systems = ("coreto", target.broker, write_coreto), ("nats", f"nats://127.0.0.1:{ports[0]}", write_nats)
        for topic in (f"sala{run}" for run in range(runs)):
            for system, address, write in systems:
                write(address, topic, 0)
                live = read(system, address, topic, count, "live", partial(write, address, topic, count))
                found.setdefault((system, "live"), []).append(live)
                found.setdefault((system, "catching up"), []).append(read(system, address, topic, count, "stored"))
                alone = {"rate": count / measured(partial(write, address, topic, count))}
                found.setdefault((system, "writing without a reader"), []).append(alone)
    for mode in ("writing without a reader", "live", "catching up"):
        for key in filter(UNITS.get, found["coreto", mode][0]):
            ours, theirs = (statistics.median(one[key] for one in found[name, mode]) for name in ("coreto", "nats"))
            print(f"{mode}: Coreto {ours:,.0f}, nats-py {theirs:,.0f} {UNITS[key]}; ratio {ours / theirs:.2f}")


def compare_memory(least: int) -> None:
    with own_cluster(ClusterOptions()) as target:
        for count in (least, 10 * least):
            write = partial(write_coreto, target.broker, f"sala{count}")
            write(0)
            peak = read("coreto", target.broker, f"sala{count}", count, "slow", partial(write, count))["peak_mib"]
            print(f"{count:,} messages unread, then read: the reader's peak is {peak:.1f} MiB")


def read(
    system: str, address: str, topic: str, count: int, mode: str, write: Callable[[], None] = lambda: None
) -> Figures:
    command = [sys.executable, "-m", "scripts.measuring.load.library_reader", system, address, topic, str(count), mode]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as reader:
        assert reader.stdout is not None
        reader.stdout.readline()
        write()
        return dict(json.loads(reader.communicate()[0]))


def write_coreto(broker: str, channel: str, count: int) -> None:
    """With a `count` of 0, create the channel."""
    with make_context() as context, Client(broker) as client:
        if count:
            LoadGenerator(context, broker, publications("ana", channel, TEXT_BYTES), window=WINDOW, total=count).run()
        else:
            client.login("ana")
            client.create_channel(channel)


def write_nats(address: str, subject: str, count: int) -> None:
    """With a `count` of 0, create the stream."""

    async def write() -> None:
        async with await nats.connect(address) as connection:
            stream, numbers = connection.jetstream(timeout=30), iter(range(count))

            async def publish() -> None:
                for _number in numbers:
                    await stream.publish(subject, b"x" * TEXT_BYTES)

            if not count:
                await stream.add_stream(name=subject, subjects=[subject], num_replicas=NODES)
            await asyncio.gather(*(publish() for _slot in range(WINDOW)))

    asyncio.run(write())


def compare_starts(runs: int) -> None:
    program = "import coreto, sys; cluster = coreto.LocalCluster(); print(flush=True); sys.stdin.read()"
    up = ["-m", "coreto", "up", "--ephemeral", "--ready-json", "--base-port", str(free_base_port())]
    pairs = [(until_ready("-c", program), until_ready(*up)) for _run in range(runs)]
    ours, theirs = map(statistics.median, zip(*pairs, strict=True))
    print(f"ready: LocalCluster {ours:.2f} s, coreto up {theirs:.2f} s; ratio {ours / theirs:.2f}")


def until_ready(*arguments: str) -> float:
    """Return the seconds from the start of Python to the program's first line."""
    began, pipe = time.perf_counter(), subprocess.PIPE
    with subprocess.Popen([sys.executable, *arguments], stdin=pipe, stdout=pipe, stderr=pipe) as process:
        assert process.stdout is not None
        assert process.stdout.readline(), process.communicate()
        seconds = time.perf_counter() - began
        process.communicate()
    return seconds


def count_leaks(clusters: int) -> None:
    def held() -> list[int]:
        return [len(list(Path("/proc/self", kind).iterdir())) for kind in ("task", "fd")]

    before, folders = held(), []
    for _number in range(clusters):
        with LocalCluster() as cluster:
            cluster.execute("message ana oi", user="ana")
            next(cluster.client().subscribe(user="ana", after=0))
            folders.append(cluster.data)
    left = sum(folder.exists() for folder in folders)
    print(f"{clusters} clusters: [threads, open files] {before} before, {held()} after; {left} folders left")


if __name__ == "__main__":
    main()
