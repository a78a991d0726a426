"""`coreto doctor`: checks whether a cluster can run on this computer, and gives advice."""

from __future__ import annotations

import argparse
import os
import platform
import shutil
import socket
import sqlite3
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Literal

import msgspec
import zmq

from coreto import __version__
from coreto.cli.launch.role_options import cluster_folder
from coreto.cli.printing import show
from coreto.cli.statuses import DONE, FAILED
from coreto.client.direct_requests import ask_direct
from coreto.client.errors import ClientError
from coreto.launcher.admin.control_client import find_running
from coreto.launcher.config import addresses as ports
from coreto.launcher.config.addresses import is_free, next_base_port
from coreto.launcher.data.folder import DataFolder, try_lock
from coreto.launcher.data.key_file import key_exposure_warning
from coreto.net.own_address import COURSE_NAMES, LOOPBACK, is_loopback
from coreto.net.security import PEER_PORT_STEP
from coreto.net.sockets import end_context, make_context
from coreto.net.threads import ThreadGroup
from coreto.output.control_characters import DUMB_TERMINALS
from coreto.output.results import Column, Rows
from coreto.store.database import SQLITE_MIN
from coreto.texts import N_, _
from coreto.tools.compose.engine import Engine, EngineError

Level = Literal["ok", "warn", "fail"]
OK: Level = "ok"
WARN: Level = "warn"
FAIL: Level = "fail"
"""A cluster cannot run, or cannot run with the requested settings."""

LEVELS: dict[Level, str] = {OK: N_("ok"), WARN: N_("warning"), FAIL: N_("problem")}


class Finding(msgspec.Struct, frozen=True):
    """The result of one check: a description, and advice if there is a problem."""

    check: str
    level: Level
    found: str
    advice: str = ""


NAMES = {
    "versions": N_("versions"),
    "terminal": N_("terminal"),
    "ports": N_("ports"),
    "loopback": N_("loopback"),
    "names": N_("host names"),
    "firewall": N_("firewall"),
    "clock": N_("clock"),
    "other": N_("other machine"),
    "folder": N_("data folder"),
    "sync": N_("disk sync"),
    "docker": N_("Docker"),
}
"""The checks, in display order."""


def run_doctor(options: argparse.Namespace) -> int:
    """Run all checks and print the findings; return 1 if a cluster cannot run, else 0."""
    folder = cluster_folder(options.data)
    found = [finding for check in _checks(options, folder) for finding in check()]
    rows = tuple((_(LEVELS[finding.level]), _(NAMES[finding.check]), _told(finding)) for finding in found)
    columns = Column("level", _("verdict")), Column("check", _("check")), Column("found", _("result, and what to do"))
    title = _("Checked this machine; problems to fix: {count}", count=sum(bool(finding.advice) for finding in found))
    data = {"findings": [msgspec.structs.asdict(finding) for finding in found]}
    show(Rows(title, columns, rows), data, as_json=options.json)
    return FAILED if any(finding.level == FAIL for finding in found) else DONE


def _checks(options: argparse.Namespace, folder: Path) -> Iterator[Callable[[], Iterator[Finding]]]:
    yield check_versions
    yield check_terminal
    yield lambda: check_ports(options.base_port, folder)
    yield check_loopback
    yield check_names
    yield lambda: check_firewall(options.base_port)
    yield check_clock
    if options.host:
        yield lambda: check_other(options.host, options.base_port)
    yield lambda: check_folder(folder)
    yield lambda: check_sync(folder)
    yield check_docker


def check_docker() -> Iterator[Finding]:
    """Only projects need Docker, so a computer without it has no problem."""
    try:
        traits = Engine.find().traits
    except EngineError as error:
        needed = _("Only `coreto tap FOLDER` and `coreto check system` need Docker.")
        if error.code == "missing":
            yield Finding("docker", OK, f"{needed} {error}")
        else:
            yield Finding("docker", WARN, needed, str(error))
        return
    found = _("{engine} {version} is running, with Compose.", engine=traits.name, version=traits.version)
    lacks = [lack for lack in (*traits.limitations(), traits.builder_limitation()) if lack]
    advice = " ".join(dict.fromkeys(lack.advice for lack in lacks))
    yield Finding("docker", WARN if lacks else OK, " ".join([found, *(lack.description for lack in lacks)]), advice)


def _told(finding: Finding) -> str:
    return f"{finding.found} {finding.advice}".strip()


