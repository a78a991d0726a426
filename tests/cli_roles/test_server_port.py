"""The port that a joining server chooses."""

from argparse import Namespace
from contextlib import ExitStack

import pytest

from coreto.cli.launch import roles
from coreto.cli.launch.role_options import server_port
from coreto.launcher.config import addresses
from coreto.net import tcp_ports
from tests.support.ports import free_base_port

pytestmark = pytest.mark.processes

HOST = "192.0.2.1"


def test_servers_that_start_together_choose_different_ports(monkeypatch):
    monkeypatch.setattr(tcp_ports, "is_free", lambda host, port: True)  # none of them has bound its port yet
    options = Namespace(base_port=free_base_port())
    usual = [str(options.base_port + offset) for offset in addresses.JOINED]
    with ExitStack() as claims:
        assert [server_port(options, 0, HOST, claims) for _server in range(len(usual) + 1)] == [*usual, "*"]
    with ExitStack() as claims:
        assert server_port(options, 0, HOST, claims) == usual[0]


@pytest.mark.parametrize(("taken", "expected"), [((), 5612), ((5612,), 5610)], ids=["free", "taken"])
def test_restarted_server_keeps_its_port_unless_another_program_has_it(monkeypatch, tmp_path, taken, expected):
    monkeypatch.setattr(tcp_ports, "is_free", lambda host, port: port not in taken)
    options = Namespace(base_port=5555, bind=None)
    roles._save_port_offset(tmp_path, options, f"tcp://{HOST}:5612")
    assert server_port(options, 2, HOST, last_offset=roles._last_port_offset(tmp_path)) == str(expected)


@pytest.mark.parametrize("content", [None, b"", b"\xff\x00", b"99999"])
def test_server_without_a_usable_port_file_takes_the_port_of_its_rank(tmp_path, content):
    if content is not None:
        (tmp_path / roles.PORT_FILE).write_bytes(content)
    assert server_port(Namespace(base_port=5555), 2, HOST, last_offset=roles._last_port_offset(tmp_path)) == "5602"
