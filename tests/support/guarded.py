"""A ZeroMQ context with a key, which refuses connections without it."""

from collections.abc import Iterator

import pytest

from coreto.net.security import ClusterKey, make_key
from coreto.net.sockets import Context
from coreto.net.zap_handler import ZapHandler

__all__ = ["guarded", "key"]


@pytest.fixture
def key() -> ClusterKey:
    """The key of a cluster."""
    return make_key()


@pytest.fixture
def guarded(context: Context, key: ClusterKey) -> Iterator[Context]:
    """A context whose gatekeeper accepts the key."""
    zap_handler = ZapHandler(context, key)
    zap_handler.start()
    yield context
    zap_handler.stop()
