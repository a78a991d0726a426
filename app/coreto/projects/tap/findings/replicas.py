"""Detects accepted chat messages that were not seen to reach a server (the `not_copied` finding).

Only a system that replicates is judged, which its first recognised copy shows. Servers copy nothing before part 5 of
the assignment, or if they share a database, and neither is a bug.

A server is expected to get a post only if it stayed connected for `COPY_SECONDS` after it. If each server has its own
address, the finding names the one that lacks a post. On a shared address, the owner of a socket is only inferred, so
the post's arrivals are counted instead: two arrivals can't have reached three servers, whoever owns the sockets.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import NamedTuple

from coreto.projects.tap.chat_message_paths import POSTS_MAX, Post
from coreto.projects.tap.findings.listing import Findings, Key
from coreto.projects.tap.hosts import Hosts
from coreto.projects.tap.message import Host, WireMessage

COPY_SECONDS = 15.0
"""Time for a copy to arrive. Some servers exchange their data only with each heartbeat."""


class _ExpectedAtServer(NamedTuple):
    post: Post
    server: Host

    @property
    def key(self) -> Key:
        return Key("not_copied", (self.server,))

    @property
    def is_met(self) -> bool:
        return self.server in self.post.routes_by_server


class _ExpectedArrivals(NamedTuple):
    post: Post
    server_count: int

    @property
    def key(self) -> Key:
        return Key("not_copied", (), "shared_address")

    @property
    def is_met(self) -> bool:
        return self.post.has_common_text or self.post.arrival_count >= self.server_count


_Expectation = _ExpectedAtServer | _ExpectedArrivals


class ReplicaWatcher:
    """Follows each accepted post until it has reached every server."""

    def __init__(self, findings: Findings, hosts: Hosts, has_unread: Callable[[Host], bool]) -> None:
        self.copy_count = 0
        """The number of messages that were recognised as copies of posts."""
        self._findings = findings
        self._hosts = hosts
        self._has_unread = has_unread
        self._travelling: deque[tuple[float, Post]] = deque(maxlen=POSTS_MAX)
        """The posts whose copies may still be on their way, each with the time at which it was accepted."""
        self._reported: deque[_Expectation] = deque(maxlen=POSTS_MAX)
        """The reported cases, which a late copy withdraws."""
        self._serving_connections: set[int] = set()
        """The open connections on which a client's request was answered. Each server has at least one."""

    def on_reply(self, reply: WireMessage) -> None:
        if reply.receiver.role in ("broker", "client"):
            self._serving_connections.add(reply.connection)

    def on_accepted(self, post: Post, time: float) -> None:
        if post.text:
            self._travelling.append((time, post))

    def on_copy(self) -> None:
        self.copy_count += 1

    def on_closed(self, connection: int) -> None:
        self._serving_connections.discard(connection)

    def check(self, now: float) -> None:
        still_unmet: deque[_Expectation] = deque(maxlen=POSTS_MAX)
        for expectation in self._reported:
            if expectation.is_met:
                self._findings.withdraw(expectation.key, expectation.post.id)
            else:
                still_unmet.append(expectation)
        self._reported = still_unmet
        replicas = self._replicas()
        while self._travelling and self._travelling[0][0] <= now - COPY_SECONDS:
            accepted_at, post = self._travelling.popleft()
            if post.may_have_hidden_copies:
                continue
            running = [server for server in replicas if self._was_running(server, accepted_at, now)]
            for expectation in self._expectations(post, running):
                if not expectation.is_met:
                    self._reported.append(expectation)
                    key = expectation.key
                    self._findings.add(key, accepted_at, post.id, text=post.text, cause=key.detail)

    def _expectations(self, post: Post, servers: list[Host]) -> list[_Expectation]:
        if not any(server.addresses for server in servers):
            return [_ExpectedAtServer(post, server) for server in servers]
        # Either count alone may be too high. A dead server seems to run on if it was given another's open socket, and a
        # server with worker threads answers on several connections.
        names = {server.alias for server in servers if server.alias}
        return [_ExpectedArrivals(post, min(len(names), len(self._serving_connections)))]

    def _replicas(self) -> list[Host]:
        """Return the servers that should have every post. Before the part with the reference, servers know nothing of
        each other, so there are none."""
        hosts = self._hosts
        if not self.copy_count or hosts.is_partial or all(host.role != "reference" for host in hosts.all):
            return []
        return [host for host in hosts.all if host.role == "server" and not host.is_socket]

    def _was_running(self, server: Host, accepted_at: float, now: float) -> bool:
        """Whether a server ran, and all its traffic was read, from a post's acceptance until its copy was due."""
        _left_at, returned_at = server.last_outage
        has_started = 0 < max(server.first_time, returned_at) <= accepted_at
        has_stayed = not server.is_down and server.connected_until(now) >= accepted_at + COPY_SECONDS
        return has_started and has_stayed and not self._has_unread(server)
