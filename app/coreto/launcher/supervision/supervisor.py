"""Makes the running roles match the description of a cluster, and restarts those that crash (architecture.md §5).

Theory of operation. The supervisor remembers the configuration with which each role runs. From a new description it
derives the configurations again, and compares. A role that can follow while it runs gets a command, another one is
restarted, and the rest are left alone. What the user did on purpose outlasts this: a killed role stays down, and a
paused one stays paused.

One thread at a time uses a supervisor: the one that starts the cluster, then the control thread, and last the one that
stops it. So no role is restarted while it is being killed. Only `on_event` and `marked` are for any thread.
Other threads read `description` and `snapshot`, which are frozen.
"""

from __future__ import annotations

import contextlib
import time
from collections import ChainMap
from collections.abc import Callable, Collection, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple, cast

from msgspec.structs import replace

from coreto.faults.active import FaultsInForce
from coreto.faults.fault import Request
from coreto.journal.events import ClockRound, Event, RoleEnded, RoleStarted
from coreto.journal.heartbeat_window import WATCH_SECONDS, HeartbeatWindow
from coreto.launcher.admin.injector import FaultInjector
from coreto.launcher.config.cluster_roles import role_configs
from coreto.launcher.config.description import ClusterDescription
from coreto.launcher.config.role_config import RoleConfig, ServerConfig, orders_between
from coreto.launcher.data.folder import DataFolder
from coreto.launcher.jetstream.nats_server import NatsServer
from coreto.launcher.lab.joined import JoinedServer
from coreto.launcher.monitoring.cluster_events import ClusterEvents
from coreto.launcher.supervision.restarts import Restarts
from coreto.launcher.supervision.runner import Ending, RoleReports, Runner, StartError, not_ready
from coreto.launcher.supervision.spawn import STOP_SECONDS
from coreto.net.role_commands import RecordHeartbeats, RecordMessages, RoleRestarted, RoleStopped, encode_command
from coreto.texts import N_, ExplainedError, _

FOR_EVER = 1e9
"""Seconds; JSON has no infinity."""


class SupervisorSnapshot(NamedTuple):
    """A frozen copy of what other threads need to know."""

    faults: FaultsInForce
    joined: frozenset[str]
    down_for_good: frozenset[str]
    process_ids: Mapping[str, int]


