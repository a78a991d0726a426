"""A few generated labs, and the shortened sequences that once failed. `scripts/mishaps` runs more."""

import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from babel.messages.pofile import read_po

from tests.networks.mishaps.advice import ADVICE
from tests.networks.mishaps.campaign import (
    ISOLATED,
    ONLY_SCREENS,
    QUICK_STEP,
    WITHOUT_SCREENS,
    Outcome,
    generate,
    replay,
    shorten,
)
from tests.support.advice import CATALOGUE
from tests.support.repetitions import repetitions
from tests.support.tools import missing, needs
from tests.support.variants import nightly_unless_repeated

SEEDS_MAX = 24
ONCE_FAILED = (
    "lab, blank_disk s1, backup lab-01, reimage lab-02 new-address, promote lab-02, erase, restore",
    "lab, new_addresses_overnight, advice, reimage lab-01 same-address, new_addresses_overnight",
    "lab, shared_home lab-02 backup, shared_home lab-01 start, clone lab-02, clone lab-01",
    "lab, bad_names dead, late_network lab-02, late_network lab-01",
    "roles 1 2 3, names dead, kill_role proxy, kill lab-01, start_server lab-01",
)


@pytest.fixture
def _isolation(hosts):
    if not shutil.which("unshare") or subprocess.run([*ISOLATED, "true"], check=False).returncode:
        missing("namespaces for mounts and processes (they need Linux, root and unshare)")


@nightly_unless_repeated("each trial builds a lab, and lets it settle after every step")
@pytest.mark.timeout(1800)
@pytest.mark.usefixtures("_isolation")
def test_lab_keeps_its_guarantees_through_random_failures(tmp_path):
    with ThreadPoolExecutor(3) as pool:  # a lab mostly waits
        seeds = range(min(SEEDS_MAX, repetitions(1)))
        trials = [pool.submit(generate, tmp_path, seed, placeholder=QUICK_STEP) for seed in seeds]
        trials += [pool.submit(replay, tmp_path, plan.split(", "), WITHOUT_SCREENS) for plan in ONCE_FAILED]
    outcomes = [trial.result() for trial in trials]
    if reports := [outcome.report() for outcome in outcomes if outcome.promise]:
        pytest.fail("\n\n".join(reports))
    assert all(outcome.counts["(histories checked)"] for outcome in outcomes)


@needs("node")
@pytest.mark.timeout(600)
@pytest.mark.usefixtures("_isolation")
@pytest.mark.nightly("needs a laptop with terminals and a page, which settle after every step")
def test_status_displays_match_the_real_state_during_and_after_a_follower_crash(tmp_path):
    outcome = replay(tmp_path, ["laptop", "inject s1 kill"], ONLY_SCREENS)
    assert not outcome.promise, outcome.report()
    assert outcome.counts["(screens compared)"] == 6
    assert not [name for name in outcome.counts if "unknown" in name], outcome.report()
    assert any("the page shows Degraded · 2 of 3" in line for line in outcome.transcript)


def test_every_advice_pattern_of_the_fault_fuzzer_matches_a_real_message():
    with CATALOGUE.open("rb") as file:
        messages = "\n".join(message.id for message in read_po(file))
    assert [pattern for pattern in ADVICE if not re.search(pattern, messages)] == []


def test_failing_fault_sequence_is_shrunk_while_still_breaking_the_same_guarantee():
    def run(plan):
        return Outcome(plan, "ours" if {"c", "j"} <= set(plan) else "another" * ("d" in plan), "", [], {})

    assert shorten(run(["lab", *"abcdefghijkl"]), lambda plans: map(run, plans)).plan == ["lab", "c", "j"]
