"""Measures a whole class on one laptop. Run by `scripts/measure class`, as root; PROGRAM=FILE tests a packaged program.

The students have ten channels with 150 unread messages each. One uses Chromium, and the others run the web chat's
client code in Node. Five bots and five plain REQ clients write too. The students enter, scroll back and search, all at
the same moment, and then each writes a message about every 10 s. Meanwhile a channel is renamed, the coordinator is
killed, and the class's network is cut.

The exit status is 1 if a student gets an error, if an acknowledged message is missing from the log or from a screen,
if load causes an election, or if a write still takes over 0.5 s more than 3 s after an event.
"""

from __future__ import annotations

import argparse
import math
import re
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from statistics import median
from typing import NamedTuple

from playwright.sync_api import Page

from coreto import Client, LocalCluster
from scripts.measuring.classroom.clients import Phones, Write, write_with_req
from scripts.measuring.classroom.network import LAPTOP, ClassNetwork, host_of
from tests.support.browser import chromium
from tests.support.classroom import Window
from tests.support.program import COMMAND, environment

BROKER = f"tcp://{LAPTOP}:5555"
CHANNELS = [f"sala{number}" for number in range(10)]
UNREAD = 150
BOTS = 5
REQ_USERS = [f"req{number}" for number in range(5)]
PROMPT_SECONDS = 0.5
RECOVERY_SECONDS_MAX = 3.0
CATCH_UP_SECONDS_MAX = 15.0


class Event(NamedTuple):
    """Something that happened to the whole class. The times are Unix seconds."""

    name: str
    began: float
    ended: float


def main() -> int:
    parser = argparse.ArgumentParser(prog="scripts/measure class", description=__doc__)
    parser.add_argument("--students", type=int, default=100, help="size of the class (default: 100)")
    parser.add_argument("--seconds", type=float, default=12, help="length of the cut and of each pause (default: 12)")
    parser.add_argument("--one-address", action="store_true", help="put the whole class behind one address (NAT)")
    options = parser.parse_args()
    users = [f"aluno{number}" for number in range(options.students)]
    network = ClassNetwork(len(users))
    with ExitStack() as stack:
        home = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        _fill_chat(home / "data", users)
        laptop = Laptop(network, home)
        stack.enter_context(laptop.running())
        invitation = re.findall(r"http://\S+#k=[\w-]+", laptop.execute("invite"))[0]
        phones = stack.enter_context(closing(Phones(invitation)))
        students = [{"user": user, "host": host_of(0 if options.one_address else n)} for n, user in enumerate(users)]
        phones.run("connect", students[1:])
        page = stack.enter_context(chromium()).new_page(locale="en")
        page.goto(invitation)
        lesson = Lesson(laptop, phones, page, stack.enter_context(Client(BROKER)), options.seconds)
        lesson.run(users[0])
    print(*lesson.problems or ["nothing was lost, and writes recovered in time"], sep="\n")
    return int(bool(lesson.problems))


def _fill_chat(folder: Path, users: list[str]) -> None:
    """Write last week's lesson, one message at a time as people do."""
    with LocalCluster(servers=3, data=folder) as cluster, cluster.client() as client:
        for user in ("prof", *REQ_USERS, *users):
            client.login(user)
        for channel in CHANNELS:
            client.create_channel(channel, "prof")
        for number, user in enumerate(users):
            # The channel that a student joins last is the one that opens.
            for channel in (*CHANNELS, CHANNELS[number % len(CHANNELS)]):
                client.mark_place(user, channel, joined=True, read=1)
        for number in range(UNREAD * len(CHANNELS)):
            client.publish("prof", CHANNELS[number % len(CHANNELS)], f"mensagem {number} da aula sobre relógios")


