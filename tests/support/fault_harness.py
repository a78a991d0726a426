"""A whole cluster for fault tests, in threads or in processes, with a client."""

import itertools
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import msgspec

from coreto.client.client import Client
from coreto.client.coordinator_search import wait_established
from coreto.client.direct_requests import ask_direct
from coreto.client.errors import ClientError
from coreto.faults.active import RoleState
from coreto.faults.fault import ControlRequest
from coreto.faults.links import Inject, Partition
from coreto.journal.event import Event
from coreto.journal.events import RoleEnded
from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.cluster import Cluster
from tests.support.program import END_SECONDS
from tests.support.running import cluster_of, plan, start_within
from tests.support.sockets import within
from tests.support.waiting import wait_until

START_SECONDS = 40.0
SETTLED_SECONDS = 30.0


class FaultHarness:
    """The cluster, its control endpoint, and a client that records acknowledged writes."""

    def __init__(self, cluster: Cluster, notices: list[str], ends: list[RoleEnded]) -> None:
        self._ends = ends
        self.cluster = cluster
        self.notices = notices
        self.control = ControlClient(cluster.folder.control)
        self.client = Client(cluster.broker, context=cluster.context)
        self.acknowledged: set[str] = set()
        self._numbers = itertools.count(1)
        self._context = cluster.context

    @property
    def servers(self) -> dict[str, str]:
        """Return every server with its address."""
        return {row["name"]: row["address"] for row in self.cluster.info()["servers"]}

    def do(self, request: ControlRequest) -> None:
        """Execute a command that injects or ends a fault."""
        self.control.ask(request)

    def cut(self, *groups: str) -> None:
        """Cut the network between the groups."""
        self.do(Inject(Partition.read("|".join(groups))))

    def write(self) -> None:
        """Store one more name; it must be acknowledged, and is recorded."""
        name = f"u{next(self._numbers)}"
        self.client.login(name)
        self.acknowledged.add(name)

    def coordinator(self) -> str:
        """Return the coordinator that a majority follows, if there is one."""
        return wait_established(self._context, self.servers, SETTLED_SECONDS)

    def ask(self, server: str, service: str, **data: Any) -> dict[str, Any]:
        """Ask one server at its own address."""
        return ask_direct(self._context, self.servers[server], service, **data).data

    def state(self, name: str) -> RoleState:
        """Return the state of a role."""
        return next(role for role in self.control.in_force().roles if role.name == name)

    def crashed_roles(self) -> list[str]:
        """Return the roles whose end the supervisor took for a crash."""
        return [event.name for event in self._ends if event.reason == "crashed"]

    def wait_settled(self) -> None:
        """Wait until every server follows one coordinator and has all acknowledged writes."""
        wait_until(self._is_settled, "all servers agree", SETTLED_SECONDS)

    def _is_settled(self) -> bool:
        try:
            statuses = [self.ask(name, "status") for name in self.servers]
            coordinators = [status["name"] for status in statuses if status["role"] == "coordinator"]
            return (
                len(coordinators) == 1
                and {status["coordinator"] for status in statuses} == set(coordinators)
                and all(self.acknowledged <= set(self.ask(name, "users")["users"]) for name in self.servers)
            )
        except ClientError:
            return False


@contextmanager
def fault_harness(
    kind: str, say: Callable[[str], None] | None = None, *, detailed: bool = False
) -> Iterator[FaultHarness]:
    """A cluster of three servers, as `threads` or as `processes`; it must start and stop in time.

    `detailed`: its journal holds every message.
    """
    notices: list[str] = []
    cluster_plan = plan("both" if kind == "threads" else "tcp", say=say or notices.append)
    ends: list[RoleEnded] = []

    def record(event: Event) -> None:
        if isinstance(event, RoleEnded):
            ends.append(event)

    cluster = cluster_of(
        msgspec.structs.replace(cluster_plan, sink=record, detailed=detailed, processes=kind != "threads")
    )
    try:
        assert cluster.take_folder()
        start_within(START_SECONDS, cluster)
        harness = FaultHarness(cluster, notices, ends)
        try:
            yield harness
        finally:
            harness.client.close()
    finally:
        within(END_SECONDS, cluster.stop, "the stop of the cluster")
