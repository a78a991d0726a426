"""Programs that run while a test follows advice."""

import itertools
from contextlib import ExitStack

import pytest

from tests.support.roles import Role


@pytest.fixture
def start(tmp_path):
    """Starts a command that keeps running, and kills it after the test."""
    numbers = itertools.count()
    with ExitStack() as stack:

        def start(*words):
            role = Role(tmp_path, f"{words[0]}-{next(numbers)}", *words, "--lang", "en")
            stack.callback(role.close)
            return role

        yield start


@pytest.fixture
def up(new_cluster):
    """Runs a command that begins with `up`, and returns when the cluster is ready."""

    def up(command, *more, base_port=0):
        assert command[0] == "up"
        cluster = new_cluster(*command[1:], *more, "--lang", "en", base_port=base_port)
        cluster.begin()
        cluster.wait_ready()
        return cluster

    return up
