"""Measures what the journal costs: publications a second with and without it, in alternating pairs.

Each run uses a new cluster under full load, in threads or with `--processes`, after a warm-up. The processor time of
each publication is printed too, because a busy machine distorts it less than the rate. With `--minutes` it
measures the size of the journal of a lightly used cluster instead. Run by `scripts/measure journal`.
"""

from __future__ import annotations

import argparse
import statistics
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from coreto.client import Client
from coreto.journal.events import Announced
from coreto.journal.events_on_disk import time_span
from coreto.journal.file import read_journal
from coreto.net.sockets import make_context
from scripts.measuring.flood import Flood, prepare, rate
from scripts.measuring.steps import cpu_seconds
from tests.support.cluster import Cluster
from tests.support.plain import Context

WARM_UP = 2_000
"""Publications before the measurement begins."""


class Run(NamedTuple):
    """Publications a second, the processor time of each in microseconds, and the written megabytes."""

    rate: float
    cost: float
    size: float


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(prog="scripts/measure journal", description=__doc__)
    parser.add_argument("--pairs", type=int, default=10, help="number of pairs (default: 10)")
    parser.add_argument("--publishes", type=int, default=40_000, help="in each run (default: 40000)")
    parser.add_argument("--processes", action="store_true", help="each role a process")
    parser.add_argument("--minutes", type=float, help="measure the size after this many minutes of light use")
    parser.add_argument("--messages", type=float, default=12, help="in each of these minutes (default: 12)")
    options = parser.parse_args()
    if options.minutes:
        _tell_size(options.minutes, options.messages)
        return
    rates, costs = [], []
    for pair in range(options.pairs):
        on_first = bool(pair % 2)
        first, second = (_run(options, journal=journal) for journal in (on_first, not on_first))
        on, off = (first, second) if on_first else (second, first)
        rates.append(on.rate / off.rate)
        costs.append(off.cost / on.cost)
        print(
            f"pair {pair + 1}: {on.rate:.0f} publishes/s with the journal, {off.rate:.0f} without: {rates[-1]:.3f}; "
            f"{on.cost:.0f} and {off.cost:.0f} us of processor time each: {costs[-1]:.3f}; {on.size:.1f} MB written",
            flush=True,
        )
    print(f"median ratio of rates {statistics.median(rates):.3f}, of processor time {statistics.median(costs):.3f}")


def _tell_size(minutes: float, messages: float) -> None:
    with tempfile.TemporaryDirectory(prefix="coreto-figures-") as name:
        folder, sent = Path(name), 0
        file = folder / "journal.jsonl"
        with Cluster(folder, "--data", folder / "data", "--journal", file) as cluster, Client(cluster.broker) as client:
            began = time.monotonic()
            client.login("ana")
            client.create_channel("sala")
            while sent < minutes * messages:
                client.publish("ana", "sala", f"mensagem {sent}")
                sent += 1
                time.sleep(max(0.0, began + sent * 60 / messages - time.monotonic()))
            time.sleep(max(0.0, began + minutes * 60 - time.monotonic()))
            cluster.end()
        events = read_journal(file)[1]
        first, last = time_span(events)
        elections = sum(isinstance(event, Announced) for event in events)
        rate = file.stat().st_size / 1e6 / ((last - first) / 60)
        print(f"{rate:.3f} MB a minute: {sent} messages, {len(events)} events, {elections} elections")


def _run(options: argparse.Namespace, *, journal: bool) -> Run:
    with tempfile.TemporaryDirectory(prefix="coreto-figures-") as name:
        folder = Path(name)
        file = folder / "journal.jsonl"
        arguments: list[str | Path] = ["--data", folder / "data"]
        arguments += ["--journal", file] if journal else []
        arguments += ["--processes"] if options.processes else []
        context = make_context()
        try:
            with Cluster(folder, *arguments) as cluster:
                prepare(context, cluster.broker)
                _flood(context, cluster, WARM_UP)
                pids = cluster.ready.get("processes", {}).values() or [cluster.pid]
                before = sum(map(cpu_seconds, pids))
                flood = _flood(context, cluster, options.publishes)
                cost = (sum(map(cpu_seconds, pids)) - before) / options.publishes
                cluster.end()
        finally:
            context.destroy(linger=0)
        return Run(rate(flood.acknowledged), cost * 1e6, file.stat().st_size / 1e6 if journal else 0.0)


def _flood(context: Context, cluster: Cluster, publishes: int) -> Flood:
    flood = Flood(context, cluster.broker, publishes)
    flood.start()
    flood.join()
    return flood


if __name__ == "__main__":
    main()
