"""The active faults of a running cluster, and the state of its roles."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal

import msgspec

from coreto.faults.fault import Fault
from coreto.faults.links import LINK_FAULTS, AnyLinkFault, LinkFault
from coreto.faults.roles import ROLE_FAULTS, AnyRoleFault, Kill, Pause, RoleFault
from coreto.journal.events import AddressChanged, DiskRoom, FaultChanged, StreamTrouble
from coreto.texts import _

State = Literal["running", "paused", "killed", "down"]
"""`down`: the role stopped by itself and was not restarted."""


class RoleState(msgspec.Struct, frozen=True):
    """The state of one role, and its active faults."""

    name: str
    state: State = "running"
    faults: tuple[AnyRoleFault, ...] = ()


class FaultsInForce(msgspec.Struct, frozen=True):
    """The state of every role, and the active faults between roles."""

    roles: tuple[RoleState, ...]
    links: tuple[AnyLinkFault, ...]
    warnings: tuple[AddressChanged | DiskRoom | StreamTrouble, ...] = ()
    """Problems of the computer on which the roles run, and of the NATS stream."""


BY_CODE: dict[str, type[Fault]] = {fault.code(): fault for fault in (*ROLE_FAULTS, *LINK_FAULTS)}


def fault_of(event: FaultChanged) -> type[Fault]:
    """Return the class of the fault in a journal event, or `Fault` if the fault is unknown."""
    return BY_CODE.get(event.fault, Fault)


def tell(faults: FaultsInForce) -> list[tuple[str, str]]:
    """Return (affected role or link, description) for each active fault."""
    told = [(role.name, words) for role in faults.roles for words in _role_words(role)]
    for place, fault in enumerate(faults.links):
        back = msgspec.structs.replace(fault, source=fault.target, target=fault.source)
        if back not in faults.links[:place]:
            arrow = "↔" if back in faults.links else "→"
            told.append((f"{fault.source} {arrow} {fault.target}", _describe(fault)))
    return told


def _role_words(role: RoleState) -> Iterator[str]:
    match role.state:
        case "paused":
            yield _describe(Pause(role.name))
        case "killed":
            yield _describe(Kill(role.name))
        case "down":
            yield _("stopped by itself; type /restart to start it again")
    yield from map(_describe, role.faults)


def _describe(fault: RoleFault | LinkFault) -> str:
    return fault.fill(fault.in_force, fault.event())
