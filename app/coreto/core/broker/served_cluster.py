"""Decides which cluster a broker or a reference serves: only one at a time (rule M7 of docs/design/replication.md).

A broker that gave requests to two clusters would lose messages: each cluster stores only its own. `coreto up` tells its
broker and its reference the id of its cluster. Any other broker or reference serves the first cluster that it hears
from. It serves a different one only after all servers of the first have been silent for `REPLACE_AFTER` seconds. So a
cluster can be replaced without restarting the broker and the reference.

After a restart, a broker may hear a new cluster before the one that it served until then. So every heartbeat says
whether its sender has been served since it started. If it has, its cluster is served immediately, otherwise only after
`heartbeat_timeout` seconds.

A server of another cluster should stop, and tell its user why. But if the served cluster was stopped a moment ago, the
other one is probably its replacement, and must wait. So its servers are told to stop only if the served cluster is
still alive `heartbeat_timeout` seconds after they arrived.
"""

from __future__ import annotations

import msgspec

REPLACE_AFTER = 10.0
"""Seconds without a heartbeat after which a different cluster may be served."""
WAITING_MAX = 16
"""Maximum other clusters that are remembered."""
REFUSED_MAX = 16
"""Maximum servers of other clusters that are reported."""


class WaitingCluster(msgspec.Struct):
    """A cluster that is not served."""

    since: float
    last_heartbeat_at: float


class ServedCluster:
    """The cluster that a broker or a reference serves."""

    def __init__(self, heartbeat_timeout: float, cluster: str = "") -> None:
        """`heartbeat_timeout`: seconds in which every live server sends a heartbeat. `cluster`: the id of the only
        cluster that may be served, or an empty string if it may be any."""
        self._heartbeat_timeout = heartbeat_timeout
        self._cluster = cluster
        self._is_fixed = bool(cluster)
        self._last_heartbeat_at = float("-inf")
        self._waiting: dict[str, WaitingCluster] = {}
        self._refused: set[str] = set()

    @property
    def cluster(self) -> str:
        """The id of the cluster, or an empty string if none is served yet."""
        return self._cluster

    def admits(self, cluster: str, now: float, *, was_served: bool) -> bool:
        """Handle a heartbeat from a server of `cluster`, and return whether this cluster is served."""
        if cluster != self._cluster and not self.is_free_for(cluster, now, was_served=was_served):
            return False
        self.serve(cluster, now)
        return True

    def is_free_for(self, cluster: str, now: float, *, was_served: bool) -> bool:
        """Record a heartbeat of `cluster`, which is not served yet, and return whether it may be served from now on."""
        waiting = self._waiting.get(cluster)
        if waiting is None or now - waiting.last_heartbeat_at > self._heartbeat_timeout:
            self._waiting.pop(cluster, None)
            if len(self._waiting) >= WAITING_MAX:
                oldest = next(iter(self._waiting))
                del self._waiting[oldest]
            waiting = self._waiting[cluster] = WaitingCluster(since=now, last_heartbeat_at=now)
        waiting.last_heartbeat_at = now
        is_served_cluster_gone = not self._is_fixed and now - self._last_heartbeat_at >= REPLACE_AFTER
        has_waited_long_enough = now - waiting.since >= self._heartbeat_timeout
        return is_served_cluster_gone and (was_served or has_waited_long_enough)

    def serve(self, cluster: str, now: float) -> None:
        self._cluster = cluster
        self._last_heartbeat_at = now

    def must_stop(self, cluster: str) -> bool:
        """Return whether the servers of `cluster`, which is waiting, must stop."""
        if self._is_fixed:
            return True
        seconds_both_were_alive = self._last_heartbeat_at - self._waiting[cluster].since
        return seconds_both_were_alive >= self._heartbeat_timeout

    def record_refusal(self, replica: str) -> bool:
        """Remember that a server was told to stop, and return whether this should be reported."""
        is_new = replica not in self._refused and len(self._refused) < REFUSED_MAX
        if is_new:
            self._refused.add(replica)
        return is_new
