"""`Client` with a broker that is missing, does not answer or is faulty. The test acts as the broker."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import msgpack
import pytest
import zmq

from coreto.client import Client, RefusedError, TimedOutError, UnreachableError
from coreto.client import connections as lines_module
from coreto.client.connections import ConnectionConfig, Connections
from coreto.client.directory import Directory
from coreto.client.errors import ArgumentError, ProtocolError
from coreto.core.lamport import Lamport
from coreto.core.settings import Settings
from coreto.net.sockets import bind, bound_socket
from tests.support.sockets import free_address

pytestmark = pytest.mark.processes

INSIDE = "inproc://broker"
QUICK = Settings(client_attempt=0.2, client_deadline=0.6)
ARRIVE_MS = 3000
SECONDS = 30.0


class Broker:
    """Receives every attempt, and answers on request."""

    def __init__(self, socket):
        self._socket = socket

    @property
    def has_next(self):
        return bool(self._socket.poll(QUICK.client_attempt * 1000))

    def next(self):
        """Return the way back, the service and the data of the next attempt."""
        assert self._socket.poll(ARRIVE_MS), "no attempt"
        *route, raw = self._socket.recv_multipart()
        request = msgpack.unpackb(raw)
        return route, request["service"], request["data"]

    def answer(self, route, **data):
        self.answer_raw(route, msgpack.packb({"service": "answer", "data": data}))

    def answer_raw(self, route, raw):
        self._socket.send_multipart([*route, raw])


@pytest.fixture
def broker(context):
    with bound_socket(context, zmq.ROUTER, [INSIDE], "--frontend") as socket:
        yield Broker(socket)


@pytest.fixture
def asking(context):
    """Sends a request in another thread: `asking(service, **data)` returns a future."""
    client = Client(INSIDE, context=context, settings=QUICK)
    with ThreadPoolExecutor(1) as executor:
        yield lambda service, **data: executor.submit(client.ask, service, **data)
        executor.submit(client.close).result(SECONDS)


def test_address_without_a_broker_is_reported_as_unreachable():
    address = free_address()
    started = time.monotonic()
    with Client(address) as client, pytest.raises(UnreachableError, match=address) as caught:
        client.login("ana")
    assert time.monotonic() - started < SECONDS
    assert caught.value.status == 4


def test_broker_that_never_answers_is_reported_as_unreachable(broker, asking):
    with pytest.raises(UnreachableError):
        asking("users").result(SECONDS)


def test_broker_that_stops_answering_gives_a_timeout(broker, asking):
    first = asking("users")
    broker.answer(broker.next()[0], users=[])
    assert first.result(SECONDS) == {"users": []}
    with pytest.raises(TimedOutError) as caught:
        asking("users").result(SECONDS)
    assert (caught.value.status, caught.value.code) == (5, "unknown")


def test_client_repeats_an_election_request_until_a_coordinator_is_reported(broker, context):
    with Client(INSIDE, context=context) as client, ThreadPoolExecutor(1) as executor:
        result = executor.submit(client.election)
        for coordinator in ("", "", "s2"):
            broker.answer(broker.next()[0], coordinator=coordinator)
        assert result.result(SECONDS)["coordinator"] == "s2"


def test_election_request_returns_an_empty_coordinator_name_on_timeout(broker, context, monkeypatch):
    monkeypatch.setattr("coreto.client.client.ELECTION_SECONDS", 0.15)
    with Client(INSIDE, context=context) as client, ThreadPoolExecutor(1) as executor:
        result = executor.submit(client.election)
        while not result.done():
            if broker.has_next:
                broker.answer(broker.next()[0], coordinator="")
        assert result.result()["coordinator"] == ""


def test_write_outcome_stays_unknown_if_its_retries_are_refused(broker, asking):
    result = asking("publish", user="ana", channel="geral", message="oi")
    route, *_ = broker.next()
    broker.answer(route, status="erro", code="unknown", rule="unknown")
    while not result.done():
        if broker.has_next:
            broker.answer(broker.next()[0], status="erro", code="no_quorum", rule="no_quorum")
    with pytest.raises(RefusedError, match="may or may not have been stored") as caught:
        result.result()
    assert (caught.value.code, caught.value.rule) == ("unknown", "unknown")


def test_request_is_not_sent_after_its_timeout(context):
    address = free_address()
    with Client(address, context=context, settings=QUICK) as client:
        with bound_socket(context, zmq.ROUTER, [address], "--frontend") as socket, ThreadPoolExecutor(1) as executor:
            first = executor.submit(client.users)
            Broker(socket).answer(Broker(socket).next()[0], users=[], epoch_id=7)
            assert first.result(SECONDS) == []
        with pytest.raises(TimedOutError, match="may still take effect or already have"):
            client.publish("ana", "geral", "late")
        with bound_socket(context, zmq.ROUTER, [], "--frontend") as socket, ThreadPoolExecutor(1) as executor:
            bind(socket, address, "--frontend")
            executor.submit(client.users)
            assert Broker(socket).next()[1] == "users"


def test_earlier_broken_connection_does_not_affect_a_request(context):
    address = free_address()
    with Client(address, context=context) as client, ThreadPoolExecutor(1) as executor:

        def log_in(socket):
            broker, login = Broker(socket), executor.submit(client.login, "ana")
            broker.answer(broker.next()[0], status="sucesso", index=7)
            assert login.result(SECONDS)["index"] == 7

        with bound_socket(context, zmq.ROUTER, [address], "--frontend") as socket:
            log_in(socket)
        with bound_socket(context, zmq.ROUTER, [], "--frontend") as socket:
            with socket.get_monitor_socket(zmq.EVENT_ACCEPTED) as accepted:
                bind(socket, address, "--frontend")
                assert accepted.poll(ARRIVE_MS), "who connects again has noticed that the link broke"
                socket.disable_monitor()
            log_in(socket)
            assert not socket.poll(0), "asked once"


def test_write_that_gets_no_answer_is_repeated_with_the_same_id(broker, asking):
    result = asking("login", user="ana")
    _, _, lost = broker.next()
    route, service, again = broker.next()
    assert (service, again["id"], again["user"]) == ("login", lost["id"], "ana")
    broker.answer(route, status="sucesso", index=1)
    assert result.result(SECONDS)["status"] == "sucesso"


def test_first_write_that_gets_no_answer_is_repeated_once_a_read_has_found_coretos_servers(broker, asking):
    result = asking("publish", user="ana", channel="geral", message="oi")
    _, _, lost = broker.next()
    route, service, _ = broker.next()
    assert service == "users"
    broker.answer(route, status="sucesso", users=[], epoch_id=7)
    route, service, again = broker.next()
    assert (service, again["id"]) == ("publish", lost["id"])
    broker.answer(route, status="sucesso", index=1)
    assert result.result(SECONDS)["index"] == 1


def test_first_write_that_a_students_server_does_not_answer_is_not_repeated(broker, context):
    with Client(INSIDE, context=context, settings=QUICK) as client, ThreadPoolExecutor(1) as executor:
        result = executor.submit(client.publish, "ana", "geral", "oi")
        assert broker.next()[1] == "publish"
        route, service, _ = broker.next()
        assert service == "users"
        broker.answer(route, users=[])
        with pytest.raises(TimedOutError, match="The server is not responding"):
            result.result(SECONDS)
        assert not broker.has_next


def test_write_with_an_unknown_outcome_is_repeated_and_never_reported_as_failed(broker, asking):
    result = asking("login", user="ana")
    route, _, first = broker.next()
    broker.answer(route, status="erro", code="unknown", description="In doubt.")
    route, _, second = broker.next()
    assert first["id"] == second["id"]
    broker.answer(route, status="erro", code="no_coordinator", description="Nobody.")
    with pytest.raises(RefusedError) as caught:
        result.result(SECONDS)
    assert caught.value.code == "unknown"


def test_every_write_has_its_own_id(broker, asking):
    ids = []
    for index in (1, 2, 3):
        result = asking("login", user="ana")
        route, _, data = broker.next()
        ids.append(data["id"])
        broker.answer(route, status="sucesso", index=index)
        result.result(SECONDS)
    assert len(set(ids)) == 3


@pytest.mark.parametrize("raw", [b"", b"\xff", msgpack.packb(7), msgpack.packb([])])
def test_malformed_answer_is_a_protocol_error(broker, asking, raw):
    result = asking("users")
    route, _, _ = broker.next()
    broker.answer_raw([route[0], b"no number", b""], msgpack.packb({"service": "users", "data": {}}))
    broker.answer_raw(route, raw)
    with pytest.raises(ProtocolError, match="can't be read"):
        result.result(SECONDS)


def test_answer_to_a_different_request_is_ignored(broker, asking):
    result = asking("users")
    route, _, _ = broker.next()
    broker.answer([route[0], b"999", b""], users=["wrong"])
    broker.answer(route, users=["right"])
    assert result.result(SECONDS)["users"] == ["right"]


def test_received_answers_increase_the_lamport_clock(broker, asking):
    result = asking("users")
    route, _, data = broker.next()
    assert data["clock"] == 1
    broker.answer(route, clock=41)
    result.result(SECONDS)
    asking("users")
    assert broker.next()[2]["clock"] == 42


@pytest.mark.parametrize("asked", [True, False])
def test_client_can_be_closed_twice(asked):
    client = Client("inproc://nobody", settings=QUICK)
    if asked:
        with pytest.raises(UnreachableError):
            client.users()
    client.close()
    client.close()


@pytest.mark.parametrize(
    ("address", "is_named", "is_entered"),
    [
        ("tcp://127.0.0.1:1", True, True),
        ("tcp://127.0.0.99:1", False, True),
        ("tcp://127.0.0.99:1", True, False),
        ("ipc://anything", False, False),
        ("tcp://no port", False, False),
    ],
)
def test_client_connects_only_to_eligible_listed_servers(context, monkeypatch, address, is_named, is_entered):
    """127.0.0.99 stands for another computer."""
    monkeypatch.setattr(lines_module, "is_here", lambda host: host == "127.0.0.1")
    config = ConnectionConfig(
        free_address(),
        "",
        "either",
        "float",
        Directory.of_servers({"s1": address}),
        (lambda: b"proof") if is_named else bytes,
    )
    with closing(Connections(context, config, QUICK, Lamport())) as connections:
        connections.open(0.0)
        listed = {"cluster": "ours", "coordinator": "s1", "servers": {"s1": address}}
        connections.endpoint_choice.on_reply("broker", {"server": "s1", "entrances": listed}, 0.0)
        before = len(connections.sockets)
        connections.update_endpoint(1.0, is_idle=True)
        assert (len(connections.sockets) > before) == is_entered


@pytest.mark.parametrize(("host", "routing_id"), [("127.0.0.1", b"proof"), ("127.0.0.99", b"")])
def test_teacher_of_separate_roles_fails_over_anywhere_but_shows_the_proof_only_here(
    context, monkeypatch, host, routing_id
):
    monkeypatch.setattr(lines_module, "is_here", lambda host: host == "127.0.0.1")
    config = ConnectionConfig(free_address(), "", "either", "float", Directory(), lambda: b"proof")
    with closing(Connections(context, config, QUICK, Lamport())) as connections:
        connections.open(0.0)
        listed = {"cluster": "ours", "coordinator": "s1", "servers": {"s1": f"tcp://{host}:1"}}
        connections.endpoint_choice.on_reply("broker", {"server": "s1", "entrances": listed}, 0.0)
        connections.update_endpoint(1.0, is_idle=True)
        _broker, _monitor, server, _server_monitor = connections.sockets
        assert server.routing_id == routing_id


def test_broker_on_another_machine_is_not_shown_the_proof(context, monkeypatch):
    monkeypatch.setattr(lines_module, "is_here", lambda host: host == "127.0.0.1")
    config = ConnectionConfig("tcp://127.0.0.99:1", "", "either", "float", Directory(), lambda: b"proof")
    with closing(Connections(context, config, QUICK, Lamport())) as connections:
        connections.open(0.0)
        broker, _monitor = connections.sockets
        assert broker.routing_id == b""


def test_client_reclaims_its_user_name_from_another_device_and_retries_the_login(context, broker):
    with ThreadPoolExecutor(1) as executor, Client(INSIDE, context=context) as client:
        result = executor.submit(client.ask, "login", user="ana", name_code="mine")
        coreto = {"epoch_id": "r1", "entrances": {"cluster": "c"}}
        broker.answer(broker.next()[0], users=[], **coreto)
        asked = []
        for answer in ({"status": "erro", "code": "refused", "rule": "name_admitted"}, *[{"status": "sucesso"}] * 2):
            route, service, data = broker.next()
            asked.append((service, data["user"], data["name_code"]))
            broker.answer(route, **answer, **coreto)
        assert result.result(SECONDS)["status"] == "sucesso"
    assert asked == [(service, "ana", "mine") for service in ("login", "protect", "login")]


PATIENT = Settings(client_attempt=SECONDS, client_deadline=SECONDS)


def test_unknown_outcome_reply_without_a_description_raises_a_timeout_error(context, broker):
    with ThreadPoolExecutor(1) as executor, Client(INSIDE, context=context, settings=PATIENT) as client:
        result = executor.submit(client.login, "ana")
        broker.answer(broker.next()[0], status="erro", code="unknown", final=True)
        with pytest.raises(TimedOutError, match=INSIDE) as caught:
            result.result(SECONDS)
    assert caught.value.code == "unknown"


def test_address_rejected_by_zeromq_is_a_bad_argument():
    with Client("ipc://" + "long" * 100) as client, pytest.raises(ArgumentError, match="ipc://long"):
        client.users()


def test_malformed_new_broker_address_falls_back_to_the_original(context):
    directory = Directory()
    directory.moved_roles = {"broker": "tcp://no port"}
    config = ConnectionConfig(free_address(), "", "broker", "float", directory)
    with closing(Connections(context, config, QUICK, Lamport())) as connections:
        opened = []
        connections.on_opened = opened.append
        connections.open(0.0)
        assert [connection.address for connection in opened] == [config.broker]


@pytest.mark.parametrize("is_own", [False, True])
def test_unreachable_error_suggests_the_host_flag_only_for_a_user_supplied_address(is_own):
    directory = Directory.of_servers({"s1": free_address()}) if is_own else Directory()
    with Client(free_address(), settings=QUICK, directory=directory) as client:
        client.is_command_line = True
        with pytest.raises(UnreachableError, match="No response from") as caught:
            client.users()
    assert ("--host" in str(caught.value)) is not is_own
