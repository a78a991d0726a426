"""Our own clients go on while the broker or the proxy is down, and programs of the course notice nothing else."""

import itertools
import threading
from contextlib import closing

import msgspec
import pytest

from coreto.client.chat import NetworkChat
from coreto.client.client import Client
from coreto.client.errors import ClientError, RefusedError
from coreto.commands.cluster.health import check_health
from coreto.commands.session import ChatSession
from coreto.core.settings import DEFAULTS
from coreto.faults.roles import Kill, Pause, Restart, Resume
from tests.support.fault_harness import SETTLED_SECONDS, FaultHarness
from tests.support.plain import PlainClient
from tests.support.waiting import wait_until

pytestmark = pytest.mark.processes

IMPATIENT = msgspec.structs.replace(DEFAULTS, client_deadline=1.0)


def chat_of(harness):
    cluster = harness.cluster
    return closing(NetworkChat(broker=cluster.broker, proxy=cluster.proxy, reference=cluster.reference))


class Writer(threading.Thread):
    """Publishes numbers without a pause."""

    def __init__(self, client):
        super().__init__(daemon=True)
        self.client, self.stored, self.errors, self.ended = client, [], [], threading.Event()

    def run(self):
        for text in map(str, itertools.count()):
            try:
                self.client.publish("ana", "geral", text)
                self.stored.append(text)
            except ClientError as error:
                self.errors.append(error)
            if self.ended.wait(0.005):
                return

    def wait_for_more(self, what, *, is_direct):
        goal = len(self.stored) + 5
        wait_until(lambda: len(self.stored) >= goal and bool(self.client.entrance) == is_direct, what, SETTLED_SECONDS)


def test_messages_are_stored_and_shown_once_in_order_whichever_role_dies(harness: FaultHarness):
    with Client(harness.cluster.broker) as client, chat_of(harness) as reader:
        client.login("ana")
        client.create_channel("geral")
        reader.follow("geral", after=0)
        shown, writer = [], Writer(client)

        def wait_shown(what):
            goal = len(writer.stored)
            wait_until(lambda: shown.extend(reader.arrivals()) or len(shown) >= goal, what, SETTLED_SECONDS)

        writer.start()
        try:
            for name in ("broker", "proxy", harness.coordinator(), "reference"):
                harness.do(Kill(name))
                writer.wait_for_more(f"writes without {name}", is_direct=True)
                wait_shown(f"messages without {name}")
            harness.do(Restart("broker"))
            writer.wait_for_more("writes through the broker again", is_direct=False)
        finally:
            writer.ended.set()
            writer.join()
        wait_shown("the last messages")
    assert writer.errors == []
    assert [item.message for item in shown] == writer.stored


def test_chat_started_without_a_broker_works_and_reports_the_broker_as_down(harness: FaultHarness):
    harness.coordinator()
    with chat_of(harness) as chat:
        wait_until(lambda: len(chat.check_cluster().observations.listed or ()) == 3, "the reference lists all servers")
    harness.do(Kill("broker"))
    with chat_of(harness) as chat:
        assert chat.login("ana")["status"] == "sucesso"
        # It leaves the first server that it has found if the coordinator is another one.
        wait_until(lambda: chat.users() and chat.entrance in harness.servers, "it enters at a server")
        with pytest.raises(RefusedError) as caught:
            chat.publish("ana", "nowhere", "oi")
        assert caught.value.rule == "channel_unknown", "nothing was lost, so nothing is in doubt"
        assert check_health(ChatSession(chat)).problems[0].startswith("the broker is not responding")
        harness.do(Restart("broker"))
        wait_until(lambda: check_health(ChatSession(chat)).problems == (), "the servers have greeted the new broker")


def test_idle_client_learns_failover_servers_from_its_periodic_health_check(harness: FaultHarness):
    with chat_of(harness) as chat:
        chat.check_cluster()
        harness.do(Kill("reference"))
        harness.do(Kill("broker"))
        assert chat.login("ana")["status"] == "sucesso"


def test_client_bypasses_a_paused_broker_and_its_write_is_stored_once(harness: FaultHarness):
    with Client(harness.cluster.broker) as client:
        client.login("ana")
        client.create_channel("geral")
        harness.do(Pause("broker"))
        client.publish("ana", "geral", "once")
        assert client.entrance
        harness.do(Resume("broker"))
        wait_until(lambda: client.users() and not client.entrance, "the client is back", SETTLED_SECONDS)
        client.publish("ana", "geral", "last")
        assert [item.message for item in client.history(channel="geral")] == ["once", "last"]


def test_direct_client_survives_a_broker_crash_but_a_broker_only_client_fails(harness: FaultHarness):
    address = harness.cluster.broker
    with Client(address, through="server") as direct, Client(address, through="broker", settings=IMPATIENT) as held:
        wait_until(lambda: direct.login("ana") and direct.entrance == harness.coordinator(), "it is at the coordinator")
        with PlainClient(harness.cluster.context, address) as plain:
            assert "entrances" not in plain.write("login", user="bia")
            assert plain.write("login", user="bia", entrances=True)["entrances"]["servers"] == harness.servers
        harness.do(Kill("broker"))
        assert direct.users() == ["ana", "bia"]
        with pytest.raises(ClientError):
            held.login("caio")
