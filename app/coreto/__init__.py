"""Coreto: a distributed chat, and a laboratory for distributed systems."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any

from coreto.moved_modules import FormerPaths

if TYPE_CHECKING:
    from coreto.client import Client
    from coreto.embedded.local_cluster import LocalCluster
    from coreto.exercises.node import Node

__all__ = ["Client", "LocalCluster", "Node", "__version__"]
__version__ = "0.5.0"

sys.meta_path.insert(0, FormerPaths())


def __getattr__(name: str) -> Any:  # noqa: ANN401 -- the module protocol of PEP 562 returns any attribute
    """Load the public classes on first use, because importing them would slow down `coreto --help`."""
    if name == "Client":
        from coreto.client import Client

        return Client
    if name == "LocalCluster":
        from coreto.embedded.local_cluster import LocalCluster

        return LocalCluster
    if name == "Node":
        from coreto.exercises.node import Node

        return Node
    raise AttributeError(f"module 'coreto' has no attribute {name!r}")
