"""The rate of publications under a protected name, as a multiple of the rate under an unprotected one.

One cluster gets short bursts of both kinds in turn. Run by `scripts/measure names`.
"""

from __future__ import annotations

import argparse
import statistics
import time

from coreto import Client
from coreto.benchmark.load import LoadGenerator
from coreto.benchmark.runs import ClusterOptions, own_cluster
from coreto.net.sockets import Context, make_context
from coreto.wire.envelope import write_request
from scripts.measuring.flood import CHANNEL, TEXT_BYTES
from scripts.measuring.peers.compare import CASES

BURST = {"1 × 1": 25, "8 × 64": 1_000}
"""Publications in one burst."""


def main() -> None:
    """Measure and print."""
    parser = argparse.ArgumentParser(prog="scripts/measure names", description=__doc__)
    parser.add_argument("--pairs", type=int, default=80, help="pairs of bursts for each case (80)")
    pairs = max(2, parser.parse_args().pairs)
    with (
        own_cluster(ClusterOptions(processes=True)) as target,
        make_context() as context,
        Client(target.broker) as client,
    ):
        client.login("bia")
        client.create_channel(CHANNEL)
        users = [{"user": "ana", "name_code": client.protect("ana")}, {"user": "bia"}]
        for case in BURST:
            ratios = []
            for _pair in range(pairs):
                users.reverse()
                seconds = {user["user"]: _seconds(context, target.broker, case, user) for user in users}
                ratios.append(seconds["bia"] / seconds["ana"])
            low, middle, high = statistics.quantiles(ratios, n=4)
            print(f"{case:7} protected / unprotected: {middle:.2f} (half of the pairs: {low:.2f} to {high:.2f})")


def _seconds(context: Context, broker: str, case: str, user: dict[str, str]) -> float:
    clients, window = CASES[case]
    body = write_request("publish", user | {"channel": CHANNEL, "message": "x" * TEXT_BYTES}, 1, time.time())
    load = LoadGenerator(context, broker, lambda _number: body, clients=clients, window=window, total=BURST[case])
    load.run()
    assert len(load.answered) == BURST[case], load.refused
    first, last = load.answered[0], load.answered[-1]
    return last.moment - first.moment + first.latency


if __name__ == "__main__":
    main()
