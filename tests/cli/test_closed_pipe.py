"""`coreto … | head` is no crash."""

import os
import subprocess
from pathlib import Path

import pytest

from coreto.cli.statuses import INTERRUPTED
from tests.support.program import COMMAND, END_SECONDS, environment
from tests.support.variants import marked

pytestmark = pytest.mark.processes
JOURNAL = Path(__file__).parents[2] / "docs/pictures/kill-3.jsonl"
WORDS = ["guide lab", "scenario list --json", "export lines JOURNAL", "diagram JOURNAL", "plot JOURNAL"]
FURTHER = pytest.mark.nightly("CI runs this command with a buffer, and another one without")


@pytest.mark.parametrize(
    ("words", "unbuffered"),
    [
        *((words, "") for words in WORDS),
        *marked([(words, "1") for words in WORDS], FURTHER, but=["guide lab"]),
    ],
)
def test_command_exits_quietly_if_its_output_pipe_is_closed(words, unbuffered):
    reading, writing = os.pipe()
    os.close(reading)
    with os.fdopen(writing, "wb") as pipe:
        done = subprocess.run(
            [*COMMAND, *(JOURNAL if word == "JOURNAL" else word for word in words.split())],
            input=b"",
            stdout=pipe,
            stderr=subprocess.PIPE,
            env=environment() | {"PYTHONUNBUFFERED": unbuffered},
            timeout=END_SECONDS,
            check=False,
        )
    assert (done.returncode, done.stderr) == (INTERRUPTED, b"")
