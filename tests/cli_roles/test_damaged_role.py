"""A server process with a damaged log finds the other servers, although all have new addresses."""

import re

import pytest

from tests.support.plain import PlainClient
from tests.support.roles import ProcessCluster
from tests.support.waiting import wait_applied, wait_until

SECRET = "a message with a bit to flip"
PATIENCE = 60.0


def write_secret(process_cluster, context):
    with PlainClient(context, process_cluster.frontend, PATIENCE) as client:
        client.write("login", user="ana")
        client.write("channel", channel="geral")
        client.write("publish", user="ana", channel="geral", message=SECRET)
    wait_applied((address(process_cluster.roles[name]) for name in process_cluster.servers), PATIENCE)


def damage(folder):
    path = folder / "server.db"
    raw = path.read_bytes()
    assert SECRET.encode() in raw
    path.write_bytes(raw.replace(SECRET.encode(), SECRET.upper().encode(), 1))


def texts(client):
    return [message["message"] for message in client.ask("history", channel="geral", level="local").get("messages", ())]


def address(role):
    return re.findall(r"is listening on (tcp://127\.0\.0\.1:\d+)", role.errors())[-1]


@pytest.mark.parametrize("moved", ["a", pytest.param("abc", marks=pytest.mark.nightly("CI moves one server"))])
def test_server_repairs_its_damaged_log_if_server_addresses_have_changed(tmp_path, context, moved):
    """No server knows an address beforehand: the genesis has none, and every start uses a different port."""
    with ProcessCluster(tmp_path) as process_cluster:
        wait_until(
            lambda: all("is listening on" in process_cluster.roles[name].errors() for name in "abc"),
            "they listen",
            PATIENCE,
        )
        write_secret(process_cluster, context)
        for name in moved:
            assert process_cluster.roles[name].end() == 0
        damage(tmp_path / "a")
        for name in moved:
            process_cluster.start_server(name, "--genesis", "3", "--lang", "en")
        wait_until(
            lambda: "a's log is complete again." in process_cluster.roles["a"].errors(), "it is mended", PATIENCE
        )
        with PlainClient(context, address(process_cluster.roles["a"]), PATIENCE) as client:
            wait_until(lambda: texts(client) == [SECRET], "it has everything again", PATIENCE)
