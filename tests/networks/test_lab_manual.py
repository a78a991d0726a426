"""docs/en/lab.md from top to bottom, on three machines."""

import json
import re
import shlex
import subprocess
from pathlib import Path

import pytest

from tests.networks.room import SECONDS
from tests.support.program import COMMAND
from tests.support.waiting import wait_until

pytestmark = pytest.mark.timeout(900)

MANUAL = Path(__file__).parents[2] / "docs/en/lab.md"
ANSWERS = {"/promote": "is a voter now", "/remove": "no longer votes"}


def has_only(room, first, *servers):
    """Wait until every list of servers has exactly these voters, and no other server."""

    def seen():
        told = json.loads(room.student.run("members", "--json", "--host", first.address).stdout or "{}")
        return sorted(told.get("voters", ())), sorted(row["name"] for row in told.get("members", ()))

    wait_until(lambda: seen() == (sorted(servers), sorted(servers)), f"the servers are {servers}", SECONDS)
    room.teacher.type("/faults", "No faults are active")


def vote(room, line):
    room.teacher.type(line, ANSWERS[line.split()[0]])


def stop_everything(room):
    for window in [window for machine in room.machines for window in machine.running]:
        window.end()


def service_starts(machine, folder, first):
    """Whether the check in the manual's service file lets the server of this folder start."""
    line = re.search(r"ExecStartPre=(.*)", MANUAL.read_text("utf-8"))[1].replace("192.168.0.10", first.address)
    line = line.replace("/var/lib/coreto", str(folder)).replace("/usr/local/bin/coreto", " ".join(COMMAND))
    call = machine.call(()) | {"args": [*machine.hosts.command(machine.name), *shlex.split(line)]}
    return subprocess.run(**call, timeout=SECONDS, check=False).returncode == 0


def test_three_machine_lab_can_be_set_up_and_taken_over_as_the_manual_describes(room):
    first, second, third = room.first, room.second, room.third
    room.start_teacher().shows("You are in geral")
    room.write(room.teacher)
    room.teacher.type("/pause s1", "paused")
    room.teacher.type("/invite terminal", f"coreto chat --host {first.address}")
    room.teacher.type("/faults", "s1.*paused")
    room.teacher.type("/resume s1", "s1")
    chat = room.chat(first)
    room.write(chat, room.teacher)

    room.add_servers()
    for line in re.findall(r"^    (/(?:promote|remove) \S+)$", MANUAL.read_text("utf-8"), re.MULTILINE):
        vote(room, line)
    codes = room.saved_codes()
    has_only(room, first, "s1", "lab-02", "lab-03")
    assert "s2 has stopped" in room.teacher.text
    room.write_by_phone("bia", chat, room.teacher)

    stop_everything(room)
    assert service_starts(second, next(second.home.rglob("server.db")).parent, first)
    assert not service_starts(room.student, room.student.home, first)
    for name, machine in room.servers.items():
        machine.open("server", "--host", first.address, "--name", name)
    room.start_teacher().shows(r"(?s)servers s1\..*You are in geral")
    has_only(room, first, "s1", "lab-02", "lab-03")
    vote(room, "/promote s2")
    first.does("promote", "s3")
    for name in ("s2", "s3"):
        vote(room, f"/remove {name}")
    has_only(room, first, "s1", "lab-02", "lab-03")
    chat = room.chat(third)
    room.write(chat, room.teacher)

    first.power_off()
    room.write(chat)
    room.start_teacher("--take-over", third.address, on=room.student)
    for question, code in zip(("Join code", "Teacher's code"), codes[1::2], strict=True):
        room.teacher.shows(question)
        room.teacher.type(code)
    learner = room.teacher.shows(r"(?s)servers (s\d+)\..*You are in geral")[1]
    room.write(chat, room.teacher)
    room.student.comes_to("promote", learner)
    vote(room, "/remove s1")
    has_only(room, room.student, learner, "lab-02", "lab-03")
    room.check_history(second, room.student.address)
