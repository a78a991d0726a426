"""The port that a joining server chooses."""

from argparse import Namespace
from contextlib import ExitStack

import pytest

from coreto.cli.launch.role_options import server_port
from coreto.launcher.config import addresses
from tests.support.ports import free_base_port

pytestmark = pytest.mark.processes

HOST = "192.0.2.1"


def test_servers_that_start_together_choose_different_ports(monkeypatch):
    monkeypatch.setattr(addresses, "is_free", lambda host, port: True)  # none of them has bound its port yet
    options = Namespace(base_port=free_base_port())
    usual = [str(options.base_port + offset) for offset in addresses.JOINED]
    with ExitStack() as claims:
        assert [server_port(options, 0, HOST, claims) for _server in range(len(usual) + 1)] == [*usual, "*"]
    with ExitStack() as claims:
        assert server_port(options, 0, HOST, claims) == usual[0]
