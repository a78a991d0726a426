"""A running cluster gets the description of an open one, with real roles."""

import socket

import pytest

from coreto.faults.roles import Pause, Resume
from coreto.launcher.config import addresses as ports
from coreto.net.security import PEER_PORT_STEP
from tests.support.breaking import SETTLED_SECONDS, breaking
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


def opened(description):
    return description.opened("127.0.0.1")


def test_failed_opening_rolls_back_and_a_successful_one_keeps_roles_paused():
    with breaking("threads") as broken:
        cluster = broken.cluster
        broken.write()
        broken.do(Pause("s1"))
        port = cluster.description.addresses.base_port + ports.REFERENCE + PEER_PORT_STEP
        with socket.create_server(("127.0.0.1", port)):
            cluster.change(opened)
            wait_until(lambda: "--base-port" in " ".join(broken.said), "the user is told what to do", SETTLED_SECONDS)
        assert (broken.state("s1").state, cluster.description.key) == ("paused", None)
        broken.write()

        cluster.change(opened)
        wait_until(lambda: cluster.description.key, "the cluster opens", SETTLED_SECONDS)
        assert broken.state("s1").state == "paused"
        broken.write()
        broken.do(Resume("s1"))
        broken.wait_settled()
