"""A whole cluster on one computer, with a data folder, a control endpoint, and supervised roles.

The roles are threads in the subclass `Cluster`, and processes in `ProcessCluster`.
"""

from __future__ import annotations

import contextlib
import math
import tempfile
import threading
import time
from abc import ABC, abstractmethod
from collections import ChainMap, Counter, deque
from collections.abc import Callable, Mapping
from functools import cached_property, partial
from pathlib import Path
from typing import Any, Protocol, cast

import msgspec

from coreto.core.broker.rate_limit import CLIENT_RATE
from coreto.core.settings import DEFAULTS, Settings
from coreto.faults.fault import Request
from coreto.faults.roles import Restart
from coreto.journal.entry_lookup import story_of
from coreto.journal.events import (
    AddressChanged,
    BrokerOpened,
    ClockRound,
    ClusterRefused,
    Event,
    FilesScarce,
    RoleEnded,
    RoleStarted,
    StreamTrouble,
)
from coreto.journal.recorder import Recorder
from coreto.journal.sink import Ring, Sink
from coreto.launcher import addresses as ports
from coreto.launcher.addresses import Addresses
from coreto.launcher.control import ControlWorker
from coreto.launcher.folder import DataFolder
from coreto.launcher.injector import ControlledRole, FaultInjector
from coreto.launcher.joined import JoinedServer, JoinedServers
from coreto.launcher.key_file import exposure
from coreto.launcher.nats import LogStream
from coreto.launcher.notices import awaiting, notice, replaced_by
from coreto.launcher.offline.upgrade import upgrade
from coreto.launcher.opening import Opening
from coreto.launcher.requests import (
    EVENTS_TOLD_MAX,
    Endpoints,
    Events,
    Info,
    InForce,
    Open,
    RefusalError,
    Room,
    ShowPage,
)
from coreto.launcher.spawn import STOP_SECONDS
from coreto.launcher.stream_troubles import StreamTroubles
from coreto.launcher.surroundings import Surroundings
from coreto.net.advertised_address import RoomAddress
from coreto.net.malloc_tuning import TRIM_SECONDS, give_memory_back
from coreto.net.open_file_limit import files_max
from coreto.net.own_address import EVERY_INTERFACE, LOOPBACK, is_address, own_addresses
from coreto.net.role_commands import Back, Gone, Moved, RecordMessages, write_order
from coreto.net.security import ClusterKey, OwnerSecret
from coreto.net.sockets import Context, end_context, make_context
from coreto.store.server import Birth
from coreto.texts import N_, ExplainedError, _
from coreto.wire.dialect import PLAIN, Dialect, Format, Publications

READY_SECONDS = 90.0
"""Maximum seconds until users can log in."""
AWAITED_SECONDS = 1.0
"""Seconds until a starting cluster names the voters on other machines that it waits for."""
HALT_CHECK_SECONDS = 0.2
"""Seconds between two checks for halted servers, while the cluster starts."""
RESTARTS_MAX = 5
"""Maximum restarts of a crashing role within `RESTARTS_SECONDS`. After one more crash, the role stays down."""
RESTARTS_SECONDS = 600.0
"""Seconds for which a restart counts."""


class PageOpener(Protocol):
    """Opens the page in the browser, or makes it available to phones if `share` is true. Returns the addresses of the
    page."""

    def __call__(self, *, share: bool) -> dict[str, Any]:
        """Open the page; raise `RefusalError` if that is impossible."""


def _refuse_page(**_asked: bool) -> dict[str, Any]:
    raise RefusalError("no_page")


TRANSLATED = "view-dialect"
"""The name of the view that uses the proxy's default port, if publications are in another dialect of the protocol."""


class StartError(ExplainedError):
    """Raised if a cluster does not start."""


def not_ready(name: str, seconds: float) -> str:
    """Return the error message for a role that took too long to start."""
    return _("{name} was not ready within {seconds} s: try again.", name=name, seconds=int(seconds))


