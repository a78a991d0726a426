"""Generates mishaps in labs of real programs, and shortens the sequences that fail. It needs root on Linux.

PROGRAM=FILE tests another build of Coreto, and PYTHONPATH=CHECKOUT/app another checkout.
"""

import argparse
import json
import random
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, as_completed
from functools import partial
from pathlib import Path
from typing import NamedTuple

ISOLATED = ("unshare", "--net", "--pid", "--mount-proc", "--kill-child")
STEPS = 12
ANY_STEP, QUICK_STEP, OUTAGE_STEP = "", "quick", "outage"
"""In a plan, these stand for a step that is drawn from the seed: from all steps, without the slow ones, or from those
that begin or end an outage."""
WITHOUT_SCREENS = "without-screens"
"""In place of a seed: replay a plan without comparing the screens, which doubles its cost. So do quick steps."""
ONLY_SCREENS = "only-screens"
"""In place of a seed: leave out the end of the trial, and give the screens the time that a busy machine needs."""
TRIAL_SECONDS = 1200


class Outcome(NamedTuple):
    plan: list
    promise: str
    """The promise that was broken, if any."""
    evidence: str
    transcript: list
    counts: dict

    def report(self):
        again = f"To repeat it: scripts/mishaps --replay '{', '.join(self.plan)}'"
        return "\n".join([*self.transcript, f"BROKEN: {self.promise}: {self.evidence}", again])


def replay(folder, plan, seed="replay"):
    """Run a plan (see `run_trial`). The screens of the machines stay in a new folder inside `folder`."""
    own = tempfile.mkdtemp(prefix=f"{seed}-", dir=folder.absolute())
    command = [*ISOLATED, sys.executable, "-m", "tests.networks.mishaps.trial", own, str(seed), *plan]
    root = Path(__file__).parents[3]
    done = subprocess.run(command, cwd=root, capture_output=True, text=True, timeout=TRIAL_SECONDS, check=False)
    if done.returncode:
        return Outcome(plan, "the test itself works", done.stderr, [], {})
    return Outcome(*json.loads(done.stdout))


def generate(folder, seed, steps=STEPS, placeholder=ANY_STEP):
    beginning = "lab" if seed % 4 else "laptop"
    if seed % 5 == 4 and placeholder != OUTAGE_STEP:
        beginning = " ".join(["roles", *random.Random(seed).choices("123", k=3)])
    return replay(folder, [beginning, *[placeholder] * steps], seed)


def shorten(failure, run_all):
    """Leave out ever smaller runs of steps, as long as the same promise breaks. `run_all` maps plans to outcomes."""
    size = len(failure.plan) // 2
    while size:
        plan = failure.plan
        outcomes = run_all([plan[:first] + plan[first + size :] for first in range(1, len(plan), size)])
        if same := [outcome for outcome in outcomes if outcome.promise == failure.promise]:
            failure = min(same, key=lambda outcome: len(outcome.plan))
            size = min(size, len(failure.plan) // 2)
        else:
            size //= 2
    return failure


def _options():
    parser = argparse.ArgumentParser(prog="scripts/mishaps", description=__doc__)
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--count", type=int, default=4, help="the number of seeds")
    parser.add_argument("--steps", type=int, default=STEPS)
    parser.add_argument("--outages", action="store_true", help="draw only cuts, stops and starts: tests the screens")
    parser.add_argument("--jobs", type=int, default=3, help="labs that run side by side")
    parser.add_argument("--replay", action="append", metavar="PLAN", help="such as 'lab, kill lab-02, reset s1'")
    parser.add_argument("--no-shortening", action="store_true")
    parser.add_argument("--screens", type=Path, metavar="FOLDER", help="keep what each machine has printed")
    return parser.parse_args()


def main():
    options, counts, failures = _options(), Counter(), []
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor(options.jobs) as pool:
        folder = options.screens or Path(temporary)
        folder.mkdir(parents=True, exist_ok=True)
        seeds = range(options.first, options.first + options.count)
        trials = {pool.submit(replay, folder, plan.split(", ")): "replay" for plan in options.replay or ()}
        draw = partial(generate, folder, steps=options.steps, placeholder=OUTAGE_STEP if options.outages else ANY_STEP)
        trials = trials or {pool.submit(draw, seed): f"seed {seed}" for seed in seeds}
        for trial in as_completed(trials):
            outcome = trial.result()
            counts.update(outcome.counts)
            print(f"{trials[trial]}: {'FAILED' if outcome.promise else 'ok'}: {', '.join(outcome.plan)}", flush=True)
            if outcome.promise:
                failures.append(outcome)
                print(outcome.report(), flush=True)
        for failure in () if options.no_shortening else failures:
            short = shorten(failure, lambda plans: pool.map(lambda plan: replay(folder, plan), plans))
            print(f"\nShortened from {len(failure.plan) - 1} steps:\n{short.report()}", flush=True)
    print(*(f"{count:5} {name}" for name, count in sorted(counts.items())), sep="\n")
    print(f"failed: {len(failures)} of {len(trials)}")
    return bool(failures)


if __name__ == "__main__":
    sys.exit(main())
