"""The lesson player's state machine under a random learner (`random-learner.js`), with Coreto's own lessons."""

import json
import subprocess
from pathlib import Path

import msgspec
import pytest

from tests.support.repetitions import repetitions
from tests.support.shipped_lessons import shipped_lessons
from tests.support.tools import require
from tests.support.variants import nightly_unless_repeated

pytestmark = pytest.mark.processes

SCRIPT = Path(__file__).with_name("random-learner.js")


@pytest.mark.parametrize(
    "seeds",
    [100, pytest.param(repetitions(500), marks=nightly_unless_repeated("further seeds; CI runs the first 100"))],
)
def test_lesson_player_stays_consistent_and_can_finish_under_random_input(seeds):
    asked = msgspec.json.encode({"lessons": list(shipped_lessons("en")), "seeds": seeds})
    assert json.loads(subprocess.check_output([require("node"), SCRIPT], input=asked, timeout=600)) == []
