"""The machines of a generated lab. Each has a network, a disk, and at most one running program."""

import hashlib
import json
import os
import pty
import re
import shlex
import shutil
import socket
import sqlite3
import subprocess
import tempfile
import termios
import time
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import zmq

from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.data.folder import DataFolder
from coreto.net.tcp_ports import is_free
from tests.networks.mishaps.processes import start_process
from tests.screens.truth import ask_all
from tests.screens.viewers import NodeViewer
from tests.support.plain import NoAnswerError, PlainClient

SECONDS = 90.0
"""Maximum wait for something that must happen, on a busy machine too."""
ANSWER_SECONDS = 3.0
DISK_SIZE = "4g"
BROKER_PORT, PAGE_PORT, SERVER_PORTS = 5555, 5580, range(5601, 5650)
LISTENING = "0A"
"""A socket's state in /proc/net/tcp."""


class ViolationError(Exception):
    """Raised with the name of the promise that Coreto has broken, and the evidence."""


def require(holds, promise, evidence):
    if not holds:
        raise ViolationError(promise, str(evidence))


def eventually(test, seconds=SECONDS):
    """Return the first true result of `test`, or its last one. The pauses grow, because labs share the processor."""
    deadline, pause = time.monotonic() + seconds, 0.05
    while not (found := test()) and time.monotonic() < deadline:
        time.sleep(pause)
        pause = min(1.0, pause * 1.5)
    return found


