"""Prepares a data folder, so that `coreto up` on it replaces the first machine of a running lab."""

from __future__ import annotations

import itertools
import secrets

import msgspec

from coreto.client.direct_requests import ask_direct
from coreto.client.directory import Directory
from coreto.client.errors import ClientError, UnreachableError
from coreto.client.reference_list import Listed
from coreto.core.broker.rate_limit import CLIENT_RATE
from coreto.core.consensus.bootstrap import Newcomer
from coreto.launcher import addresses as ports
from coreto.launcher.first_machine import call, next_generation
from coreto.launcher.folder import DataFolder, FolderError
from coreto.launcher.key_file import TEACHER_KEY_FILE, keep_key
from coreto.launcher.lab_state import LabState, read_lab_state, write_lab_state
from coreto.net.role_commands import FirstMachine
from coreto.net.security import ClusterKey
from coreto.net.sockets import Context
from coreto.store.server import Birth, opened
from coreto.texts import ExplainedError, Sentence, _

REPLACED_MAX = 16
"""Maximum addresses of earlier first machines that are remembered."""


def take_over(
    context: Context, folder: DataFolder, host: str, base_port: int, key: ClusterKey, teacher: ClusterKey | None
) -> list[Listed]:
    """Store the keys, the next generation and a new learner in a locked folder, and return the lab's live servers.

    `host`: any machine with a server. Without `teacher`, no server will follow by itself. If this raises
    `ExplainedError`, the folder is unchanged.
    """
    directory = Directory()
    live = directory.ask_servers(context, [f"tcp://{host}:{base_port + port}" for port in ports.SERVER_PORTS])
    if not live:
        raise UnreachableError(
            _("No server answers at {host}: give --take-over the address of a machine whose server runs.", host=host)
        )
    newcomer = _ask_members(context, live, key)
    births = folder.births()
    if any(birth.cluster != newcomer.cluster for birth in births):
        raise FolderError(
            _(
                "The folder {folder} already contains a cluster and was left unchanged: choose another folder with "
                "--data.",
                folder=folder.path,
            )
        )
    first = FirstMachine(newcomer.cluster, "", base_port, CLIENT_RATE, "", next_generation(1))
    if teacher is not None:
        first = _succeed(call(context, live, key, teacher, None))
        keep_key(folder.path, teacher, TEACHER_KEY_FILE)
    keep_key(folder.path, key)
    before = read_lab_state(folder.path, newcomer.cluster)
    has_joined = before.has_joined if before else not births
    write_lab_state(folder.path, LabState(first, has_joined=has_joined, is_teachers=teacher is not None))
    if not births:
        _add_learner(folder, newcomer, live, set(directory.servers), base_port)
    return live


def _ask_members(context: Context, live: list[Listed], key: ClusterKey) -> Newcomer:
    coordinator = next((server for server in live if server.coordinator), None)
    if coordinator is None:
        raise ExplainedError(
            _(
                "The servers that answer ({names}) have no coordinator. Start a majority of the voters, and try "
                "again. If they are lost, see `coreto recover`.",
                names=", ".join(server.name for server in live),
            )
        )
    newcomer = Newcomer(0.0)
    try:
        newcomer.on_members(ask_direct(context, coordinator.address, "members", key=key).data)
    except ClientError:
        raise ExplainedError(
            _("{name} does not accept the code in --join: use the join code of this lab.", name=coordinator.name)
        ) from None
    if newcomer.genesis is None:
        raise ExplainedError(str(Sentence("other_version")))
    return newcomer


def _succeed(former: FirstMachine | None) -> FirstMachine:
    if former is None:
        raise ExplainedError(_("No server accepts the code in --teacher: use the one that /invite teacher showed."))
    replaced = (*former.replaced, former.host)[-REPLACED_MAX:]
    return msgspec.structs.replace(former, generation=next_generation(former.generation[0]), replaced=replaced)


def _add_learner(folder: DataFolder, cluster: Newcomer, live: list[Listed], names: set[str], base_port: int) -> None:
    """Create a server with a name and a rank that no other has, not even one of the lost machine."""
    assert cluster.genesis is not None
    names |= {voter.name for voter in cluster.genesis.voters}
    ranks = {server.rank for server in live}
    unused = (rank for rank in itertools.count(1) if rank not in ranks and f"s{rank}" not in names)
    rank = next(rank for rank in unused if ports.is_free("0.0.0.0", base_port + ports.FIRST_SERVER + rank))
    with opened(folder.server(f"s{rank}")) as store:
        store.store_birth(Birth(f"s{rank}", secrets.token_hex(16), cluster.cluster, cluster.genesis, rank))
