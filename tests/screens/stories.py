"""Draws stories for one machine from the prompt's table of commands and the flags of `up`, and judges the screens.

    python -m tests.screens.stories FIRST_SEED LAST_SEED [--jobs 4] [--chromium]

Each story has a network namespace of its own, so this needs root on Linux. PROGRAM=FILE tests another build.
"""

import argparse
import pickle
import random
import re
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import NamedTuple

from coreto.commands.handlers import COMMANDS
from tests.screens.advice import advised_commands, promised_effect
from tests.screens.claims import claims_in
from tests.screens.machine import PROMPT, Machine
from tests.screens.oracle import WINDOW_SECONDS, answer_statements, judge, shared_epochs, statement
from tests.screens.truth import ROLES
from tests.screens.viewers import BrowserViewer, NodeViewer
from tests.support.browser import chromium
from tests.support.own_network import enter_own_network

STEPS = 6
DRAWS = 3
"""A command that would change nothing is typed only if so many in a row are drawn."""
WEIGHTS = {"kill": 6, "restart": 4, "pause": 4, "partition": 5, "resume": 2, "heal": 2, "slow-disk": 2, "remove": 2}
"""Any other command that changes the cluster has the weight 1."""
UP_FLAGS = (["--servers", "1"], ["--servers", "4"], ["--servers", "5"], ["--processes"], ["--bots", "2"], [], [], [])
AMOUNTS = {r"\d+ms\b": ["50ms", "300ms", "3s"], r"\d+%": ["30%", "100%"]}
QUESTIONS = ("/status", "/why coordinator", "/election", "/servers")
RESTLESS_COMMANDS = ("drop", "delay", "reorder", "slow-disk")
"""After one of these, a cluster may never come to rest."""
REQUIRED_VIEWS = ("condition", "verdict", "log role", "overview", "/status", "status line")
"""A story fails if one of these has no claim, as when the web interface has changed under `read-page.js`."""
EFFECT_SECONDS = 20.0
STORY_SECONDS = 900


def changing_commands():
    """Return the commands about the cluster that name a program, except those that only ask."""
    names_program = [one for one in COMMANDS if {"role", "roles", "server"} & {word.kind for word in one.arguments}]
    return [command for command in names_program if command.name not in ("status", "poll-clock")]


def _is_idle(line, truth):
    """Whether a command would be refused, or would cure or kill what needs no cure or is dead."""
    command, name, *options = [*line.split(), ""]
    if name in ROLES and any(options) and not {"|", "->", *truth.programs} & set(options):  # only for servers
        return True
    match command:
        case "/kill" | "/pause":
            return truth.programs.get(name) in ("killed", "down")
        case "/resume":
            return truth.programs.get(name) != "paused"
        case "/heal":
            return not truth.faults
        case "/promote":
            return name in truth.voters
        case "/remove":
            return truth.voters.isdisjoint({name, f"s{name}"})
        case _:
            return options[:1] in (["0"], ["0ppm"]) and not truth.has_fault(name)


class Record(NamedTuple):
    """What was seen in a story. It can be judged again after a predicate has changed."""

    steps: list
    readings: list
    """Each has the number of steps before it, its statements, and the truths of its time."""
    broken_promises: list
    counts: Counter

    def findings(self):
        false_statements = [
            f"after step {step_count}: {text}"
            for step_count, statements, truths in self.readings
            for text in judge(statements, truths)
        ]
        views = {
            said.view
            for _steps, statements, _truths in self.readings
            for said in statements
            if claims_in(said.view, said.text)
        }
        unread = [f"nothing was judged in: {view}" for view in REQUIRED_VIEWS if self.readings and view not in views]
        epochs = shared_epochs(said for _step_count, statements, _truths in self.readings for said in statements)
        return list(dict.fromkeys([*self.broken_promises, *false_statements, *unread, *epochs]))