class Machine:
    def __init__(self, hosts, host, folder, transcript):
        self._hosts, self._host, self._transcript = hosts, host, transcript
        self.name, self.address = f"lab-0{host[1:]}", hosts.address(host)
        self.home = folder / self.name
        self.home.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_SIZE},mode=700", "tmpfs", self.home], check=True)
        self._screen, self._answers = folder / f"{self.name}.txt", folder / f"{self.name}.jsonl"
        self._screen.touch()
        self._context = hosts.inside(host, _context)
        self._process = self._viewer = None
        self.serves_page = False
        self._keyboard, self._terminal = pty.openpty()
        self._read = self.leases = 0
        self.command = ()
        """What its user types in the morning, without --data. Empty if the machine is not in the lab."""
        self.data = ""
        """The data folder of that command."""
        self.join_code = ""
        """The code with which its program was started last: from --join, or else from the data folder."""
        self.is_full = self.is_slow = self.has_delays = self.has_firewall = False

    def note(self, line):
        self._transcript.append(f"{self.name}{line}")
        with self._screen.with_name("transcript.txt").open("a") as file:
            print(time.strftime("%X"), self._transcript[-1], file=file)

    # Programs.

    def _spawn(self, words, output, errors):
        self.note(f"$ coreto {shlex.join(words)}")
        output.write_text("")
        termios.tcflush(self._terminal, termios.TCIFLUSH)
        namespace = self._hosts.command(self._host)[-1]
        return start_process(namespace, self.home, words, (os.ttyname(self._terminal), output, errors))

    def start_beside(self, *words):
        """Start a further program, whose output joins the machine's screen."""
        return self._spawn(words, self._screen.with_suffix(f".{words[0]}"), self._screen)

    def run(self, *words, checks_files=True):
        """Run a command on stopped servers, and agree if it asks. Return whether it succeeded, and what it printed."""
        before, output = checks_files and self.fingerprint(), self._screen.with_suffix(".out")
        process = self._spawn(words, output, output)
        os.write(self._keyboard, f"{words[0]}\n".encode())
        process.join(SECONDS)
        said = " ".join(output.read_text().split())
        self.note(f"  # {said}")
        require(process.exitcode in (0, 1), "no hang" if process.is_alive() else "no crash", said)
        if process.exitcode and checks_files:
            self.require_unchanged(before)
        return process.exitcode == 0, said

    def query(self, *words):
        """Run a command that only reads, beside the machine's program. Return its exit status and its JSON."""
        output, errors = self._screen.with_suffix(".query"), self._screen.with_suffix(".errors")
        errors.write_text("")
        process = self._spawn((*words, "--json"), output, errors)
        process.join(SECONDS)
        said = output.read_text().strip()
        self.note(f"  # {process.exitcode} {said}")
        require(process.exitcode in (0, 1, 3, 4), "no hang" if process.is_alive() else "no crash", errors.read_text())
        return process.exitcode, json.loads(said)

    def start(self, *flags):
        """Start the usual command, and wait until it listens or has ended."""
        self.stop()
        self.mark_read()
        self.has_delays = False
        self.join_code = flags[flags.index("--join") + 1] if "--join" in flags else self.stored_code()
        if self.has_prompt and not self.serves_page:
            flags = (*flags, "--no-page")
        self._process = self._spawn((*self.command, "--data", self.data, *flags), self._answers, self._screen)
        started = "is listening on|Leave: /quit|has replaced this machine"
        eventually(lambda: not self.runs or re.search(f"{started}|Join code", self.unread))
        if self.runs and "Join code" in self.unread:  # its user has none at hand, and follows the advice instead
            os.write(self._keyboard, b"\n")
        require(eventually(lambda: not self.runs or re.search(started, self.unread)), "no hang", self.unread)
        with self._screen.open("a") as screen:  # with --json, the reason for a failed start is among the answers
            screen.writelines(f"{json.loads(line)['error']}\n" for line in self._answers.read_text().splitlines())
        if address := re.search(r"http://\S+#k=\S+", self.unread):
            self._viewer = NodeViewer(address[0], self._hosts.command(self._host))

    def read_page(self):
        """Return the statements of this machine's open page."""
        statements = self._viewer.read() if self._viewer else []
        self.note(f": the page shows {''.join(said.text for said in statements if said.view == 'condition')}")
        return statements

    def ask_supervisor(self, ask):
        """Call a function with the `ControlClient` of this machine's cluster."""
        return self._hosts.inside(self._host, lambda: ask(ControlClient(DataFolder(self.home / self.data).control)))

    def ask_all(self, requests):
        return ask_all(self._context, requests, ANSWER_SECONDS)

    def stop(self, *, kills=False):
        if self.runs:
            self.note(": kill -9" if kills else ": Ctrl-C")
            self._process.kill() if kills else self._process.terminate()
            require(eventually(lambda: not self.runs), "no hang", f"{self.name} does not stop")
            self.mark_read()
        if self._viewer:
            # The web interface's process outlives a kill for a moment, and a start that finds its port in use takes
            # other ports.
            eventually(lambda: self._hosts.inside(self._host, lambda: is_free("127.0.0.1", PAGE_PORT)))
            self._viewer.close()
            self._viewer = None

    def signal(self, number):
        self.note(f": kill -{number.name}")
        os.kill(self._process.pid, number)

    @property
    def runs(self):
        return self._process is not None and self._process.is_alive()

    @property
    def has_prompt(self):
        return self.command[:1] == ("up",)

    def type(self, line):
        """Type a line at the prompt, and return the answer."""

        def answers():
            return self._answers.read_text().split("\n")[:-1]

        count = len(answers())
        self.note(f"> {line}")
        os.write(self._keyboard, f"{line}\n".encode())
        require(eventually(lambda: answers()[count:] or not self.runs), "no hang", line)
        answer = json.loads(answers()[count]) if answers()[count:] else {"error": "(the program has ended)"}
        if "error" in answer or not line.startswith("/invite"):
            self.note(f"  # {answer.get('error') or answer.get('done') or answer.get('title')}")
        return answer

    @property
    def screen(self):
        return self._screen.read_text(errors="replace")

    @property
    def unread(self):
        return self.screen[self._read :]

    def mark_read(self):
        self._read = len(self.screen)

    # Requests. They start on the machine itself, so they also reach a cluster that is not open.

    def listeners(self, ports):
        with suppress(OSError):
            lines = Path(f"/proc/{self._process.pid}/net/tcp").read_text().splitlines() if self.runs else []
            bound = [row[1].split(":") for row in map(str.split, lines) if row[3] == LISTENING]
            places = [(socket.inet_ntoa(bytes.fromhex(host)[::-1]), int(port, 16)) for host, port in bound]
            hosts = {"0.0.0.0": self.address, self.address: self.address, "127.0.0.1": "127.0.0.1"}
            found = {port: f"tcp://{hosts[host]}:{port}" for host, port in places if port in ports and host in hosts}
            return sorted(found.values())
        return []

    def ask(self, address, service, **data):
        with suppress(NoAnswerError), PlainClient(self._context, address, ANSWER_SECONDS) as client:
            return client.ask(service, **data)
        return {}

    def subscriber(self, port, topic):
        """Return a socket that has subscribed at this machine's proxy, if that runs."""
        subscriber = self._context.socket(zmq.SUB)
        subscriber.linger = 0
        subscriber.subscribe(topic)
        for address in self.listeners([port]):
            subscriber.connect(address)
        return subscriber

    # Disk and network.

    def set_firewall(self, ports):
        """Drop what other machines exchange with these TCP ports, here or there. An empty string ends that."""
        self.note(f": a firewall closes the ports {ports}" if ports else ": the firewall is off")
        self.has_firewall = bool(ports)
        rules = ["flush ruleset"]
        if ports:
            rules += ["add table ip mishap", "add chain ip mishap in { type filter hook input priority 0; }"]
            rules += [f"add rule ip mishap in iifname eth0 tcp {end} {{ {ports} }} drop" for end in ("sport", "dport")]
        nft = [*self._hosts.command(self._host), "nft", "-f", "-"]
        subprocess.run(nft, input="\n".join([*rules, ""]), text=True, check=True)

    def server_file(self, name):
        return self.home / self.data / (f"servers/{name}" if self.has_prompt else "") / "server.db"

    def stored_code(self):
        file = self.home / self.data / "cluster.key"
        return file.read_text().strip() if file.exists() else ""

    def fingerprint(self):
        """Return a hash of each server's rows and of each key. Merely opening a database may change its bytes."""
        # Exempt by data.md: "it exits without changing any data"
        keys = {file: hashlib.sha256(file.read_bytes()).digest() for file in self.home.rglob("*.key")}
        return keys | {file: hashlib.sha256(_rows(file)).digest() for file in self.home.rglob("server.db")}

    def require_unchanged(self, before):
        changed = {str(file) for file, _hash in before.items() ^ self.fingerprint().items()}
        require(not changed, "a refused command changes nothing", sorted(changed))

    def require_same_keys(self, before):
        now = self.fingerprint()
        changed = [str(file) for file, digest in before.items() if file.suffix == ".key" and now.get(file) != digest]
        require(not changed, "a refused command changes nothing", changed)

    def set_full(self, is_full):
        self.note(": the disk fills up" if is_full else ": free some space")
        size = max(4096, shutil.disk_usage(self.home).used) if is_full else DISK_SIZE
        resize = ["mount", "-o", f"remount,size={size}", self.home]
        if subprocess.run(resize, capture_output=True, check=not is_full).returncode == 0:  # a file may have grown
            self.is_full = is_full

    def set_slow(self, is_slow):
        words = "add dev eth0 root tbf rate 256kbit burst 4k latency 400ms" if is_slow else "del dev eth0 root"
        self.note(f"$ tc qdisc {words}")
        subprocess.run([*self._hosts.command(self._host), "tc", "qdisc", *words.split()], check=True)
        self.is_slow = is_slow

    @contextmanager
    def offline(self):
        self.note(": the network is not up yet")
        self._hosts.end_lease(self._host)
        yield
        self.note(": the network comes up")
        self._hosts.readdress(self._host, 10 * (self.leases % 24))

    def readdress(self):
        self.leases += 1
        self.address = self._hosts.readdress(self._host, 10 * (self.leases % 24))
        self.note(f": the address becomes {self.address}")

    def reimage(self):
        self.stop(kills=True)
        self.mark_read()
        self.note(": all files are deleted")
        for entry in self.home.iterdir():
            shutil.rmtree(entry)
        if self.is_full:
            self.set_full(False)
        self.command = ()


def _context():
    context = zmq.Context()
    context.socket(zmq.REQ).close()  # this starts its threads, in the current network namespace
    return context


def _rows(file):
    with tempfile.TemporaryDirectory() as folder, suppress(sqlite3.DatabaseError):
        for part in file.parent.glob(f"{file.name}*"):
            shutil.copy(part, folder)
        with closing(sqlite3.connect(Path(folder, file.name))) as database:
            return "".join(database.iterdump()).encode()
    return file.read_bytes()
