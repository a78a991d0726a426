"""Terminals and browsers that record every question, warning and refusal that a person meets."""

import os
import re
import shlex
import signal
import sys
from collections import Counter
from itertools import takewhile
from pathlib import Path

from tests.networks.room import SECONDS
from tests.support.program import COMMAND
from tests.support.terminal import Terminal
from tests.support.waiting import wait_until

NEWS = (
    "s… is the coordinator now, in epoch ….",
    "s… is cut off: it has no contact with the coordinator.",
    "s… is no longer cut off.",
    "s…: … of 3 servers are alive.",
    "s… is still the coordinator, but ….",
    "s… has a higher rank, but ….",
    "s… is unfit: ….",
    "An epoch is identified by a number and the server that proposed it: ….",
    "The servers have no coordinator at the moment.",
    "Problem: …",
    "The problem has been resolved.",
    "The clock on s… is an outlier: it is left out of the average and corrected.",
)
"""Reports on the cluster, which are true but depend on how busy the machine is. They are not guards."""
TIME_OF_MESSAGE = re.compile(r"^\d\d:\d\d:\d\d ")
ECHO_OR_PROGRESS = re.compile(r"\w*> /.*|so far: .*")
NAME_CODE = re.compile(r"\b\w{4}(-\w{4}){3}\b")


def match(expected, line):
    """Match a whole line; each … stands for any text."""
    return re.fullmatch("(.*?)".join(map(re.escape, expected.split("…"))), line)


def is_among(line, expected_lines):
    return any(match(expected, line) for expected in expected_lines)


class Shell(Terminal):
    """A command line, typed on a machine of the room.

    Coreto doesn't mark its guards, so every line counts as one unless the walk `sees` it as a result. Indented rows
    belong to the line above them.
    """

    def __init__(self, machine, command):
        self.command = command
        self._results = Counter()
        self._banners = []
        """The questions that the prompt shows only until they are answered."""
        program, *words = shlex.split(command)
        call = machine.call(())
        call["args"] = [*machine.hosts.command(machine.name), *(COMMAND if program == "coreto" else [program]), *words]
        call["env"] |= {"TERM": "xterm", "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
        super().__init__(**call)

    def sees(self, *expected_lines):
        """Wait for results, in any order. Return the text behind each … of the last."""
        for expected in expected_lines:
            found = self._wait_for(expected)
            self._results[found.string] += 1
        return found.groups()

    def types(self, line, *results):
        self.type(f"{line}\r")
        return self.sees(*results) if results else ()

    def answers(self, question, line, *results):
        self.meets(question)
        return self.types(line, *results)

    def meets(self, guard):
        """Wait for a question, a warning or a refusal, which stays among the `guards`."""
        self._wait_for(guard)

    def ends(self, *results, status=0):
        """Wait for the end of the program and of its output, and return its guards."""
        assert self.process.wait(4 * SECONDS) == status
        self._reader.join(SECONDS)
        if results:
            self.sees(*results)
        return self.guards()

    def is_interrupted(self):
        self.signal(signal.SIGINT)
        return self.ends()

    def guards(self):
        """Return the lines that are no result."""
        return [
            NAME_CODE.sub("CODE", line)
            for line in self._unseen_lines()
            if not (line.startswith(" ") or ECHO_OR_PROGRESS.fullmatch(line) or is_among(line, NEWS))
        ]

    def lines(self):
        """Return the banners, and then the lines that stay. Which of them the prompt draws first is a race."""
        with self._drawing:
            lines = [*self._banners, *self._screen.cleared_lines, *map(self._screen.line, range(self._status_row()))]
        return [TIME_OF_MESSAGE.sub("", line) for line in lines if line]

    def _unseen_lines(self):
        results = self._results.copy()
        for line in self.lines():
            results[line] -= 1
            if results[line] < 0:
                yield line

    def _wait_for(self, expected):
        def find():
            return next(filter(None, (match(expected, line) for line in self._unseen_lines())), None)

        wait_until(lambda: not self._reader.is_alive() or find(), f"`{self.command}` shows {expected!r}", SECONDS)
        assert find(), f"`{self.command}` has ended without {expected!r}"
        return find()

    def _status_row(self):
        """Return the row of the prompt's status bar, or that of the cursor if there is none."""
        screen = self._screen
        return next((row for row in range(screen.cursor.y) if screen.buffer[row][0].reverse), screen.cursor.y)

    def _on_drawn(self):
        screen, status_row = self._screen, self._status_row()
        label = "".join(cell.data for cell in takewhile(lambda cell: cell.bold, screen.cells(screen.cursor.y))).strip()
        if status_row == screen.cursor.y or not label.endswith((">", "?")):  # the label is drawn last
            return
        banners = [screen.line(row) for row in range(status_row + 1, screen.cursor.y)]
        if label.endswith("?"):
            banners.append(label)
        self._banners += [banner for banner in banners if banner not in self._banners]


RECORD_GUARDS = """
new MutationObserver(() => {
  const met = new Set(JSON.parse(sessionStorage.guards ?? "[]"));
  for (const part of document.querySelectorAll("dialog, [role=alert], .notice, .chat-login > p:not(.soft)"))
    met.add(part.ariaLabel ?? part.textContent.trim());
  sessionStorage.guards = JSON.stringify([...met]);
}).observe(document, { subtree: true, childList: true, characterData: true });
"""


def guards_of(window):
    """Return the title of every dialog, and the text of every notice, that a browser's tab has shown."""
    met = window.page.evaluate("JSON.parse(sessionStorage.guards)")
    return [NAME_CODE.sub("CODE", text) for text in met if text]
