"""From the bytes of a capture to the frames of messages: file formats, links, TCP and ZMTP."""

import random
import struct
import tracemalloc
from itertools import pairwise

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from coreto.projects.tap.tap import Tap
from coreto.projects.tap.wire import tcp, zmtp
from tests.support.captures import (
    ACK,
    BEGAN,
    RST,
    SYN,
    Wire,
    command,
    frame,
    greeting,
    handshake,
    message,
    messages_of,
    on_link,
    pcap,
    pcapng,
    tapped,
)

A, B = "10.0.0.1", "10.0.0.2"
SEEDED = settings(max_examples=120, derandomize=True, deadline=None, database=None)
FRAMES = st.lists(st.binary(max_size=20) | st.binary(min_size=250, max_size=270), min_size=1, max_size=4)


def talk(source=A, target=B):
    wire = Wire()
    near, far = wire.connect(source, "REQ", target, "REP")
    near.send(b"", b"hi")
    far.send(b"", b"x" * 300)
    return wire


def frames_of(capture):
    return [found.frames for found in messages_of(capture)]


TALK = [[b"", b"hi"], [b"", b"x" * 300]]


@pytest.mark.parametrize("link", [0, 1, 101, 113, 276])
@pytest.mark.parametrize("addresses", [(A, B), ("fd00::1", "fd00::2")])
def test_capture_decodes_identically_for_every_link_layer_and_ip_version(link, addresses):
    found = messages_of(pcap(talk(*addresses).packets, link))
    assert [one.frames for one in found] == TALK
    assert (found[0].sender.address, found[0].receiver.address, found[0].port) == (*addresses, 5555)


@pytest.mark.parametrize("order", "<>")
@pytest.mark.parametrize(
    "write", [pcap, pcapng, lambda packets, order: pcap(packets, order=order, per_second=10**9)], ids=["us", "ng", "ns"]
)
def test_every_file_format_gives_the_same_messages_and_times(write, order):
    packets = talk().packets
    found = messages_of(write(packets, order=order))
    assert [one.frames for one in found] == TALK
    assert [one.time - BEGAN for one in found] == pytest.approx([one.time - BEGAN for one in packets[-2:]], abs=1e-5)


def test_vlan_tags_and_segments_without_a_length_are_read():
    parts = [pcap([])]
    for packet in talk().packets:
        raw = on_link(packet) if len(packet.data) < 200 else on_link(packet)[:16] + b"\0\0" + on_link(packet)[18:]
        raw = raw[:12] + b"\x81\x00\x00\x07" + raw[12:]
        parts += [struct.pack("<4I", int(BEGAN), 0, len(raw), len(raw)), raw]
    assert frames_of(b"".join(parts)) == TALK


def test_host_names_are_taken_from_pcapng_records_and_dns_answers():
    wire = talk()
    wire.dns(A, "servidor", B)
    hosts = tapped(pcapng(wire.packets, names={A: "cliente"})).summary().hosts
    assert {host.address: host.name for host in hosts} == {A: "cliente", B: "servidor"}


def pieces_of(packet, chance):
    cuts = sorted({0, len(packet.data), *(chance.randint(0, len(packet.data)) for _cut in range(chance.randint(0, 5)))})
    spans = [*pairwise(cuts)] or [(0, 0)]
    # Retransmissions need not be cut where the first transmission was.
    spans += [tuple(sorted(chance.choices(range(len(packet.data) + 1), k=2))) for _copy in range(chance.randint(0, 2))]
    return [packet._replace(sequence=packet.sequence + begin, data=packet.data[begin:end]) for begin, end in spans]


@SEEDED
@given(
    st.lists(st.tuples(st.booleans(), FRAMES), max_size=8), st.sampled_from([0, 2**31 - 99, 2**32 - 150]), st.integers()
)
def test_any_split_order_and_duplication_of_segments_gives_the_same_messages(sent, first_sequence, seed):
    chance, wire = random.Random(seed), Wire(first_sequence)
    ends = wire.connect(A, "PAIR", B, "PAIR")
    for is_back, frames in sent:
        ends[is_back].send(*frames)
    ends[0].close()
    packets = [piece for packet in wire.packets for piece in pieces_of(packet, chance)]
    chance.shuffle(packets)
    found = []
    summary = tapped(pcap(packets), on_message=found.append).summary()
    for is_back, address in enumerate((A, B)):
        assert [one.frames for one in found if one.sender.address == address] == [f for b, f in sent if b == is_back]
    assert summary.unread == {}


