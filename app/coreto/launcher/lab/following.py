"""Drives the `FirstMachineFollower` of a server that has joined a lab (see `core.take_over`).

A server learns which machine is first in two ways: from a *greeting* by the machine that it connects to, or from a
*call* by a machine that has taken over. The `FirstMachineFollower` state machine decides whether to trust them. This
driver stores the result in `lab.json`, and turns it into a `Follow` command that makes the server use that machine's
broker, proxy and reference.
"""

from __future__ import annotations

import copy
import threading
import time
from collections.abc import Callable, Sequence

from coreto.core.take_over import FirstMachine, FirstMachineFollower, Reconnect, StoreFirstMachine
from coreto.launcher.data.lab_state import LabFile, LabState
from coreto.launcher.lab.first_machine import roles_at
from coreto.net.role_commands import Follow, decode_command


class FollowerDriver:
    """Stores which first machine the server follows, and derives the server's `Follow` command from that. May be used
    from any thread."""

    def __init__(
        self, file: LabFile, follower: FirstMachineFollower, own_rate: float | None, on_change: Callable[[], None]
    ) -> None:
        """`own_rate`: the server's `--client-rate`, or None to use the first machine's. `on_change` is called when
        `follow_command` or `host` may have changed."""
        self._file = file
        self._follower = follower
        self._own_rate = own_rate
        self._on_change = on_change
        self._has_moved = False
        """Whether the server was ever told to reconnect, which overrides its `--host` flag."""
        self._lock = threading.Lock()

    @property
    def host(self) -> str:
        return self._follower.host

    @property
    def teacher(self) -> bytes:
        """The public half of the teacher's key, if it is known."""
        return self._follower.first.teacher.encode() if self._follower.first else b""

    def follow_command(self) -> Follow | None:
        """Return the command to send to the server, now and after each restart; None while no first machine is
        known."""
        first_machine = self._follower.first
        if first_machine is None:
            return None
        rate = first_machine.client_rate if self._own_rate is None else self._own_rate
        new_host = self.host if self._has_moved else ""
        return Follow(new_host, roles_at(first_machine.host, first_machine.base_port), rate, first_machine)

    def on_greeting(self, first: FirstMachine) -> None:
        self._handle(lambda follower: follower.on_greeting(first))

    def on_call(self, message: bytes) -> bytes:
        """Handle a message from a connection that has the teacher's key. The empty reply only unblocks the caller."""
        if isinstance(caller := decode_command(message), FirstMachine):
            self._handle(lambda follower: follower.on_call(caller, time.monotonic()))
        return b""

    def _handle(self, transition: Callable[[FirstMachineFollower], Sequence[StoreFirstMachine | Reconnect]]) -> None:
        """Try a transition on a copy of the follower, and keep the copy once its state is stored. If it cannot be
        stored, the message counts as lost, and the first machine calls again (docs/design/take-over.md, T2)."""
        with self._lock:
            follower = copy.copy(self._follower)
            for effect in transition(follower):
                if isinstance(effect, Reconnect):
                    self._has_moved = True
                elif not self._file.store(LabState(effect.first)):
                    return
            self._follower = follower
            self._on_change()
