"""Sends requests to other servers in the course protocol, which all student projects use."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec
import zmq

from coreto.net.request_frames import DELIMITER
from coreto.net.security import ClusterKey, inner_address
from coreto.net.sockets import AddressError, Context, Socket, connected_socket, receive_all, send
from coreto.net.worker import Worker
from coreto.roles.role import DRAIN_MAX

STRANGERS_MAX = 32
"""Maximum open connections; the oldest one is closed first."""


class _Stranger(msgspec.Struct, eq=False):
    dealer: Socket
    number: int | None = None
    """The id of the request that has not been answered yet."""


class ExternalPeers:
    """Uses one DEALER socket for each address, and sends one request at a time to each.

    A reply does not say which request it answers. So after an unanswered request, the next one uses a new connection.
    """

    def __init__(self, worker: Worker, context: Context, key: ClusterKey | None = None) -> None:
        """If `key` is given, requests go to the port that requires it."""
        self._worker = worker
        self._context = context
        self._key = key
        self._strangers: dict[str, _Stranger] = {}

    def ask(self, address: str, number: int, body: bytes) -> None:
        """Send a request to an address; do nothing if the address is invalid."""
        stranger = self._strangers.get(address)
        if stranger is not None and stranger.number is not None:
            self._leave(address)
            stranger = None
        stranger = stranger or self._meet(address)
        if stranger is not None:
            stranger.number = number
            send(stranger.dealer, (DELIMITER, body))

    def answers(self, ready: set[Socket]) -> Iterator[tuple[int, bytes]]:
        """Yield the replies that have arrived, each with the id of the request that it answers."""
        for stranger in list(self._strangers.values()):
            if stranger.dealer not in ready:
                continue
            for frames in receive_all(stranger.dealer, DRAIN_MAX):
                if stranger.number is not None:
                    yield stranger.number, frames[-1]
                stranger.number = None

    def _meet(self, address: str) -> _Stranger | None:
        try:
            inner = inner_address(address, self._key)
            dealer = connected_socket(self._context, zmq.DEALER, inner, patient=True, key=self._key)
        except (AddressError, ValueError):
            return None
        if len(self._strangers) >= STRANGERS_MAX:
            self._leave(next(iter(self._strangers)))
        made = self._strangers[address] = _Stranger(self._worker.listen(dealer))
        return made

    def _leave(self, address: str) -> None:
        self._worker.drop(self._strangers.pop(address).dealer)
