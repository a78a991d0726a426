"""The lesson player's state machine under a random learner (`random-learner.js`), with Coreto's own lessons."""

import json
import subprocess
from pathlib import Path

import msgspec
import pytest

from tests.support.repetitions import repetitions
from tests.support.shipped_lessons import shipped_lessons
from tests.support.tools import require

pytestmark = pytest.mark.processes

SCRIPT = Path(__file__).with_name("random-learner.js")


def test_random_learner_always_sees_the_right_moment_and_can_finish():
    asked = msgspec.json.encode({"lessons": list(shipped_lessons("en")), "seeds": repetitions(500)})
    assert json.loads(subprocess.check_output([require("node"), SCRIPT], input=asked, timeout=600)) == []
