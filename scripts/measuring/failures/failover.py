"""Measures the time from the loss of the coordinator, killed or paused, to the next acknowledged write.

A client with one outstanding request writes continuously. A trial ends with the first success in a newer epoch than
that of the lost coordinator, so that an answer that was already on its way does not count. Before each trial, all
servers are running and following one coordinator. `/kill` in `coreto up` is measured in the same way; there, the roles
are threads of one process. When the broker is killed, the trial ends when our own client gets a reply from a server.
Run by `scripts/measure failover`.
"""

from __future__ import annotations

import argparse
import signal
import statistics
import threading
import time
from collections.abc import Callable, Iterable
from itertools import takewhile
from typing import TypeVar

from coreto.client.client import Client
from coreto.wire.log import Epoch
from scripts.measuring.flood import CHANNEL, USER, Flood
from scripts.measuring.inside import AllInOne
from scripts.measuring.steps import a_village, wait_for_coordinator
from tests.faults.village import CrashableCluster
from tests.support.plain import Context
from tests.support.ports import accepts
from tests.support.waiting import wait_until

TRIAL_SECONDS = 30.0
V = TypeVar("V", CrashableCluster, AllInOne)


def first_newer(writer: Flood, epoch: Epoch) -> float | None:
    """Return the time of the first success in a newer epoch."""
    newer = takewhile(lambda success: success.is_newer_than(epoch), reversed(writer.answered))
    return min((success.moment for success in newer), default=None)


def killed_inside(cluster: AllInOne, name: str) -> Callable[[], None]:
    """Kill a server of `coreto up` with `/kill`; return a function that starts it again."""
    cluster.kill(name)
    return lambda: cluster.start(name)


def killed(village: CrashableCluster, name: str) -> Callable[[], None]:
    """Kill a server; return a function that starts it again."""
    village.kill(name)
    return lambda: village.start(name)


def stopped(village: CrashableCluster, name: str) -> Callable[[], None]:
    """Pause a server; return a function that resumes it."""
    village.send(name, signal.SIGSTOP)
    return lambda: village.send(name, signal.SIGCONT)


WAYS: dict[str, Callable[[CrashableCluster, str], Callable[[], None]]] = {"killed": killed, "stopped": stopped}
"""The ways to lose the coordinator."""


def trial(village: V, writer: Flood, lose: Callable[[V, str], Callable[[], None]]) -> float:
    """Kill or pause the coordinator once; return the seconds to the next acknowledged write."""
    name = wait_for_coordinator(village)
    status = village.statuses()[name]
    epoch = Epoch(status["epoch"], status["epoch_id"])
    began = time.monotonic()
    bring_back = lose(village, name)
    try:
        wait_until(lambda: first_newer(writer, epoch), "a write after the loss", TRIAL_SECONDS)
    finally:
        bring_back()
    return (first_newer(writer, epoch) or began) - began


def without_broker(village: CrashableCluster | AllInOne) -> float:
    """Kill the broker while our client writes; return the seconds to the first acknowledged write without it."""
    wait_for_coordinator(village)
    killing = threading.Thread(target=village.kill, args=("broker",))
    with Client(village.broker) as client:
        wait_until(lambda: client.publish(USER, CHANNEL, "before") and not client.entrance, "a write", TRIAL_SECONDS)
        began = time.monotonic()
        killing.start()
        while not client.entrance:
            client.publish(USER, CHANNEL, "meanwhile")
        seconds = time.monotonic() - began
    killing.join()
    village.start("broker")
    port = int(village.broker.rpartition(":")[2])
    wait_until(lambda: accepts(port), "the broker listens again", TRIAL_SECONDS)
    with Client(village.broker, through="broker") as client:
        client.publish(USER, CHANNEL, "after")
    return seconds


def tell(way: str, trials: Iterable[float]) -> None:
    """Print the time of each trial, and their summary."""
    seconds = []
    for number, one in enumerate(trials, 1):
        seconds.append(one)
        print(f"{way}, trial {number}: {one:.3f} s", flush=True)
    print(f"{way}: median {statistics.median(seconds):.3f} s, worst {max(seconds):.3f} s", flush=True)


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(prog="scripts/measure failover", description=__doc__)
    parser.add_argument("--trials", type=int, default=20, help="for each way to lose it (default: 20)")
    parser.add_argument("--servers", type=int, default=3, choices=(3, 5), help="3 or 5 (default: 3)")
    options = parser.parse_args()
    with a_village(options.servers) as (village, context):
        for way, lose in WAYS.items():
            measure(way, village, context, lose, options.trials)
        tell("broker killed", (without_broker(village) for _trial in range(options.trials)))
    with AllInOne() as (cluster, context):
        measure("/kill in coreto up", cluster, context, killed_inside, options.trials)
        tell("/kill broker in coreto up", (without_broker(cluster) for _trial in range(options.trials)))


def measure(way: str, village: V, context: Context, lose: Callable[[V, str], Callable[[], None]], trials: int) -> None:
    """Measure one way to lose the coordinator, and print the times."""
    writer = Flood(context, village.broker, outstanding=1)
    writer.start()
    tell(way, (trial(village, writer, lose) for _trial in range(trials)))
    writer.finish()


if __name__ == "__main__":
    main()
