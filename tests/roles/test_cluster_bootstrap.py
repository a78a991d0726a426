"""Servers find each other through the reference, with real sockets and files."""

import shutil
import threading
from functools import partial

import pytest

from coreto.roles.peers import Peers
from coreto.roles.reference import ReferenceRole
from coreto.roles.role import Shared
from coreto.roles.server import ServerAddresses, ServerRole
from coreto.store.database import StoreError
from coreto.texts import Catalogue
from tests.support.logs import bootstrap_record
from tests.support.plain import PlainClient
from tests.support.waiting import wait_until

ANY_PORT = "tcp://127.0.0.1:*"
REFERENCE = "inproc://reference"
SECONDS = 5.0
REPLACED_SECONDS = 40.0
"""Maximum time until a new replica has replaced the old one, on a busy machine."""
ADDRESSES = ServerAddresses([ANY_PORT], ANY_PORT, REFERENCE, "inproc://backend", "inproc://xsub", {})


@pytest.fixture
def reference(context, launch, tmp_path):
    return launch(ReferenceRole(Shared(context, Catalogue("en")), [REFERENCE], tmp_path / "reference"))


@pytest.fixture
def make(context, tmp_path):
    """Creates servers, with a given identity or with the size of a new cluster."""

    def made(name, *, cluster_size=0, born=None):
        return ServerRole(
            name, Shared(context, Catalogue("en")), ADDRESSES, tmp_path / name, born, cluster_size=cluster_size
        )

    return made


def votes(client, among):
    status = client.ask("status")
    return status.get("role") in ("follower", "coordinator") and len(status["voters"]) == among


def coordinates(client):
    return client.ask("status").get("role") == "coordinator"


def test_three_new_servers_form_a_cluster(reference, launch, make, connect):
    servers = [launch(make(name, cluster_size=3)) for name in ("s1", "s2", "s3")]
    clients = [connect(server.address) for server in servers]
    wait_until(lambda: any(map(coordinates, clients)), "one of them coordinates")
    clients[0].write("login", user="ana")
    wait_until(lambda: all(client.ask("users")["users"] == ["ana"] for client in clients), "all have the login")


def test_complete_cluster_does_not_accept_another_founding_server(reference, launch, make, connect):
    for name in ("s1", "s2"):
        launch(make(name, cluster_size=2))
    wait_until(lambda: len(connect(REFERENCE).ask("list")["list"]) == 2, "both have asked")
    other = launch(make("s3", cluster_size=2))
    wait_until(lambda: not other.is_alive(), "the other has ended")
    assert isinstance(other.failure, StoreError)
    assert "s3" in str(other.failure)


def test_restarted_servers_find_each_other_at_new_addresses(reference, launch, make, connect):
    servers = [launch(make(name, cluster_size=3)) for name in ("s1", "s2", "s3")]
    client = connect(servers[0].address)
    wait_until(lambda: client.ask("status").get("coordinator"), "somebody coordinates")
    stored = client.write("login", user="ana")
    for server in servers:
        server.stop()
        assert server.join()
    again = [launch(make(name)) for name in ("s1", "s2", "s3")]
    client = connect(again[0].address)
    wait_until(lambda: client.ask("status").get("coordinator"), "somebody coordinates again")
    assert client.ask("users", min_index=stored["index"])["users"] == ["ana"]


@pytest.mark.timeout(180)
def test_servers_that_lose_their_disks_one_by_one_can_vote_again(reference, launch, make, connect, tmp_path):
    """Until no founder of the cluster is left; then one more server joins."""
    names = ["s1", "s2", "s3"]
    servers = {name: launch(make(name, cluster_size=3)) for name in names}
    wait_until(lambda: connect(servers["s1"].address).ask("status").get("coordinator"), "somebody coordinates")
    for name in names:
        servers[name].stop()
        assert servers[name].join()
        shutil.rmtree(tmp_path / name)
        servers[name] = launch(make(name))
        client = connect(servers[name].address)
        wait_until(partial(votes, client, among=3), f"{name} votes in the place of its former self", REPLACED_SECONDS)
    client = connect(launch(make("s4")).address)
    wait_until(lambda: client.ask("status").get("coordinator") in names, "a new server learns from them")


def test_invalid_address_in_the_server_list_does_not_stop_a_server(
    monkeypatch, context, reference, launch, make, connect
):
    connect(REFERENCE).ask("heartbeat", user="s2", address="nonsense", replica="id-s2")
    connect_peer, tried, ended = Peers.connect, threading.Event(), threading.Event()

    def noted(*arguments):
        tried.set()
        connect_peer(*arguments)

    monkeypatch.setattr(Peers, "connect", noted)
    server = make("s1", born=bootstrap_record("s1", "s2"))
    server.on_end = lambda _: ended.set()
    launch(server)
    assert tried.wait(SECONDS)
    with PlainClient(context, server.address, give_up=ended) as client:
        assert client.ask("status")["name"] == "s1"
