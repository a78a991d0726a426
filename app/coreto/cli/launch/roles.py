"""The commands that run one role: `reference`, `broker`, `proxy`, `server`."""

from __future__ import annotations

import argparse
import os
import socket
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

import msgspec

from coreto.cli.launch.dialects import chosen_dialect
from coreto.cli.launch.role_options import (
    client_rate,
    default_folder,
    here,
    journal_there,
    known_as,
    lacks_key,
    listening,
    role_key,
    secret_file,
    server_folder,
    server_port,
    there,
    unknown_host,
    unreachable,
)
from coreto.cli.launch.role_program import run_role
from coreto.cli.operate.find_cluster import follow_host
from coreto.cli.printing import say
from coreto.cli.statuses import USAGE, CommandError
from coreto.core.settings import Settings
from coreto.launcher import addresses as ports
from coreto.launcher.first_machine import Following, roles_at
from coreto.launcher.folder import FolderLock
from coreto.launcher.key_file import keep_key, own_secret
from coreto.launcher.lab_state import read_lab_state
from coreto.launcher.nats import check_client
from coreto.launcher.offline.locked_folder import REFERENCE_LOCK, SERVER_LOCK
from coreto.launcher.offline.upgrade import upgrade
from coreto.net.connection_limiter import has_open_address
from coreto.net.own_address import LOOPBACK, has_address, host_of, is_loopback, own_host, with_host
from coreto.net.security import ClusterKey
from coreto.net.sockets import was_bound
from coreto.net.worker import Worker
from coreto.roles.broker import BrokerRole
from coreto.roles.proxy import make_proxy
from coreto.roles.reference import ReferenceRole
from coreto.roles.role import Shared
from coreto.roles.server import ServerAddresses, ServerRole
from coreto.roles.view import ViewRole
from coreto.store.files import make_folder
from coreto.store.server import Birth, read_birth
from coreto.texts import N_, Catalogue, _, plural
from coreto.wire.dialect import PLAIN
from coreto.wire.names import clean_name
from coreto.wire.refusal import RefusalError

WIRE_LANGUAGE = "pt"
"""Error messages in replies are Portuguese by default, as in the course (architecture.md §11)."""


def run_reference(options: argparse.Namespace) -> int:
    binds = here(options, options.bind, ports.REFERENCE, ports.REFERENCE_OTHER)
    folder = Path(options.data) if options.data else default_folder("reference")
    settings = Settings(
        dialect=chosen_dialect(options), client_rate=client_rate(options, [host_of(bind) for bind in binds])
    )
    key = role_key(options)
    return _locked(
        options,
        folder,
        REFERENCE_LOCK,
        lambda: run_role(
            lambda context, sink: ReferenceRole(
                Shared(context, _catalogue(options), sink, settings), binds, folder, key=key, cluster=options.cluster
            ),
            lambda role: _reference_bound(options, binds, folder, key),
            options,
            binds,
            folder=folder,
            key=key,
        ),
    )


def run_broker(options: argparse.Namespace) -> int:
    if options.foreign_backend and not options.foreign_servers:
        raise CommandError(
            _("--foreign-backend works only with --foreign-servers: add --foreign-servers, or leave out both."), USAGE
        )
    fronts = here(options, options.frontend, ports.BROKER)
    foreign = here(options, options.foreign_backend, ports.FOREIGN_BACKEND) if options.foreign_servers else []
    backs = [] if foreign and not options.backend else here(options, options.backend, ports.BACKEND)
    rate = client_rate(options, [host_of(front) for front in fronts])
    settings = Settings(dialect=chosen_dialect(options), client_rate=rate)
    key = role_key(options)
    owner = own_secret(secret_file())
    return run_role(
        lambda context, sink: BrokerRole(
            Shared(context, _catalogue(options), sink, settings),
            fronts,
            backs,
            key=key,
            owner=owner,
            foreign_backends=foreign,
            cluster=options.cluster,
        ),
        lambda role: listening(options, role.name, [*fronts, *backs, *foreign]),
        options,
        [*fronts, *backs, *foreign],
        key=key,
    )


