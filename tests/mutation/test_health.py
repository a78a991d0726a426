"""The web interface's model of majorities and health. The cases are in health.js."""

import subprocess
from pathlib import Path

from tests.support.program import END_SECONDS
from tests.support.tools import needs, require


@needs("node")
def test_web_interface_derives_majority_and_message_outcome_from_the_state():
    command = [require("node"), Path(__file__).with_name("health.js")]
    done = subprocess.run(command, capture_output=True, encoding="utf-8", timeout=END_SECONDS, check=False)
    assert done.returncode == 0, done.stderr
