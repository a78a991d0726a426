"""A whole cluster on one computer: its data folder, its control endpoint, and the components that run its roles.

`Cluster` only wires these components together (docs/design/architecture.md §5). There is one way to reconfigure a
running cluster: a component returns a new `ClusterDescription`, as `OwnNetwork` does after an IP address change.
`_switch_to` passes it to the supervisor, which reconciles the roles with it.

After startup, only the *control thread* (`ControlWorker`) changes the cluster. It answers control requests, runs jobs
submitted by other threads, and calls `_on_tick` at least once a second.
"""

import contextlib
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

import msgspec
from msgspec.structs import replace

from coreto.client.client import Client
from coreto.faults.fault import ControlRequest
from coreto.faults.roles import Restart
from coreto.journal.file import fan_out
from coreto.journal.sink import EventRing, Sink, nowhere
from coreto.launcher.admin.bot_pool import BotPool
from coreto.launcher.admin.control import ControlWorker
from coreto.launcher.admin.requests import (
    Bots,
    Endpoints,
    Events,
    Info,
    InForce,
    NetworkAccess,
    OpenToNetwork,
    RequestRefusedError,
    ShowPage,
)
from coreto.launcher.config import addresses as ports
from coreto.launcher.config.cluster_roles import endpoints, peer_port
from coreto.launcher.config.description import ClusterDescription
from coreto.launcher.data.folder import DataFolder
from coreto.launcher.data.own_servers import prepare_servers
from coreto.launcher.lab.other_machines import OtherMachines
from coreto.launcher.lab.own_network import OwnNetwork
from coreto.launcher.lab.resting_servers import RestingServers
from coreto.launcher.monitoring.cluster_events import ClusterEvents
from coreto.launcher.monitoring.notices import awaited_voters_notice
from coreto.launcher.supervision.readiness import AWAITED_SECONDS, wait_until_ready
from coreto.launcher.supervision.runner import RoleReports, Runner, StartError
from coreto.launcher.supervision.supervisor import Supervisor
from coreto.launcher.supervision.thread_runner import ThreadRunner
from coreto.net import cancellation
from coreto.net.cancellation import CancelToken, run_cancellable, wait_for_event
from coreto.net.crash_log import explain
from coreto.net.malloc_tuning import TRIM_SECONDS, give_memory_back
from coreto.net.sockets import AddressError, end_context, make_context
from coreto.net.threads import ThreadError, escalate
from coreto.store.temporary_folders import temporary_folder
from coreto.texts import ExplainedError, _

if TYPE_CHECKING:
    from coreto.launcher.jetstream.nats import LogStream
    from coreto.launcher.jetstream.nats_server import NatsServer

__all__ = ["Cluster", "ClusterOutputs", "StartError"]


class ClusterPage(Protocol):
    """The web interface. This is a protocol because the `web` package is in a higher layer."""

    address: str
    """The owner's URL, including the access key; empty until the web server has started."""

    def offer(self, *, share: bool, lesson: str = "") -> dict[str, Any]:
        """Open the web interface in the browser or, with `share`, make it available to phones. Return its URLs, or
        raise `RequestRefusedError`."""


class ClusterOutputs(NamedTuple):
    """Where a cluster sends its notices, its events and its failures."""

    notify: Callable[[str], None]
    """Shows a message to the user."""
    sink: Sink = nowhere
    page: ClusterPage | None = None
    watch: Callable[[Sink, EventRing, Path], Sink] = lambda sink, ring, folder: sink
    """Wraps `sink`, given the recent events and the data folder. `coreto up` uses this to check the protocol's
    invariants on each event, and to save the recent events if one is violated."""
    on_failure: Callable[[ThreadError], object] = escalate
    """Called from a thread that has crashed and can't be restarted. Another thread must then stop the cluster."""


