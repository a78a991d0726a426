"""What a message is for, by what it brings about, in words that mean nothing."""

import msgpack
import pytest

from coreto.projects.tap.corrections import Corrections
from coreto.projects.tap.meaning import reading
from tests.support.captures import CLIENTS, SERVERS, System, Wire, tapped

ALFA, BETA = SERVERS.values()
ANA, BIA = CLIENTS.values()


def chat(cycles=2, entry=str):
    """Two clients log in (zu), create a channel (ka), list the channels (mi), and publish (po)."""
    wire, channels = Wire(), []
    lines = {name: wire.connect(address, "REQ", ALFA, "REP") for name, address in CLIENTS.items()}
    _subscriber, publisher = wire.connect(ANA, "SUB", ALFA, "PUB", 5558)

    def ask(name, request, **reply):
        lines[name][0].send(b"", msgpack.packb(request))
        if request["j"] == "po":
            publisher.send(request["a"].encode(), msgpack.packb({"w": request["b"]}))
        lines[name][1].send(b"", msgpack.packb({"s": "gu", **reply}))

    for name in CLIENTS:
        ask(name, {"j": "zu", "a": name})
        channels.append(f"sala-{name}")
        ask(name, {"j": "ka", "a": channels[-1]})
    for cycle in range(cycles):
        for name in CLIENTS:
            ask(name, {"j": "mi"}, l=list(map(entry, channels)))
            ask(name, {"j": "po", "a": channels[cycle % 2], "b": f"frase {cycle} de {name}"})
    return wire


def read(wire, **options):
    messages = []
    meaning = tapped(wire, on_message=messages.append, **options).meaning
    meaning.infer(is_last=True)
    return meaning, [one for one in messages if one.pattern == "request"]


def test_captured_requests_with_unknown_names_are_classified_by_their_effects():
    meaning, requests = read(chat())
    assert {meaning.kind(one): meaning.act(one) for one in requests} == {
        "zu": "login", "ka": "create", "mi": "list", "po": "publish",
    }  # fmt: skip
    assert (meaning.user(requests[0]), meaning.channel(requests[-1]), meaning.text(requests[-1])) == (
        "ana", "sala-bia", "frase 1 de bia",
    )  # fmt: skip


@pytest.mark.parametrize("empty", [[], {}])
def test_channel_list_reply_is_recognised_even_if_entries_have_empty_fields(empty):
    meaning, requests = read(chat(entry=lambda name: {"n": name, "e": empty}))
    assert meaning.act(requests[-2]) == "list"


def test_manual_corrections_override_the_inferred_request_kind_and_text_field():
    meaning, requests = read(chat(), corrections=Corrections(text_field="a", kinds={"mi": "users"}))
    assert (meaning.act(requests[-2]), meaning.reason(requests[-2])) == ("users", "corrected")
    assert meaning.text(requests[-1]) == "sala-bia"
    meaning, requests = read(chat(), corrections=Corrections(kind_field="a"))
    assert meaning.kind(requests[0]) == "ana"


def test_traffic_sample_is_capped_for_each_kind_of_message():
    shorter, longer = (len(tapped(chat(times * reading.OF_A_KIND_MAX)).meaning._sample) for times in (2, 5))
    assert shorter == longer > 0


@pytest.mark.parametrize("servers", [["alfa", "beta"], [{"name": "alfa"}, {"name": "beta"}]])
def test_server_list_on_the_servers_topic_is_not_an_announcement(servers):
    system = System()
    system.publishing["alfa"][0].send(b"servers", msgpack.packb({"x": servers}))
    assert tapped(system.wire).summary().coordinator is None


def test_replicated_copy_on_the_election_topic_is_not_an_announcement():
    system = System().chat()
    system.publishing["alfa"][0].send(b"servers", msgpack.packb({"x": "alfa", "y": "ana"}))
    assert tapped(system.wire).summary().coordinator is None
