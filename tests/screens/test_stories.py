"""A few stories on one machine, in which every screen must be true. `python -m tests.screens.stories` runs more."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.screens.stories import STORY_SECONDS
from tests.support.tools import missing, needs

ROOT = Path(__file__).parents[2]
pytestmark = [needs("node"), needs("ip"), pytest.mark.timeout(2 * STORY_SECONDS)]


def check_stories(*arguments):
    if not (ROOT / "node_modules/linkedom").exists():
        missing("linkedom (npm install)")
    command = [sys.executable, "-m", "tests.screens.stories", *arguments]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, encoding="utf-8", check=False)
    if "needs a network namespace" in done.stdout:
        missing("network namespaces (they need Linux and root)")
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.nightly("takes a minute alone; CI judges simulated and recorded screens")
@pytest.mark.timing
def test_every_screen_is_accurate_through_pauses_kills_and_a_restart_with_more_servers():
    steps = "up; /pause s2; /restart s2; /kill s3; /partition s1 | s2; up --servers 4"
    check_stories("0", "0", "--at-rest", "--replay", steps)


@pytest.mark.nightly("each story takes most of a minute")
@pytest.mark.parametrize(
    "viewer", [(), pytest.param(("--chromium",), marks=needs("chromium"))], ids=["node", "chromium"]
)
def test_every_screen_is_accurate_in_random_scenarios(viewer):
    check_stories("1", "4", "--at-rest", "--jobs", "2", *viewer)
