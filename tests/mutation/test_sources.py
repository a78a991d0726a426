"""Who counts as the teacher at an entrance, who is limited there, and to whom a client shows the teacher's proof."""

import socket
from types import SimpleNamespace

import msgspec
import pytest

from coreto.client import connections as connections_module
from coreto.client.connections import ConnectionConfig, Connections
from coreto.client.directory import Directory
from coreto.core.broker.rate_limit import BURST, MACHINE_BURST, REFUSAL_DELAY_MIN
from coreto.core.lamport import Lamport
from coreto.core.settings import DEFAULTS
from coreto.net import own_address as reach
from coreto.net.owner_secret import OwnerSecret
from coreto.roles import request_sources as sources_module
from coreto.roles.request_sources import Sources
from coreto.roles.server_client_port import ServerClients
from coreto.texts import Catalogue
from coreto.wire.envelope import read_reply, write_request
from coreto.wire.services import TEACHER

HERE, ELSEWHERE, PHONE = "10.0.0.1", "10.0.0.2", "10.0.0.3"
OWNER, STRANGER = OwnerSecret(b"o" * 32), OwnerSecret(b"s" * 32)
NOW = 10.0


@pytest.fixture(autouse=True)
def _one_address(monkeypatch):
    for module in (reach, sources_module):
        monkeypatch.setattr(module, "has_address", lambda host: not reach.is_address(host) or host == HERE)


def sources(senders, *, owner=OWNER, bound="tcp://0.0.0.0:1", rate=0.0):
    """`senders`: the computer behind each connection."""

    def client_hosts(router, ignored_address):
        assert router == "router"
        return SimpleNamespace(address_of=lambda name: "" if senders[name] == ignored_address else senders[name])

    return Sources(SimpleNamespace(track_client_hosts=client_hosts), "router", [bound], rate, owner)


@pytest.mark.parametrize(
    ("name", "sender", "owner", "source"),
    [
        (OWNER.new_routing_id(), HERE, OWNER, TEACHER),
        (OWNER.new_routing_id(PHONE), HERE, OWNER, PHONE),
        (OWNER.new_routing_id(), ELSEWHERE, OWNER, ELSEWHERE),
        (OWNER.new_routing_id(PHONE), ELSEWHERE, OWNER, ELSEWHERE),
        (OWNER.new_routing_id(), HERE, None, HERE),
        (STRANGER.new_routing_id(), HERE, OWNER, HERE),
        (b"plain", HERE, OWNER, HERE),
    ],
    ids=["teacher", "page", "elsewhere", "page elsewhere", "no owner", "another secret", "no proof"],
)
def test_client_is_the_teacher_only_if_it_is_local_and_proves_the_owner_secret(name, sender, owner, source):
    assert sources({name: sender}, owner=owner).of(name) == source


@pytest.mark.parametrize(
    ("bound", "rate", "source"),
    [("tcp://127.0.0.1:1", 0.0, ""), ("tcp://127.0.0.1:1", 5.0, "127.0.0.1"), ("tcp://0.0.0.0:1", 0.0, "127.0.0.1")],
)
def test_shared_loopback_address_does_not_identify_a_computer(bound, rate, source):
    assert sources({b"plain": "127.0.0.1"}, bound=bound, rate=rate).of(b"plain") == source


def test_cache_of_verified_routing_ids_is_bounded(monkeypatch):
    monkeypatch.setattr(sources_module, "VERIFIED_IDS_MAX", 2)
    senders = {OWNER.new_routing_id(): HERE for _ in range(3)}
    first, second, third = senders
    known = sources(senders)
    assert known.of(first) == known.of(second) == TEACHER
    senders[first] = ELSEWHERE
    assert known.of(first) == known.of(third) == TEACHER
    assert known.of(first) == ELSEWHERE


class Entrance:
    """A `ServerClients` between a node and sockets that only take notes. A route is the result of `sender_of`."""

    def __init__(self):
        self.taken, self.replies = [], []
        node = SimpleNamespace(
            settings=msgspec.structs.replace(DEFAULTS, client_rate=1.0),
            catalogue=Catalogue("en"),
            lamport=Lamport(),
            clock=SimpleNamespace(read=lambda now: now + 100),
            on_incoming=lambda route, incoming, now, trusted: self.taken.append((route, incoming.source, now, trusted)),
        )
        connections = SimpleNamespace(
            ports=SimpleNamespace(sender_of=tuple),
            reply=lambda route, raw: self.replies.append((route, read_reply(raw))),
        )
        self.clients = ServerClients(node, connections)

    def ask(self, route, service="login"):
        raw = write_request(service, {"user": "ana", "name": "s1"}, 0, NOW, "float")
        self.clients.on_request((route, raw), NOW)


@pytest.mark.parametrize(
    ("route", "service", "source"),
    [
        ((b"ana", HERE, True), "remove", TEACHER),
        ((b"ana", HERE, True), "promote", TEACHER),
        ((b"ana", HERE, True), "login", HERE),
        ((b"ana", HERE, False), "remove", HERE),
        ((b"", "", True), "remove", ""),
    ],
)
def test_anyone_can_change_members_only_on_a_port_without_a_key(route, service, source):
    entrance = Entrance()
    entrance.ask(route, service)
    assert entrance.taken == [(route, source, NOW, route[2])]


