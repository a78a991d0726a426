"""Reconciles the running roles with the cluster description, and restarts roles that crash (docs/design/architecture.md
§5).

The supervisor remembers each role's configuration, and compares it with the one derived from a new description. An
unchanged role is left alone, a role that can apply the change while running gets a command, and any other role is
restarted. Injected faults survive this: a killed role stays down, and a paused one stays paused.

Only one thread at a time uses a supervisor: first the one that starts the cluster, then the control thread (see
`admin.control`), and finally the one that stops it. So a role is never restarted while it is being killed. Other
threads only read `snapshot`, `description` and `records_heartbeats`, and report through `on_event` and `on_mark`.
"""

import contextlib
import time
from collections import ChainMap
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from msgspec.structs import replace

from coreto.faults.active import FaultsInForce
from coreto.faults.fault import ControlRequest
from coreto.faults.roles import Pause, Resume
from coreto.journal.events import ClockRound, Event, Halted, RoleEnded, RoleStarted
from coreto.journal.heartbeat_window import WATCH_SECONDS, HeartbeatWindow
from coreto.journal.traffic_events import Traffic
from coreto.launcher.admin.injector import FaultInjector
from coreto.launcher.config.cluster_roles import role_configs
from coreto.launcher.config.description import ClusterDescription
from coreto.launcher.config.role_config import RoleConfig, ServerConfig, commands_between
from coreto.launcher.data.folder import DataFolder
from coreto.launcher.lab.joined import JoinedServerHandle
from coreto.launcher.monitoring.cluster_events import ClusterEvents
from coreto.launcher.supervision.restarts import Restarts
from coreto.launcher.supervision.runner import RoleExit, RoleReports, Runner, StartError, not_ready_message
from coreto.launcher.supervision.spawn import STOP_SECONDS
from coreto.net.role_commands import RecordHeartbeats, RecordMessages, RoleRestarted, RoleStopped, encode_command
from coreto.texts import N_, ExplainedError, _

if TYPE_CHECKING:
    from coreto.launcher.jetstream.nats_server import NatsServer

FOR_EVER = 1e9
"""Stands for an infinite number of seconds in a command, because JSON has no infinity."""
STOPS_MAX = 64
"""Maximum entries of `_stop_events` that `in_force` returns."""


class SupervisorSnapshot(NamedTuple):
    """An immutable copy of the supervisor's state, for other threads to read."""

    faults: FaultsInForce
    joined: frozenset[str]
    down_for_good: frozenset[str]
    process_ids: Mapping[str, int]


