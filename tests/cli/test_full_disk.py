"""On a full disk, every output is whole or absent: the command names the cause, fails, and keeps the earlier file."""

import errno
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from coreto.cli.viewing.journal_output import header
from coreto.journal.file import read_journal, write_journal
from coreto.journal.new_file import PICTURE_BEGIN
from tests.cli.outputs import EARLIER_REPORTS, flags_by_command
from tests.compatibility.released_files import FILES
from tests.journal.examples import JOURNAL
from tests.support.captures import System, pcap
from tests.support.exercises import starter_path
from tests.support.in_process import run_here
from tests.support.ports import free_base_port
from tests.support.program import run

pytestmark = pytest.mark.processes

STARTERS = Path(__file__).parents[2] / "docs/protocol/starters"
DISK_BYTES = 256 * 1024
CAUSE = os.strerror(errno.ENOSPC)
REPORT_FLAGS = "--junit --html --gradescope"
ONE_PROGRAM = {
    "client": "--part 1 -- PYTHON STARTERS/client.py {user} {channel}",
    "server": "--part 1 -- PYTHON STARTERS/server.py {name} {broker} {proxy} {reference}",
    "reference": "-- PYTHON STARTERS/reference.py {port}",
}
RUNS = {
    "up": ("--journal", "--no-repl --no-page --data data --base-port PORT"),
    "reference": ("--journal", "--data data --base-port PORT"),
    "broker": ("--journal", "--base-port PORT"),
    "proxy": ("--journal", "--base-port PORT"),
    "server": ("--journal", "--name s1 --data data --base-port PORT"),
    "view": ("--journal", "--base-port PORT"),
    "bench": ("--svg", "publish --clients 1 --window 1 --runs 1 --seconds 0.2 --warmup 0.1 --base-port PORT"),
    "tap": ("--journal", "run.pcap"),
    "diagram": ("--svg", "run.jsonl"),
    "plot": ("--svg", "run.jsonl"),
    "export": ("--output", "lines run.jsonl"),
    "scenario run": ("--journal --svg", "first-election"),
    "tour": ("--out", ""),
    "guide": ("--save", ""),
    "play": ("--journal", "figure-8 --to-the-end"),
    **{f"check {program}": (REPORT_FLAGS, command) for program, command in ONE_PROGRAM.items()},
    "check system": (f"{REPORT_FLAGS} --out", "results/group"),
    "check folder": ("--junit --html --csv --out", "results"),
    "simulate": ("--page --junit --gradescope --csv --journal", "--seeds 0"),
}
"""For each command: its output flags, and the other arguments of a short run."""
INPUT_FLAGS = {
    "--data", "--dialect", "--edition", "--exercise", "--file", "--members", "--project", "--proto", "--replay",
    "--script", "--share", "--weights",
}  # fmt: skip
FLAGS = {
    (" ".join(words), flag.name): flag
    for words, flags in flags_by_command()
    for flag in flags
    if flag.name.startswith("--") and re.search("FILE|FOLDER", flag.settings.get("metavar") or "")
}
IN_CI = {"up --journal", "tap --journal", "diagram --svg", "export --output", "guide --save", "check system --html"}
CASES = [
    pytest.param(command, flag, marks=() if f"{command} {flag}" in IN_CI else pytest.mark.nightly("CI runs each kind"))
    for command, (flags, _arguments) in RUNS.items()
    for flag in flags.split()
]


@pytest.fixture
def disk(tmp_path, monkeypatch):
    """A small file system. The current folder, which is on another one, has an input for each command."""
    monkeypatch.chdir(tmp_path)
    shutil.copy(JOURNAL, "run.jsonl")
    Path("run.pcap").write_bytes(pcap(System().chat(rounds=100).wire.packets))
    Path("results/group").mkdir(parents=True)
    shutil.copy(FILES / "system-3.record", "results/group/system.record")
    Path("class/ana").mkdir(parents=True)
    Path("class/ana/lamport.py").write_text(starter_path("lamport").read_text("utf-8"), "utf-8")  # it fails
    folder = tmp_path / "disk"
    folder.mkdir()
    mount = ["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", folder]
    if sys.platform != "linux" or subprocess.run(mount, capture_output=True, check=False).returncode:
        pytest.skip("may not mount a file system")
    yield folder
    subprocess.run(["umount", folder], check=True, timeout=20)


def fill(disk, spare_bytes=0):
    (disk / "filler").write_bytes(bytes(shutil.disk_usage(disk).free - spare_bytes))


def write_earlier(path, kind):
    if kind in ("journal", "export"):
        write_journal(path, header("up"), [])
    else:
        earlier = PICTURE_BEGIN if kind == "svg" else EARLIER_REPORTS[kind]
        path.write_bytes(earlier if isinstance(earlier, bytes) else earlier.encode())


def arguments_of(command, flag):
    text = RUNS[command][1]
    if command == "simulate" and flag != "--journal":
        text += " class" if flag == "--csv" else " class/ana/lamport.py"
    values = {"PORT": str(free_base_port()), "PYTHON": sys.executable}
    return [values.get(word) or word.replace("STARTERS", str(STARTERS)) for word in text.split()]


def test_every_flag_that_names_a_file_is_an_input_or_has_a_case():
    outputs = {(command, flag) for command, flag in FLAGS if flag not in INPUT_FLAGS}
    assert outputs == {case.values for case in CASES}


@pytest.mark.parametrize(("command", "flag"), CASES)
def test_output_on_a_full_disk_fails_and_keeps_the_earlier_file(command, flag, disk):
    kind = FLAGS[command, flag].writes
    output = disk / f"output.{kind or 'folder'}"
    if kind:
        write_earlier(output, kind)
    earlier = [path.read_bytes() for path in disk.iterdir()]
    fill(disk)
    ended = run(*command.split(), flag, output, *arguments_of(command, flag))
    said = " ".join((ended.stdout + ended.stderr).split())
    assert ended.returncode != 0
    assert CAUSE in said or "disk is full" in said
    assert "Traceback" not in said
    assert "crashes.log" not in said
    left = [path.read_bytes() for path in disk.rglob("*") if path.is_file() and path.name != "filler"]
    assert [content for content in left if content] == earlier


def test_journal_that_a_full_disk_cuts_off_says_so_to_its_writer_and_its_readers(disk):
    fill(disk, spare_bytes=64 * 1024)
    writer = run("tap", "run.pcap", "--journal", disk / "run.jsonl")
    assert writer.returncode != 0
    assert "was cut off" in writer.stderr
    assert "The journal is in" not in writer.stderr

    whole_lines = (disk / "run.jsonl").read_bytes().rpartition(b"\n")[0]  # nothing is damaged that would show it
    Path("cut.jsonl").write_bytes(whole_lines + b"\n")
    reader = run_here("export", "lines", "cut.jsonl", "--output", "exported.jsonl")
    assert "was cut off" in reader.stderr
    assert read_journal(Path("exported.jsonl"))[0].is_cut_off


@pytest.mark.parametrize("words", ["export lines", "export shiviz --kinds election", "diagram"])
def test_long_journal_is_read_without_room_for_temporary_files(words, disk, monkeypatch):
    _header, events = read_journal(JOURNAL)
    write_journal(Path("long.jsonl"), header("up"), events * 30)
    expected = run_here(*words.split(), "long.jsonl")
    fill(disk, spare_bytes=8192)
    monkeypatch.setenv("TMPDIR", str(disk))
    ended = run(*words.split(), "long.jsonl")
    assert (ended.returncode, ended.stdout, ended.stderr) == (0, expected.stdout, "")
