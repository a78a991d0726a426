"""Compares Coreto with minimal programs and with other systems at the same work, in pairs of short bursts.

Coreto runs beside one other system at a time, and both get the same load in turn, in random order. So other work on the
machine affects both equally. Coreto runs twice: with a process for each role, and as it does by default, with threads.
Each gets the load at the coordinator's own port, and through the broker. This is repeated until the ratio of the rates
is exact enough, at most --pairs times. Then all systems rest side by side. Run by `scripts/bench-peers`.
"""

from __future__ import annotations

import argparse
import os
import random
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, contextmanager
from importlib.metadata import version
from math import sqrt
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from coreto.benchmark.load import Job, Sample
from coreto.benchmark.runs import MachineWatch, about_machine
from scripts.measuring.peers.systems import (
    DEFAULT,
    DIRECT,
    OURS,
    SYSTEMS,
    UNKNOWN_VERSION,
    WITH_PROMPT,
    Running,
    System,
    other_checkout,
    processor_seconds,
)

CASES = {"1 × 1": (1, 1), "8 × 1": (8, 1), "1 × 64": (1, 64), "8 × 64": (8, 64)}
"""Number of clients, and of open requests of each."""
SUBSCRIBERS = 100
FAN_OUT = f"fan-out to {SUBSCRIBERS}"
FAN_OUT_WINDOW = 64
FAN_OUT_OF = frozenset({"Coreto, one process", "zmq.proxy and an echo"})
PAIRS_MIN = 8
SETTLE_SECONDS = 10.0
"""The wait between the last write and the measurement at rest."""
CLIENTS = ("nats-py", "grpcio", "redis", "paho-mqtt", "pyzmq")


class Pair(NamedTuple):
    """Two bursts, one right after the other."""

    ours: Sample
    theirs: Sample
    by_broker: Sample | None = None
    """A third burst: ours, through the broker."""
    default: Sample | None = None
    default_by_broker: Sample | None = None
    """The same two bursts for Coreto in one process."""

    @property
    def void(self) -> str:
        """Why the pair does not count, or an empty text."""
        if self.ours.void or self.theirs.void:
            return self.ours.void or self.theirs.void
        return "" if all(run.values["rate"] for run in self[:2]) else "no message was acknowledged"


Figures = dict[tuple[str, str], list[Pair]]
"""The pairs of each system and case."""


def main() -> None:
    """Measure, print, and write the page if requested."""
    parser = argparse.ArgumentParser(prog="scripts/bench-peers", description=__doc__)
    parser.add_argument("--pairs", type=int, default=40, help="maximum pairs for each system and case (default: 40)")
    parser.add_argument(
        "--within",
        type=float,
        default=3.0,
        help="stop at an error of this many percent (default: 3)",
    )
    parser.add_argument("--seconds", type=float, default=1.0, help="length of one burst in seconds (default: 1)")
    parser.add_argument("--warmup", type=float, default=0.3, help="seconds before each burst (default: 0.3)")
    parser.add_argument("--size", type=int, default=100, help="bytes of a message (default: 100)")
    parser.add_argument(
        "--data", type=Path, help="folder on the measured disk (default: the system's for temporary files)"
    )
    parser.add_argument("--only", default="", help="words in the names of systems, with commas (default: all)")
    parser.add_argument("--beside", type=Path, help="also compare with the Coreto of this other checkout")
    parser.add_argument(
        "--idle-seconds", type=float, default=30.0, help="length of the measurement at rest, or 0 (default: 30)"
    )
    parser.add_argument("--page", type=Path, help="write the tables to this Markdown file")
    options = parser.parse_args()
    chosen = [one for one in SYSTEMS if any(word in one.name.lower() for word in options.only.lower().split(","))]
    if missing := [system.name for system in chosen if system.version() == UNKNOWN_VERSION]:
        parser.error(f"not installed: {'; '.join(missing)}. Install their servers, or choose others with --only.")
    if options.beside:
        chosen.append(other_checkout(options.beside))
    figures: Figures = {}
    watch = MachineWatch(options.data or Path(tempfile.gettempdir()))
    if options.pairs:
        for system in chosen:
            compare(system, options, figures)
    idle_shares = measure_rest([WITH_PROMPT, DEFAULT, OURS, *chosen], options) if options.idle_seconds else {}
    text = page(chosen, figures, options, watch, idle_shares)
    print(text)
    if options.page:
        options.page.write_text(text, "utf-8")


