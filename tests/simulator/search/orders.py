"""Searches event orders for consensus bugs, and prints the first failure as a shrunk script for `coreto play`."""

import argparse
import itertools
import sys
import time
from contextlib import nullcontext

from coreto.simulator.cluster.removed_rules import RULES, without
from tests.simulator.search.director import run_seed
from tests.simulator.search.mutants import FIRST_SEEDS
from tests.simulator.search.trial import shrink


def search(seeds, seconds=float("inf")):
    """Stop at the first failure, or after `seconds` of CPU time. Return the last seed and its trial."""
    deadline = time.process_time() + seconds
    for seed in seeds:
        trial = run_seed(seed)
        if trial.failure or time.process_time() >= deadline:
            break
    return seed, trial


def failure_script(seed, trial, rule=None):
    shortest = shrink(trial)
    header = [f"# Seed {seed}: {shortest.failure!r}", *([f"# mutation: {rule}"] if rule else [])]
    return "\n".join([*header, "", *shortest.commands, ""])


def time_mutants(first, seconds):
    """Print how long the search needs for each mutant. Return whether it has found them all."""
    has_found_all = True
    for rule in FIRST_SEEDS:
        began = time.process_time()
        with without(rule):
            seed, trial = search(itertools.count(first), seconds)
        print(
            f"{time.process_time() - began:6.1f} s  seed {seed:<7} {trial.verdict or 'missed':<10} {rule}", flush=True
        )
        has_found_all &= bool(trial.failure)
    return has_found_all


def main(arguments=None):
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=60, help="CPU time limit (default: 60)")
    parser.add_argument("--first", type=int, default=0, metavar="SEED", help="first seed (default: 0)")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--without", choices=RULES, metavar="RULE", help="remove this protocol rule")
    mode.add_argument("--mutants", action="store_true", help="time the search for each consensus mutant")
    options = parser.parse_args(arguments)
    if options.mutants:
        return 0 if time_mutants(options.first, options.seconds) else 1
    with without(options.without) if options.without else nullcontext():
        seed, trial = search(itertools.count(options.first), options.seconds)
        if trial.failure:
            print(failure_script(seed, trial, options.without), end="")
            return 1
    print(f"# No failure in seeds {options.first} to {seed}.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
