"""`coreto up` in a terminal, with its page open, and a probe that records the truth all the time."""

import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from itertools import pairwise
from secrets import token_hex

import zmq

from coreto.client.errors import ClientError
from coreto.journal.events import FaultChanged, MembersChanged
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.data.folder import DataFolder
from tests.screens.oracle import answer_statements, statement
from tests.screens.truth import Truth, ask_all, injected_faults, passed_through, voters_of
from tests.support.pages import ShownCluster
from tests.support.plain import NoAnswerError, PlainClient
from tests.support.program import COMMAND, END_SECONDS, environment
from tests.support.terminal import Terminal
from tests.support.waiting import wait_until

BASE_PORT, FIRST_SERVER_PORT, REFERENCE_PORT = 5555, 5600, 5560
PROBE_SECONDS = 0.3
ANSWER_SECONDS = 1.0
"""A server that needs longer counts as silent, and a write as failed."""
PROMPT = "prof>"


class Prompt(Terminal):
    def __init__(self, command, folder):
        self.lines = []
        """The lines above the status line, each with the time at which it has appeared."""
        self.status_line = ""
        variables = environment() | {"HOME": str(folder), "TERM": "xterm", "CORETO_LANG": "en", "BROWSER": "true"}
        super().__init__(command, env=variables, cwd=folder)

    def _on_drawn(self):
        row, line = self._screen.cursor.y, self._screen.line
        if line(row).startswith(PROMPT) and " · " in line(row - 1):
            self.status_line = line(row - 1)
            self.lines += [(time.monotonic(), line(number)) for number in range(len(self.lines), row - 1)]