class Supervisor:
    """The roles of one cluster: its own, the joined servers, and the NATS servers."""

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
        """What the roles match now."""
        self.runner = make_runner(RoleReports(self.on_event, self.marked, self._on_ended, events.files_scarce))
        self.joined: dict[str, JoinedServer] = {}
        """The servers that were started with `coreto server`, and report here."""
        self.down_for_good: set[str] = set()
        """The roles that a restart would not help. The user has been told why."""
        self._events = events
        self._nats = nats
        self._configs: dict[str, RoleConfig] = {}
        self._restarts = Restarts()
        self._heartbeats = HeartbeatWindow(always=description.heartbeats)
        every_role = ChainMap[str, Any](*cast(list[dict[str, Any]], [self.runner.roles, self.joined, nats]))
        self.injector = FaultInjector(
            every_role, self.server_names, self._start_again, self._wipe, self._role_gone, events.note
        )
        self.publish()

    def publish(self) -> None:
        """Bring `snapshot` up to date."""
        self.snapshot = SupervisorSnapshot(
            self.injector.in_force(), frozenset(self.joined), frozenset(self.down_for_good), self.runner.process_ids()
        )

    def start(self, description: ClusterDescription) -> None:
        """Start all roles at once, and wait until they are ready. Raise the error of a role that fails."""
        self.runner.check_room(len(description.identities))
        self.description, self._configs = description, role_configs(description)
        for name in self._configs:
            self.runner.begin(self._config_of(name, self._configs))
        for name, config in self._configs.items():
            try:
                self.runner.wait_ready(name)
            except ExplainedError:
                ending = self.runner.ending(name)
                if ending is None or not ending.is_halt:
                    raise
                if not isinstance(config, ServerConfig):
                    raise StartError(ending.final) from None
                self._leave_down(name, ending)  # the other servers may be a majority
            self._send_first_machine(name)
        self.publish()

    def apply(self, description: ClusterDescription) -> None:
        """Make the roles match another description. If a role fails to start, raise its error; the former description
        can then be applied again."""
        former, wanted = self._configs, role_configs(description)
        changes = {name: orders_between(former[name], wanted[name]) for name in former if name in wanted}
        outdated = [name for name in former if changes.get(name) is None]
        self.runner.stop([name for name in outdated if name in self.runner.roles])
        if description.detailed and not self.description.detailed:
            for server in self.joined.values():
                server.send_command(encode_command(RecordMessages()))
        self.description, self._configs = description, wanted
        for name in self.runner.roles.keys() - wanted.keys():
            self.runner.forget(name)
            self.injector.forget(name)
            self._role_gone(name)
            if name in description.resting:
                self._report_rest(name)
        for name, commands in changes.items():
            for command in commands or ():
                self.runner.roles[name].send_command(encode_command(command))
            self._send_first_machine(name)
        self._start_together([name for name in wanted if changes.get(name) is None and not self._stays_down(name)])

    def stop(self) -> bool:
        """Stop every role; return whether all have stopped."""
        return self.runner.stop(list(self.runner.roles))

    def server_names(self) -> list[str]:
        own = [name for name, config in self._configs.items() if isinstance(config, ServerConfig)]
        return [*own, *self.joined]

    def is_running(self, name: str) -> bool:
        return self.injector.state(name) == "running"

    @property
    def records_heartbeats(self) -> bool:
        """Whether the roles will go on recording heartbeats for a good while. Any thread may ask."""
        return self._heartbeats.seconds_left > WATCH_SECONDS / 2

    def record_heartbeats(self) -> None:
        """Let every role record its heartbeats for a while, because something happens or somebody looks."""
        if not self.records_heartbeats:
            self._heartbeats.extend(WATCH_SECONDS)
            for name in (*self.runner.roles, *self.joined):
                self._send_heartbeat_window(name)

    def _send_heartbeat_window(self, name: str) -> None:
        role, seconds = self.joined.get(name) or self.runner.roles.get(name), self._heartbeats.seconds_left
        if role is not None and seconds:
            role.send_command(encode_command(RecordHeartbeats(min(seconds, FOR_EVER))))

    # Reports.

    def on_event(self, event: Event) -> None:
        if isinstance(event, ClockRound) and event.agreed:
            corrected = [clock.name for clock in event.clocks if clock.adjustment is not None]
            began = time.monotonic() - self.description.settings.sync_deadline
            self._submit(partial(self.injector.compared, corrected, began))
        self._events.record(event)

    def marked(self, name: str, number: int) -> None:
        self.injector.marked(name, number)

    def _on_ended(self, name: str) -> None:
        self._submit(partial(self.role_ended, name))

    def role_ended(self, name: str) -> None:
        """Restart a role that has crashed, but not one that was killed on purpose or that halted itself (replication.md
        D8)."""
        ending = self.runner.ending(name) if name in self.runner.roles else None
        if ending is None:
            return
        verdict = self.injector.judge_end(name)
        self._role_gone(name)
        stays = verdict == "given up" or (verdict == "crashed" and ending.final)
        reason = "stays_down" if stays else "killed" if verdict == "cut" else verdict
        detail = "" if reason == "killed" or ending.final else ending.how  # a halt is explained in the role's own event
        self._events.note(RoleEnded(role="cluster", name=name, reason=reason, detail=detail))
        if verdict == "cut":  # other kills are reported in the reply to the request
            self._events.say(_("{name} was killed.", name=name))
        elif verdict == "crashed" and ending.final:
            self._leave_down(name, ending)
        elif verdict == "crashed" and self._may_restart(name, ending):
            self._begin(name)
            with contextlib.suppress(Exception):  # if the role fails before it is ready, it ends again
                self._finish_start(name)

    def joined_changed(self, name: str, server: JoinedServer | None) -> None:
        """Handle that a joined server has started or stopped, or with None that it has left."""
        if server is None or not server.is_alive():
            self._events.troubles.forget(name)
        if server is None:
            self.joined.pop(name, None)
        elif server.is_alive():
            self.joined[name] = server
            self.injector.restore_faults(name)
            if self.description.detailed:
                server.send_command(encode_command(RecordMessages()))
            self._send_heartbeat_window(name)
        elif name in self.joined and self.injector.judge_end(name) in ("killed", "cut"):
            self._events.note(RoleEnded(role="cluster", name=name, reason="killed"))

    # One role.

    def _stays_down(self, name: str) -> bool:
        return name in self.runner.roles and self.injector.state(name) not in ("running", "paused")

    def _start_together(self, names: Sequence[str]) -> None:
        """Start roles with new configurations, and pause those that were paused. If one fails, raise its error when the
        others are ready."""
        paused = {name for name in names if self.injector.state(name) == "paused"}
        for name in names:
            self._begin(name, set(names) - paused)
        errors = []
        for name in names:
            try:
                self._finish_start(name)
            except ExplainedError as error:
                errors.append(error)
            if name in paused:
                self.injector.pause(name)
        if errors:
            raise errors[0]

    def _start_again(self, name: str) -> None:
        self._begin(name)
        self._finish_start(name)

    def _begin(self, name: str, together: Collection[str] = ()) -> None:
        self.down_for_good.discard(name)
        apart = self.joined.get(name) or self._nats.get(name)
        apart.start() if apart else self.runner.begin(self._config_of(name, together))
        self.injector.restore_faults(name)

    def _config_of(self, name: str, together: Collection[str]) -> RoleConfig:
        """Of the servers that start together, all wait for the one of the highest rank (replication.md E8)."""
        ranks = {
            bootstrap_record.name: bootstrap_record.rank
            for bootstrap_record in self.description.identities
            if bootstrap_record.name in together
        }
        config = self._configs[name]
        return replace(config, expects_higher=True) if name in ranks and ranks[name] < max(ranks.values()) else config

    def _finish_start(self, name: str) -> None:
        apart = self.joined.get(name) or self._nats.get(name)
        if apart is None:
            self.runner.wait_ready(name)
        elif not apart.wait_ready():
            raise StartError(not_ready(name, STOP_SECONDS))
        self._events.note(RoleStarted(role="cluster", name=name))
        self._send_to_others(name, RoleRestarted(name))
        self._send_heartbeat_window(name)
        self._send_first_machine(name)

    def _send_first_machine(self, name: str) -> None:
        if self.description.lab and isinstance(self._configs.get(name), ServerConfig):
            self.runner.roles[name].send_command(encode_command(self.description.lab.order))

    def _may_restart(self, name: str, ending: Ending) -> bool:
        is_admitted = self._restarts.admit(name, time.monotonic())
        if is_admitted:
            sentence = N_("{name} crashed ({reason}) and is being restarted.")
        else:
            sentence = N_("{name} crashed again ({reason}) and stays down: type /restart {name} to start it.")
        self._events.say(" ".join(filter(None, [_(sentence, name=name, reason=ending.how), ending.details])))
        return is_admitted

    def _report_rest(self, name: str) -> None:
        self._events.note(RoleEnded(role="cluster", name=name, reason="removed"))
        self._events.say(
            _(
                "{name} has stopped, because this machine has another server. To bring it back, type /promote {name}.",
                name=name,
            )
        )

    def _leave_down(self, name: str, ending: Ending) -> None:
        """Report why a role stays down, but only once."""
        if name not in self.down_for_good:
            self._events.say(ending.final)
            self.down_for_good.add(name)

    def _wipe(self, name: str) -> None:
        """Delete the data of a server. The server then rejoins as a new replica with the same name (replication.md
        M5)."""
        assert self.description.data is not None
        folder = DataFolder(self.description.data)
        old = next(
            bootstrap_record for bootstrap_record in self.description.identities if bootstrap_record.name == name
        )
        folder.wipe_role(folder.server(name))
        folder.create_identity(name, old.rank, old)

    def _role_gone(self, name: str) -> None:
        self._events.troubles.forget(name)
        self._send_to_others(name, RoleStopped(name))

    def _send_to_others(self, name: str, command: Request) -> None:
        for other, role in self.runner.roles.items():
            if other != name:
                role.send_command(encode_command(command))