def run_proxy(options: argparse.Namespace) -> int:
    ins, outs = here(options, options.xsub, ports.XSUB), here(options, options.xpub, ports.XPUB)
    key = role_key(options)
    return run_role(
        lambda context, sink: make_proxy(context, ins, outs, key, sink, chosen_dialect(options)),
        lambda role: listening(options, role.name, [*ins, *outs]),
        options,
        [*ins, *outs],
        key=key,
    )


def run_view(options: argparse.Namespace) -> int:
    dialect = chosen_dialect(options) or PLAIN
    words = dialect.publications.format
    binds = here(options, options.bind, ports.VIEWS[words])
    proxy = there(options, options.proxy_sub, ports.XPUB)
    return run_role(
        lambda context, sink: ViewRole(context, f"view-{words}", dialect, binds, proxy, sink),
        lambda role: listening(options, role.name, binds, host_of(proxy)),
        options,
        binds,
    )


def run_server(options: argparse.Namespace) -> int:
    options.name = options.name or _own_name()
    folder = Path(options.data) if options.data else server_folder(options.name)
    key = role_key(options, folder)
    problem = unknown_host(options) or _misplaced(_server_addresses(options, 0, key))
    if problem:
        raise CommandError(problem, USAGE)
    with ExitStack() as claims:
        return _locked(options, folder, SERVER_LOCK, lambda: _run_server(options, folder, key, claims))


def _own_name() -> str:
    host = socket.gethostname()
    try:
        return clean_name(host)
    except RefusalError:
        message = _(
            "The name of this machine, {host}, cannot be used as the name of a server: choose "
            "another name with --name.",
            host=host,
        )
        raise CommandError(message, USAGE) from None


def _misplaced(places: ServerAddresses) -> str:
    others = [places.reference, places.broker, places.broker_rep, places.proxy]
    inner = [] if places.broker_rep else [places.broker, places.proxy]
    return lacks_key(places.key, inner) or unreachable(places.advertise, [address for address in others if address])


def _run_server(options: argparse.Namespace, folder: Path, key: ClusterKey | None, claims: ExitStack) -> int:
    if options.log:
        check_client(options.log)
    birth = read_birth(folder)
    if options.join is not None:
        keep_key(folder, options.join)
    if birth is not None and birth.name != options.name:
        raise CommandError(
            _(
                "The folder {folder} belongs to the server {name}: start it with --name {name}, or choose "
                "another folder with --data.",
                folder=folder,
                name=birth.name,
            )
        )
    if birth is not None and options.genesis and not _matches_genesis(birth, options.genesis):
        raise CommandError(
            _(
                "The folder {folder} has the data of another cluster, but --genesis starts a new one: wipe the "
                "folder with `coreto reset --data {folder}`, or choose another with --data.",
                folder=folder,
            )
        )
    if birth is not None:
        upgrade(folder, say)
    following = _find_first_machine(options, folder, birth if key else None)
    places = _server_addresses(options, birth.rank if birth else 0, key, claims)
    rate = client_rate(options, [host_of(bind) for bind in places.bind])
    journal = "" if options.genesis else journal_there(options)
    of_class = key is not None and (options.steered or bool(journal))
    settings = Settings(
        dialect=chosen_dialect(options), client_rate=rate, votes_by_hand=of_class, older_forms=options.older_forms
    )
    return run_role(
        lambda context, sink: ServerRole(
            options.name,
            Shared(context, _catalogue(options), sink, settings),
            _moved(places),
            folder,
            genesis=options.genesis,
        ),
        lambda role: _server_bound(options, places.bind, role, folder, is_new=birth is None),
        options,
        places.bind,
        folder=folder,
        moves=True,
        key=key,
        journal=journal,
        following=following,
    )


def _find_first_machine(options: argparse.Namespace, folder: Path, birth: Birth | None) -> Following:
    """Put the lab's first machine into `options.host`, if that names a replaced one or any other with a server."""
    arrangement = read_lab_state(folder, birth.cluster) if birth else None
    first = arrangement.first if arrangement else None
    if first and options.host in first.replaced:
        options.host = first.host
    elif not options.genesis:
        follow_host(options)
    return Following(folder, options.host, first, options.client_rate)


