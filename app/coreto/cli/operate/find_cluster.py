"""Points a command at its cluster: the one that runs on a data folder, or the one that a server on `--host` belongs to.

A cluster may listen at one address only (`--listen`), or on other ports because the usual ones were busy.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence
from typing import Any

import msgspec

from coreto.cli.launch.role_options import Where, cluster_folder, own_routing_id, running_key, there
from coreto.cli.statuses import CommandError
from coreto.client.chat import NetworkChat
from coreto.client.directory import Directory, listening
from coreto.client.reference_list import ListedServer, ask_list
from coreto.launcher.admin.control_client import ControlClient, find_running
from coreto.launcher.admin.requests import Endpoints
from coreto.launcher.config.addresses import BASE_PORT, BROKER, REFERENCE, SERVER_PORTS, is_free
from coreto.launcher.data.folder import DataFolder
from coreto.net.own_address import LOOPBACK, host_of, is_loopback
from coreto.net.sockets import Context, end_context, make_context
from coreto.texts import _
from coreto.wire.timestamps import TimestampKind

ADDRESSES = ("broker", "reference", "proxy", "proxy_sub")
"""The options that name one role's address."""


def find_cluster(options: argparse.Namespace, given: Sequence[str]) -> None:
    """Set the host, the ports and the key in `options`, unless the user has said where the cluster is.

    Without a chosen folder, a program on the usual port of this machine comes first: it may be a student's own broker.
    """
    follow_host(options)
    flags = {word.partition("=")[0] for word in given}
    is_named = bool(flags & {"--host", "--base-port"} or {"CORETO_HOST", "CORETO_BASE_PORT"} & os.environ.keys())
    is_unusual = (options.host, options.base_port) != (LOOPBACK, BASE_PORT)
    if is_named or is_unusual or any(getattr(options, name, None) for name in ADDRESSES):
        return
    if options.data is None and not is_free(LOOPBACK, BASE_PORT):
        return
    folder = DataFolder(cluster_folder(options.data))
    found = find_running(folder.control) if folder.control.exists() else None
    if found is None or not found["broker"].startswith("tcp://"):
        if "--data" in flags:
            raise CommandError(
                _(
                    'No cluster is running on the folder {folder}: start it with `coreto up --data "{folder}"`.',
                    folder=folder.path,
                )
            )
        return
    broker = found.get("successor", found)["broker"]
    options.host, options.base_port = host_of(broker), int(broker.rpartition(":")[2])
    if hasattr(options, "join") and options.join is None:
        options.join = running_key(folder.path, found["broker"])


def follow_host(options: argparse.Namespace) -> None:
    """If the machine in `--host` runs a server but no broker, replace it with the lab's first machine.

    Also set `options.directory`, so that the command reaches the servers while the first machine is down.
    """
    options.directory = Directory()
    if not any(getattr(options, name, None) for name in ADDRESSES):
        options.host = first_machine_host(options, options.directory)


def runs_broker(where: Where) -> bool:
    return bool(listening([there(where, None, BROKER)]))


def first_machine_host(where: Where, directory: Directory) -> str:
    """Return the host in `where`, or the lab's first machine if that host runs a server but no broker."""
    broker, *servers = (there(where, None, port) for port in (BROKER, *SERVER_PORTS))
    if is_loopback(where.host) or runs_broker(where):
        return where.host
    if broker in (up := listening([broker, *servers], allow_slow_network=True)):  # the network is slow
        return where.host
    context = make_context()
    try:
        directory.ask_servers(context, up)
    finally:
        end_context(context)
    if directory.latest and "broker" in directory.latest.roles:
        return host_of(directory.latest.roles["broker"])
    return where.host


def live_servers(
    context: Context, options: argparse.Namespace, timestamp: TimestampKind = "float"
) -> list[ListedServer]:
    """Return the reference's list. If the reference is down, and the user has not asked for a particular one, return
    the servers that answer. Raise `ClientError` if there are none."""
    reference = there(options, options.reference, REFERENCE)
    if not options.reference and not listening([reference]):
        seeds = [there(options, None, port) for port in (BROKER, *SERVER_PORTS)]
        directory: Directory = options.directory
        if live := directory.ask_servers(context, () if directory.servers else seeds):
            return live
    return ask_list(context, reference, timestamp)


def teacher_chat(folder: DataFolder, info: dict[str, Any], context: Context | None = None) -> NetworkChat:
    """Connect to the cluster that runs on a folder, with the teacher's rights. `info`: its reply to `Info`."""
    servers = {server["name"]: server["address"] for server in info["servers"]}
    near = msgspec.convert(info.get("near") or info | {"servers": servers}, Endpoints)
    directory = Directory.of_servers(near.servers)
    directory.successor = lambda: info.get("successor", {})
    return NetworkChat(
        broker=near.broker,
        proxy=near.proxy,
        reference=near.reference,
        context=context,
        key=ControlClient(folder.control).key,
        name=own_routing_id,
        directory=directory,
    )