class Machine:
    def __init__(self, folder, open_viewer):
        self._folder = folder
        self._open_viewer = open_viewer
        self._context = zmq.Context()
        self._control = ControlClient(DataFolder(folder / "data").control)
        self._terminal = self._viewer = self._cluster = None
        self._read_count = 0
        self._is_running = False
        self._voters = frozenset()
        self._read_until = 0.0
        """The time of the latest event that the probe has read in the journal."""
        self._writes = []
        """When each write of the probe began, and whether it has succeeded."""
        self._truths = []
        self._closed = threading.Event()
        self._threads = [threading.Thread(target=work, daemon=True) for work in (self._probe, self._write)]
        for thread in self._threads:
            thread.start()

    def start(self, *flags):
        """Return what the start has printed."""
        command = [*COMMAND, "up", "--data", "data", "--user", "prof", "--channel", "geral", *flags]
        self._is_running = True
        terminal = self._terminal = Prompt(command, self._folder)

        def has_started():
            return any("http://" in line for _time, line in terminal.lines) or terminal.process.poll() is not None

        wait_until(has_started, "a prompt, and the address of the page", END_SECONDS)
        if terminal.process.poll() is not None:
            self._is_running = False
            return None
        printed = "\n".join(line for _time, line in terminal.lines)
        self._read_count = len(terminal.lines)
        address = re.search(r"http://\S+", printed)[0]
        self._cluster = ShownCluster(address, "", self._folder, terminal.process.pid)
        if self._viewer:
            self._viewer.close()
        self._viewer = self._open_viewer(address)
        wait_until(lambda: any("(draws" in said.text for said in self._viewer.read()), "the page", END_SECONDS)
        return printed

    def quit(self):
        self.type("/quit")
        self._terminal.process.wait(END_SECONDS)
        self._is_running = False

    def close(self):
        self._closed.set()
        if self._viewer:
            self._viewer.close()
        self._terminal.close()
        for thread in self._threads:
            thread.join()
        self._context.term()

    def type(self, line):
        self._terminal.type(f"{line}\r")

    def run(self, line):
        """Execute a line as a browser's tab does, and return the answer."""
        return self._cluster.ask("/run", {"line": line, "lang": "en", "number": token_hex(8)}, tab=token_hex(8))

    # The screens.

    def read_screens(self, lines=()):
        """Return the statements of the web interface and the status line, and of the answers to these lines."""
        if not self._is_running:
            return self._viewer.read()
        with ThreadPoolExecutor(len(lines) or 1) as pool:
            answers = pool.map(self.run, lines)
            statements = [*self._viewer.read(), statement("status line", "", self._terminal.status_line)]
            for line, answer in zip(lines, answers, strict=True):
                statements += answer_statements(line, answer)
        return statements

    def take_printed(self):
        """Return the new lines of the terminal, each with its time."""
        lines = self._terminal.lines[self._read_count :]
        self._read_count += len(lines)
        return lines

    # The truth.

    def next_truth(self):
        now = time.monotonic()
        wait_until(lambda: bool(self._truths) and self._truths[-1].time > now, "the probe", END_SECONDS)
        return self._truths[-1]

    def truths(self, since, until):
        """Return the truths of a period, and those just before and after it."""
        first = max((place for place, truth in enumerate(self._truths) if truth.time <= since), default=0)
        last = next((place for place, truth in enumerate(self._truths) if truth.time >= until), len(self._truths))
        probed = self._truths[first : last + 1]
        unprobed = [truth for earlier, later in pairwise(probed) for truth in passed_through(earlier, later)]
        return [
            replace(truth, is_stored=is_stored)
            for truth in probed + unprobed
            for is_stored in self._write_results(truth.time)
        ]

    def wait_for_rest(self, seconds):
        """Return when the cluster has not changed for this long."""

        def is_at_rest():
            now = time.monotonic()
            truths = self.truths(now - seconds, now)
            return len({(truth.epoch, truth.in_contact, truth.reachable, truth.faults) for truth in truths}) == 1

        time.sleep(seconds)
        wait_until(is_at_rest, "the cluster rests", END_SECONDS)

    def _write_results(self, moment):
        """Return the results of the two writes around a moment."""
        before = [is_stored for began_at, is_stored in self._writes if began_at <= moment]
        return {*before[-1:], *(is_stored for _began_at, is_stored in self._writes[len(before) :][:1])} or {None}

    def _probe(self):
        while not self._closed.wait(PROBE_SECONDS):
            began_at = time.monotonic()
            try:
                truth = self._present_truth() if self._is_running else Truth(is_running=False)
            except ClientError:
                truth = Truth(is_running=False)
            self._truths.append(replace(truth, time=began_at))

    def _take_changes(self):
        """Return the fields of `Truth` that say what has happened since the last call."""
        events = [event for event in self._control.events(since=self._read_until) if event.time > self._read_until]
        self._read_until = max((event.time for event in events), default=self._read_until)
        faults = [event for event in events if isinstance(event, FaultChanged)]
        return {
            "restarted": frozenset(event.target for event in faults if event.fault == "restart"),
            "proposed_voters": tuple(frozenset(event.voters) for event in events if isinstance(event, MembersChanged)),
        }

    def _present_truth(self):
        report, changes = self._control.in_force(), self._take_changes()
        programs = {role.name: role.state for role in report.roles}
        running = {name for name, state in programs.items() if state == "running"}
        servers = [name for name in running if re.fullmatch(r"s\d", name)]
        requests = {name: (f"tcp://127.0.0.1:{FIRST_SERVER_PORT + int(name[1])}", "status") for name in servers}
        replies = ask_all(self._context, requests, ANSWER_SECONDS)
        statuses = {name: status for name, status in replies.items() if "epoch" in status}
        self._voters = voters_of(statuses, self._voters)
        reachable = frozenset(statuses.keys() | (running - set(servers)))
        return Truth(statuses, self._voters, reachable, programs, injected_faults(report), **changes)

    def _write(self):
        requests = [("login", {"user": "probe"}), ("channel", {"channel": "probes"})]
        with PlainClient(self._context, f"tcp://127.0.0.1:{BASE_PORT}", ANSWER_SECONDS, self._closed) as client:
            while not self._closed.wait(2 * PROBE_SECONDS):
                message = {"user": "probe", "channel": "probes", "message": f"probe {len(self._writes)}"}
                service, data = requests[0] if requests else ("publish", message)
                began_at, status = time.monotonic(), ""
                with suppress(NoAnswerError):
                    status = client.ask(service, **data).get("status")
                self._writes.append((began_at, status in ("OK", "sucesso")))
                if requests and (status in ("OK", "sucesso") or (service == "channel" and status)):
                    requests.pop(0)