@pytest.mark.parametrize(("connection", "admitted"), [(b"ana", BURST), (b"", BURST + 1)])
def test_rate_limit_applies_to_clients_but_not_to_servers(connection, admitted):
    entrance = Entrance()
    for _ in range(int(BURST) + 1):
        entrance.ask((connection, "", True))
    assert len(entrance.taken) == admitted


@pytest.mark.parametrize(
    ("source", "service", "refused"), [(HERE, "login", 1), (HERE, "users", 0), (TEACHER, "login", 0), ("", "login", 0)]
)
def test_connections_from_one_machine_share_a_write_limit_but_the_teacher_is_exempt(source, service, refused):
    entrance, count = Entrance(), int(MACHINE_BURST) + 1
    for number in range(count):
        entrance.ask((str(number).encode(), source, False), service)
    assert count - len(entrance.taken) == refused


def test_client_over_the_limit_is_refused_after_a_delay():
    entrance, routes = Entrance(), [(b"ana", "", True), (b"bia", "", True)]
    for route in routes * (int(BURST) + 1):
        entrance.ask(route)
    entrance.clients.tick(NOW)
    assert (entrance.replies, entrance.clients.deadline()) == ([], NOW + REFUSAL_DELAY_MIN)
    entrance.clients.tick(NOW + REFUSAL_DELAY_MIN)
    assert [route for route, _reply in entrance.replies] == routes
    service, data = entrance.replies[0][1]
    assert (service, data["code"], data["clock"], data["timestamp"]) == (
        "login",
        "overloaded",
        1,
        NOW + REFUSAL_DELAY_MIN + 100,
    )
    assert data["description"] == Catalogue("en").sentence("overloaded")


@pytest.mark.parametrize(
    ("broker", "address", "with_proof", "without"),
    [
        ("tcp://teacher:1", f"tcp://{HERE}:2", True, True),
        ("tcp://teacher:1", "tcp://localhost:2", True, True),
        ("tcp://teacher:1", "tcp://teacher:2", True, True),
        ("tcp://teacher:1", "tcp://this-computer:2", True, True),
        ("tcp://teacher:1", "tcp://reference:9", True, True),
        ("tcp://teacher:1", "tcp://reference:2", False, True),
        ("tcp://teacher:1", f"tcp://{ELSEWHERE}:2", False, True),
        ("tcp://teacher:1", "tcp://lab-02:2", False, True),
        ("tcp://lab-02:1", "tcp://lab-02:2", False, True),
        ("tcp://teacher:1", "ipc://anything", False, False),
        ("ipc://broker", "ipc://s1", True, True),
    ],
)
def test_proof_of_the_owner_secret_is_never_sent_to_a_remote_machine(monkeypatch, broker, address, with_proof, without):
    monkeypatch.setattr(socket, "gethostname", lambda: "this-computer")
    monkeypatch.setattr(connections_module, "look_up", {"teacher": "127.0.1.1"}.get)

    def may_enter(name):
        return Connections(
            None,
            ConnectionConfig(
                broker, "tcp://reference:9", "either", "float", Directory.of_servers({"s1": broker}), name
            ),
            DEFAULTS,
            Lamport(),
        )._may_connect_to

    assert (may_enter(OWNER.new_routing_id)(address), may_enter(bytes)(address)) == (with_proof, without)


@pytest.mark.parametrize(
    ("address", "has_proof"),
    [("tcp://teacher:2", True), (f"tcp://{HERE}:2", True), (f"tcp://{ELSEWHERE}:2", False), ("tcp://lab-02:2", False)],
)
def test_teacher_of_separate_roles_enters_a_remote_server_without_the_proof(monkeypatch, address, has_proof):
    routing_ids = []
    monkeypatch.setattr(connections_module, "look_up", {"teacher": "127.0.1.1"}.get)
    monkeypatch.setattr(connections_module, "Connection", lambda *arguments: routing_ids.append(arguments[-1]))
    config = ConnectionConfig(
        "tcp://teacher:1", "tcp://reference:9", "either", "float", Directory(), OWNER.new_routing_id
    )
    connections = Connections(None, config, DEFAULTS, Lamport())
    assert connections._may_connect_to(address)
    connections._open("server", address)
    assert [bool(routing_id) for routing_id in routing_ids] == [has_proof]


@pytest.mark.parametrize(("rate", "admitted"), [(1.0, 0), (0.0, 3 * BURST)])
def test_new_rate_limit_applies_immediately_but_setting_the_same_one_adds_no_tokens(rate, admitted):
    entrance = Entrance()
    entrance.clients.set_rate_limit(2.0)
    entrance.clients.set_rate_limit(1.0)
    for _ in range(3 * int(BURST)):
        entrance.ask((b"ana", "", True))
    entrance.clients.set_rate_limit(rate)
    for _ in range(3 * int(BURST)):
        entrance.ask((b"ana", "", True))
    assert len(entrance.taken) == BURST + admitted
