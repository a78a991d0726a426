"""Each format decodes a body, and changes one field of it."""

import pickle
import random
import struct
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, timezone
from zoneinfo import ZoneInfo

import bson
import cbor2
import msgpack
import pytest

from coreto.cli.projects.tap_summary import FORMAT_NAMES
from coreto.projects.tap.formats.base import UnreplaceableError
from coreto.projects.tap.formats.census import FormatCounts
from coreto.projects.tap.formats.payloads import read_payload, write_payload
from coreto.projects.tap.formats.protobuf import Protobuf
from coreto.projects.tap.formats.schema import Schema
from tests.projects.tap.bodies import MESSAGE, PROTO, WHEN, Post, decoder
from tests.support.captures import Wire, messages_of, protobuf, tapped

WIDE = b"\x83\xa1n\xd3" + struct.pack(">q", 5) + b"\xa1l\x92\x01%b\xa1z\xc3"
"""A map as Go writes it, with a small number in eight bytes."""


def stamped(seconds):
    return msgpack.packb({"at": msgpack.Timestamp.from_unix(seconds)})


@pytest.mark.parametrize(
    ("body", "form", "value", "kind"),
    [
        (b"login|ana|12:00|7", "text", ["login", "ana", "12:00", 7], "login"),
        (b"PUB;geral;oi, gente;1.5\n", "text", ["PUB", "geral", "oi, gente", 1.5], "PUB"),
        (b"op=login&user=ana&clock=3", "text", {"op": "login", "user": "ana", "clock": 3}, "login"),
        (b"ana: oi, gente; tudo bem", "text", "ana: oi, gente; tudo bem", "ana"),
        (b"tcp://s1:5555", "text", "tcp://s1:5555", "tcp"),
        (b"Hello\0", "text", "Hello", "Hello"),
        (b'{"op": "x"}\0\0', "json", {"op": "x"}, "x"),
        ('{"op": "x"}'.encode("utf-16-le"), "json", {"op": "x"}, "x"),
        (stamped(1790000000.5), "msgpack", {"at": 1790000000.5}, ""),
        (b"\x08\x00", "protobuf", {"1": 0}, ""),
        (b"\0\0", "bytes", b"\0\0", ""),
    ],
)
def test_captured_payload_is_decoded_into_format_value_and_kind(body, form, value, kind):
    payload = read_payload(body, decoder())
    assert (payload.format, payload.value, payload.kind) == (form, value, kind)


@pytest.mark.parametrize(
    ("body", "path", "value", "changed"),
    [
        (WIDE % b"\xa1a", ("l", "1"), "longer", WIDE % b"\xa6longer"),
        (WIDE % b"\xc4\x01a", ("l", 1), "b", WIDE % b"\xc4\x01b"),
        (stamped(1790000000), ("at",), 1790000009.5, stamped(1790000009.5)),
        (msgpack.packb({1: 2.0}), ("1",), 3, msgpack.packb({1: 3.0})),
        (b'{"a" : {"n": 1}, "b": [1, {"n":1} ]}\0', ("b", 1, "n"), 20, b'{"a" : {"n": 1}, "b": [1, {"n":20} ]}\0'),
        (b"say|ana|oi|7\0", (2,), "qz0001", b"say|ana|qz0001|7\0"),
        (b"op=say;n=7;", ("n",), 8, b"op=say;n=8;"),
        (b"hello\n", (), "bye", b"bye\n"),
        (protobuf({1: 7, 3: {1: "a", 2: 7}}), ("3", "2"), 300, protobuf({1: 7, 3: {1: "a", 2: 300}})),
        (protobuf({1: ["a", "b"], 2: 1.5}), ("1", 1), "c" * 200, protobuf({1: ["a", "c" * 200], 2: 1.5})),
        (protobuf({1: "a", 2: 1.5}), ("2",), 3, protobuf({1: "a", 2: 3.0})),
        (protobuf({1: "a"}), ("2",), 3, protobuf({1: "a", 2: 3})),
    ],
)
def test_replacing_a_payload_field_keeps_its_type_and_the_other_fields(body, path, value, changed):
    assert read_payload(body, decoder()).codec.replace(body, path, value) == changed


def test_messagepack_string_of_any_length_is_not_mistaken_for_plain_text():
    assert {read_payload(msgpack.packb("a" * size), decoder()).format for size in range(1, 300)} == {"msgpack"}


def test_protobuf_fields_can_be_replaced_by_their_schema_names():
    body = protobuf({1: 1, 2: {1: "ana"}})
    codec = read_payload(body, decoder(PROTO), pattern="request").codec
    for path, value in [(("login", "user"), "beatriz"), (("type",), "BAD"), (("clock",), 9)]:
        body = codec.replace(body, path, value)
    assert body == protobuf({1: -1, 2: {1: "beatriz"}, 20: 9})


@pytest.mark.parametrize("body", [msgpack.packb({"a": [1]}), b'{"a": [1], "c": 2}', b"a=1;c=2", protobuf({1: 1})])
@pytest.mark.parametrize("path", [("b",), ("a", 1), ("a", 0, 0), ("1", "1")])
def test_path_to_a_missing_field_is_refused(body, path):
    with pytest.raises(UnreplaceableError):
        read_payload(body, decoder()).codec.replace(body, path, 5)


