"""Which address a client uses for a role that it didn't find at the usual one."""

import time

import pytest

from coreto.client.directory import Directory
from coreto.net.host_names import forget_names
from coreto.wire.server_list import ServerList

USUAL = "tcp://10.0.0.1:5558"


def directory_with(locations, *, absent=("proxy",), has_broker_at_host=True, has_launcher=False):
    directory = Directory(ServerList("ours", "s1", {"s1": "x"}, locations=locations, has_launcher=has_launcher))
    directory.absent_roles, directory.has_broker_at_host = set(absent), has_broker_at_host
    return directory


@pytest.mark.parametrize(
    ("locations", "expected"),
    [
        ({"broker": "tcp://10.0.0.1:5555", "proxy": "tcp://10.0.0.3:5558"}, "tcp://10.0.0.3:5558"),
        ({"broker": "tcp://172.17.0.2:5555", "proxy": "tcp://172.17.0.2:7000"}, "tcp://10.0.0.1:7000"),
        ({"proxy": "tcp://127.0.0.1:5558"}, USUAL),
        ({"proxy": "inproc://xpub"}, USUAL),
        ({}, USUAL),
    ],
    ids=["another machine", "behind the broker's forwarded ports", "the server's loopback", "inproc", "not listed"],
)
def test_absent_role_is_looked_for_where_the_servers_use_it(locations, expected):
    assert directory_with(locations).address_of("proxy", USUAL) == expected


def test_explicit_or_answering_address_wins_over_the_servers_list():
    assert directory_with({"proxy": "tcp://10.0.0.3:5558"}, absent=()).address_of("proxy", USUAL) == USUAL


@pytest.mark.processes
@pytest.mark.parametrize(("answer", "expected"), [("10.0.0.3", "tcp://proxy:5558"), ("", USUAL), ("127.0.0.1", USUAL)])
def test_listed_host_name_is_used_once_it_resolves_to_another_machine(monkeypatch, answer, expected):
    def slow_lookup(*_question):
        time.sleep(0.2)
        return [(0, 0, 0, "", (answer, 0))] if answer else []

    monkeypatch.setattr("socket.getaddrinfo", slow_lookup)
    forget_names()
    directory = directory_with({"proxy": "tcp://proxy:5558"})
    directory.wait_for_names()
    address = directory.address_of("proxy", USUAL)
    forget_names()
    assert address == expected


@pytest.mark.parametrize("name", ["lab-03", "LAB-03.example.edu"])
def test_role_listed_under_this_machines_name_is_used_although_that_resolves_to_loopback(monkeypatch, name):
    monkeypatch.setattr("coreto.client.directory.look_up", lambda host: "127.0.1.1")
    monkeypatch.setattr("socket.gethostname", lambda: "lab-03")
    assert directory_with({"proxy": f"tcp://{name}:5558"}).address_of("proxy", USUAL) == f"tcp://{name}:5558"