class Cluster:
    """Call `take_folder`, `start` and `stop`, in this order. Call `stop` even if one of the others has failed."""

    def __init__(self, description: ClusterDescription, outputs: ClusterOutputs) -> None:
        self._temporary_folder: tempfile.TemporaryDirectory[str] | None = None
        if description.data is None:
            self._temporary_folder = temporary_folder("cluster")
            self.folder = DataFolder(Path(self._temporary_folder.name))
        else:
            self.folder = DataFolder(description.data)
        self.context = make_context()
        ring = EventRing()
        self._page = outputs.page
        # A local server *rests* (isn't run) once its vote has moved to another machine.
        self._resting_servers = RestingServers(self.context)
        sink = fan_out(outputs.watch(outputs.sink, ring, self.folder.path), self._resting_servers.on_event)
        self._events = ClusterEvents(ring, sink, outputs.notify)
        self.latest_events = self._events.latest
        self._control = ControlWorker(
            self.context,
            self.folder.control,
            self._handle_request,
            self._on_tick,
            partial(self._events.files_scarce, "control"),
            outputs.notify,
        )
        self._control.on_failure = outputs.on_failure
        self._notify = outputs.notify
        self._stream: LogStream | None = None
        self._nats_servers: dict[str, NatsServer] = {}
        self._stop_token = CancelToken(_stopped_error)
        """Cancelled by `stop`, to unblock the control thread if it is waiting for a role."""
        self._supervisor = Supervisor(
            replace(description, data=self.folder.path),
            partial(self._make_runner, has_processes=description.processes),
            self._events,
            self._nats_servers,
            self._control.submit,
        )
        self._other_machines = OtherMachines(
            self.context, self._supervisor, self._events, self._control.submit, outputs.on_failure
        )
        self._network = OwnNetwork(description.addresses, self.folder.path, self._events.note)
        self.bots = BotPool(lambda: Client(self.broker, context=self.context), outputs.notify, outputs.on_failure)
        self._voters_elsewhere: tuple[str, ...] = ()
        """The voters that weren't in this folder at startup."""
        self._next_trim_at = time.monotonic() + TRIM_SECONDS
        """When unused memory is next returned to the system."""

    def _make_runner(self, reports: RoleReports, *, has_processes: bool) -> Runner:
        if not has_processes:
            return ThreadRunner(self.context, reports, (self._stop_token,))
        from coreto.launcher.supervision.process_runner import ProcessRunner

        return ProcessRunner(reports, tokens=(self._stop_token,))

    # Starting, changing and stopping.

    def take_folder(self) -> bool:
        """Lock the data folder; return False if a running cluster is using it."""
        has_lock = self.folder.take()
        if has_lock:
            # Write this machine's name beside the lock, for other machines that share the folder.
            self.folder.sign()
        return has_lock

    def start(self, *tokens: CancelToken, waits_for_lab: bool = True) -> None:
        """Start every role, and wait until users can log in. If `waits_for_lab` is false, don't wait for remote voters.
        `tokens` cancel only the waits; earlier steps, such as a file upgrade, always run to completion."""
        description = self._read_folder(self.description)
        description = self._resting_servers.read(description)
        description = self._other_machines.prepare(description)
        cancellation.check(*tokens)
        run_cancellable(partial(self._supervisor.start, description), *tokens)
        self._after_roles_changed(description)
        self._control.start()  # from here on, only that thread changes anything
        run_cancellable(partial(self._wait_until_ready, waits_for_lab=waits_for_lab), *tokens)
        # Write the file that tells other programs where the control endpoint is.
        self._control.announce()

    def _wait_until_ready(self, *, waits_for_lab: bool) -> None:
        """Wait until users can log in. If remote voters are still missing after `AWAITED_SECONDS`, show their names,
        and keep waiting only if `waits_for_lab` is true."""
        is_awaiting = False
        if self._voters_elsewhere:
            is_awaiting = not wait_for_event(self._events.ready, AWAITED_SECONDS)
        if is_awaiting and self._awaited_voters():
            self._events.notify(awaited_voters_notice(self._awaited_voters()))
        if waits_for_lab or not is_awaiting:
            wait_until_ready(self._events, self._supervisor, self._awaited_voters)

    def change(self, transform: Callable[[ClusterDescription], ClusterDescription]) -> None:
        """Ask the control thread to replace the description with `transform(description)`, and return without waiting.
        May be called from any thread."""
        self._control.submit(lambda: self._switch_or_notify(transform(self.description)))

    def record_messages(self) -> None:
        """Make the roles record their messages from now on."""
        self.change(lambda description: replace(description, detailed=True))

    def record_heartbeats(self) -> None:
        """Make the roles record their heartbeats for a while. May be called often, and from any thread."""
        if not self._supervisor.records_heartbeats:
            self._control.submit(self._supervisor.record_heartbeats)

    def stop(self) -> None:
        """Stop every role and release the data folder."""
        self._stop_token.cancel()
        self._control.stop()  # first, so that it doesn't restart any role
        self._control.join()
        self.bots.close()
        self._other_machines.stop()
        all_roles_stopped = self._supervisor.stop()
        self._events.flush()
        if self._stream is not None:
            self._stream.close()
        self._control.join()  # it may have been waiting for a role that has just stopped
        self._other_machines.close()
        end_context(self.context)
        if not all_roles_stopped:
            return  # a role is still writing to the folder, so keep the lock until this process exits
        self.folder.release()
        if self._temporary_folder is not None:
            self._temporary_folder.cleanup()

    def _read_folder(self, description: ClusterDescription) -> ClusterDescription:
        """Prepare the servers in the data folder, and open its NATS stream if it has one. Return the description
        updated with the servers and the stream."""
        identities, self._voters_elsewhere = prepare_servers(self.folder, description, self._events.notify)
        description = replace(description, identities=identities)
        if description.addresses.is_open:
            # Choose the advertised address now, so that it stays the same as long as this computer has it.
            addresses = replace(description.addresses, preferred=description.addresses.advertised_host)
            description = replace(description, addresses=addresses)
        # `log` has the value of `--log`, which asks for a stream. A folder that has one keeps it without the flag.
        has_stream = description.log or self.folder.stream.exists()
        return replace(description, stream=self._open_stream(description) if has_stream else ())

    def _open_stream(self, description: ClusterDescription) -> tuple[str, ...]:
        """Return the addresses of the NATS servers."""
        from coreto.launcher.jetstream.nats import LogStream

        self._stream = LogStream(self.folder.stream, description.addresses, self._supervisor.on_mark, self._notify)
        # A bookmark says how far one of the folder's servers has read the stream.
        bookmarks = list(self.folder.bookmarks().values()) if self.folder.has_run() else []
        self._stream.open_for(description.cluster_id, description.log, bookmarks, takes_over=bool(description.seeds))
        self._nats_servers.update(self._stream.servers)
        return self._stream.urls

    def _switch_to(self, new_description: ClusterDescription) -> None:
        """Apply a new description. If that fails, roll back to the previous one and raise `RequestRefusedError`."""
        former_description = self.description
        if new_description == former_description:
            return
        if new_description.successor:  # another machine has taken over, so the bots have no local broker
            self.bots.resize(0, ())
        try:
            self._apply(new_description)
        except Exception as error:  # any error: the roles must not be left half reconfigured
            if isinstance(error, AddressError):
                error.flag = "--base-port"  # `coreto up` has no flag for a single role's address
            with contextlib.suppress(ExplainedError):  # the previous address may be gone
                self._apply(former_description)
            raise RequestRefusedError("not_opened", reason=str(explain(error))) from None

    def _switch_or_notify(self, new_description: ClusterDescription) -> None:
        try:
            self._switch_to(new_description)
        except RequestRefusedError as refusal:
            self._events.notify(str(refusal.fields["reason"]))

    def _apply(self, new_description: ClusterDescription) -> None:
        cancellation.check(self._stop_token)
        description = self._other_machines.prepare(new_description)
        self._supervisor.apply(description)
        # `publish` updates the supervisor's `snapshot`, which other threads read.
        self._supervisor.publish()
        self._after_roles_changed(description)

    def _after_roles_changed(self, description: ClusterDescription) -> None:
        self._other_machines.follow(description)
        self._network.follow(description.addresses)

    # The cluster's current state. Safe to read from any thread.

    @property
    def description(self) -> ClusterDescription:
        return self._supervisor.description

    @property
    def broker(self) -> str:
        """The broker's address for local clients. The `proxy` and `reference` properties also return local
        addresses."""
        return self.endpoints().broker

    @property
    def proxy(self) -> str:
        return self.endpoints().proxy

    @property
    def reference(self) -> str:
        return self.endpoints().reference

    @property
    def control_port(self) -> int:
        return self._control.port

    def endpoints(self) -> Endpoints:
        return endpoints(self.description)

    def room(self) -> NetworkAccess:
        """Return the details that other machines need to connect to this cluster."""
        addresses = self.description.addresses
        return NetworkAccess(
            addresses.is_open,
            self._network.host,
            addresses.base_port,
            self._awaited_voters(),
            self.description.successor_roles,
        )

    def info(self) -> dict[str, Any]:
        """Return the cluster's public addresses, and the PID of each role that runs as a process. In a lab, the `near`
        key has the addresses for local clients."""
        cluster = self.description
        advertised = cluster.addresses.advertised
        info: dict[str, Any] = {
            "ready": self._events.ready.is_set(),
            "broker": advertised("broker", ports.BROKER),
            "proxy": advertised("xpub", cluster.xpub),
            "reference": advertised("reference", ports.REFERENCE),
            "servers": [
                {"name": identity.name, "rank": identity.rank, "address": advertised(*peer_port(identity))}
                for identity in cluster.running
            ],
        }
        if cluster.resting:
            info["resting"] = list(cluster.resting)
        info["data"] = str(self.folder.path)
        if cluster.lab:
            info["near"] = msgspec.to_builtins(endpoints(cluster))
        if cluster.successor:
            info["successor"] = cluster.successor_roles
        if self._page and self._page.address:
            info["page"] = self._page.address
        if cluster.processes:
            nats_pids = {name: server.pid for name, server in self._nats_servers.items()}
            info["processes"] = {**self._supervisor.snapshot.process_ids, **nats_pids}
        return info

    def _awaited_voters(self) -> tuple[str, ...]:
        """Return the remote voters that startup is still waiting for."""
        if self._events.ready.is_set() or self.description.seeds:  # seeds mean that we took over a running lab
            return ()
        return tuple(name for name in self._voters_elsewhere if name not in self._supervisor.snapshot.joined)

    # The control thread.

    def _on_tick(self, now: float) -> None:
        """Run the periodic checks: whether the IP address has changed, another machine has taken over, or a local
        server has lost its vote and should be stopped."""
        self._supervisor.publish()
        self._events.flush()
        if now >= self._next_trim_at:
            self._next_trim_at = now + TRIM_SECONDS
            give_memory_back()
        description = self._network.poll(self.description, now)
        self._switch_or_notify(self._other_machines.check_take_over(description))
        self._switch_or_notify(self._resting_servers.poll(self.description, now, self._supervisor.is_running))
        self._other_machines.retry_journal()

    def _restart(self, request: Restart) -> dict[str, Any]:
        """Restart a role, or start a resting server. With `blank_disk`, the server's data is backed up and then
        deleted; the reply's `set_aside` is the folder with the latest backup."""
        from coreto.launcher.offline.set_aside import copies_by_number

        is_resting = request.name in self.description.resting
        if is_resting:
            self._switch_to(self._resting_servers.wake(self.description, request.name))
        if request.blank_disk or not is_resting:
            self._supervisor.record_heartbeats()
            self._supervisor.injector.handle(request)
        reply = self._supervisor.injector.reply_about([part.name for part in request.parts()])
        if request.blank_disk and (copies := copies_by_number(self.folder.path, request.name)):
            reply["set_aside"] = str(copies[max(copies)].absolute())
        return reply

    def _handle_request(self, request: ControlRequest) -> dict[str, Any]:
        try:
            return self._dispatch(request)
        finally:
            # Update the snapshot before the reply is sent: the client may next ask a thread that only reads snapshots.
            self._supervisor.publish()

    def _dispatch(self, request: ControlRequest) -> dict[str, Any]:
        match request:
            case Info():
                return self.info()
            case Events():
                return self._other_machines.answer(request)
            case InForce():
                # Somebody may have paused a role's process with `kill -STOP`; that is reported like /pause.
                self._supervisor.notice_signals()
                warnings = (*self._events.troubles.in_force(), *self._network.warnings)
                return dict(msgspec.to_builtins(replace(self._supervisor.in_force(), warnings=warnings)))
            case Bots(count=count, unused_names=unused_names):
                if count is not None:
                    self.bots.resize(count, unused_names)
                return {"bots": self.bots.names(), "failures": self.bots.failures()}
            case OpenToNetwork():
                self._switch_to(self._network.choose(self.description, request))
                # `choose` only selects the address for invitations. `terminals` also lets other machines in.
                if request.terminals:
                    self._switch_to(self._network.open(self.description, self._supervisor.joined))
                return dict(msgspec.to_builtins(self.room()))
            case ShowPage(share=share, lesson=lesson):
                if self._page is None or not self._page.address:
                    raise RequestRefusedError("no_page")
                return self._page.offer(share=share, lesson=lesson)
            case Restart(name=name, blank_disk=True) if name in self._supervisor.joined:
                raise RequestRefusedError("disk_elsewhere", name=name)
            case Restart():
                return self._restart(request)
            case _:
                self._supervisor.record_heartbeats()  # any other request is a fault, and heartbeats show its effect
                return self._supervisor.injector.handle(request)


def _stopped_error() -> StartError:
    return StartError(_("The cluster has been stopped."))
