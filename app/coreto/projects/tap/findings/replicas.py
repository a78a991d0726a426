"""Detects accepted chat messages that were not seen to reach a server (the `not_copied` finding).

It counts what the Copies tab shows. A server is expected to get a post only if it stayed connected for `COPY_SECONDS`
after it. Servers may also share a database, which the traffic does not show.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from coreto.projects.tap.chat_message_paths import POSTS_MAX, Post
from coreto.projects.tap.findings.listing import Findings, Key
from coreto.projects.tap.hosts import Hosts
from coreto.projects.tap.message import Host

COPY_SECONDS = 15.0
"""Time for a copy to arrive. Some servers exchange their data only with each heartbeat."""


class ReplicaWatcher:
    """Follows each accepted post until it has reached every server."""

    def __init__(self, findings: Findings, hosts: Hosts, has_unread: Callable[[Host], bool]) -> None:
        self._findings = findings
        self._hosts = hosts
        self._has_unread = has_unread
        self._travelling: deque[tuple[float, Post]] = deque(maxlen=POSTS_MAX)
        """The posts whose copies may still be on their way, each with the time at which it was accepted."""
        self._missing: deque[tuple[Post, Host]] = deque(maxlen=POSTS_MAX)
        """The reported cases, which a late copy withdraws."""

    def on_accepted(self, post: Post, time: float) -> None:
        if post.text:
            self._travelling.append((time, post))

    def check(self, now: float) -> None:
        still_missing: deque[tuple[Post, Host]] = deque(maxlen=POSTS_MAX)
        for post, server in self._missing:
            if _may_have_reached(post, server):
                self._findings.withdraw(Key("not_copied", (server,)), post.id)
            else:
                still_missing.append((post, server))
        self._missing = still_missing
        servers = self._replicas()
        while self._travelling and self._travelling[0][0] <= now - COPY_SECONDS:
            accepted_at, post = self._travelling.popleft()
            if post.may_have_hidden_copies:
                continue
            # On a shared address, a copy may have gone to a socket whose program is unknown: that could be any server.
            if any(receiver.role != "server" or receiver.is_socket for receiver in post.routes_by_server):
                continue
            for server in servers:
                if not _may_have_reached(post, server) and self._was_running(server, accepted_at, now):
                    self._missing.append((post, server))
                    self._findings.add(Key("not_copied", (server,)), accepted_at, post.id, text=post.text)

    def _replicas(self) -> list[Host]:
        """Return the servers that should have every post. Before the part with the reference, servers know nothing of
        each other, so there are none."""
        hosts = self._hosts
        if hosts.is_partial or all(host.role != "reference" for host in hosts.all):
            return []
        return [host for host in hosts.all if host.role == "server" and not host.is_socket]

    def _was_running(self, server: Host, accepted_at: float, now: float) -> bool:
        """Whether a server ran, and all its traffic was read, from a post's acceptance until its copy was due."""
        _left_at, returned_at = server.last_outage
        has_started = 0 < max(server.first_time, returned_at) <= accepted_at
        has_stayed = not server.is_down and server.connected_until(now) >= accepted_at + COPY_SECONDS
        return has_started and has_stayed and not self._has_unread(server)


def _may_have_reached(post: Post, server: Host) -> bool:
    """Whether a server has a post, or may have it. On a shared address, the owner of each socket is only inferred, so
    any copy may be the one for this server: the post is missing only if it went nowhere after the client's request."""
    if server in post.routes_by_server:
        return True
    return bool(server.addresses) and sum(map(len, post.routes_by_server.values())) > 1
