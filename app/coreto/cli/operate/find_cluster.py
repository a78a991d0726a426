"""Finds the cluster that a command such as `coreto chat` should talk to, and puts its address into the options.

A cluster on this computer is found through its data folder, because it may not be at the usual address: it may listen
at one network address only (`--listen`), or on other ports because the usual ones were busy.

In a lab, `--host` may name any machine that runs a server, since each server knows where the first machine is. A
`Directory` remembers what the servers have answered.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence
from typing import Any

import msgspec

from coreto.cli.launch.role_options import HostOptions, cluster_folder, own_routing_id, required_key, role_address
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

ADDRESS_OPTIONS = ("broker", "reference", "proxy", "proxy_sub")
"""The options that name one role's address."""


def find_cluster(options: argparse.Namespace, arguments: Sequence[str]) -> None:
    """Set the host, the ports and the key in `options`, unless the user has said where the cluster is.

    Without a chosen folder, a program on the usual port of this machine comes first: it may be a student's own broker.
    """
    follow_host(options)
    flags = {argument.partition("=")[0] for argument in arguments}
    is_explicit = bool(flags & {"--host", "--base-port"} or {"CORETO_HOST", "CORETO_BASE_PORT"} & os.environ.keys())
    differs_from_default = (options.host, options.base_port) != (LOOPBACK, BASE_PORT)
    if is_explicit or differs_from_default or any(getattr(options, name, None) for name in ADDRESS_OPTIONS):
        return
    if options.data is None and not is_free(LOOPBACK, BASE_PORT):
        return
    folder = DataFolder(cluster_folder(options.data))
    info = find_running(folder.control) if folder.control.exists() else None
    if info is None or not info["broker"].startswith("tcp://"):
        if "--data" in flags:
            raise CommandError(
                _(
                    'No cluster is running on the folder {folder}: start it with `coreto up --data "{folder}"`.',
                    folder=folder.path,
                )
            )
        return
    # If another machine has taken over the lab, use its broker.
    broker = info.get("successor", info)["broker"]
    options.host = host_of(broker)
    options.base_port = int(broker.rpartition(":")[2])
    if hasattr(options, "join") and options.join is None:
        options.join = required_key(folder.path, info["broker"])


def follow_host(options: argparse.Namespace) -> None:
    """If the machine in `--host` runs a server but no broker, replace it with the lab's first machine.

    Also set `options.directory`, so that the command reaches the servers while the first machine is down.
    """
    options.directory = Directory()
    if not any(getattr(options, name, None) for name in ADDRESS_OPTIONS):
        options.host = first_machine_host(options, options.directory)


def runs_broker(options: HostOptions) -> bool:
    return bool(listening([role_address(options, None, BROKER)]))


def first_machine_host(options: HostOptions, directory: Directory) -> str:
    """Return the host in `options`, or the lab's first machine if that host runs a server but no broker."""
    broker = role_address(options, None, BROKER)
    servers = [role_address(options, None, port) for port in SERVER_PORTS]
    if is_loopback(options.host) or runs_broker(options):
        return options.host
    open_addresses = listening([broker, *servers], allow_slow_network=True)
    if broker in open_addresses:  # `runs_broker` gave up too early, because the network is slow
        return options.host
    context = make_context()
    try:
        directory.ask_servers(context, open_addresses)
    finally:
        end_context(context)
    if directory.latest and "broker" in directory.latest.roles:
        return host_of(directory.latest.roles["broker"])
    return options.host


def live_servers(
    context: Context, options: argparse.Namespace, timestamp: TimestampKind = "float"
) -> list[ListedServer]:
    """Like `listed_servers`, but ask the servers also if the list is empty: the reference may be cut off from them."""
    return listed_servers(context, options, timestamp) or _answering_servers(context, options)


def listed_servers(
    context: Context, options: argparse.Namespace, timestamp: TimestampKind = "float"
) -> list[ListedServer]:
    """Return the reference's list. If the reference is down, and the user has not asked for a particular one, return
    the servers that answer. Raise `ClientError` if there are none."""
    reference = role_address(options, options.reference, REFERENCE)
    if not options.reference and not listening([reference]):
        return _answering_servers(context, options) or ask_list(context, reference, timestamp)
    return ask_list(context, reference, timestamp)


def _answering_servers(context: Context, options: argparse.Namespace) -> list[ListedServer]:
    """Return the servers that answer without the help of the reference, or none if the user has named a reference."""
    if options.reference:
        return []
    seeds = [role_address(options, None, port) for port in (BROKER, *SERVER_PORTS)]
    directory: Directory = options.directory
    return directory.ask_servers(context, () if directory.servers else seeds)


def teacher_chat(folder: DataFolder, info: dict[str, Any], context: Context | None = None) -> NetworkChat:
    """Connect to the cluster that runs on a folder, with the teacher's rights. `info` has the cluster's addresses, as
    `ControlClient.info` returns them."""
    servers = {server["name"]: server["address"] for server in info["servers"]}
    # `near`, in a lab, has the addresses for programs on this computer.
    endpoints = msgspec.convert(info.get("near") or info | {"servers": servers}, Endpoints)
    directory = Directory.of_servers(endpoints.servers)
    directory.successor = lambda: info.get("successor", {})
    return NetworkChat(
        broker=endpoints.broker,
        proxy=endpoints.proxy,
        reference=endpoints.reference,
        context=context,
        key=ControlClient(folder.control).key,
        name=own_routing_id,
        directory=directory,
    )
