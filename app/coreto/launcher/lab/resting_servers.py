"""Decides which servers of a lab's first machine do not run, because their votes went to other machines
(architecture.md §5).

Such a server *rests*. As a learner beside another server of the same folder it would add no safety, and the class would
count five servers on three machines. Nothing is stored for this: it follows from the current voters. No server relies
on a resting one, because the servers of a lab find each other through the reference. A resting server keeps its files,
and `/restart` or `/promote` starts it again.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from typing import Any

from msgspec.structs import replace

from coreto.client.direct_requests import ask_direct
from coreto.client.errors import ClientError
from coreto.journal.events import Event, MembersChanged
from coreto.launcher.config.cluster_roles import endpoints
from coreto.launcher.config.description import ClusterDescription
from coreto.launcher.data.folder import DataFolder
from coreto.launcher.data.folder_contents import read_contents
from coreto.net.sockets import Context

POLL_SECONDS = 2.0
"""Seconds between two requests for the voters."""
ANSWER_MS = 250
"""Maximum wait for the status of a server on this machine."""


def resting_among(own: Sequence[str], founders: Collection[str], voters: Collection[str]) -> set[str]:
    """Return the servers of `own` that rest. `founders`: the cluster's first voters.

    If all would rest, the first one runs, because phones and the teacher's prompt use only this machine's servers.
    """
    if set(voters) <= set(own):
        return set()
    removed = [name for name in own if name in founders and name not in voters]
    return set(removed[1:] if len(removed) == len(own) else removed)


def agreed_voters(statuses: Sequence[dict[str, Any]]) -> frozenset[str]:
    """Return the voters that all these servers have committed, or an empty set.

    A server that is still copying the log reports former voters, and a coordinator that removes itself must run until
    another one is elected.
    """
    found = {
        frozenset(status["voters"] if status.get("coordinator") and status["commit"] == status["last"] else ())
        for status in statuses
    }
    return found.pop() if len(found) == 1 else frozenset()


class RestingServers:
    """Follows the voters, and returns the description that fits them."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._woken: set[str] = set()
        """The servers that the user has started. They run until they are removed again, or Coreto ends."""
        self._proposed: frozenset[str] = frozenset()
        """The voters of the latest change that a coordinator has reported."""
        self._had_voters_elsewhere = False
        self._next_poll = 0.0

    def read(self, cluster: ClusterDescription) -> ClusterDescription:
        """Return the description that fits the logs in its folder. Call this while no server runs."""
        if not _may_rest(cluster):
            return cluster
        assert cluster.data is not None
        contents = read_contents(DataFolder(cluster.data))
        self._had_voters_elsewhere = contents.needs_other_machines
        own = [
            server.bootstrap_record.name for server in sorted(contents.usable, key=lambda server: -server.config_index)
        ]
        blank = {
            server.bootstrap_record.name for server in contents.usable if not server.has_log
        }  # these first copy the log
        return _with_voters(cluster, own, [voter.name for voter in contents.config.voters], blank)

    def on_event(self, event: Event) -> None:
        """May be called from any thread."""
        if isinstance(event, MembersChanged):
            # A server may be promoted and removed again between two polls.
            before, self._proposed = self._proposed, frozenset(event.voters)
            self._woken.difference_update(before - self._proposed)

    def poll(self, cluster: ClusterDescription, now: float, is_running: Callable[[str], bool]) -> ClusterDescription:
        """Return the description that fits the committed voters."""
        if now < self._next_poll or not _may_rest(cluster) or not (self._proposed or self._had_voters_elsewhere):
            return cluster
        self._next_poll = now + POLL_SECONDS
        running = {name: address for name, address in endpoints(cluster).servers.items() if is_running(name)}
        if not (voters := agreed_voters([self._status(address) for address in running.values()])):
            return cluster
        own = sorted((server.name for server in cluster.identities), key=lambda name: name not in running)
        return _with_voters(cluster, own, voters, self._woken)

    def wake(self, cluster: ClusterDescription, name: str) -> ClusterDescription:
        """Return the description in which a resting server runs."""
        self._woken.add(name)
        return replace(cluster, resting=tuple(other for other in cluster.resting if other != name))

    def _status(self, address: str) -> dict[str, Any]:
        try:
            return ask_direct(self._context, address, "status", timeout_ms=ANSWER_MS).data
        except ClientError:
            return {}


def _with_voters(
    cluster: ClusterDescription, own: Sequence[str], voters: Collection[str], awake: set[str]
) -> ClusterDescription:
    founders = [voter.name for voter in cluster.identities[0].initial_config.voters]
    return replace(cluster, resting=tuple(sorted(resting_among(own, founders, voters) - awake)))


def _may_rest(cluster: ClusterDescription) -> bool:
    return cluster.addresses.is_open and len(cluster.identities) > 1