class Story:
    def __init__(self, machine, seed, *, only_at_rest=False):
        """`only_at_rest`: judge no screen while the cluster changes, so that the verdict does not depend on timing."""
        self._only_at_rest = only_at_rest
        self.machine = machine
        self.random = random.Random(seed)
        self.steps, self.readings, self.findings = [], [], []
        self.counts = Counter()
        self._advice = []
        self._target = ""

    def play(self, steps=()):
        """Draw the steps, unless they are given. Return the `Record`."""
        self._start(steps[0] if steps else self._draw_start())
        for number in range(1, len(steps) or STEPS + 1):
            if not self._perform(steps[number] if steps else self._draw()):
                break
        else:
            self._follow_all_advice()
        self.machine.next_truth()  # so that the truths cover the last reading
        readings = [
            (step_count, statements, self.machine.truths(began_at - WINDOW_SECONDS, ended_at))
            for began_at, ended_at, step_count, statements in self.readings
        ]
        self.counts["statements"] = sum(len(set(statements)) for *_times, statements in self.readings)
        return Record(self.steps, readings, self.findings, self.counts)

    # Drawing.

    def _draw_start(self):
        return " ".join(["up", *self.random.choice(UP_FLAGS[1:] if not self.steps else UP_FLAGS)])

    def _draw(self):
        if self.random.random() < 0.12:
            return self._draw_start()
        if self._advice and self.random.random() < 0.15:
            return "advice"
        truth = self.machine.next_truth()
        lines = [self._draw_command(truth) for _ in range(DRAWS)]
        line = next((line for line in lines if not _is_idle(line, truth)), lines[-1])
        self._target = next(iter(re.findall(r"\bs\d\b", line)), self._target)
        return line

    def _draw_command(self, truth):
        commands = [one for one in changing_commands() if not (self._only_at_rest and one.name in RESTLESS_COMMANDS)]
        (command,) = self.random.choices(commands, [WEIGHTS.get(command.name, 1) for command in commands])
        line = self.random.choice(command.examples)
        names = sorted(truth.voters | truth.learners)
        self.random.shuffle(names)
        # Faults hide where two of them meet, so a step tends to hit the same server again, or the coordinator.
        favourite = self.random.choice([self._target, self._target, truth.coordinator, "", ""])
        names.sort(key=lambda name: name != favourite)
        if command.arguments[0].kind != "server" and self.random.random() < 0.2:
            names.insert(0, self.random.choice(sorted(ROLES)))
        if "|" in line:
            line = f"/{command.name} {' | '.join(self._sides(names))}"
        else:
            line = re.sub(r"\bs\d\b", lambda _name: names.pop(0) if names else "s1", line)
        for pattern, amounts in AMOUNTS.items():
            line = re.sub(pattern, lambda _amount, amounts=amounts: self.random.choice(amounts), line)
        return line

    def _sides(self, names):
        borders = {self.random.randint(1, max(1, len(names) - 1)) for _ in range(self.random.choice([1, 1, 2]))}
        ends = sorted({*borders, len(names)})
        return [",".join(names[start:end]) for start, end in zip([0, *ends], ends, strict=False)]

    # Playing.

    def _perform(self, step):
        """Return False if Coreto has refused to start."""
        if step.startswith("up"):
            self.machine.quit()
            self.steps.append("/quit")
            self._wait_and_read(self.random.choice([0.0, WINDOW_SECONDS + 0.5]))
            return self._start(step)
        if step == "advice":
            self._follow(self._advice[-1])
        else:
            self.steps.append(step)
            self.machine.type(step)
        self._wait_and_read(self.random.choice([0.3, 1.0, WINDOW_SECONDS + 1.0, WINDOW_SECONDS + 1.0]))
        return True

    def _start(self, step):
        self.steps.append(step)
        printed = self.machine.start(*step.split()[1:])
        if printed is None:
            return False
        truth = self.machine.next_truth()
        if unexplained := sorted(name for name in truth.learners if f"/promote {name}" not in printed):
            self.findings.append(f"after step {len(self.steps)}: the start does not say that {unexplained} do not vote")
        self._advice = advised_commands(printed)
        for line in (line for line in self._advice if line.startswith("/kill") and "coordinator" not in line):
            if line.split()[1] not in truth.voters:
                self.findings.append(f"after step {len(self.steps)}: the advised {line} breaks nothing")
        self._wait_and_read(0.0)
        return True

    def _wait_and_read(self, seconds):
        if self._only_at_rest:
            self.machine.wait_for_rest(WINDOW_SECONDS)
        elif seconds > 1.0:
            time.sleep(self.random.uniform(0.0, 2.0))
            self._read(())  # while the cluster reacts
            time.sleep(seconds - 1.0)
        else:
            time.sleep(seconds)
        self._read(QUESTIONS)

    def _read(self, lines):
        began_at = time.monotonic()
        statements = self.machine.read_screens(lines)
        self.readings.append((began_at, time.monotonic(), len(self.steps), statements))
        for printed_at, line in self.machine.take_printed():
            if line and not line.startswith(PROMPT):
                statements = [*statements, said := statement("terminal", "", line)]
                if not self._only_at_rest:
                    self.readings.append((printed_at, printed_at, len(self.steps), [said]))
        self._advice += [line for said in statements for line in advised_commands(said.text)]
        self._advice = list(reversed(dict.fromkeys(reversed(self._advice))))

    def _follow(self, line):
        self._advice.remove(line)
        self.steps.append(f"{line} (advised)")
        self.counts[f"advice {line.split()[0]}"] += 1
        before = self.machine.next_truth()
        has_effect = promised_effect(line, before)
        began_at = time.monotonic()
        answer = self.machine.run(line)
        if not self._only_at_rest:
            self.readings.append((began_at, time.monotonic(), len(self.steps), answer_statements(line, answer)))
        deadline = time.monotonic() + EFFECT_SECONDS
        while not has_effect(self.machine.next_truth()):
            if time.monotonic() > deadline:
                self.findings.append(f"after step {len(self.steps)}: the advice has no effect: {answer}")
                return

    def _follow_all_advice(self):
        """Leave out advice to break something. Then let the screens come to rest."""
        for line in [line for line in reversed(self._advice) if not line.startswith("/kill")]:
            self._follow(line)
        self._wait_and_read(WINDOW_SECONDS + 1.0)


