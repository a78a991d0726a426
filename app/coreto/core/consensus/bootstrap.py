"""Lets a server without data form a new cluster or join a running one (replication.md §9, M0 and M1).

Theory of operation. *Forming*: each server creates a replica id, stores it on disk, and sends it to the reference. Once
the reference knows as many servers as the new cluster should have, it sends all of them the same set of servers. A
server accepts only the first set that it receives. The cluster id is a hash of the set, so servers with different sets
refuse each other's messages. A cluster of one server needs no set.

An external reference sends no set, only ranks. Then the servers introduce themselves through the proxy: each one
repeatedly publishes a list of all servers that it knows. The set is complete when all its members have published the
same one. Each member publishes it several times, so that the others receive it.

*Joining*: the new server asks the reference for its list, and each server on the list for its cluster. It accepts the
first reply. Then it copies the log (see `core.consensus.membership`).
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable
from typing import Any

import msgspec

from coreto.wire.log import APPLY_VERSION, Config, Voter
from coreto.wire.request_readers import read_address
from coreto.wire.services import Members, RankRequest, Request

RETRY_INTERVAL = 0.3
"""Seconds between two rounds of requests. The pause between requests to servers doubles each time."""
ADDRESSES_MAX = 16
"""Maximum servers asked in one round."""
BOOTSTRAP_TOPIC = b"coreto.genesis"
"""The topic on which servers introduce themselves if the reference is external."""
ANNOUNCEMENT_REPEATS = 4
"""Number of times that a server publishes the complete set before it starts."""
KNOWN_SERVERS_MAX = 64
"""Maximum servers that are remembered until the set is complete."""
JOIN_TIMEOUT = 12.0
"""Seconds until a new server reports that it cannot find a cluster."""
JOIN_TIMEOUT_WITHOUT_REFERENCE = 600.0
"""The same, while the cluster is there and only its reference is down."""


class MemberAnnouncement(msgspec.Struct, frozen=True):
    """The message with which a server without data introduces itself to the other servers."""

    count: int
    members: tuple[tuple[str, str, str], ...]
    """The replica id, name and address of each server that the sender knows, beginning with itself."""


class ClusterBootstrap:
    """A server without data that waits until all servers of its new cluster are known."""

    def __init__(self, name: str, replica: str, count: int, address: str) -> None:
        self._request = RankRequest(name, address, replica, 0, count)
        self._me = replica, name, address
        self._count = count
        self._known = {replica: self._me}
        self._published_sets: dict[str, frozenset[str]] = {}
        self._published = 0
        """Number of times that we have published the complete set."""
        self.announces_via_proxy = False
        """Whether the servers introduce themselves, because the reference is external."""
        self.addresses: tuple[str, ...] = ()
        """Replica id and address of each member, alternating. Only used with an external reference."""
        self._replica = replica
        self._ask_at = float("-inf")
        self.config: Config | None = None
        """The voters of the new cluster, once the set is known."""
        self.rank = 0
        self.is_excluded = False
        """Whether the set is complete and does not contain us."""
        self.present = 0
        """Number of servers that wait for the new cluster, including us."""
        if count == 1:
            self.config = Config((Voter(replica, name),))
            self.rank = 1

    @property
    def cluster(self) -> str:
        assert self.config is not None
        return cluster_id_of(voter.replica for voter in self.config.voters)

    def due_request(self, now: float) -> RankRequest | None:
        """Return the next request to the reference, or None if none is due."""
        if self.config is not None or self.is_excluded or now < self._ask_at:
            return None
        self._ask_at = now + RETRY_INTERVAL
        return self._request

    def deadline(self) -> float:
        return self._ask_at

    def on_answer(self, data: dict[str, Any]) -> None:
        """Accept the first complete set of servers."""
        rows, rank = data.get("genesis"), data.get("rank")
        if self.config is not None:
            return
        if not isinstance(rows, list):
            present = data.get("waiting")
            if isinstance(present, int):
                self.present = present
            elif isinstance(rank, int):
                self.announces_via_proxy, self.rank = True, rank
            return
        voters = tuple(Voter(row[0], row[1]) for row in rows if _is_voter_row(row))
        if self._replica not in {voter.replica for voter in voters}:
            self.is_excluded = True
            return
        self.config = Config(voters)
        self.rank = rank if isinstance(rank, int) else 0

    def next_announcement(self) -> MemberAnnouncement:
        """Return the introduction to publish now."""
        others = [row for replica, row in self._known.items() if replica != self._me[0]]
        if len(self._members()) == self._count:
            self._published += 1
        self._published_sets[self._me[0]] = frozenset(self._members())
        self._form_if_agreed()
        return MemberAnnouncement(self._count, (self._me, *others))

    def on_announcement(self, message: MemberAnnouncement) -> None:
        if message.count != self._count or not message.members or len(message.members) > KNOWN_SERVERS_MAX:
            return
        for row in message.members:
            if len(self._known) < KNOWN_SERVERS_MAX:
                self._known.setdefault(row[0], row)
        self.present = len(self._members())
        self._published_sets[message.members[0][0]] = frozenset(_first(message.members, self._count))
        self._form_if_agreed()

    def _members(self) -> list[str]:
        return _first(self._known.values(), self._count)

    def _form_if_agreed(self) -> None:
        members = self._members()
        if self.config is not None or len(members) < self._count:
            return
        if any(self._published_sets.get(member) != frozenset(members) for member in members):
            return
        if self._me[0] not in members:
            self.is_excluded = True
        elif self._published >= ANNOUNCEMENT_REPEATS:
            rows = [self._known[member] for member in sorted(members)]
            self.config = Config(tuple(Voter(replica, name) for replica, name, _address in rows))
            self.addresses = tuple(part for replica, _name, address in rows for part in (replica, address))


class ClusterDiscovery:
    """A server without data that searches for a running cluster. Once it has found one, `cluster` is the id of the
    cluster, and `initial_config` has its initial voters."""

    def __init__(self, now: float) -> None:
        self._ask_at = float("-inf")
        self._pause = RETRY_INTERVAL
        self._until = now + JOIN_TIMEOUT
        self._until_max = now + JOIN_TIMEOUT_WITHOUT_REFERENCE
        self._has_list = False
        """Whether the reference has answered since the latest round of requests."""
        self.waits_for_reference = False
        self._addresses: list[str] = []
        self.cluster = ""
        self.has_other_version = False
        """Whether the cluster uses a different `APPLY_VERSION`."""
        self.initial_config: Config | None = None

    def deadline(self) -> float:
        return self._ask_at

    def has_timed_out(self, now: float) -> bool:
        """Whether the search for a cluster has taken too long."""
        return self.initial_config is None and now >= self._until

    def begin_round_if_due(self, now: float, *, reaches_broker: bool = False) -> bool:
        """Return whether it is time to ask the reference and the servers again.

        If the broker accepts our connection, host and key are right. Then a reference that does not answer is down, and
        that time does not count against `JOIN_TIMEOUT`.
        """
        if now < self._ask_at:
            return False
        self.waits_for_reference, self._has_list = reaches_broker and not self._has_list, False
        if self.waits_for_reference:
            self._until = min(now + JOIN_TIMEOUT, self._until_max)
            self._pause = min(self._pause, JOIN_TIMEOUT / 4)
        self._ask_at = now + self._pause
        if self._addresses:
            self._pause *= 2  # a slow server needs time, and a new request replaces an unanswered one
        return True

    def server_requests(self) -> list[tuple[str, Request]]:
        """Return addresses of servers, each with the request to send there."""
        return [(address, Members()) for address in self._addresses]

    def on_list(self, rows: list[Any]) -> None:
        """Store the addresses of live servers from the reference's list."""
        found = [read_address(row) for row in rows if isinstance(row, dict)]
        self._has_list = True
        self._addresses = [address for address in found if address][:ADDRESSES_MAX]

    def on_members(self, data: dict[str, Any]) -> None:
        """Store the cluster id and the initial voters, as reported by another server."""
        cluster, rows = data.get("cluster"), data.get("genesis")
        if self.initial_config is not None or not isinstance(cluster, str) or not cluster or not isinstance(rows, list):
            return
        if data.get("apply", APPLY_VERSION) != APPLY_VERSION:
            self.has_other_version = True
            return
        voters = tuple(Voter(row[0], row[1]) for row in rows if _is_voter_row(row))
        if voters:
            self.cluster, self.initial_config = cluster, Config(voters)


def cluster_id_of(replicas: Iterable[str]) -> str:
    """Return the id of a new cluster: a hash of its sorted replica ids."""
    return hashlib.sha256("".join(sorted(replicas)).encode()).hexdigest()[:32]


def _first(members: Iterable[tuple[str, str, str]], count: int) -> list[str]:
    return [replica for replica, _name, _address in sorted(members, key=lambda row: (row[1], row[0]))[:count]]


def _is_voter_row(row: object) -> bool:
    """Whether a received row is a (replica id, name) pair."""
    return isinstance(row, list) and len(row) == 2 and all(isinstance(item, str) for item in row)