@pytest.mark.parametrize(
    ("proto", "fields", "member", "kind"),
    [
        (PROTO, {2: {1: "ana"}, 20: 4}, "login", "login"),
        (PROTO, {3: b"", 7: {1: 9}, 20: 4}, "point", "point"),
        (PROTO, {7: {1: 9}, 20: 4}, "", ""),
        ("", {1: {1: 4}, 11: b""}, "11", ""),
        ("", {1: 4, 2: "ana"}, "", ""),
    ],
    ids=range(5),
)
def test_protobuf_oneof_gives_the_message_kind_only_if_a_schema_is_available(proto, fields, member, kind):
    payload = read_payload(protobuf(fields), decoder(proto))
    assert (payload.codec.member(payload.value), payload.kind) == (member, kind)


class Trap:
    def __init__(self, path):
        self.path = path

    def __reduce__(self):
        return open, (str(self.path), "w")


ENCODERS = {
    "msgpack": (msgpack.packb, msgpack.unpackb),
    "cbor": (cbor2.dumps, cbor2.loads),
    "bson": (bson.encode, bson.decode),
    "pickle": (pickle.dumps, pickle.loads),
}


@pytest.mark.parametrize("form", ENCODERS)
def test_payload_with_replaced_fields_is_still_readable_by_its_original_library(form):
    encode, decode = ENCODERS[form]
    payload = read_payload(encode(MESSAGE), decoder())
    assert (payload.format, payload.value, payload.kind) == (form, MESSAGE, "say")
    body = payload.codec.replace(encode(MESSAGE), ("data", "texts", 1), "até logo" * 40)
    body = payload.codec.replace(body, ("data", "clock"), 70_000)
    assert decode(body) == {"op": "say", "data": MESSAGE["data"] | {"texts": ["olá", "até logo" * 40], "clock": 70_000}}


@pytest.mark.parametrize(
    ("body", "proto"),
    [
        (cbor2.dumps({"at": WHEN}), ""),
        (cbor2.dumps({"at": WHEN}, datetime_as_timestamp=True), ""),
        (bson.encode({"at": WHEN}), ""),
        (protobuf({7: {1: 1790000000, 2: 500_000_000}}), PROTO),
    ],
    ids=range(4),
)
def test_time_type_is_read_and_written_as_unix_seconds(body, proto):
    payload = read_payload(body, decoder(proto))
    assert payload.value == {"at": 1790000000.5}
    assert payload.codec.decode(payload.codec.replace(body, ("at",), 1790000060.25)) == {"at": 1790000060.25}


@pytest.mark.parametrize(
    ("body", "value"),
    [
        (b"\xbf\x61a\x9f\x01\xff\xff", {"a": [1]}),  # lengths left open, as Jackson writes them
        (b"\xd9\xd9\xf7\xa1\x01\x02", {1: 2}),
        (cbor2.dumps({"p": cbor2.CBORTag(35, "(a+)+")}), {"p": "(a+)+"}),
        (bson.encode({"_id": bson.ObjectId("ab" * 12), "n": bson.Int64(3)}), {"_id": "ab" * 12, "n": 3}),
        (pickle.dumps(("say", {1}, WHEN.replace(tzinfo=None))), ["say", [1], "2026-09-21T14:13:20.500000"]),
        (pickle.dumps(Post(), 2), {"class": f"{Post.__module__}.Post", "text": "oi"}),
    ],
    ids=range(6),
)
def test_format_specific_payload_types_are_decoded_to_plain_values(body, value):
    assert repr(read_payload(body, decoder()).value) == repr(value)


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
@pytest.mark.parametrize("text", ['{"op": "%s"}', '\ufeff{"op": "%s"}', '\ufeff\r\n{"op": "%s"}\0'])
def test_utf16_json_payload_can_be_decoded_and_modified(encoding, text):
    body = (text % "ação").encode(encoding)
    payload = read_payload(body, decoder())
    assert (payload.format, payload.value) == ("json", {"op": "ação"})
    assert payload.codec.replace(body, ["op"], "oi") == (text % "oi").encode(encoding)


@pytest.mark.parametrize("zone", [None, UTC, timezone(timedelta(hours=-3), "BRT"), ZoneInfo("America/Manaus")])
def test_pickled_time_keeps_its_zone(zone):
    time = datetime(2026, 5, 4, 12, 30, tzinfo=zone)
    assert read_payload(pickle.dumps([time, time.replace()]), decoder()).value == [time.isoformat()] * 2


@dataclass(slots=True)
class Slotted:
    op: str
    clock: int


@dataclass(slots=True, frozen=True)
class Frozen:
    op: str
    clock: int


@pytest.mark.parametrize(("request_type", "key"), [(Slotted, "clock"), (Frozen, "2")])
def test_pickled_dataclass_with_slots_has_its_kind_and_fields(request_type, key):
    wire = Wire()
    wire.connect("10.0.0.1", "REQ", "10.0.0.2", "REP")[0].send(b"", pickle.dumps(request_type("login", 7)))
    assert [(one.kind, one.value[key]) for one in messages_of(wire)] == [("login", 7)]


