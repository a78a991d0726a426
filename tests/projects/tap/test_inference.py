"""Roles, the Lamport field and the coordinator: right, or else unknown."""

import json

import msgpack
import pytest

from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.formats.schema import Schema
from tests.support.captures import (
    BROKER,
    CLIENTS,
    PROTO,
    PROXY,
    REFERENCE,
    ROLES,
    SERVERS,
    System,
    Wire,
    messages_of,
    protobuf,
    tapped,
)

ALFA, BETA = SERVERS.values()
ANA, BIA = CLIENTS.values()


def roles_of(capture, **options):
    return {host.address: host.role for host in tapped(capture, **options).summary().hosts}


@pytest.mark.parametrize(("form", "field"), [("msgpack", "tick"), ("json", "tick"), ("protobuf", "6")])
def test_roles_clock_and_coordinator_are_inferred_from_traffic_in_any_format(form, field):
    system = System(form).chat()
    system.announce("beta")
    summary = tapped(system.chat().wire).summary()
    assert {host.address: host.role for host in summary.hosts} == ROLES
    assert {host.alias for host in summary.hosts} == {"", *SERVERS, *CLIENTS}
    assert (summary.formats, summary.lamport, summary.lamport_reason) == ([form], field, "follows")
    assert [(one.sender, one.coordinator) for one in summary.announcements] == [(BETA, BETA)]
    assert (summary.findings, summary.problems) == ([], [])


def test_clock_is_found_in_protobuf_types_with_different_field_numbers():
    found = []
    tap = tapped(System("protobuf").chat().wire, on_message=found.append)
    assert tap.summary().lamport_fields == ["5", "6"]
    for one in (one for one in found if one.pattern != "subscription"):
        assert tap.meaning.clock(one).value == one.value["5" if one.pattern == "reply" else "6"]


def test_lamport_field_gets_its_name_from_the_proto_file():
    schema = Schema()
    schema.add(PROTO)
    assert tapped(System("protobuf").chat().wire, protos=schema).summary().lamport_fields == ["tick"]


def test_forwarded_messages_are_linked_to_their_original_request_and_sender():
    system = System()
    system.request("bia", "beta", "publish", "oi")
    asked, passed, published, *copies, answer, returned = messages_of(system.wire)[-7:]
    assert [one.pattern for one in (asked, passed, published, answer, returned)] == [
        "request", "request", "publication", "reply", "reply",
    ]  # fmt: skip
    assert (passed.origin, answer.request, returned.request, returned.origin) == (asked, passed, asked, answer)
    assert [(one.origin, one.author.address, one.topic) for one in copies] == [(published, BETA, "geral")] * 2
    assert (returned.kind, passed.envelope, asked.answered) == ("publish", (b"bia", b""), True)


def test_replies_in_another_order_are_paired_by_their_envelope():
    wire = Wire()
    near, far = wire.connect(BROKER, "DEALER", ALFA, "ROUTER")
    for end, route, body in ((near, b"1", b"one"), (near, b"2", b"two"), (far, b"2", b"dois"), (far, b"1", b"um")):
        end.send(route, b"", body)
    assert [(one.request.body, one.body) for one in messages_of(wire)[2:]] == [(b"two", b"dois"), (b"one", b"um")]


def ping_pong(request, reply, encode=msgpack.packb, count=30):
    wire = Wire()
    near, far = wire.connect(ANA, "REQ", ALFA, "REP")
    for number in range(1, count + 1):
        near.send(b"", encode(request(number)))
        far.send(b"", encode(reply(number)))
    return wire


@pytest.mark.parametrize(("key", "encode"), [("n", msgpack.packb), (3, protobuf)])
@pytest.mark.parametrize(
    ("request_value", "reply_value"),
    [
        (lambda n: n, lambda n: n),  # the id of a request
        (lambda n: n, lambda n: n + 1),  # the next id that is expected
        (lambda n: n, lambda n: 500 + 3 * n),  # two counters
        (lambda n: 1_800_000_000 + 2 * n, lambda n: 1_800_000_001 + 2 * n),  # Unix seconds
        (lambda n: 2000 * n, lambda n: 2000 * n + 1000),  # microseconds since the start
        (lambda n: 7, lambda n: 7),
    ],
)
def test_other_increasing_numbers_are_not_mistaken_for_a_lamport_clock(key, encode, request_value, reply_value):
    wire = ping_pong(lambda n: {key: request_value(n)}, lambda n: {key: reply_value(n)}, encode)
    assert tapped(wire).summary().lamport is None


def test_physical_clock_is_not_mistaken_for_the_logical_one():
    wire = ping_pong(*(lambda n, odd=odd: {"clock": 1_800_000_000 + n, "data": {"c": 2 * n + odd}} for odd in (0, 1)))
    assert tapped(wire).summary().lamport == "c"


def test_increasing_field_with_a_clock_like_name_is_taken_as_the_lamport_clock():
    summary = tapped(ping_pong(lambda n: {"relogio": n}, lambda n: {"relogio": n}, count=2)).summary()
    assert (summary.lamport, summary.lamport_reason) == ("relogio", "named")


