"""The NATS servers that store the log of a cluster in a stream (docs/en/jetstream.md).

Three NATS servers run on this computer, unless the user names others. The addresses contain a password, so the roles
read the addresses from a file.
"""

from __future__ import annotations

import json
import secrets
import shutil
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from importlib.util import find_spec
from math import inf
from pathlib import Path

from coreto.launcher.addresses import NATS, NATS_INNER, Addresses
from coreto.launcher.child import apart, wait_or_kill
from coreto.net.orders import Mark, read_order
from coreto.net.reach import LOOPBACK
from coreto.store.files import make_folder, write_whole
from coreto.texts import ExplainedError, _

PROGRAM = "nats-server"
NAMES = ("n1", "n2", "n3")
USER = "coreto"
OWN = ("jetstream",)
"""Given instead of addresses, this means: run the NATS servers on this computer."""
STREAMS = "*/jetstream/*/streams/*"
"""Matches the folders in which NATS stores the streams."""
CHECK_SECONDS = 10.0
LOOK_SECONDS = 0.1
"""Seconds between two checks whether a server must be started."""
FIRST_SECONDS = 20.0
"""If the servers of a new cluster have no stream after this many seconds, restart them once. NATS 2.10 sometimes elects
its first leader without one of the servers. Only a restart lets that server join."""
STOP_SECONDS = 4.0
"""Maximum seconds until a server has stopped; after that it is killed."""


class NatsError(ExplainedError):
    """Raised if the log of a cluster cannot be stored in a NATS stream."""


def check_client() -> None:
    """Raise `NatsError` if the NATS client library is not installed."""
    if find_spec("nats") is not None:
        return
    if getattr(sys, "frozen", False):
        raise NatsError(
            _(
                "--log needs the NATS client, which this packaged version of Coreto does not include: install Coreto "
                "with `pip install coreto[jetstream]` instead."
            )
        )
    raise NatsError(_("--log needs the NATS client: run `pip install coreto[jetstream]` first."))


class NatsServer:
    """A NATS server on this computer. It can be paused, killed and restarted."""

    def __init__(self, name: str, settings: Path, marked: Callable[[str, int], None]) -> None:
        """`marked` is called to confirm each `Mark` command, with the name of this server and the number of the
        command."""
        self._name = name
        self._settings = settings
        self._marked = marked
        self._process: subprocess.Popen[bytes] | None = None
        self._is_wanted = False
        self._changing = threading.Lock()
        self._began = threading.Event()

    def start(self) -> None:
        """Make the next call to `start_if_needed` start the process."""
        self._began.clear()
        self._is_wanted = True

    def wait_ready(self) -> bool:
        """Wait until the process has started; return False if it does not start in time."""
        return self._began.wait(STOP_SECONDS)

    def start_if_needed(self) -> None:
        """Start the process if it should be running but is not, for example after a crash."""
        with self._changing:
            if self._is_wanted and not self.is_alive():
                quiet = subprocess.DEVNULL
                command = [*_ending_with_us(), PROGRAM, "-c", str(self._settings)]
                self._process = subprocess.Popen(command, stdin=quiet, stdout=quiet, stderr=quiet, **apart())
                self._began.set()

    def tell(self, message: bytes) -> None:
        """Confirm a `Mark` command. Ignore all others, because a NATS server needs none of them."""
        order = read_order(message)
        if isinstance(order, Mark):
            self._marked(self._name, order.number)

    def pause(self) -> None:
        self._signal("SIGSTOP")

    def resume(self) -> None:
        self._signal("SIGCONT")

    def kill(self) -> None:
        self._end("SIGKILL")

    def stop(self) -> None:
        self.resume()
        self._end("SIGTERM")

    def join(self) -> bool:
        """Wait until the process has exited. Kill it if that takes too long."""
        if self._process is not None:
            wait_or_kill(self._process, STOP_SECONDS)
        return True

    def is_alive(self) -> bool:
        return self._process is not None and self._process.poll() is None

    @property
    def pid(self) -> int:
        """The process id, or 0 if the process has never run."""
        return self._process.pid if self._process is not None else 0

    def _end(self, name: str) -> None:
        with self._changing:
            self._is_wanted = False
            self._signal(name)

    def _signal(self, name: str) -> None:
        number = getattr(signal, name, signal.SIGTERM if name == "SIGKILL" else None)  # Windows has few signals
        if self._process is not None and number is not None:
            self._process.send_signal(number)


def _ending_with_us() -> Sequence[str]:
    """Return a command prefix that makes a program exit when the thread that started it ends.

    Return an empty prefix if the system has no such command.
    """
    return ("setpriv", "--pdeathsig", "TERM") if shutil.which("setpriv") else ()


