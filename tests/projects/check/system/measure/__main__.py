"""Prints for each rule: false wrong, false ok, verdicts under disguise, removals found. Ctrl-C ends it early."""

import argparse
import gc
import signal
import sys
import time
from collections import Counter
from contextlib import suppress

from tests.projects.check.system.measure.seeds import case_of, outcomes, recording_of, report_of
from tests.projects.check.system.measure.world import BEGAN
from tests.projects.check.system.results import results_by_rule


def share(part, rest):
    return f"{part}/{part + rest} ({100 * part / (part + rest):.1f} %)" if part + rest else "-"


def measure(case, counts, *, is_verbose):
    """Count the outcomes of a case, print the bad ones, and return the simulated seconds that its check took."""
    recording = recording_of(case)
    report = report_of(recording)
    found = list(outcomes(case, results_by_rule(report)))
    counts.update(found)
    faults = {rule: outcome for rule, outcome in reversed(found) if outcome not in ("found", "verdict")}
    if faults or is_verbose:
        print(case)
    for one in report.verdicts:
        if one.rule in faults or (is_verbose and one.result != "ok"):
            print(f"    {one.rule} {faults.get(one.rule, '')} [{one.result}] {one.cause}", flush=True)
    return recording.now - BEGAN


def print_table(counts):
    rules = sorted({rule for rule, _outcome in counts}, key=lambda rule: int(rule[1:]))
    print(f"\n{'rule':5}{'false wrong':>12}{'false ok':>10}{'verdict under disguise':>26}{'removals found':>24}")
    for name, own in (*((rule, [rule]) for rule in rules), ("all", rules)):
        total = Counter({outcome: sum(counts[rule, outcome] for rule in own) for _rule, outcome in counts})
        judged, found = share(total["verdict"], total["no verdict"]), share(total["found"], total["missed"])
        print(f"{name:5}{total['false wrong']:12}{total['false ok']:10}{judged:>26}{found:>24}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seeds", default="0-199", help="such as 0-1999 or 7,12")
    parser.add_argument("--set", default="first", help="the file in sets/ whose removals are planted")
    parser.add_argument("--verbose", action="store_true", help="print every verdict that is not ok")
    options = parser.parse_args()
    ranges = [[int(end) for end in text.split("-")] for text in options.seeds.split(",")]
    seeds = [seed for ends in ranges for seed in range(ends[0], ends[-1] + 1)]
    counts, done, longest = Counter(), 0, 0.0
    gc.set_threshold(200_000)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with suppress(KeyboardInterrupt):
        for seed in seeds:
            longest = max(longest, measure(case_of(seed, options.set), counts, is_verbose=options.verbose))
            done += 1
    print_table(counts)
    print(f"{done} seeds in {time.process_time():.0f} s of processor time; the longest check: {longest:.0f} s")
    return any(outcome in ("false wrong", "false ok") for _rule, outcome in counts)


sys.exit(main())