def test_pickle_that_would_run_code_is_only_described(tmp_path):
    payload = read_payload(pickle.dumps(Trap(tmp_path / "proof")), decoder())
    assert payload.value["class"].endswith("io.open")
    assert payload.value["args"] == [str(tmp_path / "proof"), "w"]
    assert not (tmp_path / "proof").exists()


@pytest.mark.parametrize("encode", [pickle.dumps, lambda value: cbor2.dumps({"a": value}, value_sharing=True)])
def test_circular_or_exponentially_nested_payload_is_left_undecoded(encode):
    doubled, circle = [], []
    circle.append(circle)
    for _level in range(60):
        doubled = [doubled, doubled]
    assert [read_payload(encode(value), decoder()).format for value in (doubled, circle)] == ["bytes", "bytes"]


def test_unknown_bytes_show_their_printable_characters():
    payload = read_payload(b"\x06\x00jo\xc3\xa3o\x02\xffa\x01<b>oi", decoder())
    assert (payload.format, write_payload(payload.value)) == ("bytes", '"0x0600 joão 0x02ff6101 <b>oi"')


def counted(*bodies):
    census = FormatCounts()
    for body in bodies:
        census.add(read_payload(body, decoder()))
    return census


def test_undecodable_payloads_are_summarised_in_one_sentence_per_reason():
    good, text = msgpack.packb(MESSAGE), b'{"op": "say"}'
    census = counted(*[good] * 9, good[:-3], good[:-4], text, text[:-2], b"\x06\x00ana", bytes(300_000))
    assert census.problems() == [
        "Damaged payloads that look like MessagePack but cannot be decoded: 2.",
        "Damaged payloads that look like JSON but cannot be decoded: 1.",
        "Payloads that were not decoded because they exceed 256 KiB: 1.",
        "Payloads in an unknown format: 1. Their fields were not read; only their readable text is shown.",
    ]
    assert (census.is_unread, counted(good, b"").problems()) == (False, [])


def test_random_bytes_are_not_reported_as_a_format_or_as_damaged():
    chance = random.Random(1)
    census = counted(*(chance.randbytes(24) for _body in range(2000)))
    assert (census.names, census.is_unread, len(census.problems())) == (["bytes"], True, 1)


@pytest.mark.parametrize("order", [1, -1])
def test_conflicting_proto_files_provide_only_the_field_names_they_agree_on(order):
    schema = Schema()
    today = "enum Op { NO = 0; SAY = 1; } message M { Op op = 1; string text = 2; int32 clock = 3; int64 at = 4; }"
    older = "enum Op { NO = 0; JOIN = 1; } message M { Op op = 1; string user = 2; string at = 4; }"
    for text in (today, older)[::order]:
        schema.add(text)
    assert Protobuf(schema).decode(protobuf({1: 1, 2: "oi", 3: 5, 4: 9})) == {"op": 1, "2": "oi", "clock": 5, "at": 9}


def test_nested_type_does_not_get_another_types_field_names():
    text = """message Post { string text = 1; int32 clock = 2; } message History { repeated Post posts = 7; }
              message Login { string user = 1; int32 clock = 2; map<string, int32> extra = 3; }"""
    assert decoder(text).decode(protobuf({1: "oi", 2: 4})) == {"1": "oi", "clock": 4}


@pytest.mark.parametrize(
    ("encode", "formats", "field", "reason"),
    [
        (cbor2.dumps, ["cbor"], "n", "follows"),
        (bson.encode, ["bson"], "n", "follows"),
        (pickle.dumps, ["pickle"], "n", "follows"),
        (lambda fields: b"\x06" + struct.pack(">I", fields["n"]), ["bytes"], None, "unread"),
    ],
)
def test_lamport_field_is_detected_unless_the_payload_format_is_unreadable(encode, formats, field, reason):
    wire = Wire()
    near, far = wire.connect("10.0.0.9", "REQ", "10.0.0.8", "REP", 7000)
    for turn in range(40):
        near.send(b"", encode({"op": "add", "n": 9 * turn + 1}))
        far.send(b"", encode({"n": 9 * turn + 5}))
    summary = tapped(wire).summary()
    assert (summary.formats, summary.lamport, summary.lamport_reason) == (formats, field, reason)
    assert len(summary.problems) == (reason == "unread")
    assert formats[0] in FORMAT_NAMES or reason == "unread"


@pytest.mark.parametrize(
    ("inner", "value"),
    [
        (protobuf({5: "#sala7486"}), {"5": "#sala7486"}),
        (protobuf({6: "x" * 33, 7: "y" * 10}), {"6": "x" * 33, "7": "y" * 10}),
        (b"20" + b"x" * 48, "20" + "x" * 48),  # also field 6, of 48 bytes
        (b"*oi* gente", "*oi* gente"),
    ],
)
def test_printable_nested_message_is_distinguished_from_text(inner, value):
    assert read_payload(protobuf({2: inner}), decoder()).value == {"2": value}
