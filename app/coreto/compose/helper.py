"""The one image of our own. Its containers do all that needs root, so Coreto needs none, and no Linux host."""

from __future__ import annotations

import hashlib

from coreto.compose.plan import IMAGE_LABEL, RUN_LABEL

DOCKERFILE = f"""\
FROM debian:bookworm-slim
RUN apt-get update && apt-get install -y --no-install-recommends tcpdump nftables socat && rm -rf /var/lib/apt/lists/*
LABEL {IMAGE_LABEL}=helper
"""
IMAGE = f"coreto-tap:helper-{hashlib.sha256(DOCKERFILE.encode()).hexdigest()[:8]}"


def helper_arguments(run: str, network: str, *capabilities: str) -> list[str]:
    """Return the beginning of a `docker run` that belongs to `run`; more options, `IMAGE` and a command follow."""
    added = [f"--cap-add={capability}" for capability in capabilities]
    own = [f"--label={RUN_LABEL}={run}", f"--network={network}"]
    return ["run", "--rm", "--log-driver=none", "--security-opt=no-new-privileges", "--cap-drop=ALL", *added, *own]
