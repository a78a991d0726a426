"""The one image of our own. Its containers do all that needs root, so Coreto needs none, and no Linux host."""

from __future__ import annotations

import hashlib

from coreto.tools.compose.engine_traits import EngineTraits
from coreto.tools.compose.plan import IMAGE_LABEL, RUN_LABEL

DOCKERFILE = f"""\
FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends tcpdump nftables socat && rm -rf /var/lib/apt/lists/*
LABEL {IMAGE_LABEL}=helper
"""
IMAGE = f"coreto-tap:helper-{hashlib.sha256(DOCKERFILE.encode()).hexdigest()[:8]}"
_ENTER = (
    'for p in /proc/[0-9]*; do grep -qs "$0:" $p/net/dev && exec nsenter --net=$p/ns/net "$@"; done; '
    'echo "$0: no such device" >&2; exit 1'
)
"""Runs a command in the network namespace of a process that sees the device `$0`."""


def helper_arguments(run: str, network: str, *capabilities: str) -> list[str]:
    """Return the beginning of a `docker run` that belongs to `run`; more options, `IMAGE` and a command follow."""
    capability_options = [f"--cap-add={capability}" for capability in capabilities]
    run_options = [f"--label={RUN_LABEL}={run}", f"--network={network}"]
    security_options = ["--security-opt=no-new-privileges", "--cap-drop=ALL"]
    return [
        "run",
        "--rm",
        "--stop-timeout=0",
        "--log-driver=none",
        *security_options,
        *capability_options,
        *run_options,
    ]


def tcpdump_arguments(traits: EngineTraits, run: str, bridge: str) -> list[str]:
    """Return a `docker run` of `tcpdump` on a bridge; its other options follow.

    A rootless engine keeps its bridges in a namespace of its own. The rights to enter it count only inside that engine.
    """
    capabilities = ("NET_RAW", "SETUID", "SETGID")
    command = ("tcpdump", "-i", bridge)
    if not traits.is_rootless:
        return [*helper_arguments(run, "host", *capabilities), IMAGE, *command]
    start = helper_arguments(run, "host", *capabilities, "SYS_ADMIN", "SYS_PTRACE")
    return [*start, "--pid=host", "--security-opt=label=disable", IMAGE, "sh", "-c", _ENTER, bridge, *command]
