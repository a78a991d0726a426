"""A run touches only the files that the solution imports or names, and changes none."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from coreto import assert_passes
from tests.exercises.clocks import LOGGING_CONF, RIGHT, START
from tests.exercises.layouts import write
from tests.support.exercises import edited
from tests.support.program import environment

WATCHER = """\
import os, sys
record = os.open(OPENED, os.O_WRONLY | os.O_APPEND | os.O_CREAT)
def watch(event, arguments):
    if event in ("open", "os.listdir", "os.scandir") and isinstance(arguments[0], str | os.PathLike):
        if sys._getframe(1).f_code.co_name.startswith("_rmtree"):
            return  # its names are relative to the folder that it deletes
        os.write(record, os.fsencode(os.path.abspath(arguments[0])) + b"\\n")
sys.addaudithook(watch)
"""


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.processes
def test_run_in_a_crowded_home_opens_no_personal_file_and_changes_nothing(tmp_path):
    home, temporary = tmp_path / "home", tmp_path / "temp"
    logs = f"""
import logging.handlers, rule
logging.config.fileConfig("conf/logging.conf")
for name in ("../node.log", "notes.txt", {str(home / "Documents/0.txt")!r}):
    logging.root.addHandler(logging.handlers.RotatingFileHandler(name, maxBytes=20, backupCount=2))
"""
    solution = edited(RIGHT, {"\n\nclass Letter": f"{logs}\nclass Letter", START: "logging.error('x' * 30)"})
    own = {"mine.py": solution, "rule.py": "", "conf/logging.conf": LOGGING_CONF}
    personal = {f"{folder}/{n}.txt": "private" for folder in ("Documents", "OneDrive/Thesis") for n in range(20)}
    write(home, own | personal | {"notes.txt": "private", "other.ini": "", "logs/node.log": "old", "bia.py": RIGHT})
    watcher = f"OPENED = {str(tmp_path / 'opened')!r}\n{WATCHER}"  # the sandbox passes on few variables
    write(tmp_path, {"temp/node.log": "private", "watcher/sitecustomize.py": watcher})
    before = contents(home) | contents(temporary)
    variables = {"PYTHONPATH": str(tmp_path / "watcher")}
    variables |= dict.fromkeys(("TMPDIR", "TEMP", "TMP"), str(temporary))
    command = [sys.executable, "-P", "-m", "coreto", "simulate", "mine.py", "--seeds", "0-1", "--jobs", "1", "--json"]
    output = subprocess.check_output(command, cwd=home, env=environment() | variables, timeout=100)
    assert json.loads(output)["failure"] is None
    opened = {Path(os.fsdecode(line)) for line in (tmp_path / "opened").read_bytes().splitlines()}
    assert {path.relative_to(home).as_posix() for path in opened if path.is_relative_to(home)} == {".", "conf", *own}
    assert any(path.suffix == ".log" for path in opened), "the worker wasn't watched"
    assert contents(home) | contents(temporary) == before


@pytest.mark.parametrize(
    ("files", "level"),
    [({"logging.ini": LOGGING_CONF.replace("handlers = file", "level = ERROR\nhandlers = file")}, 40), ({}, 30)],
)
def test_configuration_file_is_found_like_a_module_or_else_ignored(files, level, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    line = f"logging.config.fileConfig('logging.ini'); assert logging.root.level == {level}"
    write(".", {"src/mine.py": edited(RIGHT, {START: line}), **files})
    assert_passes("src/mine.py", level=1, seeds=0)