class Plan(msgspec.Struct, frozen=True):
    """The startup configuration of a cluster."""

    addresses: Addresses
    servers: int
    data: Path | None
    """The data folder, or None if the data is deleted when the cluster stops."""
    language: str
    say: Callable[[str], None]
    """Shows a sentence to the user."""
    sink: Sink
    owner: OwnerSecret | None = None
    """The secret that servers on loopback share."""
    views: tuple[Format, ...] = ("text",)
    dialect_flags: tuple[str, ...] = ()
    """The command-line options that select the dialect, for roles that are processes."""
    with_foreign: bool = False
    """Whether external servers may also serve clients."""
    settings: Settings = DEFAULTS
    detailed: bool = False
    """Whether to record messages, in addition to all other events."""
    log: tuple[str, ...] = ()
    """Where a new cluster stores its log (see `LogStream.open`); empty if the servers store it on their own disks."""
    open_rate: float = CLIENT_RATE
    """The `client_rate` from the moment that the running cluster is opened to other machines."""
    seeds: tuple[str, ...] = ()
    """Addresses of the lab's servers, when this machine takes over."""


class Restarts:
    """Limits the restarts of crashed roles."""

    def __init__(self) -> None:
        self._moments: dict[str, deque[float]] = {}

    def admit(self, name: str, now: float) -> bool:
        """Return whether to restart a role that crashed at the monotonic time `now`. If so, count the restart."""
        moments = self._moments.setdefault(name, deque())
        while moments and now - moments[0] >= RESTARTS_SECONDS:
            moments.popleft()
        if len(moments) >= RESTARTS_MAX:
            return False
        moments.append(now)
        return True


