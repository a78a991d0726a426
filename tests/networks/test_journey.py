"""One journey through a semester, on every arrangement of machines, crossed with what happens in a room.

Each seed takes the next arrangement and the next mishap, and draws who is hit and who starts first. Sixteen seeds
have every pair. These tests watch the chats and phones; `test_mishaps` covers the following days of `coreto up`.
"""

import json
import random
import signal

import pytest

from tests.networks.room import SECONDS
from tests.support.repetitions import repetitions
from tests.support.variants import nightly_unless_repeated
from tests.support.waiting import wait_until

pytestmark = [
    pytest.mark.timeout(900),
    nightly_unless_repeated("each journey builds a lab of four machines, and waits out its outages"),
]

ARRANGEMENTS = ("voters", "learners", "roles", "laptop")
MISHAPS = ("new_address", "machine_lost", "role_lost", "sleep")
QUESTIONS = {
    "/servers": "Servers: ",
    "/members": "voter",
    "/clocks": "[Cc]lock",
    "/election": "coordinator",
    "/status": "missing entries|coordinator",
    "/top": "entries per second",
}


class Journey:
    def __init__(self, room, arrangement, chance):
        self.room, self.arrangement, self.chance = room, arrangement, chance
        self.has_up = arrangement != "roles"
        self.commands = []
        """The programs that are started again on the second day, each with its machine."""

    def start(self):
        room = self.room
        if not self.has_up:
            self._start_each_role()
        else:
            room.start_teacher().shows("You are in geral")
            assert not room.student.ask(f"{room.first.address}:5555", "status"), "loopback is the default"
            room.teacher.type("/invite terminal", f"coreto chat --host {room.first.address}")
            self.join_code = room.first.does("key").split()[0]
        if self.arrangement in ("learners", "voters"):
            room.add_servers()
        if self.arrangement == "voters":
            room.promote_servers()
            for name in ("s2", "s3"):
                room.first.comes_to("remove", name)
        self.chat = room.chat(room.first if self.arrangement == "laptop" else room.second)

    def _start_each_role(self):
        room = self.room
        self.join_code = json.loads(room.first.does("key", "--json"))["join"]
        key = ("--join", self.join_code)
        for role in ("reference", "broker", "proxy"):
            room.first.open(role, "--listen", "0.0.0.0", *key)
        for name, machine in {"lab-01": room.first, **room.servers}.items():
            window = machine.open(
                "server", "--host", room.first.address, *key, "--genesis", "3", "--data", name, "--name", name
            )
        window.shows("is one of 3 voters")
        room.teacher = room.first.open("chat", "--plain", "--user", "prof")
        room.teacher.shows("You are in geral")

    def talk(self):
        room = self.room
        room.write(self.chat, room.teacher)
        room.write(room.teacher, self.chat)
        if self.has_up:
            room.write_by_phone(f"fone{len(room.acknowledged)}", self.chat)

    def administer(self):
        for line, answer in QUESTIONS.items():
            self.chat.type(line, answer)
        student, there = self.room.student, ("--host", self.room.first.address)
        name = json.loads(student.does("admin", "list", "--json", *there))["servers"][-1]["name"]
        set_clock = f"set-clock --server {name} --time now"
        for words in (f"show {name}", "poll-clock", "election", f"{set_clock} --join {self.join_code}"):
            student.comes_to("admin", *words.split(), *there)
        refused = student.run("admin", *set_clock.split(), *there)
        assert (refused.returncode, "A clock can be set only with" in refused.stderr) == (1, True), refused

    def break_and_heal(self):
        room = self.room
        room.first.does("wait", "--coordinator", "--timeout", "60")
        room.teacher.type("/class close", "The class is closed")
        self.chat.type("oi", "Not sent")
        room.teacher.type("/class open", "The class is open")
        room.first.comes_to("exec", "kill coordinator")
        room.write(self.chat, room.teacher)
        room.teacher.type("/heal", "Still not running")
        room.teacher.type("/restart all", "is running again")
        self.chat.type("/why coordinator", "coordinator")

    # Mishaps.

    def new_address(self):
        """Roles that run alone know the first machine only by their flags, so there another machine moves."""
        room = self.room
        moved = room.first if self.has_up else room.second
        moved.readdress()
        moved.running[0].shows(f"can now connect to {moved.address}")
        if self.arrangement in ("laptop", "learners"):  # every voter that the chat knew has moved
            self.chat.end()
            self.chat = room.chat(room.first)
        for machine in room.servers.values() if self.arrangement in ("learners", "voters") else ():
            machine.running[0].shows(f"The first machine is now at {moved.address}")

    def machine_lost(self):
        room = self.room
        lost = room.first if self.arrangement == "laptop" else self.chance.choice([room.second, room.third])
        (window,) = lost.running
        lost.power_off()
        if lost is not room.first:
            room.write(self.chat, room.teacher)
        lost.hosts.plug(lost.name)
        self._start_again([(lost, window.words)])

    def role_lost(self):
        room, roles = self.room, self.chance.sample(["reference", "broker", "proxy"], 2)
        windows = [window for window in room.first.running if window.words[0] in roles]
        for window in windows:
            window.signal(signal.SIGKILL)
        if self.has_up:
            room.teacher.type(f"/kill {','.join(roles)}", "was killed")
        self.talk()
        self.administer()
        if self.has_up:
            room.teacher.type("/restart all", "is running again")
        self._start_again([(room.first, window.words) for window in windows])

    def sleep(self):
        first = self.room.first
        self.chat.type("/who")
        first.hosts.unplug(first.name)
        first.signal(signal.SIGSTOP)
        self.chat.shows("Problem: ")
        first.signal(signal.SIGCONT)
        first.hosts.plug(first.name)
        self.chat.shows("The problem has been resolved")

    # The following days.

    def stop(self):
        room = self.room
        room.student.comes_to("status", "--host", room.first.address)
        wait_until(self._has_everything, "every voter has the whole log", SECONDS)
        self.chat.end()
        running = [(machine, window) for machine in room.machines for window in machine.running]
        self.chance.shuffle(running)
        for _machine, window in running:
            window.end()
        self.commands = [(machine, window.words) for machine, window in running]

    def _has_everything(self):
        return "have the whole log" in self.room.student.run("status", "--host", self.room.first.address).stdout

    def second_day(self):
        self.chance.shuffle(self.commands)
        self._start_again(self.commands)
        self.chat = self.room.chat(self.room.first)

    def _start_again(self, commands):
        room, former = self.room, self.room.teacher
        for machine, words in commands:
            window = machine.open(
                *(room.first.address if word == machine.hosts.address("h1") else word for word in words)
            )
            window.shows("is listening on|/quit")
            if "prof" in words:
                room.teacher = window
        if room.teacher is not former:
            room.teacher.shows("You are in geral")
            if self.arrangement in ("laptop", "learners"):  # only voters elsewhere open the cluster by themselves
                room.teacher.type("/invite terminal", "coreto chat --host")

    def back_up_and_restore(self):
        first = self.room.first
        assert "are missing" in first.does("backup", "copy", "--data", "lab-01")
        first.does("restore", "copy", "--new-cluster", "--data", "new")
        for words in (["reference", "--data", "ranks"], ["broker"], ["server", "--name", "lab-01", "--data", "new"]):
            first.open(*words)
        self.room.check_history(first, "127.0.0.1")


def pair_of(seed):
    return ARRANGEMENTS[seed % 4], MISHAPS[(seed + seed // 4) % 4]


SEEDS = sorted({*range(min(repetitions(4), len(ARRANGEMENTS) * len(MISHAPS))), 13})
"""Repetitions end when every pair has had its turn, since a journey takes up to a minute.

In seed 13, only the first machine's own memory still names the learners that it must call.
"""


@pytest.mark.parametrize("seed", SEEDS, ids=lambda seed: "-".join([str(seed), *pair_of(seed)]))
def test_simulated_semester_of_failures_loses_no_acknowledged_message(room, seed):
    arrangement, mishap = pair_of(seed)
    journey = Journey(room, arrangement, random.Random(seed))
    journey.start()
    journey.talk()
    journey.administer()
    if journey.has_up:
        journey.break_and_heal()
    getattr(journey, mishap)()
    journey.talk()
    if not journey.has_up:
        journey.stop()
        journey.second_day()
        journey.talk()
    room.check_history(room.student, room.first.address)
    if not journey.has_up:
        journey.stop()
        journey.back_up_and_restore()
