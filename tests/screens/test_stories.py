"""A few stories on one machine, in which every screen must be true. `python -m tests.screens.stories` runs more."""

import subprocess
import sys
from pathlib import Path

import pytest

from tests.screens.stories import STORY_SECONDS
from tests.support.tools import missing, needs

ROOT = Path(__file__).parents[2]
FIXED_STORY = "up; /pause s2; /restart s2; /kill s3; /partition s1 | s2; up --servers 4"
RANDOM_STORIES = ("1", "4", "--jobs", "2")
pytestmark = [needs("node"), needs("ip"), pytest.mark.timeout(2 * STORY_SECONDS)]


@pytest.mark.nightly("screens have seconds to follow each step, so a story takes a minute; CI judges recorded ones")
@pytest.mark.parametrize(
    "arguments",
    [
        pytest.param(("0", "0", "--replay", FIXED_STORY), id="fixed", marks=pytest.mark.timing),
        pytest.param(RANDOM_STORIES, id="random"),
        pytest.param((*RANDOM_STORIES, "--chromium"), id="random in chromium", marks=needs("chromium")),
    ],
)
def test_every_screen_is_accurate_in_a_story(arguments):
    if not (ROOT / "node_modules/linkedom").exists():
        missing("linkedom (npm install)")
    command = [sys.executable, "-m", "tests.screens.stories", *arguments, "--at-rest"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, encoding="utf-8", check=False)
    if "needs a network namespace" in done.stdout:
        missing("network namespaces (they need Linux and root)")
    assert done.returncode == 0, done.stdout + done.stderr
