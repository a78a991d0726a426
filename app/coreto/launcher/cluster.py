"""A cluster in one process: each role is a thread (architecture.md §5)."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from coreto.launcher import addresses as ports
from coreto.launcher.base import BaseCluster, Plan, StartError, not_ready
from coreto.launcher.collector import collect_ended_roles
from coreto.net.open_file_limit import files_max, is_reserved
from coreto.net.worker import START_SECONDS, Worker
from coreto.roles.broker import BrokerRole
from coreto.roles.proxy import make_proxy
from coreto.roles.reference import ReferenceRole
from coreto.roles.role import HaltError, Shared
from coreto.roles.server import ServerAddresses, ServerRole
from coreto.roles.view import ViewRole
from coreto.store.server import Birth
from coreto.texts import Catalogue, ExplainedError, _
from coreto.wire.dialect import Dialect

__all__ = ["Cluster", "Plan", "StartError"]

FILES_USUAL, FILES_EACH = 80, 13
"""Open files that a cluster in one process needs: `FILES_USUAL`, and `FILES_EACH` for each server."""


class Cluster(BaseCluster):
    """Runs the roles as threads of this process, with a shared ZeroMQ context."""

    def __init__(self, plan: Plan) -> None:
        self._roles: dict[str, Worker] = {}
        super().__init__(plan, self._roles)
        self._makers: dict[str, Callable[[], Worker]] = {}

    def _prepare_roles(self) -> None:
        self._shared = Shared(self._context, Catalogue(self._plan.language), self._sink, self._plan.settings)
        servers = {birth.name: self._server_maker(birth) for birth in self._births}
        self._makers = servers if self.successor else self._plan_roles() | servers
        for name in self._roles.keys() - self._makers.keys():
            del self._roles[name]

    def _start_roles(self) -> None:
        _check_files(len(self._births))
        for name in self._makers:
            self._begin(name)
        servers = {birth.name for birth in self._births}
        for name, role in list(self._roles.items()):
            try:
                role.wait_ready()
            except HaltError as error:
                if name not in servers:
                    raise StartError(_halted(name, error)) from None
                self._leave_down(name)  # the other servers may be a majority

    def _stop_roles(self) -> bool:
        have_ended = True
        for role in reversed(self._roles.values()):
            role.stop()
            have_ended &= role.join()
        return have_ended

    def _plan_roles(self) -> dict[str, Callable[[], Worker]]:
        bind = self._plan.addresses.bind
        references = bind("reference", ports.REFERENCE, ports.REFERENCE_OTHER)
        fronts, backs = bind("broker", ports.BROKER), bind("backend", ports.BACKEND)
        foreign = bind("foreign", ports.FOREIGN_BACKEND) if self._plan.with_foreign else ()
        roles: dict[str, Callable[[], Worker]] = {
            "reference": lambda: ReferenceRole(
                self._shared, references, self.folder.reference, key=self.key, cluster=self._cluster
            ),
            "proxy": lambda: make_proxy(
                self._context, bind("xsub", ports.XSUB), bind("xpub", self.xpub), self.key, self._sink
            ),
            "broker": lambda: BrokerRole(
                self._shared,
                fronts,
                backs,
                key=self.key,
                owner=self._plan.owner,
                foreign_backends=foreign,
                cluster=self._cluster,
            ),
        }
        return roles | {name: self._view_maker(name, *how) for name, how in self.views().items()}

    def _view_maker(self, name: str, dialect: Dialect, port: int) -> Callable[[], Worker]:
        binds, proxy = self._plan.addresses.bind(name, port), self._plan.addresses.near("xpub", self.xpub)
        return lambda: ViewRole(self._context, name, dialect, binds, proxy, self._sink)

    def _server_maker(self, birth: Birth) -> Callable[[], Worker]:
        near = self._role_address
        place = ports.FIRST_SERVER + birth.rank
        addresses = ServerAddresses(
            bind=self._plan.addresses.bind(f"peer/{birth.name}", place),
            advertise=self._far_server(birth),
            reference=near("reference", ports.REFERENCE),
            broker=near("backend", ports.BACKEND),
            proxy=near("xsub", ports.XSUB),
            proxy_sub=near("xpub", self.xpub),
            peers=self._peers(),
            key=self.key,
            owner=self._plan.owner if self._is_teachers else None,
            stream=self._stream.urls,
        )
        return lambda: ServerRole(birth.name, self._shared, addresses, self.folder.server(birth.name))

    def _begin(self, name: str) -> None:
        role = self._makers[name]()
        role.detailed = self._plan.detailed
        role.on_mark = partial(self._injector.marked, name)
        role.on_files_scarce = partial(self._files_scarce, name)
        role.on_end = lambda ended: self._control.report_change(ended.name)
        has_ended = name in self._roles
        self._roles[name] = role
        if has_ended:
            collect_ended_roles()
        role.begin()

    def _wait_ready(self, name: str) -> None:
        try:
            self._roles[name].wait_ready()
        except TimeoutError:
            raise StartError(not_ready(name, START_SECONDS)) from None

    def _has_ended(self, name: str) -> bool:
        role = self._roles[name]
        if role.failure is None:
            return False
        role.join()
        return True

    def _why_not_restarted(self, name: str) -> str:
        reason = self._roles[name].failure
        return _halted(name, reason) if isinstance(reason, HaltError) else ""

    def _how_ended(self, name: str) -> str:
        failure = self._roles[name].failure
        return str(failure) if isinstance(failure, ExplainedError) else repr(failure)


def _check_files(servers: int) -> None:
    """Raise `StartError` if the limit on open files is too low for this cluster."""
    # ZeroMQ aborts the process when it reaches the limit.
    needed, most = FILES_USUAL + FILES_EACH * servers + servers**2, files_max()
    if is_reserved(needed):
        raise StartError(
            _(
                "This system lets the program open only {limit} files, too few for {count} servers: run "
                "`ulimit -n 4096` first, or start fewer servers with --servers.",
                limit=most,
                count=servers,
            )
        )


def _halted(name: str, reason: HaltError) -> str:
    return _("{name} stopped for good: {reason}. Its files were left unchanged.", name=name, reason=reason)