class Laptop:
    """The teacher's machine."""

    def __init__(self, network: ClassNetwork, home: Path) -> None:
        self.network = network
        self.environment = environment() | {"HOME": str(home)}
        self._data_flags = ["--data", str(home / "data")]

    @contextmanager
    def running(self) -> Iterator[None]:
        flags = ["--listen", "0.0.0.0", "--advertise", LAPTOP, "--no-repl", "--ready-json", *self._data_flags]
        command = [*self.network.on_laptop, *COMMAND, "up", *flags]
        with subprocess.Popen(command, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as up:
            try:
                assert up.stdout is not None
                up.stdout.readline()
                yield
            finally:
                up.terminate()

    def execute(self, line: str) -> str:
        command = [*self.network.on_laptop, *COMMAND, "exec", *self._data_flags, line]
        return subprocess.check_output(command, env=self.environment, encoding="utf-8", timeout=60)


class Lesson:
    """Plays the events, prints their figures, and collects the `problems`."""

    def __init__(self, laptop: Laptop, phones: Phones, page: Page, client: Client, seconds: float) -> None:
        self._laptop = laptop
        self._phones = phones
        self._window = Window(page)
        self._client = client
        self._seconds = seconds
        self._events: list[Event] = []
        self._writes: list[Write] = []
        self.problems: list[str] = []

    def run(self, browser_user: str) -> None:
        stop = threading.Event()
        command = [*COMMAND, "bot", "--host", LAPTOP, "--count", str(BOTS)]
        bots = subprocess.Popen(command, env=self._laptop.environment, stdout=subprocess.DEVNULL)
        with bots, ThreadPoolExecutor(len(REQ_USERS)) as pool:
            writers = [pool.submit(write_with_req, BROKER, user, CHANNELS[1], stop) for user in REQ_USERS]
            try:
                self._play(browser_user)
                if bots.poll() is not None:
                    self.problems.append("the bots have stopped")
            finally:
                stop.set()
                bots.terminate()
        report = self._phones.run("stop")
        self._writes += [Write(**write) for write in report["writes"]]
        self._writes += [write for writer in writers for write in writer.result()]
        self.problems += [f"{count} students read: {error}" for error, count in Counter(report["errors"]).items()]
        self._check_latency()
        self._check_messages()

    def _play(self, browser_user: str) -> None:
        first_election = self._client.election()
        with self._event("enter"):
            self._phones.begin("enter")
            self._window.try_name(browser_user)
            self._window.is_in(f"# {CHANNELS[0]}")
            self._phones.result()
        for command in ("scroll", "search", "chat"):
            with self._event(command):
                self._phones.run(command)
        with self._event("rename"):
            self._client.ask("change_channel", user="prof", channel=CHANNELS[0], rename="plenária")
        if self._client.election()["epoch"] != first_election["epoch"]:
            self.problems.append("load alone caused an election")
        with self._event("kill"):
            self._laptop.execute(f"kill {first_election['coordinator']}")
        with self._event("cut"), self._laptop.network.cut():
            time.sleep(self._seconds)

    @contextmanager
    def _event(self, name: str) -> Iterator[None]:
        began = time.time()
        yield
        self._events.append(Event(name, began, time.time()))
        self._window.say(f"after the {name}")
        time.sleep(self._seconds)

    def _check_latency(self) -> None:
        print("event    duration  median write  slowest write  prompt again after")
        next_starts = [*(event.began for event in self._events[1:]), math.inf]
        for event, next_start in zip(self._events, next_starts, strict=True):
            writes = [write for write in self._writes if event.began <= write.ended < next_start]
            waits = [write.ended - write.began for write in writes] or [math.inf]
            late = [write for write in writes if not write.is_stored or write.ended - write.began > PROMPT_SECONDS]
            recovery = max([event.ended, *(write.ended for write in late)]) - event.ended
            duration = event.ended - event.began
            print(f"{event.name:8} {duration:6.1f} s {median(waits):11.3f} s {max(waits):12.2f} s {recovery:17.1f} s")
            if recovery > RECOVERY_SECONDS_MAX or not writes:
                self.problems.append(f"writes recovered too slowly after the {event.name}")

    def _check_messages(self) -> None:
        """Each acknowledged message is stored once, and each screen shows the end of its channel without gaps."""
        histories = {
            channel: [row.message for row in self._client.history(channel=channel, limit=100_000)]
            for channel in self._client.channels()
        }
        copies = Counter(text for texts in histories.values() for text in texts)
        acknowledged = [write.text for write in self._writes if write.is_stored]
        print(f"{len(acknowledged)} acknowledged messages")
        self.problems += [f"{text!r} is stored {copies[text]} times" for text in acknowledged if copies[text] != 1]
        deadline = time.monotonic() + CATCH_UP_SECONDS_MAX
        while True:
            screens = [*self._phones.run("screens"), ("plenária", self._window.texts())]
            wrong = sum(not texts or histories.get(channel, [])[-len(texts) :] != texts for channel, texts in screens)
            if not wrong or time.monotonic() > deadline:
                break
            time.sleep(PROMPT_SECONDS)
        if wrong:
            self.problems.append(f"{wrong} screens differ from the log")


if __name__ == "__main__":
    sys.exit(main())
