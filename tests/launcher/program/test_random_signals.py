"""Signals at random moments, some of them doubled: no traceback, no hang, no orphan.

`TEST_REPEAT=50` makes 200 runs, and `PROGRAM=FILE` uses a packaged program.
"""

import random
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path

import pytest

from tests.support.ports import free_base_port
from tests.support.repetitions import repetitions
from tests.support.waiting import wait_until
from tests.support.windowed import Windowed

pytestmark = [pytest.mark.processes, pytest.mark.skipif(sys.platform != "linux", reason="finds orphans in /proc")]

KINDS = {
    "threads": ("--no-repl", "--bots", "2"),
    "processes": ("--no-repl", "--processes", "--servers", "1"),
    "full prompt": ("--user", "ana", "--bots", "1"),
    "plain prompt": ("--user", "ana", "--plain"),
}
COMMANDS = ("oi", "/restart s1", "/kill s3", "/kill s2", "/servers", "/pause broker", "/plain", "/help")


def processes_with(home):
    found = []
    for file in Path("/proc").glob("[0-9]*/environ"):
        with suppress(OSError):
            found += [file.parent.name] if f"XDG_DATA_HOME={home}\0".encode() in file.read_bytes() else []
    return found


@pytest.mark.parametrize("seed", range(repetitions(1)))
@pytest.mark.parametrize("kind", KINDS)
def test_signal_at_a_random_moment_stops_everything(tmp_path, kind, seed):
    chance, data = random.Random(f"{kind} {seed}"), tmp_path / "data"
    with Windowed(tmp_path, "up", "--data", data, "--base-port", free_base_port(), *KINDS[kind]) as up:
        wait_until(data.exists, "the data folder")
        if chance.random() < 0.6:
            up.sees("in your browser")
            for command in chance.sample(COMMANDS, 4):
                up.types(command)
        time.sleep(chance.random() ** 2 * 0.6)
        for _ in range(chance.choice((1, 2))):
            up.process.send_signal(chance.choice((signal.SIGINT, signal.SIGTERM, signal.SIGHUP)))
            time.sleep(chance.random() ** 2 * 0.1)
        assert up.wait() == 0
        assert not [word for word in ("Traceback", "Exception", "crashes.log", "Warning:") if word in up.shown]
    assert processes_with(tmp_path) == []
    assert not (data / "control.json").exists()
