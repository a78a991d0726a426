"""A running cluster gets the description of an open one, with real roles."""

import socket

import pytest

from coreto.faults.roles import Pause, Resume
from coreto.launcher.config import addresses as ports
from coreto.net.security import PEER_PORT_STEP
from coreto.texts.flag_advice import offering
from tests.support.fault_harness import SETTLED_SECONDS, fault_harness
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes


def opened(description):
    return description.opened("127.0.0.1")


def test_opening_to_the_network_rolls_back_on_failure_and_keeps_paused_roles_paused():
    with fault_harness("threads") as harness:
        cluster = harness.cluster
        harness.write()
        harness.do(Pause("s1"))
        port = cluster.description.addresses.base_port + ports.REFERENCE + PEER_PORT_STEP
        with offering(["--base-port"]), socket.create_server(("127.0.0.1", port)):
            cluster.change(opened)
            wait_until(
                lambda: "--base-port" in " ".join(harness.notices), "the user is told what to do", SETTLED_SECONDS
            )
        assert (harness.state("s1").state, cluster.description.key) == ("paused", None)
        harness.write()

        cluster.change(opened)
        wait_until(lambda: cluster.description.key, "the cluster opens", SETTLED_SECONDS)
        assert harness.state("s1").state == "paused"
        harness.write()
        harness.do(Resume("s1"))
        harness.wait_settled()
