"""After `kill -9`, a command leaves no process, and no temporary file that outlives the next run."""

import subprocess
import sys
from contextlib import suppress

import psutil
import pytest

from coreto.journal.leftovers import owner_tag
from coreto.journal.new_file import write_replacing
from coreto.store.temporary_folders import temporary_folder
from tests.support.program import COMMAND, environment
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

SLEEPER = [sys.executable, "-c", "import time; time.sleep(600)"]
ENDLESS = "from coreto import Node\nclass Mine(Node):\n    exercise = 'lamport'\n    def on_start(self): breakpoint()\n"


def is_running(process):
    with suppress(psutil.NoSuchProcess):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


def has_word(processes, word):
    with suppress(psutil.Error):
        return any(
            word in " ".join(process.cmdline()) and "coreto check" not in " ".join(process.cmdline())
            for process in processes
        )
    return False


@pytest.mark.parametrize(
    ("words", "child"),
    [
        (["check", "reference", "--", *SLEEPER], "time.sleep"),
        (["simulate", "--jobs", "2"], "spawn_main"),
        (["simulate", "mine.py", "--seeds", "0"], "coreto.exercises"),
        (["bench", "publish", "--seconds", "60"], "bench load"),
    ],
    ids=["check", "seeds", "exercise", "bench"],
)
def test_killed_command_leaves_no_process(tmp_path, words, child):
    (tmp_path / "mine.py").write_text(ENDLESS)
    quiet = {"stdin": subprocess.PIPE, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    variables = environment() | {"TMPDIR": str(tmp_path.parent)}
    with subprocess.Popen([*COMMAND, *words], cwd=tmp_path, env=variables, **quiet) as command:
        parent = psutil.Process(command.pid)
        try:
            wait_until(lambda: has_word(parent.children(recursive=True), child), f"{child} runs", 60.0)
            children = parent.children(recursive=True)
        finally:
            command.kill()
        try:
            wait_until(lambda: not any(map(is_running, children)), "all children have ended")
        finally:
            for left in filter(is_running, children):
                left.kill()


def test_next_run_removes_what_a_killed_one_left_but_not_what_a_live_one_uses(tmp_path):
    code = """
import os, sys
from pathlib import Path
from coreto.journal.new_file import complete_file
from coreto.store.temporary_folders import temporary_folder
with temporary_folder("check", sys.argv[1]) as folder, complete_file(Path(sys.argv[1], "a.html")):
    Path(folder, "read-only").mkdir(0o500)
    os._exit(0)
"""
    subprocess.run([sys.executable, "-c", code, tmp_path], check=True)
    assert len([path.name for path in tmp_path.iterdir()]) == 2
    kept = [f"coreto-check{owner_tag()}live", "coreto-check~00000000-999999999~elsewhere", "coreto-notes"]
    for name in kept:
        (tmp_path / name).mkdir()
    temporary_folder("check", tmp_path).cleanup()
    write_replacing(tmp_path / "b.html", "")
    assert sorted([path.name for path in tmp_path.iterdir()]) == sorted([*kept, "b.html"])