class BaseCluster(ABC):
    """Starts, supervises and stops the roles."""

    def __init__(self, plan: Plan, roles: Mapping[str, ControlledRole]) -> None:
        """`roles`: a dict from name to role. The subclass adds each role that it starts."""
        self._plan = plan
        self._controlled = roles
        self._joined: dict[str, JoinedServer] = {}
        """The joined servers, by name."""
        self.ring = Ring()
        """The latest events."""
        self._recorder = Recorder("cluster", self._sink)
        self._temporary = tempfile.TemporaryDirectory(prefix="coreto-") if plan.data is None else None
        self.folder = DataFolder(plan.data or Path(self._temporary.name if self._temporary else ""))
        self._stream = LogStream(self.folder.stream, plan.addresses, self._marked, plan.say)
        self._troubles = StreamTroubles()
        self._refused = ("", "")
        """Name and cluster of the last server that was refused."""
        every_role = ChainMap[str, Any](cast(dict[str, Any], roles), self._joined, self._stream.servers)
        self._injector = FaultInjector(
            every_role, self._server_names, self._start_again, self._wipe, self._role_gone, self._recorder.note
        )
        self._context = make_context()
        self._restarts = Restarts()
        self._said_down: set[str] = set()
        self._surroundings = self._find_surroundings()
        self._control = ControlWorker(
            self._context, self.folder.control, self._handle, self._role_changed, self._on_tick
        )
        self._control.on_files_scarce = partial(self._files_scarce, "control")
        self._opened = threading.Event()
        self._opening: Opening | None = None
        self._elsewhere: list[str] = []
        """The voters that were not in this folder at the start."""
        self._journal: JoinedServers | None = None
        self.on_page: PageOpener = _refuse_page
        """Opens the page of this cluster."""
        self.page_address = ""
        """The address of the page, with the owner's key; empty if there is none."""
        self._births: list[Birth] = []
        self._stopping = False
        self._is_short_of_files = False
        self._next_trim = time.monotonic() + TRIM_SECONDS
        self._all_started = False
        self._is_supervising = False
        """Whether the start is complete. Until then, `start` reports errors of roles."""

    # Starting and stopping.

    def take_folder(self) -> bool:
        """Lock the data folder; return False if a running cluster uses it."""
        return self.folder.take()

    def start(self, *, waits_for_lab: bool = True) -> None:
        """Start every role, and wait until users can log in. Without `waits_for_lab`, do not wait for voters on other
        machines."""
        self._births = self._find_births()
        self._face_network()
        if self._plan.log or self.folder.stream.exists():
            read = list(self.folder.bookmarks().values()) if self.folder.has_run() else []
            self._stream.open_for(self._cluster, self._plan.log, read)
        self._control.start()
        self._start_journal()
        self._prepare_roles()
        self._start_roles()
        self._start_calling()
        self._all_started = True
        self._wait_opened(waits_for_lab=waits_for_lab)
        self._is_supervising = True
        self._control.announce()

    def _start_journal(self) -> None:
        if self._plan.addresses.transport != "inproc" and not self.successor:
            places = [self._plan.addresses.tcp(ports.JOURNAL)]
            self._journal = JoinedServers(self._context, places, self.key, self._plan.owner, self._controlled, self)
            self._journal.start()

    def _stop_journal(self) -> None:
        journal, self._journal = self._journal, None
        if journal is not None:
            journal.stop()
            journal.join()

    def _wait_opened(self, *, waits_for_lab: bool) -> None:
        """Wait until the broker accepts writes. Raise `StartError` if that takes too long, or if most servers halt."""
        deadline = time.monotonic() + READY_SECONDS
        if self._elsewhere and not self._opened.wait(AWAITED_SECONDS):
            if self._awaited:
                self._plan.say(awaiting(self._awaited))
            if not waits_for_lab:
                return
        while not self._opened.wait(HALT_CHECK_SECONDS):
            halted = [birth.name for birth in self._births if self._why_not_restarted(birth.name)]
            for name in halted:
                self._leave_down(name)
            if 2 * len(halted) > len(self._births):
                sentence = N_("The cluster cannot start: {count} of {total} servers have stopped, as explained above.")
                raise StartError(_(sentence, count=len(halted), total=len(self._births)))
            if time.monotonic() >= deadline and (troubles := self._troubles.in_force()):
                raise StartError(notice(troubles[0]))
            if time.monotonic() >= deadline and self._awaited:
                raise StartError(awaiting(self._awaited))
            if time.monotonic() >= deadline:
                raise StartError(
                    _(
                        "No coordinator was elected in {seconds} s: start Coreto again, and if that does not help, run "
                        "`coreto doctor`.",
                        seconds=int(READY_SECONDS),
                    )
                )

    def stop(self) -> None:
        """Stop every role and release the data folder."""
        self._stopping = True
        self._control.stop()  # first, so that it restarts no role
        self._control.join()
        if self._opening is not None:
            self._opening.stop_calling()
        self._stop_journal()
        have_ended = self._stop_roles()
        self._stream.close()
        self._control.join()  # it may have waited for a role that is stopped now
        if self._opening is not None:
            self._opening.close()
        end_context(self._context)
        if not have_ended:
            return  # a role still writes to the folder, so keep the lock until this process exits
        self.folder.release()
        if self._temporary is not None:
            self._temporary.cleanup()

    # Other machines.

    @property
    def key(self) -> ClusterKey | None:
        """The key of the cluster, or None if other computers cannot reach us."""
        return self._opening.key if self._opening else None

    @property
    def successor(self) -> str:
        """The address of the machine that has replaced this one, or an empty string."""
        arrangement = self._opening.arrangement if self._opening else None
        return arrangement.first.host if arrangement and arrangement.is_replaced else ""

    @property
    def _awaited(self) -> tuple[str, ...]:
        if self._opened.is_set() or self._plan.seeds:
            return ()
        return tuple(name for name in self._elsewhere if name not in self._joined)

    @cached_property
    def _room_address(self) -> RoomAddress:
        """Made at the first invitation: a cluster that stays on one computer never lists its addresses."""
        return self._plan.addresses.room_address()

    def room(self) -> Room:
        places = self._plan.addresses
        host = places.far_host if places.is_open else self._room_address.current()
        return Room(places.is_open, host, places.base_port, self._awaited)

    def _face_network(self) -> None:
        """If the plan lets other machines in, prepare for them. Call this while no role runs."""
        if self._plan.addresses.is_open:
            self._plan = self._plan_with(preferred=self._plan.addresses.far_host)
            self._opening = Opening(self._context, self.folder.path, self._cluster)
            self._opening.describe(self._plan.addresses, self._plan.settings.client_rate)
            if warning := exposure(self.folder.path):
                self._plan.say(warning)
        if self.successor:
            self._plan.say(replaced_by(self.successor))
            self._opened.set()

    def _start_calling(self) -> None:
        if self._opening is not None:
            self._opening.start_calling(self._server_names, [*self._near_servers().values(), *self._plan.seeds])
        for birth in self._births:
            self._tell_arrangement(birth.name)

    def _tell_arrangement(self, name: str) -> None:
        if self._opening is not None and name in self._joined:
            self._joined[name].tell(write_order(self._opening.arrangement.first))
        elif self._opening is not None and name in self._server_names():
            self._controlled[name].tell(write_order(self._opening.order()))

    def _plan_with(self, **addresses: str) -> Plan:
        return msgspec.structs.replace(self._plan, addresses=msgspec.structs.replace(self._plan.addresses, **addresses))

    def _open(self, request: Open) -> None:
        if request.host and request.host != self.room().host:
            if request.host not in (hosts := own_addresses()):
                raise RefusalError("not_own_address", host=request.host, hosts=", ".join(hosts))
            self._room_address.choose(request.host)
            self._move_to(self._plan.addresses.preferred, request.host)
        if not request.terminals or self._plan.addresses.is_open:
            return
        if self._plan.addresses.transport == "inproc" or self._plan.with_foreign:
            raise RefusalError(
                "cannot_open", flag="--foreign-servers" if self._plan.with_foreign else "--transport inproc"
            )
        if self._joined:
            raise RefusalError("joined_without_key", names=", ".join(self._joined))
        if not (host := self._room_address.current()):
            raise RefusalError("no_network")
        settings = msgspec.structs.replace(self._plan.settings, client_rate=self._plan.open_rate, votes_by_hand=True)
        self._rearrange(msgspec.structs.replace(self._plan_with(host="0.0.0.0", preferred=host), settings=settings))

    def _move_to(self, former: str, host: str) -> None:
        """Let other machines reach the cluster at another address of this one."""
        if self._plan.addresses.is_open and self._plan.addresses.host not in EVERY_INTERFACE:
            self._rearrange(self._plan_with(host=host, advertise=""))
            return
        self._plan = self._plan_with(preferred=host, advertise="")
        if self._opening is not None:
            self._surroundings = self._find_surroundings()
            self._prepare_roles()
            self._opening.describe(self._plan.addresses, self._plan.settings.client_rate)
            for birth in self._births:
                self._controlled[birth.name].tell(write_order(Moved(former, host)))
            for name in self._server_names():
                self._tell_arrangement(name)

    def _rearrange(self, plan: Plan) -> None:
        """Restart the running roles with another plan, because a socket cannot change its address or its key. If that
        fails, go back to the former plan and raise `RefusalError`."""
        former, running = self._plan, [name for name, role in self._controlled.items() if role.is_alive()]
        try:
            self._restart_with(plan, running)
        except ExplainedError as error:
            with contextlib.suppress(ExplainedError):  # the former address may be gone
                self._restart_with(former, running)
            raise RefusalError("not_opened", reason=str(error)) from None

    def _restart_with(self, plan: Plan, names: list[str]) -> None:
        if self._opening is not None:
            self._opening.close()
        self._stop_journal()
        self._stop_roles()
        self._joined.clear()
        self._plan, self._opening = plan, None
        self._face_network()
        self._surroundings = self._find_surroundings()
        self._start_journal()
        self._prepare_roles()
        ranks = {birth.name: birth.rank for birth in self._births}
        for name in sorted(names, key=lambda name: -ranks.get(name, math.inf)):  # so that the highest rank wins again
            if name in self._controlled:
                self._start_again(name)
        self._start_calling()

    # Information about the cluster.

    @property
    def _cluster(self) -> str:
        """The id of the cluster. `coreto recover` may have moved a single server of the folder to another one."""
        return Counter(birth.cluster for birth in self._births).most_common(1)[0][0]

    @property
    def broker(self) -> str:
        return self._plan.addresses.for_clients("broker", ports.BROKER)

    @property
    def proxy(self) -> str:
        """The proxy's address for subscribers on this computer."""
        return self._plan.addresses.for_clients("xpub", self.xpub)

    @property
    def reference(self) -> str:
        """The reference's address for clients on this computer."""
        return self._plan.addresses.for_clients("reference", ports.REFERENCE)

    def _near_servers(self) -> dict[str, str]:
        address = self._plan.addresses.for_clients
        return {birth.name: address(f"peer/{birth.name}", ports.FIRST_SERVER + birth.rank) for birth in self._births}

    def endpoints(self) -> Endpoints:
        """Return the addresses for clients on this computer."""
        return Endpoints(self.broker, self.proxy, self.reference, self._near_servers())

    @property
    def addresses(self) -> Addresses:
        return self._plan.addresses

    @property
    def context(self) -> Context:
        return self._context

    def record_messages(self) -> None:
        """From now on, let the roles record their messages too. May be called from any thread."""
        if not self._plan.detailed:
            self._plan = msgspec.structs.replace(self._plan, detailed=True)
            for role in (*self._controlled.values(), *self._joined.values()):
                role.tell(write_order(RecordMessages()))

    def info(self) -> dict[str, Any]:
        far = self._plan.addresses.far
        servers = [
            {"name": birth.name, "rank": birth.rank, "address": self._far_server(birth)} for birth in self._births
        ]
        return {
            "ready": self._opened.is_set(),
            "broker": far("broker", ports.BROKER),
            "proxy": far("xpub", self.xpub),
            "reference": far("reference", ports.REFERENCE),
            "servers": servers,
            "data": str(self.folder.path),
            **({"near": msgspec.to_builtins(self.endpoints())} if self._opening else {}),
            **({"page": self.page_address} if self.page_address else {}),
        }

    # Roles.

    @property
    def xpub(self) -> int:
        """The proxy's port for subscribers, as an offset from the base port."""
        return ports.VIEWS["msgpack"] if TRANSLATED in self.views() else ports.XPUB

    def views(self) -> dict[str, tuple[Dialect, int]]:
        """Return a dict from the name of each view to its dialect and port. A view sends the publications in another
        dialect, on its own port."""
        made = {f"view-{f}": (Dialect(publications=Publications(f)), ports.VIEWS[f]) for f in self._plan.views}
        dialect = self._plan.settings.dialect or PLAIN
        if dialect.publications != PLAIN.publications:
            made[TRANSLATED] = dialect, ports.XPUB
        return made

    def _find_births(self) -> list[Birth]:
        births = self.folder.births(self._plan.say)
        if not births:
            return self.folder.genesis(self._plan.servers)
        if self._plan.log and not self.folder.stream.exists() and self.folder.has_run():
            raise StartError(
                _(
                    "The servers in {folder} keep the log on their own disks: leave out --log, move the log with "
                    "`coreto move-log`, or choose another folder with --data.",
                    folder=self.folder.path,
                )
            )
        upgrade(self.folder.path, self._plan.say)
        complete = self.folder.complete(births, self._plan.servers)
        self._elsewhere = [voter.name for voter in self.folder.voters_elsewhere(complete)]
        if len(complete) > self._plan.servers:
            self._plan.say(
                _(
                    "This folder has a cluster of {count} servers: starting all of them, not {asked}.",
                    count=len(complete),
                    asked=self._plan.servers,
                )
            )
        for birth in complete:
            if birth not in births:
                self._plan.say(
                    _("{name} has no data here: it is copying everything from the other servers.", name=birth.name)
                )
        return complete

    def _role_address(self, name: str, port: int) -> str:
        """Return where this machine's servers reach the broker, the proxy or the reference."""
        places = self._plan.addresses
        return places.tcp(port, self.successor) if self.successor else places.near(name, port)

    @property
    def _is_teachers(self) -> bool:
        """Whether this machine's servers recognise its user as the teacher."""
        return self._opening is None or self._opening.arrangement.is_teachers

    def _peers(self) -> dict[str, str]:
        """Return where this machine's servers reach each other; nothing if they must ask the reference."""
        if self.successor or (self._opening and self._opening.arrangement.has_joined):
            return {}
        near = self._plan.addresses.near
        return {birth.name: near(f"peer/{birth.name}", ports.FIRST_SERVER + birth.rank) for birth in self._births}

    @abstractmethod
    def _prepare_roles(self) -> None:
        """Decide from the plan how `_begin` starts each role, and forget the roles that it does not have."""

    @abstractmethod
    def _start_roles(self) -> None:
        """Start every role and wait until all are ready; raise the error of a role that fails."""

    @abstractmethod
    def _stop_roles(self) -> bool:
        """Stop every role; return whether all have stopped."""

    @abstractmethod
    def _begin(self, name: str) -> None:
        """Start a role without waiting until it is ready."""

    @abstractmethod
    def _wait_ready(self, name: str) -> None:
        """Wait until a role is ready; raise its error if it fails."""

    @abstractmethod
    def _has_ended(self, name: str) -> bool:
        """Whether a role has crashed, halted or been killed."""

    @abstractmethod
    def _why_not_restarted(self, name: str) -> str:
        """Return why restarting a role would not help, or an empty string if it may help."""

    @abstractmethod
    def _how_ended(self, name: str) -> str:
        """Return why a role stopped: an error, a signal or an exit status."""

    def _tell_others(self, name: str, order: Request) -> None:
        """Send a command about the role `name` to all other roles."""
        for other, role in self._controlled.items():
            if other != name:
                role.tell(write_order(order))

    def _find_surroundings(self) -> Surroundings:
        places = self._plan.addresses
        is_everywhere = places.host in EVERY_INTERFACE
        # A name or an address that the user has given to others is not checked.
        is_watched = places.is_open and not places.advertise and (is_everywhere or is_address(places.host))
        host, address = (places.far_host, self._room_address) if is_watched else (LOOPBACK, None)
        return Surroundings("cluster", self.folder.path, host, follows=True, address=address)

    def _on_tick(self, now: float) -> None:
        if now >= self._next_trim:
            self._next_trim = now + TRIM_SECONDS
            give_memory_back()
        try:
            self._follow_changes(now)
        except RefusalError as refusal:
            self._plan.say(str(refusal.fields["reason"]))

    def _follow_changes(self, now: float) -> None:
        if not self._all_started:
            return
        for event in self._surroundings.look(now):
            self._recorder.note(event)
            if isinstance(event, AddressChanged) and event.host not in ("", event.former):
                self._move_to(event.former, event.host)
        if self._opening is not None and self._opening.accept_successor():
            self._rearrange(self._plan)

    def _handle(self, request: Request) -> dict[str, Any]:
        match request:
            case Info():
                return self.info()
            case Events():
                return {"events": msgspec.to_builtins(self._events(request))}
            case InForce():
                warnings = (*self._troubles.in_force(), *self._surroundings.warnings.values())
                return {**self._injector.handle(request), "warnings": msgspec.to_builtins(warnings)}
            case Open():
                self._open(request)
                return dict(msgspec.to_builtins(self.room()))
            case ShowPage(share=share):
                return self.on_page(share=share)
            case Restart(name=name, blank_disk=True) if name in self._joined:
                raise RefusalError("disk_elsewhere", name=name)
            case _:
                return self._injector.handle(request)

    def _events(self, request: Events) -> list[Event]:
        events = self.ring.events() if request.traffic or request.index else self.ring.state_events()
        events = [event for event in events if request.since <= event.time <= request.until]
        if request.index:
            events = story_of(events, request.index)
        return events[-max(1, min(request.count, EVENTS_TOLD_MAX)) :]

    # Servers that joined from elsewhere (see `launcher.joined`).

    def hear(self, event: Event) -> None:
        self._sink(event)

    def _marked(self, name: str, number: int) -> None:
        self._injector.marked(name, number)

    def marked(self, name: str, number: int) -> None:
        self._injector.marked(name, number)

    def changed(self, name: str) -> None:
        self._control.report_change(name)

    def answer(self, question: Events | InForce) -> dict[str, Any]:
        """Answer a request for the journal or the active faults."""
        # The sender is not authenticated, so the reply must not contain anything private.
        return self._injector.handle(question) if isinstance(question, InForce) else self._handle(question)

    def _joined_changed(self, name: str) -> None:
        server = self._journal.find(name) if self._journal else None
        if server is None or not server.is_alive():
            self._troubles.forget(name)
        if server is None:
            self._joined.pop(name, None)
            if self._opening is not None:
                self._opening.call_soon()
        elif server.is_alive():
            self._joined[name] = server
            self._tell_arrangement(name)
            self._injector.greet(name)
            if self._plan.detailed:
                server.tell(write_order(RecordMessages()))
        elif name in self._joined and self._injector.judge_end(name) in ("killed", "cut"):
            self._recorder.note(RoleEnded(role="cluster", name=name, reason="killed"))

    # Supervision.

    def _role_changed(self, name: str) -> None:
        if name in self._controlled:
            self._role_ended(name)
        else:
            self._joined_changed(name)

    def _role_ended(self, name: str) -> None:
        """Restart a role that has crashed, but not one that was killed on purpose or that halted itself (replication.md
        D8)."""
        if self._stopping or not self._is_supervising or not self._has_ended(name):
            return
        verdict = self._injector.judge_end(name)
        self._role_gone(name)
        self._note_end(name, verdict)
        if verdict == "cut":  # other kills are reported in the reply to the request
            self._plan.say(_("{name} was killed.", name=name))
        elif verdict == "crashed" and self._why_not_restarted(name):
            self._leave_down(name)
        elif verdict == "crashed" and self._may_restart(name, self._how_ended(name)):
            # If the role fails before it is ready, that is reported separately.
            with contextlib.suppress(Exception):
                self._start_again(name)

    def _note_end(self, name: str, verdict: str) -> None:
        stays = verdict == "given up" or (verdict == "crashed" and self._why_not_restarted(name))
        reason = "stays_down" if stays else "killed" if verdict == "cut" else verdict
        # The reason of a halt is in the role's own event.
        detail = "" if reason == "killed" or self._why_not_restarted(name) else self._how_ended(name)
        self._recorder.note(RoleEnded(role="cluster", name=name, reason=reason, detail=detail))

    def _leave_down(self, name: str) -> None:
        """Report why a role stays down, but only once."""
        if name not in self._said_down:
            self._said_down.add(name)
            self._plan.say(self._why_not_restarted(name))

    def _start_again(self, name: str) -> None:
        self._said_down.discard(name)
        apart = self._joined.get(name) or self._stream.servers.get(name)
        apart.start() if apart else self._begin(name)
        self._injector.greet(name)
        if apart is None:
            self._wait_ready(name)
        elif not apart.wait_ready():
            raise StartError(not_ready(name, STOP_SECONDS))
        self._recorder.note(RoleStarted(role="cluster", name=name))
        self._tell_others(name, Back(name))
        self._tell_arrangement(name)

    def _files_scarce(self, name: str) -> None:
        """Report that connections are refused because the process has too many open files. Report this only once."""
        if not self._is_short_of_files:
            self._is_short_of_files = True
            self._recorder.note(FilesScarce(role="cluster", name=name, most=files_max()))

    def _role_gone(self, name: str) -> None:
        self._troubles.forget(name)
        self._tell_others(name, Gone(name))

    def _wipe(self, name: str) -> None:
        """Delete the data of a server. The server then rejoins as a new replica with the same name (replication.md
        M5)."""
        old = next(birth for birth in self._births if birth.name == name)
        self.folder.wipe_role(self.folder.server(name))
        self.folder.give_birth(name, old.rank, old)

    def _server_names(self) -> list[str]:
        return [*(birth.name for birth in self._births), *self._joined]

    def _far_server(self, birth: Birth) -> str:
        return self._plan.addresses.far(f"peer/{birth.name}", ports.FIRST_SERVER + birth.rank)

    def _may_restart(self, name: str, reason: str) -> bool:
        if not self._restarts.admit(name, time.monotonic()):
            self._plan.say(
                _(
                    "{name} crashed again ({reason}) and stays down: type /restart {name} to start it.",
                    name=name,
                    reason=reason,
                )
            )
            return False
        self._plan.say(_("{name} crashed ({reason}) and is being restarted.", name=name, reason=reason))
        return True

    def _sink(self, event: Event) -> None:
        if isinstance(event, BrokerOpened):
            self._opened.set()
        elif isinstance(event, ClockRound) and event.agreed:
            corrected = [clock.name for clock in event.clocks if clock.adjustment is not None]
            self._injector.compared(corrected, time.monotonic() - self._plan.settings.sync_deadline)
        is_news = not isinstance(event, StreamTrouble) or self._troubles.note(event)
        if isinstance(event, ClusterRefused) and event.role != "server":  # the broker and the reference may both say it
            is_news, self._refused = self._refused != (event.sender, event.other), (event.sender, event.other)
        if is_news and (sentence := notice(event)):
            self._plan.say(sentence)
        self.ring.record(event)
        self._plan.sink(event)
