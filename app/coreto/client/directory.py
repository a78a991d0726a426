"""Where a cluster is. All clients of a process share one directory, and any address that works yields the others."""

from __future__ import annotations

import socket
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Self

from coreto.client.reference_list import Listed, ServerAnswer, ask_each
from coreto.net.own_address import host_of
from coreto.net.sockets import Context
from coreto.wire.server_list import ENTRANCES, ServerList, take_server_list

PATIENCE_MS = 1000
"""Maximum wait for a server to accept a connection, and then to answer, in milliseconds."""
ROUNDS_MAX = 3
"""Rounds of requests that find every server: any server names the coordinator, which names the learners."""


class Directory:
    """The latest addresses that any client of this process has learnt. May be used from any thread."""

    def __init__(self, latest: ServerList | None = None) -> None:
        self.latest = latest
        self.moved: Mapping[str, str] = {}
        """The new addresses of `broker`, `proxy`, `reference` and `journal`, once their machine has been replaced."""

    @classmethod
    def of_servers(cls, servers: dict[str, str]) -> Self:
        """Return a directory that begins with these addresses of servers, by name."""
        return cls(ServerList("", "", servers))

    def address_of(self, role: str, given: str) -> str:
        """Return where a role is now. `given`: where it was when this process started."""
        return self.moved.get(role, given)

    @property
    def servers(self) -> dict[str, str]:
        """The address of each known server, by name."""
        return self.latest.servers | self.latest.learners if self.latest else {}

    def ask_servers(self, context: Context, seeds: Sequence[str] = ()) -> list[Listed]:
        """Return the servers that answer, in order of rank, without the help of the reference.

        `seeds`: further addresses at which a server or a broker of the cluster may listen.
        """
        for reply in _ask_status(context, listening(seeds)):
            self._learn(reply)
        asked: set[str] = set()
        live: dict[str, Listed] = {}
        for _round in range(ROUNDS_MAX):
            addresses = sorted(set(self.servers.values()) - asked)
            asked.update(addresses)
            for reply in _ask_status(context, listening(addresses)):
                if self._learn(reply) and isinstance(rank := reply.get("rank"), int):
                    name = str(reply.get("name"))
                    live[name] = Listed(name, rank, reply.server.address, _coordinates(reply))
        return sorted(live.values(), key=lambda server: (server.rank, server.name))

    def _learn(self, reply: ServerAnswer) -> bool:
        """Keep the list in a reply, and return True, unless it is missing or from another cluster."""
        listed = take_server_list(reply.answer.data) if reply.answer else None
        if listed is None or (self.latest and self.latest.cluster not in ("", listed.cluster)):
            return False
        self.latest = listed
        return True


def listening(addresses: Sequence[str]) -> list[str]:
    """Return the addresses that accept a connection. ZeroMQ does not report a refusal: it would keep trying."""
    with ThreadPoolExecutor(max(1, len(addresses)), "coreto-probe") as pool:
        return [address for address, is_up in zip(addresses, pool.map(_accepts, addresses), strict=True) if is_up]


def _accepts(address: str) -> bool:
    if not address.startswith("tcp:"):
        return True
    try:
        socket.create_connection((host_of(address), int(address.rpartition(":")[2])), PATIENCE_MS / 1000).close()
    except (OSError, ValueError, OverflowError):
        return False
    return True


def _ask_status(context: Context, addresses: Sequence[str]) -> list[ServerAnswer]:
    """Return the replies of these servers. The coordinator's comes last, because its list is the best."""
    servers = [Listed("", 0, address, coordinator=False) for address in addresses]
    replies = ask_each(context, servers, "status", patience_ms=PATIENCE_MS, data={ENTRANCES: True})
    return sorted(replies, key=_coordinates)


def _coordinates(reply: ServerAnswer) -> bool:
    return bool(reply.get("role") == "coordinator")
