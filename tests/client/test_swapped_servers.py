"""Other servers take over while the broker, and so the connection, stays."""

from contextlib import suppress

import msgpack
import pytest

from coreto import LocalCluster
from coreto.client.chat import NetworkChat
from coreto.client.client import Client
from coreto.client.errors import RefusedError, TimedOutError, UnsupportedError
from coreto.commands.interpreter.execute import execute
from coreto.commands.session import ChatSession
from coreto.core.client import identity
from coreto.core.settings import Settings
from coreto.wire.name_codes import new_code
from coreto.wire.request_readers import READERS
from tests.support.student_system import StudentSystem

pytestmark = pytest.mark.processes

STUDENTS = {}


def coretos(cluster):
    listed = {"cluster": cluster, "coordinator": "s1", "servers": {"s1": "inproc://unreachable"}}
    return {"*": {"status": "OK", "epoch_id": cluster, "entrances": listed, "users": [], "messages": [], "index": 1}}


def data_since(system, count):
    return [msgpack.unpackb(raw)["data"] for raw in system.raw_requests[count:]]


@pytest.mark.parametrize("newcomer", [coretos("two"), STUDENTS], ids=["another cluster", "a student's server"])
def test_code_goes_only_to_the_cluster_that_accepted_it(newcomer, monkeypatch):
    monkeypatch.setattr(identity, "TRUST_SECONDS", 0.0)
    code = new_code()
    with StudentSystem(coretos("one")) as system, Client(system.address) as client:
        client.login("ana", code)
        system.servers, count = [newcomer], len(system.raw_requests)
        client.publish("ana", "geral", "oi")
        assert [data["message"] for data in data_since(system, count) if "message" in data] == ["oi"]
        assert code not in str(data_since(system, count))
        system.servers = [coretos("one")]
        client.publish("ana", "geral", "voltei")
        assert data_since(system, -1)[0]["name_code"] == code


def test_write_is_not_repeated_to_a_students_server_that_replaced_coretos():
    settings = Settings(client_attempt=0.05, client_deadline=0.4)
    with StudentSystem(coretos("one")) as system, Client(system.address, settings=settings) as client:
        client.login("ana")
        system.servers = [{"publish": None}]
        with pytest.raises(TimedOutError):
            client.publish("ana", "geral", "oi")
        assert len(system.receivers_of("publish")) == 1


def test_no_reply_of_coretos_servers_is_taken_for_a_students():
    with LocalCluster(servers=1) as cluster, cluster.client() as client:
        client.login("ana")
        for service in (*READERS, "nonsense"):
            with suppress(RefusedError):
                client.ask(service, user="ana", name="s9")
            assert client._directory.has_coreto_servers, service


def test_open_chat_follows_each_swap():
    with (
        StudentSystem(STUDENTS) as system,
        NetworkChat(broker=system.address, proxy=system.proxy, reference=system.address) as chat,
    ):
        session = ChatSession(chat)
        for _round in range(2):
            system.servers = [STUDENTS]
            execute(session, "/login ana")
            with pytest.raises(UnsupportedError):
                execute(session, "/history geral")
            system.servers = [coretos("one")]
            execute(session, "/login ana")
            assert execute(session, "/history geral").text == "Nobody has written in geral yet."
