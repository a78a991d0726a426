"""Filters incoming messages from other servers.

Every message names its cluster, the replica id of its receiver, and the *incarnation* of its sender, which counts the
sender's starts. Three kinds of messages are dropped:

- One from another cluster, whose log has nothing in common with ours.
- One for another replica id, such as the server that ran at our address before its disk was wiped.
- One with a lower incarnation than we have seen from its sender. It was sent before a restart, and delayed.
"""

from __future__ import annotations

from coreto.core.consensus.context import Context
from coreto.core.server.handshake import HelloHandshake
from coreto.journal.events import ClusterRefused
from coreto.wire.peer import Hello, PeerMessage

CLUSTERS_MAX = 16
"""Maximum other clusters that are reported."""


class MessageFilter:
    """Rejects messages from another cluster, for another replica, or from an earlier incarnation of their sender."""

    def __init__(self, context: Context, handshake: HelloHandshake) -> None:
        self._identity = context.identity
        self._handshake = handshake
        self._outbox = context.outbox
        self._incarnations: dict[str, int] = {}
        """The latest incarnation of each peer, by replica id."""
        self._reported_clusters: set[str] = set()

    def admits(self, message: PeerMessage) -> bool:
        if message.cluster != self._identity.cluster:
            self._report_other_cluster(message)
            return False
        is_for_us = message.receiver in ("", self._identity.replica)
        return is_for_us and self._check_incarnation(message)

    def _report_other_cluster(self, message: PeerMessage) -> None:
        """Report a message from a server of another cluster, once for each cluster."""
        if message.cluster not in self._reported_clusters and len(self._reported_clusters) < CLUSTERS_MAX:
            self._reported_clusters.add(message.cluster)
            name = self._identity.name
            self._outbox.report(ClusterRefused(role="server", name=name, sender=message.sender, other=message.cluster))

    def _check_incarnation(self, message: PeerMessage) -> bool:
        """Return whether a message was sent after its sender's last restart. Record a restart that is new to us."""
        if isinstance(message, Hello):
            # A server sends HELLO when it starts. An old incarnation in it means that its disk was restored from an old
            # copy, and it must get our reply, which halts it (`PeerMemory`).
            return True
        latest_incarnation = self._incarnations.get(message.sender, 0)
        if message.incarnation < latest_incarnation:
            return False
        if latest_incarnation and message.incarnation > latest_incarnation:
            self._handshake.on_peer_restarted(message.sender)
        self._incarnations[message.sender] = message.incarnation
        return True
