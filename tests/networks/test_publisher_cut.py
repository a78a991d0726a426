"""A publisher without the cluster's key learns of a firewall on its own computer, which resets no connection."""

import subprocess

import pytest
import zmq

from coreto.net import sockets
from tests.support.sockets import ending_context
from tests.support.tools import require
from tests.support.waiting import wait_until

PROXY = "tcp://127.0.0.1:5557"
FIREWALL = "table inet cut { chain input { type filter hook input priority 0; tcp dport 5557 drop; }; }"


@pytest.mark.parametrize("publishes", [True, False])
def test_publisher_disconnects_when_a_firewall_blocks_the_proxy(hosts, monkeypatch, publishes):
    monkeypatch.setattr(sockets, "PUBLISHER_TIMEOUT_SECONDS", 1)
    monkeypatch.setattr(sockets, "KEEPALIVE_SECONDS", 1)
    monkeypatch.setattr(sockets, "KEEPALIVE_TRIES", 100)

    def try_it():
        with (
            ending_context() as context,
            sockets.bound_socket(context, zmq.SUB, [PROXY], "") as proxy,
            sockets.connected_socket(context, zmq.PUB, PROXY) as publisher,
            publisher.get_monitor_socket(zmq.EVENT_DISCONNECTED) as disconnects,
        ):
            proxy.subscribe(b"")
            wait_until(lambda: sockets.send(publisher, [b"oi"]) and proxy.poll(10), "a publication arrives")
            subprocess.run([require("nft"), "-f", "-"], input=FIREWALL, text=True, check=True)
            if publishes:
                sockets.send(publisher, [b"lost"])
            has_ended = disconnects.poll(30_000)
            publisher.disable_monitor()
            return has_ended

    assert hosts.inside("h1", try_it)