class LogStream:
    """The NATS servers that store a cluster's log."""

    def __init__(self, folder: Path, addresses: Addresses, marked: Callable[[str, int], None]) -> None:
        """`folder`: the folder for the files of the NATS servers on this computer. It exists only if the log is in a
        stream."""
        self._folder = folder
        self._base = addresses.base_port
        self._marked = marked
        self.urls: tuple[str, ...] = ()
        """The addresses of the NATS servers. There are none if the log is not in a stream."""
        self.file = folder / "addresses"
        """The file with the addresses of the NATS servers, one on each line."""
        self.servers: dict[str, NatsServer] = {}
        """The NATS servers on this computer, by name."""
        self._closed = threading.Event()

    def open(self, wanted: Sequence[str]) -> None:
        """Find the NATS servers, and start those on this computer; raise `NatsError` if something is missing.

        `wanted`: the addresses of the NATS servers for a new cluster, or `OWN` to run them on this computer. An
        existing cluster keeps the servers that it has.
        """
        if not wanted and not self._folder.exists():
            return
        check_client()
        if wanted == OWN or (self._folder / NAMES[0]).exists():
            self._start_own()
        else:
            self.urls = tuple(wanted or self.file.read_text("utf-8").split())
        make_folder(self._folder)
        write_whole(self.file, "\n".join([*self.urls, ""]).encode())

    def promise(self, cluster: str) -> str:
        """Return a sentence about the risk of losing messages on the NATS servers that the user named, or an empty
        string if the user named none."""
        if not self.urls or self.servers:
            return ""
        from coreto.roles.stream import REPLICAS, count_copies  # only this needs the NATS client

        count = count_copies(self.urls, cluster)
        if count < REPLICAS:
            return _(
                "Copies of the log in NATS: {count} instead of {wanted}. Acknowledged messages can be lost if a disk "
                "fails, and also in a power cut unless `sync_interval` is `always`.",
                count=count,
                wanted=REPLICAS,
            )
        return _(
            "An acknowledged message is stored on most of the {count} NATS servers that keep the log. If all of them "
            "lose power at once, it survives only if their `sync_interval` is `always`.",
            count=count,
        )

    def close(self) -> None:
        """Stop the servers on this computer."""
        self._closed.set()
        for server in self.servers.values():
            server.stop()
        for server in self.servers.values():
            server.join()

    # The servers of this machine.

    def _start_own(self) -> None:
        if shutil.which(PROGRAM) is None:
            raise NatsError(
                _(
                    "--log jetstream needs the program {program}, version 2.10 or later: install it from your system's "
                    "packages or from https://nats.io/download.",
                    program=PROGRAM,
                )
            )
        password = secrets.token_hex(16)
        settings = [self._write(number, password) for number in range(len(NAMES))]
        _check(settings[0])
        self.urls = tuple(self._url(NATS + number, password) for number in range(len(NAMES)))
        for name, path in zip(NAMES, settings, strict=True):
            self.servers[name] = NatsServer(name, path, self._marked)
            self.servers[name].start()
        threading.Thread(target=self._keep_running, name="coreto-nats", daemon=True).start()

    def _keep_running(self) -> None:
        """Keep the servers running; they end when this thread does."""
        is_late_at = time.monotonic() + FIRST_SECONDS
        while True:
            for server in self.servers.values():
                server.start_if_needed()
            if self._closed.wait(LOOK_SECONDS):
                return
            if time.monotonic() >= is_late_at:
                is_late_at = inf
                if not any(self._folder.glob(STREAMS)):
                    self._restart()

    def _restart(self) -> None:
        for server in self.servers.values():
            server.kill()
            server.join()
            server.start()

    def _url(self, offset: int, password: str) -> str:
        return f"nats://{USER}:{password}@{LOOPBACK}:{self._base + offset}"

    def _write(self, number: int, password: str) -> Path:
        folder = self._folder / NAMES[number]
        make_folder(folder)
        allowed = {"user": USER, "password": password}
        settings = {
            "server_name": NAMES[number],
            "listen": f"{LOOPBACK}:{self._base + NATS + number}",
            "authorization": allowed,
            "jetstream": {"store_dir": folder.as_posix(), "sync_interval": "always"},
            "cluster": {
                "name": USER,
                "listen": f"{LOOPBACK}:{self._base + NATS_INNER + number}",
                "authorization": allowed,
                "routes": [self._url(NATS_INNER + place, password) for place in range(len(NAMES))],
            },
            "log_file": (folder / "log").as_posix(),
            "log_size_limit": 1_000_000,
        }
        path = folder / "settings.conf"
        write_whole(path, json.dumps(settings, indent=2).encode())
        return path


def _check(settings: Path) -> None:
    """Raise `NatsError` if the installed NATS server does not accept these settings."""
    command = [PROGRAM, "-t", "-c", str(settings)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=CHECK_SECONDS, check=False)
    if done.returncode:
        raise NatsError(
            _(
                "The installed {program} is older than version 2.10, or does not accept the settings that Coreto gives "
                "it ({reason}): install a newer version.",
                program=PROGRAM,
                reason=done.stderr.strip().splitlines()[-1] if done.stderr.strip() else done.returncode,
            )
        )