class Supervisor:
    """Manages a cluster's local roles, joined servers and NATS servers."""

    def __init__(
        self,
        description: ClusterDescription,
        make_runner: Callable[[RoleReports], Runner],
        events: ClusterEvents,
        nats: Mapping[str, NatsServer],
        submit: Callable[[Callable[[], None]], None],
    ) -> None:
        """`submit` runs a job in the control thread."""
        self._submit = submit
        self.description = description
        """The description that the roles currently match."""
        self.runner = make_runner(RoleReports(self.on_event, self.on_mark, self._on_ended, events.files_scarce))
        """Starts and stops the cluster's own roles, as threads or as processes."""
        self.joined: dict[str, JoinedServerHandle] = {}
        """The servers that were started with `coreto server`, and report here."""
        self.down_for_good: set[str] = set()
        """The roles that stay down because restarting them wouldn't help. The user has been told why."""
        self._ended_names: set[str] = set()
        """The servers that the journal shows as halted, or as joined and killed. If such a server reports again,
        perhaps because somebody restarted it on its own machine, the journal gets a `RoleStarted`."""
        self._stop_events: dict[str, Halted | RoleEnded] = {}
        """The event that says why a role has crashed or halted, until the role runs again. `on_event` adds to this from
        other threads, so readers copy it first."""
        self._events = events
        self._nats = nats
        self._configs: dict[str, RoleConfig] = {}
        self._restarts = Restarts()
        self._heartbeats = HeartbeatWindow(always=description.heartbeats)
        # The injector applies the user's faults, so it knows whether each role is running, paused, killed or down. It
        # needs to find every role by name, regardless of who started it.
        role_tables = cast(list[dict[str, Any]], [self.runner.roles, self.joined, nats])
        every_role = ChainMap[str, Any](*role_tables)  # a live view: the three tables change
        self.injector = FaultInjector(
            every_role, self.server_names, self._restart, self._wipe, self._announce_gone, events.note
        )
        self.publish()

    def publish(self) -> None:
        """Bring `snapshot` up to date."""
        self.snapshot = SupervisorSnapshot(
            self.in_force(), frozenset(self.joined), frozenset(self.down_for_good), self.runner.process_ids()
        )

    def in_force(self) -> FaultsInForce:
        """Return the state of every role, and the active faults."""
        return replace(
            self.injector.in_force(),
            local_names=tuple(self.runner.roles),
            server_names=tuple(self.server_names()),
            resting=tuple(self.description.resting),
            stops=tuple(self._stop_events.copy().values())[-STOPS_MAX:],
        )

    def notice_signals(self) -> None:
        """Treat an external `kill -STOP` or `kill -CONT` of a role's process like /pause or /resume, so that the
        reported states stay accurate."""
        for role in self.injector.in_force().roles:
            if role.state == "paused" and self.runner.is_continued(role.name):
                self.injector.handle(Resume(role.name))
            elif role.state == "running" and self.runner.is_frozen(role.name):
                self.injector.handle(Pause(role.name))

    def start(self, description: ClusterDescription) -> None:
        """Start all roles at once, and wait until they are ready. Raise the error of a role that fails.

        The exception is a server that halts itself to protect its data: it stays down, and the others start.
        """
        self.runner.check_capacity(len(description.identities))
        self.description = description
        self._configs = role_configs(description)
        for name in self._configs:
            self.runner.begin(self._config_of(name, self._configs))
        for name, config in self._configs.items():
            try:
                self.runner.wait_ready(name)
            except ExplainedError:
                role_exit = self.runner.exit_of(name)
                if role_exit is None or not role_exit.is_halt:
                    raise
                if not isinstance(config, ServerConfig):
                    raise StartError(role_exit.final_message) from None
                self._leave_down(name, role_exit)  # the other servers may be a majority
            self._send_first_machine(name)
        self.publish()

    def apply(self, description: ClusterDescription) -> None:
        """Reconcile the roles with a new description. If a role fails to start, raise its error; the caller can then
        reapply the previous description."""
        old_configs = self._configs
        new_configs = role_configs(description)
        # Added and removed roles have no entry here. Roles that need a restart map to None.
        commands_by_role = {
            name: commands_between(old_configs[name], new_configs[name]) for name in old_configs if name in new_configs
        }
        outdated_names = [name for name in old_configs if commands_by_role.get(name) is None]
        # Stop the roles that were removed, or that can't be reconfigured by a command.
        self.runner.stop([name for name in outdated_names if name in self.runner.roles])
        # `detailed`: the journal also records each message. Joined servers have no configuration here, so tell them.
        if description.detailed and not self.description.detailed:
            for server in self.joined.values():
                server.send_command(encode_command(RecordMessages()))
        self.description = description
        self._configs = new_configs
        # Forget the removed roles, send commands to the others, and start those that are new or were stopped.
        for name in self.runner.roles.keys() - new_configs.keys():
            self.runner.forget(name)
            self.injector.forget(name)
            self._stop_events.pop(name, None)
            self._announce_gone(name)
            # A *resting* server does not run because its vote has gone to another machine.
            if name in description.resting:
                self._report_rest(name)
        for name, commands in commands_by_role.items():
            for command in commands or ():
                self.runner.roles[name].send_command(encode_command(command))
            self._send_first_machine(name)
        stopped_names = [name for name in new_configs if commands_by_role.get(name) is None]
        self._start_together([name for name in stopped_names if not self._stays_down(name)])

    def stop(self) -> bool:
        """Stop every role; return whether all have stopped."""
        return self.runner.stop(list(self.runner.roles))

    def server_names(self) -> list[str]:
        own_names = [name for name, config in self._configs.items() if isinstance(config, ServerConfig)]
        return [*own_names, *self.joined]

    def is_running(self, name: str) -> bool:
        return self.injector.state(name) == "running"

    @property
    def records_heartbeats(self) -> bool:
        """Whether the roles will keep recording heartbeats for more than half of `WATCH_SECONDS`. Thread-safe."""
        return self._heartbeats.seconds_left > WATCH_SECONDS / 2

    def record_heartbeats(self) -> None:
        """Make every role record its heartbeats for `WATCH_SECONDS`, for example after a fault or a request for message
        events. They are normally omitted because they would fill the journal."""
        if not self.records_heartbeats:
            self._heartbeats.extend(WATCH_SECONDS)
            for name in (*self.runner.roles, *self.joined):
                self._send_heartbeat_window(name)

    def _send_heartbeat_window(self, name: str) -> None:
        role = self.joined.get(name) or self.runner.roles.get(name)
        seconds = self._heartbeats.seconds_left
        if role is not None and seconds:
            role.send_command(encode_command(RecordHeartbeats(min(seconds, FOR_EVER))))

    # Reports.

    def on_event(self, event: Event) -> None:
        """Record a role's event. If it shows that the coordinator corrected some clocks, clear those servers' /skew
        faults."""
        if isinstance(event, Traffic) and not self._heartbeats.seconds_left:  # nobody watches the messages live
            self._events.record_soon(event)
            return
        # A round of the Berkeley algorithm. A clock has an `adjustment` if the coordinator sent it a correction.
        if isinstance(event, ClockRound) and event.agreed:
            corrected_names = [clock.name for clock in event.clocks if clock.adjustment is not None]
            # The event doesn't say when the round began, so assume that it took the maximum time.
            round_started_at = time.monotonic() - self.description.settings.sync_deadline
            self._submit(partial(self.injector.on_clocks_compared, corrected_names, round_started_at))
        elif isinstance(event, Halted):
            self._ended_names.add(event.name)
            self._stop_events[event.name] = event
        self._events.record(event)

    def on_mark(self, name: str, number: int) -> None:
        """Tell the injector that a role has executed all commands up to this `Mark`."""
        self.injector.on_mark(name, number)

    def _on_ended(self, name: str) -> None:
        self._submit(partial(self.role_ended, name))

    def role_ended(self, name: str) -> None:
        """Restart a role that has crashed, but not one that was killed on purpose or that halted itself (replication.md
        D8)."""
        role_exit = self.runner.exit_of(name) if name in self.runner.roles else None
        if role_exit is None:
            return
        cause = self.injector.classify_exit(name)
        self._announce_gone(name)
        self._record_exit(name, cause, role_exit)
        if cause == "cut":  # `/kill --at` has triggered; an immediate kill is reported in the reply to its request
            self._events.notify(_("{name} was killed.", name=name))
        elif cause == "crashed" and role_exit.final_message:
            self._leave_down(name, role_exit)
        elif cause == "crashed" and self._may_restart(name, role_exit):
            self._begin(name)
            with contextlib.suppress(Exception):  # a failed start leads to another call of `role_ended`
                self._finish_start(name)

    def _record_exit(self, name: str, cause: str, role_exit: RoleExit) -> None:
        """Record a role's exit in the journal. `cause` comes from `FaultInjector.classify_exit`; the value `cut` means
        that a deferred fault, such as `/kill --at`, killed the role."""
        # "given up" means that the role was already considered down, as after a failed start. An exit has a
        # `final_message` if a restart wouldn't help.
        if cause in ("killed", "cut"):
            reason = "killed"
        elif cause == "given up" or role_exit.final_message:
            reason = "stays_down"
        else:
            reason = "crashed"
        is_explained = reason == "killed" or role_exit.final_message  # a halt is explained in the role's own event
        detail = "" if is_explained else role_exit.cause
        event = RoleEnded(role="cluster", name=name, reason=reason, detail=detail)
        if reason != "killed":
            self._stop_events.setdefault(name, event)
        self._events.note(event)

    def joined_changed(self, name: str, server: JoinedServerHandle | None) -> None:
        """Update the state of a joined server that has started or stopped. `server` is None if it has left."""
        if server is None or not server.is_alive():
            self._events.troubles.forget(name)
        if server is None:
            self.joined.pop(name, None)
        elif server.is_alive():
            self.joined[name] = server
            if name in self._ended_names:
                self._report_start(name)
            self.injector.restore_faults(name)
            if self.description.detailed:
                server.send_command(encode_command(RecordMessages()))
            self._send_heartbeat_window(name)
        elif name in self.joined and self.injector.classify_exit(name) in ("killed", "cut"):
            self._ended_names.add(name)
            self._events.note(RoleEnded(role="cluster", name=name, reason="killed"))

    # One role.

    def _report_start(self, name: str) -> None:
        self._ended_names.discard(name)
        self._stop_events.pop(name, None)
        self._events.note(RoleStarted(role="cluster", name=name))

    def _stays_down(self, name: str) -> bool:
        """Whether a role was killed or is down, and so must not be started when the cluster is reconfigured."""
        return name in self.runner.roles and self.injector.state(name) not in ("running", "paused")

    def _start_together(self, names: Sequence[str]) -> None:
        """Start roles with their new configurations, and pause any that were paused before. If one fails, wait for the
        others to be ready before raising its error."""
        paused_names = {name for name in names if self.injector.state(name) == "paused"}
        for name in names:
            self._begin(name, set(names) - paused_names)
        errors = []
        for name in names:
            try:
                self._finish_start(name)
            except ExplainedError as error:
                errors.append(error)
            if name in paused_names:
                self.injector.pause(name)
        if errors:
            raise errors[0]

    def _restart(self, name: str) -> None:
        self._begin(name)
        self._finish_start(name)

    def _begin(self, name: str, starting_names: Collection[str] = ()) -> None:
        """Start a role without waiting for it to be ready (see `_finish_start`). `starting_names` lists the roles that
        are starting at the same time."""
        self.down_for_good.discard(name)
        # "External" here only means that `runner` does not start it: a joined server, or a NATS server.
        external_server = self.joined.get(name) or self._nats.get(name)
        if external_server is None:
            self.runner.begin(self._config_of(name, starting_names))
        else:
            external_server.start()
        self.injector.restore_faults(name)

    def _config_of(self, name: str, starting_names: Collection[str]) -> RoleConfig:
        """Return a role's configuration. A server that starts together with a higher-ranked one is told to wait for it
        in the first election; otherwise the fastest server would win (replication.md E8)."""
        ranks = {
            identity.name: identity.rank for identity in self.description.identities if identity.name in starting_names
        }
        config = self._configs[name]
        if name in ranks and ranks[name] < max(ranks.values()):
            return replace(config, expects_higher=True)
        return config

    def _finish_start(self, name: str) -> None:
        external_server = self.joined.get(name) or self._nats.get(name)
        if external_server is None:
            self.runner.wait_ready(name)
        elif not external_server.wait_ready():
            raise StartError(not_ready_message(name, STOP_SECONDS))
        self._report_start(name)
        self._send_to_others(name, RoleRestarted(name))
        self._send_heartbeat_window(name)
        self._send_first_machine(name)
        # Within one process, a server can't tell from its sockets that the proxy was already stopped.
        if self._is_proxy_gone and name in self.runner.roles:
            self.runner.roles[name].send_command(encode_command(RoleStopped("proxy")))

    @property
    def _is_proxy_gone(self) -> bool:
        return "proxy" in self._configs and self.injector.state("proxy") in ("killed", "down")

    def _send_first_machine(self, name: str) -> None:
        """In a multi-machine cluster, tell a server which machine runs the broker."""
        if self.description.lab and isinstance(self._configs.get(name), ServerConfig):
            self.runner.roles[name].send_command(encode_command(self.description.lab.follow_command))

    def _may_restart(self, name: str, role_exit: RoleExit) -> bool:
        """Count a crash and report it to the user. Return False if the role has crashed too often to be restarted."""
        is_admitted = self._restarts.admit(name, time.monotonic())
        if is_admitted:
            template = N_("{name} crashed ({reason}) and is being restarted.")
        else:
            template = N_("{name} crashed again ({reason}) and stays down: type /restart {name} to start it.")
        message = _(template, name=name, reason=role_exit.cause)
        self._events.notify(f"{message} {role_exit.details}" if role_exit.details else message)
        return is_admitted

    def _report_rest(self, name: str) -> None:
        self._events.note(RoleEnded(role="cluster", name=name, reason="removed"))
        self._events.notify(
            _(
                "{name} has stopped: it is not a voter, and this machine already runs another server. To bring it "
                "back, type /promote {name}.",
                name=name,
            )
        )

    def _leave_down(self, name: str, role_exit: RoleExit) -> None:
        """Report why a role stays down, but only once."""
        if name not in self.down_for_good:
            self._events.notify(role_exit.final_message)
            self.down_for_good.add(name)

    def _wipe(self, name: str) -> None:
        """Give a server a blank disk. It then rejoins as a new replica with the same name (replication.md M5)."""
        from coreto.launcher.offline.set_aside import blank_disk

        assert self.description.data is not None
        folder = DataFolder(self.description.data)
        old = next(identity for identity in self.description.identities if identity.name == name)
        blank_disk(folder, name)
        folder.create_identity(name, old.rank, old)

    def _announce_gone(self, name: str) -> None:
        """Notify the other roles that a role has stopped, and clear any NATS problem that it reported."""
        self._events.troubles.forget(name)
        self._send_to_others(name, RoleStopped(name))

    def _send_to_others(self, name: str, command: ControlRequest) -> None:
        for other_name, role in self.runner.roles.items():
            if other_name != name:
                role.send_command(encode_command(command))
