"""Points a command at the cluster that runs on a data folder, wherever that cluster listens.

A cluster may listen at one address only (`--listen`), or on other ports because the usual ones were busy.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence

from coreto.cli.places import cluster_folder, running_key
from coreto.cli.statuses import CommandError
from coreto.launcher.addresses import BASE_PORT, is_free
from coreto.launcher.control_client import find_running
from coreto.launcher.folder import DataFolder
from coreto.net.reach import LOOPBACK, host_of
from coreto.texts import _

ADDRESSES = ("broker", "reference", "proxy", "proxy_sub")
"""The options that name one role's address."""


def find_cluster(options: argparse.Namespace, given: Sequence[str]) -> None:
    """Set the host, the ports and the key in `options`, unless the user has said where the cluster is.

    Without a chosen folder, a program on the usual port of this machine comes first: it may be a student's own broker.
    """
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
                _("No cluster is running on the folder {folder}: start it with `coreto up`.", folder=folder.path)
            )
        return
    options.host, options.base_port = host_of(found["broker"]), int(found["broker"].rpartition(":")[2])
    if hasattr(options, "join") and options.join is None:
        options.join = running_key(folder.path, found["broker"])
