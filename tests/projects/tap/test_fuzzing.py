"""Whatever bytes come in, the tap raises nothing, and what it reports can be written and read back."""

import contextlib
import random

import msgspec
import pytest

from coreto.journal.events import AnyEvent
from coreto.projects.tap.files import read_capture
from coreto.projects.tap.formats.payloads import read_payload, write_payload
from coreto.projects.tap.formats.protobuf import Protobuf
from coreto.projects.tap.formats.schema import Schema, SchemaError
from coreto.views.event_descriptions import describe_event
from coreto.views.picture.draw import draw_svg, plot_svg
from tests.projects.tap.bodies import PROTO, mutated
from tests.projects.tap.systems import HERE, moved
from tests.support.captures import SERVERS, System, pcap, pcapng, protobuf, tapped
from tests.support.repetitions import repetitions

ROUNDS = pytest.mark.parametrize("rounds", [repetitions(15)])
read_events = msgspec.json.Decoder(list[AnyEvent]).decode


def check(capture, *, drawn):
    events = []
    summary = tapped(capture, sink=events.append).summary()
    assert msgspec.json.decode(msgspec.json.encode(summary))["messages"] == summary.messages
    assert read_events(msgspec.json.encode(events)) == events
    if drawn and events:
        assert all(map(describe_event, events))
        assert draw_svg(events).startswith("<svg")
        assert plot_svg(events).startswith("<svg")


@ROUNDS
@pytest.mark.parametrize("form", ["msgpack", "json", "protobuf"])
def test_damaged_captures_do_not_raise(form, rounds):
    system = System(form)
    system.announce("alfa")
    system.wire.dns(SERVERS["alfa"], "proxy", "10.0.0.3")
    packets = system.chat(2).wire.packets
    files = [pcap(packets), pcapng(packets, names={"10.0.0.2": "broker"})]
    for seed in range(rounds):
        chance = random.Random(seed)
        check(mutated(chance.choice(files), chance, 30), drawn=seed % 30 == 0)
        damaged = [one._replace(data=mutated(one.data, chance, 2)) if chance.random() < 0.1 else one for one in packets]
        check(pcap(damaged), drawn=seed % 30 == 1)


@pytest.mark.parametrize("rounds", [repetitions(10)])
def test_damaged_late_or_single_address_captures_do_not_raise(tmp_path, rounds):
    system, path = System(), tmp_path / "run.pcap"
    system.announce("alfa")
    system.wire.connect(SERVERS["alfa"], "PUSH", SERVERS["beta"], "SUB", 6000)[0].close()
    for end in system.wire.connect(SERVERS["alfa"], "DEALER", SERVERS["beta"], "ROUTER", 6001) * 2:
        end.send(b'{"port": 6001}')
    packets = system.chat(3).wire.packets
    for seed in range(rounds):
        chance, events = random.Random(seed), []
        some = moved(packets, HERE, HERE) if seed % 3 else packets
        some = [one for one in some[chance.choice([0, chance.randrange(len(some))]) :] if chance.random() < 0.98]
        some = [one._replace(data=mutated(one.data, chance, 2)) if chance.random() < 0.05 else one for one in some]
        slowly = chance.choice([0, 0.1])
        path.write_bytes(pcap(one._replace(time=one.time + slowly * place) for place, one in enumerate(some)))
        summary = read_capture(path, events.append).summary()
        assert summary.messages == sum(host.sent for host in summary.hosts)
        assert read_events(msgspec.json.encode(events)) == events


@ROUNDS
def test_damaged_schemas_and_bodies_raise_only_the_expected_errors(rounds):
    body = protobuf({1: 1, 2: {1: "ana"}, 3: {2: bytes(16), 3: 1}, 4: b"\1\2", 5: {1: "s1", 2: 3}, 7: {1: 9}, 20: 5})
    for seed in range(rounds * 3):
        chance, schema = random.Random(seed), Schema()
        for _file in range(2):
            with contextlib.suppress(SchemaError):
                schema.add(mutated(PROTO.encode(), chance, 2).decode("utf-8", "replace"))
        decoder = Protobuf(schema)
        for _body in range(20):
            msgspec.json.decode(write_payload(read_payload(mutated(body, chance, 2), decoder).value))
