"""Checks lasting faults on many seeds: python -m tests.simulator.cluster.lasting_seeds FIRST LAST

Even seeds have 3 voters, and odd ones 5. Each seed runs one slow server for five minutes, and one of the calm cases.
"""

import sys
from collections import Counter

from coreto.simulator.cluster.checkers import ViolationError
from tests.simulator.cluster.lasting_faults import LastingFaults


def main(first, last):
    outcomes = Counter()
    for seed in range(first, last + 1):
        servers = 5 if seed % 2 else 3
        slow, calm = LastingFaults(seed, servers), LastingFaults(seed, servers)
        cases = list(calm.calm_cases())
        try:
            slow.check_slow_server()
            calm.check_calm(cases[seed // 2 % len(cases)])
            outcomes[f"seeds with {slow.changes} changes, the return after the cure included"] += 1
        except ViolationError as violation:
            print(f"seed {seed}: {violation}", flush=True)
            outcomes["violations"] += 1
    print(*(f"{outcome}: {count}" for outcome, count in sorted({"violations": 0, **outcomes}.items())), sep="\n")
    return bool(outcomes["violations"])


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
