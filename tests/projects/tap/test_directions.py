"""Which message is a request, which its reply, and which frames belong to it."""

import json

import msgpack
import pytest

from coreto.journal.events import Sent
from coreto.projects.tap.tap import Tap
from tests.support.captures import BEGAN, BROKER, CLIENTS, PROXY, SERVERS, System, Wire, messages_of, pcap, tapped

ALFA, BETA = SERVERS.values()
ANA, BIA = CLIENTS.values()


def roles_of(wire):
    return {host.address: host.role for host in tapped(wire).summary().hosts}


@pytest.mark.parametrize(("back", "worker"), [("DEALER", "ROUTER"), ("DEALER", "DEALER"), ("ROUTER", "DEALER")])
def test_replies_are_matched_to_dealer_requests_that_lack_a_delimiter_frame(back, worker):
    wire = Wire()
    server, inner = wire.connect(ALFA, worker, BROKER, back, 5556)
    clients = [wire.connect(address, "DEALER", BROKER, "ROUTER") for address in (ANA, BIA)]
    for turn in range(4):
        for route, (client, _front) in enumerate(clients):
            client.send(b"ask %d %d" % (turn, route))
            inner.send(b"id%d" % route, b"ask %d %d" % (turn, route))
        for route, (_client, front) in reversed([*enumerate(clients)]):
            server.send(b"id%d" % route, b"done %d %d" % (turn, route))
            front.send(b"done %d %d" % (turn, route))
    found = messages_of(wire)
    assert [one.pattern for one in found] == (["request"] * 4 + ["reply"] * 4) * 4
    replies = [one for one in found if one.pattern == "reply"]
    assert all(one.request.body[4:] == one.body[5:] and one.author.address == ALFA for one in replies)
    assert not any(one.leading for one in found)
    assert roles_of(wire) == {ALFA: "server", BROKER: "broker", ANA: "client", BIA: "client"}


def test_dealer_and_router_that_alternate_are_client_and_server():
    wire = Wire()
    near, far = wire.connect(ANA, "DEALER", ALFA, "ROUTER")
    for turn in range(5):
        near.send(b"ask %d" % turn)
        far.send(b"done %d" % turn)
    assert [one.pattern for one in messages_of(wire)] == ["request", "reply"] * 5
    assert roles_of(wire) == {ANA: "client", ALFA: "server"}


def test_dealer_router_messages_that_do_not_alternate_are_not_classified_as_requests():
    wire = Wire()
    near, far = wire.connect(ANA, "DEALER", ALFA, "ROUTER")
    for turn in range(20):
        near.send(b"report %d" % turn)
        if turn % 8 == 7:
            far.send(b"command %d" % turn)
    assert {one.pattern for one in messages_of(wire)} == {"message"}


def test_worker_that_sends_first_gets_requests_and_its_heartbeats_are_not_replies():
    wire = Wire()
    worker, inner = wire.connect(ALFA, "DEALER", BROKER, "ROUTER")
    client, front = wire.connect(ANA, "REQ", BROKER, "ROUTER")
    worker.send(b"", b"ready")
    for turn in range(3):
        client.send(b"", b"sum", b"ask %d" % turn)
        inner.send(b"", b"job", b"ana", b"", b"ask %d" % turn)
        worker.send(b"", b"alive")
        worker.send(b"", b"result", b"ana", b"", b"done %d" % turn)
        front.send(b"", b"sum", b"done %d" % turn)
    assert [one.pattern for one in messages_of(wire)[1:]] == ["request", "request", "message", "reply", "reply"] * 3


def test_several_replies_can_be_matched_to_one_captured_request():
    wire = Wire()
    near, far = wire.connect(ANA, "DEALER", ALFA, "ROUTER")
    near.send(b"", b"stream")
    for part in (b"one", b"two", b"end"):
        far.send(b"", part)
    request, *replies = messages_of(wire)
    assert [(one.pattern, one.request) for one in replies] == [("reply", request)] * 3


def test_echo_server_is_not_a_broker():
    wire = Wire()
    clients = [wire.connect(address, "REQ", ALFA, "ROUTER") for address in (ANA, BIA)]
    for is_back in (0, 1):
        for ends in clients:
            ends[is_back].send(b"", b"same")
    assert roles_of(wire)[ALFA] == "server"


def test_every_frame_is_decoded_and_shown():
    wire, events = Wire(), []
    wire.connect(ANA, "REQ", ALFA, "REP")[0].send(b"", b"post", msgpack.packb({"to": "geral"}), b'{"text": "oi"}')
    wire.connect(ALFA, "PUB", BIA, "SUB")[0].send(b"geral", b"ana", b"oi")
    tapped(wire, sink=events.append)
    shown = [json.loads(one.payload) for one in events if isinstance(one, Sent)]
    assert shown == [["post", {"to": "geral"}, {"text": "oi"}], ["ana", "oi"]]


def test_publisher_with_an_xpub_is_not_a_proxy():
    wire = Wire()
    wire.connect(ANA, "SUB", ALFA, "XPUB")[1].send(b"weather", b"rain")
    assert roles_of(wire)[ALFA] == "unknown"


@pytest.mark.parametrize("proxy_listens", [True, False])
def test_sub_pub_proxy_is_detected_whichever_side_binds(proxy_listens):
    wire = Wire()
    ends = wire.connect(ALFA, "PUB", PROXY, "SUB", 5557) if proxy_listens else wire.connect(PROXY, "SUB", ALFA, "PUB")
    _reader, outer = wire.connect(ANA, "SUB", PROXY, "PUB", 5558)
    if not proxy_listens:
        for end in (ends[1], outer):
            end.send(b"geral", b"oi")
    assert roles_of(wire)[PROXY] == "proxy"


def test_traffic_is_attributed_to_a_bot_that_crashed_before_its_address_was_known():
    tap = Tap(names={BROKER: "broker", ALFA: "alfa", BETA: "beta", BIA: "bia"})
    system = System()
    first = next(one.time for one in system.wire.packets if one.source[0] == ANA)
    tap.feed(pcap(system.wire.packets))
    tap.started("bot", first - 0.001)
    tap.exited("bot", 1, system.wire.now)
    assert [(host.address, host.role) for host in tap.summary().hosts if host.name == "bot"] == [(ANA, "client")]


def test_container_that_crashed_before_connecting_gets_the_role_of_its_sibling_replicas():
    tap = Tap(names={ANA: "bot-1"})
    tap.started("bot-2", BEGAN - 2)
    tap.exited("bot-2", 1, BEGAN - 1)
    tap.feed(pcap(System().wire.packets))
    assert [(host.role, host.reason) for host in tap.summary().hosts if host.name == "bot-2"] == [
        ("client", "like_replicas")
    ]


@pytest.mark.parametrize(("name", "count"), [("coreto", 0), ("bot", 1)])
def test_no_finding_blames_a_host_that_is_not_part_of_the_project(name, count):
    system, tap = System().chat(20), Tap(names={BIA: name})
    tap.started("broker", BEGAN)
    system.deaf.add("bia")
    tap.feed(pcap(system.chat(4).wire.packets))
    assert len(tap.summary().findings) == count