ROOM_MIN = 100 * 1024 * 1024
"""Minimum free space in bytes; with less, the disk counts as full."""
ROOM_GOOD = 1024 * 1024 * 1024
SYNCS = 20
SYNC_BYTES = 4096
"""Size of the test write in bytes."""
SYNC_SLOW_MS = 20.0
"""A sync that takes more milliseconds than this delays messages visibly."""
SYNC_NONE_MS = 0.01
"""If a sync takes fewer milliseconds than this, the data was not really written."""


def check_folder(path: Path) -> Iterator[Finding]:
    existing = _nearest_existing(path)
    if not existing.is_dir() or not os.access(existing, os.W_OK | os.X_OK):
        found = _("Coreto cannot write to {folder}.", folder=existing)
        yield Finding("folder", FAIL, found, _("Choose another folder with --data, or use --ephemeral."))
        return
    try:
        with tempfile.TemporaryFile(dir=existing) as file:
            try_lock(file)
    except OSError as error:
        found = _("Coreto could not write to the data folder ({error}).", error=error.strerror)
        yield Finding("folder", FAIL, found, _("Choose another folder with --data, or use --ephemeral."))
        return
    room = shutil.disk_usage(existing).free
    found = _("{folder} can be used; {room} MB are free.", folder=path, room=room // 1024**2)
    if room < ROOM_GOOD:
        level = FAIL if room < ROOM_MIN else WARN
        yield Finding("folder", level, found, _("Free some space, or choose another disk with --data."))
    elif warning := key_exposure_warning(existing):
        yield Finding("folder", WARN, warning, _("Before you use --listen, choose another disk with --data."))
    else:
        yield Finding("folder", OK, found)


def check_sync(path: Path) -> Iterator[Finding]:
    """Measure how long the disk needs to make a small write durable."""
    try:
        took = _sync_ms(_nearest_existing(path))
    except OSError as error:
        found = _("Coreto could not write to the data folder ({error}).", error=error.strerror)
        yield Finding("sync", FAIL, found, _("Choose another folder with --data."))
        return
    found = _(
        "Each write to this disk takes {took} ms: a single client gets at most about {rate} replies per second.",
        took=f"{took:.2f}",
        rate=round(1000 / max(took, SYNC_NONE_MS)),
    )
    if took > SYNC_SLOW_MS:
        yield Finding("sync", WARN, found, _("Choose a faster disk with --data; for a demonstration, use --ephemeral."))
    elif took < SYNC_NONE_MS:
        found = _(
            "Writing to this disk takes no time: either the disk is held in memory, or it reports "
            "data as written before it really is."
        )
        yield Finding("sync", WARN, found, _("Acknowledged messages may be lost in a power cut."))
    else:
        yield Finding("sync", OK, found)


def _sync_ms(where: Path) -> float:
    times = []
    with tempfile.TemporaryFile(dir=where) as file:
        for _number in range(SYNCS):
            file.write(bytes(SYNC_BYTES))
            file.flush()
            began = time.perf_counter()
            os.fsync(file.fileno())
            times.append(time.perf_counter() - began)
    return statistics.median(times) * 1000


def _nearest_existing(path: Path) -> Path:
    return next((place for place in (path, *path.absolute().parents) if place.exists()), path)


PYTHON_MIN = (3, 11)
LIBZMQ_MIN = (4, 3)
"""The oldest version whose ZMTP heartbeats and ROUTER_MANDATORY work as Coreto needs them."""
YEAR_MIN = 2025
"""An earlier year means that the clock was never set."""
TICK_MAX = 0.02
"""Coarsest acceptable resolution of the clock, in seconds."""


def check_versions() -> Iterator[Finding]:
    found = {
        "Python": (sys.version_info[:3], PYTHON_MIN),
        "ZeroMQ": (zmq.zmq_version_info()[:3], LIBZMQ_MIN),
        "SQLite": (sqlite3.sqlite_version_info[:3], SQLITE_MIN),
    }
    words = [f"{name} {_dotted(version)}" for name, (version, _least) in found.items()]
    sentence = _(
        "Coreto {version} on {system}: {parts}.", version=__version__, system=_system(), parts=", ".join(words)
    )
    old = [f"{name} {_dotted(least)}" for name, (version, least) in found.items() if tuple(version) < least]
    if old:
        yield Finding(
            "versions",
            FAIL,
            sentence,
            _("Coreto needs at least {parts}: install these versions.", parts=", ".join(old)),
        )
    else:
        yield Finding("versions", OK, sentence)


def check_terminal() -> Iterator[Finding]:
    encoding = (sys.stdout.encoding or "ascii").lower()
    if not encoding.startswith("utf"):
        advice = (
            _("Use Windows Terminal, or type `chcp 65001` before you start Coreto.")
            if sys.platform == "win32"
            else _("Set LANG=C.UTF-8.")
        )
        found = _(
            "The output encoding is {encoding}: characters that it does not contain are shown as codes.",
            encoding=encoding,
        )
        yield Finding("terminal", WARN, found, advice)
    elif not sys.stdout.isatty():
        yield Finding("terminal", OK, _("The output is not a terminal: commands are read line by line."))
    elif os.environ.get("TERM", "").lower() in DUMB_TERMINALS:
        yield Finding("terminal", OK, _("This terminal cannot redraw its screen: new lines appear at the bottom."))
    else:
        size = os.get_terminal_size()
        yield Finding("terminal", OK, _("{columns} columns, {lines} rows.", columns=size.columns, lines=size.lines))


def check_clock() -> Iterator[Finding]:
    now = datetime.now(UTC)
    tick = time.get_clock_info("monotonic").resolution
    shown = now.astimezone().isoformat(sep=" ", timespec="seconds")
    if now.year < YEAR_MIN:
        found = _("The clock reads {time}: it was never set.", time=shown)
        yield Finding(
            "clock",
            WARN,
            found,
            _("Messages show this machine's time: correct its clock, or turn on automatic time."),
        )
    elif tick > TICK_MAX:
        found = _("The clock advances only every {tick} ms.", tick=round(tick * 1000))
        yield Finding("clock", WARN, found, _("Elections will take longer than necessary."))
    else:
        yield Finding("clock", OK, _("The clock reads {time}.", time=shown))


def _system() -> str:
    return f"{platform.system()} {platform.release()} {platform.machine()}"


def _dotted(version: tuple[int, ...]) -> str:
    return ".".join(map(str, version))


SERVERS_USUAL = 3
"""Number of servers whose ports are checked."""
CONNECT_SECONDS = 2.0
"""Maximum wait for a connection."""
RESOLVE_SECONDS = 2.0
"""Maximum wait for a name server."""
OFFSET_MAX = 1.0
"""Maximum difference between the clocks of two computers, in seconds."""

UFW = Path("/etc/ufw/ufw.conf")
FIREWALLD = Path("/run/firewalld")


def check_ports(base: int, folder: Path) -> Iterator[Finding]:
    wanted = _ports(base)
    busy = [port for port in wanted if not is_free(LOOPBACK, port)]
    running = find_running(DataFolder(folder).control) if busy else None
    first, last = wanted[0], wanted[-1]
    if not busy:
        yield Finding(
            "ports", OK, _("The ports that Coreto uses, from {first} to {last}, are free.", first=first, last=last)
        )
    elif running is not None:
        yield Finding(
            "ports", OK, _("The ports are in use by the cluster with the data folder {folder}.", folder=folder)
        )
    elif DataFolder(folder).is_in_use():
        found = _(
            "The ports are in use by the cluster with the data folder {folder}, which does not answer.", folder=folder
        )
        yield Finding(
            "ports", WARN, found, _("Wait a moment. If the cluster still does not answer, stop it and start it again.")
        )
    else:
        numbers = ", ".join(map(str, busy))
        advice = _(
            "Stop the program that uses these ports, or start Coreto with --base-port {other}.",
            other=next_base_port(LOOPBACK, base),
        )
        yield Finding("ports", FAIL, _("Ports in use by another program: {ports}.", ports=numbers), advice)


def check_loopback() -> Iterator[Finding]:
    with socket.socket() as listener:
        try:
            listener.bind((LOOPBACK, 0))
            listener.listen(1)
            socket.create_connection(listener.getsockname(), CONNECT_SECONDS).close()
        except OSError as error:
            found = _(
                "This machine cannot connect to its own address, {address} ({error}).", address=LOOPBACK, error=error
            )
            yield Finding(
                "loopback", FAIL, found, _("A firewall or proxy is blocking loopback connections: allow them.")
            )
        else:
            yield Finding(
                "loopback", OK, _("This machine can connect to its own address, {address}.", address=LOOPBACK)
            )


def check_names() -> Iterator[Finding]:
    """Check whether this computer can resolve the host names that many students' programs hard-code."""
    found = _resolved(COURSE_NAMES)
    missing = [name for name in COURSE_NAMES if name not in found]
    elsewhere = [f"{name} ({address})" for name, address in found.items() if not is_loopback(address)]
    line = f"{LOOPBACK} {' '.join(COURSE_NAMES)}"
    if elsewhere:
        sentence = _("These names point to another machine: {names}.", names=", ".join(elsewhere))
        advice = _("For a cluster on this machine, add this line to {file}: {line}", file=_hosts_file(), line=line)
        yield Finding("names", WARN, sentence, advice)
    elif missing:
        sentence = _(
            "This machine does not know the host names {names}. If a program has an address such as "
            "`tcp://broker:5555` in its code, add this line to {file}: {line}",
            names=", ".join(f"`{name}`" for name in missing),
            file=_hosts_file(),
            line=line,
        )
        yield Finding("names", OK, sentence)
    else:
        yield Finding(
            "names", OK, _("Programs that use an address such as `tcp://broker:5555` connect to this machine.")
        )


def _resolved(names: Sequence[str]) -> dict[str, str]:
    found: dict[str, str] = {}

    def resolve(name: str) -> None:
        with suppress(OSError):
            found[name] = socket.gethostbyname(name)

    threads = ThreadGroup()
    for name in names:
        threads.start("resolve", partial(resolve, name))
    threads.close(RESOLVE_SECONDS)
    return {name: found[name] for name in names if name in found}


def _hosts_file() -> str:
    return r"C:\Windows\System32\drivers\etc\hosts" if sys.platform == "win32" else "/etc/hosts"


def check_firewall(base: int) -> Iterator[Finding]:
    """Report which firewall is installed, and how to open Coreto's ports to other computers."""
    usual = base, base + ports.JOINED[-1]
    ranges = usual, tuple(port + PEER_PORT_STEP for port in usual)
    alone = _("This matters only when other machines take part (--listen).")
    if sys.platform == "win32":
        found = _("Windows asks once whether Coreto may accept connections: allow it for private networks.")
        both = ",".join(f"{first}-{last}" for first, last in ranges)
        command = f"netsh advfirewall firewall add rule name=Coreto dir=in action=allow protocol=TCP localport={both}"
    elif sys.platform == "darwin":
        found = _("macOS may ask once whether Coreto may accept connections: allow it.")
        command = _("System Settings, Network, Firewall")
    elif UFW.exists() and "ENABLED=yes" in UFW.read_text("utf-8", "replace"):
        found = _("The firewall ufw is on.")
        both = ",".join(f"{first}:{last}" for first, last in ranges)
        command = f"sudo ufw allow proto tcp from any to any port {both}"
    elif FIREWALLD.exists():
        found = _("The firewall firewalld is on.")
        command = " ".join(["sudo firewall-cmd", *(f"--add-port={first}-{last}/tcp" for first, last in ranges)])
    else:
        yield Finding("firewall", OK, _("No active firewall was found."))
        return
    advice = _("{alone} In that case, open the ports: {command}", alone=alone, command=command)
    yield Finding("firewall", WARN, found, advice)


def check_other(host: str, base: int) -> Iterator[Finding]:
    silent = [port for port in (base + ports.BROKER, base + ports.XPUB) if not _answers(host, port)]
    if silent:
        numbers = ", ".join(map(str, silent))
        found = _("{host} does not accept connections on these ports: {ports}.", host=host, ports=numbers)
        yield Finding(
            "other",
            FAIL,
            found,
            _("Was Coreto started with --listen on that machine, and does its firewall allow connections?"),
        )
        return
    context = make_context()
    try:
        offset = ask_direct(context, f"tcp://{host}:{base + ports.REFERENCE}", "clock").clock_offset("time") or 0.0
    except ClientError as error:
        yield Finding(
            "other", WARN, str(error), _("The reference may be running on another machine, or its port may be closed.")
        )
        return
    finally:
        end_context(context)
    if abs(offset) > OFFSET_MAX:
        found = _(
            "{host} answers, but its clock differs from this machine's by {offset} s.",
            host=host,
            offset=f"{offset:+.1f}",
        )
        yield Finding("other", WARN, found, _("Turn on automatic time on both machines."))
    else:
        yield Finding("other", OK, _("{host} answers, and the clocks agree.", host=host))


def _ports(base: int) -> list[int]:
    roles = (ports.BROKER, ports.XSUB, ports.XPUB, ports.REFERENCE_OTHER, ports.REFERENCE, ports.JOURNAL)
    servers = range(ports.FIRST_SERVER + 1, ports.FIRST_SERVER + 1 + SERVERS_USUAL)
    return [base + place for place in (*roles, ports.BACKEND, ports.VIEWS["text"], *servers)]


def _answers(host: str, port: int) -> bool:
    try:
        socket.create_connection((host, port), CONNECT_SECONDS).close()
    except OSError:
        return False
    return True