def test_no_broker_is_inferred_if_there_is_none():
    wire = ping_pong(lambda n: {"op": "list"}, lambda n: {})
    near, far = wire.connect(ALFA, "REQ", REFERENCE, "REP", 6000)
    near.send(b"", b"rank")
    far.send(b"", b"1")
    assert roles_of(wire) == {ANA: "client", ALFA: "server", REFERENCE: "reference"}


@pytest.mark.parametrize("worker", ["DEALER", "REQ"])
def test_broker_with_two_routers_that_broadcasts_requests_is_recognised(worker):
    wire = Wire()
    client, front = wire.connect(ANA, "REQ", BROKER, "ROUTER")
    servers = [wire.connect(address, worker, BROKER, "ROUTER", 5556) for address in (ALFA, BETA)]
    for server, _back in servers:
        server.send(b"", b"READY")
    for number in range(9):
        asked, answer = (msgpack.packb({"clock": 2 * number + odd}) for odd in (1, 2))
        client.send(b"", asked)
        for server, back in servers:
            back.send(b"", b"ana", b"", asked) if worker == "REQ" else back.send(asked)
            server.send(b"", b"ana", b"", answer) if worker == "REQ" else server.send(answer)
        front.send(b"", answer)
        wire.wait(1)
    summary = tapped(wire).summary()
    assert {host.address: host.role for host in summary.hosts} == {
        ANA: "client",
        BROKER: "broker",
        ALFA: "server",
        BETA: "server",
    }
    assert summary.findings == []


def test_plain_socket_proxy_is_recognised_by_what_it_forwards():
    wire = Wire()
    server, _inner = wire.connect(ALFA, "PUB", PROXY, "SUB", 5558)
    _client, outer = wire.connect(ANA, "SUB", PROXY, "PUB", 5557)
    for end in (server, outer):
        end.send(b"geral oi")
    assert roles_of(wire) == {ALFA: "unknown", PROXY: "proxy", ANA: "client"}


def test_push_pull_pipeline_is_not_assigned_any_chat_roles():
    wire = Wire()
    wire.connect(ANA, "PUSH", ALFA, "PULL")[0].send(b"job")
    assert set(roles_of(wire).values()) == {"unknown"}


def test_loopback_sockets_without_a_survey_share_one_entry_and_cause_no_finding():
    wire = System().chat().wire
    wire.packets = [
        packet._replace(source=("127.0.0.1", packet.source[1]), target=("127.0.0.1", packet.target[1]))
        for packet in wire.packets
    ]
    summary = tapped(wire).summary()
    assert [(host.name, host.role, host.sent) for host in summary.hosts] == [("(sockets)", "unknown", summary.messages)]
    assert (summary.lamport, summary.findings) == ("tick", [])


def as_json(**fields):
    return json.dumps(fields).encode()


@pytest.mark.parametrize(
    ("frames", "coordinator"),
    [
        ([b"servers", as_json(service="election", data={"coordinator": "beta"})], BETA),
        ([b"servers " + as_json(coordinator_rank=2, coordinator_id="beta", announcer_id="alfa")], BETA),
        ([b"servers", as_json(coordinator="gama")], "gama"),
        ([b"servers", as_json(tipo="eleicao", novo="beta")], BETA),
        ([b"servers", b"beta"], BETA),
        ([b"servers", protobuf({1: "servers", 2: "alfa", 3: {1: "beta"}})], BETA),
        ([b"servers", as_json(rank=2)], ALFA),
        ([b"servers", as_json(coordinator=None)], None),
        ([b"servers", as_json(service="election", data={"type": "election", "from": "alfa"})], None),
        ([b"servers", as_json(service="election", data={"type": "election_ok", "to": "beta"})], None),
        ([b"servers", as_json(service="clock_sync", name="alfa")], None),
        ([b"servers", as_json(service="publish", user="ana")], None),
        ([b"geral", as_json(coordinator="beta")], None),
    ],
)
def test_coordinator_is_taken_from_the_announcement_body_or_else_its_sender(frames, coordinator):
    system = System()
    system.publishing["alfa"][0].send(*frames)
    assert tapped(system.wire).summary().coordinator == coordinator


def test_manual_corrections_override_the_inferred_clock_coordinator_and_roles():
    system = System().chat()
    system.publish("alfa", b"chefes", text="beta", leader="alfa")
    corrections = Corrections(
        lamport="data.serial", election_topic="chefes", coordinator_field="text", names={REFERENCE: "db-1"},
        roles={"db": "unknown", BIA: "server", "nobody": "proxy"},
    )  # fmt: skip
    summary = tapped(system.wire, corrections=corrections, names={BETA: "beta"}).summary()
    assert (summary.lamport, summary.lamport_reason, summary.coordinator) == ("serial", "corrected", "beta")
    assert {host.name: host.role for host in summary.hosts if host.corrected} == {"db-1": "unknown", BIA: "server"}
    assert summary.problems == ["check.toml gives a role to nobody, but there is no such host."]


@pytest.mark.parametrize(("told", "field", "problems"), [("", None, 0), ("typo", "typo", 1)])
def test_lamport_field_override_may_be_none_and_an_unknown_field_is_reported(told, field, problems):
    summary = tapped(System().chat().wire, corrections=Corrections(lamport=told)).summary()
    assert (summary.lamport, len(summary.problems)) == (field, problems)
