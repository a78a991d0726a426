"""What a cluster needs once other machines can reach it: its keys, its arrangement, and the calls to its servers."""

from __future__ import annotations

from collections.abc import Callable, Collection
from pathlib import Path

import msgspec

from coreto.launcher.addresses import Addresses
from coreto.launcher.first_machine import Caller, next_generation, roles_at, sealed
from coreto.launcher.key_file import TEACHER_KEY_FILE, own_key
from coreto.launcher.lab_state import LabState, read_lab_state, write_lab_state
from coreto.net.role_commands import FirstMachine, Follow
from coreto.net.security import Gatekeeper
from coreto.net.sockets import Context


class Opening:
    """The part of `coreto up` that faces the other machines of a lab."""

    def __init__(self, context: Context, folder: Path, cluster: str) -> None:
        """Raise `ExplainedError` if a key or the arrangement cannot be read."""
        self._context = context
        self._folder = folder
        self.key = own_key(folder)
        self._teacher = own_key(folder, TEACHER_KEY_FILE)
        blank = LabState(FirstMachine(cluster, "", 0, 0.0, "", next_generation(0)))
        self.arrangement = read_lab_state(folder, cluster) or blank
        self._caller: Caller | None = None
        self._gatekeeper = Gatekeeper(context, self.key)
        self._gatekeeper.start()

    def describe(self, addresses: Addresses, client_rate: float) -> None:
        """Remember where this machine listens, and tell the servers soon."""
        first = self.arrangement.first
        if not self.arrangement.is_replaced:
            first = msgspec.structs.replace(
                first,
                host=addresses.advertised_host,
                base_port=addresses.base_port,
                client_rate=float(client_rate),
                teacher=self._teacher.public.decode(),
            )
        self._keep(msgspec.structs.replace(self.arrangement, first=sealed(first, self._teacher), listen=addresses.host))
        self.call_soon()

    def start_calling(self, present: Callable[[], Collection[str]], seeds: list[str]) -> None:
        """For the arguments, see `Caller`."""
        self._caller = Caller(self._context, (self.key, self._teacher), lambda: self.arrangement, present, seeds)
        self._caller.start()

    def call_soon(self) -> None:
        if self._caller is not None:
            self._caller.tell(b"call")

    def accept_successor(self) -> bool:
        """Return True if another machine has just turned out to be the first one, or has a new address."""
        successor = self._caller.successor if self._caller else None
        if successor is None or successor == self.arrangement.first:
            return False
        self._keep(msgspec.structs.replace(self.arrangement, first=successor, is_replaced=True))
        return True

    def order(self) -> Follow:
        """Return what the servers of this machine must be told."""
        first = self.arrangement.first
        return Follow("", roles_at(first.host, first.base_port), first.client_rate)

    def stop_calling(self) -> None:
        if self._caller is not None:
            self._caller.stop()
            self._caller.join()

    def close(self) -> None:
        self.stop_calling()
        self._gatekeeper.stop()

    def _keep(self, arrangement: LabState) -> None:
        self.arrangement = arrangement
        write_lab_state(self._folder, arrangement)
