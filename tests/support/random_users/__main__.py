"""Runs random users with new seeds, or replays a failure. It exits with 1 if a rule is broken."""

import argparse
import itertools
import sys
import time

from tests.support.browser import chromium
from tests.support.random_users.steps import DEVICES, failure_report, steps_of


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kinds", nargs="*", metavar="|".join(DEVICES), default=list(DEVICES))
    parser.add_argument("--first", type=int, default=int(time.time()), help="the first seed; by default, a new one")
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--replay", metavar="STEPS")
    parser.add_argument("--no-shrink", action="store_true")
    options = parser.parse_args()
    end = time.monotonic() + options.seconds
    failures = 0
    with chromium() as browser:
        for seed in itertools.count(options.first):
            steps = options.replay.split("; ") if options.replay else steps_of(seed)
            for kind in options.kinds:
                report = failure_report(kind, steps, browser, shrinks=not (options.replay or options.no_shrink))
                failures += bool(report)
                print(kind, "replay:" if options.replay else f"seed {seed}:", report or "ok", flush=True)
            if options.replay or time.monotonic() > end:
                break
    return bool(failures)


if __name__ == "__main__":
    sys.exit(main())
