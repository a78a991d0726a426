"""Fixtures for workers: a ZeroMQ context that must end, and threads that must stop."""

from collections.abc import Callable, Iterator

import pytest

from coreto.net.sockets import Context
from tests.support.sockets import AnyWorker, ending_context, stopping_workers

__all__ = ["context", "launch"]


@pytest.fixture
def context() -> Iterator[Context]:
    """A ZeroMQ context; anything left in it fails the test."""
    with ending_context() as zmq_context:
        yield zmq_context


@pytest.fixture
def launch(context: Context) -> Iterator[Callable[[AnyWorker], AnyWorker]]:
    """Starts workers and stops them."""
    with stopping_workers() as start:
        yield start