@SEEDED
@given(st.lists(FRAMES, max_size=6), st.lists(st.integers(1, 300), min_size=1), st.sampled_from([pcap, pcapng]))
def test_any_split_of_the_file_gives_the_same_messages(sent, sizes, write):
    wire = Wire()
    near, _far = wire.connect(A, "PUSH", B, "PULL")
    near.write(command(b"PING", b"\0\1").join(message(*frames) for frames in sent))
    data, found = write(wire.packets), []
    tap = Tap(on_message=found.append)
    while data:
        sizes.append(sizes.pop(0))
        tap.feed(data[: sizes[0]])
        data = data[sizes[0] :]
    assert [one.frames for one in found] == sent


def test_both_subscription_forms_are_parsed_and_not_counted_as_messages():
    wire = Wire()
    near, _far = wire.connect(A, "SUB", B, "XPUB")
    near.write(command(b"SUBSCRIBE", b"new") + message(b"\1old") + command(b"CANCEL", b"new") + message(b"\0old"))
    expected = [("subscribe", "new"), ("subscribe", "old"), ("cancel", "new"), ("cancel", "old")]
    assert [(one.kind, one.topic) for one in messages_of(wire)] == expected
    assert tapped(wire).summary().messages == 0


def test_plain_auth_password_never_appears_in_a_message():
    wire = Wire()
    near, far = wire.tcp(A, B, 5555)
    near.write(greeting(1, b"PLAIN") + command(b"HELLO", b"\3ana\6secret"))
    far.write(greeting(1, b"PLAIN") + command(b"WELCOME"))
    near.write(command(b"INITIATE", b"\x0bSocket-Type\0\0\0\4PUSH"))
    far.write(command(b"READY", b"\x0bsocket-type\0\0\0\4PULL"))
    near.send(b"hi")
    assert frames_of(wire) == [[b"hi"]]


def test_reused_tcp_ports_are_treated_as_a_new_connection():
    wire, again = talk(), Wire(first_sequence=9_000_000)
    near, _far = again.connect(A, "REQ", B, "REP")
    near.send(b"", b"again")
    assert frames_of(pcap(wire.packets + again.packets)) == [*TALK, [b"", b"again"]]


def test_connection_without_its_syn_is_read_from_the_greeting():
    found = messages_of(pcap([packet for packet in talk().packets if not packet.flags & SYN]))
    assert [(one.frames, one.port) for one in found] == [(frames, 5555) for frames in TALK]


def test_capture_of_one_direction_gives_its_messages_and_no_finding():
    wire = talk()
    wire.wait(60)
    wire.tcp(A, B, 80)
    summary = tapped(pcap([packet for packet in wire.packets if packet.source[0] == A])).summary()
    assert (summary.messages, summary.findings) == (1, [])


@pytest.mark.parametrize(
    ("begin", "code"),
    [
        (b"GET / HTTP/1.1\r\n\r\n", "other"),
        (greeting(0, b"CURVE"), "encrypted"),
        (b"\xff" + bytes(7) + b"\1\x7f\0\3\0\0", "old"),
        (b"\xff" + bytes(7) + b"\1\x7f\1\x40\0\0", "other"),
        (greeting() + message(b"no handshake"), "malformed"),
        (handshake("DEALER") + b"\xf0\1x", "malformed"),
        (handshake("NONSENSE"), "malformed"),
        (handshake("DEALER") + struct.pack("!BQ", 2, 5 << 30) + b"x", "oversized"),
        (handshake("DEALER") + frame(b"x" * 100)[:50], "unfinished"),
    ],
)
def test_unreadable_connection_is_counted_and_the_others_are_read(begin, code):
    wire = talk()
    wire.tcp(A, B, 6000)[0].write(begin)
    summary = tapped(wire).summary()
    assert (summary.messages, summary.unread, len(summary.problems)) == (2, {code: 1}, 1)


@pytest.mark.parametrize("routing_id", [b"", b"ana"])
def test_connection_between_debians_jeromq_and_a_newer_library_is_read(routing_id):
    """JeroMQ 0.3 speaks ZMTP 2.0. Its peer offers version 3, and then follows suit."""
    wire = Wire()
    near, far = wire.tcp(A, B, 5555)
    signature = b"\xff" + bytes(7) + b"\1\x7f"
    near.write(signature)
    far.write(signature + b"\3")
    near.write(b"\1\3")
    far.write(b"\4")
    for byte in frame(routing_id) + message(*TALK[0]):  # it need not wait for the peer's routing id
        near.write(bytes([byte]))
    far.write(frame(b"") + message(*TALK[1]))
    found = [
        (one.sender_socket, one.receiver_socket, one.pattern, one.frames) for one in messages_of(pcap(wire.packets))
    ]
    assert found == [("REQ", "REP", "request", TALK[0]), ("REP", "REQ", "reply", TALK[1])]