def play(seed, steps=(), browser=None, *, only_at_rest=False):
    """Return the record of a story. The caller must have a network of its own."""
    open_viewer = NodeViewer if browser is None else lambda address: BrowserViewer(address, browser)
    with tempfile.TemporaryDirectory() as folder:
        story = Story(Machine(Path(folder), open_viewer), seed, only_at_rest=only_at_rest)
        try:
            return story.play(steps)
        finally:
            story.machine.close()


def _play_alone(options):
    if not enter_own_network():
        sys.exit("A story needs a network namespace: Linux, root and `ip`.")
    with ExitStack() as stack:
        browser = stack.enter_context(chromium()) if options.chromium else None
        steps = options.replay.split("; ") if options.replay else ()
        record = play(options.first, steps, browser, only_at_rest=options.at_rest)
    options.alone.write_bytes(pickle.dumps(tuple(record)))


def _record_of(seed, folder):
    """Play a story in a child process, unless the folder has its record."""
    path = folder / f"{seed}.pickle"
    if not path.exists():
        command = [sys.executable, "-m", __spec__.name, str(seed), str(seed), "--alone", path, *sys.argv[3:]]
        done = subprocess.run(command, capture_output=True, text=True, timeout=STORY_SECONDS, check=False)
        if done.returncode:
            return Record([], [], [f"the story has failed: {done.stderr}"], Counter())
    return Record(*pickle.loads(path.read_bytes()))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("first", type=int)
    parser.add_argument("last", type=int)
    parser.add_argument("--jobs", type=int, default=4, help="stories that run side by side")
    parser.add_argument("--chromium", action="store_true", help="read the page in a real browser")
    parser.add_argument("--replay", metavar="STEPS", help="such as 'up; /pause s2; /restart s2'")
    parser.add_argument("--at-rest", action="store_true", help="judge no screen while the cluster changes")
    parser.add_argument("--records", type=Path, metavar="FOLDER", help="keep the stories; judge the kept ones again")
    parser.add_argument("--alone", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.alone:
        return _play_alone(options)
    seeds, totals = range(options.first, options.last + 1), Counter()
    with tempfile.TemporaryDirectory() as temporary, ThreadPoolExecutor(options.jobs) as pool:
        folder = options.records or Path(temporary)
        folder.mkdir(parents=True, exist_ok=True)
        for seed, record in zip(seeds, pool.map(lambda seed: _record_of(seed, folder), seeds), strict=True):
            findings = record.findings()
            print(
                f"seed {seed}: {'FAILED' if findings else 'ok'}: {'; '.join(record.steps)}",
                *findings,
                sep="\n    ",
                flush=True,
            )
            totals.update(record.counts, stories=1, failed=bool(findings))
    print(*(f"{count:7} {name}" for name, count in sorted(totals.items())), sep="\n")
    return bool(totals["failed"])


if __name__ == "__main__":
    sys.exit(main())