def _moved(places: ServerAddresses) -> ServerAddresses:
    """Return the addresses for a restart of the server: this machine's address may have changed since its start."""
    former = host_of(places.advertise)
    if has_address(former) or not was_bound(places.advertise):
        return places
    address = with_host(places.advertise, own_host(former))
    return msgspec.structs.replace(places, bind=[address], advertise=address)


def _matches_genesis(birth: Birth, count: int) -> bool:
    """Whether the server was one of the `count` servers with which its cluster was created (`--genesis`)."""
    voters = [voter.replica for voter in birth.genesis.voters]
    return len(voters) == count and birth.replica in voters


def _server_addresses(
    options: argparse.Namespace, rank: int, key: ClusterKey | None, claims: ExitStack | None = None
) -> ServerAddresses:
    reference = there(options, options.reference, ports.REFERENCE)
    host = _listens_at(options, reference, key)
    binds = options.bind or [f"tcp://{host}:{server_port(options, rank, host, claims)}"]
    return ServerAddresses(
        bind=binds,
        advertise=known_as(options, binds[0], host_of(reference)),
        reference=reference,
        broker=options.broker or ("" if options.broker_rep else there(options, None, ports.BACKEND)),
        proxy=there(options, options.proxy, ports.XSUB),
        proxy_sub=there(options, options.proxy_sub, ports.XPUB),
        peers=dict(options.peer),
        broker_rep=options.broker_rep or "",
        key=key,
        # With a key, anybody may run a server. Only one that `coreto up` has started belongs to the teacher.
        owner=own_secret(secret_file()) if key is None or (options.steered and not options.no_teacher) else None,
        stream=options.log,
        roles={} if options.broker or is_loopback(options.host) else roles_at(options.host, options.base_port),
    )


def _listens_at(options: argparse.Namespace, reference: str, key: ClusterKey | None) -> str:
    """Return the host on which a server listens: the one given by --listen, else loopback.

    If the cluster runs on another computer and has a key, the default is an address that the other computer can reach.
    """
    if options.listen:
        return str(options.listen)
    elsewhere = not is_loopback(host_of(reference))
    return own_host(host_of(reference)) if elsewhere and key is not None else LOOPBACK


def _locked(options: argparse.Namespace, folder: Path, lock: str, run: Callable[[], int]) -> int:
    held = FolderLock(folder / lock)
    try:
        make_folder(folder)
        taken = held.take()
    except OSError as error:
        raise CommandError(
            _(
                "The folder {folder} cannot be used ({error}): choose another with --data.",
                folder=folder,
                error=error.strerror,
            )
        ) from None
    if not taken:
        raise CommandError(
            _(
                "Another program is using the folder {folder}: stop it, or choose another folder with --data.",
                folder=folder,
            )
        )
    try:
        return run()
    finally:
        held.release()


def _catalogue(options: argparse.Namespace) -> Catalogue:
    return Catalogue(options.lang or os.environ.get("CORETO_LANG") or WIRE_LANGUAGE)


def _reference_bound(options: argparse.Namespace, binds: Sequence[str], folder: Path, key: ClusterKey | None) -> str:
    sentences = [listening(options, "reference", binds), _("Data folder: {folder}.", folder=folder)]
    if key is None and has_open_address(binds):
        sentences.append(
            _(
                "Servers that have a key cannot use this reference: start the reference with --join "
                "CODE. To get the code, run `coreto key`."
            )
        )
    return " ".join(sentences)


def _server_bound(
    options: argparse.Namespace, binds: Sequence[str], role: Worker, folder: Path, *, is_new: bool
) -> str:
    assert isinstance(role, ServerRole)
    port = role.address.rpartition(":")[2]
    addresses = [bind.replace("*", port) for bind in binds]
    sentences = [_("{name} is listening on {addresses}.", name=role.name, addresses=", ".join(addresses))]
    if role.address not in addresses:
        sentences.append(_("Address for other programs: {known}.", known=role.address))
    sentences.append(_("Data folder: {folder}.", folder=folder))
    others = options.genesis - 1
    if is_new and others > 0:
        sentences.append(
            plural(
                others,
                N_("The new cluster forms when one other server has started the same way."),
                N_("The new cluster forms when {count} other servers have started the same way."),
            )
        )
    return " ".join(sentences)