def compare(system: System, options: argparse.Namespace, figures: Figures) -> None:
    """Run Coreto beside a system, and add the pairs of all cases to `figures`; `options`: those of `main`."""
    with ExitStack() as stack:
        ours, default, theirs = (_start(one, options, stack) for one in (OURS, DEFAULT, system))
        for case in [*CASES, *([FAN_OUT] if system.name in FAN_OUT_OF else [])]:
            job = _job(case, options)
            direct_job = replace(job, broker=DIRECT)
            bursts = {
                "ours": (ours, direct_job),
                "theirs": (theirs, job),
                "by_broker": (ours, job),
                "default": (default, direct_job),
                "default_by_broker": (default, job),
            }
            pairs = figures[system.name, case] = []
            while len(pairs) < options.pairs and not _is_known(pairs, options.within):
                shuffled = random.sample(list(bursts.items()), len(bursts))
                pairs.append(Pair(**{field: running.measure(burst) for field, (running, burst) in shuffled}))
            print(f"{system.name}, {case}: {ratio(pairs)} after {len(pairs)} pairs", file=sys.stderr, flush=True)


def measure_rest(systems: Sequence[System], options: argparse.Namespace) -> dict[str, float]:
    """Run all systems at once, and write to each. Return the share of one core that each takes afterwards."""
    with ExitStack() as stack:
        pids_by_name = {}
        for system in dict.fromkeys(systems):
            running = _start(system, options, stack)
            if running.pids:
                running.measure(_job("1 × 1", options))  # NATS has nothing to replicate before it has a stream
                pids_by_name[system.name] = running.pids
        time.sleep(SETTLE_SECONDS)
        before = {name: processor_seconds(pids) for name, pids in pids_by_name.items()}
        time.sleep(options.idle_seconds)
        return {
            name: (processor_seconds(pids) - before[name]) / options.idle_seconds for name, pids in pids_by_name.items()
        }


def _start(system: System, options: argparse.Namespace, stack: ExitStack) -> Running:
    folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="coreto-peers-", dir=options.data))
    return stack.enter_context(contextmanager(system.runs)(Path(folder)))


def _job(case: str, options: argparse.Namespace) -> Job:
    common = {"size": options.size, "seconds": options.seconds, "warmup": options.warmup}
    if case == FAN_OUT:
        return Job("fanout", "", window=FAN_OUT_WINDOW, subscribers=SUBSCRIBERS, **common)
    clients, window = CASES[case]
    return Job("publish", "", clients=clients, window=window, **common)


# The ratio.


def interval(pairs: Sequence[Pair]) -> tuple[float, float, float]:
    """Return the median ratio of the rates, and the interval that holds the true one in 95 of 100 measurements."""
    ratios = sorted(pair.ours.values["rate"] / pair.theirs.values["rate"] for pair in pairs if not pair.void)
    # Each ratio is above or below the true median by chance, as in tossing a coin.
    outside = max(0, int((len(ratios) - 1.96 * sqrt(len(ratios))) / 2))
    return ratios[outside], statistics.median(ratios), ratios[-1 - outside]


def _is_known(pairs: Sequence[Pair], percent: float) -> bool:
    if sum(not pair.void for pair in pairs) < PAIRS_MIN:
        return False
    low, middle, high = interval(pairs)
    return high - low <= 2 * middle * percent / 100


def ratio(pairs: Sequence[Pair]) -> str:
    """Return the ratio with its interval, empty if no pair counts."""
    if all(pair.void for pair in pairs):
        return ""
    low, middle, high = interval(pairs)
    return f"{middle:.2f} ({low:.2f} to {high:.2f})"


def through_broker(pairs: Sequence[Pair]) -> str:
    """Return the ratio of the bursts that went through the broker."""
    return ratio([Pair(pair.by_broker, pair.theirs) for pair in pairs if pair.by_broker])


def default_directly(pairs: Sequence[Pair]) -> str:
    """Return the ratio of the bursts that Coreto got in one process, at the coordinator's port."""
    return ratio([Pair(pair.default, pair.theirs) for pair in pairs if pair.default])


def default_through_broker(pairs: Sequence[Pair]) -> str:
    return ratio([Pair(pair.default_by_broker, pair.theirs) for pair in pairs if pair.default_by_broker])


# The page.


