"""Bodies in a format that nobody has named, and `.proto` files."""

import json
import struct

import msgpack
import pytest

from coreto.projects.tap.files import read_protos
from coreto.projects.tap.formats.payloads import path_to, read_payload, split_topic, write_payload
from coreto.projects.tap.formats.protobuf import Protobuf
from coreto.projects.tap.formats.schema import Schema, SchemaError
from tests.projects.tap.bodies import PROTO, decoder
from tests.support.captures import protobuf, varint


@pytest.mark.parametrize(
    ("body", "form", "value", "kind"),
    [
        (msgpack.packb({"service": "login", "data": {}}), "msgpack", {"service": "login", "data": {}}, "login"),
        (msgpack.packb(["a", 2]), "msgpack", ["a", 2], ""),
        (b' {"type": "PING"}', "json", {"type": "PING"}, "PING"),
        (b'{"type": "request", "action": "login"}', "json", {"type": "request", "action": "login"}, "login"),
        (b'{"type": "REPLY"}', "json", {"type": "REPLY"}, "REPLY"),
        ("LOGIN joão".encode(), "text", "LOGIN joão", "LOGIN"),
        ("é".encode(), "text", "é", "é"),
        (b"Hi", "text", "Hi", "Hi"),  # also valid Protobuf: field 9
        (b"{not json", "text", "{not json", ""),
        (protobuf({1: "x" * 40}), "protobuf", {"1": "x" * 40}, ""),  # also printable
        (protobuf({1: 7, 2: 1.5, 3: {1: "a"}, 4: ["b", "c"], 20: -1}), "protobuf",
         {"1": 7, "2": 1.5, "3": {"1": "a"}, "4": ["b", "c"], "20": -1}, ""),
        (b"\x09" + struct.pack("<Q", 12), "protobuf", {"1": 12}, ""),
        (b"\xff\xfe\x00", "bytes", b"\xff\xfe\x00", ""),
        (b"", "empty", "", ""),
    ],
)  # fmt: skip
def test_payload_format_is_detected_automatically(body, form, value, kind):
    payload = read_payload(body, Protobuf())
    assert (payload.format, payload.value, payload.kind) == (form, value, kind)


def test_explicit_payload_format_overrides_automatic_detection():
    assert read_payload(b"Hi", Protobuf(), "protobuf").value == {"9": 105}


def nested(depth):
    raw = b"\x08\x01"
    for _level in range(depth):
        raw = b"\x0a" + varint(len(raw)) + raw
    return raw


@pytest.mark.parametrize(
    "body",
    [
        b"[" * 100_000, b"\x91" * 100_000, b"\x91" * 500 + b"\1", b"\x81\xa1a" * 500 + b"\1", nested(3000),
        b"\xdd\xff\xff\xff\xff", b"\x0a\xff\xff\xff\xff\x0f", b"[" + b"9" * 9000 + b"]", b'{"a": NaN, "b": "\\ud800"}',
        msgpack.packb({1: b"\0", b"\xff": msgpack.ExtType(5, b"x"), None: float("inf")}), b"\x81\x90\1",
        msgpack.packb(["x" * 5000] * 40),
    ],
    ids=range(12),
)  # fmt: skip
@pytest.mark.parametrize(
    "proto", ["", "message Node { Node next = 1; }\nmessage Twin { Twin next = 1; }"], ids=["", "proto"]
)
def test_malicious_payload_is_displayed_as_short_valid_json(body, proto):
    payload = read_payload(body, decoder(proto))
    written = write_payload(payload.value)
    assert len(written.encode()) < 4000
    json.loads(written, parse_constant=pytest.fail)
    assert all(0 <= number < 10**9 for number in payload.numbers.values())


def test_truncated_payload_still_shows_a_clock_field_that_follows_a_long_list():
    value = {"data": {"users": ["name" * 9] * 500, "clock": 7}}
    shown = json.loads(write_payload(value))
    assert (list(shown["data"]), shown["data"]["clock"], shown["data"]["users"][-1]) == (["users", "clock"], 7, "…")
    assert path_to(value, "clock") == "data.clock"


@pytest.mark.parametrize(
    ("frame", "topic", "body"),
    [
        (b'servers {"a": 1}', b"servers", b'{"a": 1}'),
        (b'servers{"a": 1}', b"servers", b'{"a": 1}'),
        (b"geral\x81\xa1a\x20", b"geral", b"\x81\xa1a\x20"),
        ("praça oi gente".encode(), "praça".encode(), b"oi gente"),
        (b'{"a": 1}', b"", b'{"a": 1}'),
        (b"\x81\xa1a\x20", b"", b"\x81\xa1a\x20"),
    ],
)
def test_topic_is_split_from_a_publication_of_one_frame(frame, topic, body):
    assert split_topic(frame) == (topic, body)


def test_protobuf_payload_is_decoded_with_field_names_and_types_from_the_proto_file():
    point = b"\x0d" + struct.pack("<f", 0.5) + protobuf({2: struct.pack("<2Q", 1, 2), 3: 1, 4: -2})
    raw = protobuf({1: 1, 3: point, 4: b"\1\2", 5: {1: "s1", 2: 3}, 7: {1: 9}, 8: b"ab", 20: 5})
    assert decoder(PROTO).decode(raw) == {
        "type": "LOGIN",
        "point": {"x": 0.5, "far": [1, 2], "on": True, "below": -2},
        "steps": [-1, 1],
        "ranks": [{"key": "s1", "value": 3}],
        "at": 9.0,
        "blob": b"ab",
        "clock": 5,
    }


def test_protobuf_field_is_shown_by_number_if_candidate_types_name_it_differently():
    text = "message A { string user = 1; int32 clock = 2; } message B { string status = 1; int32 clock = 2; }"
    assert decoder(text).decode(protobuf({1: "x", 2: 3})) == {"1": "x", "clock": 3}
    assert decoder(text).decode(protobuf({9: 1})) == {"9": 1}


def test_type_names_distinguish_requests_from_replies():
    text = "message LoginRequest { string user = 1; } message LoginResponse { string status = 1; }"
    assert [decoder(text).for_pattern(pattern).decode(protobuf({1: "x"})) for pattern in ("request", "reply")] == [
        {"user": "x"},
        {"status": "x"},
    ]


@pytest.mark.parametrize(
    ("text", "line"),
    [("message A {\n string a = 1;\n", 2), ("\n}", 2), ("message A {\n\n string a 1; }", 3), ("message A {" * 999, 1)],
    ids=range(4),
)
def test_malformed_proto_file_names_its_line(text, line):
    with pytest.raises(SchemaError) as caught:
        Schema().add(text)
    assert caught.value.line == line


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "cp1252"])
def test_proto_files_saved_on_windows_are_read(tmp_path, encoding):
    for folder in ("src", "node_modules"):
        (tmp_path / folder).mkdir()
        text = f"// relógio\r\nmessage {folder} {{\r\n\u00a0int32 clock = 1;\r\n}}\r\n"
        (tmp_path / folder / "a.proto").write_bytes(text.encode(encoding))
    (tmp_path / "broken.proto").write_text("message {{")
    schema = read_protos([tmp_path])
    assert (list(schema.messages), schema.messages["src"][1].name) == (["src"], "clock")
    assert ["broken.proto" in problem for problem in schema.problems] == [True]
