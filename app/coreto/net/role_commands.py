"""Commands to a running role. Each is one line of JSON.

A role in a thread receives them on its control socket, a role in a separate process on its standard input.
"""

from __future__ import annotations

import msgspec

from coreto.core.take_over import FirstMachine
from coreto.faults.fault import ControlRequest
from coreto.faults.links import AnyLinkFault
from coreto.faults.roles import AnyRoleFault
from coreto.wire.codec import typed_decoder

WHOM_DO_YOU_FOLLOW = b"?"
"""Any program with the cluster's key may send this to a server's port for peers (take-over.md)."""


class PutFaults(ControlRequest, frozen=True, tag="put_faults"):
    """From now on, apply exactly these faults between roles."""

    faults: tuple[AnyLinkFault, ...]


class RoleStopped(ControlRequest, frozen=True, tag="gone"):
    """Sent to the other roles when the role `name` has stopped."""

    name: str


class RoleRestarted(ControlRequest, frozen=True, tag="back"):
    """Sent to the other roles when the role `name` is running again."""

    name: str


class HostChanged(ControlRequest, frozen=True, tag="moved"):
    """Sent when the address of this computer has changed from `former` to `host`."""

    former: str
    host: str


class Follow(ControlRequest, frozen=True, tag="follow"):
    """Tell clients these `roles` (see `ServerList`), and limit them to `client_rate`. Unless `host` is empty, connect
    to broker, proxy and reference there."""

    host: str
    roles: dict[str, str]
    client_rate: float
    first: FirstMachine | None = None
    """The answer to `WHOM_DO_YOU_FOLLOW`."""


class RecordMessages(ControlRequest, frozen=True, tag="record_messages"):
    """From now on, record messages, in addition to all other events."""


class RecordHeartbeats(ControlRequest, frozen=True, tag="record_heartbeats"):
    """If messages are recorded, include the heartbeats for this many seconds (see `journal.heartbeat_window`)."""

    seconds: float


class HoldClockRounds(ControlRequest, frozen=True, tag="hold_clock_rounds"):
    """Give up the current comparison of clocks, and begin none for this many seconds; 0 ends the wait."""

    seconds: float


class ReportConfirmed(ControlRequest, frozen=True, tag="confirmed"):
    """Sent to a server started with `coreto server` when its report with this number has arrived. `time`: when the
    confirmation was sent, in Unix seconds on the sender's clock."""

    number: int
    time: float


class Mark(ControlRequest, frozen=True, tag="mark"):
    """Ask for a confirmation with this number when all earlier commands have been carried out."""

    number: int


AnyCommand = (
    PutFaults
    | RoleStopped
    | RoleRestarted
    | HostChanged
    | FirstMachine
    | Follow
    | RecordMessages
    | RecordHeartbeats
    | HoldClockRounds
    | ReportConfirmed
    | Mark
    | AnyRoleFault
)


def encode_command(command: ControlRequest | FirstMachine) -> bytes:
    """Return a command as one line, without the trailing newline."""
    return msgspec.json.encode(command)


def decode_command(line: bytes) -> AnyCommand | None:
    """Parse the command in a line; return None if there is none."""
    try:
        command: AnyCommand = typed_decoder(AnyCommand, "json")(line)
    except msgspec.DecodeError:
        return None
    return command
