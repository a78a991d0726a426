"""Runs one check: starts the program under test and the other programs that it needs, runs the steps, and applies the
rules."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

import msgspec
import zmq

from coreto.check.client_course import ClientCourse, Hand, RealCluster, TypingHand, world_of
from coreto.check.copies import TooLargeError
from coreto.check.course import take_steps
from coreto.check.enclosure import EnclosureError, restrict_process
from coreto.check.launching import Launcher, built
from coreto.check.network import Network
from coreto.check.pace import TooSlowError, make_meter
from coreto.check.program import Program
from coreto.check.recorder import Asker, Meddling, PortForwarder, PublicationTap, Recorder, RequestTap
from coreto.check.reference_course import ReferenceCourse
from coreto.check.report import RULES, Job, Recipe, Report, needed
from coreto.check.rule import judge
from coreto.check.server_course import Ear, ServerCourse
from coreto.check.shell import CommandError
from coreto.check.typist import Typist
from coreto.check.words import propose
from coreto.journal.sink import nowhere
from coreto.lab.scenarios.model import ClusterPart
from coreto.lab.scenarios.run import EXPLAINED
from coreto.lab.scenarios.stage import Stage
from coreto.launcher import addresses as ports
from coreto.launcher.addresses import free_base_port, is_free
from coreto.net.reach import LOOPBACK
from coreto.net.sockets import Context, connected_socket, end_context, make_context
from coreto.net.worker import Worker
from coreto.roles.broker import BrokerRole
from coreto.roles.proxy import make_proxy
from coreto.roles.reference import ReferenceRole
from coreto.roles.role import Shared
from coreto.texts import Catalogue, _

DEFAULT_PORTS = (ports.BROKER, ports.FOREIGN_BACKEND, ports.XSUB, ports.XPUB, ports.REFERENCE_OTHER, ports.REFERENCE)
REFERENCE_SECONDS = 10.0
"""Maximum wait until a reference listens."""

Tell = Callable[[str], None]


class Room(NamedTuple):
    """The resources of one check, such as its folder and its ports."""

    job: Job
    folder: Path
    """The files of this check; deleted at the end."""
    context: Context
    recorder: Recorder
    exits: ExitStack
    base: int
    """The port of the broker. The ports of the other roles follow it."""
    launcher: Launcher


def run_check(job: Job, folder: Path, make_hand: Callable[[Recorder], Hand] | None = None) -> Report:
    """Run a check and return the report.

    `make_hand` creates the object that operates the client under test; by default, a `TypingHand`.
    """
    began, meter = time.monotonic(), make_meter(enclosed=job.enclosed)
    report = Report(job.kind, job.seed, began=time.time())
    meter.start()
    recorder = Recorder(meter)
    trouble, in_force = "", list[str]()
    try:
        in_force = restrict_process() if job.enclosed else [_("the network of this machine")]
        server = job.server and built(job.server, job, folder / "built-server", meter)
        job = msgspec.structs.replace(job, program=built(job.program, job, folder / "built", meter), server=server)
        if job.kind != "build":
            with _room(job, folder, recorder) as room:
                _COURSES[job.kind](room, make_hand)
    except TooSlowError:
        recorder.drop_step()
        recorder.act("stuck", why=_("The machine was too busy."))
    except (*EXPLAINED, OSError, TooLargeError, CommandError, EnclosureError) as error:
        trouble = str(error)
    finally:
        meter.stop()
    limits, exchange = job.limits, recorder.exchange()
    in_force += [f"{limits.memory_mib} MiB", _("{count} processes", count=limits.processes), f"{limits.seconds:g} s"]
    return msgspec.structs.replace(
        report,
        verdicts=() if trouble else judge(RULES[job.kind], exchange, job.only),
        exchange=exchange,
        dialect=propose(exchange),
        trouble=trouble,
        in_force=tuple(in_force) if make_hand is None else (),
        seconds=round(time.monotonic() - began, 1),
        stalled=round(meter.seconds, 1),
    )


@contextmanager
def _room(job: Job, folder: Path, recorder: Recorder) -> Iterator[Room]:
    network = Network() if job.enclosed else None
    context = make_context()
    with ExitStack() as exits:
        exits.callback(end_context, context)
        yield Room(job, folder, context, recorder, exits, _base_port(), Launcher(job, folder, recorder, exits, network))


def _base_port() -> int:
    """Return a free base port: the default one if possible, because many programs hard-code it."""
    if all(is_free(LOOPBACK, ports.BASE_PORT + offset) for offset in DEFAULT_PORTS):
        return ports.BASE_PORT
    return free_base_port(LOOPBACK)


def _run(room: Room, worker: Worker) -> None:
    worker.start()
    room.exits.callback(worker.join)
    room.exits.callback(worker.stop)


def _placeholders(room: Room, number: int, offsets: Mapping[str, int]) -> dict[str, str]:
    """Return the values for the placeholders in a `check.toml`, such as `{port}`. Each copy of a program gets its own
    values."""
    addresses = {name: f"tcp://{LOOPBACK}:{room.base + offset}" for name, offset in offsets.items()}
    port = str(room.base + ports.FIRST_SERVER + number)
    own = {"name": f"servidor-{number}", "number": str(number), "port": port, "host": LOOPBACK}
    return {**world_of(room.job.seed).words(), **addresses, **own}


def _start(room: Room, recipe: Recipe, name: str, number: int, offsets: Mapping[str, int]) -> Program:
    return room.launcher.start(recipe, name, f"server-{number}{name[0]}", _placeholders(room, number, offsets))


# Clients.

_FOR_CLIENTS = {"broker": ports.BROKER, "proxy": ports.XPUB, "reference": ports.REFERENCE}


def _check_client(room: Room, make_hand: Callable[[Recorder], Hand] | None) -> None:
    stage = room.exits.enter_context(Stage(ClusterPart(servers=1), room.job.language, nowhere))
    info = stage.cluster.info()
    xpub = str(info["proxy"])
    host, _colon, port = xpub.rpartition(":")
    xsub = f"{host}:{int(port) - ports.XPUB + ports.XSUB}"
    _lead_client(room, RealCluster(str(info["broker"]), xsub), xpub, make_hand)


def _lead_client(room: Room, cluster: RealCluster, xpub: str, make_hand: Callable[[Recorder], Hand] | None) -> None:
    job, recorder, meddling = room.job, room.recorder, Meddling()
    front = f"tcp://{LOOPBACK}:{room.base + ports.BROKER}"
    _run(room, RequestTap(room.context, "broker", [front], cluster.broker, recorder, meddling))
    sub = f"tcp://{LOOPBACK}:{room.base + ports.XPUB}"
    _run(room, PublicationTap(room.context, [sub], xpub, recorder, meddling))
    if make_hand is None:
        program = _start(room, job.program, "client", 1, _FOR_CLIENTS)
        words = _placeholders(room, 1, _FOR_CLIENTS)
        hand: Hand = TypingHand(program, Typist(job.program.type, words), recorder)
    else:
        hand = make_hand(recorder)
    course = ClientCourse(room.context, cluster, recorder, meddling, hand, job.seed)
    room.exits.callback(course.close)
    take_steps("client", course.steps(), needed(job.kind, job.only), recorder)


# Servers.

_FOR_SERVERS = {
    "broker": ports.FOREIGN_BACKEND,
    "proxy": ports.XSUB,
    "proxy_sub": ports.XPUB,
    "reference": ports.REFERENCE,
}


def _shared(room: Room) -> Shared:
    return Shared(room.context, Catalogue(room.job.language))


def _serve_others(room: Room, words: Mapping[str, int]) -> str:
    """Run a reference and a proxy for the servers under test; return the address where the proxy publishes."""
    inner = "inproc://checked-reference"
    _run(room, ReferenceRole(_shared(room), [inner], room.folder / "reference-data"))
    at = [f"tcp://{LOOPBACK}:{room.base + offset}" for offset in (ports.REFERENCE_OTHER, ports.REFERENCE)]
    _run(room, RequestTap(room.context, "reference", at, inner, room.recorder, Meddling()))
    xsub, xpub = (f"tcp://{LOOPBACK}:{room.base + offset}" for offset in (words["proxy"], words["proxy_sub"]))
    _run(room, make_proxy(room.context, [xsub], [xpub], None))
    return xpub


def _check_server(room: Room, _make_hand: object) -> None:
    xpub = _serve_others(room, _FOR_SERVERS)
    _run(room, Ear(room.context, xpub, room.recorder))
    forwarder = PortForwarder(room.base + ports.FOREIGN_BACKEND)
    room.exits.callback(forwarder.close)

    def begin(number: int) -> Program:
        return _start(room, room.job.program, _("copy {number}", number=number), number, _FOR_SERVERS)

    course = ServerCourse(room.context, forwarder, room.recorder, begin, room.job.copies)
    room.exits.callback(course.close)
    take_steps("server", course.steps(), needed("server", room.job.only), room.recorder)


_BESIDE_CLIENTS = {**_FOR_SERVERS, "proxy_sub": ports.VIEWS["msgpack"]}
"""Ports for a server that is checked with a client."""


def _check_pair(room: Room, _make_hand: object) -> None:
    assert room.job.server is not None
    xpub = _serve_others(room, _BESIDE_CLIENTS)
    front = "inproc://checked-broker"
    backend = f"tcp://{LOOPBACK}:{room.base + ports.FOREIGN_BACKEND}"
    _run(room, BrokerRole(_shared(room), [front], [], foreign_backends=[backend]))
    _start(room, room.job.server, "server", 1, _BESIDE_CLIENTS)
    _lead_client(room, RealCluster(front, f"tcp://{LOOPBACK}:{room.base + ports.XSUB}"), xpub, None)


# References.


def _check_reference(room: Room, _make_hand: object) -> None:
    program = _start(room, room.job.program, "reference", 1, {})
    places = [room.base + offset for offset in (ports.REFERENCE, ports.REFERENCE_OTHER)]
    places.append(room.base + ports.FIRST_SERVER + 1)
    found: list[int] = []

    def listens(_seen: object) -> bool:
        found.extend(port for port in places if not is_free(LOOPBACK, port))
        return bool(found) or not program.is_alive

    if not room.recorder.wait(REFERENCE_SECONDS, listens) or not found:
        room.recorder.act(
            "stuck", why=_("The program does not listen on port {ports}.", ports=", ".join(map(str, places)))
        )
        return
    socket = connected_socket(room.context, zmq.DEALER, f"tcp://{LOOPBACK}:{found[0]}", patient=True)
    room.exits.callback(socket.close)
    line = Asker(socket, "server", "reference", room.recorder)
    course = ReferenceCourse(line, room.recorder)
    take_steps("reference", course.steps(), needed("reference", room.job.only), room.recorder)


_COURSES: dict[str, Callable[[Room, Callable[[Recorder], Hand] | None], None]] = {
    "client": _check_client,
    "server": _check_server,
    "reference": _check_reference,
    "pair": _check_pair,
}