def page(
    systems: Sequence[System],
    figures: Figures,
    options: argparse.Namespace,
    watch: MachineWatch,
    idle_shares: dict[str, float],
) -> str:
    """Return the page: the measured cases, the machine, and the figures of each system beside Coreto's."""
    state, about = watch.state(), about_machine()
    busy = state.load is not None and state.load > 1 + (os.cpu_count() or 1)
    shown = {
        "Rate of Coreto as a multiple of the other's": ratio,
        "The same through the broker": through_broker,
        "Rate of Coreto in one process, the default, as a multiple of the other's": default_directly,
        "The same in one process, through the broker": default_through_broker,
        "Acknowledged messages a second: Coreto / the other": both("rate", ",.0f"),
        "Processor time of one message in microseconds, all processes: Coreto / the other": both("cost", ",.0f"),
        "Latency, p50 in milliseconds: Coreto / the other": both("p50", ".1f"),
        "Latency, p99 in milliseconds: Coreto / the other": both("p99", ".1f"),
    }
    tables = [
        line for title, cell in shown.items() for line in ("", f"## {title}", "", *_table(systems, figures, cell))
    ]
    parts = [
        "# Beside others",
        "",
        "What `scripts/bench-peers` measured: closed loop, one process that drives all clients of a system. *a × b* is",
        "a clients with b messages outstanding each. Coreto, with a process for each role, ran beside one other system",
        "at a time, and both got short bursts in turn. Medians, and the interval that holds the true ratio 95 times in",
        "100. Coreto's clients write to the coordinator's own port, unless a table says otherwise.",
        "",
        f"    scripts/bench-peers --pairs {options.pairs} --within {options.within:g} --seconds {options.seconds:g}"
        f" --warmup {options.warmup:g} --size {options.size}",
        "",
        f"{time.strftime('%Y-%m-%d')}, {about['cores']} cores ({about['machine']}), {about['system']}, "
        f"Python {about['python']}. Writing and syncing 4 KiB took {state.sync_ms:.2g} ms.",
        *(["", "**The machine was busy with other work: the ratios say more than the rates.**"] if busy else []),
        *(tables if figures else []),
        *_rest_table(idle_shares),
        "",
        "## What an acknowledgement promises",
        "",
        "| system | version | an acknowledged message is |",
        "|---|---|---|",
        *(f"| {system.name} | {system.version()} | {system.promise} |" for system in (OURS, *systems)),
        "",
        "Three servers of a system share this one machine and its one disk. Clients: "
        + ", ".join(f"{name} {version(name)}" for name in CLIENTS)
        + ". Redis has its window as a pipeline; each of the others as so many requests at once.",
        "A pair in which an acknowledged message was not found again does not count"
        f" ({_voids(figures)}); Mosquitto and the floors cannot be asked.",
        "",
    ]
    return "\n".join(parts)


def both(value: str, form: str) -> Callable[[Sequence[Pair]], str]:
    """Return a function that writes the medians of a value, ours and theirs."""

    def cell(pairs: Sequence[Pair]) -> str:
        good = [pair for pair in pairs if not pair.void and all(value in run.values for run in pair[:2])]
        if not good:
            return ""
        ours = statistics.median(pair.ours.values[value] for pair in good)
        return f"{ours:{form}} / {statistics.median(pair.theirs.values[value] for pair in good):{form}}"

    return cell


def _table(systems: Sequence[System], figures: Figures, cell: Callable[[Sequence[Pair]], str]) -> list[str]:
    cases = [*CASES, FAN_OUT]
    rows = [f"| system | {' | '.join(cases)} |", "|---|" + "---:|" * len(cases)]
    for system in systems:
        rows.append(f"| {system.name} | {' | '.join(cell(figures.get((system.name, case), [])) for case in cases)} |")
    return rows


def _rest_table(idle_shares: dict[str, float]) -> list[str]:
    if not idle_shares:
        return []
    rows = [f"| {name} | {100 * share:.2f} % |" for name, share in idle_shares.items()]
    return ["", "## At rest, all at the same time", "", "| system | share of one core |", "|---|---:|", *rows]


def _voids(figures: Figures) -> str:
    voids = [f"{name}, {case}: {pair.void}" for (name, case), pairs in figures.items() for pair in pairs if pair.void]
    return "; ".join(voids) or "none here"


if __name__ == "__main__":
    main()