def test_connection_with_a_missing_start_is_counted_but_not_decoded():
    summary = tapped(pcap(talk().packets[4:])).summary()
    assert (summary.messages, summary.hosts, summary.unread) == (0, [], {"midstream": 1})


def test_reply_missing_from_the_capture_is_a_gap_and_not_an_unanswered_request():
    wire = Wire()
    near, far = wire.connect(A, "REQ", B, "REP")
    near.send(b"", b"first")
    far.send(b"", b"reply")
    wire.packets.pop()
    wire.wait(10)
    near.send(b"", b"second")
    summary = tapped(wire).summary()
    assert (summary.messages, summary.unread, summary.findings) == (2, {"gap": 1}, [])


def test_packets_truncated_by_a_short_snap_length_are_reported_with_the_fix():
    summary = tapped(pcap(talk().packets, snap=200)).summary()
    assert (summary.messages, summary.unread["shortened"]) == (1, 1)
    assert any("-s 0" in problem for problem in summary.problems)


@pytest.mark.parametrize("write", [pcap, pcapng])
def test_truncated_or_damaged_capture_shows_the_earlier_messages(write):
    packets = talk().packets
    whole, begin = write(packets), write(packets[:-1]).removesuffix(write([])[-16:] if write is pcapng else b"")
    for data, word in (
        (whole[: len(begin) + 40], "truncated"),
        (begin + b"\xee" * 99, "damaged"),
        (begin + bytes(99), "damaged"),
    ):
        summary = tapped(data).summary()
        assert summary.messages == 1
        assert [problem for problem in summary.problems if f"{word} after packet 5" in problem]


@SEEDED
@given(st.lists(FRAMES, max_size=6))
def test_message_size_excludes_frame_headers(sent):
    wire = Wire()
    near, _far = wire.connect(A, "PUSH", B, "PULL")
    for frames in sent:
        near.send(*frames)
    assert [one.size for one in messages_of(wire)] == [sum(map(len, frames)) for frames in sent]


def test_frame_longer_than_the_limit_keeps_its_beginning_and_its_size():
    wire = Wire()
    near, _far = wire.connect(A, "PUSH", B, "PULL")
    near.write(message(b"a" * zmtp.FRAME_BYTES_MAX) + message(b"b" * (zmtp.FRAME_BYTES_MAX + 1)) + message(b"next"))
    sizes = [(len(one.body), one.size) for one in messages_of(wire)]
    assert sizes == [(zmtp.FRAME_BYTES_MAX,) * 2, (zmtp.BEGINNING_BYTES, zmtp.FRAME_BYTES_MAX + 1), (4, 4)]


def test_port_scan_does_not_evict_connections(monkeypatch):
    monkeypatch.setattr(tcp, "CONNECTIONS_MAX", 20)
    monkeypatch.setattr(tcp, "ENDED_MAX", 5)
    wire = Wire()
    near, _far = wire.connect(A, "PUSH", B, "PULL")
    for port in range(100):
        scanner, scanned = wire.ends("10.0.0.9", B, port)
        scanner.write(flags=SYN)
        if port % 2:
            scanned.write(flags=RST | ACK)
    near.send(b"still here")
    summary = tapped(wire).summary()
    assert (summary.messages, len(summary.hosts), summary.unread) == (1, 2, {})


@pytest.mark.parametrize("trouble", ["gap", "long frame", "endless frames", "no replies"])
def test_memory_does_not_grow_with_the_capture(trouble):
    wire, tap = Wire(), Tap()
    near, _far = wire.connect(A, "DEALER", B, "REP")
    near.sequence += trouble == "gap"
    if trouble == "long frame":
        near.write(struct.pack("!BQ", 2, 1 << 29))
    tap.feed(pcap(wire.packets))
    tracemalloc.start()
    try:
        for number in range(800):
            wire.packets.clear()
            body = number.to_bytes(2) * 25_000
            near.write(frame(body, 1) if trouble == "endless frames" else message(b"", body))
            tap.feed(pcap(wire.packets)[24:])
        assert tracemalloc.get_traced_memory()[1] < 16 << 20  # of 40 MB
    finally:
        tracemalloc.stop()
